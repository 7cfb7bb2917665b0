/* What a leader knows of the replicas, and what follows from it: the high watermark,
 * check-quorum, the preferred successors. (LeaderState)
 *
 * Invariants: each of the newest voters has a replica with `voter`, and no other node has. Our own has `end`
 * = flushed. Observers are in observers.c. */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/record/control.h"
#include "kafka/wire/kerr.h"

#include <stdlib.h>

struct replica raft_new_replica(struct raft_key key) {
    return (struct replica){.key = key, .end = -1, .fetched_ms = -1, .fetched_end = -1, .caught_up_ms = -1};
}

/* A voter without a directory matches any. */
static struct replica *find_replica(struct raft *r, struct raft_key key) {
    vec_each (p, &r->replicas)
        if (p->voter && raft_key_matches(p->key, key)) return p;
    vec_each (p, &r->replicas)
        if (raft_key_equal(p->key, key)) return p;
    return NULL;
}

struct replica *raft_voter(struct raft *r, struct raft_key key) {
    struct replica *p = find_replica(r, key);
    return p && p->voter ? p : NULL;
}

static bool is_self(const struct raft *r, const struct replica *p) {
    return raft_key_matches(p->key, raft_self(r));
}

static struct replica *add_replica(struct raft *r, struct raft_key key) {
    vec_push(&r->replicas, raft_promote_observer(r, key));
    return &r->replicas.at[r->replicas.n - 1];
}

/* Follows the newest voters record. */
static void raft_sync_replicas(struct raft *r) {
    const struct voters *voters = voter_history_last(&r->history);
    bool votes[2 * VOTERS_MAX + 1] = {0}; /* the former voters, the new ones, and this node */
    for (int32_t i = 0; i < voters->n; i++) {
        struct replica *p = find_replica(r, voter_key(&voters->v[i]));
        if (!p) p = add_replica(r, voter_key(&voters->v[i]));
        p->key = voter_key(&voters->v[i]); /* the voters record may have added its directory */
        votes[p - r->replicas.at] = true;
    }

    int kept = 0;
    for (int i = 0; i < r->replicas.n; i++) {
        struct replica p = r->replicas.at[i];
        p.voter = votes[i];
        p.fetched &= p.voter;
        if (p.voter || is_self(r, &p)) {
            r->replicas.at[kept++] = p;
            continue;
        }
        struct replica *observer = raft_observer(r, p.key, true);
        if (observer) *observer = p;
    }
    r->replicas.n = kept;
}

static int by_end(const void *a, const void *b) {
    int64_t x = (*(const struct replica *const *)a)->end, y = (*(const struct replica *const *)b)->end;
    return (x < y) - (x > y);
}

/* The voters by descending end. */
static int32_t ranked(const struct raft *r, const struct replica *to[VOTERS_MAX]) {
    int32_t n = 0;
    for (int32_t i = 0; i < r->replicas.n; i++)
        if (r->replicas.at[i].voter) to[n++] = &r->replicas.at[i];
    qsort(to, (size_t)n, sizeof *to, by_end);
    return n;
}

static void update_high_watermark(struct raft *r) {
    const struct replica *v[VOTERS_MAX] = {0};
    int32_t n = ranked(r, v);
    ASSERT(n > 0);
    int64_t offset = v[n / 2]->end;
    if (offset <= r->epoch_start || offset <= r->high_watermark) return; /* */
    ASSERT(offset <= r->end);
    ASSERT(offset > r->committed);
    r->high_watermark = r->committed = offset;
    r->current = true;
    raft_do(r, RAFT_DO_COMMITTED)->end = offset;
    raft_pending_committed(r);
    const struct voters_entry *entry = voter_history_entry(&r->history);
    if (entry && entry->offset < offset && !raft_is_voter(r)) r->resign = true; /* */
    raft_answer_waiters(r, true);
}

int32_t raft_successors(const struct raft *r, struct raft_key to[VOTERS_MAX]) {
    const struct replica *v[VOTERS_MAX] = {0};
    int32_t n = ranked(r, v), left = 0;
    for (int32_t i = 0; i < n; i++)
        if (!is_self(r, v[i])) to[left++] = v[i]->key;
    return left;
}

void raft_leader_appended(struct raft *r) {
    raft_sync_replicas(r);
    raft_answer_waiters(r, false);
    raft_do(r, RAFT_DO_FLUSH)->end = r->end;
    update_high_watermark(r); /* the set of voters may be smaller, or different */
}

void raft_leader_flushed(struct raft *r) {
    struct replica *own = find_replica(r, raft_self(r));
    if (!own) own = add_replica(r, raft_self(r));
    ASSERT(own->end <= r->flushed);
    own->end = r->flushed; /* */
    update_high_watermark(r);
}

/* Do our endpoints or versions differ from those in the voters record? */
static bool self_differs(const struct raft *r, const struct voters *voters) {
    const struct voter *v = voters_find_key(voters, raft_self(r));
    return v && !voter_equal(v, &r->o.self);
}

/* Appends the first batch of the epoch. */
static void begin_epoch(struct raft *r) {
    struct raft_control_value v[3] = {{.type = CONTROL_LEADER_CHANGE}};
    const struct voters_entry *entry = voter_history_entry(&r->history);
    int32_t n = 1;
    struct voters *voters = NULL;
    if (voter_history_version(&r->history) >= 1) {
        ASSERT(entry);
        if (entry->offset < 0 || self_differs(r, entry->voters)) {
            voters = xmalloc(sizeof *voters);
            voters_copy(voters, entry->voters);
            bool found = voters_update(voters, &r->o.self, false);
            ASSERT(found);
            v[1] = (struct raft_control_value){CONTROL_KRAFT_VERSION,
                                               .version = voter_history_version(&r->history)};
            v[2] = (struct raft_control_value){CONTROL_KRAFT_VOTERS, .voters = voters};
            n = 3;
        }
    }
    raft_write_control(r, v, n);
    free(voters);
}

void raft_lead(struct raft *r) {
    ASSERT(r->replicas.n == 0 && r->waiters.n == 0 && r->pending.kind == PENDING_NONE);
    r->resign = false;
    r->requested_version = -1;
    r->check_ms = r->now_ms + (int64_t)r->o.fetch_timeout_ms * 3 / 2;
    r->begin_ms = r->now_ms;
    raft_forget_observers(r);
    raft_sync_replicas(r);
    if (voter_history_version(&r->history) < 1) {
        r->volatile_voters = xmalloc(sizeof *r->volatile_voters);
        voters_copy(r->volatile_voters, voter_history_last(&r->history));
        bool found = voters_update(r->volatile_voters, &r->o.self, true);
        ASSERT(found);
    }
    begin_epoch(r);
}

void raft_end_leading(struct raft *r) {
    ASSERT(r->state == RAFT_LEADER);
    raft_end_pending(r, KERR_NOT_LEADER_OR_FOLLOWER, NULL);
    raft_refuse_waiters(r, KERR_NOT_LEADER_OR_FOLLOWER);
    vec_free(&r->replicas);
    raft_forget_observers(r);
    free(r->volatile_voters);
    r->volatile_voters = NULL;
}

void raft_count_for_quorum(struct raft *r, struct raft_key key) {
    struct replica *p = raft_voter(r, key);
    if (p) p->fetched = true;
    int32_t voters = 0, fetched = 0;
    bool self = false;
    for (int32_t i = 0; i < r->replicas.n; i++) {
        voters += r->replicas.at[i].voter;
        fetched += r->replicas.at[i].voter && r->replicas.at[i].fetched;
        self |= r->replicas.at[i].voter && is_self(r, &r->replicas.at[i]);
    }
    if (fetched < raft_majority(voters) - self) return;
    for (int32_t i = 0; i < r->replicas.n; i++) r->replicas.at[i].fetched = false;
    r->check_ms = r->now_ms + (int64_t)r->o.fetch_timeout_ms * 3 / 2;
}

void raft_fetched(struct raft *r, struct raft_key key, int64_t offset) {
    if (key.id < 0) return;
    struct replica *p = find_replica(r, key);
    if (!p) p = raft_observer(r, key, true);
    if (!p) return;
    ASSERT(!is_self(r, p) && offset <= r->end);
    if (offset >= r->end)
        p->caught_up_ms = r->now_ms;
    else if (p->fetched_end >= 0 && offset >= p->fetched_end && p->fetched_ms > p->caught_up_ms)
        p->caught_up_ms = p->fetched_ms;
    p->fetched_end = r->end;
    p->fetched_ms = r->now_ms;
    p->end = offset;
    bool voter = p->voter;
    raft_count_for_quorum(r, key);
    if (voter) update_high_watermark(r);
}

static int by_role_and_id(const void *a, const void *b) {
    const struct raft_replica *x = a, *y = b;
    if (x->voter != y->voter) return x->voter ? -1 : 1;
    return (x->key.id > y->key.id) - (x->key.id < y->key.id);
}

static struct raft_replica describe(const struct raft *r, const struct replica *p, int64_t now_ms) {
    if (is_self(r, p)) return (struct raft_replica){.key = p->key, .voter = p->voter, .end = r->end};
    return (struct raft_replica){.key = p->key,
                                 .voter = p->voter,
                                 .end = p->end,
                                 .fetched_ms_ago = p->fetched_ms < 0 ? -1 : now_ms - p->fetched_ms,
                                 .caught_up_ms_ago = p->caught_up_ms < 0 ? -1 : now_ms - p->caught_up_ms};
}

int32_t raft_describe(const struct raft *r, int64_t now_ms, struct raft_replica *to, int32_t room) {
    int32_t n = 0;
    for (; n < r->replicas.n; n++)
        if (n < room) to[n] = describe(r, &r->replicas.at[n], now_ms);
    for (int32_t i = 0; i < r->observers.known.n; i++) {
        const struct replica *p = &r->observers.known.at[i];
        if (raft_observer_is_gone(p, now_ms)) continue;
        if (n < room) to[n] = describe(r, p, now_ms);
        n++;
    }

    if (n > 1 && room > 0) qsort(to, (size_t)(n < room ? n : room), sizeof *to, by_role_and_id);
    return n;
}

int32_t raft_observers_n(const struct raft *r) {
    int32_t n = r->observers.known.n;
    for (int32_t i = 0; i < r->replicas.n; i++) n += !r->replicas.at[i].voter;
    return n;
}
