/* What a coordinator measures for /metrics: the states of its partitions, how long requests wait and take,
 * and how long loads take. The coordinator's thread writes, any thread reads. Source:
 * CoordinatorRuntimeMetrics. */
#ifndef OTTLA_NODE_COORDINATOR_RUNTIME_MEASURES_H
#define OTTLA_NODE_COORDINATOR_RUNTIME_MEASURES_H

#include <stdint.h>

#include "base/io/thread.h"
#include "base/metrics/counter.h"
#include "base/metrics/histogram.h"

enum { COORD_STATES = 3, COORD_LOADS = 64, COORD_NO_API = -2 };

struct coord_load_time {
    int64_t at_ms, ms; /* monotonic time at which it ended; its duration */
};

struct coord_measures {
    struct counter partitions[COORD_STATES]; /* by enum coord_state */
    _Atomic int64_t queued;                  /* requests whose step has not begun */
    struct histogram queue;                  /* from coord_submit to the step */
    struct histogram step;                   /* the step, including its append */
    struct histogram append;                 /* the append of one batch */
    /* from the append to the commit, for requests that had to wait */
    struct histogram commit;
    struct histogram answer; /* from coord_submit to the answer, for timed_api */
    int timed_api;
    struct mutex lock; /* guards the load times */
    struct coord_load_time loads[COORD_LOADS];
    uint32_t loads_n; /* in total; the last COORD_LOADS are kept */
};

/* timed_api: see `answer`; COORD_NO_API: none. */
struct coord_measures *coord_measures_new(int timed_api);
void coord_measures_free(struct coord_measures *m); /* NULL: nothing */

/* The measures of several threads, added up. */
struct coord_measures_view {
    int64_t partitions[COORD_STATES], queued;
    struct histogram_view queue, step, append, commit, answer;
    int64_t loads, loads_ms, longest_load_ms; /* over the last 30 seconds */
};
void coord_measures_add_to(struct coord_measures *m, int64_t now_ms, struct coord_measures_view *v);

/* For the runtime. Without measures (NULL) nothing is done. A partition changes from one state to another;
 * -1: none. */
void coord_measure_state(struct coord_measures *m, int from, int to);
void coord_measure_load(struct coord_measures *m, int64_t now_ms, int64_t ms);
/* A request is submitted; its step begins; that has ended. Time stamps are in ns, and 0 without measures. */
int64_t coord_measure_submit(struct coord_measures *m);
int64_t coord_measure_begin(struct coord_measures *m, int64_t submitted);
void coord_measure_step(struct coord_measures *m, int64_t since);
/* Returns the time now, and adds the time since then to a histogram of m. */
int64_t coord_measure_now(const struct coord_measures *m);
void coord_measure_since(const struct coord_measures *m, struct histogram *h, int64_t since);

#endif
