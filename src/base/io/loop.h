/* An event loop: its descriptors, timers and mailbox, and the thread that runs it.
 *
 * Everything here is called on the thread that runs the loop, except loop_post() and loop_stop(), which any
 * thread may call. An iteration: wait → descriptors → due timers → mail → the end function. A loop without
 * work sleeps without a time limit: idle costs nothing. */
#ifndef OTTLA_BASE_IO_LOOP_H
#define OTTLA_BASE_IO_LOOP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/heap.h"

struct loop;
struct relay_watch;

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
/* Is the loop running on the calling thread, and under a watch? Only then may it take the shortcut. */
bool loop_has_shortcut(const struct loop *l);
/* Does the work on the loop's thread as soon as the running callback has returned. */
void loop_take_shortcut(struct loop *l, struct shortcut *s);
/* ---- what may take long: base/io/relay.h has the rules ---- */
/* Lets other threads take turns at the loop. Call this before it runs. `help` must start a thread that calls
 * loop_help. */
void loop_share(struct loop *l, struct relay_watch *watch, int (*help)(void *arg), void *arg);
/* Called on such a thread: runs the loop until this thread is no longer needed. Afterwards it may touch
 * nothing of the loop, except for a last call to loop_helped. */
void loop_help(struct loop *l);
void loop_helped(struct loop *l);
/* The thread that runs the loop calls these around code that may take long; another thread may run the loop
 * in between. Pass what loop_leave returns to loop_return. Without loop_share they do nothing. */
uint32_t loop_leave(struct loop *l);
void loop_return(struct loop *l, uint32_t left);
/* Any thread: the longest time for which a shared loop did not look at its descriptors, in nanoseconds. It
 * covers the last one to two minutes. */
int64_t loop_longest_stall_ns(const struct loop *l);
/* Has the loop woken up for one event alone? */
bool loop_has_one_event(const struct loop *l);
/* Any thread: is a thread waiting in the middle of a callback, while another thread runs the loop? */
bool loop_is_shared(const struct loop *l);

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
