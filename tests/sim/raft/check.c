/* See check.h. */
#include "check.h"

#include "base/assert.h"
#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint64_t mix(uint64_t x) {
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9ull;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebull;
    return x ^ (x >> 31);
}

static uint64_t identity(const struct record *rec) {
    uint64_t x = mix(rec->value + 1) + (uint64_t)(rec->control + 2);
    for (int32_t i = 0; i < rec->len; i++) x = mix(x + rec->bytes[i] + 1);
    return x;
}

void check_init(struct check *c) { *c = (struct check){0}; }

void check_free(struct check *c) {
    free(c->truth);
    free(c->written);
    free(c->leaders);
    free(c->votes);
}

void check_fail(struct check *c, const char *format, ...) {
    if (c->found) return;
    va_list args;
    va_start(args, format);
    vsnprintf(c->why, sizeof c->why, format, args);
    va_end(args);
    c->found = true;
}

/* ---- R-2 ---- */

static struct written *slot(struct check *c, int64_t offset, int32_t epoch) {
    size_t i = mix((uint64_t)offset * 1000003 + (uint64_t)epoch) % c->written_room;
    while (c->written[i].epoch != 0 && (c->written[i].offset != offset || c->written[i].epoch != epoch))
        i = (i + 1) % c->written_room;
    return &c->written[i];
}

static void grow(struct check *c) {
    struct written *old = c->written;
    size_t room = c->written_room;
    c->written_room = room ? room * 2 : 1024;
    c->written = xcalloc(c->written_room, sizeof *c->written);
    for (size_t i = 0; i < room; i++)
        if (old[i].epoch != 0) *slot(c, old[i].offset, old[i].epoch) = old[i];
    free(old);
}

void check_written(struct check *c, const struct host *h, int64_t offset) {
    const struct record *rec = host_record(h, offset);
    uint64_t value = identity(rec);
    if (c->written_n * 2 >= c->written_room) grow(c);
    struct written *w = slot(c, offset, rec->epoch);
    if (w->epoch == 0) {
        *w = (struct written){offset, rec->epoch, value};
        c->written_n++;
    } else if (w->value != value) {
        check_fail(c, "R-2: node %d writes another record at offset %lld of epoch %d", h->id,
                   (long long)offset, rec->epoch);
    }
    if (offset > h->start && host_record(h, offset - 1)->epoch > rec->epoch)
        check_fail(c, "R-2: node %d writes epoch %d at offset %lld behind epoch %d", h->id, rec->epoch,
                   (long long)offset, host_record(h, offset - 1)->epoch);
}

/* ---- R-6 ---- */

static bool is_truth(const struct check *c, const struct host *h, int64_t offset) {
    const struct record *rec = host_record(h, offset);
    const struct truth *t = &c->truth[offset];
    return t->epoch == rec->epoch && t->control == rec->control && t->value == identity(rec);
}

static void has_all_committed(struct check *c, const struct host *h, int32_t epoch) {
    if (h->start >
        c->truth_n) /* an election of an earlier epoch may end late, but its leader can no longer commit */
        check_fail(c, "R-3: node %d begins at %lld, but only %lld is committed", h->id, (long long)h->start,
                   (long long)c->truth_n);
    for (int64_t i = h->start; i < c->truth_n && !c->found; i++)
        if (c->truth[i].committed_in < epoch && (i >= h->end || !is_truth(c, h, i)))
            check_fail(c, "R-3: node %d leads epoch %d without the committed record %lld", h->id, epoch,
                       (long long)i);
}

void check_leader(struct check *c, const struct host *h, const struct raft_election *e) {
    if (e->leader < 0) return;
    while (c->leaders_n <= e->epoch) {
        c->leaders = xrealloc(c->leaders, (size_t)(c->leaders_n + 1) * sizeof *c->leaders);
        c->leaders[c->leaders_n++] = -1;
    }
    if (c->leaders[e->epoch] >= 0 && c->leaders[e->epoch] != e->leader)
        check_fail(c, "R-1: node %d says that %d leads epoch %d, but %d does", h->id, e->leader, e->epoch,
                   c->leaders[e->epoch]);
    c->leaders[e->epoch] = e->leader;
    if (e->leader == h->id) has_all_committed(c, h, e->epoch);
}

void check_vote(struct check *c, const struct host *h, int32_t epoch, struct raft_key candidate) {
    for (int32_t i = 0; i < c->votes_n; i++) {
        const struct vote *v = &c->votes[i];
        if (v->node == h->id && v->epoch == epoch && v->candidate.id != candidate.id)
            check_fail(c, "R-7: node %d votes for %d in epoch %d after %d", h->id, candidate.id, epoch,
                       v->candidate.id);
    }
    c->votes = xrealloc(c->votes, (size_t)(c->votes_n + 1) * sizeof *c->votes);
    c->votes[c->votes_n++] = (struct vote){h->id, epoch, candidate};
}

void check_persisted(struct check *c, const struct host *h) {
    if (h->saved.epoch < c->epochs[h->id])
        check_fail(c, "R-6: node %d goes back from epoch %d to %d", h->id, c->epochs[h->id], h->saved.epoch);
    c->epochs[h->id] = h->saved.epoch;
}

void check_fetch(struct check *c, const struct host *h, struct raft_end at) {
    bool right = at.offset == h->end && (h->flushed == h->end || h->bug == BUG_ACK_BEFORE_FLUSH);
    if (h->end > h->start && host_record(h, h->end - 1)->epoch != at.epoch) right = false;
    if (!right)
        check_fail(c, "R-40: node %d asks at %lld-%d, but its log ends at %lld, and on disk at %lld", h->id,
                   (long long)at.offset, at.epoch, (long long)h->end, (long long)h->flushed);
}

void check_started(struct check *c, const struct host *h) { c->high_watermarks[h->id] = -1; }

void check_replaced(struct check *c, int32_t id) {
    int32_t n = 0;
    for (int32_t i = 0; i < c->votes_n; i++)
        if (c->votes[i].node != id) c->votes[n++] = c->votes[i];
    c->votes_n = n;
    c->epochs[id] = 0;
    c->high_watermarks[id] = -1;
}

void check_damaged(struct check *c, const struct host *h) {
    if (h->end > c->damaged_ends[h->id]) c->damaged_ends[h->id] = h->end;
    c->epochs[h->id] = 0;
}

/* ---- R-5 ---- */

static void extend(struct check *c, const struct host *h, int64_t end) {
    if (h->start > c->truth_n) {
        check_fail(c, "R-3: node %d has a snapshot up to %lld of what nobody has committed", h->id,
                   (long long)h->start);
        return;
    }
    if (end <= c->truth_n) return;
    c->truth = xrealloc(c->truth, (size_t)(end + 1) * sizeof *c->truth);
    for (int64_t i = c->truth_n; i < end; i++) {
        const struct record *rec = host_record(h, i);
        struct truth t = {rec->epoch, raft_election(h->raft)->epoch, rec->control, identity(rec), 0};
        t.digest = mix((i > 0 ? c->truth[i - 1].digest : 0) + t.value + (uint64_t)t.epoch);
        c->truth[i] = t;
    }
    c->truth_n = end;
}

/* Are this host's records up to `end` on its disk, and equal to the leader's? */
static bool is_durable(const struct host *h, int64_t end, const struct record *last) {
    if (h->disk_start >= end) return true; /* they are in its snapshot */
    return h->disk_end >= end && h->disk[end - 1 - h->disk_start].epoch == last->epoch;
}

static void on_a_majority(struct check *c, const struct host *h, int64_t end, const struct host *const *all,
                          int32_t n) {
    const struct voters *voters = voter_history_last(voter_history(h->raft));
    int32_t have = 0;
    for (int32_t i = 0; i < voters->n; i++) {
        ASSERT(voters->v[i].id <= n);
        const struct host *v = all[voters->v[i].id - 1];
        bool lost = !raft_key_matches(voter_key(&voters->v[i]), voter_key(&v->config.self));
        lost |= end <= c->damaged_ends[v->id];
        have += lost || is_durable(v, end, host_record(h, end - 1)); /* lost: what it had was counted */
    }
    if (have < voters->n / 2 + 1)
        check_fail(c, "R-5: node %d commits up to %lld, which is on the disks of %d of %d voters", h->id,
                   (long long)end, have, voters->n);
}

void check_committed(struct check *c, const struct host *h, int64_t end, const struct host *const *all,
                     int32_t n) {
    if (end <= c->high_watermarks[h->id])
        check_fail(c, "R-6: the high watermark of node %d goes from %lld to %lld", h->id,
                   (long long)c->high_watermarks[h->id], (long long)end);
    int64_t from = c->high_watermarks[h->id] > h->start ? c->high_watermarks[h->id] : h->start;
    if (raft_state(h->raft) == RAFT_LEADER && end > h->start) on_a_majority(c, h, end, all, n);
    for (int64_t i = from; i < end && i < c->truth_n; i++)
        if (!is_truth(c, h, i)) {
            check_fail(c, "R-3: node %d commits another record at offset %lld", h->id, (long long)i);
            return;
        }
    extend(c, h, end);
    c->high_watermarks[h->id] = end;
}

void check_prefix(struct check *c, const struct host *h) {
    int64_t end = c->high_watermarks[h->id];
    for (int64_t i = h->start; i < end && !c->found; i++)
        if (i >= h->end || !is_truth(c, h, i))
            check_fail(c, "R-4: node %d has lost or changed the committed record %lld", h->id, (long long)i);
    for (int32_t i = 0; i < h->images_n && !c->found; i++) {
        int64_t covers = h->images[i].id.offset;
        if (covers > c->truth_n || h->images[i].digest != check_digest(c, covers))
            check_fail(c, "R-3: the snapshot %lld-%d of node %d is not what is committed", (long long)covers,
                       h->images[i].id.epoch, h->id);
    }
}

uint64_t check_digest(void *check, int64_t end) {
    const struct check *c = check;
    return end > 0 ? c->truth[end - 1].digest : 0;
}
