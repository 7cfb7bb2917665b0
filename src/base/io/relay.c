/* `turns` grows by one with each leave and each return, so it is odd while the loop is left. The thread that
 * makes it even again has the loop, or has freed it for another. A thread that returns and finds `turns`
 * changed has lost the loop.
 *
 * A leave sets the alarm to twice the relay's grace period, unless that was done within that period. So a
 * loop that is left when its alarm is due has been left for at least that long. A leave changes `turns` and
 * then reads `renew_ns`; the watch clears `renew_ns` and then reads `turns`. So one of them sees the other.
 *
 * A short grace period costs a quiet loop a system call and a wake-up for each request. So it is short only
 * for a while after a stall: a disk that has made one write to the page cache wait will do so again. Only a
 * thread that has left the loop can stall. A loop that is merely busy, or has lost its processor to the
 * client that it has just answered, gains nothing from the alarm.
 *
 * The alarm is a timerfd: putting it off costs far less than waking a thread. In a simulation the watch
 * wakes at the time that it knows, and finds that the alarm was put off.
 *
 * In a simulation a loop is sometimes taken as soon as it is left. */
#include "base/io/relay.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/process/descriptors.h"
#include "base/io/sim/sim_host.h"
#include "base/io/time_slice.h"
#include "base/mem.h"

enum { STACK = 64 << 10, SIM_TAKEN = 16, EVENTS = 64 };
enum { GRACE_NS = 10000000, SHORT_GRACE_NS = 500000, STALL_NS = 1000000, SECOND_NS = 1000000000 };

struct relay_watch {
    struct mutex lock;
    struct cond wake;
    struct thread thread;
    struct relay *first;
    int epoll_fd; /* watches the alarms and stop_fd; -1: the thread waits for `wake` instead */
    int stop_fd;
    bool stopping;
};

/* Takes the result of creating a descriptor. True: there may be one now. */
static bool must_retry(int fd) { return fd < 0 && descriptors_are_out(errno) && descriptors_wait(); }

/* r: whose alarm it is, or NULL. */
static void add_descriptor(struct relay_watch *w, int fd, struct relay *r) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.ptr = r};
    int err = epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, fd, &event);
    ASSERT(err == 0);
}

void relay_init(struct relay *r, const struct relay_ops *ops, struct relay_watch *watch) {
    *r = (struct relay){.watch = watch, .alarm_fd = -1, .alarm_ns = INT64_MAX, .ops = *ops};
    if (watch->epoll_fd >= 0) {
        do r->alarm_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
        while (must_retry(r->alarm_fd));
        add_descriptor(watch, r->alarm_fd, r);
    }

    mutex_init(&r->lock);
    cond_init(&r->changed);
    cond_init(&r->needed);
    mutex_lock(&watch->lock);
    r->next = watch->first;
    watch->first = r;
    mutex_unlock(&watch->lock);
}

void relay_free(struct relay *r) {
    if (r->alarm_fd >= 0) close(r->alarm_fd);
    mutex_destroy(&r->lock);
    cond_destroy(&r->changed);
    cond_destroy(&r->needed);
}

/* ---- taking over; with the lock ---- */

/* True: the loop was left, and the caller has it now. */
static bool claim_loop(struct relay *r) {
    uint32_t left = atomic_load(&r->turns);
    if (!(left & 1) || !atomic_compare_exchange_strong(&r->turns, &left, left + 1)) return false;
    atomic_fetch_add(&r->away, 1);
    return true;
}

static void set_free(struct relay *r) {
    r->free = true;
    cond_broadcast(&r->changed);
}

/* Takes a loop that was left, and frees it for a thread that waits, a spare one or a new one. */
static void take_over(struct relay *r) {
    bool is_wanted = atomic_load(&r->wanted);
    if ((!is_wanted && !r->spare && r->others >= RELAY_MOST) || !claim_loop(r)) return;

    set_free(r);
    if (is_wanted) return;
    if (r->spare)
        cond_signal(&r->needed);
    else if (!r->ops.help(r->ops.help_arg))
        r->others++;
}

void relay_hand_over(void) {
    struct relay *r = this_thread.relay;
    if (!relay_waits_for_thread() || this_thread.keeps_loop || atomic_load(&r->away) >= RELAY_FEW) return;

    int error = errno;
    mutex_lock(&r->lock);
    if (relay_waits_for_thread()) take_over(r);
    mutex_unlock(&r->lock);
    errno = error;
}

/* ---- the watch ---- */

static bool has_stalled_lately(const struct relay *r, int64_t now_ns) {
    int64_t stalled_ns = atomic_load(&r->stalled_ns);
    return stalled_ns && now_ns - stalled_ns < SECOND_NS;
}

void relay_check_stall(int64_t due_ns) {
    struct relay *r = this_thread.relay;
    if (!r || !this_thread.left) return;
    if (!relay_waits_for_thread() && atomic_load(&r->overdue) != this_thread.left) return; /* handed over */

    int64_t now_ns = clock_mono_ns();
    if (now_ns - due_ns >= STALL_NS) atomic_store(&r->stalled_ns, now_ns);
}

/* With the relay's lock. A short grace period may end during ordinary work, so then the thread itself judges
 * whether it has stalled. */
static void note_overdue(struct relay *r, int64_t now_ns) {
    uint32_t left = atomic_load(&r->turns);
    if (!(left & 1)) return;

    atomic_store(&r->overdue, left);
    if (!has_stalled_lately(r, now_ns)) atomic_store(&r->stalled_ns, now_ns);
}

/* With the relay's lock. */
static void set_alarm(struct relay *r, int64_t now_ns) {
    bool hurries = has_stalled_lately(r, now_ns) && atomic_load(&r->away) < RELAY_FEW;
    int64_t grace_ns = hurries ? SHORT_GRACE_NS : GRACE_NS;

    atomic_store(&r->renew_ns, now_ns + grace_ns);
    r->alarm_ns = now_ns + 2 * grace_ns;
    if (r->alarm_fd >= 0)
        timerfd_settime(r->alarm_fd, 0, &(struct itimerspec){.it_value.tv_nsec = 2 * grace_ns}, NULL);
}

/* Takes over a loop whose alarm is due and that is still left. Returns when its next alarm is, or
 * INT64_MAX. */
static int64_t check_loop(struct relay *r) {
    mutex_lock(&r->lock);
    int64_t now_ns = clock_mono_ns();
    if (now_ns >= r->alarm_ns) {
        r->alarm_ns = INT64_MAX;
        atomic_store(&r->renew_ns, 0);
        note_overdue(r, now_ns);
        take_over(r);
        if (atomic_load(&r->turns) & 1) set_alarm(r, now_ns); /* no thread may be added now */
    }

    int64_t alarm_ns = r->alarm_ns;
    mutex_unlock(&r->lock);
    return alarm_ns;
}

/* With the lock, which it releases meanwhile. */
static void check_due_loops(struct relay_watch *w) {
    struct epoll_event events[EVENTS];

    mutex_unlock(&w->lock);
    int n = epoll_wait(w->epoll_fd, events, EVENTS, -1);
    mutex_lock(&w->lock);

    for (int i = 0; i < n; i++)
        if (events[i].data.ptr) check_loop(events[i].data.ptr);
}

/* The same in a simulation, which has no timerfd. */
static void check_all_loops(struct relay_watch *w) {
    int64_t first_ns = INT64_MAX;
    for (struct relay *r = w->first; r; r = r->next) {
        int64_t due_ns = check_loop(r);
        if (due_ns < first_ns) first_ns = due_ns;
    }

    if (first_ns == INT64_MAX)
        cond_wait(&w->wake, &w->lock);
    else
        cond_wait_until(&w->wake, &w->lock, first_ns);
}

static void *run(void *arg) {
    struct relay_watch *w = arg;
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

struct relay_watch *relay_watch_create(void) {
    struct relay_watch *w = xcalloc(1, sizeof *w);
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

void relay_watch_start(struct relay_watch *w) {
    int err = thread_start(&w->thread, "relay", STACK, run, w);
    ASSERT(err == 0);
}

void relay_watch_stop(struct relay_watch *w) {
    mutex_lock(&w->lock);
    w->stopping = true;
    cond_signal(&w->wake);
    mutex_unlock(&w->lock);

    /* A loop may still put its alarm off, so the watch is woken by a descriptor that is always ready. */
    if (w->epoll_fd >= 0)
        epoll_ctl(w->epoll_fd, EPOLL_CTL_MOD, w->stop_fd, &(struct epoll_event){.events = EPOLLOUT});
    thread_join(&w->thread);
}

void relay_watch_destroy(struct relay_watch *w) {
    if (w->epoll_fd >= 0) close(w->epoll_fd);
    if (w->stop_fd >= 0) close(w->stop_fd);
    mutex_destroy(&w->lock);
    cond_destroy(&w->wake);
    free(w);
}

void relay_set_alarm(struct relay *r) {
    struct relay_watch *w = r->watch;

    mutex_lock(&r->lock);
    int64_t before_ns = r->alarm_ns;
    set_alarm(r, clock_mono_ns());
    bool is_sooner = r->alarm_ns < before_ns;
    if (simulated() && this_thread.relay && !(sim_draw(sim_running) % SIM_TAKEN)) take_over(r);
    mutex_unlock(&r->lock);

    if (w->epoll_fd < 0 && is_sooner) {
        mutex_lock(&w->lock);
        cond_signal(&w->wake);
        mutex_unlock(&w->lock);
    }
}

/* ---- the threads ---- */

/* returning: the thread is in the middle of a callback. */
static void wait_for_it(struct relay *r, bool returning) {
    atomic_fetch_add(&r->wanted, 1);
    r->returning += returning;
    while (!(r->free && (returning || !r->returning)) && !(returning && claim_loop(r))) {
        if (returning) r->ops.wake(r->ops.wake_arg);
        cond_wait(&r->changed, &r->lock);
    }
    r->free = false;
    r->returning -= returning;
    atomic_fetch_sub(&r->wanted, 1);
}

void relay_take_back(struct relay *r) {
    mutex_lock(&r->lock);
    wait_for_it(r, true);
    atomic_fetch_sub(&r->away, 1);
    mutex_unlock(&r->lock);
}

bool relay_pass(struct relay *r, bool first) {
    mutex_lock(&r->lock);
    set_free(r);
    if (first) wait_for_it(r, false);
    mutex_unlock(&r->lock);
    return first;
}

static bool needs_thread(const struct relay *r) { return r->free && !atomic_load(&r->wanted); }

bool relay_join(struct relay *r) {
    int64_t until_ns = clock_mono_ns() + SECOND_NS;
    mutex_lock(&r->lock);

    r->spare++;
    while (!needs_thread(r) && !r->is_ending && cond_wait_until(&r->needed, &r->lock, until_ns)) continue;
    r->spare--;

    bool joins = needs_thread(r) && !r->is_ending;
    if (joins) r->free = false;
    mutex_unlock(&r->lock);
    return joins;
}

void relay_gone(struct relay *r) {
    mutex_lock(&r->lock);
    r->others--;
    cond_broadcast(&r->changed);
    mutex_unlock(&r->lock);
}

void relay_end(struct relay *r) {
    mutex_lock(&r->lock);
    r->is_ending = true;
    cond_broadcast(&r->needed);
    if (r->others) set_free(r);
    while (r->others) cond_wait(&r->changed, &r->lock);
    r->free = r->is_ending = false;
    mutex_unlock(&r->lock);
}
