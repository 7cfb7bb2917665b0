/* See decisions.h. The order of the rows matters: each applies only where none above it does. */
#include "node/storage/recovery/decisions.h"

#include "base/assert.h"

#define OFFSETS_MISSING "offsets are missing before them"
enum { OTHERWISE = 0 };

/* How much of the log must be read? */
const struct recovery_row reading_rows[] = {
    {"power-cut", READ_UNFLUSHED, .with = POWER_CUT},
    /* Only the checksums had the newest epochs. */
    {"killed-without-checksums", READ_UNFLUSHED, .with = CRASHED | SUMS_LOST},
    {"killed-in-roll", READ_ROLLED, .with = CRASHED | ROLL_UNFINISHED},
    {"left-incomplete", READ_INCOMPLETE, .with = WAS_INCOMPLETE},
    {"all-writes-present", READ_TAIL, .with = OTHERWISE},
    {0}};

/* Are all segments missing? */
const struct recovery_row no_segment_rows[] = {
    /* The log start may lie within a batch, or in remote storage. Only a follower's fetch copes with both. */
    {"replica-without-segments", ADD_STAND_IN, .with = HAD_RECORDS | REPLICATED, .without = HAS_SEGMENTS,
     .loss = "all its segments are gone"},
    {"only-copy-without-segments", ADD_STAND_IN, .with = HAD_RECORDS, .without = HAS_SEGMENTS},
    {"needs-no-stand-in", KEEP_AS_FOUND, .with = OTHERWISE},
    {0}};

/* May the next segment follow what has been read? */
const struct recovery_row next_segment_rows[] = {
    {"overlap", CUT_SEGMENTS, .with = NEXT_OVERLAPS, .cut = "their offsets overlap with those before them"},
    /* A log makes its checksums durable before its first gap, so compaction has not made this one. */
    {"gap-in-new-log", KEEP_AS_FOUND,
     .with = NEXT_AFTER_GAP | NEXT_WAS_REACHED | NEW_IN_JOURNAL | COMPACTED | REPLICATED,
     .without = NEXT_WAS_CLEANED | SUMS_LOST, .loss = "its checksums and some of its records are gone"},
    /* In these two, whatever is missing before it is damage. */
    {"written-in-order", KEEP_AS_FOUND, .with = IN_ORDER},
    {"known-to-be-written", KEEP_AS_FOUND, .with = NEXT_WAS_REACHED},
    {"after-torn-batch", CUT_SEGMENTS, .with = PREVIOUS_TORN, .cut = "they come after a torn batch"},
    {"contiguous", KEEP_AS_FOUND, .without = NEXT_AFTER_GAP},
    /* A cleaned part is durable and has gaps, even if the log is not compacted any more. */
    {"gap-in-cleaned-part", KEEP_AS_FOUND, .with = NEXT_WAS_CLEANED},
    /* If a segment was removed, the later ones may be the only copies. */
    {"gap-of-known-loss", KEEP_AS_FOUND, .with = LACKS_FILES},
    {"gap-in-plain-log", CUT_SEGMENTS, .without = COMPACTED | KEEPS_GAPS, .cut = OFFSETS_MISSING},
    {"gap-against-checksums", CUT_SEGMENTS, .with = PREVIOUS_SUMMED | PREVIOUS_SHORT, .cut = OFFSETS_MISSING},
    {"gap-in-checksums", KEEP_AS_FOUND, .with = PREVIOUS_SUMMED},
    {"gap-in-plain-tail", CUT_SEGMENTS, .with = NEXT_IS_PLAIN, .cut = OFFSETS_MISSING},
    /* This gap may be a usual one, or what the power cut has just taken: then the other replicas have it. */
    {"gap-in-doubt", KEEP_AS_FOUND, .with = REPLICATED | POWER_CUT, .without = WRITES_KEPT,
     .loss = "a power cut may have left a gap"},
    {"usual-gap", KEEP_AS_FOUND, .with = OTHERWISE},
    {0}};

/* Does the log reach its start? */
const struct recovery_row log_end_rows[] = {
    {"empty", RESET_TO_EMPTY, .without = HAS_SEGMENTS},
    {"only-deleted-records", RESET_TO_EMPTY, .with = ENDS_BELOW_START | POWER_CUT},
    /* Every write is there, so the checkpoint is wrong. Followers would delete their records, too. */
    {"start-beyond-end", RESET_START, .with = ENDS_BELOW_START},
    {"reaches-start", KEEP_AS_FOUND, .with = OTHERWISE},
    {0}};

/* Does the first segment have the log start? */
const struct recovery_row log_start_rows[] = {
    {"has-start", KEEP_AS_FOUND, .without = BEGINS_ABOVE_START},
    /* Its leader corrects a start that is too low. */
    {"start-is-remote", RAISE_LOCAL_START, .with = TIERED},
    {"start-unproven", RAISE_START, .with = SUMS_LOST | REPLICATED,
     .loss = "its checksums and its first segments are gone"},
    /* Before a log's first flush, only the journal knows where it began. */
    {"journaled-start-missing", RAISE_START, .with = NEW_IN_JOURNAL, .without = SUMS_LOST | HAS_DELETIONS,
     .loss = "its first segment is gone"},
    {"start-deleted", RAISE_START, .with = OTHERWISE},
    {0}};

/* Everything has been read. Can the log do without its checksums, if they are lost? */
const struct recovery_row proof_rows[] = {
    /* Only the agreement of Kafka's file with the batches could have proved the epochs. */
    {"epochs-unprovable", KEEP_AS_FOUND, .with = EPOCHS_UNPROVEN | EPOCHS_WRONG | REPLICATED,
     .loss = "its checksums and its leader epochs are damaged"},
    /* It may be an older copy of the whole folder. The others may have dropped tombstones that it needs. */
    {"maybe-older-copy", KEEP_AS_FOUND, .with = SUMS_LOST | IS_INCOMPLETE | COMPACTED,
     .without = WAS_INCOMPLETE, .loss = "its checksums and its last records are gone"},
    {"indexes-unproven", DISTRUST_FILES, .with = SUMS_DAMAGED | HAS_TOPIC_DATA},
    {"needs-no-proof", KEEP_AS_FOUND, .with = OTHERWISE},
    {0}};

const struct recovery_row *recovery_find_row(const struct recovery_row *rows, uint32_t facts) {
    while ((facts & rows->with) != rows->with || (facts & rows->without)) rows++;
    ASSERT(rows->name);
    return rows;
}
