/* One thread with a loop; a waiter reaches it as mail. */
#include "base/io/waiting.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/mem.h"

struct waiting {
    struct thread thread;
    struct loop *loop;
    struct waiter *first; /* the loop's */
    struct mail last;
    struct mutex lock; /* with is_closed no mail is posted any more */
    bool is_closed;
};

struct watched {
    struct loop_fd socket; /* first */
    struct waiter *waiter;
};

static void end_wait(struct waiter *one, bool at_end) {
    struct loop *l = one->all->loop;
    loop_timer_cancel(l, &one->timer);
    for (int i = 0; i < one->watched_n; i++) loop_remove(l, &one->watched[i].socket);
    free(one->watched);
    *one->link = one->next;
    if (one->next) one->next->link = one->link;
    one->due(one, at_end);
}

static void on_readable(struct loop_fd *f, uint32_t events) {
    end_wait(((struct watched *)f)->waiter, false);
}

static void on_time(struct timer *t) { end_wait(container_of(t, struct waiter, timer), false); }

/* If a socket cannot be watched, the time still ends the wait. */
static void on_added(struct mail *m) {
    struct waiter *one = container_of(m, struct waiter, mail);
    struct waiting *w = one->all;
    int n = 0;
    one->link = &w->first;
    one->next = w->first;
    if (one->next) one->next->link = &one->next;
    w->first = one;
    while (n < one->watched_n && !loop_add(w->loop, &one->watched[n].socket, LOOP_READ)) n++;
    one->watched_n = n;
    loop_timer_set(w->loop, &one->timer, one->until_ms);
}

bool waiting_add(struct waiting *w, struct waiter *one, const struct wait *what) {
    *one = (struct waiter){.due = one->due,
                           .all = w,
                           .mail.deliver = on_added,
                           .timer.on_due = on_time,
                           .until_ms = clock_mono_ms() + what->ms,
                           .watched = what->fds_n ? xcalloc((size_t)what->fds_n, sizeof *one->watched) : NULL,
                           .watched_n = what->fds_n};
    for (int i = 0; i < what->fds_n; i++)
        one->watched[i] = (struct watched){{on_readable, what->fds[i]}, one};
    mutex_lock(&w->lock);
    bool is_open = !w->is_closed;
    if (is_open) loop_post(w->loop, &one->mail);
    mutex_unlock(&w->lock);
    if (!is_open) free(one->watched);
    return is_open;
}

static void *run(void *loop) {
    loop_run(loop);
    return NULL;
}

struct waiting *waiting_create(void) {
    struct waiting *w = xcalloc(1, sizeof *w);
    mutex_init(&w->lock);
    w->loop = loop_create();
    if (!thread_start(&w->thread, "web-waiting", 0, run, w->loop)) return w;
    waiting_free(w);
    return NULL;
}

static void on_last(struct mail *m) {
    struct waiting *w = container_of(m, struct waiting, last);
    while (w->first) end_wait(w->first, true);
    loop_stop(w->loop);
}

void waiting_close(struct waiting *w) {
    if (!w) return;
    mutex_lock(&w->lock);
    w->is_closed = true;
    mutex_unlock(&w->lock);
    w->last.deliver = on_last;
    loop_post(w->loop, &w->last);
    thread_join(&w->thread);
}

void waiting_free(struct waiting *w) {
    if (!w) return;
    loop_destroy(w->loop);
    mutex_destroy(&w->lock);
    free(w);
}
