/* Where did a log end at a given time? Only the timestamps of its batches can tell, and those come from many
 * clocks. Cutting before the first late batch would let one fast clock drop all that follows. Cutting after
 * the last early one would let one slow clock keep the very mistake that is to be undone.
 *
 * So each batch votes, and the cut is where the fewest disagree; among equals, the earliest. Votes have three
 * ranks, and a lower rank only breaks ties. Pure. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_TIME_CUT_H
#define OTTLA_CLIENT_BACKUP_RESTORE_TIME_CUT_H

#include <stdbool.h>
#include <stdint.h>

enum clock_rank {
    CLOCK_OF_BROKER,   /* a transaction marker, or LogAppendTime */
    CLOCK_OF_PRODUCER, /* a time at which the batch may have been written */
    CLOCK_WRONG,       /* a time at which it cannot have been */
    CLOCK_RANKS,
};

struct cut_question {
    int64_t until_ms;
    int64_t earliest_ms, latest_ms; /* all batches were written between these two */
    bool is_compacted;              /* other logs have gaps only where no record ever was */
};

struct cut_votes {
    int64_t margin[CLOCK_RANKS]; /* batches with a time up to until_ms, minus those with a later one */
    int64_t early, late;         /* the records in these two kinds of batches */
    int64_t largest;             /* the size of the largest batch */
};

/* Consecutive batches of a log, and their best cut. */
struct time_cut {
    int64_t from, end; /* the offsets that they cover; equal: there is no batch */
    int64_t at;        /* the batches below this offset are kept */
    struct cut_votes all, kept;
    /* The timestamps of the first batch, and of those on both sides of the cut, if there are such batches. */
    int64_t first_ms, last_kept_ms, first_left_ms;
    int64_t gap; /* the earliest cut that lacks a compacted record, or may lack one; INT64_MAX: none does */
};

/* No batch yet, at this offset. */
struct time_cut time_cut_empty(int64_t from);
/* Adds the batch that comes next. Only its header is read. */
void time_cut_add(struct time_cut *cut, const struct cut_question *question, const uint8_t *batch);
/* Adds the batches of `next`, which begins where `cut` ends. */
void time_cut_join(struct time_cut *cut, const struct time_cut *next);

/* Has compaction removed a record from before the cut, or may it have? */
static inline bool time_cut_has_gap(const struct time_cut *cut) { return cut->gap <= cut->at; }

#endif
