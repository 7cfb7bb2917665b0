/* Decides whether a request may be sent to a node: one request for each node is in flight; after an
 * error there is a pause; after a time-out the request counts as lost. A node that is not listed is ready.
 * (RequestManager) */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "base/vec.h"

#include <string.h>

static struct connection *find(const struct raft *r, int32_t id) {
    for (int32_t i = 0; i < r->connections.n; i++)
        if (r->connections.at[i].id == id) return &r->connections.at[i];
    return NULL;
}

static void drop(struct raft *r, struct connection *c) { *c = r->connections.at[--r->connections.n]; }

void raft_forget_connections(struct raft *r) { r->connections.n = 0; }

void raft_forget_connection(struct raft *r, int32_t id) {
    struct connection *c = find(r, id);
    if (c) drop(r, c);
}

bool raft_connection_is_lost(const struct raft *r, int32_t id) {
    const struct connection *c = find(r, id);
    return c && c->state == CONNECTION_WAITING && r->now_ms >= c->over_ms;
}

bool raft_connection_backs_off(const struct raft *r, int32_t id) {
    const struct connection *c = find(r, id);
    return c && c->state == CONNECTION_BACKING_OFF && r->now_ms < c->over_ms;
}

bool raft_any_in_flight(struct raft *r) {
    bool any = false;
    for (int32_t i = r->connections.n; i-- > 0;) {
        struct connection *c = &r->connections.at[i];
        if (r->now_ms >= c->over_ms)
            drop(r, c);
        else
            any |= c->state == CONNECTION_WAITING && !c->is_aside;
        if (any && i < r->connections.n) raft_wake_at(r, r->connections.at[i].over_ms);
    }
    return any;
}

static struct connection *add(struct raft *r, int32_t id) {
    vec_push(&r->connections, (struct connection){.id = id});
    return &r->connections.at[r->connections.n - 1];
}

bool raft_send(struct raft *r, const struct raft_peer *to, const struct raft_request *q) {
    struct connection *c = find(r, to->id);
    ASSERT(to->id != r->o.self.id || to->id < 0);
    if (c && r->now_ms < c->over_ms) {
        raft_wake_at(r, c->over_ms);
        return false;
    }
    if (!c) c = add(r, to->id);
    c->state = CONNECTION_WAITING;
    c->ticket = ++r->last_ticket;
    c->api = q->api;
    c->is_aside = false;
    c->over_ms = r->now_ms + r->o.request_timeout_ms;
    struct raft_action *a = raft_do(r, RAFT_DO_SEND);
    a->ticket = c->ticket;
    a->peer = *to;
    a->request = *q;
    raft_wake_at(r, c->over_ms);
    return true;
}

bool raft_send_to_voter(struct raft *r, int32_t id, const struct raft_request *q) {
    const struct voter *v = voters_find(voter_history_last(&r->history), id);
    const struct voter_endpoint *e = v ? voter_endpoint_of(&v->at, r->o.listener) : NULL;
    if (!e) return false;
    struct raft_peer to = {.id = id, .port = e->port};
    memcpy(to.host, e->host, sizeof to.host);
    return raft_send(r, &to, q);
}

struct connection *raft_expected(struct raft *r, uint64_t ticket) {
    for (int32_t i = 0; i < r->connections.n; i++) {
        struct connection *c = &r->connections.at[i];
        if (c->state == CONNECTION_WAITING && c->ticket == ticket) return c;
    }
    return NULL;
}

void raft_responded(struct raft *r, uint64_t ticket, int32_t pause_ms) {
    struct connection *c = raft_expected(r, ticket);
    if (!c) return; /* a change of state has forgotten the request */
    if (!pause_ms) {
        drop(r, c);
        return;
    }
    c->state = CONNECTION_BACKING_OFF;
    c->over_ms = r->now_ms + pause_ms;
}

/* Gets the i-th node that may know the leader. False: it is this node, or it has no address. */
static bool bootstrap_at(const struct raft *r, int32_t i, struct raft_peer *to) {
    if (r->o.bootstrap_n > 0) {
        *to = r->bootstrap[i];
        return true;
    }
    const struct voter *v = &voter_history_last(&r->history)->v[i];
    const struct voter_endpoint *e = voter_endpoint_of(&v->at, r->o.listener);
    if (!e || v->id == r->o.self.id) return false;
    *to = (struct raft_peer){.id = v->id, .port = e->port};
    memcpy(to->host, e->host, sizeof to->host);
    return true;
}

const struct raft_peer *raft_ready_bootstrap(struct raft *r) {
    if (raft_any_in_flight(r)) return NULL;
    int32_t n = r->o.bootstrap_n > 0 ? r->o.bootstrap_n : voter_history_last(&r->history)->n;
    if (n == 0) return NULL;
    int32_t first = (int32_t)random_below(&r->random, (uint64_t)n);
    for (int32_t i = 0; i < n; i++) {
        struct raft_peer *to = arena_alloc(&r->arena, sizeof *to);
        ASSERT(to);
        if (!bootstrap_at(r, (first + i) % n, to)) continue;
        const struct connection *c = find(r, to->id);
        if (!c || r->now_ms >= c->over_ms) return to;
    }
    for (int32_t i = 0; i < r->connections.n; i++) raft_wake_at(r, r->connections.at[i].over_ms);
    return NULL;
}
