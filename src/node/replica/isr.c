/* Any thread may queue a change. The control thread gathers changes, sends them, and passes the answers to
 * the replicas. What could not be decided stays in `waiting` and is sent with the next request, RETRY_MS
 * later. If newer metadata has made a change pointless, that is noticed when the request is built or when its
 * answer comes.
 *
 * Both steps need the log's lock. If that is busy, a job does the step (locked_work.h), and the change is in
 * no list meanwhile. */
#include "node/replica/isr.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "api/alter_partition.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/search.h"
#include "kafka/wire/kerr.h"
#include "node/replica/internal.h"
#include "node/replica/leader.h"
#include "node/replica/locked_work.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

enum {
    RETRY_MS = 50,
    AT_MOST = 10000, /* partitions of a request */
};

struct isr_change {
    struct isr_change *next;
    struct replica *replica; /* a reference */
    /* These three name the change. Numbers begin again when the replica is elected again. */
    uint32_t number;
    int32_t leader_epoch, partition_epoch;

    /* The proposed ISR, from `propose` until it is in a request. Owned; NULL: there is none. */
    int32_t *ids;
    int64_t *epochs;
    int32_t n;

    /* While a job delivers the answer. */
    struct isr_answer answer; /* its `isr` is in `ids` */
    bool must_repeat;
};

struct isr {
    struct replicas *all;
    _Atomic(struct isr_change *) queued;
    _Atomic bool posted;
    struct mail mail;
    struct timer timer;
    /* control thread */
    struct isr_change *waiting;
    struct isr_change **sent; /* in order of topic ids and partitions; NULL: nothing is in flight */
    int32_t sent_n;
    struct arena arena; /* holds the request */
    struct alter_partition_request request;
    bool stopped;
};

static void forget_proposal(struct isr_change *w) {
    free(w->ids);
    free(w->epochs);
    w->ids = NULL;
    w->epochs = NULL;
}

static void drop(struct isr_change *w) {
    forget_proposal(w);
    replica_unref(w->replica);
    free(w);
}

static void queue_change(struct isr *s, struct isr_change *w) {
    w->next = s->waiting;
    s->waiting = w;
}

/* With the log's lock. False: newer metadata, or an answer, has settled the change. */
static bool is_pending(const struct replica *p, const struct isr_change *w) {
    return p->leading && p->leading->pending_isr_change == w->number && p->leader_epoch == w->leader_epoch &&
           p->partition_epoch == w->partition_epoch;
}

/* ---- the request ---- */

static int compare(const struct uuid *topic, int32_t partition, const struct replica *p) {
    int c = memcmp(topic, &p->topic->id, sizeof *topic);
    return c ? c : (partition > p->index) - (partition < p->index);
}

static int by_place(const void *a, const void *b) {
    const struct isr_change *x = *(struct isr_change *const *)a, *y = *(struct isr_change *const *)b;
    return compare(&x->replica->topic->id, x->replica->index, y->replica);
}

/* With the log's lock. Makes no proposal if the change is obsolete. */
static void propose(struct replica *p, void *change) {
    struct isr_change *w = change;
    ASSERT(!w->ids);
    if (!is_pending(p, w)) return;

    const struct replicas_ops *ops = &p->all->ops;
    w->ids = xcalloc((size_t)p->replicas_n, sizeof *w->ids);
    w->epochs = xcalloc((size_t)p->replicas_n, sizeof *w->epochs);
    w->n = leading_proposed_isr(p, ops->broker_epoch(ops->arg), w->ids, w->epochs);
}

static void send(struct isr *s);

static void on_proposed(struct replica *p, void *change) {
    struct isr *s = p->all->isr;
    struct isr_change *w = change;
    if (!w->ids || s->stopped) {
        drop(w);
        return;
    }

    queue_change(s, w);
    send(s);
}

/* True: the change has its proposal. False: it is obsolete and has been dropped, or a job has taken it. */
static bool get_proposal(struct isr_change *w) {
    struct replica *p = w->replica;
    if (w->ids) return true;
    if (!log_try_lock(p->log)) {
        replica_post_locked(p, propose, on_proposed, w);
        return false;
    }

    propose(p, w);
    log_unlock(p->log);
    if (w->ids) return true;

    drop(w);
    return false;
}

static void fill_partition(struct isr *s, struct isr_change *w,
                           struct alter_partition_request_partition_data *out) {
    alter_partition_request_partition_data_init(out);
    out->partition_index = w->replica->index;
    out->leader_epoch = w->leader_epoch;
    out->partition_epoch = w->partition_epoch;
    out->new_isr = arena_memdup(&s->arena, w->ids, (size_t)w->n * sizeof *w->ids);
    out->new_isr_with_epochs = arena_calloc(&s->arena, (size_t)w->n, sizeof *out->new_isr_with_epochs);
    ASSERT(out->new_isr && out->new_isr_with_epochs);

    out->new_isr_n = out->new_isr_with_epochs_n = w->n;
    for (int32_t i = 0; i < w->n; i++) {
        struct alter_partition_request_broker_state *b = &out->new_isr_with_epochs[i];
        alter_partition_request_broker_state_init(b);
        b->broker_id = w->ids[i];
        b->broker_epoch = w->epochs[i];
    }
    forget_proposal(w); /* a retry checks again whether the change is pending */
}

/* The changes that are still wanted, in order; the others are dropped. */
static void fill_request(struct isr *s, struct isr_change **all, int32_t n) {
    struct alter_partition_request *r = &s->request;
    struct alter_partition_request_partition_data *partitions =
        arena_calloc(&s->arena, (size_t)n, sizeof *partitions);
    struct alter_partition_request_topic_data *topics = arena_calloc(&s->arena, (size_t)n, sizeof *topics);
    ASSERT(partitions && topics);
    alter_partition_request_init(r);
    r->broker_id = s->all->node_id;
    r->broker_epoch = s->all->ops.broker_epoch(s->all->ops.arg);
    r->topics = topics;
    for (int32_t i = 0; i < n; i++) {
        const struct uuid *id = &all[i]->replica->topic->id;
        if (!get_proposal(all[i])) continue;

        /* A job's proposal may be obsolete by now, and answers name only the partition. */
        if (s->sent_n && !by_place(&s->sent[s->sent_n - 1], &all[i])) {
            queue_change(s, all[i]);
            continue;
        }

        fill_partition(s, all[i], &partitions[s->sent_n]);
        if (!r->topics_n || !uuid_equal(&topics[r->topics_n - 1].topic_id, id)) {
            struct alter_partition_request_topic_data *t = &topics[r->topics_n++];
            alter_partition_request_topic_data_init(t);
            t->topic_id = *id;
            t->partitions = &partitions[s->sent_n];
        }
        topics[r->topics_n - 1].partitions_n++;
        s->sent[s->sent_n++] = all[i];
    }
}

static void end_request(struct isr *s) {
    free(s->sent);
    s->sent = NULL;
    s->sent_n = 0;
    arena_free(&s->arena);
}

static void on_answer(void *arg, int err, const struct alter_partition_response *r);

static void send_some(struct isr *s) {
    int32_t n = 0;
    ASSERT(!s->sent && s->waiting);
    for (const struct isr_change *w = s->waiting; w && n < AT_MOST; w = w->next) n++;
    s->sent = xcalloc((size_t)n, sizeof *s->sent);
    struct isr_change **all = xcalloc((size_t)n, sizeof *all);
    for (int32_t i = 0; i < n; i++) {
        all[i] = s->waiting;
        s->waiting = s->waiting->next;
    }
    qsort(all, (size_t)n, sizeof *all, by_place);
    arena_init(&s->arena, SIZE_MAX / 2);
    fill_request(s, all, n);
    free(all);
    if (s->sent_n)
        s->all->ops.alter_partition(s->all->ops.arg, &s->request, on_answer, s);
    else
        end_request(s); /* all were void */
}

static void retry_later(struct isr *s) {
    loop_timer_set(s->all->ops.control, &s->timer, loop_now(s->all->ops.control) + RETRY_MS);
}

static void send(struct isr *s) {
    while (!s->stopped && !s->sent && s->waiting) send_some(s);
}

/* ---- the answer ---- */

static struct isr_change **find(struct isr *s, const struct uuid *topic, int32_t partition) {
    int32_t at = binary_search(i, s->sent_n, -compare(topic, partition, s->sent[i]->replica));
    return at < 0 ? NULL : &s->sent[at];
}

static void apply_answer(struct replica *p, void *change) { /* with the log's lock */
    struct isr_change *w = change;
    w->must_repeat = is_pending(p, w) && leading_answered(p, w->number, &w->answer);
}

static void on_answer_applied(struct replica *p, void *change) {
    struct isr *s = p->all->isr;
    struct isr_change *w = change;
    if (!w->must_repeat || s->stopped) {
        drop(w);
        return;
    }

    forget_proposal(w);
    queue_change(s, w);
    retry_later(s);
}

/* Takes over the change. */
static void deliver_answer(struct isr_change *w, const struct alter_partition_response_partition_data *r) {
    if (r->error_code)
        LOG_LIMITED(LOG_INFO, "replica", "%s: the controller does not change the ISR: %s",
                    log_name(w->replica->log), kerr_name(r->error_code));

    ASSERT(!w->ids);
    w->ids = xcalloc(r->isr_n > 0 ? (size_t)r->isr_n : 1, sizeof *w->ids);
    for (int32_t i = 0; i < r->isr_n; i++) w->ids[i] = r->isr[i];
    w->answer = (struct isr_answer){.error = r->error_code,
                                    .leader_epoch = r->leader_epoch,
                                    .partition_epoch = r->partition_epoch,
                                    .isr = w->ids,
                                    .isr_n = r->isr_n};
    replica_run_locked(w->replica, apply_answer, on_answer_applied, w);
}

static void on_answer(void *arg, int err, const struct alter_partition_response *r) {
    struct isr *s = arg;
    int16_t error = err ? KERR_NONE : r->error_code;
    ASSERT(s->sent && s->sent_n > 0);
    if (err || error)
        LOG_LIMITED(LOG_WARN, "replica", "the controller did not accept the ISR changes: %s",
                    err ? oerr_text(err) : kerr_name(error));

    const struct alter_partition_response_partition_data **answers =
        xcalloc((size_t)s->sent_n, sizeof *answers);
    for (int32_t t = 0; !err && !error && t < r->topics_n; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++) {
            const struct alter_partition_response_partition_data *answer = &r->topics[t].partitions[i];
            struct isr_change **w = find(s, &r->topics[t].topic_id, answer->partition_index);
            if (w && !answers[w - s->sent]) answers[w - s->sent] = answer;
        }

    const struct isr_change *waited_before = s->waiting;
    for (int32_t i = 0; i < s->sent_n; i++) {
        if (answers[i])
            deliver_answer(s->sent[i], answers[i]);
        else if (s->stopped)
            drop(s->sent[i]);
        else
            queue_change(s, s->sent[i]);
    }
    free(answers);
    end_request(s);

    bool any_repeats = s->waiting != waited_before;
    if (any_repeats)
        retry_later(s);
    else
        send(s);
}

/* ---- the queue ---- */

static void on_timer(struct timer *t) { send(container_of(t, struct isr, timer)); }

static void take_queued(struct isr *s) {
    struct isr_change *w = atomic_exchange(&s->queued, NULL);
    for (struct isr_change *next; w; w = next) {
        next = w->next;
        if (s->stopped)
            drop(w);
        else
            queue_change(s, w);
    }
}

static void on_mail(struct mail *m) {
    struct isr *s = container_of(m, struct isr, mail);
    atomic_store(&s->posted, false);
    take_queued(s);
    send(s);
}

void isr_request_change(struct isr *s, struct replica *p, uint32_t number) {
    struct isr_change *w = xcalloc(1, sizeof *w);
    w->replica = replica_ref(p);
    w->number = number;
    w->leader_epoch = p->leader_epoch;
    w->partition_epoch = p->partition_epoch;
    w->next = atomic_load(&s->queued);
    while (!atomic_compare_exchange_weak(&s->queued, &w->next, w))
        ;
    if (!atomic_exchange(&s->posted, true)) loop_post(s->all->ops.control, &s->mail);
}

struct isr *isr_create(struct replicas *all) {
    struct isr *s = xcalloc(1, sizeof *s);
    s->all = all;
    s->mail.deliver = on_mail;
    s->timer.on_due = on_timer;
    return s;
}

void isr_stop(struct isr *s) {
    s->stopped = true;
    loop_timer_cancel(s->all->ops.control, &s->timer);
    take_queued(s);
    for (struct isr_change *w; (w = s->waiting);) {
        s->waiting = w->next;
        drop(w);
    }
}

void isr_destroy(struct isr *s) {
    take_queued(s);
    for (int32_t i = 0; i < s->sent_n; i++) drop(s->sent[i]);
    if (s->sent) end_request(s);
    free(s);
}
