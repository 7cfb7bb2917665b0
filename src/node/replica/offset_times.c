/* Invariant: the spans are in the order of their offsets and of their times, and none is empty. */
#include "node/replica/offset_times.h"

#include "base/io/ahead.h"
#include "base/io/clock.h"

enum {
    SPANS_MAX = 32,
    NEWEST_SPAN_MS = 250, /* a busy partition begins a span this often */
    YOUNG_MS = 10000,     /* spans up to this age are about equally wide */
};

int64_t offset_times_now(void) { return clock_mono_ms() + clock_ahead_ms(); }

void offset_times_begin(struct offset_times *t, int64_t end, int64_t began_ms) {
    t->n = 0;
    t->end = end;
    t->began_ms = began_ms;
}

void offset_times_free(struct offset_times *t) { vec_free(t); }

/* Joins the two neighbours that are narrowest for their age. So a long pause stays between two spans. */
static void merge_spans(struct offset_times *t, int64_t now_ms) {
    int best = 0;
    double least = 0;

    for (int i = 0; i + 1 < t->n; i++) {
        int64_t last_ms = t->at[i + 1].last_ms;
        double width = (double)(last_ms - t->at[i].first_ms) / (double)(now_ms - last_ms + YOUNG_MS);
        if (i && width >= least) continue;
        best = i;
        least = width;
    }

    t->at[best].last_ms = t->at[best + 1].last_ms;
    vec_remove(t, best + 1);
}

void offset_times_advance(struct offset_times *t, int64_t end, int64_t now_ms) {
    if (end <= t->end) return;

    if (t->n && now_ms - t->at[t->n - 1].first_ms < NEWEST_SPAN_MS) {
        t->at[t->n - 1].last_ms = now_ms;
    } else {
        if (t->n == SPANS_MAX) merge_spans(t, now_ms);
        vec_push(t, ((struct offset_span){t->end, now_ms, now_ms}));
    }
    t->end = end;
}

void offset_times_truncate(struct offset_times *t, int64_t end) {
    if (end >= t->end) return;

    while (t->n && t->at[t->n - 1].first_offset >= end) t->n--;
    t->end = end;
}

static int64_t last_offset(const struct offset_times *t, const struct offset_span *span) {
    int64_t end = span + 1 < t->at + t->n ? span[1].first_offset : t->end;
    ASSERT(end > span->first_offset);
    return end - 1;
}

/* NULL: the offset is older than all spans. */
static const struct offset_span *find_span(const struct offset_times *t, int64_t offset) {
    int begun = t->n;
    while (begun && t->at[begun - 1].first_offset > offset) begun--;
    return begun ? &t->at[begun - 1] : NULL;
}

int64_t offset_times_when(const struct offset_times *t, int64_t offset) {
    const struct offset_span *span = find_span(t, offset);
    if (!span) return t->began_ms;

    int64_t last = last_offset(t, span);
    if (offset >= last) return span->last_ms;
    double share = (double)(offset - span->first_offset) / (double)(last - span->first_offset);
    return span->first_ms + (int64_t)(share * (double)(span->last_ms - span->first_ms));
}

int64_t offset_times_latest(const struct offset_times *t, int64_t offset) {
    const struct offset_span *span = find_span(t, offset);
    return span ? span->last_ms : t->began_ms;
}

int64_t offset_times_end_at(const struct offset_times *t, int64_t ms) {
    for (int i = 0; i < t->n; i++) {
        const struct offset_span *span = &t->at[i];
        if (ms < span->first_ms) return span->first_offset;
        if (ms >= span->last_ms) continue;

        double share = (double)(ms - span->first_ms) / (double)(span->last_ms - span->first_ms);
        int64_t last = last_offset(t, span);
        return last - (int64_t)((1 - share) * (double)(last - span->first_offset));
    }
    return t->end;
}

int64_t offset_times_first_after(const struct offset_times *t, int64_t ms) {
    for (int i = 0; i < t->n; i++)
        if (ms < t->at[i].first_ms) return t->at[i].first_offset;
    return t->end;
}
