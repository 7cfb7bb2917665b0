/* See share_take.h. Used by handlers/share_fetch; reads with storage/log. */
#include "node/server/share_fetch/share_take.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/replica/read_lock.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/replica/role.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/network/security/rights.h"
#include "node/server/partitions/current_leader.h"
#include "node/server/share_fetch/share_read.h"
#include "node/storage/repair/damage.h"

enum { TRIES = 4 };                               /* others acquire from the same share partition meanwhile */
enum { MANY_PARTS = 2000, MANY_BYTES = 4 << 20 }; /* going through them would hold up the loop */

/* ---- the beginning ---- */

static void open_part(struct share_take *t, struct share_part *p, int16_t denied) {
    const struct request *r = t->request;
    const struct topic *topic = image_topic_by_id(request_image(t->request), &p->item.topic);
    const struct partition *led = topic ? topic_partition(topic, p->item.partition) : NULL;
    if (!topic && !p->item.named)
        p->error = KERR_UNKNOWN_TOPIC_ID;
    else if (topic && denied)
        p->error = denied;
    else if (!led)
        p->error = KERR_UNKNOWN_TOPIC_OR_PARTITION;
    else
        p->shared =
            shares_open(r->node->shares, r->net, t->group, &p->item.topic, p->item.partition, &p->error);
    /* Ours is being recovered, and is waited for. */
    t->elsewhere |= !p->shared && error_names_leader(p->error) && led->leader != r->node->id;
    p->answered = p->error != 0;
}

bool share_take_open(struct share_take *t) {
    bool any = false;
    int16_t denied = KERR_NONE;
    for (int32_t i = 0; i < t->parts_n; i++) {
        const struct uuid *topic = &t->parts[i].item.topic;
        if (!i || !uuid_equal(topic, &t->parts[i - 1].item.topic))
            denied = rights_on_topic(t->request, ACL_READ, topic, KSTR_NULL, 1);
        open_part(t, &t->parts[i], denied);
        any |= t->parts[i].shared != NULL;
    }
    return any && t->max_records > 0 && t->max_bytes > 0;
}

/* ---- what the loop leaves to a job ---- */

static void give_up(struct share_take *t, const struct share_part *p) {
    ASSERT(t->on_loop);
    if (!t->gave_up) t->lane = p ? log_dir(p->shared->replica->log) : NULL;
    t->gave_up = true;
}

/* False: the loop has given up. */
static bool lock_log(struct share_take *t, const struct share_part *p) {
    struct replica *replica = p->shared->replica;
    if (!t->on_loop)
        log_lock(replica->log);
    else if (t->gave_up || !replica_try_lock_to_read(replica))
        give_up(t, p);
    return !t->gave_up;
}

/* ---- an evaluation ---- */

/* It has ended here: because another broker leads the partition now? */
static void look_whether_led(struct share_take *t, struct share_part *p) {
    struct replica *replica = p->shared->replica;
    if (!lock_log(t, p)) return;

    p->error = replica_check_leader(replica, -1);
    log_unlock(replica->log);
    p->answered = p->error;
    t->elsewhere |= p->answered;
}

static void look_where(struct share_take *t, struct share_part *p) {
    bool ended = false;
    p->readable = false;
    if (p->remote) p->error = KERR_NONE; /* the store may be back */
    p->remote = false;
    if (!p->shared || p->error) return;
    shared_lock(p->shared);
    if (p->shared->state == SHARED_FAILED) {
        p->error = p->shared->error;
        p->answered = true;
    } else if (p->shared->state == SHARED_ACTIVE && p->shared->is_idle) {
        shared_revive(p->shared);
    } else if (p->shared->state == SHARED_ACTIVE) {
        shared_configure(p->shared, t->settings);
        p->readable = share_partition_can_acquire(p->shared->core, &p->shared->limits);
        if (p->readable) p->offset = share_partition_next_fetch(p->shared->core);
        p->reach = share_partition_reach(p->shared->core, p->offset, t->max_records);
    } else {
        p->fresh |= p->shared->state == SHARED_LOADING;
        ended = p->shared->state == SHARED_FENCED;
    }
    shared_unlock(p->shared);
    if (ended) look_whether_led(t, p);
}

/* With the log's lock held. The size of the batches from `first` to `last`; UINT32_MAX: not known, or the
 * segment or the bound ends before. */
static uint32_t bytes_between(struct log *log, int64_t first, int64_t last, int64_t bound) {
    struct log_slice from = {0}, to = {0};
    uint32_t bytes = UINT32_MAX;
    if (last < first || last >= bound) return bytes;

    bool is_found =
        !log_read(log, first, 1, bound, true, NULL, &from) && !log_read(log, last, 1, bound, true, NULL, &to);
    if (is_found && from.file && from.file == to.file && from.position <= to.position)
        bytes = (uint32_t)(to.position - from.position) + to.len;

    file_unref(from.file);
    file_unref(to.file);
    return bytes;
}

/* With the log's lock held. OE_AGAIN: only a job may do that. */
static int read_local(const struct share_take *t, struct share_part *p, int64_t offset, uint32_t limit,
                      int64_t bound, bool min_one) {
    struct replica *replica = p->shared->replica;
    struct arena *aborted_to = t->settings->read_committed ? &t->request->arena : NULL;
    if (!t->on_loop) return replica_read(replica, offset, limit, bound, min_one, aborted_to, &p->slice);

    /* Verifying many bytes would take long, but fresh ones do not need it. */
    int err = (limit < MANY_BYTES ? log_verify_and_read : log_read_verified)(
        replica->log, offset, limit, bound, min_one, aborted_to, &p->slice);
    return err == OE_UNVERIFIED || err == OE_CORRUPT ? OE_AGAIN : err;
}

/* With the log's lock held. */
static int16_t read_locked(struct share_take *t, struct share_part *p, uint32_t limit, bool min_one) {
    struct replica *replica = p->shared->replica;
    struct log *log = replica->log;
    if (!replica_leads(replica)) return replica_refusal(replica);
    if (replica_is_being_restored(replica)) {
        p->restoring = p->answered = true;
        return KERR_OFFSET_NOT_AVAILABLE;
    }
    if (replica->mirror == MIRROR_REWINDING)
        return 0; /* the fetch waits until the link has moved the group */

    int err = replica_open(replica, loop_wall(t->request->net->loop));
    if (err) return kerr_of_storage(err);
    if (replica_has_unchecked_keys(replica)) return KERR_NOT_LEADER_OR_FOLLOWER;

    bool committed = t->settings->read_committed;
    int64_t bound = committed ? log_last_stable_offset(log) : log_high_watermark(log);
    p->log_start = log_start_offset(log);
    if (p->offset < p->log_start) return KERR_OFFSET_OUT_OF_RANGE;
    /* An administrator may have set the group's offset beyond the end of the log: then the fetch waits. (The
     * reference sends an empty response at once, so the client asks again at once.) */
    if (p->offset >= bound) return 0;

    int64_t offset = p->offset;
    if (offset < log_local_start_offset(log) && t->on_loop) { /* that needs more than a reader's lock */
        give_up(t, p);
        return KERR_NONE;
    }
    if (offset < log_local_start_offset(log)) {
        struct arena *aborted_to = committed ? &t->request->arena : NULL;
        int result = remote_read(replica, offset, limit, bound, min_one, aborted_to, &p->slice);
        p->remote = result != OE_RANGE;
        t->loading |= result > 0;
        t->request->store_failed |= result == OE_IO;
        if (p->remote) return result < 0 ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
        offset = log_local_start_offset(log);
    }

    /* The whole slice is verified. Clients allow 50 MB for 500 records, so it ends where those do. */
    int64_t needed = bytes_between(log, offset, p->reach - 1, bound);
    if (needed < t->min_bytes) needed = t->min_bytes;
    if (needed < limit) limit = (uint32_t)needed;
    err = read_local(t, p, offset, limit, bound, min_one);
    if (err != OE_AGAIN || !t->on_loop) return kerr_of_storage(err);

    give_up(t, p);
    return KERR_NONE;
}

/* An error of the store or of a restore waits with the fetch. Clients ask again without a pause, and would
 * spin. */
static bool errors_wait(const struct share_part *p) { return p->remote || p->restoring; }

static void read_part(struct share_take *t, struct share_part *p, uint32_t limit, bool min_one) {
    struct log *log = p->shared->replica->log;
    file_unref(p->slice.file);
    p->slice = (struct log_slice){0};
    p->remote = false;
    if (!lock_log(t, p)) return;

    this_thread.hurries = t->on_loop;
    p->error = read_locked(t, p, limit, min_one);
    this_thread.hurries = false;
    log_unlock(log);

    if (errors_wait(p) ? p->slice.len > 0 : p->error || p->slice.segment_ends) t->at_once = true;
    t->bytes += p->slice.len;
}

static uint32_t limit_of(const struct share_take *t, int32_t readable, int32_t which) {
    if (t->max_bytes >= readable)
        return (uint32_t)(t->max_bytes / readable + (which ? 0 : t->max_bytes % readable));
    return which < t->max_bytes; /* a byte for the first of them */
}

/* If several share partitions are being loaded for a fetch, it gets the first that has records: the reference
 * answers when that is loaded, and there are clients whose tests count on it. */
static void look(struct share_take *t) {
    int32_t readable = 0, which = 0;
    bool min_one = true, has_fresh = false;
    t->bytes = 0;
    t->at_once = t->loading = false;

    for (int32_t i = 0; i < t->parts_n; i++) {
        look_where(t, &t->parts[i]);
        readable += t->parts[i].readable;
    }
    for (int32_t i = 0; i < t->parts_n; i++) {
        struct share_part *p = &t->parts[i];
        p->readable &= !(p->fresh && has_fresh);
        if (!p->readable) continue;
        read_part(t, p, limit_of(t, readable, which++), min_one);
        if (p->slice.len) min_one = false;
        has_fresh |= p->fresh && p->slice.len;
    }
}

bool share_take_try_look(struct share_take *t) {
    t->on_loop = true;
    t->gave_up = false;
    if (t->parts_n >= MANY_PARTS)
        give_up(t, NULL);
    else
        look(t);
    if (!t->gave_up) return true;

    /* The job must meet the errors of reads again, or it would not act on them. */
    share_take_drop(t);
    for (int32_t i = 0; i < t->parts_n; i++)
        if (t->parts[i].readable && !t->parts[i].restoring) t->parts[i].error = KERR_NONE;
    return false;
}

void share_take_look(struct share_take *t) {
    t->on_loop = t->gave_up = false;
    look(t);
}

static bool all_failed(const struct share_take *t) {
    for (int32_t i = 0; i < t->parts_n; i++)
        if (!t->parts[i].error || errors_wait(&t->parts[i])) return false;
    return true;
}

bool share_take_is_enough(const struct share_take *t) {
    bool any = false;
    for (int32_t i = 0; i < t->parts_n; i++) any |= t->parts[i].readable;
    return (any && (t->at_once || t->bytes >= t->min_bytes)) || t->elsewhere || all_failed(t);
}

/* ---- acquiring ---- */

/* [locked] */
static void skip_deleted(struct shared_partition *shared, int64_t log_start) {
    int64_t start = share_partition_start(shared->core), done = share_partition_done(shared->core);
    int64_t last_retry = 0, retries = share_partition_retries_before(shared->core, log_start, &last_retry);
    share_partition_log_start(shared->core, log_start);
    if (retries)
        shared_note_dropped(shared, retries, last_retry,
                            "They were deleted while they waited for a retry: raise the topic's retention");

    int64_t skipped = share_partition_done(shared->core) - done - retries;
    if (skipped <= 1) return; /* a single offset may have been a transaction's marker */

    /* Offsets among them may have been acknowledged. Then only the first one is known to be lost. */
    shared->deleted_first = start;
    shared->deleted_end = log_start - start == skipped ? log_start : start + 1;
    shared->deleted += skipped;
    shared->deleted_ms = offset_times_now();
}

/* The log begins later than what would be read. */
static void follow_log_start(struct share_part *p) {
    shared_lock(p->shared);
    if (p->shared->state == SHARED_ACTIVE) skip_deleted(p->shared, p->log_start);
    shared_wake(p->shared);
    shared_unlock(p->shared);
    p->error = KERR_NONE;
}

/* If the place to read, and what was read there, are still current: acquires. false: look again. */
static bool acquire_at(struct share_take *t, struct share_part *p, const struct share_batches *b, int32_t max,
                       int64_t *count) {
    struct shared_partition *s = p->shared;
    struct share_fetch what = {
        .member = t->member,
        .mode = t->mode,
        .batch_size = t->batch_size,
        .max_records = max,
        .fetch_offset = p->offset,
        .batches = b->v,
        .batches_n = b->n,
        .aborted = (const struct share_aborted *)p->slice.aborted,
        .aborted_n = (size_t)p->slice.aborted_count,
    };
    _Static_assert(sizeof(struct share_aborted) == sizeof(struct aborted_txn), "the same two fields");
    if (b->n && !share_history_pass(s, b->v[b->n - 1].last, t->on_loop)) {
        give_up(t, p);
        return false;
    }

    bool same = true;
    shared_lock(s);
    if (s->state == SHARED_ACTIVE) {
        same = share_partition_can_acquire(s->core, &s->limits) &&
               share_partition_next_fetch(s->core) == p->offset;
        if (same && b->n) same = b->v[b->n - 1].last < s->mark.end;
        if (same) *count = share_partition_acquire(s->core, &what, &s->limits, shares_now(), &p->acquired);
        shared_arm(s);
    }
    shared_unlock(s);
    return same;
}

/* OE_AGAIN: only a job may read them, or acquire them. */
static int read_batches(struct share_take *t, const struct share_part *p, int32_t max,
                        struct share_batches *b) {
    shared_lock(p->shared);
    int64_t reach = share_partition_reach(p->shared->core, p->offset, max);
    bool is_large = shared_is_large(p->shared);
    shared_unlock(p->shared);
    if (t->on_loop && (is_large || p->slice.len > MANY_BYTES)) return OE_AGAIN;

    this_thread.hurries = t->on_loop;
    int err = share_batches_read(&p->slice, reach, &t->request->arena, b);
    this_thread.hurries = false;

    bool has_many = !err && b->n && b->v[b->n - 1].last - p->offset >= SHARED_MANY_OFFSETS;
    return t->on_loop && has_many ? OE_AGAIN : err;
}

/* is_stale: what was read for the part must not be used. If the loop gives up, it has acquired nothing. */
static void acquire(struct share_take *t, struct share_part *p, int32_t max, bool is_stale, int64_t *count) {
    struct share_batches b;
    for (int tries = 0; tries < TRIES && !t->gave_up; tries++) {
        if (tries || is_stale) { /* another fetch was faster, or the loop has given up here */
            look_where(t, p);
            if (!p->readable) return;
            read_part(t, p, limit_of(t, t->acquiring.readable, t->acquiring.which),
                      !t->acquiring.has_records);
        }
        if (t->gave_up || p->error || !p->slice.file) return;

        int err = read_batches(t, p, max, &b);
        if (err == OE_AGAIN && t->on_loop) {
            give_up(t, p);
            return;
        }
        if (err) {
            p->error = err == OE_LIMIT ? KERR_UNKNOWN_SERVER_ERROR : kerr_of_storage(err);
            return;
        }
        if (acquire_at(t, p, &b, max, count)) break;
    }

    p->has_records = p->acquired.n > 0;
    if (p->has_records)
        share_batches_cut(&b, &p->slice, p->acquired.at[0].first, p->acquired.at[p->acquired.n - 1].last,
                          &p->from, &p->len);
}

static void acquire_part(struct share_take *t, struct share_part *p, bool is_stale) {
    int64_t count = 0, left = t->max_records - t->acquiring.records;
    p->answered = true;
    if (left > 0) acquire(t, p, (int32_t)left, is_stale, &count);
    if (t->gave_up) {
        ASSERT(!p->acquired.n);
        return;
    }

    if (p->error == KERR_OFFSET_OUT_OF_RANGE) follow_log_start(p);
    t->acquiring.records += count;
    t->acquiring.which++;
    t->acquiring.has_records |= p->has_records;
    if (p->has_records && p->remote)
        remote_count_sent(p->shared->replica, p->slice.file, (uint32_t)p->slice.position + p->from, p->len);
}

/* Ends early at the part at which the loop gives up. */
static void acquire_rest(struct share_take *t) {
    for (; t->acquiring.next < t->parts_n; t->acquiring.next++) {
        struct share_part *p = &t->parts[t->acquiring.next];
        if (p->readable) acquire_part(t, p, false);
        if (t->gave_up) return;
    }
}

bool share_take_try_acquire(struct share_take *t) {
    ASSERT(!t->gave_up && !t->acquiring.next);
    for (int32_t i = 0; i < t->parts_n; i++) t->acquiring.readable += t->parts[i].readable;

    t->on_loop = true;
    acquire_rest(t);
    return !t->gave_up;
}

void share_take_acquire(struct share_take *t) {
    ASSERT(t->gave_up && t->acquiring.next < t->parts_n);
    t->on_loop = t->gave_up = false;

    acquire_part(t, &t->parts[t->acquiring.next++], true);
    acquire_rest(t);
}

/* ---- the end ---- */

void share_take_drop(struct share_take *t) {
    for (int32_t i = 0; i < t->parts_n; i++) {
        file_unref(t->parts[i].slice.file);
        t->parts[i].slice = (struct log_slice){0};
    }
}

void share_take_end(struct share_take *t) {
    share_take_drop(t);
    for (int32_t i = 0; i < t->parts_n; i++) {
        struct share_part *p = &t->parts[i];
        free(p->acquired.at);
        p->acquired = (struct share_acquired_list){0};
        if (p->shared) shared_unref(p->shared);
        p->shared = NULL;
    }
}
