/* Brings requests to their partition, answers those whose partition is not here, and returns the results.
 * Source: CoordinatorRuntime.contextOrThrow. */
#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/runtime/measures.h"
#include "node/coordinator/runtime/partition.h"

/* ---- the way back ---- */

void coord_answer(struct coord_op *op, const void *response) {
    ASSERT(!op->answered);
    struct coord_measures *m = op->coord->config->measures;
    op->answered = true;
    op->response = response;
    if (m && op->api == m->timed_api) coord_measure_since(m, &m->answer, op->submitted_ns);
    op->done(op);
}

void coord_answer_error(struct coord_op *op, int16_t error) {
    op->error = error;
    coord_answer(op, op->api == COORD_MARKER ? NULL : op->coord->kind->error_response(op, error));
}

/* ---- the way in ---- */

static void on_held(struct mail *m);

static void step(struct coord_partition *p, struct coord_op *op) {
    struct shard_result r = {0};
    p->coord->kind->step(p->shard, op, coord_now(p->coord), &r);
    if (r.read && p->unsettled >= 0 && loop_now(p->coord->loop) < p->patient_until) {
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

/* Others see a write only if it takes long: then another thread runs the loop. */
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
    if (should_look_elsewhere(p, op)) p = NULL;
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
 * write nothing. */
static void ask_all(struct coord *c, struct coord_op *op) {
    for (int32_t i = 0; i < c->cap; i++) {
        struct coord_partition *p = c->partitions[i];
        if (p && p->writes && !should_look_elsewhere(p, op) && waits_for_write(p, op)) return;
    }

    void *all = c->kind->none(op);
    bool ok = all;
    for (int32_t i = 0; ok && i < c->cap; i++) {
        struct coord_partition *p = c->partitions[i];
        struct shard_result r = {0};
        if (is_busy(p)) {
            coord_answer_error(op, KERR_COORDINATOR_LOAD_IN_PROGRESS);
            return;
        }
        if (!p || p->state != COORD_ACTIVE) continue;
        if (!c->kind->count(p->shard)) continue;
        c->kind->step(p->shard, op, coord_now(c), &r);
        ASSERT(!r.records_n && !r.after);
        ok = !r.error && r.response && c->kind->merge(op, &all, r.response);
    }
    coord_answer(op, ok ? all : NULL);
}

static void begin(struct coord *c, struct coord_op *op) {
    bool marker = op->api == COORD_MARKER;
    struct kstr key = marker ? KSTR("") : c->kind->key(op);
    if (marker)
        to_partition(c, op, ((const struct coord_marker *)op->request)->partition);
    else if (key.len < 0)
        ask_all(c, op);
    else
        to_partition(c, op, coord_partition_of(c, key));
}

static void on_held(struct mail *m) {
    struct coord_op *op = container_of(m, struct coord_op, mail);
    begin(op->coord, op);
}

static void on_submitted(struct mail *m) {
    struct coord_op *ops = container_of(m, struct coord_op, mail);
    struct coord *c = ops->coord;
    int64_t submitted = ops->submitted_ns, since;
    since = coord_measure_begin(c->config->measures, ops->n, submitted);
    /* The last `done` may free them all. */
    for (int32_t i = 0, n = ops->n; i < n; i++) {
        ops[i].coord = c;
        ops[i].submitted_ns = submitted;
        begin(c, &ops[i]);
        since = coord_measure_step(c->config->measures, since);
    }
}

void coord_submit(struct coord *c, struct coord_op *ops, int32_t n) {
    ASSERT(n > 0);
    ops->coord = c;
    ops->n = n;
    ops->mail.deliver = on_submitted;
    ops->submitted_ns = coord_measure_submit(c->config->measures, n);
    loop_post(c->loop, &ops->mail);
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
