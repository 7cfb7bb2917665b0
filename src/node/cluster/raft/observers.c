/* What a leader knows of its observers, and when their fetches are answered. Every broker is an
 * observer, so there may be thousands, and no step may cost time for each of them.
 *
 * An observer can use only committed records. So its fetch is `parked` until the leader announces a new high
 * watermark, or until its time is over. It is then `ready`, and each step answers a few of those, in order:
 * a voter's request never waits for all of them.
 *
 * An announcement costs an answer for each observer, and a new image on each. While commits follow each other
 * closely, announcements are spaced out, and each covers many commits. The first few after a quiet time are
 * not delayed, so brokers hear of a failover at once. */
#include "node/cluster/raft/state.h"

#include "base/search.h"
#include "base/vec.h"

#include <string.h>

enum {
    SESSION_MS = 300000,
    ANSWERS_PER_STEP = 16,
    FEW_OBSERVERS = 16, /* each further one adds a millisecond to the gap between two announcements */
    GAP_MAX_MS = 250,
    BURST = 3, /* announcements that may come before their time */
};

/* ---- who they are ---- */

static int compare_keys(struct raft_key a, struct raft_key b) {
    if (a.id != b.id) return a.id < b.id ? -1 : 1;
    return memcmp(a.directory.b, b.directory.b, sizeof a.directory.b);
}

struct replica *raft_observer(struct raft *r, struct raft_key key, bool make) {
    struct observers *o = &r->observers;
    int at = lower_bound(i, o->known.n, compare_keys(o->known.at[i].key, key) < 0);
    if (at < o->known.n && raft_key_equal(o->known.at[at].key, key)) return &o->known.at[at];
    if (!make || o->known.n == RAFT_OBSERVERS_MAX) return NULL;

    vec_insert(&o->known, at, raft_new_replica(key));
    o->forget_ms = 0; /* the next poll finds out when */
    return &o->known.at[at];
}

bool raft_observer_is_gone(const struct replica *p, int64_t now_ms) {
    return now_ms - p->fetched_ms >= SESSION_MS;
}

static void forget_silent(struct raft *r) {
    struct observers *o = &r->observers;
    if (r->now_ms < o->forget_ms) return;

    int kept = 0;
    o->forget_ms = RAFT_NEVER;
    vec_each (p, &o->known) {
        if (raft_observer_is_gone(p, r->now_ms)) continue;
        if (p->fetched_ms + SESSION_MS < o->forget_ms) o->forget_ms = p->fetched_ms + SESSION_MS;
        o->known.at[kept++] = *p;
    }
    o->known.n = kept;
}

struct replica raft_promote_observer(struct raft *r, struct raft_key key) {
    struct observers *o = &r->observers;
    struct replica *known = raft_observer(r, key, false);
    if (!known) return raft_new_replica(key);

    struct replica progress = *known;
    vec_remove(&o->known, (int)(known - o->known.at));

    /* From now on commits need it, so its fetch must not wait for one. */
    for (int i = o->parked.n; i-- > 0;) {
        if (!raft_key_equal(o->parked.at[i].from, key)) continue;
        vec_push(&r->waiters, o->parked.at[i]);
        vec_remove(&o->parked, i);
    }
    return progress;
}

/* ---- their fetches ---- */

bool raft_park_observer(struct raft *r, const struct waiter *w) {
    struct observers *o = &r->observers;
    int64_t wanted = o->announced >= 0 ? o->announced : r->end; /* a new leader has announced nothing */
    bool has_news = w->offset < wanted || w->high_watermark < o->announced;
    if (has_news || o->parked.n + o->ready.n - o->answered >= RAFT_OBSERVERS_MAX) return false;

    if (o->parked.n == 0 || w->due_ms < o->parked_due_ms) o->parked_due_ms = w->due_ms;
    vec_push(&o->parked, *w);
    return true;
}

/* Makes the fetches ready whose time is over by then. */
static void unpark(struct observers *o, int64_t until_ms) {
    int kept = 0;
    o->parked_due_ms = RAFT_NEVER;
    vec_each (w, &o->parked) {
        if (w->due_ms <= until_ms) {
            vec_push(&o->ready, *w);
            continue;
        }
        if (w->due_ms < o->parked_due_ms) o->parked_due_ms = w->due_ms;
        o->parked.at[kept++] = *w;
    }
    o->parked.n = kept;
}

static void announce_commits(struct raft *r) {
    struct observers *o = &r->observers;
    if (r->high_watermark <= o->announced) return;

    int64_t gap = o->known.n > FEW_OBSERVERS ? o->known.n - FEW_OBSERVERS : 0;
    if (gap > GAP_MAX_MS) gap = GAP_MAX_MS;
    int64_t allowed_ms = o->paced_ms - BURST * gap;
    if (r->now_ms < allowed_ms) {
        raft_wake_at(r, allowed_ms);
        return;
    }

    o->paced_ms = (o->paced_ms > r->now_ms ? o->paced_ms : r->now_ms) + gap;
    o->announced = r->high_watermark;
    unpark(o, RAFT_NEVER);
}

static void answer_some(struct raft *r) {
    struct observers *o = &r->observers;
    for (int i = 0; i < ANSWERS_PER_STEP && o->answered < o->ready.n; i++)
        raft_answer_waiter(r, &o->ready.at[o->answered++], 0);

    /* The rest moves to the front only when it is the smaller half, which keeps the cost linear. */
    int left = o->ready.n - o->answered;
    if (o->answered > left) {
        memmove(o->ready.at, o->ready.at + o->answered, (size_t)left * sizeof *o->ready.at);
        o->ready.n = left;
        o->answered = 0;
    }
    if (left > 0) raft_wake_at(r, r->now_ms);
}

void raft_poll_observers(struct raft *r) {
    struct observers *o = &r->observers;
    forget_silent(r);

    announce_commits(r);
    if (o->parked.n > 0 && r->now_ms >= o->parked_due_ms) unpark(o, r->now_ms);
    if (o->parked.n > 0) raft_wake_at(r, o->parked_due_ms);
    answer_some(r);
}

void raft_refuse_observers(struct raft *r, int16_t error) {
    struct observers *o = &r->observers;
    unpark(o, RAFT_NEVER);
    for (int i = o->answered; i < o->ready.n; i++) raft_answer_waiter(r, &o->ready.at[i], error);
    o->ready.n = o->answered = 0;
}

void raft_forget_observers(struct raft *r) {
    struct observers *o = &r->observers;
    vec_free(&o->known);
    vec_free(&o->parked);
    vec_free(&o->ready);
    *o = (struct observers){.announced = RAFT_NO_OFFSET};
}
