/* Remembers when a growing offset, such as a high watermark, passed each of its values. This shows how long a
 * record has waited by this node's own clock, whatever timestamp its producer gave it.
 *
 * The past is kept as a few spans, which get wider with their age; within a span, times are interpolated. The
 * spans are only in memory, so older offsets count as passed when the recording began. Times are those of
 * offset_times_now. The owner's lock protects it. */
#ifndef OTTLA_NODE_REPLICA_OFFSET_TIMES_H
#define OTTLA_NODE_REPLICA_OFFSET_TIMES_H

#include <stdint.h>

#include "base/vec.h"

/* A span ends where the next one begins. */
struct offset_span {
    int64_t first_offset;
    int64_t first_ms, last_ms; /* when its first and its last offset were passed */
};

struct offset_times {
    VEC_OF(struct offset_span); /* the oldest first */
    int64_t end;                /* after the last offset that was passed */
    int64_t began_ms;
};

/* Monotonic ms, which tests can move forward (base/io/ahead.h). */
int64_t offset_times_now(void);

/* Forgets the spans: all offsets before `end` count as passed at began_ms. */
void offset_times_begin(struct offset_times *t, int64_t end, int64_t began_ms);
void offset_times_free(struct offset_times *t);
/* The offsets before `end` have been passed. Those that were passed before keep their times. */
void offset_times_advance(struct offset_times *t, int64_t end, int64_t now_ms);
/* The offsets from `end` on will be passed again, as after a log's truncation. */
void offset_times_truncate(struct offset_times *t, int64_t end);

/* When the offset was passed. The first function returns an estimate, the second a time that is certainly not
 * too early. */
int64_t offset_times_when(const struct offset_times *t, int64_t offset);
int64_t offset_times_latest(const struct offset_times *t, int64_t offset);
/* Estimates what `end` was at that time. Returns the present `end` only if nothing has been passed since. */
int64_t offset_times_end_at(const struct offset_times *t, int64_t ms);
/* The lowest offset that was certainly passed after that time, or else `end`. */
int64_t offset_times_first_after(const struct offset_times *t, int64_t ms);

#endif
