/* Waits are ordered by offset, so an append costs the same however many there are: new waits go to the end,
 * and the high watermark takes them off the front.
 *
 * Group commit (flush.messages): a replica has one flush job at a time. Appends that arrive while it runs
 * wait for the next one, which covers all of them: n concurrent appends cost at most two fdatasync(). */
#include "node/replica/replica.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/replica/internal.h"
#include "node/replica/leader.h"
#include "node/replica/read_lock.h"
#include "node/replica/role.h"
#include "node/replica/slow_followers.h"
#include "node/replica/store_check.h"
#include "node/storage/repair/damage.h"
#include "node/storage/figures.h"
#include "node/storage/log.h"
#include "node/storage/repair/loss.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log_lock.h"
#include "node/storage/roll.h"

struct replica *replica_ref(struct replica *p) {
    int before = atomic_fetch_add(&p->refs, 1);
    ASSERT(before > 0);
    return p;
}

void replica_unref(struct replica *p) {
    int before = atomic_fetch_sub(&p->refs, 1);
    ASSERT(before > 0);
    if (before > 1) return;
    ASSERT(!p->waiters && !p->end_waiters && !p->commits.first && !p->flushes.first);
    if (p->deleted) logdir_release(p->log);
    if (p->removed) atomic_fetch_sub(&p->topic->removed, 1);
    replica_topic_unref(p->topic);
    free(p->leading);
    free(p->missed_reads);
    free(p->fetch_positions);
    free(p->first_fetches);
    offset_times_free(&p->watermark_times);
    free(p->refusal);
    ASSERT(!p->next_role); /* its job has a reference */
    mutex_destroy(&p->waiters_lock);
    free(p);
}

/* The invariants of a replica between two steps. [its log's lock] */
void replica_check(const struct replica *p) {
    ASSERT(!p->leads || p->leader == p->all->node_id);
    ASSERT(!p->leads || (p->isr_n >= 1 && p->isr_n <= p->replicas_n));
    ASSERT(p->leads || (!p->leading && !p->commits.first && !p->must_resign));
    ASSERT(!p->deleted || !p->leads);
    ASSERT(p->flushing || !p->flushes.first);
    ASSERT(!p->begun || p->opened);
    int32_t epoch, leader = replica_led_by(p, &epoch);
    ASSERT(leader == p->leader && epoch == p->leader_epoch && log_is_locked(p->log));
}

/* ---- the role ---- */

int16_t replica_refusal(const struct replica *p) {
    return p->deleted && !p->moved_away ? KERR_UNKNOWN_TOPIC_OR_PARTITION : KERR_NOT_LEADER_OR_FOLLOWER;
}

int16_t replica_check_epoch(const struct replica *p, int32_t epoch) {
    if (epoch == -1 || epoch == p->leader_epoch) return KERR_NONE;
    return epoch < p->leader_epoch ? KERR_FENCED_LEADER_EPOCH : KERR_UNKNOWN_LEADER_EPOCH;
}

int16_t replica_check_leader(const struct replica *p, int32_t epoch) {
    if (p->deleted) return replica_refusal(p);
    int16_t error = replica_check_epoch(p, epoch);
    return error || p->leads ? error : KERR_NOT_LEADER_OR_FOLLOWER;
}

bool replica_awaits_leader_role(const struct replica *p) { return p->leader < 0 && p->roles_due; }

/* ---- opening ---- */

/* An epoch without records is lost when an idle log is closed, whichever caller opens it again. */
static bool is_in_epoch(const struct replica *p) {
    return !p->leads || log_latest_epoch(p->log) >= p->leader_epoch || replica_is_mirror(p);
}

/* Otherwise replica_open needs the turn: it may write to the log when it begins the role. */
static bool is_ready_for_readers(const struct replica *p) {
    return log_is_open(p->log) && p->begun && is_in_epoch(p);
}

void replica_lock_to_read(struct replica *p) {
    log_lock_to_read(p->log);
    if (!is_ready_for_readers(p)) log_take_turn(p->log);
}

bool replica_try_lock_to_read(struct replica *p) {
    if (!log_try_lock_to_read(p->log)) return false;
    if (is_ready_for_readers(p)) return true;

    log_unlock(p->log);
    return false;
}

int replica_open(struct replica *p, int64_t now_ms) {
    bool was_open = log_is_open(p->log);
    int err = !was_open ? log_open(p->log, now_ms) : log_is_offline(p->log) ? OE_OFFLINE : 0;
    if (!err && p->leads && (log_may_lack_records(p->log) || replica_awaits_store(p))) return OE_NOT_LEADER;
    if (!err && p->must_resign) return OE_NOT_LEADER;

    /* Retention and others open logs, too, and know no high watermark but that of the file. */
    bool known = (was_open && p->opened);
    if (err || (known && p->begun && is_in_epoch(p))) return err;
    ASSERT(log_has_turn(p->log));
    if (!p->opened) {
        p->purges.end = log_end_offset(p->log); /* nobody knows what earlier processes purged */
        offset_times_begin(&p->watermark_times, log_end_offset(p->log), p->watermark_times.began_ms);
    }
    offset_times_truncate(&p->watermark_times, log_end_offset(p->log));
    p->watermark_held_ms = 0;
    p->opened = p->begun = true;
    if (!p->leads) return 0;

    /* An only replica may have acknowledged all that an earlier process has left, so that does not wait for a
     * flush. The log may have been opened for an election, before the replica led. */
    if (!p->leading && !(known && p->has_led)) log_set_high_watermark(p->log, log_end_offset(p->log));
    p->has_led = true;
    if (p->leading) leading_begin(p);
    if (!replica_is_mirror(p)) err = role_begin_epoch(p, now_ms);
    p->begun = !err;
    return err;
}

int replica_open_for_end(struct replica *p, int64_t now_ms) {
    ASSERT(log_is_locked(p->log));
    if (log_needs_repair(p->log) || p->store.unchecked || p->must_resign) return replica_open(p, now_ms);
    if (p->opened && p->begun && !log_is_offline(p->log)) return 0;
    bool alone = p->leads && !p->leading && !era_of(p->leader_epoch); /* an era may begin with markers */
    if (!alone || log_is_open(p->log) || log_is_offline(p->log) || !log_knows_end(p->log))
        return replica_open(p, now_ms);
    log_set_high_watermark(p->log, log_end_offset(p->log));
    return 0;
}

int64_t replica_known_watermark(struct replica *p) {
    /* An only replica has committed all that it has. After a kill, its checkpoint may say less. */
    bool is_untouched = p->leads && !p->leading && !p->has_led;
    return is_untouched ? log_figures(p->log).end : log_high_watermark(p->log);
}

static void recover(struct job *j) { /* on a worker */
    struct replica *p = container_of(j, struct replica, recover_job);
    log_lock(p->log);
    if (!p->deleted) replica_open(p, clock_wall_ms()); /* a failure takes the directory offline */
    if (p->leads && p->begun && log_is_open(p->log)) replica_move_mark(p);
    log_unlock(p->log);
}

static void recovered(struct mail *m) { /* control thread */
    struct replica *p = container_of(m, struct replica, recover_job.mail);
    atomic_store(&p->recovering, false);
    replica_unref(p);
}

/* A worker waits for the log's lock, and opens the log. Always true. */
static bool come_back(struct replica *p) {
    if (atomic_exchange(&p->recovering, true)) return true;
    p->recover_job = (struct job){
        .work = recover, .reply_to = p->all->ops.control, .mail.deliver = recovered, .lane = log_dir(p->log)};
    replica_ref(p);
    workers_submit(p->all->workers, &p->recover_job);
    return true;
}

void replica_open_soon(struct replica *p) { come_back(p); }

bool replica_recovers(struct replica *p) {
    if (log_must_be_read(p->log) && !log_is_offline(p->log)) return come_back(p);

    int32_t epoch;
    return p->resignations_due && replica_led_by(p, &epoch) == p->all->node_id;
}

/* ---- those who read ---- */

static struct waiter **list_of(struct replica *p, const struct waiter *w) {
    return w->at_end ? &p->end_waiters : &p->waiters;
}

void replica_wait(struct replica *p, struct waiter *w) {
    struct waiter **first = list_of(p, w);
    ASSERT(w->wake);

    mutex_lock(&p->waiters_lock);
    w->prev = NULL;
    w->next = *first;
    if (w->next) w->next->prev = w;
    *first = w;
    mutex_unlock(&p->waiters_lock);
}

void replica_unwait(struct replica *p, struct waiter *w) {
    struct waiter **first = list_of(p, w);

    mutex_lock(&p->waiters_lock);
    ASSERT(w->prev || *first == w);
    *(w->prev ? &w->prev->next : first) = w->next;
    if (w->next) w->next->prev = w->prev;
    w->next = w->prev = NULL;
    mutex_unlock(&p->waiters_lock);
}

static void wake(struct replica *p, struct waiter *const *list) {
    mutex_lock(&p->waiters_lock);
    for (struct waiter *w = *list; w; w = w->next) w->wake(w);
    mutex_unlock(&p->waiters_lock);
}

/* The count comes first, so that a waiter that is woken sees it. */
static void wake_consumers(struct replica *p) {
    atomic_fetch_add(&p->wakes, 1);
    wake(p, &p->waiters);
}

void replica_wake(struct replica *p) {
    wake_consumers(p);
    wake(p, &p->end_waiters);
}

struct verification_job {
    struct job job; /* first */
    struct replica *replica;
    int64_t offset;
    uint32_t max_bytes;
};

static void run_verification(struct job *j) { /* on a worker */
    struct verification_job *v = (struct verification_job *)j;
    struct replica *p = v->replica;
    int err = log_verify_slice(p->log, v->offset, v->max_bytes);

    /* Readers would only ask for the same at once. They look again when their wait is over. */
    log_lock_to_read(p->log);
    p->verifying = false;
    if (!err) replica_wake(p);
    log_unlock(p->log);
    replica_unref(p);
    free(v);
}

int replica_read(struct replica *p, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                 struct arena *aborted_to, struct log_slice *s) {
    /* Trust may have ended while the request waited. If its time is up now, it would get nothing, every
     * time. */
    int err = log_verify_and_read(p->log, offset, max_bytes, bound, min_one, aborted_to, s);

    /* The read needs the turn. The job waits for it, and wakes the reader. */
    if (err == OE_AGAIN && !log_has_turn(p->log)) err = OE_UNVERIFIED;

    if (err == OE_UNVERIFIED && !p->verifying) {
        struct verification_job *v = xmalloc(sizeof *v);
        *v = (struct verification_job){
            {.work = run_verification, .lane = log_dir(p->log)}, replica_ref(p), s->offset, max_bytes};
        p->verifying = true;
        workers_submit(p->all->workers, &v->job);
    }
    return err == OE_UNVERIFIED || err == OE_CORRUPT ? 0 : err;
}

void replica_lose_uncommitted(struct replica *p) {
    waits_fail(&p->commits, OE_NOT_LEADER);
    if (p->topic->internal && p->leads && p->has_led) p->must_resign = true;
}

bool replica_has_unchecked_keys(const struct replica *p) {
    return log_needs_check(p->log) && p->replicas_n > 1 && !log_config(p->log)->unclean_leader_election;
}

void replica_repaired(struct replica *p, int64_t now_ms) {
    p->repair_failed = log_needs_repair(p->log);
    if (p->deleted || replica_open(p, now_ms)) return;
    if (p->leads) replica_move_mark(p);
    replica_wake(p);
}

/* ---- those who wait until it is safe ---- */

void waits_add(struct commit_waits *l, struct commit_waiter *w) {
    ASSERT(!w->in);
    struct commit_waiter *before = l->last; /* all are before it, unless a batch was sent twice */
    while (before && before->offset > w->offset) before = before->prev;
    w->in = l;
    w->prev = before;
    w->next = before ? before->next : l->first;
    *(before ? &before->next : &l->first) = w;
    *(w->next ? &w->next->prev : &l->last) = w;
    ASSERT(w->committed && (!w->prev || w->prev->offset <= w->offset));
    ASSERT(!w->next || w->next->offset > w->offset);
}

static void take_out(struct commit_waiter *w) {
    struct commit_waits *l = w->in;
    ASSERT(l && l->first && l->last);
    *(w->prev ? &w->prev->next : &l->first) = w->next;
    *(w->next ? &w->next->prev : &l->last) = w->prev;
    w->next = w->prev = NULL;
    w->in = NULL;
}

void waits_reached(struct commit_waits *l, int64_t offset, int err) {
    for (struct commit_waiter *w; (w = l->first) && w->offset <= offset;) {
        take_out(w);
        w->committed(w, err);
    }
}

void waits_fail(struct commit_waits *l, int err) { waits_reached(l, INT64_MAX, err); }

bool replica_forget(struct replica *p, struct commit_waiter *w) {
    (void)p; /* its lock is what counts */
    if (!w->in) return false;
    take_out(w);
    return true;
}

/* ---- the disk ---- */

enum { JOURNAL_WAITS_MS = 10 };

static void end_flush(struct replica *p, int err);

static void run_flush(struct job *j) { /* on a worker */
    struct replica *p = container_of(j, struct replica, flush_job);
    int err = log_flush(p->log, clock_wall_ms());
    log_lock_to_read(p->log);
    end_flush(p, err);
}

static void submit_flush(struct replica *p) {
    p->flush_job = (struct job){.work = run_flush, .lane = log_dir(p->log)};
    workers_submit(p->all->workers, &p->flush_job);
}

static void on_journal_synced(struct journal_waiter *w, int err) { /* on a worker */
    struct replica *p = container_of(w, struct replica, journal_waiter);

    /* All partitions of the directory wait for this thread, and the lock may be held for another disk. */
    if (log_lock_to_read_within(p->log, JOURNAL_WAITS_MS))
        end_flush(p, err);
    else
        submit_flush(p);
}

static void want_flush(struct replica *p) {
    if (p->flushing) return; /* end_flush checks again */
    p->flushing = true;
    p->flush_began_ms = p->replicas_n > 1 ? replicas_now(p->all) : 0;
    replica_ref(p);

    if (log_is_journaled(p->log)) {
        p->journal_waiter.synced = on_journal_synced;
        log_await_journal(p->log, &p->journal_waiter, p->all->workers);
    } else {
        submit_flush(p);
    }
}

/* With the log's lock, which it releases. */
static void end_flush(struct replica *p, int err) {
    ASSERT(p->flushing);
    p->flushing = false;
    if (p->flush_began_ms) {
        int64_t now_ms = replicas_now(p->all);
        wait_meter_note(&p->all->syncs, now_ms - p->flush_began_ms, now_ms);
    }

    if (err) {
        waits_fail(&p->flushes, err);
        waits_fail(&p->commits, err);
    } else {
        waits_reached(&p->flushes, log_flushed_offset(p->log), 0);
        if (replica_leads(p)) replica_move_mark(p);
        if (p->flushes.first) want_flush(p);
    }
    replica_check(p);
    log_unlock(p->log);
    replica_unref(p);
}

struct roll_job {
    struct job job; /* first */
    struct replica *replica;
};

static void finish_rolls(struct job *j) { /* on a worker */
    struct replica *p = ((struct roll_job *)j)->replica;
    free(j);
    log_write_rolls(p->log);
    replica_unref(p);
}

void replica_unlock_after_append(struct replica *p) {
    bool wants_job = log_wants_roll_job(p->log);
    log_unlock(p->log);
    if (!wants_job) return;

    struct roll_job *job = xmalloc(sizeof *job);
    *job = (struct roll_job){{.work = finish_rolls, .lane = log_dir(p->log)}, replica_ref(p)};
    struct rwlock *shard = sharded_lock_read(&p->all->lock);
    struct workers *workers = p->all->disk_workers;
    if (workers) workers_submit(workers, &job->job);
    rwlock_unlock(shard);

    if (!workers) finish_rolls(&job->job); /* the node stops */
}

bool replica_has_flushed(const struct replica *p, int64_t offset) {
    return !log_flush_needed(p->log) || log_flushed_offset(p->log) >= offset;
}

void replica_await_disk(struct replica *p, struct commit_waiter *w) {
    ASSERT(w->offset <= log_end_offset(p->log)); /* otherwise the waiter might never be notified */
    waits_add(&p->flushes, w);
    want_flush(p);
}

/* ---- the high watermark ---- */

int32_t replica_min_isr(const struct replica *p) {
    int32_t wanted = log_config(p->log)->min_insync_replicas;
    return wanted < p->replicas_n ? wanted : p->replicas_n;
}

bool replica_enough_in_sync(const struct replica *p) { return p->isr_n >= replica_min_isr(p); }

bool replica_takes_acks_all(const struct replica *p) {
    return replica_enough_in_sync(p) || p->isr_n + slow_followers_returning(p) >= replica_min_isr(p);
}

bool replica_holds_acks_1(const struct replica *p) {
    int64_t until_ms = atomic_load_explicit(&p->handover_until_ms, memory_order_relaxed);
    bool hands_over = atomic_load_explicit(&p->all->hands_over, memory_order_relaxed) ||
                      (until_ms && clock_mono_ms() < until_ms);
    return hands_over && p->isr_n > 1 && replica_enough_in_sync(p);
}

void replica_move_mark(struct replica *p) {
    struct log *log = p->log;
    int64_t to = log_end_offset(log);
    if (log_may_lack_records(log) || p->must_resign) return;
    if (log_flush_needed(log)) {
        to = log_flushed_offset(log);
        want_flush(p);
    }
    if (p->leading) to = leading_least_end(p, to);

    /* A smaller min.insync.replicas does not wait for the lock, but a role before it may. The
     * configuration was read above, so if it is that new, this finds the role. */
    if (p->leading && p->roles_due) to = log_high_watermark(log);
    if (to <= log_high_watermark(log)) {
        if (!p->watermark_held_ms && log_high_watermark(log) < log_end_offset(log))
            p->watermark_held_ms = offset_times_now();
        return;
    }

    ASSERT(replica_leads(p) && to <= log_end_offset(log));
    int64_t now = offset_times_now();
    log_set_high_watermark(log, to);
    offset_times_truncate(&p->watermark_times, log_end_offset(log)); /* a mirror may have rewound */
    offset_times_advance(&p->watermark_times, to, now);
    p->watermark_held_ms = to < log_end_offset(log) ? now : 0;

    if (p->commits.first)
        waits_reached(&p->commits, to, leading_is_enough(p, replica_min_isr(p)) ? 0 : OE_TOO_FEW);
    wake_consumers(p);
}

void replica_advance(struct replica *p) {
    ASSERT(replica_leads(p));
    if (p->leading) leading_appended(p);
    replica_move_mark(p);
    wake(p, &p->end_waiters);
    if (p->leading && !p->watched) laggards_watch(p->all, p);
}

/* Records of a former process can be read at once, but a power cut may still lose them. So a batch that is
 * sent again waits for the disk like any other. */
bool replica_has_committed(const struct replica *p, int64_t offset) {
    return log_high_watermark(p->log) >= offset && replica_has_flushed(p, offset);
}

void replica_await(struct replica *p, struct commit_waiter *w) {
    ASSERT(replica_leads(p) && !replica_has_committed(p, w->offset));
    ASSERT(w->offset <= log_end_offset(p->log));
    if (p->leading && atomic_load(&p->all->quiet))
        w->committed(w, OE_NOT_LEADER);
    else if (log_high_watermark(p->log) >= w->offset)
        replica_await_disk(p, w);
    else
        waits_add(&p->commits, w);
}
