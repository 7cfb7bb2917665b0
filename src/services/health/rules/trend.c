#include "services/health/rules/trend.h"

const struct trend *trend_follow(struct evaluation *e, const struct subject *s, int64_t value) {
    struct trend *t = evaluation_state(e, s, sizeof *t, true);
    if (!t->n ||
        e->now.mono_ms - t->marks[t->n - 1].at_ms >= (e->values->window_ms + 3) / (TREND_MARKS - 1)) {
        if (t->n == TREND_MARKS) memmove(t->marks, t->marks + 1, sizeof *t->marks * (size_t)--t->n);
        t->marks[t->n++] = (struct mark){e->now.mono_ms, value};
    }
    return t->n == TREND_MARKS ? t : NULL;
}

/* A backlog rises and falls with each commit. So it must rise at every mark to fire, then fall to clear. */
bool trend_keeps_rising(struct evaluation *e, const struct subject *s, const struct trend *t, int64_t value) {
    bool rises = t && value > t->marks[0].value;
    for (int i = 1; rises && i < TREND_MARKS && !evaluation_is_firing(e, s); i++)
        rises = t->marks[i].value > t->marks[i - 1].value;
    return rises;
}
