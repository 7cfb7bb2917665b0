/* Groups, on __consumer_offsets: connects the runtime to node/coordinator/group/shard.h. Responses that a
 * shard gives directly (JoinGroup and SyncGroup wait for other members) are valid only during the call, so
 * they are copied here.
 */

#include "api/consumer_group_heartbeat.h"
#include "api/heartbeat.h"
#include "api/join_group.h"
#include "api/leave_group.h"
#include "api/list_groups.h"
#include "api/offset_commit.h"
#include "api/offset_delete.h"
#include "api/offset_fetch.h"
#include "api/streams_group_heartbeat.h"
#include "api/sync_group.h"
#include "base/assert.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/offsets/copied_commits.h"
#include "node/coordinator/group/shard.h"
#include "node/coordinator/group/share/share_answer.h"
#include "node/coordinator/runtime/coord.h"

/* ---- responses whose memory the shard owns ---- */

static bool copy_string(struct arena *a, struct kstr *s) {
    if (s->len <= 0) return true;
    s->s = arena_memdup(a, s->s, (size_t)s->len);
    return s->s;
}

static bool copy_bytes(struct arena *a, struct kbytes *b) {
    if (b->len <= 0) return true;
    b->p = arena_memdup(a, b->p, (size_t)b->len);
    return b->p;
}

static void *copy_join(struct arena *a, const struct join_group_response *from) {
    struct join_group_response *r = arena_memdup(a, from, sizeof *from);
    bool ok = r && copy_string(a, &r->protocol_type) && copy_string(a, &r->protocol_name) &&
              copy_string(a, &r->leader) && copy_string(a, &r->member_id);
    if (!ok || !r->members_n) return ok ? r : NULL;
    r->members = arena_memdup(a, r->members, (size_t)r->members_n * sizeof *r->members);
    for (int32_t i = 0; ok && r->members && i < r->members_n; i++)
        ok = copy_string(a, &r->members[i].member_id) && copy_string(a, &r->members[i].group_instance_id) &&
             copy_bytes(a, &r->members[i].metadata);
    return ok && r->members ? r : NULL;
}

static void *copy_sync(struct arena *a, const struct sync_group_response *from) {
    struct sync_group_response *r = arena_memdup(a, from, sizeof *from);
    bool ok = r && copy_string(a, &r->protocol_type) && copy_string(a, &r->protocol_name) &&
              copy_bytes(a, &r->assignment);
    return ok ? r : NULL;
}

static void reply(void *ctx, void *handle, const void *response) {
    struct coord_op *op = handle;
    ASSERT(op->api == GROUP_API_JOIN || op->api == GROUP_API_SYNC);
    coord_answer(op,
                 op->api == GROUP_API_JOIN ? copy_join(op->arena, response) : copy_sync(op->arena, response));
}

/* ---- life ---- */

static void *create(const struct coord_place *at) {
    return group_shard_create(at->config, at->seed, reply, NULL);
}

static void destroy(void *shard) { group_shard_free(shard); }

static int replay(void *shard, int64_t offset, int64_t producer_id, struct kbytes key, struct kbytes value,
                  struct shard_now now) {
    return group_shard_replay(shard, offset, producer_id, key, value, now);
}

static void replay_marker(void *shard, int64_t offset, int64_t producer_id, bool commit) {
    group_shard_replay_marker(shard, offset, producer_id, commit);
}

static void committed(void *shard, int64_t offset) { group_shard_committed(shard, offset); }

static void loaded(void *shard, struct shard_now now) { group_shard_loaded(shard, now); }
static void unload(void *shard, struct shard_now now) { group_shard_unload(shard, now); }

/* ---- steps ---- */

static struct kstr key_of(const struct coord_op *op) {
    switch ((enum group_api)op->api) {
    case GROUP_API_JOIN: return ((const struct join_group_request *)op->request)->group_id;
    case GROUP_API_SYNC: return ((const struct sync_group_request *)op->request)->group_id;
    case GROUP_API_HEARTBEAT: return ((const struct heartbeat_request *)op->request)->group_id;
    case GROUP_API_LEAVE: return ((const struct leave_group_request *)op->request)->group_id;
    case GROUP_API_OFFSET_COMMIT: return ((const struct offset_commit_request *)op->request)->group_id;
    case GROUP_API_TXN_OFFSET_COMMIT:
        return ((const struct group_txn_offset_commit *)op->request)->commit.group_id;
    case GROUP_API_OFFSET_FETCH: return ((const struct group_offset_fetch *)op->request)->group->group_id;
    case GROUP_API_OFFSET_DELETE: return ((const struct offset_delete_request *)op->request)->group_id;
    case GROUP_API_CONSUMER_HEARTBEAT:
        return ((const struct consumer_group_heartbeat_request *)op->request)->group_id;
    case GROUP_API_SHARE_HEARTBEAT:
        return ((const struct share_group_heartbeat_request *)op->request)->group_id;
    case GROUP_API_SHARE_OFFSETS:
    case GROUP_API_SHARE_ALTER:
    case GROUP_API_SHARE_DELETE:
    case GROUP_API_SHARE_DELETED:
    case GROUP_API_SHARE_CLEAR:
    case GROUP_API_SHARE_STATES: return ((const struct group_share_states *)op->request)->group;
    case GROUP_API_STREAMS_HEARTBEAT:
        return ((const struct streams_group_heartbeat_request *)op->request)->group_id;
    case GROUP_API_DESCRIBE:
    case GROUP_API_CONSUMER_DESCRIBE:
    case GROUP_API_SHARE_DESCRIBE:
    case GROUP_API_STREAMS_DESCRIBE:
    case GROUP_API_PROGRESS:
    case GROUP_API_DELETE: return *(const struct kstr *)op->request;
    case GROUP_API_COPY_COMMITS: return ((const struct group_copied_commits *)op->request)->group_id;
    case GROUP_API_LINK_USE: return ((const struct group_link_question *)op->request)->group_id;
    case GROUP_API_LIST:
    case GROUP_API_ACTIVITY: break;
    }
    return KSTR_NULL;
}

static void step(void *shard, struct coord_op *op, struct shard_now now, struct shard_result *result) {
    struct group_event e = {
        .api = (enum group_api)op->api,
        .version = op->version,
        .client_id = op->client_id,
        .client_host = op->client_host,
        .client = op->client,
        .replaced = op->replaced,
        .request = op->request,
        .handle = op,
        .arena = op->arena,
    };
    group_shard_step(shard, &e, now, result);
}

static bool tick(void *shard, struct shard_now now, struct shard_result *result) {
    return group_shard_tick(shard, now, result);
}

static void topics_deleted(void *shard, const struct shard_topics *deleted, struct shard_now now,
                           struct shard_result *result) {
    group_shard_topics_deleted(shard, deleted, now, result);
}

static void metadata(void *shard, struct image *image, const struct shard_topics *changed, bool added) {
    group_shard_set_image(shard, image, changed, added);
}

static void written(void *shard, void *after, int16_t error, struct shard_now now) {
    group_shard_written(shard, after, error, now);
}

static void job_done(void *shard, struct shard_job *job, struct shard_now now, struct shard_result *result) {
    group_shard_job_done(shard, job, now, result);
}

static int64_t deadline(const void *shard) { return group_shard_deadline(shard); }
static int64_t count(const void *shard) { return group_shard_groups(shard); }

/* ---- lists ---- */

static void *none(const struct coord_op *op) {
    if (op->api == GROUP_API_ACTIVITY) return arena_calloc(op->arena, 1, sizeof(struct group_activities));
    return arena_calloc(op->arena, 1, sizeof(struct list_groups_response));
}

static bool merge_activities(struct arena *a, struct group_activities *all,
                             const struct group_activities *some) {
    void *both =
        coord_list_append(a, all->groups, all->groups_n, some->groups, some->groups_n, sizeof *all->groups);
    if (!both) return false;
    all->groups = both;
    all->groups_n += some->groups_n;
    return true;
}

static bool merge(const struct coord_op *op, void **into, void *from) {
    if (op->api == GROUP_API_ACTIVITY) return merge_activities(op->arena, *into, from);

    ASSERT(op->api == GROUP_API_LIST);
    struct list_groups_response *all = *into, *some = from;

    void *both = coord_list_append(op->arena, all->groups, all->groups_n, some->groups, some->groups_n,
                                   sizeof *all->groups);
    if (!both) return false;
    all->groups = both;
    all->groups_n += some->groups_n;
    return true;
}

/* ---- errors ---- */

static void *error_response(const struct coord_op *op, int16_t error) {
    return group_error_response((enum group_api)op->api, op->version, op->request, error, op->arena);
}

static int16_t error_for_client(int api, int16_t error) {
    return group_error_for_client((enum group_api)api, error);
}

static void check(void *shard) { group_shard_check(shard); }

const struct coord_kind coord_group_kind = {
    .topic = "__consumer_offsets",
    .family = "group",
    .things = "groups",
    .create = create,
    .destroy = destroy,
    .replay = replay,
    .replay_marker = replay_marker,
    .committed = committed,
    .loaded = loaded,
    .unload = unload,
    .key = key_of,
    .step = step,
    .merge = merge,
    .none = none,
    .deadline = deadline,
    .tick = tick,
    .job_done = job_done,
    .written = written,
    .topics_deleted = topics_deleted,
    .metadata = metadata,
    .error_response = error_response,
    .error_for_client = error_for_client,
    .count = count,
    .check = check,
};
