/* See queue.h.
 *
 *  1. Only a partition that uses ranges has records that back off or are ARCHIVING.
 *  2. An offset is in `letters` exactly if its delivery has letter_queued. It leaves ARCHIVING only through
 *     share_partition_end_letters. */
#include "node/coordinator/share/queue.h"

#include <string.h>

#include "base/assert.h"
#include "base/sort.h"
#include "node/coordinator/share/partition_internal.h"

static struct delivery *first_delivery(const struct share_partition *p) {
    return in_flight_delivery_in(&p->batches, INT64_MIN, INT64_MAX);
}

/* ---- back-off ---- */

static int32_t backoff_after(const struct share_policy *policy, int deliveries) {
    int entry = deliveries < policy->backoff_n ? deliveries : policy->backoff_n;
    return entry > 0 ? policy->backoff_ms[entry - 1] : 0;
}

void delivery_back_off(struct share_partition *p, struct delivery *d, int64_t failed_ms) {
    int32_t wait_ms = backoff_after(&p->policy, d->count);
    if (d->state != RECORD_AVAILABLE || !wait_ms) return;

    ASSERT(p->uses_ranges);
    in_flight_before(d);
    d->backs_off = true;
    d->failed_ms = failed_ms;
    in_flight_after(d);
    if (d->write) return; /* it keeps its lock, in case the write fails */

    d->lock.key = failed_ms + wait_ms + 1; /* failed_ms was rounded down */
    heap_insert(&p->locks, &d->lock);
}

void delivery_end_back_off(struct delivery *d) {
    ASSERT(d->backs_off && !heap_has(&d->lock));
    in_flight_before(d);
    d->backs_off = false;
    in_flight_after(d);
}

void share_partition_set_policy(struct share_partition *p, const struct share_policy *policy) {
    ASSERT(p->loaded && policy->backoff_n <= SHARE_BACKOFFS_MAX);
    bool same_backoff = policy->backoff_n == p->policy.backoff_n &&
                        !memcmp(policy->backoff_ms, p->policy.backoff_ms, sizeof policy->backoff_ms);

    p->policy = *policy;
    if (share_is_queue(p)) share_use_ranges(p);
    if (same_backoff) return;

    for (struct delivery *d = first_delivery(p); d; d = delivery_next(d, INT64_MAX)) {
        if (!d->backs_off || d->write) continue;
        delivery_unlock(p, d);
        delivery_end_back_off(d);
        d->lock.key = d->failed_ms; /* if it does not wait at all now */
        delivery_back_off(p, d, d->failed_ms);
    }
}

void share_partition_resume(struct share_partition *p, const struct share_limits *l, int64_t now_ms) {
    for (struct delivery *d = first_delivery(p); d; d = delivery_next(d, INT64_MAX)) {
        d->lock.key = now_ms;
        delivery_back_off(p, d, now_ms);

        /* The reason is not stored, but below the limit there can only have been this one. */
        d->rejected = d->state == RECORD_ARCHIVING && d->count < l->delivery_count_limit;
    }
    share_queue_letters(p, INT64_MIN, INT64_MAX);
}

/* ---- dead letters ---- */

void share_queue_letters(struct share_partition *p, int64_t first, int64_t last) {
    if (!p->batches.archiving) return;

    for (struct delivery *d = in_flight_delivery_in(&p->batches, first, last); d;
         d = delivery_next(d, last)) {
        if (d->state != RECORD_ARCHIVING || d->write || d->letter_queued) continue;

        struct share_failure failure = {.delivery_count = d->count, .rejected = d->rejected};
        delivery_range(d, &failure.first, &failure.last);
        vec_push(&p->letters, failure);
        d->letter_queued = true;
    }
}

bool share_partition_has_letters(const struct share_partition *p) { return p->letters.n > 0; }

int share_partition_next_letters(struct share_partition *p, struct share_failure *out, int max) {
    int n = p->letters.n < max ? p->letters.n : max;
    if (!n) return 0;

    sort_by(p->letters.at, n, first);
    memcpy(out, p->letters.at, (size_t)n * sizeof *out);
    return n;
}

/* Archives the failure's offsets up to `last`, and takes them out of it. */
static void archive_failure(struct share_partition *p, struct share_failure *failure, int64_t last,
                            struct share_write *w) {
    struct in_flight_batch *b = in_flight_floor(&p->batches, failure->first);
    if (!b->offsets) b = batch_isolate(p, b, failure->first, last);

    struct delivery *d = in_flight_at(b, failure->first);
    ASSERT(d->state == RECORD_ARCHIVING && d->letter_queued && b->last >= last);
    d->letter_queued = false;
    delivery_archive(p, d);
    share_write_add(w, d);

    p->complete += share_counted(p, failure->first, last);
    failure->first = last + 1;
}

void share_partition_end_letters(struct share_partition *p, int64_t offsets, bool dropped,
                                 struct share_write *w) {
    ASSERT(offsets > 0);
    *w = (struct share_write){.dropped = dropped ? offsets : 0};

    int ended = 0;
    while (offsets) {
        ASSERT(ended < p->letters.n);
        struct share_failure *failure = &p->letters.at[ended];
        int64_t size = failure->last - failure->first + 1, n = size < offsets ? size : offsets;

        w->last_dropped = failure->first + n - 1;
        archive_failure(p, failure, failure->first + n - 1, w);
        offsets -= n;
        ended += n == size;
    }

    p->letters.n -= ended;
    memmove(p->letters.at, p->letters.at + ended, (size_t)p->letters.n * sizeof *p->letters.at);
    share_write_finish(p, w);
}

/* ---- status ---- */

int64_t share_partition_retries_before(const struct share_partition *p, int64_t offset, int64_t *last) {
    if (!share_is_queue(p) || offset <= p->start) return 0;

    int64_t n = 0, first;
    for (struct delivery *d = in_flight_delivery_in(&p->batches, p->start, offset - 1); d;
         d = delivery_next(d, offset - 1)) {
        if (d->state != RECORD_AVAILABLE || !d->count) continue;

        delivery_range(d, &first, last);
        if (*last >= offset) *last = offset - 1;
        n += share_counted(p, first, *last);
    }
    return n;
}

bool share_partition_has_pending_work(const struct share_partition *p) {
    /* After a load, even the records whose back-off is over, or whose member has left, would wait again. */
    return p->batches.archiving || (p->policy.backoff_n && p->batches.count);
}

int64_t share_partition_backing_off(const struct share_partition *p) { return p->batches.backing_off; }
int64_t share_partition_archiving(const struct share_partition *p) { return p->batches.archiving; }

struct share_queue_status share_partition_queue_status(const struct share_partition *p,
                                                       const struct share_limits *l) {
    int64_t next_new = share_next_new(p);
    struct share_queue_status status = {.backing_off = p->batches.backing_off,
                                        .archiving = p->batches.archiving,
                                        .next_retry_ms = INT64_MAX,
                                        .oldest_retry_ms = INT64_MAX,
                                        .first_untried = p->start,
                                        .is_queue = share_is_queue(p)};
    if (!p->uses_ranges) return status;

    status.is_full = status.is_queue && next_new > share_last_allowed(p, l);
    status.first_untried = next_new;
    for (struct delivery *d = first_delivery(p); d; d = delivery_next(d, INT64_MAX)) {
        int64_t first, last;
        delivery_range(d, &first, &last);
        if (d->backs_off && !d->write && d->lock.key < status.next_retry_ms)
            status.next_retry_ms = d->lock.key;
        if (d->backs_off || d->state > RECORD_ACQUIRED || last < p->start) continue;

        /* Outside the heap, the key still says when the last lock or back-off ended. */
        bool is_held = d->state == RECORD_ACQUIRED, has_failed = d->count > is_held;
        int64_t since_ms = is_held ? d->lock.key - l->lock_duration_ms : d->lock.key;
        if (has_failed && since_ms < status.oldest_retry_ms) status.oldest_retry_ms = since_ms;
        if (!has_failed && first < status.first_untried) status.first_untried = first;
    }
    return status;
}
