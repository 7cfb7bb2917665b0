/* A member identifies itself by its client id: "always WORKER_ID HOST", or "fallback WORKER_ID HOST". */
#include "services/connect/runtime/roster.h"

#include "api/describe_groups.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/siphash.h"
#include "client/admin/send.h"
#include "client/consumer/member.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"

#define PROTOCOL_TYPE "ottla-connect"

enum { NO_REFRESH_MS = 60 * 60000 }; /* it subscribes to no topic */

bool connect_roster_may_join(const struct connect_worker *worker, struct admin *admin) {
    struct metadata_request_metadata_request_topic topic = {.name = kstr_of(worker->settings.statuses_topic)};
    struct metadata_request request = {
        .topics = &topic, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;
    if (admin_send(admin, API_METADATA, &request, &response) || response.topics_n != 1) return false;

    /* INT32_MIN: the broker does not tell. */
    int32_t rights = response.topics->topic_authorized_operations;
    bool is_hidden = response.topics->error_code == KERR_TOPIC_AUTHORIZATION_FAILED;
    if (!is_hidden && (rights == INT32_MIN || rights & 1 << ACL_WRITE)) return true;

    LOG_LIMITED(LOG_WARN, "connect",
                "this process runs no tasks, because its login lacks Write on the topic %s",
                worker->settings.statuses_topic);
    return false;
}

struct member *connect_roster_join(struct connect_worker *worker) {
    bool is_fallback = worker->settings.share == CONNECT_SHARE_FALLBACK;
    char *client_id =
        xasprintf("%s %s %s", is_fallback ? "fallback" : "always", worker->id, worker->host_name);

    struct member *member =
        member_begin(&(struct member_options){.workers = worker->host->workers,
                                              .waiting = worker->host->waiting,
                                              .login = connect_cluster_login(&worker->cluster),
                                              .group = worker->settings.group,
                                              .client_id = client_id,
                                              .protocol_type = PROTOCOL_TYPE,
                                              .log_area = "connect",
                                              .session_ms = worker->settings.session_ms,
                                              .refresh_ms = NO_REFRESH_MS});
    free(client_id);
    return member;
}

/* false: it does not say who it is, or the arena is full. */
static bool read_member(const struct describe_groups_response_described_group_member *described,
                        struct arena *arena, struct connect_member *out) {
    if (described->client_id.len <= 0 || described->member_id.len <= 0) return false;
    char *share = arena_strndup(arena, described->client_id.s, (size_t)described->client_id.len);
    char *worker_id = share ? strchr(share, ' ') : NULL;
    char *host = worker_id ? strchr(worker_id + 1, ' ') : NULL;
    if (!host) return false;

    *worker_id++ = *host++ = 0;
    *out = (struct connect_member){
        arena_strndup(arena, described->member_id.s, (size_t)described->member_id.len), worker_id, host,
        !strcmp(share, "fallback")};
    return out->member_id;
}

/* Without the topic of offsets there is no group, and a question about one would wait for its creation. */
static bool may_have_groups(struct admin *admin) {
    struct metadata_response metadata;
    return ask_topics(admin, &KSTR("__consumer_offsets"), 1, &metadata) || metadata.topics_n != 1 ||
           metadata.topics->error_code != KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

int connect_roster_ask(const struct connect_worker *worker, struct admin *admin, struct arena *arena,
                       struct connect_roster *out, struct connect_error *error) {
    *out = (struct connect_roster){0};
    if (!worker->member_until_ms && !may_have_groups(admin)) return 0;

    const char *name = worker->settings.group;
    struct describe_groups_request request = {(struct kstr[]){kstr_of(name)}, 1};
    struct describe_groups_response response;
    int16_t code = KERR_NETWORK_EXCEPTION;
    if (!admin_send_coordinator(admin, name, API_DESCRIBE_GROUPS, &request, &response) &&
        response.groups_n == 1)
        code = response.groups->error_code;
    else if (client_refusal(admin->client))
        code = client_refusal(admin->client);
    if (code == KERR_GROUP_ID_NOT_FOUND) return 0;
    if (code) return connect_cluster_fail(admin, code, error, "Cannot describe the group %s", name);

    const struct describe_groups_response_described_group *group = response.groups;
    out->is_stable = kstr_is(group->group_state, "Stable");
    out->is_foreign = group->members_n > 0 && !kstr_is(group->protocol_type, PROTOCOL_TYPE);
    if (out->is_foreign || group->members_n <= 0) return 0;

    struct connect_member *members = arena_calloc(arena, (size_t)group->members_n, sizeof *members);
    if (!members) return connect_fail(error, OE_AGAIN, "The group %s has too many members", name);
    for (int32_t i = 0; i < group->members_n; i++)
        out->n += read_member(&group->members[i], arena, &members[out->n]);
    out->members = members;
    return 0;
}

/* Workers of different releases must agree on it, so it is a hash with a specification. */
static uint64_t weigh_member(const struct connect_member *member, const char *connector, int task) {
    struct siphash_key key = {{(uint64_t)task, 0}};
    const char *parts[] = {connector, member->worker_id, member->host};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        struct siphash_key next;
        siphash128(&key, parts[i], strlen(parts[i]), next.k);
        key = next;
    }
    return key.k[0];
}

static bool outranks(const struct connect_member *a, const struct connect_member *b, const char *connector,
                     int task) {
    if (a->is_fallback != b->is_fallback) return b->is_fallback;

    /* Containers may have the same name and address. */
    uint64_t of_a = weigh_member(a, connector, task), of_b = weigh_member(b, connector, task);
    return of_a == of_b ? strcmp(a->member_id, b->member_id) > 0 : of_a > of_b;
}

const struct connect_member *connect_roster_owner(const struct connect_roster *roster, const char *connector,
                                                  int task, const char *pinned_host) {
    const struct connect_member *owner = NULL;
    for (int i = 0; i < roster->n; i++) {
        const struct connect_member *member = &roster->members[i];
        if (pinned_host && strcmp(member->host, pinned_host) != 0) continue;
        if (!owner || outranks(member, owner, connector, task)) owner = member;
    }
    return owner;
}

bool connect_roster_has(const struct connect_roster *roster, const char *member_id) {
    for (int i = 0; i < roster->n; i++)
        if (!strcmp(roster->members[i].member_id, member_id)) return true;
    return false;
}
