/* See spread.h. A local search. A replica moves if that leaves fewer replicas of its partition in one rack;
 * if that makes no difference, if it spreads the topic's replicas more evenly; otherwise, if it spreads all
 * replicas more evenly. Each move improves one of these and worsens none that comes before it, so the search
 * ends. */
#include "client/admin/moves/spread.h"

#include "base/id_list.h"

enum { NOWHERE = -1, ROUNDS = 20 };

static void count_one(struct spread *s, const struct spread_partition *p, int32_t by, bool here) {
    for (int32_t i = 0; i < p->n; i++) {
        struct spread_broker *b = &s->v[p->replicas[i]];
        if (here) {
            b->here += by;
            b->leads_here += i == 0 ? by : 0;
        } else {
            b->replicas += by;
            b->leads += i == 0 ? by : 0;
        }
    }
}

void spread_count(struct spread *s, const struct spread_partition *v, int32_t n, int32_t by) {
    for (int32_t i = 0; i < n; i++) count_one(s, &v[i], by, false);
}

/* ---- one replica ---- */

/* How many of the partition's replicas, except the one at index `but`, are in the broker's rack? */
static int32_t rack_mates(const struct spread *s, const struct spread_partition *p, int32_t broker,
                          int32_t but) {
    int32_t n = 0;
    for (int32_t i = 0; i < p->n; i++)
        n +=
            i != but && s->v[broker].rack.len > 0 && kstr_equal(s->v[p->replicas[i]].rack, s->v[broker].rack);
    return n;
}

/* Is broker x a better place than y for a replica? at_y: 1 if y already has it, to leave it out of y's
 * load. */
static bool is_better(const struct spread *s, int32_t x, int32_t mates_x, int32_t y, int32_t mates_y,
                      int32_t at_y) {
    const struct spread_broker *a = &s->v[x], *b = &s->v[y];
    if (mates_x != mates_y) return mates_x < mates_y;
    if (a->here != b->here - at_y) return a->here < b->here - at_y;
    return a->replicas < b->replicas - at_y;
}

/* The best broker for the replica at index `at` (p->n: for an additional one) that has none of the partition
 * yet; NOWHERE: there is none. */
static int32_t best_place(const struct spread *s, const struct spread_partition *p, int32_t at) {
    int32_t best = NOWHERE, best_mates = 0;
    for (int32_t i = 0; i < s->n; i++) {
        if (!s->v[i].takes || id_list_has(p->replicas, p->n, i)) continue;
        int32_t mates = rack_mates(s, p, i, at);
        if (best != NOWHERE && !is_better(s, i, mates, best, best_mates, 0)) continue;
        best = i;
        best_mates = mates;
    }
    return best;
}

/* ---- one partition ---- */

static void put(struct spread *s, struct spread_partition *p, int32_t at, int32_t broker) {
    count_one(s, p, -1, true);
    count_one(s, p, -1, false);
    p->replicas[at] = broker;
    if (at == p->n) p->n++;
    count_one(s, p, 1, true);
    count_one(s, p, 1, false);
}

/* Removes the least useful replica, but never the preferred leader. */
static void drop_one(struct spread *s, struct spread_partition *p) {
    int32_t worst = p->n - 1;
    for (int32_t i = p->n - 2; i > 0; i--)
        if (is_better(s, p->replicas[worst], rack_mates(s, p, p->replicas[worst], worst), p->replicas[i],
                      rack_mates(s, p, p->replicas[i], i), 0))
            worst = i;
    count_one(s, p, -1, true);
    count_one(s, p, -1, false);
    for (int32_t i = worst; i + 1 < p->n; i++) p->replicas[i] = p->replicas[i + 1];
    p->n--;
    count_one(s, p, 1, true);
    count_one(s, p, 1, false);
}

/* Makes another replica the preferred leader if that spreads the leaders more evenly. */
static bool even_leader(struct spread *s, struct spread_partition *p) {
    int32_t best = 0;
    for (int32_t i = 1; i < p->n; i++) {
        const struct spread_broker *a = &s->v[p->replicas[i]], *b = &s->v[p->replicas[best]];
        int32_t own = best == 0; /* the current leader's load includes this partition */
        if (a->leads_here < b->leads_here - own ||
            (a->leads_here == b->leads_here - own && a->leads < b->leads - own))
            best = i;
    }
    if (!best) return false;
    int32_t first = p->replicas[0], next = p->replicas[best];
    s->v[first].leads--;
    s->v[first].leads_here--;
    s->v[next].leads++;
    s->v[next].leads_here++;
    p->replicas[0] = next;
    p->replicas[best] = first;
    return true;
}

/* 1: changed something; 0: changed nothing; NOWHERE: too few brokers. */
static int place(struct spread *s, struct spread_partition *p, int32_t factor, bool even) {
    bool changed = false, first = false;
    while (factor && p->n > factor) {
        drop_one(s, p);
        changed = true;
    }
    for (int32_t i = 0; i < (factor ? factor : p->n); i++) {
        bool must = i == p->n || !s->v[p->replicas[i]].keeps;
        if (!must && !even) continue;
        int32_t to = best_place(s, p, i);
        if (to == NOWHERE && must) return NOWHERE;
        if (to == NOWHERE || (!must && !is_better(s, to, rack_mates(s, p, to, i), p->replicas[i],
                                                  rack_mates(s, p, p->replicas[i], i), 1)))
            continue;
        put(s, p, i, to);
        changed = true;
        first |= i == 0;
    }
    return ((even || first) && even_leader(s, p)) || changed;
}

int32_t spread_topic(struct spread *s, struct spread_partition *v, int32_t n, int32_t factor, bool even) {
    for (int32_t i = 0; i < s->n; i++) s->v[i].here = s->v[i].leads_here = 0;
    for (int32_t i = 0; i < n; i++) count_one(s, &v[i], 1, true);
    bool changed = true;
    for (int round = 0; changed && round < ROUNDS; round++) {
        changed = false;
        for (int32_t i = 0; i < n; i++) {
            int got = place(s, &v[i], factor, even);
            if (got == NOWHERE) return i;
            changed |= got > 0;
        }
    }
    return -1;
}
