/* How far a reader has come in a partition, with enough of the log's history (log_history.h) to tell later
 * whether the log still has what was read. client/fetch/divergence.h asks the cluster; this file is pure.
 *
 * Every reader acts alike on the verdict:
 *
 *   same       continue. A position below the log start is the same: that is retention
 *   forked     continue at the fork, count it, and report the offsets that no longer exist. A reader that
 *              cannot go back stops
 *   unrelated  as its settings say for a new topic. Under the same topic id, it is a fork at the log start
 *   unknown    stop, unless a setting decides
 *
 * A missing tag, epoch or record contradicts nothing, so a bare offset within the log is the same. But once
 * the logs are known to have parted, an epoch whose tag one side has lost does not count as common. A tag
 * counts as lost if the log has an earlier one, or the reader a later one. Going back further may repeat
 * records, but skips none. */
#ifndef OTTLA_KAFKA_RECORD_READER_POSITION_H
#define OTTLA_KAFKA_RECORD_READER_POSITION_H

#include "kafka/record/log_history.h"

struct record;

enum { POSITION_EPOCHS = 8, POSITION_TEXT_MAX = 512 };

/* It may be copied. All zeros is the bare offset 0. */
struct reader_position {
    int64_t offset; /* the next record to read */
    uint64_t first_tag;

    /* The last epochs before `offset`, oldest first. An epoch may have begun before the offset that is
     * known. */
    struct epoch_start epochs[POSITION_EPOCHS];
    int32_t epochs_n;

    /* One of the last records that were read. It shows some cuts where there are no tags. */
    bool has_checksum;
    uint32_t checksum;
    int64_t checksum_offset;

    /* Not stored. It was compared with the log's whole history, so a fetch need only name its last epoch. */
    bool is_checked;
};

enum position_verdict { POSITION_SAME, POSITION_FORKED, POSITION_UNRELATED, POSITION_UNKNOWN };

struct position_check {
    enum position_verdict verdict;
    /* Forked: the first offset that may name another record than was read. Unrelated: the log start. Unknown:
     * the fork may be there or earlier. Same: the position's. It is never above that. */
    int64_t offset;
    bool is_proven; /* the verdict rests on tags */
};

/* ---- making and moving one ---- */

/* epoch: of the record before the offset, as in a group's commit; -1: not known. */
struct reader_position reader_position_at(int64_t offset, int32_t epoch);
/* The position at this offset of a log with that history. */
struct reader_position reader_position_in(const struct log_history *history, int64_t offset);
/* The epoch of the record before it. Its number is -1 if that is not known. */
struct epoch_start reader_position_last_epoch(const struct reader_position *position);

/* The reader enters a batch, or takes a record, with this offset, epoch and tag. */
void reader_position_enter(struct reader_position *position, struct epoch_start at);
/* The reader has taken this record. Calling it for the last one of a batch is enough. */
void reader_position_note_record(struct reader_position *position, const struct record *record);
/* Forward, past batches that it has entered, or back. It forgets what lies at or above the offset. */
void reader_position_move(struct reader_position *position, int64_t offset);
/* The log has just been found the same: the position takes over what the history knows. */
void reader_position_confirm(struct reader_position *position, const struct log_history *history);

/* A checksum of the record's timestamp, key, value and headers. Readers store it, so it must never change. */
uint32_t reader_position_checksum(const struct record *record);

/* ---- comparing ---- */

/* The history is the log's whole one. The checksum takes no part. */
struct position_check reader_position_compare(const struct reader_position *position,
                                              const struct log_history *history);

/* ---- storing ---- */

/* Writes it as ASCII without spaces, commas, quotes or semicolons, and with a NUL. Returns the text.
 *
 *   at:OFFSET[:first:TAG][:sum:OFFSET.CHECKSUM][:EPOCH.OFFSET.TAG]...
 *
 * Tags and the checksum are hexadecimal. */
struct kstr reader_position_format(const struct reader_position *position, char text[POSITION_TEXT_MAX]);
/* Takes any text. false: it is no position, and *position is unchanged. */
bool reader_position_parse(struct reader_position *position, struct kstr text);
/* The position of a group's commit. The metadata counts if its last word is a position at this offset or
 * beyond: a restore, a failover or a tool may have moved the offset alone. */
struct reader_position reader_position_of_commit(int64_t offset, int32_t epoch, struct kstr metadata);

#endif
