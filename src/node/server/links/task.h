/* Private to links/. A task is a thread with a loop of its own: the driver of a link, or one request. Its
 * code reads from top to bottom. The loop runs only while the task waits, and then serves all of its
 * connections, so a task can ask many brokers at once, and the node can stop it at any wait. */
#ifndef OTTLA_NODE_SERVER_LINKS_TASK_H
#define OTTLA_NODE_SERVER_LINKS_TASK_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/io/loop.h"
#include "base/io/thread.h"
#include "base/random.h"
#include "base/vec.h"
#include "kafka/wire/message.h"

struct client_security;
struct driver;
struct request;

/* Each kind has its own limit, so that no number of descriptions can keep a failover waiting. */
enum task_kind { TASK_DRIVER, TASK_REFILL, TASK_VERB, TASK_DESCRIPTION, TASK_KINDS };

struct links {
    struct node *node;
    bool loaded;               /* control thread */
    bool mirrors_changed;      /* control thread: since a task for refills last began (refill.h) */
    struct timer refill_timer; /* control thread: set while there is a link */
    atomic_bool refills;       /* that task runs */
    atomic_bool stopping;
    struct mutex lock; /* for the rest, and for what drivers report; never held during I/O */
    struct random random;
    VEC(struct task *) tasks;
    VEC(struct driver *) drivers;
};

struct task {
    struct links *links;
    struct node *node;
    struct loop *loop;
    struct workers *workers; /* for its channels: they report to `loop`, so they must end before it does */
    /* Security settings of closed channels, whose logins may still run on the workers. */
    VEC(struct client_security *) retired;
    void *arg;
    /* private */
    enum task_kind kind;
    void (*run)(struct task *t);
    struct thread thread;
    struct timer timer;
    bool ended; /* under the lock */
};

/* Any thread, with the lock held. False: there are too many of this kind, or the node stops. */
bool task_start(struct links *links, enum task_kind kind, void (*run)(struct task *t), void *arg);
/* Network loop: starts a task whose `arg` is the request, with r->state = in; or refuses the request. */
void task_start_for(struct request *r, const void *in, enum task_kind kind, void (*run)(struct task *t));
/* Tells all tasks to end, and waits for them. */
void tasks_stop(struct links *links);

/* ---- the task's thread ---- */

static inline bool task_is_stopping(const struct task *t) { return atomic_load(&t->links->stopping); }
/* Runs the loop until task_wake, or until this monotonic time. It may return earlier. */
void task_wait(struct task *t, int64_t until_ms);
/* Runs the loop for this long. False: the node stops. */
bool task_sleep(struct task *t, int ms);
/* From a callback of the loop, or from any thread that holds the lock. */
static inline void task_wake(struct task *t) { loop_stop(t->loop); }

/* Sends a request to the active controller and waits. Returns 0 with *response in the arena, or an error of
 * node/server/control/to_controller.h. */
int task_ask_controller(struct task *t, int16_t key, const void *request, int64_t deadline_ms,
                        struct arena *a, void **response);

/* ---- any thread ---- */

/* Answers a request with a copy of `response`. The request must not be touched afterwards. */
void answer_with_copy(struct request *r, const void *response);

/* Arenas of links/ have no limit of their own: what they hold is bounded by the size of responses. */
static inline void work_arena_init(struct arena *a) { arena_init(a, SIZE_MAX / 2); }

/* A zeroed array from such an arena; never NULL. */
static inline void *work_array(struct arena *a, int64_t count, size_t size) {
    void *items = arena_calloc(a, (size_t)(count > 0 ? count : 1), size);
    ASSERT(items);
    return items;
}

/* A copy in such an arena, ended by a NUL. Null gives "". */
static inline const char *work_text(struct arena *a, struct kstr text) {
    const char *copy = text.len > 0 ? arena_strndup(a, text.s, (size_t)text.len) : "";
    ASSERT(copy);
    return copy;
}

#endif
