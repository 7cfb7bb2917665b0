/* What the cluster does to a group's consumers: a broker refuses their requests, or a quota delays them. The
 * brokers' events name a client id and an address, which are compared with those of the members, or of the
 * member that left last. */
#include <stdio.h>

#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/match.h"
#include "client/diagnosis/events.h"
#include "client/diagnosis/lag.h"
#include "kafka/diagnosis/classify.h"
#include "kafka/diagnosis/progress.h"
#include "kafka/wire/acl.h"

enum {
    MANY_REFUSALS = 3,      /* a rebalance causes one or two */
    THROTTLE_SHARE = 10,    /* a delay below the stall threshold divided by this explains nothing */
    COMMIT_THRESHOLDS = 80, /* a job may commit only once an hour */
};

typedef struct describe_causes_response_event event;

/* From the partition's consumer, or from any member if it has no single one, or else from the last one. */
static bool is_from_reader(const struct group_lag *l, const event *e) {
    int32_t reader = l->facts.is_share ? -1 : l->view.partitions[l->verdict.worst].member;

    /* The coordinator writes an IPv6 address in full. */
    char brief[48], full[48];
    snprintf(brief, sizeof brief, "%.*s", (int)e->host.len, e->host.s);
    const char *event_host = socket_address_java(brief, full);
    if (!l->view.members_n)
        return l->progress && l->progress->left_key == progress_client_key(e->client, kstr_of(event_host));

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
    bool goes_on = e->count > 0 && ago_ms - e->amount / e->count < l->facts.stall_threshold_ms / 2;
    return goes_on && e->amount >= l->facts.stall_threshold_ms / THROTTLE_SHARE &&
           names_have(quotas, e->cause) && is_from_reader(l, e);
}

static bool is_denial(const event *e) { return kstr_is(e->cause, "not-authorized"); }

/* Was it one of the group's consumers that was refused? */
static bool concerns_group(const struct group_lag *l, const event *e) {
    static const char *const of_members[] = {"JoinGroup",           "SyncGroup",
                                             "Heartbeat",           "ConsumerGroupHeartbeat",
                                             "ShareGroupHeartbeat", "StreamsGroupHeartbeat",
                                             "TxnOffsetCommit",     NULL};
    static const char *const of_readers[] = {"Fetch",       "ShareFetch",      "ShareAcknowledge",
                                             "ListOffsets", "Metadata",        "OffsetCommit",
                                             "OffsetFetch", "FindCoordinator", NULL};

    bool is_of_group = e->resource_type == ACL_GROUP && kstr_equal(e->resource, l->view.name);
    bool is_of_topic =
        e->resource_type == ACL_TOPIC && kstr_equal(e->resource, l->view.partitions[l->verdict.worst].topic);
    if (is_of_group && !l->view.members_n && names_have(of_members, e->request)) return true;
    return (is_of_group || is_of_topic) &&
           (names_have(of_members, e->request) || names_have(of_readers, e->request)) && is_from_reader(l, e);
}

/* Has an offset of the worst partition's topic moved since then? */
static bool has_advanced_since(const struct group_lag *l, int64_t ago_ms) {
    struct kstr topic = l->view.partitions[l->verdict.worst].topic;
    int64_t reported_ago_ms = clock_mono_ms() - l->reported_ms;

    for (int32_t i = 0; i < l->view.partitions_n; i++) {
        const struct describe_causes_response_partition *p = l->partitions[i].reported;
        if (!p || p->offset < 0 || !kstr_equal(l->view.partitions[i].topic, topic)) continue;
        if (p->still_ms + reported_ago_ms < ago_ms) return true;
    }
    return false;
}

/* Can the refusal be why the group has no members? A single one is enough for a consumer to exit. */
static bool explains_exit(const struct group_lag *l, const event *e, int64_t ago_ms) {
    const struct group_facts *g = &l->facts;

    /* A member that dies is removed only after its session timeout. */
    if (ago_ms - g->left_ms > (g->timed_out ? 2 : 1) * g->stall_threshold_ms) return false;

    /* Client ids are often a library's default, so a much later request for the topic may be anybody's. */
    int64_t first_ago_ms = ago_ms + (e->last_ms - e->first_ms);
    if (e->resource_type == ACL_TOPIC && g->left_ms - first_ago_ms > g->stall_threshold_ms) return false;

    /* A share group has no commits that would show whether it got over an error. */
    return g->is_share ? is_denial(e) : !has_advanced_since(l, ago_ms);
}

/* librdkafka rejoins without a topic that it may no longer describe, and works on with the others. */
static bool explains_unsubscribing(const struct group_lag *l, const event *e, int64_t ago_ms) {
    return is_denial(e) && e->resource_type == ACL_TOPIC &&
           ago_ms - l->facts.rebalanced_ms <= l->facts.stall_threshold_ms;
}

/* Members may read different topics. If the only reader of one cannot join, the others work on without it. */
static bool keeps_reader_out(const struct group_lag *l, const event *e, int64_t ago_ms) {
    static const char *const joins[] = {"JoinGroup", "ConsumerGroupHeartbeat", "ShareGroupHeartbeat",
                                        "StreamsGroupHeartbeat", NULL};
    if (e->resource_type != ACL_GROUP || !kstr_equal(e->resource, l->view.name) ||
        !names_have(joins, e->request))
        return false;

    /* A topic that was given up long before the first refusal has nothing to do with it. */
    int64_t first_ago_ms = ago_ms + (e->last_ms - e->first_ms),
            recent_ms = RECENT_THRESHOLDS * l->facts.stall_threshold_ms;
    return ago_ms < recent_ms && l->partitions[l->verdict.worst].age_ms - first_ago_ms < recent_ms &&
           !has_advanced_since(l, ago_ms);
}

/* A consumer that uses assign() may still read the topic, but cannot commit while the group has members. */
static bool keeps_commits_out(const struct group_lag *l, const event *e, int64_t ago_ms) {
    return kstr_is(e->text, TEXT_OUTSIDER) && e->resource_type == ACL_GROUP &&
           kstr_equal(e->resource, l->view.name) &&
           ago_ms / COMMIT_THRESHOLDS < l->facts.stall_threshold_ms && !has_advanced_since(l, ago_ms);
}

/* Some clients give up after one denial, so all count that came since the offset last moved. */
static bool explains_stall(const struct group_lag *l, const event *e, int64_t ago_ms) {
    if (!is_denial(e)) return e->count >= MANY_REFUSALS && ago_ms <= l->facts.stall_threshold_ms / 2;
    return ago_ms - lag_stalled_ms(&l->facts, &l->partitions[l->verdict.worst]) <=
           l->facts.stall_threshold_ms / 2;
}

static bool is_obstacle(const struct group_lag *l, const event *e, int64_t ago_ms) {
    bool is_unsubscribed = l->verdict.cause == CAUSE_UNSUBSCRIBED;
    if (e->chapter == EVENTS_THROTTLE)
        return l->view.members_n && !is_unsubscribed && throttles(l, e, ago_ms);
    if (event_class(e) == ERROR_EVICTED) return is_unsubscribed && keeps_commits_out(l, e, ago_ms);
    if (is_unsubscribed && keeps_reader_out(l, e, ago_ms)) return true;
    if (!concerns_group(l, e)) return false;

    if (is_unsubscribed) return explains_unsubscribing(l, e, ago_ms);
    if (l->verdict.cause == CAUSE_GONE && l->facts.left_ms >= 0) return explains_exit(l, e, ago_ms);
    return explains_stall(l, e, ago_ms);
}

bool lag_may_have_obstacle(const struct group_lag *l) {
    switch (l->verdict.cause) {
    case CAUSE_UNSUBSCRIBED:
    case CAUSE_UNCOMMITTED:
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
        if (!is_obstacle(l, e, r->now_ms - e->last_ms)) continue;

        /* Whoever may see the group sees its alerts, but need not see users, or the broker's own words. */
        struct node_event found = {*e, r->node_id};
        found.is.user = found.is.detail = KSTR("");
        l->obstacle = arena_memdup(&a->arena, &found, sizeof found);
    }
}
