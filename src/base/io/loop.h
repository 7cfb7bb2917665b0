/* An event loop: its descriptors, timers and mailbox, and the thread that runs it.
 *
 * Everything here is called on the thread that runs the loop, except loop_post() and loop_stop(), which any
 * thread may call. An iteration: wait → descriptors → due timers → mail → the end function. A loop without
 * work sleeps without a time limit: idle costs nothing. */
#ifndef OTTLA_BASE_IO_LOOP_H
#define OTTLA_BASE_IO_LOOP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/heap.h"

struct loop;
struct loop_watch;

/* Embedded in the owner of a descriptor. `on_events` gets the bits LOOP_READ, LOOP_WRITE, LOOP_HANGUP. */
enum { LOOP_READ = 1, LOOP_WRITE = 4, LOOP_HANGUP = 8 | 16 };
struct loop_fd {
    void (*on_events)(struct loop_fd *f, uint32_t events);
    int fd;
    /* Each iteration handles only a few descriptors with this flag, so thousands of them that are ready at
     * once do not delay the others. It may change only while the descriptor is not in the loop. */
    bool yields;
};

/* Embedded in its owner; fires once. node.key is the monotonic time in milliseconds. */
struct timer {
    struct heap_node node;
    void (*on_due)(struct timer *t);
};

/* Embedded in a message. The sender must not touch the message until `deliver` is called on the loop's
 * thread. */
struct mail {
    struct mail *next;
    void (*deliver)(struct mail *m);
};

/* Work that may block, but hardly ever does. Embedded in its owner, which fills in all but `next`. */
struct shortcut {
    struct shortcut *next;
    /* On the loop, just before the work. False: the owner has taken it back, and nothing else is called. */
    bool (*begin)(struct shortcut *s, struct loop *l);
    /* The loop may continue on another thread meanwhile, so this must not touch what belongs to it. */
    void (*work)(struct shortcut *s);
    /* On the loop, which has just continued on another thread, because the work has taken over limit_ns. */
    void (*late)(struct shortcut *s);
    struct mail done; /* delivered after the work */
    int64_t limit_ns;
};

struct loop *loop_create(void);
void loop_destroy(struct loop *l);
/* Runs until loop_stop(). It may be called again afterwards. */
void loop_run(struct loop *l);
void loop_stop(struct loop *l);
/* ---- loops that never wait for a disk ---- */
/* Makes it such a loop, which a simulation enforces, and allows it shortcuts (base/io/loop_watch.h). Call
 * this before it runs. A thread that takes it over has this name and stack, and the first one's
 * `this_thread`. */
void loop_put_under_watch(struct loop *l, struct loop_watch *watch, const char *name, size_t stack);
/* Any thread: is such a loop running on this one? Within a shortcut that may change at any moment. */
bool loop_is_current(const struct loop *l);
/* If it is: does the work on this thread, as soon as the running callback has returned. */
void loop_take_shortcut(struct loop *l, struct shortcut *s);
/* Any thread: the longest time for which it did not look at its descriptors, in nanoseconds. It covers the
 * last one to two minutes. */
int64_t loop_longest_stall_ns(const struct loop *l);
/* Any thread: the time that it has spent in callbacks and shortcuts. */
int64_t loop_busy_ns(const struct loop *l);

/* Has the loop woken up for one event alone? */
bool loop_has_one_event(const struct loop *l);

/* Called at the end of each iteration, after the mail. */
void loop_at_end(struct loop *l, void (*end)(void *arg), void *arg);
/* Monotonic and wall-clock milliseconds, read once an iteration. */
int64_t loop_now(const struct loop *l);
int64_t loop_wall(const struct loop *l);

/* 0 or OE_IO. The owner must remove a descriptor before closing it, and may do so in any callback. */
int loop_add(struct loop *l, struct loop_fd *f, uint32_t events);
void loop_change(struct loop *l, struct loop_fd *f, uint32_t events);
void loop_remove(struct loop *l, struct loop_fd *f);

/* Sets or moves the timer to `at`, in monotonic ms. */
void loop_timer_set(struct loop *l, struct timer *t, int64_t at);
void loop_timer_cancel(struct loop *l, struct timer *t); /* does nothing if it is not set */

/* Any thread. Messages of one sender arrive in order. */
void loop_post(struct loop *l, struct mail *m);
/* Delivers what was posted after the loop ended; false: there was nothing. Any thread. */
bool loop_deliver(struct loop *l);

#endif
