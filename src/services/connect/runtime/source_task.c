#include "services/connect/runtime/source_task.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/runtime/direct_task.h"
#include "services/connect/runtime/source_writer.h"
#include "services/connect/store/offsets.h"

enum {
    /* An open transaction stops every committed reader of its partitions, and a host that loses power leaves
     * one open. So this is far below the usual minute. */
    TRANSACTION_MS = 15000,
    POLL_MS = 500,
    OFFSETS_WAIT_MS = 1000,
    QUIET_MS = 15000, /* that new topics and coordinators may take before that is worth showing */
    RETRY_MS = 100,
    BATCH_BYTES_MAX = 512 << 20,
};

int connect_source_task_fence(const struct connect_worker *worker, struct admin *admin, const char *connector,
                              struct producer **out, struct connect_error *error) {
    char *id = xasprintf("%s-%s-0", worker->settings.group, connector);
    *out = producer_create(admin->client, &(struct producer_options){id, TRANSACTION_MS, .is_durable = true});

    /* A transaction without records sends nothing but the request for the producer's id. */
    int16_t code = producer_begin(*out);
    if (!code) code = producer_abort(*out);
    if (code) connect_cluster_fail(admin, code, error, "Cannot use the transactional id %s", id);
    free(id);

    if (!code) return 0;
    return connect_cluster_is_refusal(code) ? OE_INVALID : OE_AGAIN;
}

int connect_source_task_read_offsets(struct connect_worker *worker, struct admin *admin,
                                     const char *connector, struct arena *arena,
                                     struct source_offset **offsets, int *n, struct connect_error *error) {
    struct state_table *table = &worker->store.offsets;
    if (connect_store_lock(table, admin, OFFSETS_WAIT_MS, error)) return OE_AGAIN;

    int err;
    bool exists = table->exists;
    if (!exists)
        err = connect_fail(error, OE_AGAIN, "The topic %s does not exist yet", table->topic.name);
    else
        err = connect_offsets_list(table, connector, arena, offsets, n, error);
    state_table_unlock(table);

    if (!exists) connect_store_prepare(&worker->store, admin, error);
    return err;
}

/* By the id of the topic of offsets, which is random. Two clusters may well have the same cluster id. */
static int find_identity(struct connect_run *run, struct connect_error *error) {
    struct connect_task *task = &run->offered.task;
    struct state_table *table = &run->worker->store.offsets;
    if (connect_store_lock(table, &run->admin, OFFSETS_WAIT_MS, error)) return OE_AGAIN;

    const char *group = run->worker->settings.group;
    uint64_t hash = hash_bytes(table->id.b, sizeof table->id.b, 0);
    hash = hash_bytes(group, strlen(group), hash);
    task->identity = hash_bytes(task->connector, strlen(task->connector), hash);
    bool is_mirror = table->is_mirror;
    state_table_unlock(table);

    if (!is_mirror) return 0;
    return connect_fail(error, OE_AGAIN, "The topic %s is a mirror, or read-only", table->topic.name);
}

/* Steps 1 and 2. The offsets are in the arena. */
static int take_over(struct connect_run *run, struct producer **producer, struct arena *arena,
                     struct source_offset **offsets, int *n, struct connect_error *error) {
    const char *name = run->offered.task.connector;
    int64_t until_ms = clock_mono_ms() + (run->waits ? 0 : QUIET_MS);

    for (bool has_fenced = false;;) {
        int err = 0;
        if (!has_fenced) {
            producer_destroy(*producer);
            err = connect_source_task_fence(run->worker, &run->admin, name, producer, error);
            has_fenced = !err;
        }
        if (!err)
            err = connect_source_task_read_offsets(run->worker, &run->admin, name, arena, offsets, n, error);
        if (!err) err = find_identity(run, error);

        if (err != OE_AGAIN || clock_mono_ms() >= until_ms) return err;
        if (!connect_run_sleep(run, RETRY_MS)) return OE_CLOSED;
    }
}

/* 0: the source or its pool of schemas has grown so much that a new attempt should begin. */
static int pass_batches(struct connect_run *run, void *instance, struct connect_source_writer *writer,
                        struct source_batch *batch, struct connect_error *error) {
    const struct connect_source *source = run->connector->source;
    if (!run->waits) connect_run_resume(run);

    do {
        if (connect_run_is_stopping(run)) return OE_CLOSED;
        run->alive_ms = clock_mono_ms();
        arena_reset(batch->arena);
        batch->records.n = batch->offsets.n = 0;
        batch->bytes_enough = (size_t)run->offered.task.batch_bytes / 2;

        uint64_t waits = run->waits;
        int err = source->poll(instance, batch, POLL_MS, error);
        bool has_content = !err && (batch->records.n || batch->offsets.n);
        if (has_content) err = connect_source_writer_commit(writer, batch, error);
        if (err) return err;

        if (has_content && source->committed) source->committed(instance);
        if (has_content || run->waits == waits) connect_run_resume(run);
    } while (!source_batch_needs_restart(batch));
    return 0;
}

int connect_source_task_attempt(struct connect_run *run, struct connect_error *error) {
    const struct connect_source *source = run->connector->source;
    struct producer *producer = NULL;
    struct arena arena;
    struct connect_schemas *schemas = connect_schemas_create();
    struct source_batch batch = {&arena, .schemas = schemas};
    struct source_offset *offsets;
    int offsets_n;
    void *instance = NULL;
    arena_init(&arena, BATCH_BYTES_MAX);
    run->offered.task.schemas = schemas;

    int err = take_over(run, &producer, &arena, &offsets, &offsets_n, error);
    if (!err && source->run_directly)
        err = connect_direct_task_run(run, producer, error);
    else if (!err)
        err =
            source->start(&run->offered.task, &run->connector->config, offsets, offsets_n, &instance, error);
    if (!err && !source->run_directly) {
        struct connect_source_writer *writer = connect_source_writer_create(run, producer);
        err = pass_batches(run, instance, writer, &batch, error);
        connect_source_writer_destroy(writer);
        source->stop(instance);
    }

    vec_free(&batch.records);
    vec_free(&batch.offsets);
    arena_free(&arena);
    connect_chain_stop(&run->chain); /* it may point into the pool */
    connect_schemas_destroy(schemas);
    producer_destroy(producer);
    return err;
}
