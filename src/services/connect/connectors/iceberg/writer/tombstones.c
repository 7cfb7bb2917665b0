/* After partitions were added, a key's tombstone may be read before its older value in another partition. The
 * key index then knows that the value is outdated, but a table has no place for a tombstone, and the index
 * does not outlive the task. So while a partition is behind, each commit also names a file with the
 * tombstones that may be newer than that partition's unread records. */
#include "base/mem.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

enum { DISORDER_MS = 5 * 60000 }; /* by which an unread record may be older than those before it */

void iceberg_writer_note_time(struct iceberg_writer *writer, const struct connect_record *record) {
    if (writer->partitions_n < 2) return;
    while (writer->read_times.n < writer->partitions_n) vec_push(&writer->read_times, -1);
    writer->read_times.at[record->origin.partition] = record->timestamp;
}

/* In ms since 1970. INT64_MAX: all records have been read. Without an answer, every partition counts as
 * behind. */
static int64_t find_oldest_unread_time(struct iceberg_writer *writer) {
    struct connect_error ignored;
    int64_t *ends = xcalloc((size_t)writer->partitions_n, sizeof *ends), oldest_ms = INT64_MAX;
    bool knows_ends =
        !writer->task->ask_edges(writer->task, writer->topic, true, ends, writer->partitions_n, &ignored);

    for (int i = 0; i < writer->partitions_n; i++) {
        if (knows_ends && writer->position.partitions.at[i].offset >= ends[i]) continue;

        int64_t read_ms = i < writer->read_times.n ? writer->read_times.at[i] : -1;
        int64_t unread_ms = read_ms > DISORDER_MS ? read_ms - DISORDER_MS : 0;
        if (unread_ms < oldest_ms) oldest_ms = unread_ms;
    }
    free(ends);
    return oldest_ms;
}

int iceberg_writer_save_tombstones(struct iceberg_writer *writer, struct connect_error *error) {
    struct iceberg_tombstone_file *file = &writer->position.tombstones;
    free(file->url);
    *file = (struct iceberg_tombstone_file){NULL};
    if (writer->partitions_n < 2 || !writer->index.has_unsettled_tombstones) return 0;

    return iceberg_key_index_save_tombstones(&writer->index, &writer->table, find_oldest_unread_time(writer),
                                             file, error);
}
