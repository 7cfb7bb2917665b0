/* See backlog.h. A round's share is measured by the clock, not by processor time: a thread that the machine
 * has kept waiting must look for the voters' requests before it does anything else. */
#include "node/server/control/backlog.h"

#include "base/io/clock.h"

enum { ROUND_MS = 5, ROUND_REQUESTS = 256 };

void backlog_add(struct backlog *b, enum backlog_kind kind, struct mail *m) {
    if (b->closed) {
        m->deliver(m);
        return;
    }

    struct backlog_queue *q = &b->queues[kind];
    m->next = NULL;
    if (q->first)
        q->last->next = m;
    else
        q->first = m;
    q->last = m;
    b->waiting++;
}

bool backlog_is_ready(const struct backlog *b) {
    return b->only_observers ? b->queues[BACKLOG_OBSERVERS].first != NULL : b->waiting > 0;
}

static struct backlog_queue *take_turn(struct backlog *b) {
    while (!b->queues[b->turn].first) b->turn = (b->turn + 1) % BACKLOG_KINDS;
    struct backlog_queue *q = &b->queues[b->turn];
    b->turn = (b->turn + 1) % BACKLOG_KINDS;
    return q;
}

static void deliver_first(struct backlog *b, struct backlog_queue *q) {
    struct mail *m = q->first;
    q->first = m->next;
    b->waiting--;
    m->deliver(m);
}

void backlog_deliver_some(struct backlog *b) {
    if (!b->waiting) return;

    int64_t until = clock_mono_ms() + ROUND_MS;
    for (int i = 0; i < ROUND_REQUESTS && backlog_is_ready(b); i++) {
        deliver_first(b, b->only_observers ? &b->queues[BACKLOG_OBSERVERS] : take_turn(b));
        if (clock_mono_ms() >= until) break;
    }
}

void backlog_close(struct backlog *b) {
    while (b->waiting) deliver_first(b, take_turn(b));
    b->closed = true;
}
