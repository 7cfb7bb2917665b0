/* The rules about consumer groups. See checks.h. */
#include "services/alerts/checks.h"
#include "services/alerts/judge.h"
#include "services/alerts/trend.h"

/* A group without members raises no alert, but it does not resolve one by losing its last member. */
static void each_reader(struct look *l,
                        void (*check)(struct look *l, const struct seen_reader *r, const struct subject *s)) {
    l->is_blind = !l->survey->has_all_groups;
    for (int i = 0; i < l->survey->readers_n; i++) {
        const struct seen_reader *r = &l->survey->readers[i];
        struct subject s = {.labels = {[LABEL_TOPIC] = r->topic, [LABEL_GROUP] = r->group}};
        if (!r->topic)
            look_blind(l, LABEL_GROUP, r->group);
        else if (l->values->all || (!r->internal && (!r->empty || look_is_firing(l, &s))))
            check(l, r, &s);
    }
}

/* guess: the cause, if the group's coordinator has not told it. */
static void found_reader(struct look *l, const struct seen_reader *r, const struct subject *s,
                         const char *what, const char *guess) {
    look_found(l, s, look_text(l, "group %.200s %s", r->group, what),
               r->empty   ? "no member reads the topic"
               : r->cause ? r->cause
                          : guess,
               NULL);
}

static void judge_age(struct look *l, const struct seen_reader *r, const struct subject *s) {
    if (r->lag_ms < 0) look_blind(l, LABEL_GROUP, r->group);
    if (r->lag_ms <= l->values->threshold * 1000) return;
    found_reader(l, r, s,
                 look_text(l, "is %s behind in %s (%s)", look_duration(l, r->lag_ms), r->topic,
                           look_count(l, r->lag, "record")),
                 "it reads more slowly than records arrive");
}

static void judge_growth(struct look *l, const struct seen_reader *r, const struct subject *s) {
    const struct trend *t = trend_follow(l, s, r->lag);
    if (r->lag < l->values->threshold || !trend_keeps_rising(l, s, t, r->lag)) return;
    found_reader(l, r, s,
                 look_text(l, "falls behind in %s: from %lld to %s in %s", r->topic,
                           (long long)t->marks[0].value, look_count(l, r->lag, "record"),
                           look_duration(l, l->now.mono_ms - t->marks[0].at_ms)),
                 "it reads more slowly than records arrive");
}

/* The time counts from the first record that arrives after the commit. A lag that never changes is no proof:
 * the last offset of a transactional topic is a marker, which many clients never commit. */
static void judge_commits(struct look *l, const struct seen_reader *r, const struct subject *s) {
    struct standstill {
        struct seen_position at;
        bool is_known, has_waited;
        int64_t since_ms;
    } *past = look_past(l, s, sizeof *past * (size_t)r->positions_n, true), *longest = NULL;
    for (int32_t i = 0; i < r->positions_n; i++) {
        const struct seen_position *now = &r->positions[i];
        struct standstill *p = &past[i];
        if (!p->is_known || p->at.partition != now->partition || p->at.committed != now->committed ||
            now->end <= now->committed)
            *p = (struct standstill){*now, true};
        else if (!p->has_waited && now->end > p->at.end)
            *p = (struct standstill){*now, true, true, l->now.mono_ms};
        if (p->has_waited && (!longest || p->since_ms < longest->since_ms)) longest = p;
    }
    if (!longest || l->now.mono_ms - longest->since_ms < l->values->window_ms) return;
    found_reader(l, r, s,
                 look_text(l, "has been stuck at offset %lld of %s:%d for %s",
                           (long long)longest->at.committed, r->topic, longest->at.partition,
                           look_duration(l, l->now.mono_ms - longest->since_ms)),
                 "records arrive, but it commits nothing: a consumer hangs, or fails on that record");
}

void check_behind(struct look *l) { each_reader(l, judge_age); }
void check_lag_growing(struct look *l) { each_reader(l, judge_growth); }
void check_stuck(struct look *l) { each_reader(l, judge_commits); }
