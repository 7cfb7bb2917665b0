/* Descriptors by epoll, level-triggered. The mailbox is a lock-free stack: senders push to it, and the loop
 * takes the whole stack and reverses it. Only a push onto an empty stack writes to the eventfd, so a burst of
 * mail wakes the loop once.
 *
 * Another thread may take a watched loop over during a shortcut (base/io/loop_watch.h). So all pending work
 * is in the struct, not on a thread's stack: events of the last epoll_wait(), mail that was taken, timers.
 *
 * Descriptors that yield are in a second epoll, which is itself a descriptor of the first one. After it was
 * ready, each iteration takes YIELDING events from it, until it has fewer.
 *
 * A time limit on epoll_wait() makes the kernel start and cancel a timer in each call. So a watched loop that
 * wakes often sets a timerfd, its alarm, and waits without a limit for as long as no timer is due before
 * that.
 *
 * A descriptor may be removed while its event of the same epoll_wait() is still to be handled: loop_remove()
 * blanks it. In a simulation a sim_poll stands for all three descriptors, and nothing yields. */
#include "base/io/loop.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/cache_line.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/loop_watch.h"
#include "base/io/process/descriptors.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_net.h"
#include "base/io/time_slice.h"
#include "base/log.h"
#include "base/mem.h"

enum { EVENTS = 256, YIELDING = 32 };
enum { OFTEN_WAITS = 16, OFTEN_MS = 64 }; /* so many waits within that time are worth the alarm */
enum { MINUTE_MS = 60000 };
enum { SIM_LATE_ONE_IN = 16, SIM_LATE_NS = 2 * 1000 * 1000 };

_Static_assert(LOOP_READ == (int)EPOLLIN && LOOP_WRITE == (int)EPOLLOUT, "epoll's bits");
_Static_assert(LOOP_HANGUP == ((int)EPOLLERR | (int)EPOLLHUP), "epoll's bits");

struct loop {
    struct sim_poll *sim; /* NULL: the machine is real */
    int epoll_fd;
    struct loop_fd wake;     /* the eventfd */
    struct loop_fd yielding; /* their epoll; -1 until the first one is added */
    bool yielding_ready;
    struct heap timers;
    struct loop_fd alarm; /* -1: there is none */
    int64_t alarm_at;     /* INT64_MAX: it is not set */
    int timed_waits;      /* with a limit, since timed_since */
    int64_t timed_since;
    _Atomic int64_t now, wall; /* jobs may read them */
    struct epoll_event events[EVENTS + YIELDING];
    int event_count, event_at; /* events from the last epoll_wait, and the position among them */
    _Atomic(struct mail *) mailbox;
    struct mail *taken;                          /* taken from the mailbox, oldest first */
    struct shortcut *shortcuts, **last_shortcut; /* that have not begun */
    struct shortcut *begun;                      /* the last one that has */
    bool is_watched;
    struct watched_loop watched;
    struct thread_state thread_state; /* as loop_run found it */
    bool is_before_mail;              /* this iteration has not taken its mail yet */
    bool is_end_due;                  /* a callback has returned since `end` was last called */
    int64_t woke_ns, ended_ns;        /* when the last iteration began and, if it is watched, ended */
    _Atomic int64_t busy_ns;
    struct {
        _Atomic int64_t minute, ns;
    } longest_stalls[2]; /* one for the last even minute, one for the last odd minute */
    _Atomic bool stopping;
    void (*end)(void *arg);
    void *end_arg;
};

static void on_wake(struct loop_fd *f, uint32_t events) {
    uint64_t count;
    ssize_t n = read(f->fd, &count, sizeof count);
    (void)n;
}

static void on_yielding(struct loop_fd *f, uint32_t events) {
    struct loop *l = container_of(f, struct loop, yielding);
    l->yielding_ready = true;
}

/* It is edge-triggered, so it need not be read. */
static void on_alarm(struct loop_fd *f, uint32_t events) {
    container_of(f, struct loop, alarm)->alarm_at = INT64_MAX;
}

/* Returns the monotonic time in nanoseconds. */
static int64_t read_clocks(struct loop *l) {
    int64_t now_ns = clock_mono_ns();
    atomic_store_explicit(&l->now, now_ns / 1000000, memory_order_relaxed);
    atomic_store_explicit(&l->wall, clock_wall_ms(), memory_order_relaxed);
    return now_ns;
}

struct loop *loop_create(void) {
    struct loop *l = xcalloc_lines(sizeof *l);
    read_clocks(l);
    l->alarm = (struct loop_fd){.on_events = on_alarm, .fd = -1};
    l->alarm_at = INT64_MAX;
    l->yielding = (struct loop_fd){.on_events = on_yielding, .fd = -1};
    if (simulated()) {
        l->sim = sim_poll_create();
        return l;
    }
    do l->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    while (l->epoll_fd < 0 && descriptors_are_out(errno) && descriptors_wait());
    l->wake.on_events = on_wake;
    do l->wake.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    while (l->wake.fd < 0 && descriptors_are_out(errno) && descriptors_wait());
    ASSERT(l->epoll_fd >= 0 && l->wake.fd >= 0);
    int err = loop_add(l, &l->wake, LOOP_READ);
    ASSERT(err == 0);
    return l;
}

void loop_destroy(struct loop *l) {
    if (l->is_watched) watched_loop_free(&l->watched);
    if (l->sim)
        sim_poll_destroy(l->sim);
    else {
        close(l->wake.fd);
        close(l->epoll_fd);
        if (l->yielding.fd >= 0) close(l->yielding.fd);
        if (l->alarm.fd >= 0) close(l->alarm.fd);
    }
    heap_free(&l->timers);
    free(l);
}

void loop_at_end(struct loop *l, void (*end)(void *arg), void *arg) {
    l->end = end;
    l->end_arg = arg;
}

int64_t loop_now(const struct loop *l) { return atomic_load_explicit(&l->now, memory_order_relaxed); }
int64_t loop_wall(const struct loop *l) { return atomic_load_explicit(&l->wall, memory_order_relaxed); }

static int control(struct loop *l, int op, struct loop_fd *f, uint32_t events) {
    struct epoll_event e = {.events = events, .data.ptr = f};
    if (l->sim) return sim_poll_control(l->sim, op, f->fd, &e);
    return epoll_ctl(f->yields ? l->yielding.fd : l->epoll_fd, op, f->fd, &e);
}

/* Makes the second epoll if there is none yet. False if it cannot be had, for lack of a descriptor. */
static bool can_yield(struct loop *l) {
    if (l->sim) return false;
    if (l->yielding.fd >= 0) return true;
    l->yielding.fd = epoll_create1(EPOLL_CLOEXEC);
    if (l->yielding.fd >= 0 && control(l, EPOLL_CTL_ADD, &l->yielding, LOOP_READ)) {
        close(l->yielding.fd);
        l->yielding.fd = -1;
    }
    return l->yielding.fd >= 0;
}

int loop_add(struct loop *l, struct loop_fd *f, uint32_t events) {
    if (f->yields && !can_yield(l)) f->yields = false;
    if (control(l, EPOLL_CTL_ADD, f, events) == 0) return 0;
    LOG_LIMITED(LOG_ERROR, "io", "epoll_ctl add: %s", strerror(errno));
    return OE_IO;
}

void loop_change(struct loop *l, struct loop_fd *f, uint32_t events) {
    int n = control(l, EPOLL_CTL_MOD, f, events);
    ASSERT(n == 0);
}

void loop_remove(struct loop *l, struct loop_fd *f) {
    control(l, EPOLL_CTL_DEL, f, 0);
    for (int i = l->event_at; i < l->event_count; i++)
        if (l->events[i].data.ptr == f) l->events[i].data.ptr = NULL;
}

void loop_timer_set(struct loop *l, struct timer *t, int64_t at) {
    if (heap_has(&t->node)) heap_remove(&l->timers, &t->node);
    t->node.key = at;
    heap_insert(&l->timers, &t->node);
}

void loop_timer_cancel(struct loop *l, struct timer *t) {
    if (heap_has(&t->node)) heap_remove(&l->timers, &t->node);
}

static void wake(struct loop *l) {
    uint64_t one = 1;
    if (l->sim) {
        sim_poll_wake(l->sim);
        return;
    }
    ssize_t n = write(l->wake.fd, &one, sizeof one);
    (void)n;
}

void loop_post(struct loop *l, struct mail *m) {
    struct mail *first = atomic_load_explicit(&l->mailbox, memory_order_relaxed);
    do m->next = first;
    while (!atomic_compare_exchange_weak_explicit(&l->mailbox, &first, m, memory_order_release,
                                                  memory_order_relaxed));
    if (!first) wake(l);
}

void loop_stop(struct loop *l) {
    atomic_store(&l->stopping, true);
    wake(l);
}

static void take_mail(struct loop *l) {
    struct mail *m = atomic_exchange_explicit(&l->mailbox, NULL, memory_order_acquire);
    while (m) { /* newest first: reverse it */
        struct mail *next = m->next;
        m->next = l->taken;
        l->taken = m;
        m = next;
    }
}

bool loop_deliver(struct loop *l) {
    if (!l->taken && !atomic_load_explicit(&l->mailbox, memory_order_relaxed)) return false;
    if (!l->taken) take_mail(l);
    for (struct mail *m; (m = l->taken);) {
        l->taken = m->next;
        m->deliver(m);
    }
    return true;
}

/* Counts a wait with a limit. True: the alarm is set in its place. */
static bool set_alarm(struct loop *l, int64_t at, int64_t left_ms) {
    if (l->alarm.fd < 0 || left_ms < OFTEN_MS) return false;
    if (loop_now(l) - l->timed_since > OFTEN_MS) {
        l->timed_since = loop_now(l);
        l->timed_waits = 0;
    }
    if (++l->timed_waits < OFTEN_WAITS) return false;

    struct itimerspec once = {.it_value = {.tv_sec = left_ms / 1000, .tv_nsec = left_ms % 1000 * 1000000}};
    if (timerfd_settime(l->alarm.fd, 0, &once, NULL)) return false;
    l->alarm_at = at;
    l->timed_waits = 0;
    return true;
}

static int wait_ms(struct loop *l) {
    if (l->taken || atomic_load_explicit(&l->mailbox, memory_order_relaxed)) return 0;
    const struct heap_node *n = heap_min(&l->timers);
    if (!n || l->alarm_at <= n->key) return -1;

    int64_t left = n->key - (l->is_watched ? l->ended_ns / 1000000 : clock_mono_ms());
    if (left <= 0) return 0;
    if (left > 3600000) return 3600000;
    return set_alarm(l, n->key, left) ? -1 : (int)left;
}

static void measure_stall(struct loop *l) {
    int64_t now_ns = clock_mono_ns(), ns = now_ns - l->woke_ns, minute = now_ns / 1000000 / MINUTE_MS;
    l->ended_ns = now_ns;
    atomic_store_explicit(&l->busy_ns, l->busy_ns + ns, memory_order_relaxed);

    typeof(*l->longest_stalls) *longest = &l->longest_stalls[minute % 2];
    if (longest->minute == minute && longest->ns >= ns) return;
    longest->ns = ns;
    longest->minute = minute;
}

int64_t loop_busy_ns(const struct loop *l) { return l->busy_ns; }

int64_t loop_longest_stall_ns(const struct loop *l) {
    int64_t minute = clock_mono_ms() / MINUTE_MS, ns = 0;
    for (int i = 0; i < 2; i++)
        if (l->longest_stalls[i].minute >= minute - 1 && l->longest_stalls[i].ns > ns)
            ns = l->longest_stalls[i].ns;
    return ns;
}

static void wait_for_events(struct loop *l) {
    ASSERT(l->event_at == l->event_count && !l->is_before_mail);

    int n = l->sim ? sim_poll_wait(l->sim, l->events, EVENTS, wait_ms(l))
                   : epoll_wait(l->epoll_fd, l->events, EVENTS, wait_ms(l));
    ASSERT(n >= 0 || errno == EINTR);
    l->woke_ns = read_clocks(l);
    l->is_before_mail = l->is_end_due = true;
    l->event_at = 0;
    l->event_count = n > 0 ? n : 0;
    if (!l->yielding_ready) return;
    n = epoll_wait(l->yielding.fd, l->events + l->event_count, YIELDING, 0);
    l->event_count += n > 0 ? n : 0;
    l->yielding_ready = n == YIELDING;
}

static bool handle_event(struct loop *l) {
    if (l->event_at == l->event_count) return false;

    struct epoll_event *e = &l->events[l->event_at++];
    struct loop_fd *f = e->data.ptr;
    if (f) f->on_events(f, e->events);
    return true;
}

static bool fire_timer(struct loop *l) {
    struct heap_node *n = l->is_before_mail ? heap_min(&l->timers) : NULL;
    if (!n || n->key > loop_now(l)) return false;

    heap_remove(&l->timers, n);
    struct timer *t = container_of(n, struct timer, node);
    t->on_due(t);
    return true;
}

static bool read_mail(struct loop *l) {
    if (l->is_before_mail && !l->taken && atomic_load_explicit(&l->mailbox, memory_order_relaxed))
        take_mail(l);
    l->is_before_mail = false;

    struct mail *m = l->taken;
    if (!m) return false;
    l->taken = m->next;
    m->deliver(m);
    return true;
}

/* False: the work was late, and another thread has the loop. */
static bool run_shortcut(struct loop *l) {
    struct shortcut *s = l->begun = l->shortcuts;
    l->shortcuts = s->next;
    l->is_end_due = true;
    if (!s->begin(s, l)) return true;

    this_thread.own = NULL;
    watched_loop_begin(&l->watched, s->limit_ns);
    if (simulated() && !(sim_draw(sim_running) % SIM_LATE_ONE_IN)) sim_sleep_ns(s->limit_ns + SIM_LATE_NS);
    s->work(s);
    if (!watched_loop_end(&l->watched)) {
        this_thread.loop = NULL;
        loop_post(l, &s->done);
        return false;
    }

    this_thread.own = l->thread_state.own;
    s->done.deliver(&s->done);
    return true;
}

static void call_next(struct loop *l) {
    l->is_end_due = handle_event(l) || fire_timer(l) || read_mail(l);
    if (!l->is_end_due && l->end) l->end(l->end_arg);
}

/* Runs until the loop is stopped, or another thread has it. */
static void run(struct loop *l) {
    for (;;) {
        while (l->shortcuts || l->is_before_mail || l->taken || l->is_end_due) {
            if (!l->shortcuts)
                call_next(l);
            else if (!run_shortcut(l))
                return;
        }

        if (l->is_watched) measure_stall(l);
        if (atomic_load_explicit(&l->stopping, memory_order_relaxed)) break;
        wait_for_events(l);
    }
    if (l->is_watched) watched_loop_note_stop(&l->watched);
}

static void become_its_thread(struct loop *l) {
    this_thread = l->thread_state;
    this_thread.loop = l;
    time_slice_set(TIME_SLICE_SHORT);
}

void loop_run(struct loop *l) {
    l->woke_ns = clock_mono_ns();
    l->thread_state = this_thread;
    if (l->is_watched) become_its_thread(l);
    run(l);

    if (l->is_watched) {
        watched_loop_serve_as_spare(&l->watched);
        this_thread = l->thread_state;
    }
    atomic_store(&l->stopping, false);
    loop_deliver(l);
}

/* ---- shortcuts ---- */

static void take_over(struct watched_loop *w) {
    struct loop *l = container_of(w, struct loop, watched);
    become_its_thread(l);
    read_clocks(l);
    l->begun->late(l->begun);
    run(l);
}

void loop_put_under_watch(struct loop *l, struct loop_watch *watch, const char *name, size_t stack) {
    l->watched = (struct watched_loop){.name = name, .stack = stack, .take_over = take_over};
    watched_loop_init(&l->watched, watch);
    l->is_watched = true;
    if (l->sim) return;

    /* The loop also works without an alarm for its timers. */
    l->alarm.fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (l->alarm.fd >= 0 && control(l, EPOLL_CTL_ADD, &l->alarm, EPOLLIN | EPOLLET)) {
        close(l->alarm.fd);
        l->alarm.fd = -1;
    }
}

bool loop_is_current(const struct loop *l) {
    return this_thread.loop == l && watched_loop_is_mine(&l->watched);
}

void loop_take_shortcut(struct loop *l, struct shortcut *s) {
    ASSERT(this_thread.loop == l && !this_thread.shortcut);
    s->next = NULL;
    *(l->shortcuts ? l->last_shortcut : &l->shortcuts) = s;
    l->last_shortcut = &s->next;
}

bool loop_has_one_event(const struct loop *l) { return l->event_count == 1; }
