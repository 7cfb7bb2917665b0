/* Any thread may queue a change. The control thread gathers changes, sends them, and passes the answers to
 * the replicas. What could not be decided stays in `waiting` and is sent with the next request, RETRY_MS
 * later. If newer metadata has made a change pointless, that is noticed when the request is built or when its
 * answer comes. */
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
#include "node/storage/log.h"

enum {
    RETRY_MS = 50,
    AT_MOST = 10000, /* partitions of a request */
    HELD_MS = 5,     /* a log's lock, before its disk is thought to hang */
};

struct isr_change {
    struct isr_change *next;
    struct replica *replica; /* a reference */
    uint32_t number;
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
    bool held; /* a log's lock was not free: its change waits for the next request */
    bool stopped;
};

static void drop(struct isr_change *w) {
    replica_unref(w->replica);
    free(w);
}

static void queue_change(struct isr *s, struct isr_change *w) {
    w->next = s->waiting;
    s->waiting = w;
}

static struct isr_change *copy_change(const struct isr_change *w) {
    struct isr_change *copy = xmalloc(sizeof *copy);
    *copy = *w;
    replica_ref(copy->replica);
    return copy;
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

/* False: the change is obsolete, or waits for the next request. */
static bool fill_partition(struct isr *s, const struct isr_change *w,
                           struct alter_partition_request_partition_data *out) {
    struct replica *p = w->replica;
    struct leading *l;
    alter_partition_request_partition_data_init(out);
    if (!log_lock_within(p->log, s->held ? 0 : HELD_MS)) {
        s->held = true;
        queue_change(s, copy_change(w));
        return false;
    }
    l = p->leading;
    bool stands = l && l->pending_isr_change == w->number;
    if (stands) {
        int32_t *ids = arena_calloc(&s->arena, (size_t)l->n + 1, sizeof *ids);
        int64_t *epochs = arena_calloc(&s->arena, (size_t)l->n + 1, sizeof *epochs);
        ASSERT(ids && epochs);
        int32_t n = leading_proposed_isr(p, s->all->ops.broker_epoch(s->all->ops.arg), ids, epochs);
        out->partition_index = p->index;
        out->leader_epoch = p->leader_epoch;
        out->partition_epoch = p->partition_epoch;
        out->new_isr = ids;
        out->new_isr_n = n;
        out->new_isr_with_epochs = arena_calloc(&s->arena, (size_t)n, sizeof *out->new_isr_with_epochs);
        for (int32_t i = 0; i < n; i++) {
            struct alter_partition_request_broker_state *b =
                &out->new_isr_with_epochs[out->new_isr_with_epochs_n++];
            alter_partition_request_broker_state_init(b);
            b->broker_id = ids[i];
            b->broker_epoch = epochs[i];
        }
    }
    log_unlock(p->log);
    return stands;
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
        if (!fill_partition(s, all[i], &partitions[s->sent_n])) {
            drop(all[i]);
            continue;
        }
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
    s->held = false;
    while (!s->stopped && !s->sent && s->waiting && !s->held) send_some(s);
    if (s->held && !s->sent && !s->stopped) retry_later(s);
}

/* ---- the answer ---- */

static struct isr_change **find(struct isr *s, const struct uuid *topic, int32_t partition) {
    int32_t at = binary_search(i, s->sent_n, -compare(topic, partition, s->sent[i]->replica));
    return at < 0 ? NULL : &s->sent[at];
}

static bool deliver_answer(const struct isr_change *w,
                           const struct alter_partition_response_partition_data *r) {
    struct isr_answer a = {.error = r->error_code,
                           .leader_epoch = r->leader_epoch,
                           .partition_epoch = r->partition_epoch,
                           .isr = r->isr,
                           .isr_n = r->isr_n};
    struct replica *p = w->replica;
    if (!log_lock_within(p->log, HELD_MS)) return true; /* the controller says the same again */
    bool again = leading_answered(p, w->number, &a);
    log_unlock(p->log);
    if (a.error)
        LOG_LIMITED(LOG_INFO, "replica", "%s: the controller does not change the ISR: %s", log_name(p->log),
                    kerr_name(a.error));
    return again;
}

static void on_answer(void *arg, int err, const struct alter_partition_response *r) {
    struct isr *s = arg;
    int16_t error = err ? KERR_NONE : r->error_code;
    ASSERT(s->sent && s->sent_n > 0);
    if (err || error)
        LOG_LIMITED(LOG_WARN, "replica", "the controller did not accept the ISR changes: %s",
                    err ? oerr_text(err) : kerr_name(error));
    bool *decided = xcalloc((size_t)s->sent_n, sizeof *decided);
    for (int32_t t = 0; !err && !error && t < r->topics_n; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++) {
            struct isr_change **w =
                find(s, &r->topics[t].topic_id, r->topics[t].partitions[i].partition_index);
            if (w && !decided[w - s->sent])
                decided[w - s->sent] = !deliver_answer(*w, &r->topics[t].partitions[i]);
        }
    bool all = true;
    for (int32_t i = 0; i < s->sent_n; i++) {
        if (decided[i] || s->stopped)
            drop(s->sent[i]);
        else {
            queue_change(s, s->sent[i]);
            all = false;
        }
    }
    free(decided);
    end_request(s);
    if (all)
        send(s);
    else if (!s->stopped)
        retry_later(s);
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
