#include "sim/sharing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/share/partition.h"
#include "node/server/node.h"
#include "sim/cluster.h"

void sharing_free(struct sharing *s) {
    for (int p = 0; p < HISTORY_PARTITIONS; p++) vec_free(&s->partitions[p].records);
}

int64_t sharing_now(void) { return sim_now_ns(sim_running) / 1000000; }

uint64_t sharing_lease(const struct cluster *c, int member, int32_t partition) {
    const struct member *m = &c->members[member];
    const struct partition *p = m->node && m->node->image ? image_partition(m->node->image, CLUSTER_TOPIC,
                                                                            strlen(CLUSTER_TOPIC), partition)
                                                          : NULL;
    return p && p->leader == m->id ? (uint64_t)m->starts << 32 | (uint32_t)p->leader_epoch : 0;
}

int32_t sharing_epoch(uint64_t lease) { return lease ? (int32_t)(uint32_t)lease : -1; }

int32_t sharing_begin(struct sharing *s, int sharer) { return ++s->sessions * SHARERS + sharer; }

static struct shared_record *slot(struct sharing *s, int32_t partition, int64_t offset) {
    typeof(&s->partitions[0]) p = &s->partitions[partition];
    while (p->records.n <= offset) vec_push(&p->records, (struct shared_record){0});
    return &p->records.at[offset];
}

/* ---- what is given ---- */

/* Compares two deliveries within one lease: the member that had the record before must have lost it since. */
static void compare(struct sharing *s, const struct shared_record *r, const struct shared_delivery *d,
                    int64_t offset) {
    typeof(&s->wronged[0]) w = &s->wronged[r->session % SHARERS];
    if (d->count > r->count && sharing_now() < r->until) {
        w->session = r->session;
        snprintf(w->how, sizeof w->how,
                 "S2: offset %lld of partition %d is given to another, for the %dth time", (long long)offset,
                 d->partition, d->count);
    }
    if (d->count <= r->count && d->asked > r->received) {
        w->session = r->session;
        snprintf(w->how, sizeof w->how,
                 "S4: delivery %d of offset %lld of partition %d comes after delivery %d", d->count,
                 (long long)offset, d->partition, r->count);
    }
}

/* 9/10, because the leader's clock may be fast. */
static int64_t locked_until(const struct shared_delivery *d) { return d->asked + d->lock_ms * 9 / 10; }

static void check_delivery(struct cluster *c, const struct shared_delivery *d, int64_t offset) {
    struct shared_record *r = slot(&c->sharing, d->partition, offset);
    bool same = d->lease && d->lease == r->lease;
    if (r->accepted && d->asked > r->accepted && d->epoch >= r->accepted_in)
        client_history_broken(&c->history, "S3: offset %lld of partition %d is accepted, and given once more",
                              (long long)offset, d->partition);
    if (r->returned && d->asked > r->returned && d->epoch >= r->returned_in && d->count <= r->returned_count)
        client_history_broken(
            &c->history,
            "S4: delivery %d of offset %lld of partition %d comes after delivery %d was given back", d->count,
            (long long)offset, d->partition, r->returned_count);
    if (r->returned && d->asked > r->returned && d->epoch >= r->returned_in && sharing_now() < r->not_before)
        client_history_broken(&c->history, "S6: offset %lld of partition %d is given again %lld ms too early",
                              (long long)offset, d->partition, (long long)(r->not_before - sharing_now()));
    if (same) compare(&c->sharing, r, d, offset);
    r->given = true;
    if (same && d->count < r->count) return; /* an earlier delivery whose response took longer */
    r->lease = d->lease;
    r->session = d->session;
    r->count = d->count;
    r->received = sharing_now();
    r->until = locked_until(d);
}

void sharing_given(struct cluster *c, const struct shared_delivery *d) {
    for (int64_t o = d->first; o <= d->last; o++) check_delivery(c, d, o);
    c->sharing.deliveries += d->last - d->first + 1;
}

/* ---- what becomes of it ---- */

void sharing_let_go(struct sharing *s, const struct shared_delivery *d) {
    for (int64_t o = d->first; o <= d->last; o++) {
        struct shared_record *r = slot(s, d->partition, o);
        if (r->session == d->session) r->until = 0;
    }
}

void sharing_accepted(struct sharing *s, const struct shared_delivery *d) {
    bool is_first = false;
    for (int64_t o = d->first; d->epoch >= 0 && o <= d->last; o++) {
        struct shared_record *r = slot(s, d->partition, o);
        if (r->accepted) continue;
        r->accepted = sharing_now();
        r->accepted_in = d->epoch;
        is_first = true;
    }
    s->acceptances += is_first;
}

void sharing_returned(struct sharing *s, const struct shared_delivery *d) {
    for (int64_t o = d->first; d->epoch >= 0 && o <= d->last; o++) {
        struct shared_record *r = slot(s, d->partition, o);
        if (d->count < r->returned_count) continue;
        r->returned = sharing_now();
        r->returned_count = d->count;
        r->returned_in = d->epoch;
        if (s->is_queue) r->not_before = d->asked + SHARING_BACKOFF_MS * 9 / 10;
    }
}

void sharing_renewed(struct sharing *s, const struct shared_delivery *d) {
    for (int64_t o = d->first; o <= d->last; o++) {
        struct shared_record *r = slot(s, d->partition, o);
        if (r->session == d->session) r->until = locked_until(d);
    }
}

/* A late rejection of a record that another member has accepted also succeeds, but changes nothing. */
static bool is_owed_letter(const struct shared_record *r) {
    return r->rejected && !r->accept_sent && !r->has_letter;
}

static void set_outcome(struct sharing *s, struct shared_record *r, bool *flag) {
    s->letters_owed -= is_owed_letter(r);
    *flag = true;
    s->letters_owed += is_owed_letter(r);
}

void sharing_sent(struct sharing *s, const struct shared_delivery *d, int8_t type) {
    for (int64_t o = d->first; o <= d->last; o++) {
        struct shared_record *r = slot(s, d->partition, o);
        if (type == SHARE_ACCEPT) set_outcome(s, r, &r->accept_sent);
        r->reject_sent |= type == SHARE_REJECT;
    }
}

void sharing_rejected(struct sharing *s, const struct shared_delivery *d) {
    for (int64_t o = d->first; s->is_queue && o <= d->last; o++) {
        struct shared_record *r = slot(s, d->partition, o);
        set_outcome(s, r, &r->rejected);
    }
}

void sharing_letter_read(struct cluster *c, int32_t partition, int64_t offset) {
    struct shared_record *r = slot(&c->sharing, partition, offset);
    bool may_be_exhausted = r->count > SHARING_DELIVERY_LIMIT / 2; /* responses get lost */
    if (!r->reject_sent && !may_be_exhausted)
        client_history_broken(&c->history,
                              "S5: offset %lld of partition %d has a dead letter, but nobody has rejected it",
                              (long long)offset, partition);
    set_outcome(&c->sharing, r, &r->has_letter);
}

void sharing_move(struct sharing *s, int32_t partition, int64_t end) {
    typeof(&s->partitions[0]) p = &s->partitions[partition];
    if (p->records.n > end) p->records.n = (int)end;
    if (p->next > end) p->next = end;
    vec_each (r, &p->records) *r = (struct shared_record){.given = r->given};
}

bool sharing_is_complete(struct cluster *c) {
    for (int32_t p = 0; p < c->partitions; p++) {
        int64_t *next = &c->sharing.partitions[p].next;
        while (*next < c->history.partitions[p].end && slot(&c->sharing, p, *next)->given) ++*next;
        if (*next < c->history.partitions[p].end) return false;
    }
    return !c->sharing.letters_owed;
}
