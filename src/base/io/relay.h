/* Threads that take turns at one loop, so that a slow disk or a long computation holds up only the requests
 * that need it.
 *
 * One thread at a time has the loop. Before a call that may take long, because it needs a disk or a lock that
 * may be held for one, the thread leaves the loop; after the call it returns to it. Another thread takes the
 * loop and continues to run it
 *  - at once, if the thread finds that it will take long, and says so (relay_hand_over);
 *  - otherwise if the thread is not back in time.
 *
 * The first thread then waits until the loop is free: between two callbacks, or when the other thread leaves
 * it. Then it continues where it was.
 *
 *     has the loop → has left it → has it again                             (in time: two atomic operations)
 *     has the loop → has left it → lost it → waits for it → has it again    (late)
 *
 * Between leave and return, other callbacks of the loop may run. Therefore the code in between
 *  1. touches nothing that belongs to the loop, unless no other callback can touch it meanwhile;
 *  2. releases every lock that it takes: a thread that waits for the loop holds no lock that the thread with
 *     the loop may need.
 *
 * A loop always keeps its first thread. Up to RELAY_MOST others come when they are needed, and end when they
 * have not been for a second. One more thread, the watch, looks after several loops. Each loop has an alarm
 * that wakes it, and keeps putting that off, so the watch sleeps while the loops work as well as while they
 * sleep. */
#ifndef OTTLA_BASE_IO_RELAY_H
#define OTTLA_BASE_IO_RELAY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/thread.h"

/* With RELAY_FEW threads away, a loop is in no hurry to get more: they would only compete for processors. */
enum { RELAY_FEW = 8, RELAY_MOST = 1024 };

struct relay_watch;

/* What a relay needs from its loop. */
struct relay_ops {
    int (*help)(void *arg); /* starts a thread that calls relay_join and finally relay_gone; 0 or an error */
    void *help_arg;
    void (*wake)(void *arg); /* wakes the thread that has the loop, which must then call relay_pass */
    void *wake_arg;
};

struct relay {
    _Atomic uint32_t turns;     /* odd: the thread that has the loop has left it */
    _Atomic int wanted;         /* threads that wait for it */
    _Atomic int64_t renew_ns;   /* a leave from this time on puts the alarm off; 0: it is not set */
    _Atomic int64_t left_ns;    /* when the loop was last left */
    _Atomic int64_t stalled_ns; /* when a thread that had left it was last held up; 0: never */
    _Atomic uint32_t overdue;   /* `turns` when the watch last took the loop over */
    int alarm_fd;               /* -1: none */
    struct relay_watch *watch;
    struct relay_ops ops;
    struct mutex lock;           /* protects what follows */
    struct cond changed, needed; /* spare threads wait for the second */
    int64_t alarm_ns;
    bool is_ending;
    bool free;        /* nobody has the loop */
    _Atomic int away; /* threads that lost the loop in the middle of a callback */
    int returning;    /* those of them that are waiting for it now; they go first */
    int others;       /* all threads but the first */
    int spare;        /* those of them that wait in relay_join */
    struct relay *next;
};

/* The first thread has the loop. `watch` is borrowed, and may be running. Call relay_free after that has
 * stopped. */
void relay_init(struct relay *r, const struct relay_ops *ops, struct relay_watch *watch);
void relay_free(struct relay *r);

struct relay_watch *relay_watch_create(void);
void relay_watch_start(struct relay_watch *w);
/* Ends its thread; loops are taken over no more. */
void relay_watch_stop(struct relay_watch *w);
void relay_watch_destroy(struct relay_watch *w);

/* The slow paths of the two functions below. */
void relay_set_alarm(struct relay *r);
void relay_take_back(struct relay *r);

/* The thread that has the loop. Pass what relay_leave returns to relay_return. */
static inline uint32_t relay_leave(struct relay *r) {
    ASSERT(!this_thread.left); /* a second leave would give the loop to two threads, or to none */

    uint32_t left = atomic_load_explicit(&r->turns, memory_order_relaxed) + 1;
    atomic_store(&r->turns, left);
    this_thread.left = left;

    int64_t now_ns = clock_mono_ns();
    atomic_store_explicit(&r->left_ns, now_ns, memory_order_relaxed);
    if (simulated() || now_ns >= atomic_load(&r->renew_ns)) relay_set_alarm(r);
    return left;
}
static inline void relay_return(struct relay *r, uint32_t left) {
    this_thread.left = 0;
    if (!atomic_compare_exchange_strong(&r->turns, &left, left + 1)) relay_take_back(r);
}

/* Any thread: has it left a loop, which waits for it to return? */
static inline bool relay_waits_for_thread(void) {
    const struct relay *r = this_thread.relay;
    return r && this_thread.left && atomic_load_explicit(&r->turns, memory_order_relaxed) == this_thread.left;
}
/* Any thread, with any lock: it is about to wait, or to work for long. If a loop waits for it, another thread
 * continues to run that loop. This costs two wake-ups, so it is worth it from about 0.3 ms on. The functions
 * of base/io/fs/file.h call it when they need the disk. */
void relay_hand_over(void);

/* A thread that has just left a loop: when it did so, by clock_mono_ns. 0: threads take no turns there. */
static inline int64_t relay_left_ns(void) {
    const struct relay *r = this_thread.relay;
    return r ? atomic_load_explicit(&r->left_ns, memory_order_relaxed) : 0;
}
/* The same thread, before it returns: its work should have been done by due_ns. If it is late, and has not
 * handed the loop over, the watch steps in sooner during the next second. */
void relay_check_stall(int64_t due_ns);

/* Call between two callbacks when `wanted` is set: gives the loop to a thread that waits for it. The first
 * thread has it again when this returns. Any other thread gets false. */
bool relay_pass(struct relay *r, bool first);
/* Such a thread waits until it is needed, and then has the loop. False: it is to end. */
bool relay_join(struct relay *r);
/* The last call of such a thread. */
void relay_gone(struct relay *r);
/* The first thread, when the loop has stopped: waits until all others have gone. */
void relay_end(struct relay *r);
/* Any thread: has one lost the loop in the middle of a callback? */
static inline bool relay_is_shared(const struct relay *r) { return atomic_load(&r->away) > 0; }

#endif
