/* Fits a table's position to the logs of its topic. A log that has been cut gives offsets to new records that
 * the table has passed. The table then keeps its rows, and gets those records too. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

enum {
    RETRY_MS = 1000,
    RETRY_AFTER_COMMIT_MS = 20000, /* a partition that waits must not give the others many small files */
    RETRY_FACTOR = 5,              /* times as long as the check took is added */
};

static struct sink_topic topic_of(const struct iceberg_writer *writer) {
    ASSERT(writer->position.partitions.n >= writer->partitions_n);
    return (struct sink_topic){writer->topic, writer->topic_id, writer->partitions_n,
                               writer->position.partitions.at, writer->needs_check.at};
}

int iceberg_writer_start_position(struct iceberg_writer *writer, bool at_end, struct connect_error *error) {
    struct iceberg_position *position = &writer->position;
    if (!position->topic) position->topic = xstrdup(writer->topic);
    position->topic_id = writer->topic_id;
    position->upserts = writer->table.settings->upserts;

    position->partitions.n = 0;
    for (int i = 0; i < writer->partitions_n; i++) vec_push(&position->partitions, sink_bookmark_at(0, -1));
    struct sink_topic topic = topic_of(writer);
    return writer->task->start_bookmarks(writer->task, &topic, at_end, error);
}

void iceberg_writer_doubt_position(struct iceberg_writer *writer) {
    writer->needs_check.n = 0;
    for (int i = 0; i < writer->partitions_n; i++) vec_push(&writer->needs_check, true);
    writer->align_at_ms = 0;
    writer->must_seek = true;
}

/* ---- one partition ---- */

static void warn_of_cut(const struct iceberg_writer *writer, int number, const struct sink_finding *finding) {
    bool may_skip = finding->verdict == SINK_LOG_SEEMS_CUT && finding->next.offset > finding->log_start;
    writer->task->task.warn(
        &writer->task->task,
        "Partition %d of %s has lost offsets that its table has passed. From offset %" PRId64
        " on it has new records, so a value of _kafka_offset may occur twice.%s",
        number, writer->topic, finding->next.offset,
        may_skip ? " If producers set old timestamps, check that the records before that offset are not new."
                 : "");
}

/* Nothing shows which of the log's records the table has, so the user decides. */
static int follow_other_log(struct iceberg_writer *writer, int number, const struct sink_finding *finding,
                            struct connect_error *error) {
    struct sink_bookmark *bookmark = &writer->position.partitions.at[number];
    enum iceberg_new_topic choice = writer->table.settings->on_new_topic;
    if (choice == NEW_TOPIC_FAIL)
        return connect_fail(error, OE_INVALID,
                            "Before offset %" PRId64
                            ", partition %d of %s has other records than the table has read, and it is "
                            "unknown how many. Set " ICEBERG_ON_NEW_TOPIC
                            "=restart to append the partition from its start, or " ICEBERG_ON_NEW_TOPIC
                            "=continue to skip them.",
                            bookmark->offset, number, writer->topic);

    bool restarts = choice == NEW_TOPIC_RESTART;
    int64_t kept = bookmark->offset < finding->log_end ? bookmark->offset : finding->log_end;
    *bookmark = sink_bookmark_at(restarts ? finding->log_start : kept, finding->leader_epoch);
    writer->task->task.warn(
        &writer->task->task,
        "As " ICEBERG_ON_NEW_TOPIC " asks, partition %d of %s is read from offset %" PRId64 ". %s", number,
        writer->topic, bookmark->offset,
        restarts ? "Its log has changed, and the table may have some of those records already."
                 : "The records before that are skipped, although the table may lack some of them.");
    return 0;
}

/* Only a conflict moves the position. Reading a tombstone or a truncate again without need would delete rows
 * whose records the log has lost. */
static void correct_finding(const struct iceberg_writer *writer, const struct iceberg_comparison *comparison,
                            struct sink_finding *finding) {
    if (!comparison->has_conflict) return;

    if (comparison->last_match >= 0) {
        ASSERT(comparison->last_match < finding->next.offset);
        finding->next.offset = comparison->last_match + 1;
        finding->next.gap = 0;
    } else {
        bool may_skip = writer->table.settings->on_new_topic == NEW_TOPIC_CONTINUE;
        finding->verdict = may_skip ? SINK_LOG_SEEMS_CUT : SINK_LOG_IS_DIFFERENT;
    }
}

/* Epochs and timestamps can miss the first new records: a restored disk uses its epochs again, and producers
 * may set old timestamps. So the table's rows must confirm where the log was cut. That needs a topic with its
 * old id, because a copy may have the same records at other offsets. */
static int confirm_cut(struct iceberg_writer *writer, int number, struct sink_finding *finding,
                       struct connect_error *error) {
    struct sink_log_range range = {writer->topic, number, finding->log_start, finding->next.offset};
    if (range.from < finding->next.first_offset) range.from = finding->next.first_offset;

    int err = iceberg_table_reload(&writer->table, error);
    if (err) return err;

    struct iceberg_comparison comparison;
    err = iceberg_writer_compare(writer, range, &comparison, error);
    iceberg_writer_unload(writer);
    if (err == OE_UNVERIFIED) {
        finding->verdict = SINK_LOG_UNCHECKED;
        return 0;
    }
    if (err && err != OE_INVALID) return err;

    if (err)
        writer->task->task.warn(&writer->task->task, "Cannot compare partition %d of %s with its table. %s",
                                number, writer->topic, error->message);
    correct_finding(writer, &comparison, finding);
    return 0;
}

static bool changes_bookmark(const struct sink_finding *finding, const struct sink_bookmark *bookmark) {
    if (finding->verdict == SINK_LOG_AGREES) return finding->next.offset != bookmark->offset;
    return finding->verdict != SINK_LOG_UNCHECKED;
}

static int follow_finding(struct iceberg_writer *writer, int number, const struct sink_finding *finding,
                          struct connect_error *error) {
    struct sink_bookmark *bookmark = &writer->position.partitions.at[number];
    if (changes_bookmark(finding, bookmark)) writer->due_ms = 0;
    if (finding->verdict == SINK_LOG_IS_UNKNOWN || finding->verdict == SINK_LOG_IS_DIFFERENT)
        return follow_other_log(writer, number, finding, error);

    if (finding->verdict != SINK_LOG_AGREES) warn_of_cut(writer, number, finding);
    *bookmark = finding->next;
    return 0;
}

/* ---- all ---- */

/* A topic that a producer has filled again has only new timestamps, even if its values are the old ones. A
 * partition that reaches its bookmark may then be a copy. */
static void allow_for_refill(const struct sink_topic *topic, struct sink_finding *findings) {
    for (int i = 0; i < topic->partitions_n; i++)
        if (findings[i].has_old_records) return;

    for (int i = 0; i < topic->partitions_n; i++) {
        struct sink_finding *finding = &findings[i];
        if (finding->verdict != SINK_LOG_SEEMS_CUT) continue;

        if (finding->log_end >= topic->bookmarks[i].offset)
            finding->verdict = SINK_LOG_IS_UNKNOWN;
        else if (topic->bookmarks[i].newest_ms >= 0)
            finding->next = sink_bookmark_at(finding->log_start, finding->leader_epoch);
    }
}

static int check_position(struct iceberg_writer *writer, bool has_new_id, struct sink_finding *findings,
                          struct connect_error *error) {
    struct sink_topic topic = topic_of(writer);
    int err = writer->task->check_bookmarks(writer->task, &topic, has_new_id, findings, error);
    if (!err && has_new_id) allow_for_refill(&topic, findings);
    return err;
}

int iceberg_writer_align(struct iceberg_writer *writer, bool has_new_id, struct connect_error *error) {
    int n = writer->partitions_n;
    struct sink_finding *findings = xcalloc((size_t)n, sizeof *findings);
    int64_t began_ms = clock_mono_ms();
    int err = check_position(writer, has_new_id, findings, error);

    /* A batch never goes backwards, or its rows could end at the position that they began at. */
    bool has_changes = false;
    for (int i = 0; !err && i < n; i++)
        has_changes |= changes_bookmark(&findings[i], &writer->position.partitions.at[i]);
    bool commits = has_changes && writer->batch.bytes;
    if (commits)
        err = iceberg_writer_commit(writer, error) ?: check_position(writer, has_new_id, findings, error);

    for (int i = 0; !err && i < n; i++) {
        bool is_cut = findings[i].verdict == SINK_LOG_WAS_CUT || findings[i].verdict == SINK_LOG_SEEMS_CUT;
        if (is_cut && !has_new_id) err = confirm_cut(writer, i, &findings[i], error);
        if (err || findings[i].verdict == SINK_LOG_UNCHECKED) continue;

        err = follow_finding(writer, i, &findings[i], error);
        writer->needs_check.at[i] = false;
        writer->must_seek = true;
    }

    int64_t now_ms = clock_mono_ms();
    int64_t pause_ms = (commits ? RETRY_AFTER_COMMIT_MS : RETRY_MS) + RETRY_FACTOR * (now_ms - began_ms);
    writer->align_at_ms = INT64_MAX;
    vec_each (needs_check, &writer->needs_check)
        if (*needs_check) writer->align_at_ms = now_ms + pause_ms;

    free(findings);
    return err;
}
