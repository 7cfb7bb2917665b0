/* The leader's side of a partition: followers, ISR, high watermark (leader.h has the contract and the
 * invariants). replica.c calls it when the log grows, serve.c when a follower fetches, replicas.c when the
 * metadata changes, isr.c when the controller has answered. The log's lock is held throughout, so nothing
 * here may block. */
#include "node/replica/leader.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/cache_line.h"
#include "base/err.h"
#include "base/id_list.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/replica/internal.h"
#include "node/replica/isr.h"
#include "node/replica/slow_followers.h"
#include "node/storage/repair/damage.h"
#include "node/storage/log.h"
#include "node/storage/repair/loss.h"

enum { NEVER = -1, REFUSED_MS = 50, EXPECTED_MS = 500, ISR_TEXT = 256, LAG_TEXT = 240 };

static void leading_check(const struct replica *p) {
    const struct leading *l = p->leading;
    int32_t isr_n = 1;
    ASSERT(p->leads && l->n == p->replicas_n - 1);
    ASSERT(l->epoch_start <= l->end || l->end < 0);

    for (int32_t i = 0; i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        isr_n += f->in_isr;
        ASSERT(!f->joining || (l->pending_isr_change && !f->in_isr));
        ASSERT(!f->leaving || (l->pending_isr_change && f->in_isr));
        ASSERT(f->broker && f->broker->id != p->all->node_id);
        ASSERT(!f->heard || (f->end >= 0 && f->end <= f->leader_end));
    }
    ASSERT(isr_n == p->isr_n);
}

static struct follower *find_follower(const struct leading *l, int32_t id) {
    for (int32_t i = 0; l && i < l->n; i++)
        if (l->followers[i].broker->id == id) return (struct follower *)&l->followers[i];
    return NULL;
}

static bool is_in_requested_isr(const struct follower *f) { return (f->in_isr || f->joining) && !f->leaving; }

/* The requested ISR as "1,2,3", for the log. */
static const char *requested_isr_text(const struct replica *p, char text[ISR_TEXT]) {
    const struct leading *l = p->leading;
    int n = snprintf(text, ISR_TEXT, "%d", p->all->node_id);
    for (int32_t i = 0; i < l->n && n < ISR_TEXT - 16; i++) {
        const struct follower *f = &l->followers[i];
        if (is_in_requested_isr(f)) n += snprintf(text + n, (size_t)(ISR_TEXT - n), ",%d", f->broker->id);
    }
    return text;
}

/* ---- the metadata ---- */

/* A follower at the beginning of an epoch (Replica.resetReplicaState). A replica in sync gets the whole time
 * that it may lag; the others hold nothing back. **Stricter**: the reference keeps what it knew when this
 * node led before. But another node may have led in between, and the follower may have truncated our records
 * to match that node. */
static void reset_follower(struct follower *f, int64_t now_ms) {
    f->end = f->log_start = f->leader_end = f->cut_to = -1;
    f->broker_epoch = EPOCH_NOT_HEARD;
    f->heard = f->start_is_current = f->had_no_more = false;
    f->fetched_ms = f->began_ms = NEVER;
    f->caught_up_ms = f->in_isr ? now_ms : NEVER;
}

static void set_awaited(struct follower *f, bool awaited) {
    if (f->awaited == awaited) return;

    int32_t before = atomic_fetch_add(&f->broker->awaited, awaited ? 1 : -1);
    ASSERT(awaited || before > 0);
    f->awaited = awaited;
}

/* Each broker has a count of the partitions that it has not fetched from this leader in their epoch. */
static void set_missing(struct follower *f, bool missing) {
    if (!missing) set_awaited(f, false);
    if (f->missing == missing) return;

    int32_t before = atomic_fetch_add(&f->broker->missing, missing ? 1 : -1);
    ASSERT(missing || before > 0);
    f->missing = missing;
}

static void clear_out_of_sync(struct follower *f) {
    if (!f->out_of_sync) return;

    int32_t before = atomic_fetch_sub(&f->broker->out_of_sync, 1);
    ASSERT(before > 0);
    f->out_of_sync = false;
}

/* Also keeps the figures of catch_up.h. */
static void set_in_isr(struct follower *f, bool in_isr, int64_t now_ms) {
    f->in_isr = in_isr;
    if (in_isr) {
        clear_out_of_sync(f);
    } else if (!f->out_of_sync) {
        if (!atomic_load(&f->broker->out_of_sync)) atomic_store(&f->broker->advanced_ms, now_ms);
        atomic_fetch_add(&f->broker->out_of_sync, 1);
        f->out_of_sync = true;
    }
}

/* The follower of a new partition is in no hurry to ask for it, until it is notified that it is
 * needed. */
static void call_missing_follower(const struct replica *p, struct follower *f) {
    if (!f->missing || f->awaited || p->leader_epoch != 0) return;

    atomic_store(&f->broker->expected_ms, replicas_now(p->all) + EXPECTED_MS);
    set_awaited(f, true);
    p->all->ops.expect(p->all->ops.arg, f->broker->id, true);
}

static void free_leading(struct leading *l) {
    for (int32_t i = 0; i < l->n; i++) {
        set_missing(&l->followers[i], false);
        clear_out_of_sync(&l->followers[i]);
    }
    free(l);
}

/* The follower has left the ISR at this leader's request. Its fetches name a partition only when its offset
 * there has moved. */
static void report_isr_exit(const struct replica *p, const struct follower *f, int64_t end, int64_t now_ms) {
    int64_t lag_max_ms = p->all->ops.lag_max_ms;
    const char *cause = "too-slow", *why = "it fetched, but did not catch up";
    if (now_ms - atomic_load(&f->broker->fetched_ms) > lag_max_ms) {
        cause = "not-fetching";
        why = "it sent no fetch to the leader";
    } else if (!f->heard || now_ms - f->fetched_ms > lag_max_ms) {
        cause = "stalled";
        why = "it fetched, but made no progress in this partition";
    }

    char text[LAG_TEXT], behind[48] = "";
    if (f->heard && end > f->end)
        snprintf(behind, sizeof behind, "; records behind: %lld", (long long)(end - f->end));
    if (f->is_left_out) {
        cause = "too-slow";
        snprintf(text, sizeof text, "broker %d left the ISR: it is far slower than the others%s",
                 f->broker->id, behind);
    } else {
        snprintf(text, sizeof text, "broker %d left the ISR: %s within replica.lag.time.max.ms (%lld ms)%s",
                 f->broker->id, why, (long long)lag_max_ms, behind);
    }

    struct event e = event_new(EVENTS_REPLICA, cause);
    e.resource_type = ACL_TOPIC;
    e.resource = (struct kstr){p->topic->name, p->topic->name_len};
    e.partition = p->index;
    e.broker = f->broker->id;
    e.amount = 1;
    e.text = kstr_of(text);
    event_note(&p->all->ops.events, &e);
}

/* The followers as the metadata lists them, with what p->leading knows of them. A requested ISR change is not
 * carried over: the metadata has settled it. */
static struct leading *new_leading(struct replica *p, const struct partition *now, bool same_epoch,
                                   int64_t now_ms) {
    const struct leading *old = p->leading;
    struct leading *l = xcalloc_lines(sizeof *l + (size_t)(now->replicas_n - 1) * sizeof *l->followers);
    l->epoch_start = old && same_epoch ? old->epoch_start : -1;
    l->end = old ? old->end : -1;
    l->last_isr_change = old ? old->last_isr_change : 0;

    for (int32_t i = 0; i < now->replicas_n; i++) {
        int32_t id = now->replicas[i];
        if (id == p->all->node_id) continue;

        struct follower *f = &l->followers[l->n++];
        const struct follower *before = find_follower(old, id);
        if (before) *f = *before;
        f->broker = brokers_get(&p->all->brokers, id);
        /* The old entry takes its own counts back when it is freed. */
        f->missing = f->awaited = f->out_of_sync = false;
        f->lost_epoch =
            brokers_have_dir(f->broker, &partition_directories(now)[i]) ? -1 : atomic_load(&f->broker->epoch);

        set_in_isr(f, id_list_has(now->isr, now->isr_n, id), now_ms);
        f->in_elr = id_list_has(partition_elr(now), now->elr_n, id);
        if (f->leaving && !f->in_isr) report_isr_exit(p, f, l->end, now_ms);
        f->joining = f->leaving = false;
        p->isr_n += f->in_isr;

        if (!before || !same_epoch) reset_follower(f, now_ms);
        set_missing(f, !f->heard);
        set_awaited(f, before && before->awaited);
        if (!f->heard) {
            atomic_store(&f->broker->expected_ms, now_ms + EXPECTED_MS);
            f->broker->tell = true;
        }
    }

    /* A replica that is moved away will never show what it had. */
    for (int32_t i = 0; old && same_epoch && i < old->n; i++)
        if (!find_follower(l, old->followers[i].broker->id)) p->unclean_epoch = 0;
    return l;
}

/* Waiters for the low watermark continue to wait, for the new followers. If there are none, their wait
 * ends. */
static void move_low_waiters(struct replica *p, struct leading *from, struct leading *to) {
    for (struct commit_waiter *w; (w = from->low.first);) {
        replica_forget(p, w);
        if (to)
            waits_add(&to->low, w);
        else
            w->committed(w, 0);
    }
}

static void wake_low_waiters(struct replica *p) {
    if (p->leading->low.first) waits_reached(&p->leading->low, leading_low_watermark(p), 0);
}

/* Counts the requested change, if the new ISR has it. The metadata may bring that before the controller's
 * answer does. */
static void count_isr_change(struct replica *p, const struct leading *l, const int32_t *isr, int32_t isr_n) {
    bool has_joined = false, has_left = false;
    for (int32_t i = 0; l->pending_isr_change && i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        bool is_in = id_list_has(isr, isr_n, f->broker->id);
        has_joined |= f->joining && is_in;
        has_left |= f->leaving && !is_in;
    }
    if (has_joined) atomic_fetch_add(&p->all->counts.isr_expands, 1);
    if (has_left) atomic_fetch_add(&p->all->counts.isr_shrinks, 1);
}

void leading_update(struct replica *p, const struct partition *now, bool again) {
    struct leading *old = p->leading;
    int64_t now_ms = replicas_now(p->all);

    if (old) count_isr_change(p, old, now->isr, now->isr_n);

    /* A partition with one replica has no struct leading. */
    p->isr_n = 1;
    struct leading *l = now->replicas_n > 1 ? new_leading(p, now, again, now_ms) : NULL;
    p->leading = l;
    if (old) {
        move_low_waiters(p, old, l);
        free_leading(old);
    }
    if (!l) return;

    wake_low_waiters(p); /* the follower that held them back may be gone */
    if (!p->watched) laggards_watch(p->all, p);
    leading_check(p);
}

void leading_end(struct replica *p, int err) {
    if (!p->leading) return;
    waits_fail(&p->leading->low, err);
    free_leading(p->leading);
    p->leading = NULL;
}

void leading_begin(struct replica *p) {
    struct leading *l = p->leading;
    ASSERT(l && p->leads && log_is_open(p->log));
    if (l->epoch_start < 0) l->epoch_start = l->end = log_end_offset(p->log);
    ASSERT(l->epoch_start <= l->end && l->end <= log_end_offset(p->log));
}

void leading_appended(struct replica *p) {
    struct leading *l = p->leading;
    int64_t end = log_end_offset(p->log);
    if (end == l->end) return;

    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        int64_t fetched_ms = atomic_load_explicit(&f->broker->fetched_ms, memory_order_relaxed);
        if (f->end == l->end && fetched_ms > f->caught_up_ms) f->caught_up_ms = fetched_ms;
        if (f->end == l->end) f->passed_ms = replicas_now(p->all);
        call_missing_follower(p, f);
    }
    l->end = end;
}

void leading_cut(struct replica *p) {
    struct leading *l = p->leading;
    int64_t end = log_end_offset(p->log), now_ms = replicas_now(p->all);
    if (!l) return;

    l->end = end;
    if (l->epoch_start > end) l->epoch_start = end;
    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        int64_t cut_to = f->cut_to >= 0 && f->cut_to < end ? f->cut_to : end;
        reset_follower(f, now_ms);
        f->cut_to = cut_to;
    }
    waits_fail(&l->low, OE_NOT_LEADER);
    if (!p->watched) laggards_watch(p->all, p);
}

int64_t leading_pending_cut(struct replica *p, int32_t id, int64_t offset) {
    struct follower *f = find_follower(p->leading, id);
    if (offset <= f->cut_to) f->cut_to = -1;
    return f->cut_to;
}

bool leading_all_match(const struct replica *p) {
    for (int32_t i = 0; p->leading && i < p->leading->n; i++) {
        const struct follower *f = &p->leading->followers[i];
        if ((f->in_isr || f->joining) && !f->heard) return false;
    }
    return true;
}

/* ---- watermarks ---- */

/* May it join the ISR, as far as the metadata says? */
static bool is_eligible(const struct follower *f) {
    int64_t epoch = atomic_load(&f->broker->epoch);
    if (epoch < 0 || epoch == f->lost_epoch || atomic_load(&f->broker->leaving)) return false;
    return f->broker_epoch == -1 || f->broker_epoch == epoch;
}

/* it is at the log end, or was caught up within replica.lag.time.max.ms. */
static bool is_caught_up(const struct replica *p, const struct follower *f, int64_t end, int64_t now_ms) {
    if (f->end == end) return true;
    return f->caught_up_ms != NEVER && now_ms - f->caught_up_ms <= p->all->ops.lag_max_ms;
}

/* For one outside the ISR. That it was caught up before a restart says nothing: it may have an empty disk
 * now, and producers would wait until it has copied everything. */
static bool is_about_to_join(const struct replica *p, const struct follower *f, int64_t now_ms) {
    int64_t end = log_end_offset(p->log);
    return is_caught_up(p, f, end, now_ms) && (f->end == end || f->caught_up_ms >= f->began_ms);
}

int64_t leading_least_end(const struct replica *p, int64_t end) {
    const struct leading *l = p->leading;
    int64_t now_ms = NEVER;
    ASSERT(end <= log_end_offset(p->log));
    if (!replica_enough_in_sync(p)) return -1;

    for (int32_t i = 0; i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        if (f->end >= end) continue;

        /* One outside the ISR counts if it is about to join: otherwise it might never reach the high
         * watermark (Partition.maybeIncrementLeaderHW). */
        if (!f->in_isr && !f->joining) {
            if (now_ms == NEVER) now_ms = replicas_now(p->all);
            if (!is_about_to_join(p, f, now_ms) || !is_eligible(f) || slow_follower_stays_out(p, f)) continue;
        }
        end = f->end;
    }
    return end;
}

bool leading_is_enough(const struct replica *p, int32_t least) {
    int32_t n = p->isr_n;
    for (int32_t i = 0; p->leading && i < p->leading->n; i++) n += p->leading->followers[i].joining;
    return n >= least;
}

bool leading_is_settled(const struct replica *p) {
    return !p->leading || p->leading->epoch_start <= log_high_watermark(p->log);
}

int64_t leading_low_watermark(const struct replica *p) {
    int64_t low = log_start_offset(p->log);
    for (int32_t i = 0; p->leading && i < p->leading->n; i++) {
        const struct follower *f = &p->leading->followers[i];
        if (f->log_start < low && atomic_load(&f->broker->epoch) >= 0) low = f->log_start;
    }
    return low;
}

void leading_start_moved_back(struct replica *p) {
    for (int32_t i = 0; p->leading && i < p->leading->n; i++)
        p->leading->followers[i].start_is_current = false;
}

bool leading_start_is_replicated(const struct replica *p) {
    for (int32_t i = 0; p->leading && i < p->leading->n; i++) {
        const struct follower *f = &p->leading->followers[i];
        if (!f->start_is_current || f->log_start != log_start_offset(p->log)) return false;
    }
    return true;
}

void leading_await_low(struct replica *p, struct commit_waiter *w) {
    ASSERT(p->leading && leading_low_watermark(p) < w->offset);
    waits_add(&p->leading->low, w);
    for (int32_t i = 0; i < p->leading->n; i++) call_missing_follower(p, &p->leading->followers[i]);
}

bool leading_has_in_sync(const struct replica *p, int32_t id) {
    const struct follower *f = find_follower(p->leading, id);
    return f && f->in_isr;
}

bool leading_waits_for(const struct replica *p, int32_t id, int64_t now_ms) {
    const struct follower *f = p->leads && p->leading ? find_follower(p->leading, id) : NULL;
    return f && (f->in_isr || f->joining || is_about_to_join(p, f, now_ms));
}

bool leading_counts_on(const struct replica *p, int32_t id) {
    const struct follower *f = find_follower(p->leading, id);
    return f && (f->in_isr || f->in_elr);
}

/* ---- consumers ---- */

static bool is_further(const struct follower *a, const struct follower *b) {
    if (a->end != b->end) return a->end > b->end;
    if (a->caught_up_ms != b->caught_up_ms) return a->caught_up_ms > b->caught_up_ms;
    return a->broker->id > b->broker->id;
}

int32_t leading_closest(const struct replica *p, int64_t offset, bool (*is_near)(void *arg, int32_t broker),
                        void *arg) {
    const struct leading *l = p->leading;
    const struct follower *best = NULL;
    if (!l || is_near(arg, p->all->node_id)) return -1;

    for (int32_t i = 0; i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        if (!f->in_isr || f->end < offset || f->log_start > offset || !is_near(arg, f->broker->id)) continue;
        if (!best || is_further(f, best)) best = f;
    }
    return best ? best->broker->id : -1;
}

/* ---- changes of the ISR ---- */

static void request_isr_change(struct replica *p) {
    struct leading *l = p->leading;
    ASSERT(!l->pending_isr_change); /* one change at a time */

    if (!++l->last_isr_change) l->last_isr_change = 1; /* 0 means none */
    l->pending_isr_change = l->last_isr_change;
    isr_request_change(p->all->isr, p, l->pending_isr_change);
    leading_check(p);
}

/* It must have reached the start of this epoch: below it may be records that are committed, which it
 * would not have if it became the leader. One that has left for its lag must fetch again: with too few in
 * sync the high watermark stands still, so its old log end would be enough. */
static bool may_join(const struct replica *p, const struct follower *f) {
    if (f->in_isr || !f->heard || f->lags || f->end < log_high_watermark(p->log)) return false;

    /* If it became the leader now, deleted records would be back. The next answer gives it the log start. */
    if (f->log_start >= 0 && f->log_start < log_start_offset(p->log)) return false;
    return f->end >= p->leading->epoch_start && is_eligible(f) && !slow_follower_stays_out(p, f);
}

void leading_look_for_joiners(struct replica *p) {
    struct leading *l = p->leading;
    if (!l || l->pending_isr_change || l->epoch_start < 0) return;
    if (l->not_before_ms && l->not_before_ms > replicas_now(p->all)) return;

    int32_t joining = 0;
    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        f->joining = may_join(p, f);
        f->joining_epoch = f->broker_epoch;
        joining += f->joining;
    }
    if (!joining) return;

    char text[ISR_TEXT];
    request_isr_change(p);
    LOG_LIMITED(LOG_INFO, "replica", "%s: replicas in sync: %s (caught up)", log_name(p->log),
                requested_isr_text(p, text));
}

bool leading_look_for_laggards(struct replica *p, int64_t now_ms) {
    struct leading *l = p->leading;
    int64_t end = log_end_offset(p->log);
    if (!l) return false;
    if (log_may_lack_records(p->log) || p->store.unchecked || p->must_resign)
        return true; /* it answers no fetch, which is not the followers' fault */

    /* Time, or a fence, may have ended the wait for a follower that is not in sync, and no other event may
     * ever report that. */
    if (log_is_open(p->log) && p->begun) replica_move_mark(p);
    wake_low_waiters(p);
    leading_look_for_joiners(p);
    if (l->pending_isr_change) return true;

    bool any_behind = false, any_leaving = false;
    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        if (!f->in_isr || f->end != end) any_behind = true;
        if (!f->in_isr || is_caught_up(p, f, end, now_ms)) continue;

        LOG_LIMITED(LOG_INFO, "replica", "%s: broker %d is no longer in sync: it is at offset %lld of %lld",
                    log_name(p->log), f->broker->id, (long long)f->end, (long long)end);
        f->leaving = f->lags = true;
        f->is_left_out = false;
        any_leaving = true;
    }

    /* Only now is it known which followers stay. */
    for (struct follower *f = l->followers; f < l->followers + l->n; f++) {
        if (!f->in_isr || f->leaving || !slow_follower_stays_out(p, f)) continue;
        f->leaving = f->is_left_out = true;
        any_leaving = true;
    }
    if (!any_leaving) return any_behind;

    char text[ISR_TEXT];
    request_isr_change(p);
    LOG_LIMITED(LOG_INFO, "replica", "%s: replicas in sync: %s", log_name(p->log),
                requested_isr_text(p, text));
    return true;
}

int32_t leading_proposed_isr(const struct replica *p, int64_t own_epoch, int32_t *ids, int64_t *epochs) {
    const struct leading *l = p->leading;
    int32_t n = 1;
    ids[0] = p->all->node_id;
    epochs[0] = own_epoch;

    for (int32_t i = 0; i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        if (!is_in_requested_isr(f)) continue;

        ids[n] = f->broker->id;
        int64_t epoch = f->joining ? f->joining_epoch : f->broker_epoch;
        epochs[n++] = epoch == EPOCH_NOT_HEARD ? -1 : epoch;
    }
    ASSERT(n <= p->replicas_n);
    return n;
}

static void end_isr_change(struct leading *l) {
    l->pending_isr_change = 0;
    for (int32_t i = 0; i < l->n; i++) l->followers[i].joining = l->followers[i].leaving = false;
}

static bool is_shrinking(const struct leading *l) {
    for (int32_t i = 0; i < l->n; i++)
        if (l->followers[i].leaving) return true;
    return false;
}

/* A replica that leaves still counts until the metadata says that it has left. Before that record, the
 * metadata may require more replicas in sync than we know of. This one is then still eligible, and must have
 * everything. */
static void adopt_isr(struct replica *p, const struct isr_answer *a) {
    struct leading *l = p->leading;
    ASSERT(l && l->pending_isr_change && a->leader_epoch == p->leader_epoch);

    bool shrinks = is_shrinking(l);
    if (shrinks && a->partition_epoch > p->partition_epoch) return;

    count_isr_change(p, l, a->isr, a->isr_n);
    end_isr_change(l);
    p->partition_epoch = a->partition_epoch;
    p->isr_n = 1;
    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        set_in_isr(f, id_list_has(a->isr, a->isr_n, f->broker->id), replicas_now(p->all));
        p->isr_n += f->in_isr;
    }
    leading_check(p);

    if (!log_is_open(p->log) || !p->begun) return;
    replica_move_mark(p); /* a smaller ISR may have more in common */
    leading_look_for_joiners(p);
}

bool leading_answered(struct replica *p, uint32_t number, const struct isr_answer *a) {
    struct leading *l = p->leading;
    if (!l || l->pending_isr_change != number) return false; /* the metadata was faster */
    if (a->error) atomic_fetch_add(&p->all->counts.isr_failed, 1);

    switch (a->error) {
    case KERR_NONE:
        /* If the answer is for another epoch, newer metadata will come, and until then the request stands. */
        if (a->leader_epoch == p->leader_epoch && a->partition_epoch >= p->partition_epoch) adopt_isr(p, a);
        return false;
    case KERR_INELIGIBLE_REPLICA:
    case KERR_OPERATION_NOT_ATTEMPTED: /* it was not done, and will not be */
        end_isr_change(l);
        l->not_before_ms = replicas_now(p->all) + REFUSED_MS;
        return false;
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_UNKNOWN_TOPIC_ID:
    case KERR_FENCED_LEADER_EPOCH:
    case KERR_INVALID_UPDATE_VERSION:
    case KERR_INVALID_REQUEST:
    case KERR_NEW_LEADER_ELECTED: return false; /* the metadata will say what has become of it */
    default: return true;                       /* it may or may not have been done: ask again */
    }
}

/* ---- fetches ---- */

int leading_knows(const struct replica *p, const struct follower_fetch *fetch) {
    const struct follower *f = find_follower(p->leading, fetch->id);
    if (!f) return OE_NOTFOUND;
    if (fetch->broker_epoch == -1) return 0;

    /* The next incarnation may have been here before the metadata said so. */
    int64_t newest = atomic_load(&f->broker->epoch);
    if (f->broker_epoch > newest) newest = f->broker_epoch;
    return newest > fetch->broker_epoch ? OE_NOT_LEADER : 0;
}

/* One that only catches up would look slow. But one that is avoided must be able to show that it is not. */
static void note_confirmation(const struct replica *p, struct follower *f, int64_t now_ms) {
    int64_t since_ms = f->passed_ms > f->caught_up_ms ? f->passed_ms : f->caught_up_ms;
    f->delay_ms = now_ms - since_ms;
    if (!f->heard) return;

    bool is_avoided = atomic_load_explicit(&f->broker->slow_state, memory_order_relaxed) == SLOW_AVOIDED;
    if (f->in_isr || (is_avoided && !(p->throttled & THROTTLED_AS_LEADER)))
        wait_meter_note(&f->broker->confirmations, now_ms - (since_ms > f->began_ms ? since_ms : f->began_ms),
                        now_ms);
}

/* Under steady writes a follower never fetches at the log end. If it has reached the log end of its previous
 * fetch, it was caught up at the time of that fetch (Replica.updateFetchStateOrThrow). */
static void record_fetch(const struct replica *p, struct follower *f, const struct follower_fetch *fetch,
                         int64_t log_end) {
    if (fetch->broker_epoch != f->broker_epoch || fetch->offset < f->end) f->began_ms = fetch->now_ms;
    if (fetch->offset > f->end) note_confirmation(p, f, fetch->now_ms);

    if (fetch->offset >= log_end) {
        if (fetch->now_ms > f->caught_up_ms) f->caught_up_ms = fetch->now_ms;
    } else if (fetch->offset >= f->leader_end) {
        if (f->fetched_ms > f->caught_up_ms) f->caught_up_ms = f->fetched_ms;
    }

    if (f->out_of_sync && fetch->offset > f->end) atomic_store(&f->broker->advanced_ms, fetch->now_ms);
    f->end = fetch->offset;
    f->log_start = fetch->log_start;
    f->start_is_current = true;
    if (log_end > f->leader_end) f->leader_end = log_end;
    f->fetched_ms = fetch->now_ms;
    f->broker_epoch = fetch->broker_epoch;
    f->heard = true;
    f->lags = false;
    ASSERT(f->end <= f->leader_end);
    set_missing(f, false);
}

void leading_heard(struct replica *p, const struct follower_fetch *fetch) {
    struct follower *f = find_follower(p->leading, fetch->id);
    int64_t log_end = log_end_offset(p->log);
    ASSERT(f && fetch->offset <= log_end);

    int64_t old_end = f->end, old_start = f->log_start;
    record_fetch(p, f, fetch, log_end);

    if (f->log_start != old_start) wake_low_waiters(p);
    if (!f->in_isr && !f->joining) leading_look_for_joiners(p);
    if (f->end != old_end) replica_move_mark(p);

    /* This may be an earlier request that came late over another connection; a follower that is further will
     * say so again. */
    if (f->end < old_end) replica_wake(p);
}

bool leading_remembers(const struct replica *p, const struct follower_fetch *fetch) {
    const struct follower *f = find_follower(p->leading, fetch->id);
    ASSERT(f);
    return f->end >= fetch->offset;
}
