/* See balance.h. No loop coordinates the others: each decides alone, from the loads that they have published.
 * A loop that gives a connection away adds its load to the receiver's figure at once, so that other loops do
 * not all choose the same receiver.
 *
 * A move turns a gap g between two loops into |g - 2w|, where w is the connection's load. Only moves with
 * w <= 2g/3 are taken. So the gap shrinks, connections do not move back and forth, and one that keeps a loop
 * busy on its own stays there.
 *
 * In a simulation work takes no time, so connections move at random. */
#include "node/server/network/balance.h"

#include "base/io/sim/sim_host.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum {
    PERIOD_MS = 1000,
    WIDE_GAP = FULL_LOAD / 4,    /* moves begin at this difference between two loads, */
    NARROW_GAP = FULL_LOAD / 10, /* and end at this one */
    MOVES_AT_ONCE = 64,
    SIM_MOVED = 4, /* one in so many */
};

/* ---- the loads of other loops ---- */

/* A loop that sleeps publishes nothing, so an old figure means that it is idle. */
static int32_t load_of(const struct net *n, int64_t now_ms) {
    int64_t age_ms = now_ms - atomic_load_explicit(&n->balance.began_ms, memory_order_relaxed);
    return age_ms > 2 * PERIOD_MS ? 0 : atomic_load_explicit(&n->balance.load, memory_order_relaxed);
}

static struct net *idlest_loop(const struct network *all, int64_t now_ms) {
    struct net *idlest = all->nets[0];
    for (int i = 1, used = atomic_load(&all->nets_used); i < used; i++)
        if (load_of(all->nets[i], now_ms) < load_of(idlest, now_ms)) idlest = all->nets[i];
    return idlest;
}

/* The idlest of all loops would get every connection of a crowd that arrives within one period. */
struct net *balance_choose(const struct network *all, unsigned turn) {
    unsigned used = (unsigned)atomic_load(&all->nets_used);
    struct net *next = all->nets[turn % used], *after = all->nets[(turn + 1) % used];
    int64_t now_ms = loop_now(all->accept_net->loop);

    return load_of(next, now_ms) - load_of(after, now_ms) >= WIDE_GAP ? after : next;
}

/* ---- moving ---- */

static void add_load(struct net *n, int32_t load, int64_t now_ms) {
    if (load_of(n, now_ms)) {
        atomic_fetch_add(&n->balance.load, load);
        return;
    }
    atomic_store(&n->balance.load, load);
    atomic_store(&n->balance.began_ms, now_ms);
}

/* The connections that were active since then are the newest of the loop's list. */
static bool was_active(const struct connection *c, int64_t since_ms) { return c && c->active_ms >= since_ms; }

static void move_connections(struct net *n, int32_t load, int64_t since_ms) {
    const struct network *all = n->node->network;
    int64_t now_ms = loop_now(n->loop), all_ns = 1;
    for (struct connection *c = n->newest; was_active(c, since_ms); c = c->older) all_ns += c->busy_ns;

    struct net *to = idlest_loop(all, now_ms);
    int moves = 0;
    for (struct connection *c = n->newest, *next; was_active(c, since_ms); c = next) {
        next = c->older;
        int32_t gap = load_of(n, now_ms) - load_of(to, now_ms);
        if (gap < NARROW_GAP || moves == MOVES_AT_ONCE) return;

        int32_t weight = (int32_t)((double)load * (double)c->busy_ns / (double)all_ns);
        if (!weight || 3 * weight > 2 * gap || !connection_move(c, to)) continue;

        moves++;
        atomic_fetch_sub(&n->balance.load, weight);
        add_load(to, weight, now_ms);
        to = idlest_loop(all, now_ms);
    }
}

static void move_at_random(struct net *n, int64_t since_ms) {
    const struct network *all = n->node->network;
    struct net *to = all->nets[(n->index + 1) % atomic_load(&all->nets_used)];

    for (struct connection *c = n->newest, *next; was_active(c, since_ms); c = next) {
        next = c->older;
        if (to != n && !(sim_draw(sim_running) % SIM_MOVED)) connection_move(c, to);
    }
}

/* ---- periods ---- */

void balance_end_period(struct net *n, int32_t load) {
    struct balance *b = &n->balance;
    int64_t now_ms = loop_now(n->loop), since_ms = atomic_exchange(&b->began_ms, now_ms);
    atomic_store(&b->load, load);

    bool overloaded = load - load_of(idlest_loop(n->node->network, now_ms), now_ms) >= WIDE_GAP;
    if (simulated())
        move_at_random(n, since_ms);
    else if (overloaded && b->times_connections)
        move_connections(n, load, since_ms);

    if (overloaded)
        for (struct connection *c = n->newest; was_active(c, since_ms); c = c->older) c->busy_ns = 0;
    b->times_connections = overloaded;
    b->busy_before_ns = loop_busy_ns(n->loop);
}

void balance_count(struct net *n) {
    struct balance *b = &n->balance;
    int used = atomic_load_explicit(&n->node->network->nets_used, memory_order_relaxed);
    if (used < 2 || n->index >= used) {
        b->times_connections = false;
        return;
    }

    int64_t period_ms = loop_now(n->loop) - atomic_load_explicit(&b->began_ms, memory_order_relaxed);
    if (period_ms < PERIOD_MS) return;

    /* This iteration has not ended yet, so it counts for the next period. */
    int64_t busy_ms = (loop_busy_ns(n->loop) - b->busy_before_ns) / 1000000;
    balance_end_period(n, busy_ms < period_ms ? (int32_t)(busy_ms * FULL_LOAD / period_ms) : FULL_LOAD);
}
