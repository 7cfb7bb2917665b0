#include "node/server/coordination/resets.h"

#include <stdlib.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/origin.h"
#include "node/coordinator/group/shard.h"
#include "node/server/network/connection.h"
#include "node/server/network/security/audited.h"
#include "node/server/node.h"

enum { FOLLOWS_MS = 10 * 60 * 1000, LAST_COMMITS_MAX = 1 << 16 };

typedef struct offset_commit_request_offset_commit_request_partition partition_commit;

/* A value of connection.last_commits. */
struct last_commit {
    uint64_t key; /* a hash of group, topic and partition */
    int64_t offset, mono_ms;
};

bool resets_prepare(struct request *r, struct coord_op *commit) {
    const struct offset_commit_request *in = commit->request;
    size_t partitions = 0;
    for (int32_t t = 0; t < in->topics_n; t++) partitions += (size_t)in->topics[t].partitions_n;

    request_keep_host(r);
    commit->replaced = request_array(r, 1, sizeof *commit->replaced + partitions * sizeof(int64_t));
    return commit->replaced;
}

/* Forgets those that are no newer than the mean, so at least one. */
static void forget_older_commits(struct hashmap *commits) {
    int64_t sum_ms = 0;
    hashmap_each (const struct last_commit, last, commits) sum_ms += last->mono_ms;
    int64_t mean_ms = sum_ms / (int64_t)commits->count;

    struct last_commit *last;
    for (size_t i = 0; (last = hashmap_next_value(commits, &i));) {
        if (last->mono_ms > mean_ms) continue;
        free(hashmap_del(commits, &last->key, sizeof last->key));
        i--;
    }
}

/* Remembers the commit, and returns whether it follows the connection's last one. */
static bool track_commit(struct request *r, uint64_t key, int64_t was, int64_t offset) {
    if (!r->conn) return false;

    struct hashmap *commits = r->conn->last_commits;
    if (!commits) {
        commits = r->conn->last_commits = xmalloc(sizeof *commits);
        hashmap_init(commits, r->node->seed);
    }

    int64_t now = clock_mono_ms();
    struct last_commit *last = hashmap_get(commits, &key, sizeof key);
    bool follows = last && last->offset == was && now - last->mono_ms < FOLLOWS_MS;

    if (!last) {
        if (commits->count == LAST_COMMITS_MAX) forget_older_commits(commits);
        last = xmalloc(sizeof *last);
        last->key = key;
        hashmap_put(commits, &last->key, sizeof last->key, last);
    }
    *last = (struct last_commit){key, offset, now};
    return follows;
}

/* Our commands are not admin tools here, because each has a new connection anyway. */
static bool is_reset(struct request *r, uint64_t topic_key, const partition_commit *p, int64_t was,
                     bool had_members) {
    bool is_progress = !had_members && p->committed_leader_epoch >= 0;
    if (!is_progress) {
        uint64_t key = hash_bytes(&p->partition_index, sizeof p->partition_index, topic_key);
        is_progress = track_commit(r, key, was, p->committed_offset);
    }

    if (p->committed_offset == was) return false;
    return p->committed_offset < was || !is_progress || origin_is_admin_tool(r->client_id);
}

static void add_reset(struct changes *c, struct kstr topic, const partition_commit *p, int64_t was) {
    long long offset = p->committed_offset;
    if (was < 0)
        changes_detail(c, "%.*s:%d=%lld", topic.len, topic.s, p->partition_index, offset);
    else
        changes_detail(c, "%.*s:%d=%lld (was %lld)", topic.len, topic.s, p->partition_index, offset,
                       (long long)was);
}

void resets_audit(struct request *r, const struct coord_op *commit) {
    const struct offset_commit_request *in = commit->request;
    const struct offset_commit_response *out = commit->response; /* in the order of the request */
    const int64_t *was = commit->replaced->offsets;
    uint64_t group_key = hash_bytes(in->group_id.s ?: "", (size_t)in->group_id.len, r->node->seed);
    struct changes *changes = NULL;

    for (int32_t t = 0; t < out->topics_n; t++) {
        uint64_t topic_key = hash_bytes(&in->topics[t].topic_id, sizeof(struct uuid), group_key);

        for (int32_t i = 0; i < out->topics[t].partitions_n; i++, was++) {
            const partition_commit *p = &in->topics[t].partitions[i];
            if (out->topics[t].partitions[i].error_code) continue;
            if (!is_reset(r, topic_key, p, *was, commit->replaced->had_members)) continue;

            if (!changes) changes = request_changes(r, AUDIT_OFFSETS);
            changes_add(changes, "offsets.set", in->group_id);
            add_reset(changes, in->topics[t].name, p, *was);
        }
    }
    changes_end(changes, CHANGES_MADE);
}
