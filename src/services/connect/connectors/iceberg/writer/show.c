/* Shows a table in the offsets of the task's group, from which tools and alerts learn its lag and its
 * figures. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/status.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

enum { MANY_SNAPSHOTS = 20000, LARGE_BYTES = 4000000 }; /* as the warning says */

static char *print_status(const struct iceberg_table *table, const struct iceberg_position *position) {
    const struct iceberg_snapshot *current = table->metadata->current;
    int64_t rows = iceberg_snapshot_count(current, "total-records");
    int64_t deleted = iceberg_snapshot_count(current, "total-position-deletes");
    bool are_rows_known =
        deleted >= 0 && rows >= deleted && !iceberg_snapshot_count(current, "total-equality-deletes");

    char *name = xasprintf("%s.%s", table->settings->namespace, table->name);
    struct iceberg_status status = {.table = name,
                                    .rows = are_rows_known ? rows - deleted : -1,
                                    .files = iceberg_snapshot_count(current, "total-data-files"),
                                    .bytes = iceberg_snapshot_count(current, "total-files-size"),
                                    .commit_ms = current ? current->time_ms : -1,
                                    .misfits = position->misfits,
                                    .misfit_ms = position->misfit_ms,
                                    .topic_id = position->topic_id};
    char *text = iceberg_status_print(&status);
    free(name);
    return text;
}

static void note_state(struct iceberg_writer *writer, const struct iceberg_position *stored) {
    char *status = print_status(&writer->table, stored);
    bool has_changed = !kstr_is(kstr_of(writer->status), status);
    free(writer->status);
    writer->status = status;

    while (writer->stored_offsets.n < writer->partitions_n) vec_push(&writer->stored_offsets, -1);
    writer->stored_offsets.n = writer->partitions_n;
    for (int i = 0; i < writer->partitions_n; i++) {
        int64_t offset = i < stored->partitions.n ? stored->partitions.at[i].offset : 0;
        has_changed |= offset != writer->stored_offsets.at[i];
        writer->stored_offsets.at[i] = offset;
    }
    if (has_changed) writer->show_at_ms = 0;
}

void iceberg_writer_unload(struct iceberg_writer *writer) {
    struct iceberg_table *table = &writer->table;
    bool is_large = table->settings->catalog_uri ? table->metadata->bytes > LARGE_BYTES
                                                 : table->metadata->snapshots_n > MANY_SNAPSHOTS;
    if (is_large)
        table->task->warn(table->task,
                          "The table %s.%s has over %s. Set "
                          "iceberg.maintenance.interval-ms, or lower its history.expire.max-snapshot-age-ms.",
                          table->settings->namespace, table->name,
                          table->settings->catalog_uri
                              ? "4 MB of metadata, and some catalogs refuse more than 5"
                              : "20000 snapshots, which slows each commit");

    struct iceberg_position stored;
    if (!iceberg_position_read(table->metadata, &stored) && uuid_equal(&stored.topic_id, &writer->topic_id))
        note_state(writer, &stored);
    else
        writer->stored_offsets.n = 0;
    iceberg_position_free(&stored);
    iceberg_table_unload(table);
}

int iceberg_writer_show(struct iceberg_writer *writer, struct connect_error *error) {
    int n = writer->stored_offsets.n;
    if (!n || clock_mono_ms() < writer->show_at_ms) return 0;

    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct sink_position *positions = xcalloc((size_t)n, sizeof *positions);

    /* "seen=" tells the coordinator how far the task has read. Without it, a sink that commits rarely would
     * count as stuck (node/coordinator/group/progress.c). */
    for (int i = 0; i < n; i++) {
        int64_t stored = writer->stored_offsets.at[i], read = writer->position.partitions.at[i].offset;
        const char *metadata = i ? "" : writer->status;
        if (read > stored) metadata = arena_printf(&arena, "seen=%" PRId64 " %s", read, metadata);
        positions[i] = (struct sink_position){writer->topic, i, stored, kstr_of(metadata)};
    }

    int err = writer->task->commit_topic(writer->task, positions, n, error);
    if (!err) writer->show_at_ms = INT64_MAX;
    free(positions);
    arena_free(&arena);
    return err;
}
