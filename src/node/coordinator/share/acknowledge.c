/* What happens to acquired records when a member acknowledges them, leaves, or exceeds its time; and the
 * write that makes it durable.
 *
 * An acknowledgement is checked and applied offset by offset. The first one that is not allowed undoes the
 * earlier ones of the same call. Records that were archived or lie before the start are skipped. */

#include "base/assert.h"
#include "base/container_of.h"
#include "base/sort.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/share/partition_internal.h"

struct change {
    struct share_partition *p;
    const struct share_limits *l;
    struct share_write *w;
    struct kstr member;
    int64_t now;
    const char *why;
};

void share_write_free(struct share_write *w) {
    vec_free(&w->batches);
    *w = (struct share_write){0};
}

static void start_write(struct share_partition *p, struct share_write *w, bool waits) {
    *w = (struct share_write){0};
    if (!waits) return;
    if (++p->last_write == 0) ++p->last_write;
    w->id = p->last_write;
}

void share_write_add(struct share_write *w, const struct delivery *d) {
    struct state_batch x = {.state = (int8_t)d->state, .delivery_count = d->count};
    delivery_range(d, &x.first, &x.last);
    struct state_batch *before = w->batches.n ? &w->batches.at[w->batches.n - 1] : NULL;
    if (before && before->last + 1 == x.first && before->state == x.state &&
        before->delivery_count == x.delivery_count)
        before->last = x.last;
    else
        vec_push(&w->batches, x);
}

/* After a delivery was given back: at the delivery limit, it has been archived instead. */
static void count_dropped(const struct share_partition *p, struct share_write *w, const struct delivery *d) {
    int64_t first, last;
    delivery_range(d, &first, &last);
    if (d->state != RECORD_ARCHIVED || last < p->start) return;

    w->dropped += share_counted(p, first, last);
    w->last_dropped = last;
}

static void count_rejected(const struct share_partition *p, struct share_write *w, const struct delivery *d) {
    int64_t first;
    delivery_range(d, &first, &w->last_rejected);
    w->rejected += share_counted(p, first, w->last_rejected);
}

static void count_complete(struct share_partition *p, const struct delivery *d) {
    int64_t first, last;
    if (!record_state_final((enum record_state)d->state)) return;
    delivery_range(d, &first, &last);
    p->complete += share_counted(p, first, last);
}

/* Below the start nothing becomes available again. */
static enum record_state released(const struct share_partition *p, const struct delivery *d) {
    int64_t first, last;
    delivery_range(d, &first, &last);
    return last < p->start ? RECORD_ARCHIVED : RECORD_AVAILABLE;
}

/* ---- the end of a write ---- */

static void end_one(struct share_partition *p, struct delivery *d, bool ok) {
    int64_t first, last;
    delivery_range(d, &first, &last);
    if (record_state_final((enum record_state)d->state)) p->complete -= share_counted(p, first, last);
    delivery_end(p, d, ok);
    count_complete(p, d);
}

static void end_all(struct share_partition *p, const struct share_write *w, bool ok) {
    for (int i = 0; i < w->batches.n; i++) {
        const struct state_batch *x = &w->batches.at[i];
        struct delivery *d = in_flight_delivery_in(&p->batches, x->first, x->last);
        for (; d; d = delivery_next(d, x->last))
            if (d->write == w->id) end_one(p, d, ok);
    }
}

bool share_partition_written(struct share_partition *p, const struct share_write *w, bool ok) {
    if (w->id) end_all(p, w, ok);
    if (!ok) p->unwritten_merges += w->merges;
    for (int i = 0; p->uses_ranges && i < w->batches.n; i++) {
        share_queue_letters(p, w->batches.at[i].first, w->batches.at[i].last);
        share_merge_finished(p, w->batches.at[i].first, w->batches.at[i].last);
    }

    if (ok || !w->id) return share_advance(p) || w->id || p->uses_ranges;
    /* What comes back without a lock may lie before the start by now. */
    share_archive(p, INT64_MIN, p->start - 1, RECORD_AVAILABLE, false);
    return true;
}

void share_write_finish(struct share_partition *p, struct share_write *w) {
    if (w->batches.n) share_write_merges(p, w);
    w->state_epoch = p->state_epoch;
    w->start_offset = p->start;
    w->delivery_complete = p->complete;
    ASSERT(p->complete >= 0 && p->complete <= share_partition_in_flight(p));
}

/* ---- acknowledging ---- */

static int16_t reject_change(struct change *c, int16_t code, const char *why) {
    c->why = why;
    return code;
}

static int16_t move_one(struct change *c, struct delivery *d, int8_t type) {
    static const enum record_state becomes[] = {
        [SHARE_GAP] = RECORD_ARCHIVED,
        [SHARE_ACCEPT] = RECORD_ACKNOWLEDGED,
        [SHARE_RELEASE] = RECORD_AVAILABLE,
    };
    if (type == SHARE_RENEW) {
        if (!c->l->renew)
            return reject_change(c, KERR_INVALID_RECORD_STATE, "locks cannot be renewed in this group");
        delivery_lock(c->p, d, c->now + c->l->lock_duration_ms);
        return 0;
    }
    ASSERT(type >= SHARE_GAP && type <= SHARE_REJECT);
    enum record_state to = type == SHARE_REJECT ? share_given_up(c->p) : becomes[type];
    if (!delivery_begin(c->p, d, to, c->l->delivery_count_limit, c->w->id))
        return reject_change(c, KERR_INVALID_RECORD_STATE, "the record cannot change to that state");
    d->rejected = type == SHARE_REJECT;
    if (type == SHARE_RELEASE) delivery_back_off(c->p, d, c->now);

    share_write_add(c->w, d);
    if (type == SHARE_RELEASE) count_dropped(c->p, c->w, d);
    bool is_letter = d->state == RECORD_ARCHIVING;
    if (is_letter || (d->rejected && to == RECORD_ARCHIVED)) count_rejected(c->p, c->w, d);
    c->w->has_letters |= is_letter;
    c->w->has_accepted |= type == SHARE_ACCEPT;
    count_complete(c->p, d);
    return 0;
}

static bool holds(const struct change *c, const struct delivery *d) {
    return d->member && kstr_equal(d->member->id, c->member);
}

static int16_t acknowledge_offsets(struct change *c, struct in_flight_batch *b,
                                   const struct share_acknowledgement *a) {
    int64_t first = a->first > c->p->start ? a->first : c->p->start;
    int64_t end = a->last < b->last ? a->last : b->last;
    for (int64_t at = first > b->first ? first : b->first; at <= end; at++) {
        struct delivery *d = in_flight_at(b, at);
        if (d->state != RECORD_ACQUIRED)
            return reject_change(c, KERR_INVALID_RECORD_STATE, "the record is not acquired");
        if (!holds(c, d)) return reject_change(c, KERR_INVALID_RECORD_STATE, "another member has the record");
        int16_t error = move_one(c, d, a->types[a->types_n > 1 ? at - a->first : 0]);
        if (error) return error;
    }
    return 0;
}

/* A batch with one state belongs to one member as a whole. */
static int16_t check_whole(struct change *c, const struct delivery *d) {
    if (!d->member) return reject_change(c, KERR_INVALID_RECORD_STATE, "the records are not acquired");
    if (!holds(c, d)) return reject_change(c, KERR_INVALID_RECORD_STATE, "another member has the records");
    ASSERT(d->state == RECORD_ACQUIRED && !d->write);
    return 0;
}

static int16_t acknowledge_batch(struct change *c, struct in_flight_batch *b,
                                 const struct share_acknowledgement *a) {
    if (b->last < c->p->start) return 0;
    if (!b->offsets) {
        int16_t error = check_whole(c, &b->whole);
        if (error) return error;
        if (batch_within(b, a->first, a->last) && a->types_n == 1 && !batch_over_start(c->p, b))
            return move_one(c, &b->whole, a->types[0]);
        batch_split(c->p, b);
    }
    return acknowledge_offsets(c, b, a);
}

/* With ranges: acknowledges the batch's first run of offsets that have the same type. *b becomes that run. */
static int16_t acknowledge_run(struct change *c, struct in_flight_batch **b,
                               const struct share_acknowledgement *a) {
    int64_t first = a->first > (*b)->first ? a->first : (*b)->first;
    int64_t end = a->last < (*b)->last ? a->last : (*b)->last;
    if (first < c->p->start) first = c->p->start;
    if (first > end) return 0;

    int16_t error = check_whole(c, &(*b)->whole);
    if (error) return error;

    int8_t type = a->types[a->types_n > 1 ? first - a->first : 0];
    int64_t last = a->types_n > 1 ? first : end;
    while (last < end && a->types[last + 1 - a->first] == type) last++;

    *b = batch_isolate(c->p, *b, first, last);
    return move_one(c, &(*b)->whole, type);
}

static int16_t acknowledge_one(struct change *c, const struct share_acknowledgement *a) {
    struct in_flight *f = &c->p->batches;
    if (a->last < c->p->start) return 0; /* the log has moved on */
    struct in_flight_batch *b = in_flight_floor(f, a->first);
    if (!b && a->first < c->p->start) b = in_flight_floor(f, c->p->start);
    if (!b) return reject_change(c, KERR_INVALID_RECORD_STATE, "there are no such records in flight");
    struct in_flight_batch *end = in_flight_floor(f, a->last);
    if (end->last < a->first)
        return reject_change(c, KERR_INVALID_REQUEST, "the first offset was not acquired");
    if (a->last > end->last)
        return reject_change(c, KERR_INVALID_REQUEST, "the last offset was not acquired");
    int16_t error = 0;
    for (; !error && b && b->first <= a->last; b = in_flight_next(b)) {
        if (c->p->uses_ranges && !b->offsets)
            error = acknowledge_run(c, &b, a);
        else
            error = acknowledge_batch(c, b, a);
    }
    return error;
}

int16_t share_partition_acknowledge(struct share_partition *p, struct kstr member,
                                    const struct share_acknowledgement *a, size_t n,
                                    const struct share_limits *l, int64_t now_ms, struct share_write *w,
                                    const char **why) {
    struct change c = {.p = p, .l = l, .w = w, .member = member, .now = now_ms};
    int16_t error = 0;
    ASSERT(p->loaded);
    start_write(p, w, true);
    for (size_t i = 0; !error && i < n; i++) error = acknowledge_one(&c, &a[i]);
    if (error) {
        end_all(p, w, false);
        share_write_free(w);
        *why = c.why;
        return error;
    }
    share_write_finish(p, w);
    return 0;
}

/* ---- releasing ---- */

static void divide_at_start(struct share_partition *p, struct in_flight_batch *b) {
    if (p->uses_ranges)
        batch_cut(p, b, p->start);
    else
        batch_split(p, b);
}

void share_partition_release(struct share_partition *p, struct kstr member, const struct share_limits *l,
                             struct share_write *w) {
    struct share_member *m = share_member_find(p, member);
    start_write(p, w, true);
    if (m) m->refs++;
    while (m && m->first) {
        struct delivery *d = m->first;
        if (!d->batch->offsets && batch_over_start(p, d->batch)) {
            divide_at_start(p, d->batch);
            continue;
        }
        bool begun = delivery_begin(p, d, released(p, d), l->delivery_count_limit, w->id);
        ASSERT(begun);
        share_write_add(w, d);
        count_dropped(p, w, d);
        count_complete(p, d);
    }
    if (m) share_member_put(p, m);
    sort_by(w->batches.at, w->batches.n, first);
    share_write_finish(p, w);
}

/* ---- the end of locks ---- */

static void count_timed_out(const struct share_partition *p, struct share_write *w,
                            const struct delivery *d) {
    int64_t first;
    delivery_range(d, &first, &w->last_timed_out);
    w->timed_out += share_counted(p, first, w->last_timed_out);
}

static void expire_one(struct share_partition *p, struct delivery *d, const struct share_limits *l,
                       struct share_write *w) {
    heap_remove(&p->locks, &d->lock);
    if (d->write) {
        d->lock_ended = true;
        return;
    }
    if (d->backs_off) {
        delivery_end_back_off(d);
        return;
    }

    ASSERT(d->state == RECORD_ACQUIRED);
    bool moved = delivery_move(p, d, released(p, d), 0, l->delivery_count_limit, NULL);
    ASSERT(moved);
    delivery_back_off(p, d, d->lock.key);

    w->expired += d->batch->offsets ? 1 : in_flight_size(d->batch);
    if (d->state == RECORD_ARCHIVING) count_timed_out(p, w, d);
    share_write_add(w, d);
    count_dropped(p, w, d);
    count_complete(p, d);
}

void share_partition_expire(struct share_partition *p, const struct share_limits *l, int64_t now_ms,
                            struct share_write *w) {
    start_write(p, w, false);
    for (struct heap_node *n; (n = heap_min(&p->locks)) && n->key <= now_ms;) {
        struct delivery *d = container_of(n, struct delivery, lock);
        if (!d->batch->offsets && batch_over_start(p, d->batch) && !d->write)
            divide_at_start(p, d->batch);
        else
            expire_one(p, d, l, w);
    }
    sort_by(w->batches.at, w->batches.n, first);
    share_write_finish(p, w);
}
