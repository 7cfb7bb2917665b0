/* Requests of the quorum into Kafka's and out of them (node/cluster/raft/convert.h). Each has one topic with
 * one partition, so the three structs of a request are one allocation. */
#include "node/cluster/raft/convert.h"

#include <stddef.h>

#include "api/add_raft_voter.h"
#include "api/api_versions.h"
#include "api/begin_quorum_epoch.h"
#include "api/end_quorum_epoch.h"
#include "api/fetch.h"
#include "api/fetch_snapshot.h"
#include "api/remove_raft_voter.h"
#include "api/update_raft_voter.h"
#include "api/vote.h"
#include "base/assert.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/raft/convert_internal.h"

static const int16_t keys[] = {
    [RAFT_VOTE] = API_VOTE,
    [RAFT_BEGIN_EPOCH] = API_BEGIN_QUORUM_EPOCH,
    [RAFT_END_EPOCH] = API_END_QUORUM_EPOCH,
    [RAFT_FETCH] = API_FETCH,
    [RAFT_FETCH_SNAPSHOT] = API_FETCH_SNAPSHOT,
    [RAFT_UPDATE_VOTER] = API_UPDATE_RAFT_VOTER,
    [RAFT_ADD_VOTER] = API_ADD_RAFT_VOTER,
    [RAFT_REMOVE_VOTER] = API_REMOVE_RAFT_VOTER,
    [RAFT_API_VERSIONS] = API_API_VERSIONS,
};

int16_t raft_api_key(enum raft_api api) { return keys[api]; }

bool raft_api_of(int16_t key, enum raft_api *api) {
    for (size_t i = 0; i < RAFT_API_VERSIONS; i++) {
        if (keys[i] != key) continue;
        *api = (enum raft_api)i;
        return true;
    }
    return false;
}

/* ---- endpoints: every API has a struct of its own for them, all alike ---- */

struct named_endpoint {
    struct kstr name, host;
    uint16_t port;
};
#define SAME(type)                                                                                           \
    _Static_assert(sizeof(struct named_endpoint) == sizeof(struct type) &&                                   \
                       offsetof(struct named_endpoint, host) == offsetof(struct type, host) &&               \
                       offsetof(struct named_endpoint, port) == offsetof(struct type, port),                 \
                   "not alike")
SAME(begin_quorum_epoch_request_leader_endpoint);
SAME(end_quorum_epoch_request_leader_endpoint);
SAME(update_raft_voter_request_listener);
SAME(add_raft_voter_request_listener);

static void *endpoints_out(const struct voter_endpoints *at, int32_t *n, struct arena *a) {
    *n = at ? at->n : 0;
    struct named_endpoint *e = arena_calloc(a, (size_t)*n, sizeof *e);
    for (int32_t i = 0; e && i < *n; i++) {
        const char *name = arena_printf(a, "%s", at->v[i].listener),
                   *host = arena_printf(a, "%s", at->v[i].host);
        if (!name || !host) return NULL;
        e[i] = (struct named_endpoint){kstr_of(name), kstr_of(host), at->v[i].port};
    }
    return e;
}

/* Leaves out endpoints with a name that is too long (RFC 1035 allows 255 characters), rather than cut the
 * name. */
static void endpoints_in(const void *from, int32_t n, struct voter_endpoints *to) {
    const struct named_endpoint *e = from;
    to->n = 0;
    for (int32_t i = 0; i < n && to->n < VOTER_ENDPOINTS_MAX; i++) {
        struct voter_endpoint *v = &to->v[to->n];
        if (e[i].name.len >= VOTER_NAME_MAX || e[i].host.len >= VOTER_NAME_MAX) continue;
        raft_copy_name(v->listener, e[i].name);
        raft_copy_name(v->host, e[i].host);
        v->port = e[i].port;
        to->n++;
    }
}

/* ---- what this node asks ---- */

static void *vote_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct {
        struct vote_request request;
        struct vote_request_topic_data topic;
        struct vote_request_partition_data partition;
    } *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    vote_request_init(&x->request);
    vote_request_topic_data_init(&x->topic);
    vote_request_partition_data_init(&x->partition);
    x->request.cluster_id = cluster;
    x->request.voter_id = q->to.id;
    x->request.topics = &x->topic;
    x->topic.topic_name = RAFT_TOPIC;
    x->topic.partitions = &x->partition;
    x->request.topics_n = x->topic.partitions_n = 1;
    x->partition.replica_epoch = q->epoch;
    x->partition.replica_id = q->from.id;
    x->partition.replica_directory_id = q->from.directory;
    x->partition.voter_directory_id = q->to.directory;
    x->partition.last_offset_epoch = q->last.epoch;
    x->partition.last_offset = q->last.offset;
    x->partition.pre_vote = q->pre_vote;
    return x;
}

static void *begin_epoch_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct {
        struct begin_quorum_epoch_request request;
        struct begin_quorum_epoch_request_topic_data topic;
        struct begin_quorum_epoch_request_partition_data partition;
    } *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    begin_quorum_epoch_request_init(&x->request);
    begin_quorum_epoch_request_topic_data_init(&x->topic);
    begin_quorum_epoch_request_partition_data_init(&x->partition);
    x->request.cluster_id = cluster;
    x->request.voter_id = q->to.id;
    x->request.topics = &x->topic;
    x->topic.topic_name = RAFT_TOPIC;
    x->topic.partitions = &x->partition;
    x->request.topics_n = x->topic.partitions_n = 1;
    x->partition.voter_directory_id = q->to.directory;
    x->partition.leader_id = q->from.id;
    x->partition.leader_epoch = q->epoch;
    x->request.leader_endpoints = endpoints_out(q->at, &x->request.leader_endpoints_n, a);
    return x->request.leader_endpoints ? x : NULL;
}

static bool ranks_out(const struct raft_request *q, struct end_quorum_epoch_request_partition_data *p,
                      struct arena *a) {
    p->preferred_successors = arena_calloc(a, (size_t)q->ranks_n, sizeof *p->preferred_successors);
    p->preferred_candidates = arena_calloc(a, (size_t)q->ranks_n, sizeof *p->preferred_candidates);
    if (!p->preferred_successors || !p->preferred_candidates) return false;
    for (int32_t i = 0; i < q->ranks_n; i++) {
        p->preferred_successors[i] = q->ranks[i].id;
        p->preferred_candidates[i] =
            (struct end_quorum_epoch_request_replica_info){q->ranks[i].id, q->ranks[i].directory};
    }
    p->preferred_successors_n = p->preferred_candidates_n = q->ranks_n;
    return true;
}

static void *end_epoch_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct {
        struct end_quorum_epoch_request request;
        struct end_quorum_epoch_request_topic_data topic;
        struct end_quorum_epoch_request_partition_data partition;
    } *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    end_quorum_epoch_request_init(&x->request);
    end_quorum_epoch_request_topic_data_init(&x->topic);
    end_quorum_epoch_request_partition_data_init(&x->partition);
    x->request.cluster_id = cluster;
    x->request.topics = &x->topic;
    x->topic.topic_name = RAFT_TOPIC;
    x->topic.partitions = &x->partition;
    x->request.topics_n = x->topic.partitions_n = 1;
    x->partition.leader_id = q->from.id;
    x->partition.leader_epoch = q->epoch;
    x->request.leader_endpoints = endpoints_out(q->at, &x->request.leader_endpoints_n, a);
    return x->request.leader_endpoints && ranks_out(q, &x->partition, a) ? x : NULL;
}

static void *fetch_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct {
        struct fetch_request request;
        struct fetch_request_fetch_topic topic;
        struct fetch_request_fetch_partition partition;
    } *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    fetch_request_init(&x->request);
    fetch_request_fetch_topic_init(&x->topic);
    fetch_request_fetch_partition_init(&x->partition);
    x->request.cluster_id = cluster;
    x->request.replica_id = x->request.replica_state.replica_id = q->from.id;
    x->request.max_wait_ms = q->max_wait_ms;
    x->request.max_bytes = q->max_bytes;
    x->request.topics = &x->topic;
    x->topic.topic = RAFT_TOPIC;
    x->topic.topic_id = raft_topic_id;
    x->topic.partitions = &x->partition;
    x->request.topics_n = x->topic.partitions_n = 1;
    x->partition.current_leader_epoch = q->epoch;
    x->partition.fetch_offset = q->last.offset;
    x->partition.last_fetched_epoch = q->last.epoch;
    x->partition.last_fetched_tag = (int64_t)q->last_tag;
    x->partition.replica_directory_id = q->from.directory;
    x->partition.high_watermark = q->high_watermark;
    return x;
}

static void *fetch_snapshot_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct {
        struct fetch_snapshot_request request;
        struct fetch_snapshot_request_topic_snapshot topic;
        struct fetch_snapshot_request_partition_snapshot partition;
    } *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    fetch_snapshot_request_init(&x->request);
    fetch_snapshot_request_topic_snapshot_init(&x->topic);
    fetch_snapshot_request_partition_snapshot_init(&x->partition);
    x->request.cluster_id = cluster;
    x->request.replica_id = q->from.id;
    x->request.max_bytes = q->max_bytes;
    x->request.topics = &x->topic;
    x->topic.name = RAFT_TOPIC;
    x->topic.partitions = &x->partition;
    x->request.topics_n = x->topic.partitions_n = 1;
    x->partition.current_leader_epoch = q->epoch;
    x->partition.snapshot_id.end_offset = q->snapshot.offset;
    x->partition.snapshot_id.epoch = q->snapshot.epoch;
    x->partition.position = q->position;
    x->partition.replica_directory_id = q->from.directory;
    return x;
}

static void *update_voter_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct update_raft_voter_request *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    update_raft_voter_request_init(x);
    x->cluster_id = cluster;
    x->current_leader_epoch = q->epoch;
    x->voter_id = q->from.id;
    x->voter_directory_id = q->from.directory;
    x->kraft_version_feature.min_supported_version = q->min_version;
    x->kraft_version_feature.max_supported_version = q->max_version;
    x->listeners = endpoints_out(q->at, &x->listeners_n, a);
    return x->listeners ? x : NULL;
}

static void *add_voter_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct add_raft_voter_request *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    add_raft_voter_request_init(x);
    x->cluster_id = cluster;
    x->timeout_ms = q->max_wait_ms;
    x->voter_id = q->from.id;
    x->voter_directory_id = q->from.directory;
    x->ack_when_committed = q->ack_when_committed;
    x->listeners = endpoints_out(q->at, &x->listeners_n, a);
    return x->listeners ? x : NULL;
}

static void *remove_voter_out(const struct raft_request *q, struct kstr cluster, struct arena *a) {
    struct remove_raft_voter_request *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    remove_raft_voter_request_init(x);
    x->cluster_id = cluster;
    x->voter_id = q->from.id;
    x->voter_directory_id = q->from.directory;
    return x;
}

static void *api_versions_out(struct arena *a) {
    struct api_versions_request *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    api_versions_request_init(x);
    x->client_software_name = KSTR("ottla");
    x->client_software_version = KSTR(OTTLA_VERSION);
    return x;
}

void *raft_request_out(const struct raft_request *q, const struct raft_names *names, struct arena *a) {
    struct kstr cluster = kstr_of(names->cluster_id);
    switch (q->api) {
    case RAFT_VOTE: return vote_out(q, cluster, a);
    case RAFT_BEGIN_EPOCH: return begin_epoch_out(q, cluster, a);
    case RAFT_END_EPOCH: return end_epoch_out(q, cluster, a);
    case RAFT_FETCH: return fetch_out(q, cluster, a);
    case RAFT_FETCH_SNAPSHOT: return fetch_snapshot_out(q, cluster, a);
    case RAFT_UPDATE_VOTER: return update_voter_out(q, cluster, a);
    case RAFT_ADD_VOTER: return add_voter_out(q, cluster, a);
    case RAFT_REMOVE_VOTER: return remove_voter_out(q, cluster, a);
    case RAFT_API_VERSIONS: return api_versions_out(a);
    }
    ASSERT(!"no such API");
    return NULL;
}

/* ---- what this node is asked ---- */

static bool is_other_cluster(struct kstr id, const struct raft_names *names) {
    return id.len >= 0 && !kstr_is(id, names->cluster_id);
}

static int16_t vote_in(const struct vote_request *x, struct raft_request *q) {
    if (!IS_OURS(x)) return KERR_INVALID_REQUEST;
    const struct vote_request_partition_data *p = &x->topics[0].partitions[0];
    q->epoch = p->replica_epoch;
    q->from = (struct raft_key){p->replica_id, p->replica_directory_id};
    q->to = (struct raft_key){x->voter_id < 0 ? RAFT_NO_NODE : x->voter_id, p->voter_directory_id};
    q->last = (struct raft_end){p->last_offset, p->last_offset_epoch};
    q->pre_vote = p->pre_vote;
    return 0;
}

static int16_t begin_epoch_in(const struct begin_quorum_epoch_request *x, struct voter_endpoints *at,
                              struct raft_request *q) {
    if (!IS_OURS(x)) return KERR_INVALID_REQUEST;
    const struct begin_quorum_epoch_request_partition_data *p = &x->topics[0].partitions[0];
    q->epoch = p->leader_epoch;
    q->from.id = p->leader_id;
    q->to = (struct raft_key){x->voter_id < 0 ? RAFT_NO_NODE : x->voter_id, p->voter_directory_id};
    if (x->leader_endpoints_n > 0) {
        endpoints_in(x->leader_endpoints, x->leader_endpoints_n, at);
        q->at = at;
    }
    return 0;
}

static int16_t end_epoch_in(const struct end_quorum_epoch_request *x, struct arena *a,
                            struct voter_endpoints *at, struct raft_request *q) {
    if (!IS_OURS(x)) return KERR_INVALID_REQUEST;
    const struct end_quorum_epoch_request_partition_data *p = &x->topics[0].partitions[0];
    int32_t n = p->preferred_candidates_n > 0 ? p->preferred_candidates_n : p->preferred_successors_n;
    struct raft_key *ranks = arena_calloc(a, (size_t)n, sizeof *ranks);
    if (!ranks) return KERR_INVALID_REQUEST;
    for (int32_t i = 0; i < n; i++) {
        if (p->preferred_candidates_n > 0)
            ranks[i] = (struct raft_key){p->preferred_candidates[i].candidate_id,
                                         p->preferred_candidates[i].candidate_directory_id};
        else
            ranks[i].id = p->preferred_successors[i];
    }
    q->ranks = ranks;
    q->ranks_n = n;
    q->epoch = p->leader_epoch;
    q->from.id = p->leader_id;
    if (x->leader_endpoints_n > 0) {
        endpoints_in(x->leader_endpoints, x->leader_endpoints_n, at);
        q->at = at;
    }
    return 0;
}

static int16_t fetch_in(const struct fetch_request *x, int16_t version, struct raft_request *q) {
    const struct fetch_request_fetch_topic *t = x->topics;
    if (x->topics_n != 1 || t->partitions_n != 1 || t->partitions[0].partition != 0)
        return KERR_INVALID_REQUEST;
    /* In versions without topic ids the reference reads an id of zeros, which is not the topic's. */
    if (version < FETCH_TOPIC_IDS || !uuid_equal(&t->topic_id, &raft_topic_id)) return KERR_INVALID_REQUEST;
    const struct fetch_request_fetch_partition *p = &t->partitions[0];
    q->epoch = p->current_leader_epoch;
    q->from = (struct raft_key){version < FETCH_REPLICA_STATE ? x->replica_id : x->replica_state.replica_id,
                                p->replica_directory_id};
    q->last = (struct raft_end){p->fetch_offset, p->last_fetched_epoch};
    q->last_tag = (uint64_t)p->last_fetched_tag;
    q->high_watermark = p->high_watermark;
    q->max_wait_ms = x->max_wait_ms;
    q->max_bytes = x->max_bytes;
    return 0;
}

static int16_t fetch_snapshot_in(const struct fetch_snapshot_request *x, struct raft_request *q) {
    const struct fetch_snapshot_request_topic_snapshot *t = x->topics;
    if (x->topics_n != 1 || t->partitions_n != 1) return KERR_INVALID_REQUEST;
    const struct fetch_snapshot_request_partition_snapshot *p = &t->partitions[0];
    if (!kstr_equal(t->name, RAFT_TOPIC) || p->partition != 0) return KERR_UNKNOWN_TOPIC_OR_PARTITION;
    q->epoch = p->current_leader_epoch;
    q->from = (struct raft_key){x->replica_id, p->replica_directory_id};
    q->snapshot = (struct raft_end){p->snapshot_id.end_offset, p->snapshot_id.epoch};
    q->position = p->position;
    q->max_bytes = x->max_bytes;
    return 0;
}

static void update_voter_in(const struct update_raft_voter_request *x, struct voter_endpoints *at,
                            struct raft_request *q) {
    q->epoch = x->current_leader_epoch;
    q->from = (struct raft_key){x->voter_id, x->voter_directory_id};
    q->min_version = x->kraft_version_feature.min_supported_version;
    q->max_version = x->kraft_version_feature.max_supported_version;
    endpoints_in(x->listeners, x->listeners_n, at);
    q->at = at;
}

static void add_voter_in(const struct add_raft_voter_request *x, struct voter_endpoints *at,
                         struct raft_request *q) {
    q->from = (struct raft_key){x->voter_id, x->voter_directory_id};
    q->max_wait_ms = x->timeout_ms;
    q->ack_when_committed = x->ack_when_committed;
    endpoints_in(x->listeners, x->listeners_n, at);
    q->at = at;
}

int16_t raft_request_in(int16_t key, int16_t version, const void *request, const struct raft_names *names,
                        struct arena *a, struct voter_endpoints *at, struct raft_request *q) {
    const struct remove_raft_voter_request *remove = request;
    /* Each of these requests begins with the cluster's id. */
    struct kstr cluster = *(const struct kstr *)request;
    *q = (struct raft_request){.epoch = -1, .to.id = RAFT_NO_NODE, .high_watermark = -1};
    bool known = raft_api_of(key, &q->api);
    ASSERT(known);
    if (is_other_cluster(cluster, names)) return KERR_INCONSISTENT_CLUSTER_ID;
    switch (q->api) {
    case RAFT_VOTE: return vote_in(request, q);
    case RAFT_BEGIN_EPOCH: return begin_epoch_in(request, at, q);
    case RAFT_END_EPOCH: return end_epoch_in(request, a, at, q);
    case RAFT_FETCH: return fetch_in(request, version, q);
    case RAFT_FETCH_SNAPSHOT: return fetch_snapshot_in(request, q);
    case RAFT_UPDATE_VOTER: update_voter_in(request, at, q); return 0;
    case RAFT_ADD_VOTER: add_voter_in(request, at, q); return 0;
    case RAFT_REMOVE_VOTER:
        q->from = (struct raft_key){remove->voter_id, remove->voter_directory_id};
        return 0;
    case RAFT_API_VERSIONS: break;
    }
    ASSERT(!"no such API");
    return KERR_UNKNOWN_SERVER_ERROR;
}

#define CLUSTER_FIRST(type)                                                                                  \
    _Static_assert(offsetof(struct type, cluster_id) == 0, "the cluster's id is first")
CLUSTER_FIRST(vote_request);
CLUSTER_FIRST(begin_quorum_epoch_request);
CLUSTER_FIRST(end_quorum_epoch_request);
CLUSTER_FIRST(fetch_request);
CLUSTER_FIRST(fetch_snapshot_request);
CLUSTER_FIRST(update_raft_voter_request);
CLUSTER_FIRST(add_raft_voter_request);
CLUSTER_FIRST(remove_raft_voter_request);
