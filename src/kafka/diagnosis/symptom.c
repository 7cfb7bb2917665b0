#include "kafka/diagnosis/symptom.h"

#include <string.h>

#include "base/assert.h"

enum {
    STEP_MS = 1000,
    OTHER_LASTS_MS = 15000, /* longer than it takes to replace a broker that has died */
    OTHER_PAUSE_MS = 6000,
    RESTART_PAUSE_MS = 35000,
    JITTER_MS = 2000,
    RECENT_PAUSES = 10,
};

/* Among the last `count` pauses. */
static int64_t longest_pause(const struct streak *streak, int count) {
    int64_t longest = 0;
    for (int i = streak->n - 1; i > 0 && i >= streak->n - count; i--) {
        int64_t pause = streak->times[i] - streak->times[i - 1];
        if (pause > longest) longest = pause;
    }
    return longest;
}

static bool allows_long_pauses(const struct streak *streak) {
    return streak->kind == SYMPTOM_REFUSED || streak->kind == SYMPTOM_STALLED;
}

static bool is_long_enough(const struct streak *streak) {
    int64_t length = streak->last_ms - streak->first_ms;
    if (!allows_long_pauses(streak)) return length >= OTHER_LASTS_MS;
    return length - longest_pause(streak, STREAK_TIMES) >= STREAK_LASTS_MS;
}

bool streak_is_over(const struct streak *streak, int64_t now_ms) {
    int64_t pause = now_ms - streak->last_ms;
    if (!streak->n || pause > STREAK_PAUSE_MAX_MS) return true;
    if (!allows_long_pauses(streak)) return pause > OTHER_PAUSE_MS;

    /* A short streak does not show yet how often its client tries. */
    if (pause <= JITTER_MS || !is_long_enough(streak)) return false;

    int64_t recent = longest_pause(streak, RECENT_PAUSES);
    return pause > 2 * recent + JITTER_MS && (recent <= OTHER_PAUSE_MS || pause > RESTART_PAUSE_MS);
}

bool streak_lasts(const struct streak *streak, int64_t now_ms) {
    return is_long_enough(streak) && !streak_is_over(streak, now_ms);
}

bool streak_add(struct streak *streak, int64_t from_ms, int64_t to_ms) {
    ASSERT(from_ms <= to_ms);
    bool begins = streak_is_over(streak, from_ms);
    if (begins) *streak = (struct streak){.kind = streak->kind, .first_ms = from_ms, .last_ms = to_ms};

    if (from_ms < streak->first_ms) streak->first_ms = from_ms;
    if (to_ms > streak->last_ms) streak->last_ms = to_ms;
    if (streak->n && to_ms - streak->times[streak->n - 1] < STEP_MS) return begins;

    if (streak->n == STREAK_TIMES) {
        streak->n--;
        memmove(streak->times, streak->times + 1, (size_t)streak->n * sizeof *streak->times);
    }
    streak->times[streak->n++] = to_ms;
    return begins;
}
