/* One partition that is followed. Rules.
 *
 * The log may end with records that the leader does not have, if this node was the leader before or followed
 * another one. They are found by epochs: a fetch names the epoch of the last record, and the answer says
 * where the leader's log diverges from ours. The epoch's tag shows that even after a restore. The high
 * watermark decides nothing, except for a log without any epochs. Epochs do not show everything, so a
 * follower that is not in the ISR first compares batches, and so does every follower of a mirror (compare.h).
 * One that has missed a tombstone starts over (purges.h).
 *
 * Everything that reads or writes the log does so with its lock held, and only while the replica still
 * follows under this order and in its epoch (still_follows); if it does not, another order is on its way. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "kafka/config/repair.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/replica/cut_report.h"
#include "node/replica/fetching.h"
#include "node/replica/internal.h"
#include "node/replica/mirror.h"
#include "node/replica/role.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/damage.h"
#include "node/storage/producers/eras.h"
#include "node/storage/log.h"
#include "node/storage/repair/loss.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log_lock.h"
#include "node/storage/rewinds.h"
#include "node/storage/roll.h"

enum { FIRST_BACKOFF_MS = 10, RECOVERY_MS = 100, VERIFICATION_MS = 50, RATE_MS = 1000, HELD_MS = 1000 };

static bool still_follows(const struct follow *f) {
    const struct replica *p = f->replica;
    return !p->deleted && !p->leads && p->leader_epoch == f->epoch && p->follow_order == f->order;
}

/* With the log's lock held. R-222. Another thread may have an earlier order of the same epoch, and answers of
 * the leader that our appends would outdate. From here on it leaves the log alone. */
static void take_over(const struct follow *f) {
    struct replica *p = f->replica;
    if (p->follow_order >= f->order) return;

    p->follow_order = f->order;
    atomic_store_explicit(&p->lag, -1, memory_order_relaxed);
}

bool follow_is_current(const struct follow *f) { return still_follows(f); }

/* Both with the log's lock held. Consumers read from followers too, and must hear of the new offsets. */
static int cut_log(const struct follow *f, int64_t end) {
    if (f->replica->acks_1_end > end) f->replica->acks_1_end = end;
    int err = log_truncate_to(f->replica->log, end, loop_wall(f->fetcher->loop));
    replica_wake(f->replica);
    return err;
}

static int empty_log(const struct follow *f, int64_t start) {
    f->replica->acks_1_end = 0;
    int err = log_truncate_fully(f->replica->log, start, loop_wall(f->fetcher->loop));
    replica_wake(f->replica);
    return err;
}

/* ---- waiting ---- */

static void retry_after(struct follow *f, int64_t ms) {
    follow_set(f, FOLLOW_WAITS);
    loop_timer_set(f->fetcher->loop, &f->timer, loop_now(f->fetcher->loop) + ms);
}

void follow_back_off(struct follow *f) {
    int32_t most = f->fetcher->all->settings.backoff_ms;
    f->backoff_ms = f->backoff_ms ? 2 * f->backoff_ms : FIRST_BACKOFF_MS;
    if (f->backoff_ms > most) f->backoff_ms = most > 0 ? most : 1;
    retry_after(f, f->backoff_ms);
}

static bool is_throttled(const struct follow *f) {
    return atomic_load(&f->replica->throttled) & THROTTLED_AS_FOLLOWER;
}

static bool is_behind(const struct follow *f) {
    return atomic_load_explicit(&f->replica->lag, memory_order_relaxed) > 0;
}

/* Makes it wait if it is throttled and behind, and the rate is used up; true if so. It checks again
 * periodically, because the rate may change. */
static bool hold_back(struct follow *f) {
    if (!is_throttled(f) || !is_behind(f)) return false;

    int64_t ms = pace_wait_ms(&f->replica->all->fetched, loop_now(f->fetcher->loop));
    if (ms) retry_after(f, ms < RATE_MS ? ms : RATE_MS);
    return ms > 0;
}

void follow_timer(struct timer *t) {
    struct follow *f = container_of(t, struct follow, timer);
    struct leader_connection *l = f->connection;
    if (hold_back(f)) return;
    follow_begin(f);
    leader_connection_send(l);
}

static void on_flushed(struct commit_waiter *w, int err) { /* any thread */
    struct follow *f = container_of(w, struct follow, flushed);
    loop_post(f->fetcher->loop, &f->mail);
}

static void after_flush(struct mail *m) {
    struct follow *f = container_of(m, struct follow, mail);
    struct leader_connection *l = f->connection;
    if (f->dropped) {
        replica_unref(f->replica);
        free(f);
        return;
    }

    follow_begin(f); /* a failure of the disk shows there */
    leader_connection_send(l);
}

bool follow_end(struct follow *f) {
    if (f->failed) atomic_fetch_sub(&f->replica->all->counts.followers_failed, 1);
    loop_timer_cancel(f->fetcher->loop, &f->timer);
    if (!f->mail.deliver) return false;

    /* It waits for a flush, or for a load, which cannot be cancelled. If it is too late, the mail comes. */
    log_lock(f->replica->log);
    bool mail_in_flight = !replica_forget(f->replica, &f->flushed);
    log_unlock(f->replica->log);
    f->dropped = true;
    return mail_in_flight;
}

/* With the log's lock held. If what was written must be on the disk before the leader hears of it, this
 * begins the wait for that, and returns true. */
static bool await_flush_if_needed(struct follow *f) {
    struct replica *p = f->replica;
    int64_t end = log_end_offset(p->log);
    ASSERT(!f->mail.deliver && !f->flushed.in);
    if (replica_has_flushed(p, end)) return false;

    f->flushed = (struct commit_waiter){.offset = end, .committed = on_flushed};
    f->mail.deliver = after_flush;
    replica_await_disk(p, &f->flushed);
    return true;
}

/* ---- where to fetch from ---- */

/* With the log's lock held. An epoch in which this replica has led without a record proves nothing about the
 * records before it. A closed log has not changed since its tag was looked up. */
static void find_last_epoch(struct follow *f) {
    const struct log *log = f->replica->log;
    if (!log_is_open(log)) {
        if (f->last_tag == NO_TAG) f->last_epoch = log_latest_epoch(log);
        return;
    }

    struct epoch_start last = log_find_epoch(log, compare_last_epoch(log));
    f->last_epoch = last.tag == NO_TAG ? log_latest_epoch(log) : last.epoch;
    f->last_tag = last.tag;
}

/* With the log's lock held. */
static void find_position(struct follow *f) {
    const struct log *log = f->replica->log;
    f->offset = log_end_offset(log);
    f->log_start = log_start_offset(log);
    find_last_epoch(f);
    ASSERT(f->log_start <= f->offset);
    if (!comparison_update(&f->comparison, f->replica, f->epoch, f->connection->proves_epochs)) return;

    f->offset = f->comparison.offset;
    f->log_start = FOLLOWER_COMPARES;
    f->last_epoch = log_is_open(log) ? comparison_last_epoch(&f->comparison, log) : -1;
    f->last_tag = f->last_epoch < 0 ? NO_TAG : log_find_epoch(log, f->last_epoch).tag;
}

static void mark_failed(struct follow *f, const char *doing, int err) {
    follow_set(f, FOLLOW_FAILED);
    f->failed = true;
    atomic_fetch_add(&f->replica->all->counts.followers_failed, 1);
    LOG_LIMITED(LOG_WARN, "replica", "%s: no longer follows broker %d: %s: %s", log_name(f->replica->log),
                f->connection->leader, doing, oerr_text(err));
}

/* Is the replica in the ISR or the ELR? Then it may hold the only copy of committed records, unless it is
 * being rebuilt from the leader anyway. With the log's lock held. */
static bool is_counted_on(const struct follow *f) {
    const struct replica *p = f->replica;
    bool is_rebuilt = log_lacks_files(p->log) && !log_must_rebuild(p->log);
    return (p->in_isr || p->eligible) && !is_rebuilt;
}

/* With the log's lock held. True, and a warning, if the operator wants no log to be discarded. */
static bool is_rebuild_held(const struct log *log) {
    if (!log_config(log)->repairs_paused) return false;

    LOG_LIMITED(LOG_WARN, "replica", "%s is not rebuilt, because " CONFIG_REPAIR_ENABLE " is false",
                log_name(log));
    return true;
}

/* With the log's lock held, the log open, and no flush running. R-226. OE_INVALID: try again later. */
static int fetch_again(struct follow *f, const char *why) {
    struct log *log = f->replica->log;
    int64_t now_ms = loop_wall(f->fetcher->loop);
    ASSERT(still_follows(f) && !is_counted_on(f));
    if (is_rebuild_held(log)) return OE_INVALID;

    /* A log that is half emptied may no longer show why it had to be. */
    int err = log_set_unconfirmed(log, true);
    if (err) return log_is_offline(log) ? err : OE_INVALID; /* there may be room later */

    LOG_WARN("replica", "%s: %s: rebuilding the log from broker %d", log_name(log), why,
             f->connection->leader);
    log_put_aside(log, log_start_offset(log), now_ms, "the log is rebuilt");
    comparison_end(&f->comparison);
    if ((err = empty_log(f, 0))) return err;

    log_set_unconfirmed(log, false); /* a failure costs a new copy at most */
    purges_begin_fetching(&f->evidence, f->replica, f->connection->losses);
    return 0;
}

/* With the log's lock held. R-405. The leader may have compacted keys away in favour of records that the
 * rewind cuts. A follower that ends below the cut truncates nothing, but copies those gaps. A rewind begins a
 * new epoch, so the follower gets here before it can join the ISR. */
static bool catches_up_during_rewind(const struct follow *f) {
    const struct replica *p = f->replica;
    return f->out_of_sync && p->mirror == MIRROR_REWINDING && role_may_copy_truncated_log(p);
}

/* With the log's lock held. R-221. OE_INVALID: try again later. */
static int open_log(struct follow *f, int64_t now_ms) {
    struct log *log = f->replica->log;
    int err = replica_open(f->replica, now_ms);

    /* Only the leader from which the log was copied could have removed the doubt. */
    if (!err && f->replica->gaps_in_doubt && !f->evidence.first_copy && !is_counted_on(f))
        err = fetch_again(f, "its copy may lack tombstones or transaction markers");

    /* Without epochs the leader cannot find a divergence, so only what is committed stays. */
    if (!err && log_latest_epoch(log) < 0 && log_end_offset(log) > log_high_watermark(log)) {
        log_put_aside(log, log_high_watermark(log), now_ms, "the log has no leader epochs");
        err = cut_log(f, log_high_watermark(log));
    }

    /* It may have led before the topic became a mirror. An epoch without records is not the source's. */
    if (!err && replica_is_mirror(f->replica)) err = cut_log(f, log_end_offset(log));

    if (!err && catches_up_during_rewind(f) && mirror_request_refill(f->replica)) return OE_INVALID;
    return err;
}

/* With the log's lock held. R-248. A log without checksums cannot tell that its first segments were removed.
 * Its leader's start shows it, unless each replica deletes segments by itself. */
static bool may_lack_beginning(const struct log *log) {
    const struct log_config *config = log_config(log);
    bool expires = config->cleanup_delete && (config->retention_ms >= 0 || config->retention_bytes >= 0);
    return log_start_offset(log) > 0 && !expires && !config->remote_storage;
}

/* With the log's lock held. R-248. A log that lacks files starts over only when a leader has answered, and
 * learns from each leader how far it has to come. */
static bool must_ask_for_rebuild(const struct follow *f) {
    const struct log *log = f->replica->log;
    return log_must_rebuild(log) || (log_lacks_files(log) && !f->knows_rebuild_end);
}

/* With the log's lock held. R-249. Whoever sees a replica return to the ISR takes it for a whole copy. One
 * whose repair has failed returns all the same, since it holds new records as well as any other. */
static bool awaits_repair(const struct follow *f) {
    const struct replica *p = f->replica;
    bool is_in_repair = log_needs_repair(p->log) || log_needs_check(p->log);
    return is_in_repair && !log_lacks_files(p->log) && !p->repair_failed && !is_counted_on(f);
}

void follow_begin(struct follow *f) {
    struct replica *p = f->replica;
    ASSERT(!f->dropped && f->connection);
    f->mail.deliver = NULL;
    if (replica_recovers(p)) {
        retry_after(f, RECOVERY_MS);
        return;
    }

    log_lock(p->log);
    take_over(f);
    bool may_cut = log_latest_epoch(p->log) < 0 || replica_is_mirror(p) || p->gaps_in_doubt;
    if (may_cut) log_await_flush(p->log); /* for open_log */
    bool follows = still_follows(f), flushes = false;
    int err = follows ? open_log(f, loop_wall(f->fetcher->loop)) : 0;
    if (follows && !err && f->checks_start)
        f->checks_start = may_lack_beginning(p->log) || role_missed_rewind(p);
    if (follows && !err && must_ask_for_rebuild(f)) f->checks_start = true;
    bool is_held = follows && !err && log_must_rebuild(p->log) && is_rebuild_held(p->log);
    bool is_repaired_first = follows && !err && awaits_repair(f);
    if (follows && !err && !f->checks_start && !is_repaired_first) {
        purges_begin_fetching(&f->evidence, p, f->connection->losses);
        find_position(f);
        p->may_be_proposed |= !log_must_rebuild(p->log);
        /* The previous process may have ended between writing and flushing, and the first fetch says that
         * all of it is here. */
        flushes = await_flush_if_needed(f);
    }
    log_unlock(p->log);

    if (is_held || err == OE_INVALID) {
        retry_after(f, HELD_MS);
    } else if (err) {
        mark_failed(f, "its log cannot be opened", err);
    } else if (!follows) {
        follow_set(f, FOLLOW_FAILED);
    } else if (is_repaired_first) {
        retry_after(f, RECOVERY_MS);
    } else if (f->checks_start) {
        /* A fetch could take it into the ISR, so it asks first. Questions in flight are not about it. */
        f->leader_start = f->leader_end = -1;
        follow_set(f, FOLLOW_RESETS);
    } else if (flushes) {
        follow_set(f, FOLLOW_FLUSHES);
    } else {
        follow_set(f, FOLLOW_FETCHES);
        leader_connection_changed(f); /* the position is new, even if the state is not */
    }
}

/* ---- truncation ---- */

/* May the leader have taken committed records back on purpose? Its batches may then begin and end elsewhere
 * than ours, even below the offset where the logs part. */
static bool follows_rewinds(const struct follow *f) {
    return (f->comparison.running && f->comparison.kind == COMPARES_MIRROR) || replica_is_mirror(f->replica);
}

/* Would a cut at this offset remove a batch below the high watermark? With the log's lock held. */
static bool cuts_committed(const struct follow *f, int64_t to) {
    struct log *log = f->replica->log;
    int64_t high_watermark = log_high_watermark(log);
    if (to >= high_watermark || log_local_start_offset(log) >= high_watermark) return false;
    return to < compare_cut_offset(log, high_watermark) && !compare_has_mirrored_tail(f->replica, f->epoch);
}

/* With the log's lock held. A producer with acks=1 has had the records from this offset on acknowledged, so
 * they are saved. R-228: committed ones are not cut unless that succeeds. OE_INVALID: try again later. */
static int save_tail(struct follow *f, int64_t from, bool committed, const char *why) {
    struct log *log = f->replica->log;
    int64_t now_ms = loop_wall(f->fetcher->loop);
    if (committed) return log_put_committed_aside(log, from, now_ms, why) ? OE_INVALID : 0;

    log_put_aside(log, from, now_ms, why);
    return 0;
}

/* With the log's lock held. R-405. The replica may have been down while its leader started over. After a
 * crash its checkpoints may not show that, so a replica that cannot be elected anyway takes no chance. */
static bool cut_may_lose_keys(const struct follow *f, int64_t to) {
    const struct log *log = f->replica->log;
    return (f->out_of_sync && log_config(log)->cleanup_compact) || log_cut_may_lose_keys(log, to);
}

/* With the log's lock held. What is cut below `confirmed` is no loss, because the leader has it. */
static int truncate_confirmed(struct follow *f, int64_t to, int64_t confirmed, int64_t leader_start,
                              const char *why) {
    struct log *log = f->replica->log;
    int64_t now_ms = loop_wall(f->fetcher->loop);
    ASSERT(still_follows(f) && to <= log_end_offset(log));
    int err = log_open(log, now_ms);
    if (err) return err;

    bool cuts = to < log_end_offset(log), realigns = cuts && follows_rewinds(f);
    bool loses_keys = cuts && !realigns && !is_counted_on(f) && log_cut_may_lose_keys(log, to);
    if (loses_keys && is_rebuild_held(log)) return OE_INVALID;
    if (realigns || (cuts && f->comparison.running)) to = compare_cut_offset(log, to);

    int64_t lost_from = confirmed > to ? confirmed : to;
    bool is_loss = cuts_committed(f, lost_from);
    err = save_tail(f, is_loss ? lost_from : to, is_loss, why);
    if (err) return err;
    if (!is_loss && !realigns) cut_report(f->replica, lost_from);
    if (cuts)
        LOG_INFO("replica", "%s: truncated from offset %lld to %lld: %s", log_name(log),
                 (long long)log_end_offset(log), (long long)to, why);

    if (loses_keys) return fetch_again(f, "the records that it cuts may have replaced older ones");
    if (realigns && cut_may_lose_keys(f, to)) {
        /* A replica that may be elected keeps its log until it has a replacement. */
        bool keeps_log = replica_is_mirror(f->replica) && !f->out_of_sync && to > log_start_offset(log);
        if (!keeps_log) to = log_start_offset(log);
        if (keeps_log && mirror_request_refill(f->replica)) return OE_INVALID;
    }

    /* Below the cut, the log may still differ within an epoch. */
    if (cuts || !f->comparison.running)
        comparison_restart(&f->comparison);
    else
        comparison_end(&f->comparison);

    /* A cut in the remote part leaves it nothing, although it may still be in sync. */
    if (to < log_local_start_offset(log)) f->replica->store.unchecked = true;

    /* Nothing is left, and the leader has started over further back: begin as a new replica does. */
    bool lacks_beginning = realigns && to <= log_start_offset(log) && leader_start < to;
    return lacks_beginning ? empty_log(f, 0) : cut_log(f, to);
}

static int truncate_log(struct follow *f, int64_t to, int64_t leader_start, const char *why) {
    return truncate_confirmed(f, to, 0, leader_start, why);
}

/* ---- records ---- */

/* The leader's log may start within a batch (DeleteRecords), and an empty log there gets that batch first. */
static int begin_at_batch(struct follow *f, const struct krecords *records) {
    struct log *log = f->replica->log;
    int64_t end = log_end_offset(log);
    if (end != log_start_offset(log) || records->len < BATCH_HEADER) return 0;

    int64_t base = batch_base_offset(records->p);
    if (base >= end || base < 0 || batch_last_offset(records->p) < end) return 0;
    return empty_log(f, base);
}

static bool ends_within_first_batch(const struct log *log, const struct krecords *records) {
    int64_t end = log_end_offset(log);
    return records->len >= BATCH_HEADER && batch_base_offset(records->p) < end &&
           batch_last_offset(records->p) >= end;
}

/* With the log's lock held. R-223. A log keeps an end that its files name, even without the records before
 * it. If that end is within one of the leader's batches, it was wrong, and nothing could ever be appended. */
static bool has_false_end(struct log *log, const struct krecords *records) {
    if (!ends_within_first_batch(log, records)) return false;
    int64_t base = batch_base_offset(records->p), end = log_end_offset(log);
    if (base < log_local_start_offset(log)) return false;

    int n;
    const struct damaged_range *damaged = log_damaged_ranges(log, &n);
    if (n && damaged[n - 1].from <= base && damaged[n - 1].to >= end) return true;
    return compare_cut_offset(log, end) <= base;
}

/* With the log's lock held. OE_INVALID: the records are invalid; a retry may succeed. */
static int append_records(struct follow *f, const struct krecords *records, struct kbytes history) {
    struct log *log = f->replica->log;
    int64_t now_ms = loop_wall(f->fetcher->loop);
    ASSERT(still_follows(f) && f->offset == log_end_offset(log));

    struct log_append_result result;
    struct log_append_args args = {.bytes = (uint8_t *)(uintptr_t)records->p,
                                   .len = (size_t)records->len,
                                   .leader_epoch = f->epoch,
                                   .origin = APPEND_REPLICATION,
                                   .now_ms = now_ms};
    if (history.len > 0) log_history_parse(&args.history, history);

    /* The leader's log may still wait for its own refill. The note precedes the first records. */
    if (log_start_offset(log) == log_end_offset(log) && role_may_copy_truncated_log(f->replica)) {
        int folder_err = log_create_folder(log, now_ms);
        if (folder_err) return log_is_offline(log) ? folder_err : OE_INVALID;
        if (mirror_request_refill(f->replica)) return OE_INVALID;
    }

    log_admit_readers(log);
    int err = begin_at_batch(f, records);
    if (!err) err = log_append_follower(log, &args, &result);
    if (err == OE_INVALID)
        LOG_LIMITED(LOG_WARN, "replica", "%s: records of broker %d at offset %lld are refused: %s",
                    log_name(log), f->connection->leader, (long long)f->offset,
                    result.message ? result.message : "");
    atomic_fetch_add_explicit(&f->replica->all->counts.bytes_fetched, records->len, memory_order_relaxed);

    /* The batches before an invalid one are good, and are written. */
    int write_err = log_write_queue(log, now_ms);
    if (write_err) err = write_err;
    return err == OE_NOSPC && !log_is_offline(log) ? OE_INVALID : err; /* there may be room later */
}

/* A leader answers only after its own check, and the store has nothing above its high watermark. */
static void note_store_is_covered(struct replica *p, int64_t high_watermark, int64_t log_start) {
    bool was_unchecked = p->store.unchecked;
    p->store.unchecked = log_end_offset(p->log) < high_watermark;
    p->store.leader_start = log_start;
    if (was_unchecked && !p->store.unchecked) p->store.wants_job = true;
}

/* The times are for when this replica leads. What it copies while it catches up may be of any age. */
static void note_watermark_time(struct replica *p) {
    if (p->in_isr)
        offset_times_advance(&p->watermark_times, log_high_watermark(p->log), offset_times_now());
    else
        offset_times_begin(&p->watermark_times, log_high_watermark(p->log), offset_times_now());
}

/* The high watermark never goes back: what was committed stays so. */
static int adopt_leader_offsets(struct follow *f, int64_t high_watermark, int64_t log_start) {
    struct log *log = f->replica->log;
    int64_t old_watermark = log_high_watermark(log), old_start = log_start_offset(log);

    if (log_config(log)->remote_storage) note_store_is_covered(f->replica, high_watermark, log_start);
    if (high_watermark > old_watermark) {
        log_set_high_watermark(log, high_watermark);
        note_watermark_time(f->replica);
    }
    bool deletes = log_start > old_start && log_start <= log_high_watermark(log);
    int err = deletes ? log_delete_records(log, log_start) : 0;
    ASSERT(log_high_watermark(log) >= old_watermark && log_start_offset(log) >= old_start);

    bool moved = log_high_watermark(log) != old_watermark || log_start_offset(log) != old_start;
    if (moved) replica_wake(f->replica);
    return err;
}

static void set_lag(struct follow *f, int64_t high_watermark) {
    int64_t lag = high_watermark - log_end_offset(f->replica->log);
    atomic_store_explicit(&f->replica->lag, lag > 0 ? lag : 0, memory_order_relaxed);
}

/* a truncation waits for a running flush, and the replica may lead before that is over. So the caller
 * waits first, and then checks its role. */
static bool may_truncate(const struct log *log, const struct fetch_response_partition_data *r) {
    return r->diverging_epoch.epoch >= 0 || log_end_offset(log) == log_start_offset(log) ||
           log_end_offset(log) == r->log_start_offset || ends_within_first_batch(log, &r->records);
}

/* With the log's lock held. A comparison of the kind COMPARES_CUT has come to its end. */
static int make_compared_cut(struct follow *f, int64_t leader_start) {
    const struct comparison *c = &f->comparison;
    return truncate_confirmed(f, c->cut_to, c->agreed, leader_start, "the leader's log diverges there");
}

/* With the log's lock held. */
static int truncate_at_divergence(struct follow *f, const struct fetch_response_partition_data *r) {
    int64_t end_offset = r->diverging_epoch.end_offset;
    if (end_offset < 0) return OE_INVALID; /* no leader says that */

    /* An idle log may have been closed in the meantime. */
    int err = replica_open(f->replica, loop_wall(f->fetcher->loop));
    if (err) return err;
    struct comparison *c = &f->comparison;
    if (c->running && c->kind == COMPARES_CUT) return make_compared_cut(f, r->log_start_offset);

    /* Epochs may be wrong on either side, so only batches show that committed records are lost. Apache
     * Kafka is not asked: it would count that fetch, and take this replica into the ISR. */
    int64_t to = compare_epochs(f->replica->log, r->diverging_epoch.epoch, end_offset);
    if (f->connection->can_wake && cuts_committed(f, to)) {
        comparison_begin_cut(c, f->replica->log, to);
        return 0;
    }
    return truncate_log(f, to, r->log_start_offset, "the leader's log diverges there");
}

/* An empty log has nothing to compare, so it does not notice that the mirror was cut below it. */
static bool starts_too_late(const struct follow *f, int64_t leader_start) {
    const struct log *log = f->replica->log;
    if (!replica_is_mirror(f->replica) || leader_start < 0) return false;
    return log_start_offset(log) == log_end_offset(log) && leader_start < log_start_offset(log);
}

/* The new era may not have a record for long. A failure takes the directory offline. */
static void enter_era(struct follow *f, int64_t high_watermark) {
    struct log *log = f->replica->log;
    bool has_all = log_is_open(log) && log_end_offset(log) >= high_watermark;
    if (has_all && !replica_is_mirror(f->replica)) log_enter_era(log, f->epoch);
}

/* With the log's lock held. R-226. The leader has committed records that this replica lacks, so it has left
 * the ISR. But nothing is discarded before the metadata says so, too. */
static int handle_missed_purge(struct follow *f, const char *why) {
    struct log *log = f->replica->log;
    log_await_flush(log); /* */
    if (!still_follows(f)) return OE_INVALID;
    if (!is_counted_on(f)) return fetch_again(f, why);

    LOG_LIMITED(LOG_WARN, "replica",
                "%s: may have missed tombstones, and waits until the metadata has it out of the ISR and ELR",
                log_name(log));
    return OE_INVALID;
}

/* With the log's lock held. */
static int apply_to_log(struct follow *f, const struct fetch_response_partition_data *r) {
    if (r->diverging_epoch.epoch >= 0) return truncate_at_divergence(f, r);

    if (starts_too_late(f, r->log_start_offset)) return empty_log(f, r->log_start_offset);

    if (r->records.len > 0) {
        int err = replica_open(f->replica, loop_wall(f->fetcher->loop));
        if (err) return err;
        if (has_false_end(f->replica->log, &r->records))
            return truncate_confirmed(f, batch_base_offset(r->records.p), f->offset, r->log_start_offset,
                                      "its end is within a batch of the leader");
        if (purges_judge(&f->evidence, f->replica, r, f->connection->losses) == GAPS_HARMFUL)
            return handle_missed_purge(f, "the leader may have removed tombstones or markers that it lacks");
        if (role_may_have_missed_marker(f->replica, r->log_start_offset)) err = empty_log(f, f->offset);
        if (!err) err = append_records(f, &r->records, r->history);

        /* DeleteRecords must also free a disk that is too full for new records. */
        if (err == OE_INVALID && logdir_is_full(log_dir(f->replica->log)))
            adopt_leader_offsets(f, r->high_watermark, r->log_start_offset);
        if (err) return err;
    }

    /* A session reports each log start once, unless the partition is named again. */
    if (adopt_leader_offsets(f, r->high_watermark, r->log_start_offset)) return OE_INVALID;
    if (era_of(f->epoch)) enter_era(f, r->high_watermark);

    /* The next fetch could take it into the ISR. */
    struct log *log = f->replica->log;
    if (f->replica->gaps_in_doubt && log_end_offset(log) >= r->high_watermark)
        comparison_begin_all(&f->comparison, log);
    return 0;
}

/* With the log's lock held. R-226: the leader's log has been read again, as far as that was possible. */
static int settle_doubt(struct follow *f, bool read_all) {
    if (read_all && !f->comparison.leader_lacks) {
        purges_end_doubt(f->replica);
        return 0;
    }

    comparison_restart(&f->comparison); /* in case it has to wait */
    return handle_missed_purge(f, "the leader has cleaned the log during a copy that may have outlasted "
                                  "delete.retention.ms (if this repeats, raise that or the throttle)");
}

/* With the log's lock held. */
static int compare_with_leader(struct follow *f, const struct fetch_response_partition_data *r) {
    if (r->diverging_epoch.epoch >= 0) return truncate_at_divergence(f, r);

    int64_t cut = -1;
    size_t len = r->records.len > 0 ? (size_t)r->records.len : 0;
    int err = replica_open(f->replica, loop_wall(f->fetcher->loop));
    struct comparison *c = &f->comparison;
    if (!err) err = comparison_take(c, f->replica, r->records.p, len, r->log_start_offset, &cut);
    if (err) return err == OE_MALFORMED ? OE_INVALID : err;
    if (c->kind == COMPARES_CUT)
        return cut >= 0 || !c->running ? make_compared_cut(f, r->log_start_offset) : 0;
    if (c->leader_lacks) return settle_doubt(f, false);

    /* Either side may have a damaged epoch, so only the later batches can show a loss. */
    if (cut >= 0 && c->epoch_differs && f->connection->can_wake && cuts_committed(f, cut)) {
        comparison_begin_cut(c, f->replica->log, cut);
        return 0;
    }
    if (cut >= 0) return truncate_log(f, cut, r->log_start_offset, "the leader has other records there");

    /* Apache Kafka takes a comparison for an ordinary fetch. It sends nothing at its log end, so what lies
     * above its high watermark is left to the epochs. And it reports each high watermark only once. */
    if (r->high_watermark >= 0) {
        if (c->offset >= r->high_watermark) comparison_end(c);
        if (!c->running) adopt_leader_offsets(f, r->high_watermark, r->log_start_offset);
        if (!c->running) set_lag(f, r->high_watermark);
    }
    return c->kind == COMPARES_ALL && !c->running ? settle_doubt(f, true) : 0;
}

static void handle_compared(struct follow *f, const struct fetch_response_partition_data *r) {
    struct log *log = f->replica->log;
    log_lock(log);
    log_await_flush(log); /* */
    int err = still_follows(f) ? compare_with_leader(f, r) : 0;
    log_unlock(log);

    if (!err) f->backoff_ms = 0;
    if (err == OE_UNVERIFIED)
        retry_after(f, VERIFICATION_MS); /* a longer pause could outlast the trust in what was verified */
    else if (err == OE_INVALID)
        follow_back_off(f);
    else if (err)
        mark_failed(f, "comparing", err);
    else
        follow_begin(f);
}

static void charge_throttle(struct follow *f, int64_t bytes) {
    if (!is_throttled(f)) return;

    if (is_behind(f))
        pace_take(&f->replica->all->fetched, bytes, loop_now(f->fetcher->loop));
    else
        pace_take_freely(&f->replica->all->fetched, bytes, loop_now(f->fetcher->loop));
}

/* Applies an answer without an error code, and decides what the partition does next. */
static void handle_fetched(struct follow *f, const struct fetch_response_partition_data *r) {
    struct replica *p = f->replica;
    int64_t old_offset = f->offset, old_start = f->log_start, flush_due = INT64_MAX;
    bool flushes = false;
    int err = 0;
    ASSERT(f->state == FOLLOW_FETCHES);

    log_lock_to_append(p->log);
    if (may_truncate(p->log, r)) log_await_flush(p->log);
    bool follows = still_follows(f);
    bool stale = follows && log_end_offset(p->log) != old_offset;
    if (follows && !stale) {
        err = apply_to_log(f, r);
        if (r->diverging_epoch.epoch < 0) f->out_of_sync = false; /* the leader has counted this fetch */
        find_position(f);
        set_lag(f, r->high_watermark);
        flushes = !err && f->offset > old_offset && await_flush_if_needed(f);
        flush_due = log_flush_due(p->log);
    }
    replica_unlock_after_append(p);

    if (flush_due != INT64_MAX) p->all->ops.flush_due(p->all->ops.arg, flush_due);
    charge_throttle(f, r->records.len);

    /* A fetch session names a partition only if its fetch has changed. */
    bool changed = f->offset != old_offset || f->log_start != old_start || r->diverging_epoch.epoch >= 0;
    if (!follows)
        follow_set(f, FOLLOW_FAILED);
    else if (stale)
        follow_begin(f); /* the log was truncated or replaced in the meantime */
    else if (err == OE_INVALID)
        follow_back_off(f);
    else if (err)
        mark_failed(f, "writing", err);
    else if (flushes)
        follow_set(f, FOLLOW_FLUSHES);
    else if (!hold_back(f) && changed)
        leader_connection_changed(f);

    if (!err) f->backoff_ms = 0;
}

void follow_take(struct follow *f, const struct fetch_response_partition_data *r) {
    /* Only Apache Kafka answers a comparison so. The rest is left to the epochs, and to an ordinary fetch. */
    bool is_outside =
        r->error_code == KERR_OFFSET_OUT_OF_RANGE || r->error_code == KERR_OFFSET_MOVED_TO_TIERED_STORAGE;
    if (is_outside && f->comparison.running) {
        comparison_end(&f->comparison);
        f->evidence.first_copy = false; /* a doubt that is left makes it start over */
        follow_begin(f);
        return;
    }

    bool leader_knows_it =
        r->error_code != KERR_UNKNOWN_TOPIC_ID && r->error_code != KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (leader_knows_it) f->is_new = false;

    switch (r->error_code) {
    case KERR_NONE: (f->comparison.running ? handle_compared : handle_fetched)(f, r); return;
    case KERR_OFFSET_OUT_OF_RANGE:
    case KERR_OFFSET_MOVED_TO_TIERED_STORAGE:
        f->moved = r->error_code == KERR_OFFSET_MOVED_TO_TIERED_STORAGE;
        follow_set(f, FOLLOW_RESETS);
        return;
    case KERR_FENCED_LEADER_EPOCH: /* newer metadata will bring another order */
        follow_set(f, FOLLOW_FAILED);
        return;
    case KERR_UNKNOWN_LEADER_EPOCH:
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_UNKNOWN_TOPIC_ID: break; /* the leader may not know it yet */
    default:
        LOG_LIMITED(LOG_WARN, "replica", "%s: broker %d answers a fetch at offset %lld with %s",
                    log_name(f->replica->log), f->connection->leader, (long long)f->offset,
                    kerr_name(r->error_code));
    }
    follow_back_off(f);
}

/* ---- an offset out of range (R-223) ---- */

/* With the log's lock held. No checksum covers a batch's leader epoch, and after a power cut nothing else
 * records the last batch's epoch. Returns where that batch begins, if no leader can have written it;
 * otherwise -1. */
static int64_t find_impossible_batch(const struct follow *f, int64_t now_ms) {
    struct log *log = f->replica->log;
    struct log_slice last;
    int32_t epoch;
    int64_t from, end = log_end_offset(log);
    if (log_latest_epoch(log) <= f->epoch || replica_open(f->replica, now_ms)) return -1;
    if (log_read(log, end - 1, 1, end, true, NULL, &last)) return -1;

    file_unref(last.file);
    log_epoch_end(log, f->epoch, &epoch, &from);
    return last.file && log_epoch_for_offset(log, last.offset - 1) <= f->epoch ? from : -1;
}

/* With the log's lock held. Cuts what the leader does not have, or starts over at the leader's log start. */
static int fit_to_leader(struct follow *f, int64_t now_ms) {
    struct log *log = f->replica->log;
    int64_t end = log_end_offset(log);

    int64_t impossible = find_impossible_batch(f, now_ms);
    if (impossible >= 0)
        return truncate_confirmed(f, impossible, f->leader_end, f->leader_start,
                                  "its leader epoch is damaged");
    if (f->leader_end < end)
        return truncate_log(f, f->leader_end, f->leader_start, "the leader's log ends there");
    if (f->leader_start <= end) return 0;

    LOG_INFO("replica", "%s: starts over at offset %lld, where the leader's log starts", log_name(log),
             (long long)f->leader_start);
    return empty_log(f, f->leader_start);
}

/* With the log's lock held. R-248. OE_INVALID: try again later. */
static int rebuild_log(struct follow *f, int64_t now_ms) {
    struct log *log = f->replica->log;
    bool starts_over = log_must_rebuild(log);

    /* The controller counts on this copy, or may be about to. The repairer is asking it not to. */
    bool may_join = f->replica->may_be_proposed && !f->replica->is_assigned_lost;
    if (starts_over && (f->replica->in_isr || may_join) && f->replica->all->can_leave_isr) {
        LOG_LIMITED(LOG_INFO, "replica", "%s: the rebuild waits until this replica has left the ISR",
                    log_name(log));
        return OE_INVALID;
    }

    int err = 0;
    if (starts_over && cuts_committed(f, f->leader_end))
        err = save_tail(f, f->leader_end, true, "the leader's log ends there");
    if (!err) err = log_rebuild(log, f->leader_end, now_ms);
    if (err) return err;

    replica_wake(f->replica);
    f->knows_rebuild_end = true;
    if (!starts_over) return 0;
    f->replica->may_be_proposed = false;
    LOG_WARN("replica", "%s: files are missing: rebuilding the log from broker %d", log_name(log),
             f->connection->leader);
    comparison_end(&f->comparison);
    if (role_missed_rewind(f->replica)) log_note_rewind(log, f->replica->last_rewind);
    return 0;
}

/* With the log's lock held. */
static int check_start(struct follow *f, int64_t now_ms) {
    struct replica *p = f->replica;
    struct log *log = p->log;
    f->checks_start = false;
    int err = replica_open(p, now_ms);
    if (err) return err;

    if (log_lacks_files(log)) return rebuild_log(f, now_ms);

    bool missed_rewind = role_missed_rewind(p);
    if (!missed_rewind && (!may_lack_beginning(log) || log_start_offset(log) <= f->leader_start)) return 0;

    f->checks_start = !missed_rewind && is_rebuild_held(log);
    if (f->checks_start) return OE_INVALID;

    if (!missed_rewind && cuts_committed(f, f->leader_end))
        err = save_tail(f, f->leader_end, true, "the leader's log ends there");
    if (err) {
        f->checks_start = true;
        return err;
    }

    if (!missed_rewind)
        LOG_WARN("replica", "%s: offsets %lld to %lld are missing: rebuilding the log from broker %d",
                 log_name(log), (long long)f->leader_start, (long long)log_start_offset(log) - 1,
                 f->connection->leader);
    else if (log_end_offset(log))
        LOG_WARN("replica", "%s: may have missed a rewind of the mirror: rebuilding the log from broker %d",
                 log_name(log), f->connection->leader);

    log_put_aside(log, log_start_offset(log), now_ms, "the log is rebuilt");
    err = empty_log(f, 0);
    if (!err && missed_rewind) log_note_rewind(log, p->last_rewind);
    return err;
}

void follow_reset(struct follow *f) {
    struct log *log = f->replica->log;
    int64_t now_ms = loop_wall(f->fetcher->loop);
    ASSERT(f->state == FOLLOW_RESETS);
    if (f->leader_start < 0 || f->leader_end < 0) {
        follow_back_off(f);
        return;
    }
    if (f->moved) {
        start_over_take_offsets(f);
        return;
    }

    log_lock(log);
    log_await_flush(log); /* */
    int err = 0;
    if (still_follows(f)) err = f->checks_start ? check_start(f, now_ms) : fit_to_leader(f, now_ms);
    log_unlock(log);

    if (err == OE_INVALID)
        follow_back_off(f);
    else if (err)
        mark_failed(f, "truncating", err);
    else
        follow_begin(f);
}
