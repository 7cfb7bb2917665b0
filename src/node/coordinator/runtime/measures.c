/* See measures.h. coordinator/runtime/ calls these functions at the steps of a request and of a load;
 * observe/endpoints/ reads the results. The recent loads have a lock; everything else is an atomic counter or
 * histogram. Without measures (m NULL) no clock is read. */
#include "node/coordinator/runtime/measures.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"

enum { WINDOW_MS = 30000 };

struct coord_measures *coord_measures_new(int timed_api) {
    struct coord_measures *m = xcalloc(1, sizeof *m);
    m->timed_api = timed_api;
    mutex_init(&m->lock);
    return m;
}

void coord_measures_free(struct coord_measures *m) {
    if (!m) return;
    mutex_destroy(&m->lock);
    free(m);
}

void coord_measures_add_to(struct coord_measures *m, int64_t now_ms, struct coord_measures_view *v) {
    for (int i = 0; i < COORD_STATES; i++) v->partitions[i] += counter_get(&m->partitions[i]);
    v->queued += atomic_load_explicit(&m->queued, memory_order_relaxed);
    histogram_add_to(&m->queue, &v->queue);
    histogram_add_to(&m->step, &v->step);
    histogram_add_to(&m->append, &v->append);
    histogram_add_to(&m->commit, &v->commit);
    histogram_add_to(&m->answer, &v->answer);

    mutex_lock(&m->lock);
    for (uint32_t i = 0; i < m->loads_n && i < COORD_LOADS; i++) {
        if (m->loads[i].at_ms + WINDOW_MS < now_ms) continue;
        v->loads++;
        v->loads_ms += m->loads[i].ms;
        if (m->loads[i].ms > v->longest_load_ms) v->longest_load_ms = m->loads[i].ms;
    }
    mutex_unlock(&m->lock);
}

void coord_measure_state(struct coord_measures *m, int from, int to) {
    if (!m) return;
    if (from >= 0) counter_add(&m->partitions[from], -1);
    if (to >= 0) counter_add(&m->partitions[to], 1);
}

void coord_measure_load(struct coord_measures *m, int64_t now_ms, int64_t ms) {
    if (!m) return;
    mutex_lock(&m->lock);
    m->loads[m->loads_n++ % COORD_LOADS] = (struct coord_load_time){now_ms, ms};
    mutex_unlock(&m->lock);
}

int64_t coord_measure_submit(struct coord_measures *m) {
    if (!m) return 0;
    atomic_fetch_add_explicit(&m->queued, 1, memory_order_relaxed);
    return clock_mono_ns();
}

int64_t coord_measure_begin(struct coord_measures *m, int64_t submitted) {
    if (!m) return 0;
    int64_t now = clock_mono_ns();
    atomic_fetch_sub_explicit(&m->queued, 1, memory_order_relaxed);
    histogram_record(&m->queue, now - submitted);
    return now;
}

void coord_measure_step(struct coord_measures *m, int64_t since) {
    if (m) histogram_record(&m->step, clock_mono_ns() - since);
}

int64_t coord_measure_now(const struct coord_measures *m) { return m ? clock_mono_ns() : 0; }

void coord_measure_since(const struct coord_measures *m, struct histogram *h, int64_t since) {
    if (m && since) histogram_record(h, clock_mono_ns() - since);
}
