/* Takes the records of a step to their answer: append, replay, wait for the commit, answer.
 *
 *  1. The records of a step are one batch, unless the step allows splitting them; then no answer waits for
 *     them.
 *  2. They are replayed only after the append, so a failed append leaves the state as it was.
 *  3. Answers leave in the order of their offsets. An answer without records waits for everything that was
 *     written before it, so that no client reads what may still be lost. An answer with only committed state
 *     leaves at once.
 *  4. What a new leader finds at the end of the log may have been acknowledged. So reads of committed state
 *     wait until that is committed, but not for long: while the log cannot be replicated, they return what
 *     was committed before.
 *  5. A partition appends one batch at a time. From a step to the replay of its last batch nothing else
 *     touches the shard, so the step's records stay valid. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/runtime/partition.h"

enum {
    READ_WAIT_SHARE = 5, /* reads wait for a fifth of the time that a write may take */
    ASK_PAUSE_MS = 50,
};

/* ---- batches ---- */

static size_t size_of(const struct shard_record *r) {
    return 32 + (size_t)r->key.len + (size_t)(r->value.len > 0 ? r->value.len : 0); /* an upper bound */
}

/* The records from `at` on that go into one batch. */
static int32_t batch_end(struct coord_partition *p, const struct shard_result *r, int32_t at) {
    if (r->atomic || at + 1 == r->records_n) return r->records_n;
    size_t max = p->coord->ops.max_batch(p->coord->ops.arg, p->index), size = BATCH_HEADER;
    int32_t end = at;
    while (end < r->records_n && (end == at || size + size_of(&r->records[end]) <= max))
        size += size_of(&r->records[end++]);
    return end;
}

static int build(struct coord *c, struct batch_builder *b, const struct shard_result *r, int32_t at,
                 int32_t n, uint8_t **bytes, size_t *size) {
    const struct shard_record *records = r->records + at;
    struct batch_options o = BATCH_OPTIONS_NONE;
    int64_t now = loop_wall(c->loop);
    if (r->transactional) {
        o.producer_id = r->producer_id;
        o.producer_epoch = r->producer_epoch;
        o.transactional = true;
    }
    o.compression = (enum compression)c->config->compression;
    batch_builder_init(b, &o, SIZE_MAX / 2);
    for (int32_t i = 0; i < n; i++) {
        const struct kbytes *k = &records[i].key, *v = &records[i].value;
        /* Not NULL: an empty value is not a tombstone. */
        const void *value = v->len < 0 ? NULL : v->p ? (const void *)v->p : "";
        int err = batch_builder_add(b, now, k->p, (size_t)k->len, value, v->len < 0 ? 0 : (size_t)v->len);
        if (err) return err;
    }
    return batch_builder_finish(b, c->codec, bytes, size);
}

static void replay(struct coord_partition *p, const struct shard_result *r, int32_t at, int32_t n,
                   int64_t first) {
    for (int32_t i = 0; i < n; i++) {
        const struct shard_record *x = &r->records[at + i];
        int err =
            p->coord->kind->replay(p->shard, first + i, r->transactional ? r->producer_id : NO_PRODUCER_ID,
                                   x->key, x->value, coord_now(p->coord));
        ASSERT(!err); /* we made it */
    }
}

static void tell_committed(struct coord_partition *p, int64_t offset) {
    if (p->coord->kind->committed) p->coord->kind->committed(p->shard, offset);
}

static void set_committed(struct coord_partition *p, int64_t offset) {
    p->committed = offset;
    tell_committed(p, offset);
}

/* ---- answer ---- */

static void settle(struct coord_partition *p, struct coord_op *op, void *after, int16_t error,
                   int16_t refused, void *response) {
    const struct coord_kind *kind = p->coord->kind;
    if (!op || op->api != COORD_MARKER) kind->written(p->shard, after, error, coord_now(p->coord));
    if (!op) return;
    if (error) refused = op->api == COORD_MARKER ? error : kind->error_for_client(op->api, error);
    if (refused)
        coord_answer_error(op, refused);
    else
        coord_answer(op, response);
}

static void answer_when_committed(struct coord_partition *p, struct coord_op *op,
                                  const struct shard_result *r) {
    struct coord_wait *w = xmalloc(sizeof *w);
    *w = (struct coord_wait){
        .offset = p->written,
        .deadline_ms = loop_now(p->coord->loop) + p->coord->config->write_timeout_ms,
        .op = op,
        .after = r->after,
        .error = r->error,
        .response = r->response,
        .since_ns = coord_measure_now(p->coord->config->measures),
    };
    *(p->last ? &p->last->next : &p->waiting) = w;
    p->last = w;
    if (!p->due_first) p->due_first = w;
}

/* The records of a step are in the log, or `error` says why they are not. */
static void end_step(struct coord_partition *p, struct coord_op *op, const struct shard_result *r,
                     int16_t error) {
    if (r->job) coord_job_start(p, r->job);

    bool read = r->read || (r->firm && p->unsettled < 0);
    if (!error && p->written > p->committed && (op || r->after) && !read)
        answer_when_committed(p, op, r);
    else
        settle(p, op, r->after, error, r->error, r->response);
    if (p->coord->config->check && p->coord->kind->check) p->coord->kind->check(p->shard);
}

/* ---- append ---- */

static bool is_marker(const struct coord_write *w) { return w->op && w->op->api == COORD_MARKER; }

static void end_batch(struct coord_partition *p, int16_t error) {
    struct coord *c = p->coord;
    struct coord_write *w = &p->write;
    if (is_marker(w)) return;

    if (w->since_ns) coord_measure_since(c->config->measures, &c->config->measures->append, w->since_ns);
    batch_builder_free(&w->builder);
    if (error && error != KERR_NOT_LEADER_OR_FOLLOWER)
        LOG_LIMITED(LOG_ERROR, "coord", "%s-%d: %d records cannot be written: %s", c->kind->topic, p->index,
                    w->end - w->at, kerr_name(error));
}

/* Builds a batch of the step's next records, and begins to append it. Returns like coord_log_ops.append. */
static int16_t append_next_batch(struct coord_partition *p) {
    struct coord *c = p->coord;
    struct coord_write *w = &p->write;
    w->at = w->end;
    w->end = batch_end(p, &w->step, w->at);
    w->batch = (struct coord_batch){.leader_epoch = p->leader_epoch,
                                    .transactional = w->step.transactional,
                                    .guard = w->op ? w->op->guard : 0};

    int err = build(c, &w->builder, &w->step, w->at, w->end - w->at, &w->batch.bytes, &w->batch.n);
    w->since_ns = coord_measure_now(c->config->measures);
    int16_t error = err ? KERR_UNKNOWN_SERVER_ERROR : c->ops.append(c->ops.arg, p->index, &w->batch);
    if (error) end_batch(p, error);
    return error;
}

static void end_writing(struct coord_partition *p, int16_t error) {
    free(p->write.extended);
    end_step(p, p->write.op, &p->write.step, error);
}

static void apply_batch(struct coord_partition *p) {
    const struct coord_write *w = &p->write;
    int64_t next = w->batch.next;
    int32_t n = is_marker(w) ? 1 : w->end - w->at;
    ASSERT(next >= p->written + n);

    if (w->batch.committed) set_committed(p, next);
    if (is_marker(w)) {
        const struct coord_marker *m = w->op->request;
        p->coord->kind->replay_marker(p->shard, next - 1, m->producer_id, m->commit);
    } else if (w->step.replay) {
        replay(p, &w->step, w->at, n, next - n);
    }
    p->written = next;
}

void coord_appended(struct coord_batch *batch) {
    struct coord_partition *p = container_of(batch, struct coord_partition, write.batch);
    int16_t error = batch->error;
    ASSERT(p->writes);

    end_batch(p, error);
    if (!error) apply_batch(p);
    if (!error && p->write.end < p->write.step.records_n) {
        error = append_next_batch(p);
        if (!error) return;
    }

    end_writing(p, error);
    coord_partition_end_write(p);
}

void coord_finish_step(struct coord_partition *p, struct coord_op *op, struct shard_result *r) {
    ASSERT(!p->writes);
    if (!r->answer) op = NULL; /* answered by the shard, now or later: it may be gone already */
    if (!r->records_n) {
        end_step(p, op, r, KERR_NONE);
        return;
    }

    struct coord_write *w = &p->write;
    *w = (struct coord_write){.op = op, .step = *r};
    w->extended = old_keys_add_tombstones(&p->old_keys, r, &w->step.records_n);
    if (w->extended) w->step.records = w->extended;

    int16_t error = append_next_batch(p);
    if (error)
        end_writing(p, error);
    else
        coord_partition_begin_write(p);
}

void coord_write_marker(struct coord_partition *p, struct coord_op *op) {
    const struct coord_marker *m = op->request;
    struct coord *c = p->coord;
    struct coord_write *w = &p->write;
    ASSERT(!p->writes && c->kind->replay_marker);

    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = m->producer_id;
    o.producer_epoch = m->epoch;
    o.transactional = true;
    int64_t time_ms = m->time_ms ? m->time_ms : loop_wall(c->loop);
    *w = (struct coord_write){.op = op,
                              .batch = {.bytes = w->marker,
                                        .leader_epoch = p->leader_epoch,
                                        .transaction_version = m->transaction_version}};
    w->batch.n = marker_batch_write(w->marker, &o, m->commit, m->coordinator_epoch, time_ms);
    ASSERT(w->batch.n <= sizeof w->marker);

    int16_t error = c->ops.append(c->ops.arg, p->index, &w->batch);
    if (error)
        coord_answer_error(op, error);
    else
        coord_partition_begin_write(p);
}

/* ---- the commit ---- */

static struct coord_wait *pop(struct coord_partition *p) {
    struct coord_wait *w = p->waiting;
    p->waiting = w->next;
    if (!w->next) p->last = NULL;
    if (p->due_first == w) p->due_first = w->next;
    return w;
}

static void end_wait(struct coord_partition *p, int16_t error) {
    struct coord_wait *w = pop(p);
    struct coord_measures *m = p->coord->config->measures;
    if (m && !error) coord_measure_since(m, &m->commit, w->since_ns);
    settle(p, w->op, w->after, error, w->error, w->response);
    free(w);
}

static void settle_loaded(struct coord_partition *p) {
    const struct coord_kind *kind = p->coord->kind;
    p->unsettled = -1;
    if (kind->settled) kind->settled(p->shard, coord_now(p->coord));
    coord_release_reads(p);
}

static void check_end(struct job *j) { /* worker */
    struct coord_partition *p = container_of(j, struct coord_partition, load);
    const struct coord_log_ops *ops = &p->coord->ops;
    p->is_end_committed = !ops->committed || ops->committed(ops->arg, p->index, p->leader_epoch, p->written);
}

static void on_end_checked(struct mail *m) {
    struct coord_partition *p = container_of(m, struct coord_partition, load.mail);
    if (p->is_end_committed) {
        set_committed(p, p->written);
        coord_on_committed(p, p->written);
    }
    coord_partition_end_write(p);
}

static void ask_log(struct coord_partition *p) {
    coord_partition_begin_write(p);
    coord_load_submit(p, check_end, on_end_checked);
}

void coord_ask_committed(struct coord_partition *p) {
    p->unsettled = p->written;
    p->reads_wait_until = loop_now(p->coord->loop) + p->coord->config->write_timeout_ms / READ_WAIT_SHARE;
    ask_log(p);
}

/* The shard stays. One that was loaded again in the same epoch would repeat markers that are under way. */
void coord_ask_committed_later(struct coord_partition *p) {
    if (p->ask_at == INT64_MAX) p->ask_at = loop_now(p->coord->loop) + ASK_PAUSE_MS;
    coord_partition_set_due(p);
}

void coord_ask_committed_again(struct coord_partition *p) {
    p->ask_at = INT64_MAX;
    if (p->unsettled < 0 && p->committed >= p->written) return;

    /* A question that hangs would hold back the resignation and the timeouts. */
    const struct coord_log_ops *ops = &p->coord->ops;
    if (ops->hangs && ops->hangs(ops->arg, p->index))
        coord_ask_committed_later(p);
    else
        ask_log(p);
}

void coord_on_committed(struct coord_partition *p, int64_t offset) {
    if (offset > p->written) offset = p->written;
    if (offset > p->committed) set_committed(p, offset);
    if (p->unsettled >= 0 && p->committed >= p->unsettled) settle_loaded(p);
    while (p->waiting && p->waiting->offset <= p->committed) end_wait(p, KERR_NONE);
    coord_partition_set_due(p);
}

/* A shard with waits_for_commit continues to wait, but no request does. */
static void give_up(struct coord_partition *p, struct coord_wait *w) {
    struct coord_op *op = w->op;
    ASSERT(p->due_first == w); /* all wait for the same time */
    p->due_first = w->next;
    w->op = NULL;
    if (op) coord_answer_error(op, p->coord->kind->error_for_client(op->api, KERR_REQUEST_TIMED_OUT));
}

void coord_expire_waits(struct coord_partition *p, int64_t now_ms) {
    if (p->reads_wait_until <= now_ms) coord_release_reads(p);
    if (!p->coord->kind->waits_for_commit)
        while (p->waiting && p->waiting->deadline_ms <= now_ms) end_wait(p, KERR_REQUEST_TIMED_OUT);
    else
        while (p->due_first && p->due_first->deadline_ms <= now_ms) give_up(p, p->due_first);
}

void coord_fail_waits(struct coord_partition *p, int16_t error) {
    while (p->waiting) end_wait(p, error);
}
