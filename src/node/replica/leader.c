/* The leader's side of a partition: followers, ISR, high watermark (leader.h has the contract and the
 * invariants). replica.c calls it when the log grows, serve.c when a follower fetches, replicas.c when the
 * metadata changes, isr.c when the controller has answered. The log's lock is held throughout, so nothing
 * here may block. */
#include "node/replica/leader.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/id_list.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/replica/internal.h"
#include "node/replica/isr.h"
#include "node/storage/damage.h"
#include "node/storage/log.h"

enum { NEVER = -1, REFUSED_MS = 50, EXPECTED_MS = 500, ISR_TEXT = 256, LAG_TEXT = 240 };

static void leading_check(const struct replica *p) {
    const struct leading *l = p->leading;
    int32_t isr_n = 1;
    ASSERT(p->leads && l->n == p->replicas_n - 1);
    ASSERT(l->epoch_start <= l->end || l->end < 0);
    for (int32_t i = 0; i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        isr_n += f->in_isr;
        ASSERT(!f->joining || (l->wish && !f->in_isr));
        ASSERT(!f->leaving || (l->wish && f->in_isr));
        ASSERT(f->broker && f->broker->id != p->all->node_id);
        ASSERT(!f->heard || (f->end >= 0 && f->end <= f->leader_end));
    }
    ASSERT(isr_n == p->isr_n);
}

static struct follower *find(const struct leading *l, int32_t id) {
    for (int32_t i = 0; l && i < l->n; i++)
        if (l->followers[i].broker->id == id) return (struct follower *)&l->followers[i];
    return NULL;
}

/* "1,2,3" for the log: the ISR, as committed or as requested. */
static const char *isr_text(const struct replica *p, bool wished, char text[ISR_TEXT]) {
    const struct leading *l = p->leading;
    int n = snprintf(text, ISR_TEXT, "%d", p->all->node_id);
    for (int32_t i = 0; i < l->n && n < ISR_TEXT - 16; i++) {
        const struct follower *f = &l->followers[i];
        if (wished ? (f->in_isr || f->joining) && !f->leaving : f->in_isr)
            n += snprintf(text + n, (size_t)(ISR_TEXT - n), ",%d", f->broker->id);
    }
    return text;
}

/* ---- the metadata ---- */

/* A follower at the beginning of an epoch (Replica.resetReplicaState). A replica in sync gets the whole time
 * that it may lag; the others hold nothing back. **Stricter**: the reference keeps what it knew when this
 * node led before. But another node may have led in between, and the follower may have truncated our records
 * to match that node. */
static void reset(struct follower *f, int64_t now_ms) {
    f->end = f->log_start = f->leader_end = -1;
    f->broker_epoch = EPOCH_NOT_HEARD;
    f->heard = false;
    f->fetched_ms = NEVER;
    f->caught_up_ms = f->in_isr ? now_ms : NEVER;
}

static void count_missing(struct follower *f, bool missing) {
    int32_t before = f->missing == missing ? 0 : atomic_fetch_add(&f->broker->missing, missing ? 1 : -1);
    ASSERT(missing || f->missing == missing || before > 0);
    f->missing = missing;
}

static void free_leading(struct leading *l) {
    for (int32_t i = 0; i < l->n; i++) count_missing(&l->followers[i], false);
    free(l);
}

/* The follower has left the ISR at this leader's request. Its fetches name a partition only when its offset
 * there has moved. */
static void tell_lag(const struct replica *p, const struct follower *f, int64_t end, int64_t now_ms) {
    int64_t most = p->all->ops.lag_max_ms;
    bool is_silent = now_ms - atomic_load(&f->broker->fetched_ms) > most,
         stands = !f->heard || now_ms - f->fetched_ms > most;
    struct event e = event_new(EVENTS_REPLICA, is_silent ? "not-fetching" : stands ? "stalled" : "too-slow");
    char text[LAG_TEXT], behind[48] = "";
    if (f->heard && end > f->end)
        snprintf(behind, sizeof behind, "; records behind: %lld", (long long)(end - f->end));
    snprintf(text, sizeof text, "broker %d left the ISR: %s within replica.lag.time.max.ms (%lld ms)%s",
             f->broker->id,
             is_silent ? "it sent no fetch to the leader"
             : stands  ? "it fetched, but made no progress in this partition"
                       : "it fetched, but did not catch up",
             (long long)most, behind);
    e.resource_type = ACL_TOPIC;
    e.resource = (struct kstr){p->topic->name, p->topic->name_len};
    e.partition = p->index;
    e.broker = f->broker->id;
    e.amount = 1;
    e.text = kstr_of(text);
    event_note(&p->all->ops.events, &e);
}

void leading_update(struct replica *p, const struct partition *now, bool again) {
    struct leading *old = p->leading, *l = NULL;
    int64_t now_ms = replicas_now(p->all);
    p->isr_n = 1;
    if (now->replicas_n > 1) {
        l = xcalloc(1, sizeof *l + (size_t)(now->replicas_n - 1) * sizeof *l->followers);
        l->epoch_start = old && again ? old->epoch_start : -1;
        l->end = old ? old->end : -1;
        l->last_wish = old ? old->last_wish : 0;
    }
    for (int32_t i = 0; l && i < now->replicas_n; i++) {
        if (now->replicas[i] == p->all->node_id) continue;
        struct follower *f = &l->followers[l->n++];
        const struct follower *before = find(old, now->replicas[i]);
        if (before) *f = *before;
        f->broker = brokers_get(&p->all->brokers, now->replicas[i]);
        f->missing = false;
        f->lost_epoch =
            brokers_have_dir(f->broker, &now->directories[i]) ? -1 : atomic_load(&f->broker->epoch);
        f->in_isr = id_list_has(now->isr, now->isr_n, now->replicas[i]);
        if (f->leaving && !f->in_isr) tell_lag(p, f, l->end, now_ms);
        f->joining = f->leaving = false;
        p->isr_n += f->in_isr;
        if (!before || !again) reset(f, now_ms);
        count_missing(f, !f->heard);
        if (f->heard) continue;
        atomic_store(&f->broker->expected_ms, now_ms + EXPECTED_MS);
        f->broker->tell = true;
    }
    p->leading = l;
    if (old) { /* waits for the low watermark continue; fewer replicas may be enough */
        for (struct commit_waiter *w; (w = old->low.first);) {
            replica_forget(p, w);
            if (l)
                waits_add(&l->low, w);
            else
                w->committed(w, 0);
        }
        free_leading(old);
    }
    if (!l) return;
    if (l->low.first) waits_reached(&l->low, leading_low_watermark(p), 0);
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
    for (int32_t i = 0; end != l->end && i < l->n; i++) {
        struct follower *f = &l->followers[i];
        int64_t fetched_ms = atomic_load_explicit(&f->broker->fetched_ms, memory_order_relaxed);
        if (f->end == l->end && fetched_ms > f->caught_up_ms) f->caught_up_ms = fetched_ms;
    }
    l->end = end;
}

/* ---- what follows from the followers ---- */

/* May it join the ISR, as far as the metadata says? */
static bool is_eligible(const struct follower *f) {
    int64_t epoch = atomic_load(&f->broker->epoch);
    if (epoch < 0 || epoch == f->lost_epoch || atomic_load(&f->broker->leaving)) return false;
    return f->broker_epoch == -1 || f->broker_epoch == epoch;
}

/* */
static bool is_caught_up(const struct replica *p, const struct follower *f, int64_t end, int64_t now_ms) {
    if (f->end == end) return true;
    return f->caught_up_ms != NEVER && now_ms - f->caught_up_ms <= p->all->ops.lag_max_ms;
}

int64_t leading_least_end(const struct replica *p, int64_t end) {
    const struct leading *l = p->leading;
    int64_t log_end = log_end_offset(p->log), now_ms = NEVER;
    ASSERT(end <= log_end);
    if (!replica_enough_in_sync(p)) return -1;
    for (int32_t i = 0; i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        if (f->end >= end) continue;
        if (!f->in_isr && !f->joining) {
            if (now_ms == NEVER) now_ms = replicas_now(p->all);
            if (!is_caught_up(p, f, log_end, now_ms) || !is_eligible(f)) continue;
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

void leading_await_low(struct replica *p, struct commit_waiter *w) {
    ASSERT(p->leading && leading_low_watermark(p) < w->offset);
    waits_add(&p->leading->low, w);
}

bool leading_has_in_sync(const struct replica *p, int32_t id) {
    const struct follower *f = find(p->leading, id);
    return f && f->in_isr;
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

/* ---- wishes ---- */

static void begin_wish(struct replica *p) {
    struct leading *l = p->leading;
    ASSERT(!l->wish); /* one change at a time */
    if (!++l->last_wish) l->last_wish = 1;
    l->wish = l->last_wish;
    isr_wish(p->all->isr, p, l->wish);
    leading_check(p);
}

/* It must have reached the start of this epoch: below it may be records that are committed, which it
 * would not have if it became the leader. One that has left for its lag must fetch again: with too few in
 * sync the high watermark stands still, so its old log end would be enough. */
static bool may_join(const struct replica *p, const struct follower *f) {
    if (f->in_isr || !f->heard || f->lags || f->end < log_high_watermark(p->log)) return false;
    return f->end >= p->leading->epoch_start && is_eligible(f);
}

void leading_look_for_joiners(struct replica *p) {
    struct leading *l = p->leading;
    char text[ISR_TEXT];
    int32_t joining = 0;
    if (!l || l->wish || l->epoch_start < 0) return;
    if (l->not_before_ms && l->not_before_ms > replicas_now(p->all)) return;
    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        f->joining = may_join(p, f);
        f->joining_epoch = f->broker_epoch;
        joining += f->joining;
    }
    if (!joining) return;
    begin_wish(p);
    LOG_LIMITED(LOG_INFO, "replica", "%s: replicas in sync: %s (caught up)", log_name(p->log),
                isr_text(p, true, text));
}

bool leading_look_for_laggards(struct replica *p, int64_t now_ms) {
    struct leading *l = p->leading;
    char text[ISR_TEXT];
    int64_t end = log_end_offset(p->log);
    int32_t behind = 0, leaving = 0;
    if (!l) return false;
    if (log_is_incomplete(p->log)) return true; /* it answers no fetch, which is not the followers' fault */
    /* Time, or a fence, may have ended the wait for a follower that is not in sync, and no other event may
     * ever report that. */
    if (log_is_open(p->log) && p->begun) replica_move_mark(p);
    if (l->low.first) waits_reached(&l->low, leading_low_watermark(p), 0);
    leading_look_for_joiners(p);
    if (l->wish) return true;
    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        behind += !f->in_isr || f->end != end;
        if (!f->in_isr || f->end == end || is_caught_up(p, f, end, now_ms)) continue;
        LOG_LIMITED(LOG_INFO, "replica", "%s: broker %d is no longer in sync: it is at offset %lld of %lld",
                    log_name(p->log), f->broker->id, (long long)f->end, (long long)end);
        f->leaving = f->lags = true;
        leaving++;
    }
    if (!leaving) return behind > 0;
    begin_wish(p);
    LOG_LIMITED(LOG_INFO, "replica", "%s: replicas in sync: %s", log_name(p->log), isr_text(p, true, text));
    return true;
}

int32_t leading_wished_isr(const struct replica *p, int64_t own_epoch, int32_t *ids, int64_t *epochs) {
    const struct leading *l = p->leading;
    int32_t n = 1;
    ids[0] = p->all->node_id;
    epochs[0] = own_epoch;
    for (int32_t i = 0; i < l->n; i++) {
        const struct follower *f = &l->followers[i];
        if ((!f->in_isr && !f->joining) || f->leaving) continue;
        ids[n] = f->broker->id;
        int64_t epoch = f->joining ? f->joining_epoch : f->broker_epoch;
        epochs[n++] = epoch == EPOCH_NOT_HEARD ? -1 : epoch;
    }
    ASSERT(n <= p->replicas_n);
    return n;
}

static void end_wish(struct leading *l) {
    l->wish = 0;
    for (int32_t i = 0; i < l->n; i++) l->followers[i].joining = l->followers[i].leaving = false;
}

/* Does a replica leave the ISR by it? */
static bool count_change(const struct replica *p) {
    bool leaves = false;
    for (int32_t i = 0; i < p->leading->n; i++) leaves |= p->leading->followers[i].leaving;
    atomic_fetch_add(leaves ? &p->all->counts.isr_shrinks : &p->all->counts.isr_expands, 1);
    return leaves;
}

/* A replica that leaves still counts until the metadata says that it has left. Before that record, the
 * metadata may require more replicas in sync than we know of. This one is then still eligible, and must have
 * everything. */
static void adopt(struct replica *p, const struct isr_answer *a) {
    struct leading *l = p->leading;
    ASSERT(l && l->wish && a->leader_epoch == p->leader_epoch);
    if (count_change(p) && a->partition_epoch > p->partition_epoch) return;
    end_wish(l);
    p->partition_epoch = a->partition_epoch;
    p->isr_n = 1;
    for (int32_t i = 0; i < l->n; i++) {
        struct follower *f = &l->followers[i];
        f->in_isr = id_list_has(a->isr, a->isr_n, f->broker->id);
        p->isr_n += f->in_isr;
    }
    leading_check(p);
    if (!log_is_open(p->log) || !p->begun) return;
    replica_move_mark(p); /* fewer may have to have it now */
    leading_look_for_joiners(p);
}

bool leading_answered(struct replica *p, uint32_t wish, const struct isr_answer *a) {
    struct leading *l = p->leading;
    if (!l || l->wish != wish) return false; /* the metadata was faster */
    if (a->error) atomic_fetch_add(&p->all->counts.isr_failed, 1);
    switch (a->error) {
    case KERR_NONE:
        /* Of another epoch: newer metadata is on its way, and until then the request stands. */
        if (a->leader_epoch == p->leader_epoch && a->partition_epoch >= p->partition_epoch) adopt(p, a);
        return false;
    case KERR_INELIGIBLE_REPLICA:
    case KERR_OPERATION_NOT_ATTEMPTED: /* it was not done, and will not be */
        end_wish(l);
        l->not_before_ms = replicas_now(p->all) + REFUSED_MS;
        return false;
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_UNKNOWN_TOPIC_ID:
    case KERR_FENCED_LEADER_EPOCH:
    case KERR_INVALID_UPDATE_VERSION:
    case KERR_INVALID_REQUEST:
    case KERR_NEW_LEADER_ELECTED: return false; /* the metadata will say what has become of it */
    default: return true;
    }
}

/* ---- fetches ---- */

int leading_knows(const struct replica *p, const struct follower_fetch *fetch) {
    const struct follower *f = find(p->leading, fetch->id);
    if (!f) return OE_NOTFOUND;
    if (fetch->broker_epoch == -1) return 0;
    /* The next incarnation may have been here before the metadata said so. */
    int64_t newest = atomic_load(&f->broker->epoch);
    if (f->broker_epoch > newest) newest = f->broker_epoch;
    return newest > fetch->broker_epoch ? OE_NOT_LEADER : 0;
}

void leading_heard(struct replica *p, const struct follower_fetch *fetch) {
    struct leading *l = p->leading;
    struct follower *f = find(l, fetch->id);
    int64_t end = log_end_offset(p->log);
    ASSERT(f && fetch->offset <= end);
    int64_t before = f->end, start = f->log_start;
    if (fetch->offset >= end) {
        if (fetch->now_ms > f->caught_up_ms) f->caught_up_ms = fetch->now_ms;
    } else if (fetch->offset >= f->leader_end && f->fetched_ms > f->caught_up_ms)
        f->caught_up_ms = f->fetched_ms;
    f->end = fetch->offset;
    f->log_start = fetch->log_start;
    if (end > f->leader_end) f->leader_end = end;
    f->fetched_ms = fetch->now_ms;
    f->broker_epoch = fetch->broker_epoch;
    f->heard = true;
    f->lags = false;
    ASSERT(f->end <= f->leader_end);
    count_missing(f, false);
    if (l->low.first && start != f->log_start) waits_reached(&l->low, leading_low_watermark(p), 0);
    if (!f->in_isr && !f->joining) leading_look_for_joiners(p);
    if (f->end != before) replica_move_mark(p);
    /* This may be an earlier request that came late over another connection; a follower that is further will
     * say so again. */
    if (f->end < before) replica_wake(p);
}

bool leading_remembers(const struct replica *p, const struct follower_fetch *fetch) {
    const struct follower *f = find(p->leading, fetch->id);
    ASSERT(f);
    return f->end >= fetch->offset;
}
