/* A task that has ended is joined when the next one starts, or when the node stops. */
#include "node/server/links/task.h"

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "client/security.h"
#include "node/server/control/to_controller.h"
#include "node/server/network/request.h"
#include "node/server/node.h"

enum { STACK = 512 << 10, WORKERS = 4, REQUESTS_MAX = 32, MESSAGE_MAX = 1 << 30 };

/* ---- life ---- */

static void on_due(struct timer *timer) { task_wake(container_of(timer, struct task, timer)); }

static void *task_main(void *task) {
    struct task *t = task;
    t->workers = workers_create(WORKERS);
    t->run(t);
    workers_destroy(t->workers);
    while (loop_deliver(t->loop)) continue;
    vec_each (security, &t->retired) client_security_free(*security);
    vec_free(&t->retired);

    mutex_lock(&t->links->lock);
    loop_destroy(t->loop);
    t->ended = true;
    mutex_unlock(&t->links->lock);
    return NULL;
}

/* Joins those that have ended, and returns how many of this kind are left. */
static int reap_tasks(struct links *links, enum task_kind kind) {
    int left = 0;
    for (int i = links->tasks.n - 1; i >= 0; i--) {
        struct task *t = links->tasks.at[i];
        left += !t->ended && t->kind == kind;
        if (!t->ended) continue;

        thread_join(&t->thread);
        free(t);
        vec_swap_remove(&links->tasks, i);
    }
    return left;
}

bool task_start(struct links *links, enum task_kind kind, void (*run)(struct task *t), void *arg) {
    ASSERT(mutex_is_held(&links->lock));
    if (atomic_load(&links->stopping)) return false;
    if (reap_tasks(links, kind) >= REQUESTS_MAX && kind != TASK_DRIVER) return false;

    struct task *t = xcalloc(1, sizeof *t);
    *t = (struct task){.links = links,
                       .node = links->node,
                       .loop = loop_create(),
                       .arg = arg,
                       .kind = kind,
                       .run = run,
                       .timer.on_due = on_due};

    const char *name = kind == TASK_DRIVER   ? "link-driver"
                       : kind == TASK_REFILL ? "link-refill"
                                             : "link-request";
    if (thread_start(&t->thread, name, STACK, task_main, t)) {
        loop_destroy(t->loop);
        free(t);
        return false;
    }
    vec_push(&links->tasks, t);
    return true;
}

void task_start_for(struct request *r, const void *in, enum task_kind kind, void (*run)(struct task *t)) {
    struct links *links = r->node->links;
    r->state = (void *)(uintptr_t)in;

    mutex_lock(&links->lock);
    bool started = task_start(links, kind, run, r);
    mutex_unlock(&links->lock);

    if (!started)
        request_reject(r, KERR_THROTTLING_QUOTA_EXCEEDED,
                       "This broker is stopping, or busy with other requests about links. Try again.");
}

void tasks_stop(struct links *links) {
    mutex_lock(&links->lock);
    atomic_store(&links->stopping, true);
    vec_each (t, &links->tasks)
        if (!(*t)->ended) task_wake(*t);
    mutex_unlock(&links->lock);

    vec_each (t, &links->tasks) {
        thread_join(&(*t)->thread);
        free(*t);
    }
    vec_free(&links->tasks);
}

/* ---- waiting ---- */

void task_wait(struct task *t, int64_t until_ms) {
    if (until_ms != INT64_MAX) loop_timer_set(t->loop, &t->timer, until_ms);
    loop_run(t->loop);
    loop_timer_cancel(t->loop, &t->timer);
}

bool task_sleep(struct task *t, int ms) {
    int64_t until = clock_mono_ms() + ms;
    while (!task_is_stopping(t) && clock_mono_ms() < until) task_wait(t, until);
    return !task_is_stopping(t);
}

/* ---- messages that outlive their owner ---- */

/* NULL: it does not fit the arena. */
static void *copy_message(const struct message *m, const void *from, struct arena *a) {
    struct writer w;
    writer_init(&w, MESSAGE_MAX);
    int err = m->encode(from, &w, m->last);
    size_t len = writer_len(&w);
    const uint8_t *bytes = err ? NULL : arena_memdup(a, w.buf, len);
    if (w.buf) explicit_bzero(w.buf, len); /* a link's value has secrets */
    writer_free(&w);

    void *copy = bytes ? arena_calloc(a, 1, m->shape->size) : NULL;
    struct reader r = reader_of(bytes, bytes ? len : 0);
    return copy && !m->decode(copy, &r, m->last, a) ? copy : NULL;
}

static void finish_request(struct request *r) {
    request_finish_or_fail(r, r->state, "the response exceeds the memory limit for one request");
}

void answer_with_copy(struct request *r, const void *response) {
    r->state = copy_message(api_find(r->handler->key)->response, response, &r->arena);
    request_resume(r, finish_request);
}

/* ---- the controller ---- */

/* A task that is stopped does not wait for the answer. Then the control thread frees the question. */
struct question {
    struct controller_call call;
    struct links *links;
    struct arena arena;
    /* under the lock */
    struct task *task; /* NULL: nobody waits */
    bool answered;
    int err;
    void *response;
};

static void free_question(struct question *q) {
    arena_free(&q->arena);
    free(q);
}

static void on_answer(struct controller_call *call, int err, const void *response) { /* control thread */
    struct question *q = container_of(call, struct question, call);
    struct links *links = q->links;
    void *copy = err ? NULL : copy_message(api_find(call->key)->response, response, &q->arena);

    mutex_lock(&links->lock);
    q->answered = true;
    q->err = !err && !copy ? OE_LIMIT : err;
    q->response = copy;
    if (q->task)
        task_wake(q->task);
    else
        free_question(q);
    mutex_unlock(&links->lock);
}

/* False: the node stops, and the question is the control thread's. */
static bool await_answer(struct task *t, struct question *q) {
    mutex_lock(&t->links->lock);
    while (!q->answered && !task_is_stopping(t)) {
        mutex_unlock(&t->links->lock);
        task_wait(t, INT64_MAX);
        mutex_lock(&t->links->lock);
    }

    bool answered = q->answered;
    q->task = NULL;
    mutex_unlock(&t->links->lock);
    return answered;
}

int task_ask_controller(struct task *t, int16_t key, const void *request, int64_t deadline_ms,
                        struct arena *a, void **response) {
    if (task_is_stopping(t)) return OE_CLOSED;

    struct question *q = xcalloc(1, sizeof *q);
    *q = (struct question){.links = t->links, .task = t};
    work_arena_init(&q->arena);
    q->call = (struct controller_call){.key = key,
                                       .request = copy_message(api_find(key)->request, request, &q->arena),
                                       .deadline_ms = deadline_ms,
                                       .done = on_answer};
    if (!q->call.request) {
        free_question(q);
        return OE_LIMIT;
    }

    to_controller_send(t->node, &q->call);
    if (!await_answer(t, q)) return OE_CLOSED;

    int err = q->err;
    if (!err) *response = copy_message(api_find(key)->response, q->response, a);
    free_question(q);
    return !err && !*response ? OE_LIMIT : err;
}
