/* Converts responses of the quorum from and to Kafka's (node/cluster/raft/convert.h). */
#include "node/cluster/raft/convert.h"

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
#include "kafka/wire/kerr.h"
#include <string.h>

#include "kafka/wire/api.h"
#include "node/cluster/raft/convert_internal.h"

/* ---- what this node has asked ---- */

/* Takes over the leader's endpoint if the response has one. It belongs to the listener that was asked. */
static void leader_at(struct raft_response *p, const struct raft_names *names, struct voter_endpoints *at,
                      struct kstr host, int32_t port) {
    struct voter_endpoint *e = &at->v[0];
    if (host.len <= 0 || host.len >= VOTER_NAME_MAX || port <= 0 || port > UINT16_MAX) return;
    at->n = 1;
    raft_copy_name(e->listener, kstr_of(names->listener));
    raft_copy_name(e->host, host);
    e->port = (uint16_t)port;
    p->leader_at = at;
}

/* Takes the leader's endpoint from the list of nodes in a response. */
#define FIND_LEADER(p, names, at, x)                                                                         \
    for (int32_t i = 0; i < (x)->node_endpoints_n; i++)                                                      \
        if ((x)->node_endpoints[i].node_id == (p)->leader)                                                   \
    leader_at(p, names, at, (x)->node_endpoints[i].host, (x)->node_endpoints[i].port)

/* Vote, BeginQuorumEpoch and EndQuorumEpoch have the same fields, except for the vote. */
#define ELECTION_IN(x, p, names, at)                                                                         \
    do {                                                                                                     \
        (p)->top_error = (x)->error_code;                                                                    \
        if ((p)->top_error) break;                                                                           \
        if (!IS_OURS(x)) {                                                                                   \
            (p)->top_error = KERR_UNKNOWN_SERVER_ERROR;                                                      \
            break;                                                                                           \
        }                                                                                                    \
        (p)->error = (x)->topics[0].partitions[0].error_code;                                                \
        (p)->leader = (x)->topics[0].partitions[0].leader_id;                                                \
        (p)->epoch = (x)->topics[0].partitions[0].leader_epoch;                                              \
        FIND_LEADER(p, names, at, x);                                                                        \
    } while (0)

static void vote_in(const struct vote_response *x, const struct raft_names *names, struct voter_endpoints *at,
                    struct raft_response *p) {
    ELECTION_IN(x, p, names, at);
    if (!p->top_error) p->granted = x->topics[0].partitions[0].vote_granted;
}

static void begin_epoch_in(const struct begin_quorum_epoch_response *x, const struct raft_names *names,
                           struct voter_endpoints *at, struct raft_response *p) {
    ELECTION_IN(x, p, names, at);
}

static void end_epoch_in(const struct end_quorum_epoch_response *x, const struct raft_names *names,
                         struct voter_endpoints *at, struct raft_response *p) {
    ELECTION_IN(x, p, names, at);
}

static void fetch_in(const struct fetch_response *x, const struct raft_names *names,
                     struct voter_endpoints *at, struct raft_response *p) {
    const struct fetch_response_fetchable_topic_response *t = x->responses;
    p->top_error = x->error_code;
    if (p->top_error) return;
    if (x->responses_n != 1 || !uuid_equal(&t->topic_id, &raft_topic_id) || t->partitions_n != 1 ||
        t->partitions[0].partition_index != 0) {
        p->top_error = KERR_UNKNOWN_SERVER_ERROR;
        return;
    }
    const struct fetch_response_partition_data *d = &t->partitions[0];
    p->error = d->error_code;
    p->leader = d->current_leader.leader_id;
    p->epoch = d->current_leader.leader_epoch;
    p->high_watermark = d->high_watermark;
    p->log_start = d->log_start_offset;
    p->diverging = (struct raft_end){d->diverging_epoch.end_offset, d->diverging_epoch.epoch};
    p->snapshot = (struct raft_end){d->snapshot_id.end_offset, d->snapshot_id.epoch};
    p->bytes = d->records.p;
    p->len = d->records.len > 0 ? (size_t)d->records.len : 0;
    p->history = d->history;
    FIND_LEADER(p, names, at, x);
}

static void fetch_snapshot_in(const struct fetch_snapshot_response *x, const struct raft_names *names,
                              struct voter_endpoints *at, struct raft_response *p) {
    const struct fetch_snapshot_response_topic_snapshot *t = x->topics;
    p->top_error = x->error_code;
    if (p->top_error) return;
    if (x->topics_n != 1 || !kstr_equal(t->name, RAFT_TOPIC) || t->partitions_n != 1 ||
        t->partitions[0].index != 0) {
        p->top_error = KERR_UNKNOWN_SERVER_ERROR;
        return;
    }
    const struct fetch_snapshot_response_partition_snapshot *d = &t->partitions[0];
    p->error = d->error_code;
    p->leader = d->current_leader.leader_id;
    p->epoch = d->current_leader.leader_epoch;
    p->snapshot = (struct raft_end){d->snapshot_id.end_offset, d->snapshot_id.epoch};
    p->size = d->size;
    p->position = d->position;
    p->bytes = d->unaligned_records.p;
    p->len = d->unaligned_records.len > 0 ? (size_t)d->unaligned_records.len : 0;
    FIND_LEADER(p, names, at, x);
}

static void update_voter_in(const struct update_raft_voter_response *x, const struct raft_names *names,
                            struct voter_endpoints *at, struct raft_response *p) {
    p->error = x->error_code;
    p->leader = x->current_leader.leader_id;
    p->epoch = x->current_leader.leader_epoch;
    leader_at(p, names, at, x->current_leader.host, x->current_leader.port);
}

/* A listener without the Vote API belongs to a broker, and its kraft.version means nothing here. */
static void api_versions_in(const struct api_versions_response *x, struct raft_response *p) {
    bool votes = false;
    p->top_error = x->error_code;
    for (int32_t i = 0; i < x->api_keys_n; i++) votes |= x->api_keys[i].api_key == API_VOTE;
    for (int32_t i = 0; votes && i < x->supported_features_n; i++) {
        if (!kstr_is(x->supported_features[i].name, "kraft.version")) continue;
        p->min_version = x->supported_features[i].min_version;
        p->max_version = x->supported_features[i].max_version;
    }
}

void raft_response_in(enum raft_api api, int16_t version, const void *response,
                      const struct raft_names *names, struct voter_endpoints *at, struct raft_response *p) {
    const struct add_raft_voter_response *add = response;
    const struct remove_raft_voter_response *removed = response;
    at->n = 0;
    *p = (struct raft_response){.api = api,
                                .epoch = -1,
                                .leader = RAFT_NO_NODE,
                                .high_watermark = -1,
                                .log_start = -1,
                                .diverging = {-1, -1},
                                .snapshot = {RAFT_NO_OFFSET, -1},
                                .read_offset = -1,
                                .min_version = -1,
                                .max_version = -1};
    switch (api) {
    case RAFT_VOTE: vote_in(response, names, at, p); return;
    case RAFT_BEGIN_EPOCH: begin_epoch_in(response, names, at, p); return;
    case RAFT_END_EPOCH: end_epoch_in(response, names, at, p); return;
    case RAFT_FETCH: fetch_in(response, names, at, p); return;
    case RAFT_FETCH_SNAPSHOT: fetch_snapshot_in(response, names, at, p); return;
    case RAFT_UPDATE_VOTER: update_voter_in(response, names, at, p); return;
    case RAFT_ADD_VOTER: p->error = add->error_code; return;
    case RAFT_REMOVE_VOTER: p->error = removed->error_code; return;
    case RAFT_API_VERSIONS: api_versions_in(response, p); return;
    }
}

/* ---- what this node is asked ---- */

/* The leader's endpoint on the listener that was asked; NULL: unknown, or the leader has none there. */
static const struct voter_endpoint *endpoint_out(const struct raft_response *p,
                                                 const struct raft_names *names) {
    return p->leader >= 0 && p->leader_at ? voter_endpoint_of(p->leader_at, names->listener) : NULL;
}

/* Copies the host, because the quorum's memory lasts only for the step, and the response until it is sent. */
static struct kstr host_out(const struct voter_endpoint *e, struct arena *a) {
    size_t n = strlen(e->host);
    const char *copy = arena_strndup(a, e->host, n);
    return copy ? (struct kstr){copy, (int32_t)n} : KSTR("");
}

#define ENDPOINT_OUT(x, p, names)                                                                            \
    do {                                                                                                     \
        const struct voter_endpoint *e = endpoint_out(p, names);                                             \
        if (!e) break;                                                                                       \
        (x)->endpoint.node_id = (p)->leader;                                                                 \
        (x)->endpoint.host = host_out(e, a);                                                                 \
        (x)->endpoint.port = e->port;                                                                        \
        (x)->response.node_endpoints = &(x)->endpoint;                                                       \
        (x)->response.node_endpoints_n = 1;                                                                  \
    } while (0)

/* Begins a response with one topic, one partition and one endpoint. `api` is the prefix of its types. */
#define ELECTION_OUT(api, x, p, version, names)                                                              \
    struct {                                                                                                 \
        struct api##_response response;                                                                      \
        struct api##_response_topic_data topic;                                                              \
        struct api##_response_partition_data partition;                                                      \
        struct api##_response_node_endpoint endpoint;                                                        \
    } *x = arena_alloc(a, sizeof *x);                                                                        \
    if (!x) return NULL;                                                                                     \
    api##_response_init(&x->response);                                                                       \
    api##_response_topic_data_init(&x->topic);                                                               \
    api##_response_partition_data_init(&x->partition);                                                       \
    api##_response_node_endpoint_init(&x->endpoint);                                                         \
    x->response.error_code = (p)->top_error;                                                                 \
    if ((p)->top_error) return x;                                                                            \
    x->response.topics = &x->topic;                                                                          \
    x->topic.topic_name = RAFT_TOPIC;                                                                        \
    x->topic.partitions = &x->partition;                                                                     \
    x->response.topics_n = x->topic.partitions_n = 1;                                                        \
    x->partition.error_code = (p)->error;                                                                    \
    x->partition.leader_id = (p)->leader;                                                                    \
    x->partition.leader_epoch = (p)->epoch;                                                                  \
    if ((version) >= ENDPOINTS) ENDPOINT_OUT(x, p, names)

static void *vote_out(const struct raft_response *p, int16_t version, const struct raft_names *names,
                      struct arena *a) {
    ELECTION_OUT(vote, x, p, version, names);
    x->partition.vote_granted = p->granted;
    return x;
}

static void *begin_epoch_out(const struct raft_response *p, int16_t version, const struct raft_names *names,
                             struct arena *a) {
    ELECTION_OUT(begin_quorum_epoch, x, p, version, names);
    return x;
}

static void *end_epoch_out(const struct raft_response *p, int16_t version, const struct raft_names *names,
                           struct arena *a) {
    ELECTION_OUT(end_quorum_epoch, x, p, version, names);
    return x;
}

static void *fetch_out(const struct raft_response *p, int16_t version, const struct raft_names *names,
                       const struct krecords *records, struct arena *a) {
    struct {
        struct fetch_response response;
        struct fetch_response_fetchable_topic_response topic;
        struct fetch_response_partition_data partition;
        struct fetch_response_node_endpoint endpoint;
    } *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    fetch_response_init(&x->response);
    fetch_response_fetchable_topic_response_init(&x->topic);
    fetch_response_partition_data_init(&x->partition);
    fetch_response_node_endpoint_init(&x->endpoint);
    x->response.error_code = p->top_error;
    if (p->top_error) return x;
    x->response.responses = &x->topic;
    x->topic.topic = RAFT_TOPIC;
    x->topic.topic_id = raft_topic_id;
    x->topic.partitions = &x->partition;
    x->response.responses_n = x->topic.partitions_n = 1;
    x->partition.error_code = p->error;
    x->partition.high_watermark = p->high_watermark;
    x->partition.log_start_offset = p->log_start;
    x->partition.current_leader.leader_id = p->leader;
    x->partition.current_leader.leader_epoch = p->epoch;
    x->partition.diverging_epoch.epoch = p->diverging.epoch;
    x->partition.diverging_epoch.end_offset = p->diverging.offset;
    x->partition.snapshot_id.end_offset = p->snapshot.offset;
    x->partition.snapshot_id.epoch = p->snapshot.epoch;
    if (records) x->partition.records = *records;
    if (p->history.len > 0) {
        uint8_t *history = arena_alloc(a, (size_t)p->history.len);
        if (!history) return NULL;
        memcpy(history, p->history.p, (size_t)p->history.len);
        x->partition.history = (struct kbytes){history, p->history.len};
    }
    if (version >= FETCH_ENDPOINTS) ENDPOINT_OUT(x, p, names);
    return x;
}

static void *fetch_snapshot_out(const struct raft_response *p, int16_t version,
                                const struct raft_names *names, const struct krecords *records,
                                struct arena *a) {
    struct {
        struct fetch_snapshot_response response;
        struct fetch_snapshot_response_topic_snapshot topic;
        struct fetch_snapshot_response_partition_snapshot partition;
        struct fetch_snapshot_response_node_endpoint endpoint;
    } *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    fetch_snapshot_response_init(&x->response);
    fetch_snapshot_response_topic_snapshot_init(&x->topic);
    fetch_snapshot_response_partition_snapshot_init(&x->partition);
    fetch_snapshot_response_node_endpoint_init(&x->endpoint);
    x->response.error_code = p->top_error;
    if (p->top_error) return x;
    x->response.topics = &x->topic;
    x->topic.name = RAFT_TOPIC;
    x->topic.partitions = &x->partition;
    x->response.topics_n = x->topic.partitions_n = 1;
    x->partition.error_code = p->error;
    x->partition.current_leader.leader_id = p->leader;
    x->partition.current_leader.leader_epoch = p->epoch;
    if (!p->error) {
        x->partition.snapshot_id.end_offset = p->snapshot.offset;
        x->partition.snapshot_id.epoch = p->snapshot.epoch;
        x->partition.size = p->size;
        x->partition.position = p->position;
    }
    if (records) x->partition.unaligned_records = *records;
    if (version >= ENDPOINTS) ENDPOINT_OUT(x, p, names);
    return x;
}

static void *update_voter_out(const struct raft_response *p, const struct raft_names *names,
                              struct arena *a) {
    struct update_raft_voter_response *x = arena_alloc(a, sizeof *x);
    const struct voter_endpoint *e = endpoint_out(p, names);
    if (!x) return NULL;
    update_raft_voter_response_init(x);
    x->error_code = p->top_error ? p->top_error : p->error;
    x->current_leader.leader_id = p->leader;
    x->current_leader.leader_epoch = p->epoch;
    if (!e) return x;
    x->current_leader.host = host_out(e, a);
    x->current_leader.port = e->port;
    return x;
}

static void *add_voter_out(const struct raft_response *p, struct arena *a) {
    struct add_raft_voter_response *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    add_raft_voter_response_init(x);
    x->error_code = p->top_error ? p->top_error : p->error;
    x->error_message = kstr_of(p->message);
    return x;
}

static void *remove_voter_out(const struct raft_response *p, struct arena *a) {
    struct remove_raft_voter_response *x = arena_alloc(a, sizeof *x);
    if (!x) return NULL;
    remove_raft_voter_response_init(x);
    x->error_code = p->top_error ? p->top_error : p->error;
    x->error_message = kstr_of(p->message);
    return x;
}

void *raft_response_out(const struct raft_response *p, int16_t version, const struct raft_names *names,
                        const struct krecords *records, struct arena *a) {
    switch (p->api) {
    case RAFT_VOTE: return vote_out(p, version, names, a);
    case RAFT_BEGIN_EPOCH: return begin_epoch_out(p, version, names, a);
    case RAFT_END_EPOCH: return end_epoch_out(p, version, names, a);
    case RAFT_FETCH: return fetch_out(p, version, names, records, a);
    case RAFT_FETCH_SNAPSHOT: return fetch_snapshot_out(p, version, names, records, a);
    case RAFT_UPDATE_VOTER: return update_voter_out(p, names, a);
    case RAFT_ADD_VOTER: return add_voter_out(p, a);
    case RAFT_REMOVE_VOTER: return remove_voter_out(p, a);
    case RAFT_API_VERSIONS: break;
    }
    ASSERT(!"answered by the server, not by the core");
    return NULL;
}

void *raft_error_out(int16_t key, int16_t error, struct arena *a) {
    struct raft_response p = {.top_error = error, .leader = RAFT_NO_NODE, .epoch = -1};
    if (error == KERR_INCONSISTENT_CLUSTER_ID)
        p.message = "The cluster id of the request is not that of this cluster";
    bool known = raft_api_of(key, &p.api);
    ASSERT(known);
    return raft_response_out(&p, 0, NULL, NULL, a);
}
