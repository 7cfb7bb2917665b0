#include "node/server/links/copy/lag_clock.h"

#include <string.h>

void lag_clock_note(struct lag_clock *clock, int64_t end, int64_t source_end, int64_t now_ms) {
    if (end >= source_end) {
        clock->complete_ms = now_ms;
        clock->marks_n = 0;
        return;
    }

    int reached = 0;
    while (reached < clock->marks_n && clock->marks[reached].source_end <= end)
        clock->complete_ms = clock->marks[reached++].seen_ms;
    clock->marks_n -= reached;
    memmove(clock->marks, clock->marks + reached, (size_t)clock->marks_n * sizeof *clock->marks);

    /* The longer the lag, the further apart the marks. */
    if (clock->marks_n) {
        int64_t span_ms = now_ms - clock->marks[0].seen_ms;
        if (now_ms - clock->marks[clock->marks_n - 1].seen_ms <= span_ms / 8) return;
    }
    if (clock->marks_n == LAG_MARKS) {
        clock->marks_n /= 2;
        for (int i = 1; i < clock->marks_n; i++) clock->marks[i] = clock->marks[2 * i];
    }
    clock->marks[clock->marks_n++] = (struct lag_mark){source_end, now_ms};
}
