/* One function for each API, which reads from request and response what has been changed. */
#include "node/server/network/audited.h"

#include <stdio.h>

#include "api/add_raft_voter.h"
#include "api/alter_link.h"
#include "api/alter_replica_log_dirs.h"
#include "api/alter_share_group_offsets.h"
#include "api/delete_groups.h"
#include "api/delete_share_group_offsets.h"
#include "api/offset_delete.h"
#include "api/remove_raft_voter.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "kafka/link/verbs.h"
#include "node/server/network/principal.h"
#include "node/server/node.h"

struct actor request_actor(struct request *r) {
    struct principal who = request_principal(r);
    if (!r->host) request_keep_host(r);
    return (struct actor){who.type, who.name, kstr_of(r->host), r->client_id};
}

struct changes *request_changes(struct request *r, enum audit_file file) {
    return changes_begin(r->node->audit_log, file, request_actor(r));
}

void request_audit(struct request *r, const void *in) {
    request_keep_host(r);
    r->audited = in;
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
