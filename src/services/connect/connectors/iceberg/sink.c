/* IcebergSink. A task has a writer for each of its topics. It bounds their buffers, and lets them take turns
 * at maintenance. */
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/search.h"
#include "base/sort.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/iceberg/catalog/built_in.h"
#include "services/connect/connectors/iceberg/catalog/rest.h"
#include "services/connect/connectors/iceberg/table/workspace.h"
#include "services/connect/connectors/iceberg/writer/writer.h"
#include "services/connect/connectors/postgres/placeholder.h"

enum { MAINTENANCE_MS_LEAST = 500, MAINTENANCE_MS_MOST = 20000, SHOW_RETRY_MS = 2000 };

struct writers {
    VEC_OF(struct iceberg_writer *);
};

struct iceberg_sink {
    struct sink_task *task;
    struct iceberg_settings settings;
    struct arena arena; /* for the settings */
    struct iceberg_workspace workspace;
    struct iceberg_table shared; /* what its tables have in common */

    struct writers writers;        /* by topic */
    struct iceberg_writer *failed; /* or NULL */
    int maintenance_turn;
    int64_t maintained_ms, show_at_ms; /* monotonic */
};

/* Takes the result of a call to a writer, and returns it as one of data/error.h. */
static int note_result(struct iceberg_sink *sink, struct iceberg_writer *writer, int err,
                       struct connect_error *error) {
    if (!err) return 0;

    sink->failed = writer;
    if (err == OE_CLOSED) return err;
    return connect_fail(error, err == OE_INVALID ? OE_INVALID : OE_AGAIN, "Table %s.%s: %s",
                        sink->settings.namespace, writer->table.name, error->message);
}

static int commit_writer(struct iceberg_sink *sink, struct iceberg_writer *writer,
                         struct connect_error *error) {
    return note_result(sink, writer, iceberg_writer_commit(writer, error), error);
}

static int commit_all(struct iceberg_sink *sink, struct connect_error *error) {
    int err = 0;
    for (int i = 0; !err && i < sink->writers.n; i++)
        if (sink->writers.at[i] != sink->failed) err = commit_writer(sink, sink->writers.at[i], error);
    return err;
}

/* NULL: the topic has none. */
static struct iceberg_writer *find_writer(const struct writers *writers, const char *topic) {
    int found = binary_search(i, writers->n, strcmp(writers->at[i]->topic, topic));
    return found < 0 ? NULL : writers->at[found];
}

/* ---- records ---- */

/* Commits the largest batches until the rest fits. *room: the bytes that may be added then. */
static int limit_buffer(struct iceberg_sink *sink, int64_t *room, struct connect_error *error) {
    int64_t most = sink->task->task.buffer_bytes;
    if (!most || most > (int64_t)sink->settings.objects.buffer_bytes)
        most = (int64_t)sink->settings.objects.buffer_bytes;

    for (;;) {
        struct iceberg_writer *largest = NULL;
        *room = most;
        vec_each (writer, &sink->writers) {
            *room -= (int64_t)(*writer)->batch.bytes;
            if (!largest || (*writer)->batch.bytes > largest->batch.bytes) largest = *writer;
        }
        if (!largest || *room >= 0) return 0;

        ASSERT(largest->due_ms != INT64_MAX);
        int err = commit_writer(sink, largest, error);
        if (err) return err;
    }
}

static int put_record(struct iceberg_sink *sink, struct iceberg_writer *writer,
                      const struct connect_record *record, struct connect_error *error) {
    int err = iceberg_writer_add(writer, record, error);
    if (err != OE_MALFORMED) return note_result(sink, writer, err, error);

    err = sink->task->refuse(sink->task, record, error);
    if (!err) iceberg_writer_pass(writer, record);
    return err;
}

static int put_records(struct iceberg_sink *sink, const struct connect_record *records, int n,
                       struct connect_error *error) {
    struct iceberg_writer *writer = NULL;
    int64_t room = 0;
    int err = 0;

    for (const struct connect_record *record = records; !err && record < records + n; record++) {
        if (!writer || record->origin.topic != record[-1].origin.topic) {
            writer = find_writer(&sink->writers, record->origin.topic);
            ASSERT(writer);
            if (record->topic && strcmp(record->topic, record->origin.topic) != 0)
                sink->task->task.warn(&sink->task->task,
                                      "A transformation renames topics. That has no effect: a table is named "
                                      "after the topic that is read.");
        }

        size_t bytes_before = writer->batch.bytes;
        err = put_record(sink, writer, record, error);
        room -= (int64_t)(writer->batch.bytes - bytes_before);
        if (!err && writer->batch.bytes >= sink->settings.objects.bytes_max)
            err = commit_writer(sink, writer, error);
        if (!err && room < 0) err = limit_buffer(sink, &room, error);
    }
    return err;
}

/* ---- between polls ---- */

/* It may take as long as reading and committing have, so that it keeps up with the files that they make. */
static int maintain_tables(struct iceberg_sink *sink, struct connect_error *error) {
    int64_t began_ms = clock_mono_ms();
    int64_t slice_ms = began_ms - sink->maintained_ms;
    if (slice_ms < MAINTENANCE_MS_LEAST) slice_ms = MAINTENANCE_MS_LEAST;
    if (slice_ms > MAINTENANCE_MS_MOST) slice_ms = MAINTENANCE_MS_MOST;
    int err = 0;

    for (int idle = 0; !err && idle < sink->writers.n && clock_mono_ms() - began_ms < slice_ms; idle++) {
        sink->maintenance_turn = (sink->maintenance_turn + 1) % sink->writers.n;
        struct iceberg_writer *writer = sink->writers.at[sink->maintenance_turn];
        if (writer->maintenance.due_ms > began_ms) continue;

        err = note_result(sink, writer, iceberg_maintenance_step(&writer->maintenance, error), error);
        if (!err) iceberg_writer_unload(writer);
        idle = -1;
    }
    sink->maintained_ms = clock_mono_ms();
    return err;
}

/* Only tools read the group's offsets, so a rebalance or an election need not end the instance. */
static int show_tables(struct iceberg_sink *sink, struct connect_error *error) {
    if (clock_mono_ms() < sink->show_at_ms) return 0;

    int err = 0;
    for (int i = 0; !err && i < sink->writers.n; i++) err = iceberg_writer_show(sink->writers.at[i], error);
    if (err != OE_AGAIN) return err;

    sink->show_at_ms = clock_mono_ms() + SHOW_RETRY_MS;
    return 0;
}

static int tick_writers(struct iceberg_sink *sink, struct connect_error *error) {
    /* The worker's memory may have become tight since the last record. */
    int64_t room;
    int err = limit_buffer(sink, &room, error);

    for (int i = 0; !err && i < sink->writers.n; i++)
        err = note_result(sink, sink->writers.at[i], iceberg_writer_tick(sink->writers.at[i], error), error);
    return err ?: show_tables(sink, error);
}

/* ---- the plug-in ---- */

static int put_into_sink(void *instance, const struct connect_record *records, int n,
                         struct connect_error *error) {
    struct iceberg_sink *sink = instance;
    int err;
    if (n)
        err = put_records(sink, records, n, error);
    else
        err = tick_writers(sink, error) ?: maintain_tables(sink, error);

    iceberg_workspace_rest(&sink->workspace);
    return err;
}

/* A topic that stays keeps its writer, and so its batch and its key index. */
static void replace_writers(struct iceberg_sink *sink, const struct sink_position *positions, int n) {
    struct writers earlier = sink->writers;
    sink->writers = (struct writers){0};

    for (int i = 0; i < n; i++) {
        if (positions[i].partition) continue;
        struct iceberg_writer *writer = find_writer(&earlier, positions[i].topic);
        vec_push(&sink->writers,
                 writer ?: iceberg_writer_create(sink->task, &sink->shared, positions[i].topic));
    }

    vec_each (writer, &earlier)
        if (!find_writer(&sink->writers, (*writer)->topic)) iceberg_writer_close(*writer);
    vec_free(&earlier);
}

static int check_whole_topics(const struct sink_position *positions, int n, struct connect_error *error) {
    for (int i = 0; i < n; i++) {
        bool continues_topic = i && !strcmp(positions[i].topic, positions[i - 1].topic);
        if (positions[i].partition != (continues_topic ? positions[i - 1].partition + 1 : 0))
            return connect_fail(
                error, OE_AGAIN,
                "The task was assigned only a part of %s. Stop the other consumers in its group.",
                positions[i].topic);
    }
    return 0;
}

/* Otherwise frequent rebalances would keep all records out, and a deleted topic would lose its last ones. It
 * is safe even if a topic has a new owner by now. */
static int commit_leaving_topics(struct iceberg_sink *sink, const struct sink_position *positions, int n,
                                 struct connect_error *error) {
    int err = 0;
    for (int i = 0; !err && i < sink->writers.n; i++) {
        struct iceberg_writer *writer = sink->writers.at[i];
        if (!sorted_find(positions, n, topic, writer->topic)) err = commit_writer(sink, writer, error);
    }
    return err;
}

static int assign_topics(void *instance, const struct sink_position *positions, int n,
                         struct connect_error *error) {
    struct iceberg_sink *sink = instance;

    int err = check_whole_topics(positions, n, error) ?: commit_leaving_topics(sink, positions, n, error);
    if (!err) replace_writers(sink, positions, n);

    for (int first = 0, end; !err && first < n; first = end) {
        for (end = first + 1; end < n && positions[end].partition;) end++;
        struct iceberg_writer *writer = find_writer(&sink->writers, positions[first].topic);
        err = note_result(sink, writer, iceberg_writer_resume(writer, &positions[first], end - first, error),
                          error);
    }
    if (!err) err = tick_writers(sink, error);

    iceberg_workspace_rest(&sink->workspace);
    return err;
}

static int follow_cut(void *instance, const char *topic, int32_t partition,
                      const struct position_check *check, struct connect_error *error) {
    struct iceberg_sink *sink = instance;
    struct iceberg_writer *writer = find_writer(&sink->writers, topic);
    ASSERT(writer);
    return note_result(sink, writer, iceberg_writer_follow_cut(writer, partition, check, error), error);
}

static void stop_sink(void *instance) {
    struct iceberg_sink *sink = instance;

    /* Even after a bad record, or trouble with one table, the rows so far are good. If this fails, they are
     * read again. */
    struct connect_error ignored;
    if (!sink->task->task.is_stopping) commit_all(sink, &ignored);

    replace_writers(sink, NULL, 0);
    iceberg_workspace_free(&sink->workspace);
    if (sink->shared.catalog) sink->shared.catalog->close(sink->shared.catalog);
    iceberg_store_close(sink->shared.store);
    arena_free(&sink->arena);
    free(sink);
}

static int start_sink(struct sink_task *task, const struct connect_config *config, void **instance,
                      struct connect_error *error) {
    int err = connect_plugin_check(iceberg_settings_validate, config, task->task.guards, error);
    if (err) return err;

    struct iceberg_sink *sink = xmalloc(sizeof *sink);
    *sink =
        (struct iceberg_sink){task, .shared = {&task->task, &sink->settings, .workspace = &sink->workspace}};
    sink->maintained_ms = clock_mono_ms();
    iceberg_settings_read(&sink->settings, config);
    iceberg_workspace_init(&sink->workspace, &task->task);

    arena_init(&sink->arena, SIZE_MAX);
    struct kstr placeholder = kstr_of(connect_config_text(config, "unavailable.value.placeholder"));
    sink->settings.placeholder = postgres_placeholder_make(placeholder, &sink->arena);
    if (!sink->settings.placeholder) abort();

    err = iceberg_store_open(&task->task, &sink->settings, &sink->shared.store, error);
    if (!err && sink->settings.catalog_uri)
        err = iceberg_rest_catalog_open(&task->task, &sink->settings, &sink->shared.catalog, error);
    else if (!err)
        sink->shared.catalog =
            iceberg_built_in_catalog_open(&task->task, sink->shared.store, sink->settings.namespace);

    if (err) stop_sink(sink);
    *instance = err ? NULL : sink;
    return err;
}

static bool has_upserts(const struct connect_config *config) {
    return connect_config_bool(config, "iceberg.tables.upsert-mode-enabled");
}

static bool has_columns(const struct connect_config *config) { return true; }

const struct connect_sink connect_iceberg_sink = {
    .plugin = {CONNECT_SINK, ICEBERG_SINK_CLASS,
               "Makes each topic an Apache Iceberg table, in a folder, S3, Azure or Google Cloud",
               iceberg_sink_keys, iceberg_settings_validate, iceberg_settings_review},
    .task_class = ICEBERG_SINK_CLASS "Task",
    .is_pinned = object_sink_is_pinned,
    .needs_deletes = has_upserts,
    .applies_tombstones = has_upserts,
    .has_columns = has_columns,
    .takes_json = true,
    .detects_json_schemas = true,
    .takes_raw_keys = true,
    .keeps_nulls = true,
    .keeps_json_exact = true,
    .commits_itself = true,
    .owns_topics = true,
    .start = start_sink,
    .assign = assign_topics,
    .put = put_into_sink,
    .follow_cut = follow_cut,
    .stop = stop_sink,
};
