#include "services/health/rules/trend.h"

const struct trend *trend_follow(struct look *l, const struct subject *s, int64_t value) {
    struct trend *t = look_past(l, s, sizeof *t, true);
    if (!t->n ||
        l->now.mono_ms - t->marks[t->n - 1].at_ms >= (l->values->window_ms + 3) / (TREND_MARKS - 1)) {
        if (t->n == TREND_MARKS) memmove(t->marks, t->marks + 1, sizeof *t->marks * (size_t)--t->n);
        t->marks[t->n++] = (struct mark){l->now.mono_ms, value};
    }
    return t->n == TREND_MARKS ? t : NULL;
}

/* A backlog rises and falls with each commit. So it must rise at every mark to fire, then fall to clear. */
bool trend_keeps_rising(struct look *l, const struct subject *s, const struct trend *t, int64_t value) {
    bool rises = t && value > t->marks[0].value;
    for (int i = 1; rises && i < TREND_MARKS && !look_is_firing(l, s); i++)
        rises = t->marks[i].value > t->marks[i - 1].value;
    return rises;
}
