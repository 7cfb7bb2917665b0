/* The thread that makes `turns` even again has the loop: the one that ends its shortcut, or its successor.
 *
 * The alarm is a timerfd, because putting that off costs far less than waking a thread. It is set a little
 * later than needed, so the next shortcuts can leave it as it is. A shortcut changes `turns` and then reads
 * `alarm_ns`; the watch clears `alarm_ns` and then reads `turns`. So one of them sees the other.
 *
 * In a simulation the watch wakes at the time that it knows, and finds that the alarm was put off. */
#include "base/io/loop_watch.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/process/descriptors.h"
#include "base/io/time_slice.h"
#include "base/mem.h"

enum { STACK = 64 << 10, EVENTS = 64 };
enum { SLACK_NS = 500 * 1000, NO_THREAD_NS = 10 * 1000 * 1000, SECOND_NS = 1000000000 };

struct loop_watch {
    struct mutex lock;
    struct cond wake;
    struct thread thread;
    struct watched_loop *first;
    int epoll_fd; /* watches the alarms and stop_fd; -1: the thread waits for `wake` instead */
    int stop_fd;
    bool stopping;
};

/* With the loop's lock. 0: no alarm. */
static void set_alarm(struct watched_loop *w, int64_t at_ns) {
    atomic_store(&w->alarm_ns, at_ns);
    if (w->alarm_fd < 0) return;

    /* Relative, because clock_mono_ns may be ahead of the kernel's clock. */
    int64_t in_ns = at_ns ? at_ns - clock_mono_ns() : 0;
    if (at_ns && in_ns < 1) in_ns = 1;
    timerfd_settime(w->alarm_fd, 0, &(struct itimerspec){.it_value = {in_ns / SECOND_NS, in_ns % SECOND_NS}},
                    NULL);
}

/* ---- shortcuts ---- */

static void move_alarm(struct watched_loop *w, int64_t at_ns) {
    mutex_lock(&w->lock);
    int64_t before_ns = w->alarm_ns;
    set_alarm(w, at_ns);
    mutex_unlock(&w->lock);

    if (w->alarm_fd < 0 && at_ns && (!before_ns || at_ns < before_ns)) {
        mutex_lock(&w->watch->lock);
        cond_signal(&w->watch->wake);
        mutex_unlock(&w->watch->lock);
    }
}

void watched_loop_begin(struct watched_loop *w, int64_t limit_ns) {
    int64_t now_ns = clock_mono_ns(), deadline_ns = now_ns + limit_ns;
    ASSERT(!this_thread.shortcut);
    w->is_sparse = now_ns - w->began_ns > limit_ns + SLACK_NS;
    w->began_ns = now_ns;

    atomic_store_explicit(&w->deadline_ns, deadline_ns, memory_order_relaxed);
    this_thread.shortcut = atomic_fetch_add(&w->turns, 1) + 1;

    int64_t alarm_ns = atomic_load(&w->alarm_ns);
    if (alarm_ns < deadline_ns || alarm_ns > deadline_ns + SLACK_NS) move_alarm(w, deadline_ns + SLACK_NS);
}

bool watched_loop_end(struct watched_loop *w) {
    uint32_t turns = this_thread.shortcut;
    this_thread.shortcut = 0;
    if (!atomic_compare_exchange_strong(&w->turns, &turns, turns + 1)) return false;

    /* The next shortcut would probably come too late to put the alarm off. */
    if (w->is_sparse) move_alarm(w, 0);
    return true;
}

/* ---- successors ---- */

/* With the loop's lock, which it releases while it runs the loop. */
static void take_over_if_overdue(struct watched_loop *w) {
    uint32_t turns = w->overdue;
    w->overdue = 0;
    if (!turns || !atomic_compare_exchange_strong(&w->turns, &turns, turns + 1)) return;

    mutex_unlock(&w->lock);
    w->take_over(w);
    mutex_lock(&w->lock);
}

static void *run_successor(void *arg) {
    struct watched_loop *w = arg;
    mutex_lock(&w->lock);
    take_over_if_overdue(w);
    w->others--;
    cond_signal(&w->changed);
    mutex_unlock(&w->lock);
    return NULL;
}

void watched_loop_note_stop(struct watched_loop *w) {
    mutex_lock(&w->lock);
    w->has_stopped = true;
    cond_signal(&w->changed);
    mutex_unlock(&w->lock);
}

void watched_loop_serve_as_spare(struct watched_loop *w) {
    mutex_lock(&w->lock);
    while (!w->has_stopped || w->others) {
        w->first_is_spare = true;
        cond_wait(&w->changed, &w->lock);
        w->first_is_spare = false;
        take_over_if_overdue(w);
    }
    w->has_stopped = false;
    mutex_unlock(&w->lock);
}

/* ---- the watch ---- */

/* With the loop's lock. */
static void call_successor(struct watched_loop *w, uint32_t turns, int64_t now_ns) {
    w->overdue = turns;
    if (w->first_is_spare)
        cond_signal(&w->changed);
    else if (!thread_start_detached(w->name, w->stack, run_successor, w))
        w->others++;
    else
        set_alarm(w, now_ns + NO_THREAD_NS);
}

/* Returns when its next alarm is; 0: it has none. */
static int64_t check_loop(struct watched_loop *w) {
    mutex_lock(&w->lock);
    int64_t now_ns = clock_mono_ns();
    if (w->alarm_ns && now_ns >= w->alarm_ns) {
        atomic_store(&w->alarm_ns, 0);
        uint32_t turns = atomic_load(&w->turns);
        int64_t deadline_ns = atomic_load(&w->deadline_ns);

        if (turns & 1 && now_ns >= deadline_ns)
            call_successor(w, turns, now_ns);
        else if (turns & 1)
            set_alarm(w, deadline_ns);
    }

    int64_t alarm_ns = w->alarm_ns;
    mutex_unlock(&w->lock);
    return alarm_ns;
}

/* With the watch's lock, which it releases meanwhile. */
static void check_due_loops(struct loop_watch *w) {
    struct epoll_event events[EVENTS];

    mutex_unlock(&w->lock);
    int n = epoll_wait(w->epoll_fd, events, EVENTS, -1);
    mutex_lock(&w->lock);

    for (int i = 0; i < n; i++)
        if (events[i].data.ptr) check_loop(events[i].data.ptr);
}

/* The same in a simulation, which has no timerfd. */
static void check_all_loops(struct loop_watch *w) {
    int64_t first_ns = INT64_MAX;
    for (struct watched_loop *l = w->first; l; l = l->next) {
        int64_t due_ns = check_loop(l);
        if (due_ns && due_ns < first_ns) first_ns = due_ns;
    }
    cond_wait_until(&w->wake, &w->lock, first_ns);
}

static void *run_watch(void *arg) {
    struct loop_watch *w = arg;
    time_slice_set(TIME_SLICE_SHORT);
    mutex_lock(&w->lock);

    while (!w->stopping) {
        if (w->epoll_fd >= 0)
            check_due_loops(w);
        else
            check_all_loops(w);
    }

    mutex_unlock(&w->lock);
    return NULL;
}

/* ---- life ---- */

/* Takes the result of creating a descriptor. True: there may be one now. */
static bool must_retry(int fd) { return fd < 0 && descriptors_are_out(errno) && descriptors_wait(); }

/* l: whose alarm it is, or NULL. */
static void add_descriptor(struct loop_watch *w, int fd, struct watched_loop *l) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.ptr = l};
    int err = epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, fd, &event);
    ASSERT(err == 0);
}

void watched_loop_init(struct watched_loop *w, struct loop_watch *watch) {
    w->watch = watch;
    w->alarm_fd = -1;
    mutex_init(&w->lock);
    cond_init(&w->changed);
    if (watch->epoll_fd >= 0) {
        do w->alarm_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
        while (must_retry(w->alarm_fd));
        add_descriptor(watch, w->alarm_fd, w);
    }

    mutex_lock(&watch->lock);
    w->next = watch->first;
    watch->first = w;
    mutex_unlock(&watch->lock);
}

void watched_loop_free(struct watched_loop *w) {
    if (w->alarm_fd >= 0) close(w->alarm_fd);
    mutex_destroy(&w->lock);
    cond_destroy(&w->changed);
}

struct loop_watch *loop_watch_create(void) {
    struct loop_watch *w = xcalloc(1, sizeof *w);
    mutex_init(&w->lock);
    cond_init(&w->wake);
    w->epoll_fd = w->stop_fd = -1;
    if (simulated()) return w;

    do w->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    while (must_retry(w->epoll_fd));
    do w->stop_fd = eventfd(0, EFD_CLOEXEC);
    while (must_retry(w->stop_fd));
    add_descriptor(w, w->stop_fd, NULL);
    return w;
}

void loop_watch_start(struct loop_watch *w) {
    int err = thread_start(&w->thread, "loop-watch", STACK, run_watch, w);
    ASSERT(err == 0);
}

void loop_watch_stop(struct loop_watch *w) {
    mutex_lock(&w->lock);
    w->stopping = true;
    cond_signal(&w->wake);
    mutex_unlock(&w->lock);

    if (w->epoll_fd >= 0) eventfd_write(w->stop_fd, 1);
    thread_join(&w->thread);
}

void loop_watch_destroy(struct loop_watch *w) {
    if (w->epoll_fd >= 0) close(w->epoll_fd);
    if (w->stop_fd >= 0) close(w->stop_fd);
    mutex_destroy(&w->lock);
    cond_destroy(&w->wake);
    free(w);
}
