/* The alarm over a loop's shortcuts (loop_take_shortcut), and the change of threads when it rings.
 *
 * One thread, the watch, looks after several loops. If a shortcut is overdue, another thread takes that loop
 * for good. The late one finishes its work as if it had been a job, and does not return into the loop.
 *
 *     has the loop → in a shortcut → has the loop          (in time: two atomic operations)
 *     has the loop → in a shortcut → has lost the loop     (late)
 *
 * A late thread ends, unless it is the one that called loop_run. That one waits as the spare thread for the
 * next alarm, or until the loop stops. */
#ifndef OTTLA_BASE_IO_LOOP_WATCH_H
#define OTTLA_BASE_IO_LOOP_WATCH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/io/thread.h"

struct loop_watch;

struct loop_watch *loop_watch_create(void);
void loop_watch_start(struct loop_watch *w);
/* Ends its thread. Call it when its loops have stopped. */
void loop_watch_stop(struct loop_watch *w);
void loop_watch_destroy(struct loop_watch *w);

/* ---- for loop.c ---- */

struct watched_loop {
    _Atomic uint32_t turns;      /* grows when a shortcut begins or ends, so it is odd within one */
    _Atomic int64_t deadline_ns; /* when that shortcut is late */
    _Atomic int64_t alarm_ns;    /* changes with the lock; 0: it is not set */
    int64_t began_ns;            /* the last shortcut; belongs to the loop, like the next one */
    bool is_sparse;              /* it came long after the one before */
    int alarm_fd;                /* -1: none */
    struct loop_watch *watch;
    struct watched_loop *next;

    const char *name; /* for its threads, like the stack */
    size_t stack;
    void (*take_over)(struct watched_loop *w); /* runs the loop until it stops, or is lost again */

    struct mutex lock; /* protects what follows */
    struct cond changed;
    uint32_t overdue; /* `turns` of a shortcut whose loop a thread is to take; 0: none */
    int others;       /* threads besides the first */
    bool first_is_spare, has_stopped;
};

/* The caller has set name, stack and take_over. Call watched_loop_free after the watch has stopped. */
void watched_loop_init(struct watched_loop *w, struct loop_watch *watch);
void watched_loop_free(struct watched_loop *w);

/* The thread that has the loop, around a shortcut. False: it has lost the loop. */
void watched_loop_begin(struct watched_loop *w, int64_t limit_ns);
bool watched_loop_end(struct watched_loop *w);
/* A thread that runs the loop, or has done so until its shortcut: does it still have it? */
static inline bool watched_loop_is_mine(const struct watched_loop *w) {
    return !this_thread.shortcut || atomic_load(&w->turns) == this_thread.shortcut;
}

/* The thread that has the loop has seen it stop. */
void watched_loop_note_stop(struct watched_loop *w);
/* The first thread, which has lost the loop or seen it stop. Returns when it has stopped, and all other
 * threads have ended. */
void watched_loop_serve_as_spare(struct watched_loop *w);

#endif
