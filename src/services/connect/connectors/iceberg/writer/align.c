/* Fits a table's position to the logs of its topic. A log that has been cut gives offsets to new records that
 * the table has passed. The table then keeps its rows, and gets those records too. */
#include <inttypes.h>

#include "base/mem.h"
#include "client/fetch/divergence.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

/* The offsets of the topic's partitions, which the caller frees also after an error. */
static int ask_edges(struct iceberg_writer *writer, bool at_end, int64_t **offsets,
                     struct connect_error *error) {
    *offsets = xcalloc((size_t)writer->partitions_n, sizeof **offsets);
    return writer->task->ask_edges(writer->task, writer->topic, at_end, *offsets, writer->partitions_n,
                                   error);
}

int iceberg_writer_start_position(struct iceberg_writer *writer, bool at_end, struct connect_error *error) {
    struct iceberg_position *position = &writer->position;
    if (!position->topic) position->topic = xstrdup(writer->topic);
    position->topic_id = writer->topic_id;
    position->upserts = writer->table.settings->upserts;

    int64_t *offsets;
    int err = ask_edges(writer, at_end, &offsets, error);
    position->partitions.n = 0;
    for (int i = 0; i < writer->partitions_n; i++)
        vec_push(&position->partitions, reader_position_at(offsets[i], -1));
    free(offsets);
    return err;
}

/* ---- one partition ---- */

static void go_back(struct iceberg_writer *writer, int number, const struct position_check *check) {
    struct reader_position *position = &writer->position.partitions.at[number];
    char text[DIVERGENCE_TEXT_MAX];
    writer->task->task.warn(
        &writer->task->task,
        "The %s. The table keeps their rows, and reads on from offset %" PRId64
        ", so a value of _kafka_offset may occur twice.",
        divergence_describe(text, kstr_of(writer->topic), number, position->offset, check), check->offset);
    divergence_go_back(position, check);
}

/* Nothing shows which of the log's records the table has, so the user decides. */
static int follow_other_log(struct iceberg_writer *writer, int number, const struct position_check *check,
                            struct connect_error *error) {
    struct reader_position *position = &writer->position.partitions.at[number];
    enum iceberg_new_topic choice = writer->table.settings->on_new_topic;
    if (choice == NEW_TOPIC_FAIL)
        return connect_fail(error, OE_INVALID,
                            "Before offset %" PRId64
                            ", partition %d of %s has other records than the table has read, and it is "
                            "unknown how many. Set " ICEBERG_ON_NEW_TOPIC
                            "=restart to append the partition from its start, or " ICEBERG_ON_NEW_TOPIC
                            "=continue to skip them.",
                            position->offset, number, writer->topic);

    int64_t *starts, *ends = NULL;
    int err = ask_edges(writer, false, &starts, error) ?: ask_edges(writer, true, &ends, error);
    if (!err) {
        /* An unrelated log that ends before the position cannot be the old one filled again. */
        bool is_unrelated = check->verdict == POSITION_UNRELATED;
        bool restarts = choice == NEW_TOPIC_RESTART || (is_unrelated && ends[number] < position->offset);
        int64_t kept = is_unrelated ? position->offset : check->offset;
        *position = reader_position_at(restarts ? starts[number] : kept, -1);
        writer->task->task.warn(
            &writer->task->task,
            "As " ICEBERG_ON_NEW_TOPIC " asks, partition %d of %s is read from offset %" PRId64 ". %s",
            number, writer->topic, position->offset,
            restarts ? "Its log has changed, and the table may have some of those records already."
                     : "The records before that are skipped, although the table may lack some of them.");
    }
    free(starts);
    free(ends);
    return err;
}

/* ---- all ---- */

int iceberg_writer_follow_cut(struct iceberg_writer *writer, int number, const struct position_check *check,
                              struct connect_error *error) {
    /* A batch never goes backwards, or its rows could end at the position that they began at. */
    int err = iceberg_writer_commit(writer, error);
    if (err || writer->must_seek) return err; /* with another position, the task checks again */

    if (check->verdict == POSITION_UNKNOWN)
        err = follow_other_log(writer, number, check, error);
    else
        go_back(writer, number, check);
    if (err) return err;

    writer->must_seek = true;
    writer->due_ms = 0;
    return iceberg_writer_commit(writer, error);
}

int iceberg_writer_follow_copy(struct iceberg_writer *writer, struct connect_error *error) {
    int err = 0;
    for (int i = 0; !err && i < writer->partitions_n; i++) {
        struct position_check check;
        err = writer->task->check_position(writer->task, writer->topic, i, &writer->position.partitions.at[i],
                                           &check, error);
        if (err || check.verdict == POSITION_SAME) continue;

        if (check.verdict == POSITION_FORKED)
            go_back(writer, i, &check);
        else
            err = follow_other_log(writer, i, &check, error);
    }
    return err;
}
