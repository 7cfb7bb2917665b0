/* Offsets come from clients, and times from replayed records. Negative ones are stored as 0, so that no
 * difference overflows. */
#include "node/coordinator/group/offsets/commit_trail.h"

#include <string.h>

#include "kafka/diagnosis/cause.h"

enum { CIRCLE_REWINDS = 3, REGULAR_ADVANCES = 2 };

static struct commit_point clamp(struct commit_point p) {
    return (struct commit_point){p.offset < 0 ? 0 : p.offset, p.ms < 0 ? 0 : p.ms};
}

struct commit_trail commit_trail_begin(struct commit_point first) {
    struct commit_trail t = {.first = clamp(first)};
    for (int i = 0; i < TRAIL_POINTS; i++) t.recent[i] = t.first;
    return t;
}

void commit_trail_move(struct commit_trail *t, int64_t from, struct commit_point to,
                       int64_t stall_threshold_ms) {
    to = clamp(to);
    if (to.offset >= from) {
        if (t->advances < REGULAR_ADVANCES) t->advances++;
        if (to.ms - t->recent[0].ms < stall_threshold_ms / 2) return;
        memmove(t->recent + 1, t->recent, (TRAIL_POINTS - 1) * sizeof *t->recent);
        t->recent[0] = to;
        return;
    }

    bool is_same_series = to.offset < t->first_rewind.offset &&
                          to.ms - t->last_rewind_ms < RECENT_THRESHOLDS * stall_threshold_ms;
    if (!is_same_series) {
        t->first_rewind = (struct commit_point){from, to.ms};
        t->rewinds = 0;
    }
    if (t->rewinds < INT32_MAX) t->rewinds++;
    t->last_rewind_ms = to.ms;
    for (int i = 0; i < TRAIL_POINTS; i++) t->recent[i] = to;
}

int64_t commit_trail_moved_since(const struct commit_trail *t, struct commit_point last, int64_t ms) {
    last = clamp(last);
    struct commit_point newer = last;

    for (int i = 0; i < TRAIL_POINTS && ms < newer.ms; i++) {
        struct commit_point older = t->recent[i];
        if (older.ms < ms && newer.offset - older.offset < INT64_MAX / 2) {
            double share = (double)(newer.ms - ms) / (double)(newer.ms - older.ms);
            return last.offset - newer.offset + (int64_t)(share * (double)(newer.offset - older.offset));
        }
        newer = older;
    }
    return last.offset - newer.offset;
}

bool commit_trail_is_regular(const struct commit_trail *t, int64_t stall_threshold_ms) {
    int64_t gap_ms = t->recent[0].ms - t->recent[1].ms;
    return t->advances == REGULAR_ADVANCES && gap_ms > 0 && gap_ms < stall_threshold_ms;
}

int32_t commit_trail_circles(const struct commit_trail *t, int64_t now_ms, int64_t stall_threshold_ms) {
    if (t->rewinds < CIRCLE_REWINDS) return 0;

    /* It has ended once the next rewind is overdue. */
    int64_t round_ms = (t->last_rewind_ms - t->first_rewind.ms) / (t->rewinds - 1);
    return now_ms - t->last_rewind_ms < round_ms + stall_threshold_ms / 2 ? t->rewinds : 0;
}
