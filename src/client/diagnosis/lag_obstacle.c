/* What the cluster does to a group's consumers: a broker refuses their requests, or a quota delays them. The
 * brokers' events name a client id and an address, which are compared with those of the members. */
#include <stdio.h>

#include "base/io/socket.h"
#include "client/diagnosis/events.h"
#include "client/diagnosis/lag.h"
#include "kafka/wire/acl.h"

enum {
    MANY_REFUSALS = 3,   /* a rebalance causes one or two */
    THROTTLE_SHARE = 10, /* of the patience: a shorter delay explains nothing */
};

typedef struct describe_causes_response_event event;

static bool is_one_of(struct kstr name, const char *const *names) {
    while (*names && !kstr_is(name, *names)) names++;
    return *names;
}

/* From the partition's consumer, or from any member if it has no single one. */
static bool is_from_reader(const struct group_lag *l, const event *e) {
    int32_t reader = l->facts.is_share ? -1 : l->view.partitions[l->verdict.worst].member;

    /* The coordinator writes an IPv6 address in full. */
    char brief[48], full[48];
    snprintf(brief, sizeof brief, "%.*s", (int)e->host.len, e->host.s);
    const char *event_host = socket_address_java(brief, full);

    for (int32_t i = 0; i < l->view.members_n; i++) {
        struct kstr host = l->view.members[i].host;
        if (host.len > 0 && host.s[0] == '/') host = (struct kstr){host.s + 1, host.len - 1};
        if ((reader < 0 || reader == i) && kstr_equal(l->view.members[i].client, e->client) &&
            kstr_is(host, event_host))
            return true;
    }
    return false;
}

static bool throttles(const struct group_lag *l, const event *e, int64_t ago_ms) {
    static const char *const quotas[] = {"consumer_byte_rate", "request_percentage", NULL};

    /* The client may still be waiting out its last delay. */
    bool goes_on = e->count > 0 && ago_ms - e->amount / e->count < l->facts.patience_ms / 2;
    return goes_on && e->amount >= l->facts.patience_ms / THROTTLE_SHARE && is_one_of(e->cause, quotas) &&
           is_from_reader(l, e);
}

static bool refuses(const struct group_lag *l, const event *e, int64_t ago_ms) {
    static const char *const of_members[] = {"JoinGroup",           "SyncGroup",
                                             "Heartbeat",           "ConsumerGroupHeartbeat",
                                             "ShareGroupHeartbeat", "StreamsGroupHeartbeat",
                                             "TxnOffsetCommit",     NULL};
    static const char *const of_readers[] = {"Fetch",    "ShareFetch",   "ShareAcknowledge", "ListOffsets",
                                             "Metadata", "OffsetCommit", "OffsetFetch",      NULL};

    /* Some clients give up after one denial, so all count that came since the offset last moved. */
    int64_t stalled_ms = lag_stalled_ms(&l->facts, &l->partitions[l->verdict.worst]);
    bool is_denial = kstr_is(e->cause, "not-authorized");
    if (ago_ms - (is_denial ? stalled_ms : 0) > l->facts.patience_ms / 2) return false;
    if (!is_denial && e->count < MANY_REFUSALS) return false;

    bool is_of_group = e->resource_type == ACL_GROUP && kstr_equal(e->resource, l->view.name);
    bool is_of_topic =
        e->resource_type == ACL_TOPIC && kstr_equal(e->resource, l->view.partitions[l->verdict.worst].topic);
    if (is_of_group && !l->view.members_n) return is_one_of(e->request, of_members);
    return (is_of_group || is_of_topic) &&
           (is_one_of(e->request, of_members) || is_one_of(e->request, of_readers)) && is_from_reader(l, e);
}

bool lag_may_have_obstacle(const struct group_lag *l) {
    switch (l->verdict.cause) {
    case CAUSE_SLOW:
    case CAUSE_NEVER_COMMITTED:
    case CAUSE_STUCK:
    case CAUSE_UNASSIGNED:
    case CAUSE_CRASHING:
    case CAUSE_GONE: return l->verdict.worst >= 0;
    default: return false;
    }
}

void lag_find_obstacle(struct admin *a, struct group_lag *l, const struct describe_causes_response *r) {
    for (int32_t i = 0; i < r->events_n && !l->obstacle; i++) {
        const event *e = &r->events[i];
        int64_t ago_ms = r->now_ms - e->last_ms;
        if (e->chapter == EVENTS_THROTTLE ? !throttles(l, e, ago_ms) : !refuses(l, e, ago_ms)) continue;

        /* Whoever may see the group sees its alerts, but need not see users, or the broker's own words. */
        struct node_event found = {*e, r->node_id};
        found.is.user = found.is.detail = KSTR("");
        l->obstacle = arena_memdup(&a->arena, &found, sizeof found);
    }
}
