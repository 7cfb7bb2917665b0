/* One function for each API, which reads from request and response what has been changed. */
#include "node/server/network/security/audited.h"

#include <stdio.h>

#include "api/add_raft_voter.h"
#include "api/alter_link.h"
#include "api/alter_replica_log_dirs.h"
#include "api/alter_share_group_offsets.h"
#include "api/delete_groups.h"
#include "api/delete_share_group_offsets.h"
#include "api/init_producer_id.h"
#include "api/offset_delete.h"
#include "api/remove_raft_voter.h"
#include "api/write_txn_markers.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "base/prefix.h"
#include "kafka/link/verbs.h"
#include "kafka/record/batch.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/origin.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/principal.h"
#include "node/server/node.h"

/* ---- who ---- */

static struct actor sender_of(struct request *r) {
    struct principal who = request_principal(r);
    if (!r->host) request_keep_host(r);
    return (struct actor){who.type, who.name, kstr_of(r->host), r->client_id};
}

/* The visitor that the client id names, if any. Only the sender is proven, so the entry names it too. */
static struct actor visitor_of(struct request *r) {
    enum { CLIENT_ID_SHOWN = 80 }; /* bytes; a long one must not push the sender out of the entry */
    struct actor sender = sender_of(r);
    struct origin origin = origin_parse(r->client_id);
    if (origin.user.len <= 0 || origin.client_id.len > CLIENT_ID_SHOWN) return sender;

    const char *both = arena_printf(&r->arena, "%.*s (as %.*s%s:%.*s%s)", origin.client_id.len,
                                    origin.client_id.s, AUDIT_SHOWN(sender.type), AUDIT_SHOWN(sender.name));
    return both ? (struct actor){KSTR("User"), origin.user, sender.address, kstr_of(both)} : sender;
}

/* A sink's offsets are those of its group. They are changed for a visitor by whoever runs the connectors. */
static bool changes_sink_offsets(struct request *r) {
    int16_t key = r->handler->key;
    if (key != API_OFFSET_COMMIT && key != API_OFFSET_DELETE && key != API_DELETE_GROUPS) return false;
    if (origin_parse(r->client_id).user.len <= 0) return false;

    struct kstr configs = kstr_of(state_topics[STATE_CONNECT_CONFIGS].name);
    return !access_on(r->node) || access_check(r, ACL_WRITE, ACL_TOPIC, configs, 1, ACCESS_LOOK);
}

struct actor request_actor(struct request *r) {
    return changes_sink_offsets(r) ? visitor_of(r) : sender_of(r);
}

struct changes *request_changes(struct request *r, enum audit_file file) {
    return changes_begin(r->node->audit_log, file, request_actor(r));
}

void request_audit(struct request *r, const void *in) {
    request_keep_host(r);
    r->audited = in;
}

/* ---- writes into state topics ---- */

static bool is_connect_topic(enum state_topic_id id) {
    return id == STATE_CONNECT_CONFIGS || id == STATE_CONNECT_OFFSETS || id == STATE_CONNECT_STATUSES;
}

/* The topics of connectors may have any names. With an authorizer, the workers claim them. Without one, a
 * node knows those of its own configuration, and those into which a worker writes for a visitor. */
static bool is_renamed_connect_topic(struct request *r, struct kstr topic) {
    if (audit_log_watches(r->node->audit_log, topic)) return true;
    if (access_on(r->node)) return access_is_own(r, ACL_WRITE, ACL_TOPIC, topic);
    return kstr_begins_with(r->client_id, "ottla-connect@");
}

bool request_audits_topic(struct request *r, struct kstr topic, enum state_topic_id *id) {
    if (topic.s[0] != '_' || !internal_topic_holds(topic.s, topic.len)) {
        *id = STATE_CONNECT_CONFIGS;
        return is_renamed_connect_topic(r, topic);
    }

    const struct state_topic *known = state_topic_find(topic);
    *id = known ? (enum state_topic_id)(known - state_topics) : STATE_TOPICS;
    if (is_connect_topic(*id)) *id = STATE_CONNECT_CONFIGS;
    return true;
}

static uint64_t hash_of_writer(struct request *r, struct kstr topic) {
    struct principal who = request_principal(r);
    uint64_t of_topic = hash_bytes(topic.s, (size_t)topic.len, r->node->seed);
    return hash_bytes(who.name.s, (size_t)who.name.len, of_topic) | 1;
}

/* Anybody can use a service's client id. So a service's bookkeeping is not left out altogether: the first
 * write of each principal into each topic is recorded. */
struct audited_write audited_write_begin(struct request *r, const struct state_write *write) {
    /* Into the other topics, visitors write with their own logins. */
    bool may_name_visitor = write->id == STATE_SCHEMAS || write->id == STATE_CONNECT_CONFIGS;
    struct changes *c = changes_begin(r->node->audit_log, state_write_file(write),
                                      may_name_visitor ? visitor_of(r) : sender_of(r));
    enum state_rest rest = changes_add_state(c, write, request_image(r), burst_here()->codec);
    if (rest == STATE_REST_NONE) return (struct audited_write){c};

    changes_add(c, "state.write", write->topic);
    if (rest != STATE_REST_ROUTINE) {
        changes_detail(c, "partition=%d; records=%d", write->partition, batch_count(write->batch));
        if (rest == STATE_REST_UNREADABLE) changes_detail(c, "too large or malformed to be described");
        return (struct audited_write){c};
    }

    changes_detail(c, "a service's own records; further ones are not recorded");
    return (struct audited_write){c, hash_of_writer(r, write->topic)};
}

void audited_write_end(struct request *r, struct audited_write write, enum changes_outcome outcome) {
    if (outcome != CHANGES_NOT_MADE && write.once && !audit_log_is_first(r->node->audit_log, write.once))
        outcome = CHANGES_NOT_MADE;
    changes_end(write.changes, outcome);
}

/* ---- the partitions that a response confirms, since it need not have the request's order ---- */

static void confirm_partition(struct request *r, struct hashmap *confirmed, struct kstr topic,
                              int32_t partition) {
    char *key = arena_printf(&r->arena, "%.*s%s:%d", AUDIT_SHOWN(topic), partition);
    if (key) hashmap_put(confirmed, key, strlen(key), key);
}

/* "orders:3"; NULL: it is not confirmed. */
static const char *find_confirmed(const struct hashmap *confirmed, struct kstr topic, int32_t partition) {
    char key[2 * AUDIT_TEXT_MAX];
    snprintf(key, sizeof key, "%.*s%s:%d", AUDIT_SHOWN(topic), partition);
    return hashmap_get(confirmed, key, strlen(key));
}

/* ---- groups ---- */

static void add_deleted_groups(struct changes *c, const struct delete_groups_response *out) {
    for (int32_t i = 0; i < out->results_n; i++)
        if (!out->results[i].error_code) changes_add(c, "group.delete", out->results[i].group_id);
}

static void add_deleted_offsets(struct changes *c, const struct offset_delete_request *in,
                                const struct offset_delete_response *out) {
    for (int32_t t = 0; !out->error_code && t < out->topics_n; t++) {
        const struct offset_delete_response_offset_delete_response_topic *topic = &out->topics[t];
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            if (topic->partitions[i].error_code) continue;
            changes_add(c, "offsets.delete", in->group_id);
            changes_detail(c, "%.*s%s:%d", AUDIT_SHOWN(topic->name), topic->partitions[i].partition_index);
        }
    }
}

static void add_deleted_share_offsets(struct changes *c, const struct delete_share_group_offsets_request *in,
                                      const struct delete_share_group_offsets_response *out) {
    for (int32_t t = 0; !out->error_code && t < out->responses_n; t++) {
        if (out->responses[t].error_code) continue;
        changes_add(c, "offsets.delete", in->group_id);
        changes_detail(c, "%.*s%s", AUDIT_SHOWN(out->responses[t].topic_name));
    }
}

static void add_share_offsets(struct changes *c, struct request *r) {
    const struct alter_share_group_offsets_request *in = r->audited;
    const struct alter_share_group_offsets_response *out = r->out;
    struct hashmap confirmed;
    hashmap_init(&confirmed, r->node->seed);

    for (int32_t t = 0; !out->error_code && t < out->responses_n; t++) {
        typeof(out->responses) topic = &out->responses[t];
        for (int32_t i = 0; i < topic->partitions_n; i++)
            if (!topic->partitions[i].error_code)
                confirm_partition(r, &confirmed, topic->topic_name, topic->partitions[i].partition_index);
    }

    for (int32_t t = 0; t < in->topics_n; t++) {
        typeof(in->topics) topic = &in->topics[t];
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            const char *name =
                find_confirmed(&confirmed, topic->topic_name, topic->partitions[i].partition_index);
            if (!name) continue;
            changes_add(c, "offsets.set", in->group_id);
            changes_detail(c, "%s=%lld", name, (long long)topic->partitions[i].start_offset);
        }
    }
    hashmap_free(&confirmed);
}

/* ---- transactions ---- */

/* If one producer has several markers, the last one counts. */
static bool is_commit(const struct write_txn_markers_request *in, int64_t producer_id) {
    for (int32_t i = in->markers_n; i-- > 0;)
        if (in->markers[i].producer_id == producer_id) return in->markers[i].transaction_result;
    return false;
}

static void add_markers(struct changes *c, const struct write_txn_markers_request *in,
                        const struct write_txn_markers_response *out) {
    for (int32_t m = 0; m < out->markers_n; m++) {
        typeof(out->markers) marker = &out->markers[m];
        const char *action = is_commit(in, marker->producer_id) ? "txn.commit" : "txn.abort";

        for (typeof(marker->topics) topic = marker->topics; topic < marker->topics + marker->topics_n;
             topic++)
            for (int32_t i = 0; i < topic->partitions_n; i++) {
                if (topic->partitions[i].error_code) continue;
                changes_add(c, action, topic->name);
                changes_detail(c, "partition %d: producer=%lld", topic->partitions[i].partition_index,
                               (long long)marker->producer_id);
            }
    }
}

static void add_fence(struct changes *c, const struct init_producer_id_request *in,
                      const struct init_producer_id_response *out) {
    if (!out->error_code) changes_add(c, "txn.fence", in->transactional_id);
}

void request_audit_markers(struct request *r, const struct write_txn_markers_request *in) {
    bool is_coordinator = origin_kind_of(r->client_id) == ORIGIN_BROKER &&
                          access_allowed_quietly(r, ACL_CLUSTER_ACTION, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    if (!is_coordinator) request_audit(r, in);
}

/* Every transactional producer begins with the same request. Those of our commands and services have ids
 * that begin with "ottla-". */
void request_audit_fence(struct request *r, const struct init_producer_id_request *in) {
    bool is_tool = origin_is_admin_tool(r->client_id) || origin_kind_of(r->client_id) == ORIGIN_COMMAND;
    if (is_tool && !kstr_begins_with(in->transactional_id, "ottla-")) request_audit(r, in);
}

/* ---- the cluster ---- */

static void add_moves_to(struct changes *c,
                         const struct alter_replica_log_dirs_request_alter_replica_log_dir *dir,
                         const struct hashmap *confirmed) {
    for (int32_t t = 0; t < dir->topics_n; t++) {
        typeof(dir->topics) topic = &dir->topics[t];
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            if (!find_confirmed(confirmed, topic->name, topic->partitions[i])) continue;
            changes_add(c, "partitions.reassign", topic->name);
            changes_detail(c, "partition %d: directory=%.*s%s", topic->partitions[i], AUDIT_SHOWN(dir->path));
        }
    }
}

static void add_moves(struct changes *c, struct request *r) {
    const struct alter_replica_log_dirs_request *in = r->audited;
    const struct alter_replica_log_dirs_response *out = r->out;
    struct hashmap confirmed;
    hashmap_init(&confirmed, r->node->seed);

    for (int32_t t = 0; t < out->results_n; t++) {
        typeof(out->results) topic = &out->results[t];
        for (int32_t i = 0; i < topic->partitions_n; i++)
            if (!topic->partitions[i].error_code)
                confirm_partition(r, &confirmed, topic->topic_name, topic->partitions[i].partition_index);
    }

    for (int32_t d = 0; d < in->dirs_n; d++) add_moves_to(c, &in->dirs[d], &confirmed);
    hashmap_free(&confirmed);
}

/* These three return the response's error code. */

static int16_t add_link(struct changes *c, const struct alter_link_request *in,
                        const struct alter_link_response *out) {
    static const char *const actions[LINK_VERBS] = {"link.create",  "link.alter",   "link.pause",
                                                    "link.resume",  "link.promote", "link.failover",
                                                    "link.reverse", "link.delete"};
    if (in->validate_only || in->verb < 0 || in->verb >= LINK_VERBS) return out->error_code;

    changes_add(c, actions[in->verb], in->name);
    if (in->source.len >= 0) changes_detail(c, "source=%.*s%s", AUDIT_SHOWN(in->source));
    if (in->topic_pattern.len >= 0) changes_detail(c, "topics=%.*s%s", AUDIT_SHOWN(in->topic_pattern));
    if (in->group_pattern.len >= 0) changes_detail(c, "groups=%.*s%s", AUDIT_SHOWN(in->group_pattern));
    if (in->acls >= 0) changes_detail(c, "acls=%s", in->acls ? "true" : "false");
    if (in->throttle >= 0) changes_detail(c, "throttle=%lld", (long long)in->throttle);

    /* Not even their names: a password that has slipped onto a line of its own would be one. */
    if (in->properties_n > 0) changes_detail(c, "client settings=(hidden)");
    for (int32_t i = 0; i < in->topics_n; i++) changes_detail(c, "topic %.*s%s", AUDIT_SHOWN(in->topics[i]));
    return out->error_code;
}

static int16_t add_new_voter(struct changes *c, struct request *r) {
    const struct add_raft_voter_request *in = r->audited;
    const struct add_raft_voter_response *out = r->out;
    changes_add(c, "voter.add", kstr_of(arena_printf(&r->arena, "%d", in->voter_id)));
    return out->error_code;
}

static int16_t add_removed_voter(struct changes *c, struct request *r) {
    const struct remove_raft_voter_request *in = r->audited;
    const struct remove_raft_voter_response *out = r->out;
    changes_add(c, "voter.remove", kstr_of(arena_printf(&r->arena, "%d", in->voter_id)));
    return out->error_code;
}

void request_audit_response(struct request *r) {
    int16_t key = r->handler->key, error = KERR_NONE;
    bool is_of_cluster = key == API_ALTER_LINK || key == API_ALTER_REPLICA_LOG_DIRS ||
                         key == API_ADD_RAFT_VOTER || key == API_REMOVE_RAFT_VOTER;
    struct changes *c = request_changes(r, is_of_cluster ? AUDIT_METADATA : AUDIT_OFFSETS);

    switch (key) {
    case API_DELETE_GROUPS: add_deleted_groups(c, r->out); break;
    case API_OFFSET_DELETE: add_deleted_offsets(c, r->audited, r->out); break;
    case API_DELETE_SHARE_GROUP_OFFSETS: add_deleted_share_offsets(c, r->audited, r->out); break;
    case API_ALTER_SHARE_GROUP_OFFSETS: add_share_offsets(c, r); break;
    case API_WRITE_TXN_MARKERS: add_markers(c, r->audited, r->out); break;
    case API_INIT_PRODUCER_ID: add_fence(c, r->audited, r->out); break;
    case API_ALTER_REPLICA_LOG_DIRS: add_moves(c, r); break;
    case API_ALTER_LINK: error = add_link(c, r->audited, r->out); break;
    case API_ADD_RAFT_VOTER: error = add_new_voter(c, r); break;
    default: ASSERT(key == API_REMOVE_RAFT_VOTER); error = add_removed_voter(c, r);
    }

    /* A link's verb has several steps. The quorum also uses this error for requests that it has not begun. */
    if (error == KERR_REQUEST_TIMED_OUT && key == API_ALTER_LINK)
        changes_end(c, CHANGES_UNCONFIRMED);
    else
        changes_end(c, error ? CHANGES_NOT_MADE : CHANGES_MADE);
}
