/* Another node is asked as a consumer would ask it. This node's own log is read by a worker, because a disk
 * may hang, and because a node cannot always reach the address that it advertises. */
#include "node/server/validation/probe.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "data/subjects/registry.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/replica/leader.h"
#include "node/replica/replicas.h"
#include "node/server/network/error_map.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/server/validation/validator.h"
#include "node/storage/repair/damage.h"
#include "node/storage/log.h"

enum {
    READ_BYTES = 1 << 20,
    WAIT_MS = 10000,
    ANSWER_MS = 5000,
    EARLIEST = -2,
    LATEST = -1,
    FIRST_VERSION_WITH_NOT_AVAILABLE = 5,
};

static void answer(struct probe *p, const struct probe_answer *a) {
    p->busy = false;
    p->answered(p, a);
}

/* ---- another node ---- */

static struct probe_answer read_fetched(const struct fetch_response *r) {
    if (r->error_code || r->responses_n != 1 || r->responses->partitions_n != 1)
        return (struct probe_answer){.error = r->error_code ? r->error_code : KERR_UNKNOWN_SERVER_ERROR};
    const struct fetch_response_partition_data *d = r->responses->partitions;
    return (struct probe_answer){d->error_code, d->high_watermark, d->records.p,
                                 d->records.len > 0 ? (size_t)d->records.len : 0};
}

static struct probe_answer read_listed(const struct list_offsets_response *r) {
    if (r->topics_n != 1 || r->topics->partitions_n != 1)
        return (struct probe_answer){.error = KERR_UNKNOWN_SERVER_ERROR};
    return (struct probe_answer){.error = r->topics->partitions->error_code,
                                 .offset = r->topics->partitions->offset};
}

static void on_response(struct peer_call *c, int err, const void *response) {
    struct probe *p = container_of(c, struct probe, call);
    struct probe_answer a = {.error = KERR_NETWORK_EXCEPTION};
    if (!err) a = p->kind == PROBE_READ ? read_fetched(response) : read_listed(response);
    answer(p, &a);
}

static void make_fetch(struct probe *p, int32_t leader_epoch) {
    fetch_request_init(&p->fetch.request);
    fetch_request_fetch_partition_init(&p->fetch.partition);
    p->fetch.partition.current_leader_epoch = leader_epoch;
    p->fetch.partition.fetch_offset = p->from;
    p->fetch.partition.partition_max_bytes = READ_BYTES;
    p->fetch.topic = (struct fetch_request_fetch_topic){.topic = KSTR(SCHEMAS_TOPIC),
                                                        .topic_id = p->topic_id,
                                                        .partitions = &p->fetch.partition,
                                                        .partitions_n = 1};
    p->fetch.request.max_wait_ms = WAIT_MS;
    p->fetch.request.min_bytes = 1;
    p->fetch.request.topics = &p->fetch.topic;
    p->fetch.request.topics_n = 1;
    p->call.key = API_FETCH;
    p->call.request = &p->fetch.request;
    p->call.deadline_ms += WAIT_MS;
}

static void make_list(struct probe *p, int32_t leader_epoch) {
    p->list.partition = (struct list_offsets_request_list_offsets_partition){
        .current_leader_epoch = leader_epoch, .timestamp = p->kind == PROBE_START ? EARLIEST : LATEST};
    p->list.topic = (struct list_offsets_request_list_offsets_topic){
        .name = KSTR(SCHEMAS_TOPIC), .partitions = &p->list.partition, .partitions_n = 1};
    p->list.request = (struct list_offsets_request){
        .replica_id = -1, .topics = &p->list.topic, .topics_n = 1, .timeout_ms = ANSWER_MS};
    p->call.key = API_LIST_OFFSETS;
    p->call.at_least = FIRST_VERSION_WITH_NOT_AVAILABLE;
    p->call.request = &p->list.request;
}

static void ask_peer(struct probe *p, const struct partition *of) {
    p->call = (struct peer_call){
        .broker = of->leader, .deadline_ms = loop_now(p->validator->loop) + ANSWER_MS, .done = on_response};
    (p->kind == PROBE_READ ? make_fetch : make_list)(p, of->leader_epoch);
    peers_send(p->peers, &p->call);
}

/* ---- this node ---- */

static void on_wake(struct waiter *w) { /* any thread */
    struct probe *p = container_of(w, struct probe, waiter);
    if (!atomic_exchange(&p->waking, true)) loop_post(p->validator->loop, &p->wake);
}

static void on_woken(struct mail *m) {
    struct probe *p = container_of(m, struct probe, wake);
    atomic_store(&p->waking, false);
    p->woken(p);
}

static void stop_listening(struct probe *p) {
    if (!p->listens_to) return;
    replica_unwait(p->listens_to, &p->waiter);
    replica_unref(p->listens_to);
    p->listens_to = NULL;
}

/* With the log's lock held; it is released while old records are verified. */
static int16_t read_replica(struct probe *p, struct replica *r, struct log_slice *slice) {
    if (!replica_leads(r)) return replica_refusal(r);
    int err = replica_open(r, clock_wall_ms());
    if (err) return kerr_of_storage(err);
    p->answer.offset = p->kind == PROBE_START ? log_start_offset(r->log) : log_high_watermark(r->log);
    if (p->kind == PROBE_END && !leading_is_settled(r)) return KERR_OFFSET_NOT_AVAILABLE;
    if (p->kind != PROBE_READ) return KERR_NONE;
    if (!p->listens_to) replica_wait(p->listens_to = replica_ref(r), &p->waiter);

    err = log_read_verified(r->log, p->from, READ_BYTES, p->answer.offset, true, NULL, slice);
    if (err == OE_CORRUPT) return KERR_KAFKA_STORAGE_ERROR; /* until it is repaired */
    if (err != OE_UNVERIFIED) return kerr_of_storage(err);
    log_unlock(r->log);
    err = log_verify_slice(r->log, slice->offset, READ_BYTES);
    log_lock(r->log);
    return err ? kerr_of_storage(err) : read_replica(p, r, slice);
}

static int16_t load(struct probe *p, const struct log_slice *slice) {
    uint8_t *bytes = malloc(slice->len);
    p->answer.bytes = bytes;
    p->answer.len = slice->len;
    if (!bytes) return KERR_UNKNOWN_SERVER_ERROR;
    return file_pread(slice->file, bytes, slice->len, slice->position) == slice->len
               ? KERR_NONE
               : KERR_KAFKA_STORAGE_ERROR;
}

static void work(struct job *j) { /* worker */
    struct probe *p = container_of(j, struct probe, job);
    struct replica *r = p->replica;
    struct log_slice slice = {0};
    p->answer = (struct probe_answer){.error = KERR_NOT_LEADER_OR_FOLLOWER};
    if (p->listens_to != r) stop_listening(p);
    if (r && uuid_equal(&r->topic->id, &p->topic_id) && !replica_recovers(r)) {
        log_lock(r->log);
        p->answer.error = read_replica(p, r, &slice);
        log_unlock(r->log);
    }
    if (slice.len) p->answer.error = load(p, &slice);
    file_unref(slice.file);
    if (r) replica_unref(r);
}

static void on_worked(struct mail *m) {
    struct probe *p = container_of(m, struct probe, job.mail);
    struct probe_answer a = p->answer;
    answer(p, &a);
    free((void *)(uintptr_t)a.bytes);
}

/* ---- both ---- */

void probe_init(struct probe *p) {
    p->peers = peers_create(p->validator->node, p->validator->loop);
    p->waiter.wake = on_wake;
    p->wake.deliver = on_woken;
}

void probe_send(struct probe *p, enum probe_kind kind, const struct topic *topic, int64_t from) {
    struct node *n = p->validator->node;
    p->busy = true;
    p->kind = kind;
    p->from = from;
    p->topic_id = topic ? topic->id : (struct uuid){0};
    if (topic && topic_partition(topic, 0)->leader != n->id) {
        ask_peer(p, topic_partition(topic, 0));
        return;
    }
    p->replica =
        topic ? replicas_get(n->partitions->replicas, topic->name, (size_t)topic->name_len, 0) : NULL;
    p->job = (struct job){.work = work,
                          .reply_to = p->validator->loop,
                          .mail.deliver = on_worked,
                          .lane = p->replica ? log_dir(p->replica->log) : NULL};
    workers_submit(n->workers, &p->job);
}

void probe_free(struct probe *p) {
    stop_listening(p);
    peers_destroy(p->peers);
}
