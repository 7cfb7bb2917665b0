/* See held_elections.h. Such requests are rare, so a timer looks at them instead of each report. */
#include "node/server/control/held_elections.h"

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/server/control/control.h"

enum { HOLD_MS = 5000, POLL_MS = 20, HELD_MAX = 100 };

struct held {
    struct decision *decision;
    int64_t until_ms; /* monotonic */
};

struct held_elections {
    struct control *control;
    struct timer timer;
    VEC(struct held) waiting;
};

static bool must_wait(const struct held_elections *h, const struct held *held) {
    struct decision *d = held->decision;
    d->context.mono_ms = clock_mono_ms();
    return d->context.mono_ms < held->until_ms && control_decides(h->control) &&
           controller_expects_reports(h->control->controller, &d->context, d->in);
}

static void decide_ready(struct held_elections *h) {
    for (int i = 0; i < h->waiting.n;) {
        struct held held = h->waiting.at[i];
        if (must_wait(h, &held)) {
            i++;
        } else {
            vec_remove(&h->waiting, i);
            control_decide_now(h->control, held.decision);
        }
    }
    if (h->waiting.n) loop_timer_set(h->control->loop, &h->timer, clock_mono_ms() + POLL_MS);
}

static void on_due(struct timer *t) { decide_ready(container_of(t, struct held_elections, timer)); }

void held_elections_decide(struct held_elections *h, struct decision *d) {
    struct held held = {d, clock_mono_ms() + HOLD_MS};
    if (h->waiting.n == HELD_MAX || !must_wait(h, &held)) {
        control_decide_now(h->control, d);
        return;
    }

    vec_push(&h->waiting, held);
    if (h->waiting.n == 1) loop_timer_set(h->control->loop, &h->timer, clock_mono_ms() + POLL_MS);
}

struct held_elections *held_elections_create(struct control *c) {
    struct held_elections *h = xcalloc(1, sizeof *h);
    h->control = c;
    h->timer.on_due = on_due;
    return h;
}

void held_elections_release(struct held_elections *h) {
    ASSERT(!control_decides(h->control));
    loop_timer_cancel(h->control->loop, &h->timer);
    decide_ready(h);
}

void held_elections_destroy(struct held_elections *h) {
    ASSERT(h->waiting.n == 0);
    vec_free(&h->waiting);
    free(h);
}
