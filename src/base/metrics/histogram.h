/* A histogram of durations, written by one thread, like struct counter: any thread may read, and a reader
 * adds several up. */
#ifndef OTTLA_BASE_METRICS_HISTOGRAM_H
#define OTTLA_BASE_METRICS_HISTOGRAM_H

#include "base/metrics/counter.h"

enum { HISTOGRAM_BUCKETS = 17 }; /* the last has no upper bound */

struct histogram {
    struct counter counts[HISTOGRAM_BUCKETS];
    struct counter sum_ns;
};

/* Upper bounds, ns; a time that is equal belongs to the bucket. */
extern const int64_t histogram_bounds[HISTOGRAM_BUCKETS - 1];

void histogram_record_long(struct histogram *h, int64_t ns);
/* Most times are short. */
static inline void histogram_record(struct histogram *h, int64_t ns) {
    if (ns > histogram_bounds[0]) {
        histogram_record_long(h, ns);
        return;
    }
    counter_add(&h->counts[0], 1);
    counter_add(&h->sum_ns, ns);
}
/* For a histogram that several threads write. */
void histogram_record_shared(struct histogram *h, int64_t ns);

/* Several added up. */
struct histogram_view {
    int64_t counts[HISTOGRAM_BUCKETS], count, sum_ns;
};
void histogram_add_to(const struct histogram *h, struct histogram_view *v);
/* Estimates a quantile (0 to 1) of the times that were recorded between two views, in ms, as Prometheus does:
 * as if the times in a bucket were spread evenly. NaN: there were none. */
double histogram_quantile_ms(const struct histogram_view *now, const struct histogram_view *before, double q);

#endif
