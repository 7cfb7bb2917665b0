/* Each peer has one channel, which is kept as long as the peer has the same address. Peers are voters and
 * bootstrap servers, so there are few. A question is one allocation with an arena of its own, which holds
 * first its request and then its response.
 *
 * Called by server/control/control with what kraft wants to send. The peer's server/handlers/vote.c and
 * similar ones receive it. */
#include "node/server/control/quorum.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/vec.h"
#include "base/arena.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/loop.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/channel.h"
#include "kafka/wire/kerr.h"

enum {
    MAX_RESPONSE = 64 << 20, /* a fetch brings 8 MiB, or a batch that is larger */
    MEMORY = 1 << 20,        /* bytes of memory for one request; records are borrowed from the channel */
    BACKOFF_MS = 50,
    BACKOFF_MAX_MS = 1000,
    TELL_MS = 60000, /* between two lines about a peer that does not answer */
    PRE_VOTE = 2,    /* the version of Vote that has them; to an older node it would be a vote */
};

struct peer {
    struct quorum *quorum;
    struct raft_peer at;
    struct channel *channel;
    int64_t logged_ms; /* when it was last said that it does not answer; 0: it does */
};

struct quorum {
    struct quorum_options o;
    VEC(struct peer *) peers;
    VEC(struct channel *) former; /* to former addresses; closed by the timer */
    struct timer sweep;
};

struct question {
    struct channel_call call;
    struct quorum *quorum;
    struct peer *peer;
    struct channel *way; /* that of the peer, unless it has moved since */
    uint64_t ticket;
    enum raft_api api;
    struct arena arena;
};

static int16_t error_of(int err) {
    switch (err) {
    case OE_CLOSED: return KERR_BROKER_NOT_AVAILABLE;
    case OE_TIMEOUT: return KERR_REQUEST_TIMED_OUT;
    case OE_UNSUPPORTED: return KERR_UNSUPPORTED_VERSION;
    default: return KERR_UNKNOWN_SERVER_ERROR;
    }
}

/* The answer, decoded into the question's arena. */
static int decode(struct question *k, struct reader *body, struct voter_endpoints *at,
                  struct raft_response *p) {
    const struct message *m = api_find(k->call.key)->response;
    void *response = arena_alloc(&k->arena, m->shape->size);
    if (!response) return OE_LIMIT;
    int err = m->decode(response, body, k->call.version, &k->arena);
    if (!err) raft_response_in(k->api, k->call.version, response, &k->quorum->o.names, at, p);
    return err;
}

/* Logs why a node finds no controller. */
static void log_missing_controller(struct question *k, int err, const struct raft_response *r) {
    struct peer *p = k->peer;
    int64_t now = clock_mono_ms();
    bool other = !err && r->top_error == KERR_INCONSISTENT_CLUSTER_ID;
    bool no_controller = err ? err == OE_UNSUPPORTED : r->error == KERR_UNKNOWN_TOPIC_ID; /* as brokers say */
    if (!k->quorum->o.answered || k->way != p->channel || (err == OE_UNSUPPORTED && k->call.at_least)) return;
    if (!err && !other && !no_controller) {
        p->logged_ms = 0;
        return;
    }
    if (p->logged_ms && now < p->logged_ms + TELL_MS) return;
    p->logged_ms = now;
    if (other)
        LOG_WARN("kraft", "%s:%d belongs to another cluster; the cluster.id of this node is %s", p->at.host,
                 p->at.port, k->quorum->o.names.cluster_id);
    else if (no_controller)
        LOG_WARN("kraft", "%s:%d is not the listener of a controller", p->at.host, p->at.port);
    else
        LOG_WARN("kraft", "no controller answers at %s", channel_why(p->channel));
}

static void answered(struct channel_call *call, int err, struct reader *body) {
    struct question *k = (struct question *)call;
    struct voter_endpoints at;
    struct raft_response p;
    if (!err) err = decode(k, body, &at, &p);
    log_missing_controller(k, err, &p);
    if (err)
        p = (struct raft_response){
            .api = k->api, .top_error = error_of(err), .leader = RAFT_NO_NODE, .epoch = -1};
    if (k->quorum->o.answered) k->quorum->o.answered(k->quorum->o.ctx, k->ticket, &p);
    arena_free(&k->arena);
    free(k);
}

static void on_connection_lost(void *ctx) {
    struct peer *p = ctx;
    LOG_INFO("kraft", "the connection to node %d has ended: %s", p->at.id, channel_why(p->channel));
}

/* After a network partition TCP retries less and less often. Connecting again for each question finds the
 * peer at once. */
static void open_channel(struct quorum *q, struct peer *p) {
    struct client_address to = {.port = p->at.port};
    struct channel_options o = {.loop = q->o.loop,
                                .workers = q->o.workers,
                                .security = q->o.security,
                                .traffic = q->o.traffic,
                                .client_id = "raft-client",
                                .max_response = MAX_RESPONSE,
                                .silence_ms = q->o.request_timeout_ms,
                                .connect_ms = q->o.request_timeout_ms,
                                .backoff_ms = BACKOFF_MS,
                                .backoff_max_ms = BACKOFF_MAX_MS,
                                .lost = on_connection_lost,
                                .ctx = p};
    memcpy(to.host, p->at.host, sizeof p->at.host);
    p->channel = channel_create(&o, &to);
}

static void sweep(struct timer *t) {
    struct quorum *q = container_of(t, struct quorum, sweep);

    /* The answers of a channel that is destroyed may bring other addresses, and add to q->former. */
    typeof(q->former) closing = q->former;
    q->former = (typeof(q->former)){0};
    vec_each (c, &closing) channel_destroy(*c);
    vec_free(&closing);
}

/* Closes the channel from a timer. The new address may have come with an answer on this very channel, or with
 * a step of the core, and neither can handle a report of lost answers now. */
static void close_later(struct quorum *q, struct channel *c) {
    vec_push(&q->former, c);
    loop_timer_set(q->o.loop, &q->sweep, clock_mono_ms());
}

/* The peer, at that address from now on. */
static struct peer *find_peer(struct quorum *q, const struct raft_peer *at) {
    for (int32_t i = 0; i < q->peers.n; i++) {
        struct peer *p = q->peers.at[i];
        if (p->at.id != at->id) continue;
        if (p->at.port == at->port && !strcmp(p->at.host, at->host)) return p;
        p->at = *at;
        close_later(q, p->channel);
        p->logged_ms = 0;
        open_channel(q, p);
        return p;
    }
    struct peer *p = xcalloc(1, sizeof *p);
    *p = (struct peer){.quorum = q, .at = *at};
    open_channel(q, p);
    vec_push(&q->peers, p);
    return p;
}

struct quorum *quorum_create(const struct quorum_options *o) {
    struct quorum *q = xcalloc(1, sizeof *q);
    q->o = *o;
    q->sweep.on_due = sweep;
    return q;
}

void quorum_destroy(struct quorum *q) {
    if (!q) return;
    q->o.answered = NULL;
    loop_timer_cancel(q->o.loop, &q->sweep);
    sweep(&q->sweep);
    for (int32_t i = 0; i < q->peers.n; i++) {
        channel_destroy(q->peers.at[i]->channel);
        free(q->peers.at[i]);
    }
    vec_free(&q->peers);
    free(q);
}

void quorum_send(struct quorum *q, uint64_t ticket, const struct raft_peer *to,
                 const struct raft_request *request) {
    struct peer *p = find_peer(q, to);
    struct question *k = xcalloc(1, sizeof *k);
    k->quorum = q;
    k->peer = p;
    k->way = p->channel;
    k->ticket = ticket;
    k->api = request->api;
    arena_init(&k->arena, MEMORY);
    /* The core's pointers are valid for this step only: what is sent is built now. */
    k->call = (struct channel_call){
        .key = raft_api_key(request->api),
        .at_most = -1,
        .at_least = request->pre_vote ? PRE_VOTE : 0,
        .request = raft_request_out(request, &q->o.names, &k->arena),
        .deadline_ms = clock_mono_ms() + q->o.request_timeout_ms,
        .done = answered,
    };
    channel_send(p->channel, &k->call);
}
