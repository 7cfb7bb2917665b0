/* A batch is converted and sent in slices, because a record may grow a hundredfold when its schema is written
 * beside it. The transaction begins with the first slice that is sent.
 *
 * Each record may also bring new schemas. So between two slices, converters and transformations start again
 * with an empty pool if theirs is crowded. The source does not notice.
 *
 * If a converter or the cluster is unreachable, or a topic rejects a record, the transaction is aborted, and
 * the same batch is written again. That spares the source a restart, which for a snapshot would be a second
 * one. Only a producer that has been fenced ends the attempt. */
#include "services/connect/runtime/source_writer.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "services/connect/runtime/topics.h"
#include "services/connect/store/offsets.h"

enum {
    SLICE_BYTES = 4 << 20,
    SLICE_BYTES_MAX = 512 << 20,
    TOPICS_REMEMBERED = 10000, /* then it forgets them, and asks again whether each exists */
    RETRY_MS = 10000,          /* how long one write is retried; the transaction does not last much longer */
    WHERE_MAX = 320,
};

/* What an attempt to write a batch has come to, beside the errors of data/error.h. */
enum { WRITE_AGAIN_NOW = 1 };

struct target {
    char *topic;
    bool exists;
    VEC(struct producer_record) records; /* this topic's records in the current slice */
    VEC(int) indexes;                    /* the index of each record in the batch */
};

struct connect_source_writer {
    struct connect_run *run;
    struct producer *producer;
    bool is_open;   /* its transaction */
    bool is_fenced; /* or the transaction has timed out */
    struct hashmap targets;

    VEC(bool) is_left_out; /* for each record of the batch */
    int64_t written_n;     /* in the transaction */

    struct arena slice;
    VEC(struct target *) filled; /* by the slice */
    struct target *last;
};

struct connect_source_writer *connect_source_writer_create(struct connect_run *run,
                                                           struct producer *producer) {
    struct connect_source_writer *writer = xcalloc(1, sizeof *writer);
    writer->run = run;
    writer->producer = producer;
    hashmap_init(&writer->targets, clock_entropy());
    arena_init(&writer->slice, SLICE_BYTES_MAX);
    return writer;
}

static void clear_slice(struct connect_source_writer *writer) {
    vec_each (target, &writer->filled) {
        vec_free(&(*target)->records);
        vec_free(&(*target)->indexes);
    }
    writer->filled.n = 0;
    arena_reset(&writer->slice);
    arena_reset(&writer->run->admin.arena);
}

static void forget_targets(struct connect_source_writer *writer) {
    ASSERT(!writer->filled.n);
    hashmap_each (struct target, target, &writer->targets) free(target->topic);
    hashmap_free_with_values(&writer->targets);
    writer->last = NULL;
}

void connect_source_writer_destroy(struct connect_source_writer *writer) {
    clear_slice(writer);
    forget_targets(writer);
    vec_free(&writer->filled);
    vec_free(&writer->is_left_out);
    arena_free(&writer->slice);
    free(writer);
}

/* ---- errors ---- */

static int fail_cluster(struct connect_source_writer *writer, int16_t code, const char *verb,
                        const char *name, struct connect_error *error) {
    writer->is_fenced = code == KERR_PRODUCER_FENCED || code == KERR_INVALID_PRODUCER_EPOCH ||
                        code == KERR_INVALID_PRODUCER_ID_MAPPING || code == KERR_INVALID_TXN_STATE;
    return connect_run_fail_cluster(writer->run, code, verb, name, error);
}

static int leave_out(struct connect_source_writer *writer, int index, const char *topic,
                     struct connect_fault *fault, struct connect_error *error) {
    char where[WHERE_MAX];
    snprintf(where, sizeof where, "A record for the topic %s", topic);
    writer->is_left_out.at[index] = true;
    int err = connect_run_tolerate(writer->run, fault, where, error);
    if (!err) connect_run_count_skipped(writer->run, LOSS_DROPPED, loss_at(1, -1));
    return err;
}

static void blame_producer(const struct connect_source_writer *writer, struct connect_fault *fault) {
    fault->stage = "KAFKA_PRODUCE";
    fault->class_name = writer->run->connector->plugin->class_name;
}

/* After a write that has failed. WRITE_AGAIN_NOW if it has left records out, or an error. */
static int handle_rejection(struct connect_source_writer *writer, struct target *target, int16_t code,
                            struct connect_error *error) {
    bool has_left_out = false;
    for (int i = 0; i < target->records.n; i++) {
        struct connect_fault fault;
        if (!connect_topic_rejects(writer->run, target->topic, &target->records.at[i], &fault.error))
            continue;

        blame_producer(writer, &fault);
        if (leave_out(writer, target->indexes.at[i], target->topic, &fault, error)) return OE_INVALID;
        has_left_out = true;
    }
    if (has_left_out) return WRITE_AGAIN_NOW;

    target->exists = false; /* it may have been deleted */
    return fail_cluster(writer, code, "write to the topic", target->topic, error);
}

/* ---- sending ---- */

static int create_topic(const struct connect_source_writer *writer, struct target *target,
                        struct connect_error *error) {
    struct connect_new_topic how = connect_connector_new_topic(writer->run->connector, target->topic);
    int err = connect_topic_ensure(writer->run, target->topic, &how, error);
    target->exists = !err;
    return err;
}

static int open_transaction(struct connect_source_writer *writer, struct connect_error *error) {
    if (writer->is_open) return 0;

    int16_t code = producer_begin(writer->producer);
    writer->is_open = !code;
    return code ? fail_cluster(writer, code, "begin", "a transaction", error) : 0;
}

static int send_slice(struct connect_source_writer *writer, struct connect_error *error) {
    int err = 0;
    for (int i = 0; i < writer->filled.n && !err; i++)
        if (!writer->filled.at[i]->exists) err = create_topic(writer, writer->filled.at[i], error);
    if (!err) err = open_transaction(writer, error);

    for (int i = 0; i < writer->filled.n && !err; i++) {
        struct target *target = writer->filled.at[i];
        int16_t code =
            producer_write(writer->producer,
                           &(struct producer_write){.topic = kstr_of(target->topic),
                                                    .records = target->records.at,
                                                    .records_n = target->records.n,
                                                    .arena = &writer->run->admin.arena,
                                                    .request_timeout_ms = CONNECT_CALL_MS,
                                                    .retry_ms = RETRY_MS,
                                                    .compression = connect_topic_compression(writer->run)});
        if (code) return handle_rejection(writer, target, code, error);

        writer->written_n += target->records.n;
        connect_run_use_topic(writer->run, target->topic);
    }
    return err;
}

/* OE_MALFORMED: no topic can have this name. */
static int find_target(struct connect_source_writer *writer, const char *topic, struct connect_fault *fault) {
    if (writer->last && !strcmp(writer->last->topic, topic)) return 0;

    size_t len = strlen(topic);
    writer->last = hashmap_get(&writer->targets, topic, len);
    if (writer->last) return 0;

    blame_producer(writer, fault);
    if (connect_topic_check_name(writer->run->worker, topic, &fault->error)) return OE_MALFORMED;

    writer->last = xcalloc(1, sizeof *writer->last);
    writer->last->topic = xstrdup(topic);
    hashmap_put(&writer->targets, writer->last->topic, len, writer->last);
    return 0;
}

static int fail_conversion(const struct source_batch *batch, int index, const char *cause,
                           struct connect_error *error) {
    for (int i = 0; i < batch->notes_n; i++)
        if (!strcmp(batch->notes[i].topic, batch->records.at[index].topic))
            return connect_fail(error, OE_INVALID, "%s %s", cause, batch->notes[i].text);
    return connect_fail(error, OE_INVALID, "%s", cause);
}

static int add_record(struct connect_source_writer *writer, const struct source_batch *batch, int index,
                      int64_t now_ms, struct connect_error *error) {
    struct connect_record record = batch->records.at[index];
    struct producer_record encoded;
    struct connect_fault fault;
    bool is_dropped;
    int err =
        connect_chain_encode(&writer->run->chain, &record, &writer->slice, &encoded, &is_dropped, &fault);
    if (!err && is_dropped) return 0;
    if (err == OE_INVALID) return fail_conversion(batch, index, fault.error.message, error);
    if (!err) err = find_target(writer, record.topic, &fault);

    if (err == OE_MALFORMED) return leave_out(writer, index, record.topic, &fault, error);
    if (err == OE_CLOSED) return err;
    if (err) return connect_fail(error, err, "%s", fault.error.message);

    struct target *target = writer->last;
    if (encoded.timestamp < 0) encoded.timestamp = now_ms;
    if (!target->records.n) vec_push(&writer->filled, target);
    vec_push(&target->records, encoded);
    vec_push(&target->indexes, index);
    return 0;
}

/* Adds the records from *next on, and moves that past them. */
static int fill_slice(struct connect_source_writer *writer, const struct source_batch *batch, int *next,
                      int64_t now_ms, struct connect_error *error) {
    struct connect_run *run = writer->run;
    int err = 0;
    if (connect_chain_needs_restart(&run->chain)) {
        connect_chain_stop(&run->chain);
        err = connect_chain_start(&run->chain, &run->offered.task, run->connector, error);
    }

    while (!err && *next < batch->records.n && writer->slice.used < SLICE_BYTES) {
        if (!writer->is_left_out.at[*next]) err = add_record(writer, batch, *next, now_ms, error);
        ++*next;
        if (connect_chain_needs_restart(&run->chain)) break;
    }
    return err;
}

/* Leaves the transaction open, whatever the result. */
static int write_batch(struct connect_source_writer *writer, const struct source_batch *batch,
                       struct connect_error *error) {
    int64_t now_ms = clock_wall_ms();
    writer->written_n = 0;

    for (int i = 0; i < batch->records.n || !writer->is_open;) {
        int err = fill_slice(writer, batch, &i, now_ms, error);
        if (!err) err = send_slice(writer, error);
        clear_slice(writer);
        if (writer->targets.count > TOPICS_REMEMBERED) forget_targets(writer);
        if (err) return err;
    }

    struct connect_run *run = writer->run;
    const struct state_table *table = &run->worker->store.offsets;
    int16_t code = connect_offsets_write(table, writer->producer, run->offered.task.connector,
                                         batch->offsets.at, batch->offsets.n, &run->admin.arena);
    return code ? fail_cluster(writer, code, "write to the topic", table->topic.name, error) : 0;
}

/* ---- transactions ---- */

/* After an error that may pass, nobody knows the outcome, and the only way to learn it is to ask again. */
static int commit_transaction(struct connect_source_writer *writer, struct connect_error *error) {
    for (int16_t code; (code = producer_commit(writer->producer));) {
        int err = fail_cluster(writer, code, "commit", "a transaction", error);
        if (!client_retriable(code)) return err;
        if (!connect_run_wait(writer->run, error)) return OE_CLOSED;
    }

    writer->is_open = false;
    writer->run->records += writer->written_n;
    return 0;
}

/* Returns whether the producer can be used again. */
static bool abort_transaction(struct connect_source_writer *writer, const struct connect_error *cause,
                              bool may_wait) {
    while (writer->is_open && !writer->is_fenced) {
        int16_t code = producer_abort(writer->producer);
        writer->is_open = code != 0;
        if (code && (!may_wait || !client_retriable(code) || !connect_run_wait(writer->run, cause)))
            return false;
    }
    return !writer->is_fenced;
}

int connect_source_writer_commit(struct connect_source_writer *writer, const struct source_batch *batch,
                                 struct connect_error *error) {
    writer->is_left_out.n = 0;
    vec_reserve(&writer->is_left_out, batch->records.n + 1);
    memset(writer->is_left_out.at, 0, (size_t)batch->records.n * sizeof(bool));

    for (;;) {
        int err = write_batch(writer, batch, error);
        if (!err) return commit_transaction(writer, error);

        bool may_go_on = err == OE_AGAIN || err == WRITE_AGAIN_NOW;
        if (err == WRITE_AGAIN_NOW) connect_fail(error, OE_AGAIN, "Cannot abort a transaction");
        bool is_usable = abort_transaction(writer, error, may_go_on);
        if (!may_go_on) return err;
        if (!is_usable) return OE_AGAIN;

        if (err == OE_AGAIN) connect_run_wait(writer->run, error);
        if (connect_run_is_stopping(writer->run)) return OE_CLOSED;
    }
}
