/* A letter to each loop, which closes one connection and posts the letter again while there are too many.
 * This spreads the closing over all loops. */
#include "node/server/network/accept/evict.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/loop.h"
#include "base/mem.h"
#include "node/server/network/accept/acceptor.h"
#include "node/server/network/accept/connection_limits.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/observe/clients/complaints.h"

enum {
    IDLE_MS = 5000, /* longer than the pause between the heartbeats of a classic group's member */
    CLOSED_AT_ONCE = 16,
};

struct eviction {
    struct mail mail;
    struct evictor *all;
    struct net *net;
    atomic_bool posted, needs_descriptors;
};

struct evictor {
    struct connection_limits *limits;
    int limits_n, loops_n;
    struct eviction loops[];
};

/* One that may be asked to leave, and has not been yet: it may take a while to close. */
static struct connection *quietest(struct net *n, struct connection_limits *limits) {
    for (struct connection *c = n->oldest; c; c = c->newer)
        if (!c->asked_to_leave && acceptor_yields(c->acceptor, limits)) return c;
    return NULL;
}

/* Did a connection have to close? */
static bool close_quietest(struct net *n, struct connection_limits *limits) {
    if (!connection_limits_over(limits)) return false;
    struct connection *c = quietest(n, limits);
    if (!c) {
        connection_limits_over_none(limits);
        return false;
    }
    c->asked_to_leave = true;
    connection_close(c, "max.connections is exceeded and it has been idle the longest");
    return true;
}

static bool is_idle(const struct connection *c, struct connection_limits *limits) {
    return !c->busy && !c->closing && !c->first && !c->in && !c->throttled &&
           acceptor_yields(c->acceptor, limits);
}

/* Does one address have more than half of the loop's connections? Boyer and Moore's vote. */
static bool find_majority(const struct net *n, struct socket_peer *leading) {
    int lead = 0;
    for (const struct connection *c = n->oldest; c; c = c->newer) {
        if (!lead) *leading = c->peer;
        lead += strcmp(leading->host, c->peer.host) ? -1 : 1;
    }

    lead = 0;
    for (const struct connection *c = n->oldest; c; c = c->newer)
        lead += strcmp(leading->host, c->peer.host) ? -1 : 1;
    return lead > 0;
}

/* A client that leaks connections should lose its own, and not those of its neighbours. */
static void close_idle(struct net *n, struct connection_limits *limits) {
    struct socket_peer majority = {0};
    bool has_majority = find_majority(n, &majority);
    int64_t since_ms = loop_now(n->loop) - IDLE_MS;
    int left = CLOSED_AT_ONCE;

    for (struct connection *c = n->oldest, *next; c && c->active_ms <= since_ms && left; c = next) {
        next = c->newer;
        if (!is_idle(c, limits) || (has_majority && strcmp(c->peer.host, majority.host) != 0)) continue;

        complain_of_connection(c, KSTR_NULL, "out-of-descriptors",
                               "loses idle connections, because the broker is out of file descriptors");
        connection_close(c, NULL);
        left--;
    }
}

static void post(struct eviction *e) {
    if (!atomic_exchange(&e->posted, true)) loop_post(e->net->loop, &e->mail);
}

static void on_eviction(struct mail *m) {
    struct eviction *e = (struct eviction *)m;
    bool more = false;
    atomic_store(&e->posted, false);
    for (int i = 0; i < e->all->limits_n; i++) more |= close_quietest(e->net, &e->all->limits[i]);
    if (atomic_exchange(&e->needs_descriptors, false)) close_idle(e->net, &e->all->limits[0]);
    if (more) post(e);
}

void evict_for_descriptors(struct evictor *e) {
    for (int i = 0; i < e->loops_n; i++) {
        atomic_store(&e->loops[i].needs_descriptors, true);
        post(&e->loops[i]);
    }
}

void evict_quiet(struct evictor *e) {
    bool exceeded = false;
    for (int i = 0; i < e->limits_n; i++) exceeded |= connection_limits_exceeded(&e->limits[i]);
    for (int i = 0; exceeded && i < e->loops_n; i++) post(&e->loops[i]);
}

struct evictor *evictor_create(struct node *node, struct connection_limits *limits, int n) {
    int loops_n = node->network->nets_n;
    struct evictor *e = xcalloc(1, sizeof *e + (size_t)loops_n * sizeof *e->loops);
    *e = (struct evictor){.limits = limits, .limits_n = n, .loops_n = loops_n};
    for (int i = 0; i < loops_n; i++) {
        e->loops[i].mail.deliver = on_eviction;
        e->loops[i].all = e;
        e->loops[i].net = node->network->nets[i];
    }
    return e;
}

void evictor_free(struct evictor *e) { free(e); }
