#include "services/connect/connectors/iceberg/writer/writer.h"

#include <inttypes.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/connectors/iceberg/writer/change_event.h"

enum { SHOW_READING_MS = 10000, FIRST_COMMIT_MS = 1000 };

struct iceberg_writer *iceberg_writer_create(struct sink_task *task, const struct iceberg_table *shared,
                                             const char *topic) {
    struct iceberg_writer *writer = xmalloc(sizeof *writer);
    *writer = (struct iceberg_writer){task, xstrdup(topic), .table = *shared, .due_ms = INT64_MAX};
    writer->table.name = iceberg_table_name(topic);
    if (shared->settings->upserts) writer->table.keys = key_identifier_create(&task->task, topic);
    hashmap_init(&writer->refused, clock_entropy());
    iceberg_maintenance_init(&writer->maintenance, &writer->table);
    return writer;
}

void iceberg_writer_close(struct iceberg_writer *writer) {
    vec_free(&writer->stored_offsets);
    vec_free(&writer->read_times);
    vec_free(&writer->sifted_ends);
    hashmap_free_with_values(&writer->refused);
    free(writer->status);
    iceberg_position_free(&writer->position);
    iceberg_batch_free(&writer->batch);
    free(writer->base.position);

    iceberg_maintenance_free(&writer->maintenance);
    iceberg_key_index_clear(&writer->index);
    key_identifier_free(writer->table.keys);
    iceberg_table_unload(&writer->table);
    free(writer->table.uuid);
    free(writer->table.name);
    free(writer->topic);
    free(writer);
}

/* ---- records ---- */

/* Somebody who has just created the connector should not wait a minute to see that it works. */
static void schedule_commit(struct iceberg_writer *writer) {
    const struct iceberg_settings *settings = writer->table.settings;
    bool is_early = !writer->has_scheduled && !writer->base.has_rows && !settings->has_commit_interval;
    writer->due_ms = clock_mono_ms() + (is_early ? FIRST_COMMIT_MS : settings->commit_ms);
    writer->has_scheduled = true;
}

static void note_progress(struct iceberg_writer *writer) {
    if (writer->due_ms == INT64_MAX) schedule_commit(writer);
    if (writer->show_at_ms == INT64_MAX) writer->show_at_ms = clock_mono_ms() + SHOW_READING_MS;
}

void iceberg_writer_pass(struct iceberg_writer *writer, const struct connect_record *record) {
    const struct connect_origin *origin = &record->origin;
    struct reader_position *position = &writer->position.partitions.at[origin->partition];
    ASSERT(origin->offset >= position->offset);

    reader_position_enter(position, (struct epoch_start){origin->offset, origin->leader_epoch, origin->tag});
    position->offset = origin->offset + 1;
    note_progress(writer);
}

static void count_misfit(struct iceberg_writer *writer, const struct connect_record *record,
                         const char *reason) {
    writer->position.misfits++;
    writer->has_new_misfits = true;
    if (writer->has_warned_of_misfit) return;

    writer->has_warned_of_misfit = true;
    writer->task->task.warn(
        &writer->task->task,
        "The record at offset %" PRId64
        " of %s, partition %d, does not fit the table's columns, and is kept in _json. %s",
        record->origin.offset, writer->topic, record->origin.partition, reason);
}

static void warn_of_news(struct iceberg_writer *writer) {
    struct iceberg_schema *schema = writer->batch.schema;
    vec_each (sentence, &schema->news)
        writer->task->task.warn(&writer->task->task, "In the table of %s, %s", writer->topic, *sentence);
    schema->news.n = 0;
}

int iceberg_writer_add(struct iceberg_writer *writer, const struct connect_record *record,
                       struct connect_error *error) {
    ASSERT(record->origin.partition < writer->partitions_n);
    int err = 0;
    if (writer->sifted_ends.n && !writer->must_seek)
        err = iceberg_writer_commit_sifted(writer, &record->origin, error);
    if (err || writer->must_seek) return err;

    bool is_left_out = !record->topic;
    if (!is_left_out) {
        struct connect_error reason;
        struct iceberg_row row = {record, .misfit = &reason};
        if (writer->table.settings->upserts)
            err = iceberg_change_event_apply(writer, &row, error);
        else
            err = iceberg_batch_add(&writer->batch, &row, error);
        if (err) return err;
        if (writer->table.settings->upserts) iceberg_writer_note_time(writer, record);
        if (row.is_misfit) count_misfit(writer, record, reason.message);
        warn_of_news(writer);
    }
    iceberg_writer_pass(writer, record);
    return 0;
}

/* ---- ticks ---- */

/* The task's positions know more than records tell, and have passed what never reaches the sink: markers, and
 * aborted or deleted records. */
static void take_task_positions(struct iceberg_writer *writer) {
    for (int i = 0; i < writer->partitions_n; i++) {
        struct reader_position *partition = &writer->position.partitions.at[i];
        const struct reader_position *next = writer->task->next_position(writer->task, writer->topic, i);
        if (!next || next->offset < partition->offset) continue;

        if (next->offset > partition->offset) note_progress(writer);
        *partition = *next;
    }
}

int iceberg_writer_tick(struct iceberg_writer *writer, struct connect_error *error) {
    if (writer->table.keys) key_identifier_expect_new_schemas(writer->table.keys);
    if (!writer->must_seek) take_task_positions(writer);
    int err = clock_mono_ms() >= writer->due_ms ? iceberg_writer_commit(writer, error) : 0;

    /* The commit may have read the registry, long before the next records arrive. */
    if (writer->table.keys) key_identifier_expect_new_schemas(writer->table.keys);
    if (err) return err;

    for (int i = 0; writer->must_seek && i < writer->partitions_n; i++)
        writer->task->seek(writer->task, writer->topic, i, &writer->position.partitions.at[i]);
    writer->must_seek = false;
    return 0;
}
