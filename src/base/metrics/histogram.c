#include "base/metrics/histogram.h"

#include <math.h>

#define MS 1000000LL

const int64_t histogram_bounds[HISTOGRAM_BUCKETS - 1] = {
    MS / 50, MS / 20, MS / 10, MS / 4,   MS / 2,   MS,        5 * MS / 2, 5 * MS,
    10 * MS, 25 * MS, 50 * MS, 100 * MS, 250 * MS, 1000 * MS, 5000 * MS,  30000 * MS};

/* By the highest bit of a time: the first bucket that it may belong to; that, or one of the next two, is it.
 */
static const uint8_t first_by_bits[] = {
    [15] = 1,  [16] = 2,  [17] = 3,  [18] = 4,  [19] = 5,  [20] = 6,  [21] = 6,
    [22] = 7,  [23] = 8,  [24] = 9,  [25] = 10, [26] = 11, [27] = 12, [28] = 13,
    [29] = 13, [30] = 14, [31] = 14, [32] = 14, [33] = 15, [34] = 15, [35] = 16};
enum { BITS = sizeof first_by_bits / sizeof *first_by_bits };

static int bucket_of(int64_t ns) {
    int bits = ns > 0 ? 63 - __builtin_clzll((unsigned long long)ns) : 0;
    int i = first_by_bits[bits < BITS ? bits : BITS - 1];
    while (i < HISTOGRAM_BUCKETS - 1 && ns > histogram_bounds[i]) i++;
    return i;
}

void histogram_record_long(struct histogram *h, int64_t ns) {
    counter_add(&h->counts[bucket_of(ns)], 1);
    counter_add(&h->sum_ns, ns);
}

void histogram_record_shared(struct histogram *h, int64_t ns) {
    atomic_fetch_add_explicit(&h->counts[bucket_of(ns)].v, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum_ns.v, ns, memory_order_relaxed);
}

void histogram_add_to(const struct histogram *h, struct histogram_view *v) {
    for (int i = 0; i < HISTOGRAM_BUCKETS; i++) {
        int64_t n = counter_get(&h->counts[i]);
        v->counts[i] += n;
        v->count += n;
    }
    v->sum_ns += counter_get(&h->sum_ns);
}

double histogram_quantile_ms(const struct histogram_view *now, const struct histogram_view *before,
                             double q) {
    double rank = q * (double)(now->count - before->count);
    if (rank <= 0) return NAN;
    for (int i = 0; i < HISTOGRAM_BUCKETS - 1; i++) {
        double here = (double)(now->counts[i] - before->counts[i]);
        double low = i ? (double)histogram_bounds[i - 1] : 0;
        if (rank <= here) return (low + ((double)histogram_bounds[i] - low) * rank / here) / 1e6;
        rank -= here;
    }
    return (double)histogram_bounds[HISTOGRAM_BUCKETS - 2] / 1e6;
}
