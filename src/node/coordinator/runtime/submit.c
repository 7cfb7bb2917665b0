/* Brings requests to their partition, answers those whose partition is not here, and returns the results.
 * Source: CoordinatorRuntime.contextOrThrow. */
#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/runtime/measures.h"
#include "node/coordinator/runtime/partition.h"

/* ---- requests that were submitted together, and may be on different threads ---- */

struct coord_siblings {
    struct mutex lock; /* guards their arena and their owner; never held during an append */
    int32_t left;
};

static struct coord_siblings *create_siblings(int32_t n) {
    struct coord_siblings *siblings = xmalloc(sizeof *siblings);
    mutex_init(&siblings->lock);
    siblings->left = n;
    return siblings;
}

void coord_lock_arena(const struct coord_op *op) {
    if (op->siblings) mutex_lock(&op->siblings->lock);
}

void coord_unlock_arena(const struct coord_op *op) {
    if (op->siblings) mutex_unlock(&op->siblings->lock);
}

static void return_to_owner(struct coord_op *op, const void *response) {
    struct coord_siblings *siblings = op->siblings;
    ASSERT(!op->answered);
    op->answered = true;
    op->response = response;

    coord_lock_arena(op);
    op->done(op); /* may free it */
    if (!siblings) return;

    bool is_last = --siblings->left == 0;
    mutex_unlock(&siblings->lock);
    if (!is_last) return;
    mutex_destroy(&siblings->lock);
    free(siblings);
}

/* ---- the way back ---- */

void coord_answer(struct coord_op *op, const void *response) {
    struct coord_measures *m = op->coord->config->measures;
    if (m && op->api == m->timed_api) coord_measure_since(m, &m->answer, op->submitted_ns);
    return_to_owner(op, response);
}

/* The broker that has served it measures it. */
void coord_answer_forwarded(struct coord_op *op, const void *response) { return_to_owner(op, response); }

void coord_answer_error(struct coord_op *op, int16_t error) {
    op->error = error;
    coord_lock_arena(op);
    void *response = op->api == COORD_MARKER ? NULL : op->coord->kind->error_response(op, error);
    coord_unlock_arena(op);
    coord_answer(op, response);
}

/* ---- the way in ---- */

static void on_held(struct mail *m);

static void step(struct coord_partition *p, struct coord_op *op) {
    struct shard_result r = {0};
    bool has_siblings = op->siblings; /* otherwise the shard may answer it, and it is gone */
    coord_lock_arena(op);
    p->coord->kind->step(p->shard, op, coord_now(p->coord), &r);
    ASSERT(r.answer || !has_siblings);
    if (has_siblings) coord_unlock_arena(op);

    if (r.read && p->unsettled >= 0 && loop_now(p->coord->loop) < p->reads_wait_until) {
        op->mail = (struct mail){.deliver = on_held, .next = p->reads};
        p->reads = &op->mail;
    } else {
        coord_finish_step(p, op, &r);
    }
    coord_partition_set_due(p);
}

void coord_release_reads(struct coord_partition *p) {
    for (struct mail *m = p->reads, *next; m; m = next) {
        next = m->next;
        loop_post(p->coord->loop, m);
    }
    p->reads = NULL;
}

static bool is_loading(const struct coord_partition *p) {
    return p && p->state == COORD_LOADING && (!p->resigned || p->again >= 0);
}

/* Requests meet a write only on a slow disk: a quick one is done before the loop reads its next letter. */
static bool is_busy(const struct coord_partition *p) { return is_loading(p) || (p && p->writes); }

/* Another broker has probably taken over, but this partition learns that only after its write. */
static bool should_look_elsewhere(const struct coord_partition *p, const struct coord_op *op) {
    if (!p || !p->writes || !op->is_from_client) return false;

    const struct coord_log_ops *ops = &p->coord->ops;
    return ops->hangs && ops->hangs(ops->arg, p->index);
}

/* True: the op begins again when the partition's write is over. */
static bool waits_for_write(struct coord_partition *p, struct coord_op *op) {
    if (op->hurries || !coord_partition_hold(p, &op->mail)) return false;
    op->mail.deliver = on_held;
    return true;
}

static void to_partition(struct coord *c, struct coord_op *op, int32_t index) {
    struct coord_partition *p = index >= 0 && index < c->cap ? c->partitions[index] : NULL;

    /* A stop waits for a moment without a write, which busy clients would never leave. */
    if (c->stopped || should_look_elsewhere(p, op)) p = NULL;
    if (waits_for_write(p, op)) return;

    int16_t error = is_busy(p) ? KERR_COORDINATOR_LOAD_IN_PROGRESS : KERR_NOT_COORDINATOR;
    bool active = p && p->state == COORD_ACTIVE && !p->writes, marker = op->api == COORD_MARKER;
    if (active && marker)
        coord_write_marker(p, op);
    else if (active)
        step(p, op);
    else
        coord_answer_error(op, marker ? error : c->kind->error_for_client(op->api, error));
}

/* Asks all partitions. If one is still loading, the answer would be incomplete, so it is an error. Such steps
 * write nothing. The op visits each member of the team in turn, and carries the response so far. It also
 * keeps its place while it waits for a write, because there may be no moment at which no partition writes. */
static void ask_all(struct coord *c, struct coord_op *op) {
    coord_lock_arena(op);
    void *all = c->rank || op->next_partition ? (void *)(uintptr_t)op->response : c->kind->none(op);
    bool ok = all;
    for (; ok && op->next_partition < c->cap; op->next_partition++) {
        struct coord_partition *p = c->partitions[op->next_partition];
        struct shard_result r = {0};
        if (is_busy(p)) {
            coord_unlock_arena(op);
            op->response = all;
            if (should_look_elsewhere(p, op) || !waits_for_write(p, op))
                coord_answer_error(op, KERR_COORDINATOR_LOAD_IN_PROGRESS);
            return;
        }
        if (!p || p->state != COORD_ACTIVE) continue;
        op->partitions_asked++;
        if (!c->kind->count(p->shard)) continue;
        c->kind->step(p->shard, op, coord_now(c), &r);
        ASSERT(!r.records_n && !r.after);
        ok = !r.error && r.response && c->kind->merge(op, &all, r.response);
    }
    coord_unlock_arena(op);
    op->next_partition = 0;
    if (!ok || c->rank + 1 == c->team_n) {
        coord_answer(op, ok ? all : NULL);
        return;
    }

    op->response = all;
    op->coord = c->team[c->rank + 1];
    op->mail.deliver = on_held;
    loop_post(op->coord->loop, &op->mail);
}

/* False: the op is for all partitions. */
static bool find_partition(const struct coord *c, const struct coord_op *op, int32_t *partition) {
    if (op->api == COORD_MARKER) {
        *partition = ((const struct coord_marker *)op->request)->partition;
        return true;
    }

    struct kstr key = c->kind->key(op);
    if (key.len < 0) return false;
    *partition = coord_partition_of(c, key);
    return true;
}

/* The number of partitions may have changed since the op was submitted. */
static void begin(struct coord *c, struct coord_op *op) {
    int32_t partition;
    if (find_partition(c, op, &partition))
        to_partition(c, op, partition);
    else
        ask_all(c, op);
}

static void on_held(struct mail *m) {
    struct coord_op *op = container_of(m, struct coord_op, mail);
    begin(op->coord, op);
}

static void on_submitted(struct mail *m) {
    struct coord_op *op = container_of(m, struct coord_op, mail);
    struct coord *c = op->coord;
    int64_t since = coord_measure_begin(c->config->measures, op->submitted_ns);
    if (op->may_be_forwarded && c->ops.forward(c->ops.arg, op)) return;

    begin(c, op);
    coord_measure_step(c->config->measures, since);
}

void coord_submit_here(struct coord *c, struct coord_op *op) {
    ASSERT(c->kind->key(op).len >= 0); /* an op for all partitions would be passed on to other members */
    op->coord = c;
    op->siblings = NULL;
    op->submitted_ns = coord_measure_submit(c->config->measures);
    on_submitted(&op->mail);
}

void coord_submit(struct coord *c, struct coord_op *ops, int32_t n) {
    int32_t left = 0;
    for (int32_t i = 0; i < n; i++) left += !ops[i].is_skipped;
    ASSERT(left > 0);
    struct coord_siblings *siblings = left > 1 && c->team_n > 1 ? create_siblings(left) : NULL;

    /* They may all be freed as soon as the last one is posted. */
    for (struct coord_op *op = ops; left; op++) {
        if (op->is_skipped) continue;
        left--;

        int32_t partition;
        bool has_choice = c->team_n > 1 && find_partition(c, op, &partition);
        op->coord = has_choice ? coord_owner(c, partition) : c->team[0];
        op->siblings = siblings;
        op->next_partition = 0;
        op->mail.deliver = on_submitted;
        op->submitted_ns = coord_measure_submit(op->coord->config->measures);
        loop_post(op->coord->loop, &op->mail);
    }
}

/* ---- answers of all shards ---- */

/* Lists grow by doubling, so the length determines the capacity. */
static size_t list_capacity(size_t n) {
    size_t cap = 16;
    while (cap < n) cap *= 2;
    return cap;
}

void *coord_list_append(struct arena *a, void *list, int32_t n, const void *more, int32_t more_n,
                        size_t size) {
    size_t have = (size_t)n, all = have + (size_t)more_n;
    char *both = list;
    if (!have || all > list_capacity(have)) {
        both = arena_calloc(a, list_capacity(all), size);
        if (!both) return NULL;
        if (have) memcpy(both, list, have * size);
    }

    if (more_n) memcpy(both + have * size, more, (size_t)more_n * size);
    return both;
}
