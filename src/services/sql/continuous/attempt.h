/* One try of a step, as the files that take it share it. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_ATTEMPT_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_ATTEMPT_H

#include "services/sql/continuous/stream.h"

/* The times of the records that a step has read in one partition. */
struct sql_arrivals {
    int64_t earliest_us; /* the earliest among the records that are not late; INT64_MAX: there are none */
    int64_t slowest_us;  /* the earliest of those that windows should wait for; likewise */
    int64_t newest_us;   /* not counting those from the future; INT64_MIN: there are none */
};

struct sql_attempt {
    struct sql_stream *stream;
    struct sql_output *output;
    struct sql_step step;
    const struct sql_table *table;
    int owned;       /* partitions */
    int64_t largest; /* the most that a partition has had of its share */
    bool is_replay;  /* it reads only records that have been counted before */
    bool has_more, is_held_back;
    bool has_changed_panes; /* so the first pass cannot be undone */

    /* By partition. */
    struct sql_offset_range *ranges; /* for the engine */
    struct sql_arrivals *arrivals;
};

/* ---- stream.c ---- */

/* Compiles the step for the attempt's ranges, and gets the output's engine. */
int sql_attempt_compile(struct sql_attempt *attempt, struct sql_engine **engine, struct sql_error *error);

/* ---- watermark.c ---- */

/* Adds a record to the panes of its partition, and counts it if it is late. */
void sql_attempt_note_time(struct sql_attempt *attempt, int32_t partition, int64_t offset, int64_t us);
/* After the first pass: the time before which all records count as arrived. */
int64_t sql_attempt_find_watermark(struct sql_attempt *attempt);
/* Sets the windows that the step computes. */
void sql_attempt_choose_windows(struct sql_attempt *attempt);
bool sql_stream_would_close(struct sql_stream *stream, int64_t watermark_us);
void sql_stream_close_windows(struct sql_stream *stream, int64_t until_us);

static inline bool sql_has_no_windows(struct sql_streaming windows) {
    return windows.from_us >= windows.to_us;
}

/* ---- retention.c; only with windows ---- */

/* Before the first pass: begins a replay in each partition that has lost records of its windows. */
void sql_attempt_note_deletions(struct sql_attempt *attempt);
/* After a step: brings each place's `held` up to date, and reports the records that are gone. */
void sql_stream_count_held(struct sql_stream *stream);
/* After a step has failed: have records that it needed been deleted since it began? */
bool sql_attempt_was_overtaken(const struct sql_attempt *attempt);

/* ---- field_times.c ---- */

/* For windows on a field: notes the time of each record in the attempt's ranges, or after an error of
 * none. */
int sql_attempt_note_field_times(struct sql_attempt *attempt, struct sql_error *error);

/* ---- misfits.c ---- */

/* After the engine has scanned the stream. */
int sql_attempt_count_misfits(struct sql_attempt *attempt, struct sql_error *error);

#endif
