/* Turns a mirror's lag into time, without trusting the timestamps of records. It remembers when the source's
 * high watermark was seen at a few offsets. Once the mirror has reached one of them, it has all that the
 * source had at that time. The lag may be overstated by about an eighth, and is never understated. Pure. */
#ifndef OTTLA_NODE_SERVER_LINKS_COPY_LAG_CLOCK_H
#define OTTLA_NODE_SERVER_LINKS_COPY_LAG_CLOCK_H

#include <stdint.h>

enum { LAG_MARKS = 16 };

struct lag_clock {
    int64_t complete_ms; /* the mirror has all that the source had then; -1: not known */
    int marks_n;
    struct lag_mark {
        int64_t source_end, seen_ms;
    } marks[LAG_MARKS]; /* that the mirror has not reached; oldest first */
};

/* The source's high watermark is seen at source_end, while the mirror ends at `end`. */
void lag_clock_note(struct lag_clock *clock, int64_t end, int64_t source_end, int64_t now_ms);

#endif
