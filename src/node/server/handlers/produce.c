/* Produce. Each partition's batch is checked and becomes a task of its connection's appender. It is answered
 * when it is written (and on the disk, if flush.messages asks for it); with acks=all when the high watermark
 * has passed it. KafkaApis.handleProduceRequest, ReplicaManager.appendRecords, DelayedProduce.
 *
 * A request is finished when all its partitions are settled (server/partitions/commit_wait). Without
 * followers the high watermark passes as soon as the batch is written, so nothing waits. Otherwise the
 * request waits in its replicas, at most until its time limit; whatever is not committed then is answered
 * with REQUEST_TIMED_OUT.
 *
 * The first batch of a transaction in a partition waits until the transaction coordinator knows of it
 * (server/coordination/first_batches), and so does the connection's next request.
 *
 * If its topic asks for validation, a batch is screened first (server/validation/screening). That, too, may
 * make it wait, and it comes before the coordinator is asked.
 *
 * Called by server/network/dispatch. Calls server/network/appender, which writes to storage/log, and
 * replica/replica (high watermark, waiting fetches). */
#include "node/server/handlers/handlers.h"

#include <stdatomic.h>
#include <string.h>

#include "api/produce.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/ahead.h"
#include "kafka/record/batch.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/role.h"
#include "node/server/coordination/first_batches.h"
#include "node/server/network/appender.h"
#include "node/server/network/connection.h"
#include "node/server/network/error_map.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/security/audited.h"
#include "node/server/network/security/rights.h"
#include "node/server/observe/clients/complaints.h"
#include "node/server/partitions/commit_wait.h"
#include "node/server/partitions/current_leader.h"
#include "node/server/partitions/lookup.h"
#include "node/server/partitions/own_append.h"
#include "node/server/partitions/redirect.h"
#include "node/server/partitions/refused_batches.h"
#include "node/server/validation/catalog_guard.h"
#include "node/server/validation/screening.h"
#include "node/storage/log.h"
#include "node/storage/repair/damage.h"

enum {
    FIRST_VERSION_WITH_IDS = 13,
    FIRST_VERSION_THAT_ADDS = 12,      /* partitions to its transaction: transaction version 2 */
    FIRST_VERSION_WITH_ABORTABLE = 11, /* knows TRANSACTION_ABORTABLE */
    FIRST_VERSION_WITH_LEADERS = 10,
    FIRST_VERSION_WITH_ZSTD = 7,
    LEAST_LENGTH = 14, /* the smallest length field of a message in the oldest format */
    ACKS_ALL = -1,
    UNLOCKED_NS = 20000, /* a batch that takes this long is checked before its log is locked */
};

typedef struct produce_response_topic_produce_response topic_answer;
typedef struct produce_response_partition_produce_response partition_answer;

struct produce;

/* One partition of the request. */
struct produce_slot {
    struct append_task task;
    struct awaited wait;
    struct produce *produce;
    partition_answer *answer;
    uint8_t *bytes; /* the batch */
    size_t n;
    uint64_t guard;                   /* returned by log_verification_begin */
    const struct validation *checked; /* by the screening or by check_unlocked; NULL: the append checks it */
    struct log_append_result result;
    int16_t code;   /* the error code to answer with once the batch is committed */
    bool unchecked; /* its topic was read-only, so neither the screening nor the coordinator was asked */
};

/* A partition of an internal topic. */
struct audited_slot {
    struct audited_slot *next;
    const struct produce_slot *slot;
    struct audited_write write;
};

struct produce {
    struct request *request;
    struct produce_response out;
    int16_t acks;
    bool is_durable, out_of_memory;
    _Atomic bool redirects; /* a partition is led by another node */
    int32_t timeout_ms;
    struct commit_wait wait;
    struct kstr transactional_id; /* null: none */
    struct first_batches first;   /* once a transactional batch has come */
    struct screening *screening;  /* NULL: no batch waits for its verdict */
    struct appender *appender;    /* its connection's; `later`, once it has outlived its burst */
    struct appender later;
    struct append_task barrier; /* see after_tasks */
    void (*after_tasks)(struct produce *p);
    struct audited_slot *audited;
    const struct replica_topic *unaudited; /* the last ordinary topic, while the request is being read */
};

static void set_error(partition_answer *a, int16_t code) {
    a->error_code = code;
    a->base_offset = -1;
    a->log_append_time_ms = -1;
    a->log_start_offset = -1;
}

/* ---- the audit log ---- */

/* Does nothing for an ordinary topic. False: no memory. */
static bool begin_audit(struct produce *p, const struct replica_topic *topic, const struct produce_slot *slot,
                        const struct krecords *records) {
    struct request *r = p->request;
    struct kstr name = {topic->name, topic->name_len};
    enum state_topic_id id;
    if (topic == p->unaudited || !request_audits_topic(r, name, &id)) {
        p->unaudited = topic;
        return true;
    }

    struct audited_slot *audited = request_array(r, 1, sizeof *audited);
    if (!audited) return false;

    struct state_write write = {.id = id,
                                .topic = name,
                                .partition = slot->answer->index,
                                .client_id = r->client_id,
                                .batch = records->p,
                                .len = (size_t)batch_peek(records->p, (size_t)records->len)};
    *audited = (struct audited_slot){p->audited, slot, audited_write_begin(r, &write)};
    p->audited = audited;
    return true;
}

static enum changes_outcome outcome_of(const struct produce_slot *slot) {
    bool is_appended = slot->wait.in_replica.offset > 0 && !slot->result.duplicate;
    if (!is_appended) return CHANGES_NOT_MADE;
    return slot->answer->error_code ? CHANGES_UNCONFIRMED : CHANGES_MADE;
}

static void end_audits(struct produce *p) {
    for (; p->audited; p->audited = p->audited->next)
        audited_write_end(p->request, p->audited->write, outcome_of(p->audited->slot));
}

/* ---- settling ---- */

static bool any_failed(const struct produce_response *out) {
    for (int32_t t = 0; t < out->responses_n; t++)
        for (int32_t i = 0; i < out->responses[t].partition_responses_n; i++)
            if (out->responses[t].partition_responses[i].error_code) return true;
    return false;
}

static void count_partitions(struct request *r, const struct produce_response *out) {
    struct measures *m = r->net->measures;
    for (int32_t t = 0; t < out->responses_n; t++) {
        const topic_answer *of = &out->responses[t];
        counter_add(&m->produced, of->partition_responses_n);

        for (int32_t i = 0; i < of->partition_responses_n; i++) {
            if (!of->partition_responses[i].error_code) continue;

            const struct uuid *id = r->version >= FIRST_VERSION_WITH_IDS ? &of->topic_id : NULL;
            struct replica *p = lookup_to_count(r->node, id, of->name, of->partition_responses[i].index);
            counter_add(&m->produce_failed, 1);
            if (p) atomic_fetch_add_explicit(&p->produce_failed, 1, memory_order_relaxed);
        }
    }
}

/* Where to go instead (KIP-951). */
static void name_leaders(struct request *r, struct produce_response *out) {
    struct leader_nodes nodes = {0};
    bool ids = r->version >= FIRST_VERSION_WITH_IDS;

    for (int32_t t = 0; t < out->responses_n; t++)
        for (int32_t i = 0; i < out->responses[t].partition_responses_n; i++) {
            partition_answer *a = &out->responses[t].partition_responses[i];
            if (a->error_code != KERR_NOT_LEADER_OR_FOLLOWER) continue;
            current_leader(r, ids ? &out->responses[t].topic_id : NULL, out->responses[t].name, a->index,
                           &a->current_leader.leader_id, &a->current_leader.leader_epoch);
            leader_nodes_add(r, &nodes, a->current_leader.leader_id);
        }

    out->node_endpoints = request_array(r, (size_t)nodes.n, sizeof *out->node_endpoints);
    for (int32_t i = 0; out->node_endpoints && i < nodes.n; i++)
        out->node_endpoints[out->node_endpoints_n++] = (struct produce_response_node_endpoint){
            nodes.v[i].id, nodes.v[i].host, nodes.v[i].port, nodes.v[i].rack};
}

static void send_response(struct request *r) {
    struct produce *p = r->state;
    if (atomic_load_explicit(&p->redirects, memory_order_relaxed) && r->version >= FIRST_VERSION_WITH_LEADERS)
        name_leaders(r, &p->out);

    if (r->net->measures) count_partitions(r, &p->out);
    r->has_errors = any_failed(&p->out);
    if (r->has_errors && !p->acks) complain_of_response(r, &p->out);

    /* With acks=0 there is no answer, so closing the connection is the only way to report an error. */
    if (p->out_of_memory)
        request_fail(r, "the request exceeds the memory limit");
    else if (p->acks)
        request_finish(r, &p->out);
    else if (r->has_errors)
        request_fail(r, "a produce with acks=0 was refused");
    else
        request_finish_silent(r);
}

static void on_all_settled(struct request *r) {
    struct produce *p = r->state;
    commit_wait_end(&p->wait); /* it may still be detached, when its answer waits for earlier ones */
    end_audits(p);

    if (atomic_load_explicit(&p->redirects, memory_order_relaxed))
        redirect(r, send_response, send_response);
    else
        send_response(r);
}

/* The request outlives its burst: its time limit begins, and the names in the answer, which point into the
 * connection's buffer, are copied. */
static void detach_from_buffer(struct request *r) {
    struct produce *p = r->state;
    commit_wait_limit(&p->wait, p->timeout_ms);

    for (int32_t t = 0; t < p->out.responses_n; t++) {
        struct kstr *name = &p->out.responses[t].name;
        if (name->len <= 0) continue;

        char *copy = arena_strndup(&r->arena, name->s, (size_t)name->len);
        if (copy)
            name->s = copy;
        else
            *name = (struct kstr){.s = "", .len = 0};
    }
}

static void on_settled(struct awaited *a, int err) { /* any thread */
    struct produce_slot *s = container_of(a, struct produce_slot, wait);
    int16_t code = err ? kerr_of_commit(err) : s->code;

    s->answer->error_code = code; /* the offsets stay: it was appended */
    if (code == KERR_KAFKA_STORAGE_ERROR) set_error(s->answer, code);
    if (code == KERR_NOT_LEADER_OR_FOLLOWER)
        atomic_store_explicit(&s->produce->redirects, true, memory_order_relaxed);
}

/* A durable batch waits for the disk, beside its wait for the followers. */
struct disk_wait {
    struct awaited wait; /* first */
    struct produce_slot *slot;
};

static void on_flushed(struct awaited *a, int err) { /* any thread */
    struct produce_slot *s = ((struct disk_wait *)a)->slot;
    if (err) s->answer->error_code = s->code = kerr_of_commit(err);
}

static void await_disk(struct produce *p, struct replica *replica, struct produce_slot *s) {
    int64_t end = s->wait.in_replica.offset;
    if (!own_needs_disk(replica) || log_flushed_offset(replica->log) >= end) return;

    struct disk_wait *w = request_array(p->request, 1, sizeof *w);
    p->out_of_memory |= !w;
    if (!w) return;

    *w = (struct disk_wait){{.in_replica.offset = end, .settled = on_flushed}, s};
    commit_wait_begin(&p->wait, &w->wait, replica, replica_await_disk);
}

/* With acks=all the batch waits for the high watermark; otherwise for this node's disk, if it must be
 * flushed. */
static void await_acks(struct produce *p, struct replica *replica, struct produce_slot *s) {
    bool all = p->acks == ACKS_ALL || (p->acks == 1 && replica_holds_acks_1(replica));
    int64_t end = s->wait.in_replica.offset;
    if (p->acks == 1 && !all && end > replica->acks_1_end) replica->acks_1_end = end;
    if (p->is_durable) await_disk(p, replica, s);
    if (all ? replica_has_committed(replica, end) : replica_has_flushed(replica, end)) return;

    s->wait.settled = on_settled;
    commit_wait_begin(&p->wait, &s->wait, replica, all ? replica_await : replica_await_disk);
}

static void reject_partition(struct produce *p, partition_answer *a, int16_t code) {
    set_error(a, code);
    if (code == KERR_NOT_LEADER_OR_FOLLOWER) atomic_store_explicit(&p->redirects, true, memory_order_relaxed);
}

/* Has the partition left this node since the request found it? Then its log may fail on a sound disk. */
static bool has_left(const struct replica *replica) {
    enum replica_missing why;
    return replicas_find_by_id(replica->all, &replica->topic->id, replica->index, &why) != replica;
}

static void on_written(struct append_task *t, int err) {
    struct produce_slot *s = container_of(t, struct produce_slot, task);

    /* The batch was dropped when a later one made the log write its queue, and that failed. */
    if (!err && s->wait.in_replica.offset > log_end_offset(t->replica->log)) err = OE_IO;

    if (!err) {
        await_acks(s->produce, t->replica, s);
        return;
    }

    if (has_left(t->replica))
        reject_partition(s->produce, s->answer, KERR_NOT_LEADER_OR_FOLLOWER);
    else
        set_error(s->answer, kerr_of_storage(err));
    refused_batches_note(s->produce->request, t->replica, s->bytes, s->n, s->answer->error_code);
}

/* ---- one partition ---- */

/* ProduceRequest.validateRecords: 0, or the code. */
static int16_t check_records(int16_t version, const struct krecords *records) {
    if (records->len <= 0) return KERR_INVALID_RECORD;

    int64_t size = batch_peek(records->p, (size_t)records->len);
    if (size <= 0 || size > records->len) return size < 0 ? KERR_CORRUPT_MESSAGE : KERR_INVALID_RECORD;

    if (batch_magic(records->p) != 2) return KERR_INVALID_RECORD;
    if (size < BATCH_HEADER) return KERR_CORRUPT_MESSAGE;
    if (version < FIRST_VERSION_WITH_ZSTD && batch_compression(records->p) == COMPRESSION_ZSTD)
        return KERR_UNSUPPORTED_COMPRESSION_TYPE;

    /* A partition may have only one batch in a request. */
    if (size < records->len && batch_peek(records->p + size, (size_t)(records->len - size)) > 0)
        return KERR_INVALID_RECORD;
    return 0;
}

/* The reference's reader of batches fails on such records, and only then the answer has an error text. */
static bool is_not_a_batch(const struct krecords *records) {
    return records->len >= BATCH_PREFIX &&
           (batch_magic(records->p) > 2 || batch_length(records->p) < LEAST_LENGTH);
}

static int16_t check_batch(const struct produce *p, const struct replica *replica, int16_t version,
                           const struct krecords *records) {
    int16_t code = check_records(version, records);
    if (code) return code;

    if (p->acks < ACKS_ALL || p->acks > 1) return KERR_INVALID_REQUIRED_ACKS;
    if (replica->topic->internal && !kstr_is(p->request->client_id, "__admin_client"))
        return KERR_INVALID_TOPIC_EXCEPTION;

    if (!catalog_guard_applies(p->request, (struct kstr){replica->topic->name, replica->topic->name_len}))
        return 0;
    return catalog_guard_check(p->request, replica->topic->config, records->p,
                               (size_t)batch_peek(records->p, (size_t)records->len));
}

static void report_append_fault(struct request *r, struct replica *replica,
                                const struct log_append_result *result, partition_answer *a) {
    set_error(a, kerr_of_fault(result->fault));
    if (result->fault == FAULT_CORRUPT || result->fault == FAULT_TOO_LARGE ||
        result->fault == FAULT_LIST_TOO_LARGE || result->fault == FAULT_IO)
        return;

    a->log_start_offset = log_start_offset(replica->log);
    if (result->fault == FAULT_NOT_NOW) a->error_message = kstr_of(result->message);
    if (!result->error_count) return;

    a->record_errors = request_array(r, (size_t)result->error_count, sizeof *a->record_errors);
    for (int i = 0; a->record_errors && i < result->error_count; i++) {
        const struct record_error *e = &result->errors[i];
        a->record_errors[i].batch_index = e->index;
        a->record_errors[i].batch_index_error_message = e->message ? kstr_of(e->message) : KSTR_NULL;
        a->record_errors_n = i + 1;
    }
    a->error_message = result->message ? kstr_of(result->message) : KSTR_NULL;

    /* Kafka's clients get Kafka's text, which programs compare. They show the records' errors beside it. */
    if (result->fault == FAULT_INVALID_TIMESTAMP && !connection_is_ottla(r->conn))
        a->error_message = KSTR("One or more records have been rejected due to invalid timestamp");
}

static void count_rejected(struct measures *m, const struct log_append_result *result, size_t bytes) {
    enum append_fault f = result->fault;
    if (f == FAULT_TOO_LARGE || f == FAULT_LIST_TOO_LARGE) counter_add(&m->bytes_rejected, (int64_t)bytes);
    if (f == FAULT_CORRUPT) counter_add(&m->bad_crc, 1);
    counter_add(&m->bad_offsets, result->bad_offsets);
    counter_add(&m->no_key, result->no_key);
}

static void count_appended(struct measures *m, const struct log_append_result *result) {
    counter_add(&m->bytes_in, (int64_t)result->bytes);
    counter_add(&m->messages_in, result->count);
}

/* May the replica take a batch now? If not, the answer says why. With the log's lock. */
static bool check_leader(struct produce *p, struct replica *replica, const struct produce_slot *s) {
    partition_answer *a = s->answer;
    if (!replica_leads(replica)) {
        reject_partition(p, a, replica_refusal(replica));
        return false;
    }
    if (replica->refusal && !replica->roles_due) { /* a role that is due may end it, so producers retry */
        const char *why = arena_strndup(&p->request->arena, replica->refusal, strlen(replica->refusal));
        set_error(a, KERR_POLICY_VIOLATION);
        a->error_message = why ? kstr_of(why) : KSTR_NULL;
        return false;
    }
    if (log_is_incomplete(replica->log) || replica->store.unchecked || s->unchecked || replica->refusal) {
        /* No other node leads, so there is no redirect. */
        set_error(a, KERR_NOT_LEADER_OR_FOLLOWER);
        return false;
    }
    if (p->acks == ACKS_ALL && !replica_takes_acks_all(replica)) {
        set_error(a, KERR_NOT_ENOUGH_REPLICAS);
        a->log_start_offset = log_start_offset(replica->log);
        return false;
    }
    return true;
}

/* False: the batch would overtake a refused one, and the answer says so. With the log's lock. */
static bool check_order(const struct produce_slot *s) {
    if (!refused_batches_precede(s->produce->request, s->task.replica, s->bytes, s->n)) return true;

    /* Every producer retries after this error. OUT_OF_ORDER_SEQUENCE_NUMBER can be fatal for librdkafka. */
    set_error(s->answer, KERR_NOT_ENOUGH_REPLICAS);
    s->answer->error_message = KSTR(BEHIND_REFUSED_BATCH);
    return false;
}

/* False: the log has refused the batch, and the answer says why. With the log's lock. */
static bool append_to_log(struct produce_slot *s, struct codec *codec) {
    struct produce *p = s->produce;
    struct request *r = p->request;
    struct replica *replica = s->task.replica;

    struct log_append_args args = {.bytes = s->bytes,
                                   .len = s->n,
                                   .leader_epoch = replica->leader_epoch,
                                   .origin = APPEND_CLIENT,
                                   .now_ms = loop_wall(r->net->loop),
                                   .verify = p->first.verify,
                                   .guard = s->guard,
                                   .transactional_id = p->transactional_id,
                                   .arena = &r->arena,
                                   .codec = codec,
                                   .checked = s->checked};
    struct log_append_result *result = &s->result;
    if (!log_append(replica->log, &args, result)) return true;

    if (result->fault == FAULT_NONE) result->fault = FAULT_IO;
    if (result->fault == FAULT_IO && has_left(replica))
        reject_partition(p, s->answer, KERR_NOT_LEADER_OR_FOLLOWER);
    else
        report_append_fault(r, replica, result, s->answer);
    return false;
}

/* Queues one batch in its log. True: on_written is to follow. In the job, with the log's lock. */
static bool append_batch(struct append_task *t, struct codec *codec) {
    struct produce_slot *s = container_of(t, struct produce_slot, task);
    struct produce *p = s->produce;
    struct request *r = p->request;
    struct replica *replica = t->replica;
    partition_answer *a = s->answer;

    if (r->net->measures) counter_add(&replica->produced, 1);
    if (!check_leader(p, replica, s) || !check_order(s) || !append_to_log(s, codec)) {
        refused_batches_note(r, replica, s->bytes, s->n, a->error_code);
        return false;
    }

    const struct log_append_result *result = &s->result;
    if (r->net->measures && !result->duplicate) {
        counter_add(&replica->bytes_in, (int64_t)result->bytes);
        counter_add(&replica->messages_in, result->count);
    }

    /* Clients treat this error as a success with an unknown offset. */
    s->code = a->error_code = result->first_offset < 0 ? KERR_DUPLICATE_SEQUENCE_NUMBER : KERR_NONE;
    a->base_offset = result->first_offset;
    a->log_append_time_ms = result->append_time;
    a->log_start_offset = result->log_start;

    /* A duplicate writes nothing, but it is acknowledged no sooner than its original. */
    s->wait.in_replica.offset = result->last_offset + 1;
    return !result->duplicate || p->is_durable || !replica_has_committed(replica, s->wait.in_replica.offset);
}

static void on_done(struct append_task *t) {
    struct produce_slot *s = container_of(t, struct produce_slot, task);
    struct produce *p = s->produce;
    struct measures *m = p->request->net->measures;

    if (m && s->result.fault)
        count_rejected(m, &s->result, s->n);
    else if (m && !s->result.duplicate)
        count_appended(m, &s->result);

    commit_wait_settle(&p->wait);
}

/* A test has advanced the time, but its producers do not know: their records would expire at once. An
 * incomplete batch is left as it is, and refused later. */
static void advance_timestamps(uint8_t *b, size_t n, uint64_t ms) {
    if (n < BATCH_HEADER || batch_magic(b) != 2 || batch_check(b, n) || batch_base_timestamp(b) < 0) return;

    enum { AT_BASE_TIMESTAMP = 27, AT_MAX_TIMESTAMP = 35 };
    put_i64(b + AT_BASE_TIMESTAMP, (int64_t)((uint64_t)batch_base_timestamp(b) + ms));
    put_i64(b + AT_MAX_TIMESTAMP, (int64_t)((uint64_t)batch_max_timestamp_v2(b) + ms));
    put_u32(b + BATCH_AT_CRC, crc32c(0, b + BATCH_AT_ATTRIBUTES, n - BATCH_AT_ATTRIBUTES));
}

/* Notes roughly what checking and writing the batch takes. Text is assumed to have shrunk to a fifth. */
static void estimate_cost(struct append_task *t, const uint8_t *batch, size_t n, bool is_checked) {
    enum { WRITE_NS = 3000, RECORD_NS = 10 };
    enum { COPY_KIB_NS = 600, DECOMPRESS_KIB_NS = 4400, COMPRESS_KIB_NS = 30000 };
    int codec = (int)batch_compression(batch), target = t->replica->topic->config->compression;

    int64_t kib_ns = is_checked || codec == COMPRESSION_NONE ? 0 : DECOMPRESS_KIB_NS;
    if (target > COMPRESSION_NONE && target != codec) kib_ns += COMPRESS_KIB_NS;
    int64_t records = is_checked || batch_count(batch) < 0 ? 0 : batch_count(batch);

    t->copy_ns = (int64_t)n * COPY_KIB_NS / 1024;
    t->cost_ns = WRITE_NS + t->copy_ns + records * RECORD_NS + (int64_t)n * kib_ns / 1024;
}

/* So that the partition's other producers and its consumers do not wait meanwhile. */
static void check_unlocked(struct append_task *t, struct codec *codec) {
    struct produce_slot *s = container_of(t, struct produce_slot, task);
    struct request *r = s->produce->request;
    struct validation *v = request_array(r, 1, sizeof *v);
    if (!v) return;

    struct log_append_args args = {.bytes = s->bytes,
                                   .len = s->n,
                                   .origin = APPEND_CLIENT,
                                   .now_ms = loop_wall(r->net->loop),
                                   .arena = &r->arena,
                                   .codec = codec};
    log_check_batch(t->replica->log, &args, v);
    s->checked = v;
    if (v->fault) return;

    s->bytes = v->bytes;
    s->n = v->len;
}

/* Hands the batch to the appender. The bytes must live until the task is done. */
static void queue_batch(struct produce *p, struct replica *replica, uint8_t *bytes, size_t n, uint64_t guard,
                        struct produce_slot *slot) {
    ASSERT(slot->produce == p && !slot->bytes); /* a slot is queued once */

    /* screen_batch has advanced those that were checked. */
    if (clock_wall_ahead_ms() && !slot->checked)
        advance_timestamps(bytes, n, (uint64_t)clock_wall_ahead_ms());

    slot->task = (struct append_task){.replica = replica,
                                      .bytes = (int64_t)n,
                                      .append = append_batch,
                                      .written = on_written,
                                      .done = on_done};
    estimate_cost(&slot->task, bytes, n, slot->checked);
    if (slot->task.cost_ns >= UNLOCKED_NS && !slot->checked && !slot->unchecked)
        slot->task.prepare = check_unlocked;
    slot->bytes = bytes;
    slot->n = n;
    slot->guard = guard;

    commit_wait_add(&p->wait); /* on_done settles it */
    appender_add(p->appender, &slot->task);
}

static void on_barrier(struct append_task *t) {
    struct produce *p = container_of(t, struct produce, barrier);
    p->appender = &p->later;
    p->after_tasks(p);
}

/* Calls `then` when the tasks that were added so far are done, so that nothing else uses the request's
 * memory. No later request of the connection begins before this one has ended: it could overtake a batch that
 * waits. */
static void after_tasks(struct produce *p, void (*then)(struct produce *p)) {
    request_run_alone(p->request);
    p->after_tasks = then;
    p->barrier = (struct append_task){.done = on_barrier};
    if (!p->appender->first) {
        on_barrier(&p->barrier);
        return;
    }

    appender_add(p->appender, &p->barrier);
    if (p->appender == &p->later) appender_flush(&p->later, p->request->net, NULL);
}

/* ---- transactions ---- */

static enum verification_kind verification_of(int16_t version) {
    if (version >= FIRST_VERSION_THAT_ADDS) return VERIFY_ADD;
    return version >= FIRST_VERSION_WITH_ABORTABLE ? VERIFY_ONLY : VERIFY_OLD;
}

/* True: the batch waits for the coordinator, or has its error. False: it may be appended now. */
static bool hold_for_coordinator(struct produce *p, struct replica *replica, const uint8_t *batch, size_t n,
                                 struct produce_slot *slot) {
    if (!p->first.last)
        first_batches_init(&p->first, p->request, verification_of(p->request->version), p->transactional_id,
                           batch);

    int err = first_batches_hold(&p->first, replica, batch, n, slot, p->appender);
    if (err == OE_NOMEM) {
        p->out_of_memory = true;
        set_error(slot->answer, kerr_of_storage(err));
    }
    return err;
}

/* Maps the coordinator's error for the client. One that older clients do not expect here becomes one that
 * they retry without asking for metadata. */
static int16_t error_for_producer(const struct produce *p, int16_t error) {
    switch (error) {
    case KERR_NETWORK_EXCEPTION:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_NOT_COORDINATOR: return KERR_NOT_ENOUGH_REPLICAS;
    case KERR_CONCURRENT_TRANSACTIONS:
        return p->first.call.kind == VERIFY_ADD ? error : KERR_NOT_ENOUGH_REPLICAS;
    default: return error;
    }
}

static void report_verification_error(const struct produce *p, partition_answer *a, int16_t error) {
    int16_t shown = error_for_producer(p, error);
    set_error(a, shown);
    if (shown == KERR_INVALID_TXN_STATE)
        a->error_message = KSTR("the partition was not added to the transaction");
    else if (shown != error)
        a->error_message = kstr_of(kerr_message(error)); /* why it could not be verified */
}

static void end_first_batches(struct produce *p) {
    commit_wait_limit(&p->wait, p->timeout_ms);
    first_batches_free(&p->first);
    commit_wait_settle(&p->wait);
}

static void on_verified(struct first_batches *f) {
    struct produce *p = container_of(f, struct produce, first);

    for (struct first_batch *b = f->first; b; b = b->next) {
        struct produce_slot *slot = b->owner;
        int16_t error = first_batches_error(f, b);
        if (b->err)
            set_error(slot->answer,
                      b->err == OE_INVALID ? KERR_INVALID_PRODUCER_EPOCH : kerr_of_storage(b->err));
        else if (error)
            report_verification_error(p, slot->answer, error);
        else
            queue_batch(p, b->replica, b->bytes, b->n, b->guard, slot);
    }
    after_tasks(p, end_first_batches);
}

static void copy_to_arena(struct request *r, struct kstr *text) {
    if (text->len > 0) text->s = memcpy(request_alloc(r, (size_t)text->len), text->s, (size_t)text->len);
}

/* From now on other threads allocate from the request's memory. So what points into the connection's buffer
 * is copied now, and not at the end of the burst. */
static void leave_buffer(struct produce *p) {
    struct request *r = p->request;
    detach_from_buffer(r);
    r->detach = NULL;

    copy_to_arena(r, &r->client_id);
    copy_to_arena(r, &p->transactional_id);
    p->first.call.add.id = p->transactional_id;
}

static void ask_coordinator(struct produce *p) {
    leave_buffer(p);
    first_batches_ask(&p->first, on_verified);
}

static void queue_or_hold(struct produce *p, struct replica *replica, uint8_t *batch, size_t n,
                          struct produce_slot *slot) {
    if (batch_is_transactional(batch) && batch_producer_id(batch) >= 0 &&
        hold_for_coordinator(p, replica, batch, n, slot))
        return;
    queue_batch(p, replica, batch, n, 0, slot);
}

/* No batch waits for validation, and no task is left. */
static void verify_or_settle(struct produce *p) {
    commit_wait_limit(&p->wait, p->timeout_ms);
    if (p->first.first)
        first_batches_ask(&p->first, on_verified);
    else
        commit_wait_settle(&p->wait);
}

/* ---- validation ---- */

/* A rejected batch is queued like an accepted one, so that the errors of check_leader take precedence. */
static void on_verdict(void *owner, struct replica *replica, const struct validation *v) {
    struct produce_slot *slot = owner;
    slot->checked = v;
    if (v->fault)
        queue_batch(slot->produce, replica, v->bytes, v->len, 0, slot);
    else
        queue_or_hold(slot->produce, replica, v->bytes, v->len, slot);
}

static void on_screened(struct request *r) { after_tasks(r->state, verify_or_settle); }

static void screen_batch(struct produce *p, struct replica *replica, uint8_t *bytes, size_t n,
                         struct produce_slot *slot) {
    struct to_screen batch = {
        .replica = replica, .bytes = bytes, .len = n, .acks = p->acks, .verdict = on_verdict, .owner = slot};
    if (clock_wall_ahead_ms()) advance_timestamps(bytes, n, (uint64_t)clock_wall_ahead_ms());
    if (!screening_add(&p->screening, p->request, &batch, p->appender)) return;

    p->out_of_memory = true;
    set_error(slot->answer, KERR_UNKNOWN_SERVER_ERROR);
}

static void await_verdicts(struct produce *p) {
    leave_buffer(p);
    p->request->silent = !p->acks;
    screening_await(p->screening, p->timeout_ms, on_screened);
}

/* ---- the request ---- */

static void produce_partition(struct produce *p, const struct produce_request_topic_produce_data *topic,
                              const struct produce_request_partition_produce_data *in, partition_answer *a,
                              struct produce_slot *slot) {
    produce_response_partition_produce_response_init(a);
    a->index = in->index;

    struct request *r = p->request;
    int16_t code = 0;
    struct replica *replica = r->version >= FIRST_VERSION_WITH_IDS
                                  ? lookup_by_id(r->node, &topic->topic_id, in->index, &code)
                                  : lookup_by_name(r->node, topic->name, in->index, &code);
    if (replica) code = check_batch(p, replica, r->version, &in->records);
    if (code) {
        reject_partition(p, a, code);
        refused_batches_note_asked(r, topic, in, code);
        if (code == KERR_CORRUPT_MESSAGE && is_not_a_batch(&in->records))
            a->error_message = KSTR("the bytes are not a record batch");
        return;
    }

    *slot = (struct produce_slot){.produce = p, .answer = a};
    if (!begin_audit(p, replica->topic, slot, &in->records)) {
        p->out_of_memory = true;
        set_error(a, KERR_UNKNOWN_SERVER_ERROR);
        return;
    }

    uint8_t *bytes = (uint8_t *)(uintptr_t)in->records.p;
    slot->unchecked = replica_is_read_only(replica);
    if (slot->unchecked)
        queue_batch(p, replica, bytes, (size_t)in->records.len, 0, slot);
    else if (replica->topic->config->validation.on)
        screen_batch(p, replica, bytes, (size_t)in->records.len, slot);
    else
        queue_or_hold(p, replica, bytes, (size_t)in->records.len, slot);
}

/* Makes room for an answer to each partition of the topic. False: no memory. */
static bool begin_topic_answer(struct request *r, const struct produce_request_topic_produce_data *in,
                               topic_answer *out) {
    int32_t n = in->partition_data_n > 0 ? in->partition_data_n : 0;

    produce_response_topic_produce_response_init(out);
    out->name = in->name;
    out->topic_id = in->topic_id;
    out->partition_responses = request_array(r, (size_t)n, sizeof *out->partition_responses);
    if (!out->partition_responses) return false;

    out->partition_responses_n = n;
    return true;
}

/* False: no memory. */
static bool produce_topic(struct produce *p, const struct produce_request_topic_produce_data *in,
                          topic_answer *out) {
    if (!begin_topic_answer(p->request, in, out)) return false;
    struct produce_slot *slots = request_array(p->request, (size_t)out->partition_responses_n, sizeof *slots);
    if (!slots) {
        out->partition_responses_n = 0;
        return false;
    }

    for (int32_t i = 0; i < out->partition_responses_n; i++)
        produce_partition(p, in, &in->partition_data[i], &out->partition_responses[i], &slots[i]);
    return true;
}

/* Transactional batches need the right to the transactional id, and must all be of one producer. An error
 * rejects the whole request. */
static int16_t check_transaction(struct request *r, const struct produce_request *in) {
    int64_t id = NO_PRODUCER_ID;
    int16_t epoch = NO_PRODUCER_EPOCH;
    bool allowed = false;

    for (int32_t t = 0; t < in->topic_data_n; t++)
        for (int32_t i = 0; i < in->topic_data[t].partition_data_n; i++) {
            const struct krecords *b = &in->topic_data[t].partition_data[i].records;
            if (b->len < BATCH_HEADER || batch_magic(b->p) != 2 || !batch_is_transactional(b->p)) continue;

            allowed = allowed || (in->transactional_id.len >= 0 &&
                                  access_allowed(r, ACL_WRITE, ACL_TRANSACTIONAL_ID, in->transactional_id));
            if (!allowed) return KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;

            if (batch_producer_id(b->p) < 0) continue;
            bool other = batch_producer_id(b->p) != id || batch_producer_epoch(b->p) != epoch;
            if (id != NO_PRODUCER_ID && other) return KERR_INVALID_PRODUCER_ID_MAPPING;
            id = batch_producer_id(b->p);
            epoch = batch_producer_epoch(b->p);
        }
    return KERR_NONE;
}

static int16_t check_topic(struct request *r, const struct produce_request_topic_produce_data *in) {
    if (!access_on(r->node)) return KERR_NONE;

    const struct uuid *id = r->version >= FIRST_VERSION_WITH_IDS ? &in->topic_id : NULL;
    struct kstr name = in->name;
    if (id && in->partition_data_n > 0 && lookup_topic_name(r->node, id, in->partition_data[0].index, &name))
        id = NULL;
    return rights_on_topic(r, ACL_WRITE, id, name, in->partition_data_n);
}

/* False: no memory. */
static bool reject_topic(struct request *r, const struct produce_request_topic_produce_data *in,
                         topic_answer *out, int16_t code) {
    if (!begin_topic_answer(r, in, out)) return false;

    for (int32_t i = 0; i < out->partition_responses_n; i++) {
        partition_answer *a = &out->partition_responses[i];
        produce_response_partition_produce_response_init(a);
        a->index = in->partition_data[i].index;
        set_error(a, code);
        refused_batches_note_asked(r, in, &in->partition_data[i], code);
        if (code == KERR_INVALID_PRODUCER_ID_MAPPING)
            a->error_message = KSTR("the request has transactional records of more than one producer");
    }
    return true;
}

/* False: no memory. */
static bool produce_topics(struct produce *p, const struct produce_request *in, int16_t transaction_error) {
    struct request *r = p->request;
    int32_t n = in->topic_data_n > 0 ? in->topic_data_n : 0;
    p->out.responses = request_array(r, (size_t)n, sizeof *p->out.responses);
    if (!p->out.responses) return false;

    for (int32_t i = 0; i < n; i++) {
        const struct produce_request_topic_produce_data *topic = &in->topic_data[i];
        topic_answer *out = &p->out.responses[p->out.responses_n++];

        /* The order of errors: the right to the transactional id, the right to the topic, the producers. */
        int16_t code = KERR_NONE;
        if (transaction_error != KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED) code = check_topic(r, topic);
        if (!code) code = transaction_error;

        bool ok = code ? reject_topic(r, topic, out, code) : produce_topic(p, topic, out);
        if (!ok) return false;
    }
    return true;
}

void handle_produce(struct request *r, const struct produce_request *in) {
    struct produce *p = request_alloc(r, sizeof *p);
    int16_t transaction_error = check_transaction(r, in);

    produce_response_init(&p->out);
    p->request = r;
    p->appender = &r->conn->appender;
    p->acks = in->acks;
    p->is_durable =
        in->is_durable && in->acks; /* a writer that does not wait could queue any number of syncs */
    p->timeout_ms = in->timeout_ms;
    p->transactional_id = in->transactional_id;
    commit_wait_init(&p->wait, r, WAIT_PRODUCE, on_all_settled);
    r->state = p;
    r->detach = detach_from_buffer;

    /* Without memory, what is queued by then is still written, and the client sees its connection end. */
    if (!produce_topics(p, in, transaction_error)) p->out_of_memory = true;

    if (p->screening)
        after_tasks(p, await_verdicts);
    else if (p->first.first)
        after_tasks(p, ask_coordinator);
    else
        commit_wait_settle(&p->wait);
}
