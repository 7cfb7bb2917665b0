/* Each web process has a worker for each query, and these are the members of the query's group.
 * client/consumer/processor.h has the rules by which they store each row exactly once. */
#include "services/sql/continuous/run/worker.h"

#include <stdio.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/process/child.h"
#include "client/consumer/processor.h"
#include "kafka/wire/kerr.h"
#include "services/sql/continuous/definitions.h"
#include "services/sql/continuous/positions.h"
#include "services/sql/continuous/sink.h"
#include "services/sql/values/zone.h"
#include "services/sql/wire/channel.h"
#include "services/sql/wire/process.h"

enum {
    MEMORY_MAX = 512 << 20,
    CALL_MS = 15000,
    JOIN_MS = 30000, /* beyond the session of a dead member, for which a rebalance waits */
    REPORT_MS = 1000,
    REFRESH_MS = 5000,    /* the group looks for new partitions */
    PAUSE_MS_LEAST = 100, /* between two transactions, unless the query is behind */
    STACK_BYTES = 256 << 10,
};

struct worker {
    struct arena memory; /* holds the setup and the query's tree */
    struct sql_body body;
    const char *node;
    struct sql_process process;
    struct sql_tables *tables;
    struct sql_sink sink;
    struct sql_stream stream;

    char group[SQL_GROUP_SIZE];
    struct workers *jobs;
    struct waiting *waiting;
    struct processor processor;
    struct sql_error *error; /* for its callbacks */

    atomic_bool is_stopping;
    int64_t reported_ms;
    enum sql_report_kind reported;
};

/* ---- the web process ---- */

static void *wait_for_stop(void *arg) {
    struct worker *worker = arg;
    while (connect_wait(CHILD_CONTROL_FD, false, INT32_MAX) == OE_TIMEOUT) continue;
    worker->is_stopping = true;
    return NULL;
}

/* The web process reads several times a second, so the socket has room. error may be NULL. */
static void report(struct worker *worker, enum sql_report_kind kind, const struct sql_error *error) {
    if (kind == worker->reported && clock_mono_ms() - worker->reported_ms < REPORT_MS) return;
    worker->reported = kind;
    worker->reported_ms = clock_mono_ms();

    struct sql_report message;
    memset(&message, 0, sizeof message);
    message.kind = kind;
    if (error) message.error = *error;
    socket_send(CHILD_CONTROL_FD, &message, sizeof message, false);
}

/* ---- the query ---- */

static int assume_fields(struct worker *worker, struct sql_error *error) {
    struct sql_snapshot *snapshot = sql_snapshot_take(worker->tables);
    const struct jmember *topic, *field;
    int err = 0;

    for (size_t t = 0; !err && (topic = jvalue_member_at(worker->body.fields, t)); t++) {
        const struct sql_relation *relation;
        err = sql_snapshot_find(snapshot, "public", topic->name.text, &relation, error);
        if (err || !relation) continue;

        /* They come first, as the creator had them. No other thread has the tables yet. */
        struct sql_sample *sample = ((const struct sql_table *)relation)->sample;
        struct sql_fields fields = {0};
        for (size_t i = 0; (field = jvalue_member_at(&topic->value, i)); i++) {
            int64_t type = 0;
            jvalue_integer(&field->value, 0, UINT32_MAX, &type);
            bool is_sampled_type = type == SQL_BOOL || type == SQL_INT8 || type == SQL_FLOAT8 ||
                                   type == SQL_NUMERIC || type == SQL_TEXT || type == SQL_JSONB;
            sql_fields_assume(&fields, jvalue_kstr(&field->name), is_sampled_type ? (uint32_t)type : 0);
        }

        /* After a fraction, integers become numeric. As float8, each 500 would be written as 500.0. */
        vec_each (assumed, &fields) (*assumed)->has_wide_integer = (*assumed)->type == SQL_INT8;
        sql_fields_merge(&fields, &sample->fields);
        sql_fields_clear(&sample->fields);
        sample->fields = fields;
    }
    sql_snapshot_release(snapshot);
    return err;
}

static void list_untyped_fields(struct worker *worker) {
    struct sql_stream *stream = &worker->stream;
    for (int scan = 0; scan < stream->first.plan.scans_n; scan++) {
        struct sql_sample *sample = sql_step_table(&stream->first, scan)->sample;
        const struct jvalue *fields = jvalue_get(worker->body.fields, sample->topic);

        const struct jmember *field;
        for (size_t i = 0; (field = jvalue_member_at(fields, i)); i++) {
            int64_t type;
            if (!jvalue_integer(&field->value, 1, UINT32_MAX, &type))
                vec_push(&stream->untyped, (struct sql_untyped_field){sample, jvalue_kstr(&field->name)});
        }
    }
}

static int make_context(struct worker *worker, struct sql_context *context, struct sql_error *error) {
    const struct sql_body *body = &worker->body;
    uint32_t n = jvalue_count(body->search_path);
    const char **path = (const char **)arena_calloc(&worker->memory, n + 1, sizeof(const char *));
    if (!path) return sql_fail_memory(error);
    for (uint32_t i = 0; i < n; i++) path[i] = jvalue_text(jvalue_item(body->search_path, i));

    *context = (struct sql_context){.extra_float_digits = 1,
                                    .user = body->owner,
                                    .database = "ottla",
                                    .search_path = path,
                                    .is_cancelled = &worker->is_stopping};
    return sql_zone_find(kstr_of(body->zone), &context->zone, error);
}

static int open_query(struct worker *worker, struct sql_error *error) {
    struct sql_statement *statements;
    int n;
    if (sql_parse(worker->body.text, &worker->memory, &statements, &n, error)) return OE_INVALID;
    if (n != 1 || strcmp(statements->kind, "InsertStmt") != 0)
        return sql_fail(error, "42601", "a continuous query must be an INSERT INTO ... SELECT");

    struct sql_stream_query query = {worker->tables, .grace_us = worker->body.grace_us,
                                     .recompute_us = worker->body.recompute_us,
                                     .lookup_bytes = worker->process.settings.memory_bytes / 2};
    if (make_context(worker, &query.context, error) || assume_fields(worker, error) ||
        sql_sink_init(&worker->sink, statements->node, &query, &worker->memory, error))
        return OE_INVALID;
    worker->sink.limits = &worker->process.limits;
    if (sql_stream_open(&worker->stream, &query, error)) return OE_INVALID;
    list_untyped_fields(worker);
    worker->stream.may_go_back = !worker->stream.has_windows;
    worker->stream.applies_deletes =
        !worker->stream.has_windows && sql_sink_writes_key(&worker->sink, &worker->stream.first.plan);

    /* Offsets name their topic only by its name. */
    return sql_stream_check_topic(&worker->stream, &worker->body.source_id, error);
}

/* ---- the group ---- */

/* Partitions are dealt out in the order of the client ids. The hash gives each query another order, so that
 * those with windows do not all run on one node. */
static int join_group(struct worker *worker, struct sql_error *error) {
    char client_id[SQL_NODE_SIZE + 32];
    uint64_t seed = hash_bytes(worker->body.id, strlen(worker->body.id), 0);
    snprintf(client_id, sizeof client_id, "ottla-sql-%04x@%s",
             (unsigned)hash_bytes(worker->node, strlen(worker->node), seed) & 0xffff, worker->node);

    struct kstr topic = kstr_of(worker->stream.topic->name);
    worker->jobs = workers_create(1);
    worker->waiting = waiting_create();
    if (!worker->waiting) return sql_fail(error, "53000", "could not start a thread");

    worker->processor.consumer.member =
        member_begin(&(struct member_options){.workers = worker->jobs,
                                              .waiting = worker->waiting,
                                              .login = {&sql_tables_cluster(worker->tables)->pool},
                                              .group = worker->group,
                                              .client_id = client_id,
                                              .protocol_type = "consumer",
                                              .log_area = "sql",
                                              .topics = &topic,
                                              .topics_n = 1,
                                              .session_ms = (int32_t)worker->process.settings.session_ms,
                                              .refresh_ms = REFRESH_MS});
    return worker->processor.consumer.member ? 0 : sql_fail_memory(error);
}

static void leave_group(struct worker *worker) {
    consumer_leave(&worker->processor.consumer, &worker->processor.admin);

    waiting_close(worker->waiting);
    if (worker->jobs) workers_destroy(worker->jobs);
    waiting_free(worker->waiting);
}

/* ---- steps ---- */

static bool reset_stream(void *owner, int32_t *partitions_n) {
    struct worker *worker = owner;
    struct sql_stream *stream = &worker->stream;
    sql_stream_reset(stream);

    struct sql_step step;
    sql_step_open(&step, &stream->query);
    const struct sql_table *table = sql_step_find_topic(&step, stream->topic->name, worker->error);
    if (table) *partitions_n = table->topic->partitions_n;
    sql_step_close(&step);
    return table != NULL;
}

static bool restore_stream(void *owner, const struct position *owned, int32_t n) {
    struct worker *worker = owner;
    return !sql_stream_restore(&worker->stream, worker->group, owned, n, (int)worker->body.partitions_n,
                               worker->error);
}

static bool take_step(void *owner) {
    struct worker *worker = owner;
    return !sql_stream_step(&worker->stream, &worker->sink.output, worker->error) &&
           !sql_stream_commit(&worker->stream, &worker->processor, worker->error);
}

static int keep_stepping(struct worker *worker, struct sql_error *error) {
    static const struct processor_ops ops = {reset_stream, restore_stream, take_step};
    struct processor *processor = &worker->processor;
    worker->error = error;
    processor->ops = &ops;
    processor->owner = worker;
    processor->topic = kstr_of(worker->stream.topic->name);
    processor->is_indivisible = worker->stream.has_windows; /* a window has records of all partitions */
    processor->join_ms = worker->process.settings.session_ms + JOIN_MS;

    while (!worker->is_stopping) {
        int16_t code = processor_run_step(processor);
        if (code && !processor->failed_to) return OE_INVALID;
        if (code)
            return sql_fail(error, sql_state_of_code(code), "could not %s the group \"%s\": %s",
                            processor->failed_to, worker->group, kerr_name(code));
        report(worker, processor->is_healthy ? SQL_REPORT_HEALTHY : SQL_REPORT_ALIVE, NULL);

        bool has_stepped = processor->is_healthy && processor->has_partitions;
        int pause_ms = has_stepped ? worker->stream.pause_ms : PAUSE_MS_LEAST;
        if (pause_ms)
            connect_wait(CHILD_CONTROL_FD, false, pause_ms > PAUSE_MS_LEAST ? pause_ms : PAUSE_MS_LEAST);
    }
    return 0;
}

/* ---- the process ---- */

static int read_setup(struct worker *worker, const struct sql_setup *setup,
                      const struct config_outside *outside, struct sql_error *error) {
    if (sql_process_begin(&worker->process, setup, outside, error)) return OE_INVALID;

    worker->node = setup->startup.s;
    int32_t skipped = (int32_t)strlen(worker->node) + 1;
    if (skipped >= setup->startup.len ||
        !sql_body_read((struct kstr){worker->node + skipped, setup->startup.len - skipped}, &worker->memory,
                       &worker->body))
        return sql_fail(error, "XX000", "the definition of the query is malformed");
    sql_body_group(&worker->body, worker->group);
    return 0;
}

static int run_query(struct worker *worker, const char *bootstrap, struct sql_error *error) {
    worker->tables = sql_tables_create(&(struct client_options){.bootstrap = bootstrap,
                                                                .client_id = "ottla-sql",
                                                                .timeout_ms = CALL_MS,
                                                                .security = worker->process.security});
    sql_tables_cancel_by(worker->tables, &worker->is_stopping);
    sql_tables_init_processor(worker->tables, &worker->processor, worker->group);

    int err = open_query(worker, error);
    if (!err) err = join_group(worker, error);
    if (!err) err = keep_stepping(worker, error);

    leave_group(worker);
    processor_free(&worker->processor);
    sql_stream_close(&worker->stream);
    sql_sink_free(&worker->sink);
    sql_tables_destroy(worker->tables);
    return err;
}

/* Only after read_setup, because a thread that is older would not be confined. */
static void run_until_stopped(struct worker *worker, const char *bootstrap) {
    struct sql_error error = {0};
    struct thread watcher;
    if (thread_start(&watcher, "sql-control", STACK_BYTES, wait_for_stop, worker)) {
        sql_fail(&error, "53000", "could not start a thread");
        report(worker, SQL_REPORT_FAILED, &error);
        return;
    }

    if (run_query(worker, bootstrap, &error) && !worker->is_stopping)
        report(worker, SQL_REPORT_FAILED, &error);
    child_end_control();
    thread_join(&watcher);
}

static int receive_setup(struct worker *worker, struct sql_setup *setup) {
    struct sql_channel channel;
    char kind;
    struct kstr body;
    sql_channel_init(&channel, CHILD_DATA_FD);
    int err = sql_channel_receive(&channel, SQL_SETUP_MAX, &kind, &body);
    if (!err) err = sql_setup_parse(body, &worker->memory, setup);
    sql_channel_free(&channel);
    return err;
}

int sql_worker_run(const struct config_outside *outside) {
    child_begin("ottla-query");
    struct worker worker = {0};
    arena_init(&worker.memory, MEMORY_MAX);

    struct sql_setup setup;
    if (receive_setup(&worker, &setup)) {
        arena_free(&worker.memory);
        return OE_INVALID;
    }

    struct sql_error error = {0};
    if (read_setup(&worker, &setup, outside, &error))
        report(&worker, SQL_REPORT_FAILED, &error);
    else
        run_until_stopped(&worker, setup.bootstrap);

    sql_process_end(&worker.process);
    arena_free(&worker.memory);
    return 0;
}
