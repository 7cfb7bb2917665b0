/* There is one channel for each broker. It is created with the first request to that broker, and recreated
 * when the metadata has another address. On a node that is alone nothing of this exists, no thread and no
 * descriptor either.
 *
 * Called by server/coordinators/gather and by handlers that ask other brokers. Calls client/channel. */
#include "node/server/network/peers.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/vec.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum {
    MAX_RESPONSE = 256 << 20, /* the state of a share partition, at most */
    MEMORY = 1 << 30, /* bytes of memory for a decoded response, which is larger than the encoded one */
    CONNECT_MS = 10000,
    BACKOFF_MS = 50,
    BACKOFF_MAX_MS = 1000,
};

struct peer {
    int32_t id;
    struct channel *channel;
};

struct peers {
    struct node *node;
    struct loop *loop;
    const char *listener; /* inter.broker.listener.name; the configuration's */
    char client_id[32];
    VEC(struct peer) all;
    bool stopped;
    struct mail changed;
    atomic_bool changing; /* the letter is on its way */
    struct arena memory;  /* holds the response that is being delivered */
};

/* ---- who and where ---- */

/* What the metadata says of the broker's address. false: it is not there, or not alive. */
static bool find_address(const struct peers *p, int32_t id, struct client_address *at) {
    struct image *image = node_image(p->node);
    const struct broker *b = image_broker(image, id);
    const struct endpoint *e = b && !b->fenced ? broker_endpoint(b, p->listener) : NULL;
    if (e) {
        snprintf(at->host, sizeof at->host, "%s", e->host);
        at->port = e->port;
    }
    image_unref(image);
    return e;
}

static struct channel *open_channel(struct peers *p, const struct client_address *at) {
    return channel_create(&(struct channel_options){.loop = p->loop,
                                                    .workers = p->node->workers,
                                                    .security = p->node->network->to_brokers,
                                                    .client_id = p->client_id,
                                                    .max_response = MAX_RESPONSE,
                                                    .connect_ms = CONNECT_MS,
                                                    .backoff_ms = BACKOFF_MS,
                                                    .backoff_max_ms = BACKOFF_MAX_MS,
                                                    .drops = true},
                          at);
}

static bool same_address(const struct client_address *a, const struct client_address *b) {
    return a->port == b->port && !strcmp(a->host, b->host);
}

static void on_changed(struct mail *m) {
    struct peers *p = container_of(m, struct peers, changed);
    atomic_store(&p->changing, false);
    for (int32_t i = 0; i < p->all.n; i++) {
        struct channel *c = p->all.at[i].channel;
        struct client_address at;
        if (!c || (find_address(p, p->all.at[i].id, &at) && same_address(&at, channel_address(c)))) continue;
        p->all.at[i].channel = NULL;
        channel_destroy(c);
    }
}

void peers_changed(struct peers *p) {
    if (!atomic_exchange(&p->changing, true)) loop_post(p->loop, &p->changed);
}

/* Not within a channel's `done`: the address may be another one now. */
static struct channel *channel_to(struct peers *p, int32_t id, const struct client_address *at) {
    struct peer *peer = NULL;
    for (int32_t i = 0; i < p->all.n && !peer; i++)
        if (p->all.at[i].id == id) peer = &p->all.at[i];
    if (!peer) {
        vec_push(&p->all, (struct peer){.id = id});
        peer = &p->all.at[p->all.n - 1];
    }
    if (peer->channel && same_address(channel_address(peer->channel), at)) return peer->channel;
    channel_destroy(peer->channel);
    return peer->channel = open_channel(p, at);
}

static const char *why_not(const struct peers *p, int32_t id, int err) {
    for (int32_t i = 0; err == OE_CLOSED && i < p->all.n; i++)
        if (p->all.at[i].id == id && p->all.at[i].channel) return channel_why(p->all.at[i].channel);
    return oerr_text(err);
}

/* ---- a question and its answer ---- */

static int decode(struct peers *p, const struct channel_call *call, struct reader *body, void **response) {
    const struct message *m = api_find(call->key)->response;
    *response = arena_alloc(&p->memory, m->shape->size);
    return *response ? m->decode(*response, body, call->version, &p->memory) : OE_LIMIT;
}

static void on_answer(struct channel_call *call, int err, struct reader *body) {
    struct peer_call *c = container_of(call, struct peer_call, call);
    struct peers *p = c->peers;
    void *response = NULL;
    if (!err) err = decode(p, call, body, &response);
    if (err && !p->stopped && c->key < API_OWN) /* no client waits for those, and Apache Kafka has none */
        LOG_LIMITED(LOG_WARN, "coord", "%s of broker %d: %s", api_find(c->key)->name, c->broker,
                    why_not(p, c->broker, err));
    c->done(c, err, err ? NULL : response);
    arena_reset(&p->memory);
}

void peers_send_here(struct peers *p, struct peer_call *c) {
    struct client_address at;
    ASSERT(c->broker != p->node->id);
    c->peers = p;
    if (p->stopped || !find_address(p, c->broker, &at)) {
        c->done(c, p->stopped ? OE_CLOSED : OE_NOTFOUND, NULL);
        return;
    }
    c->call = (struct channel_call){.key = c->key,
                                    .at_most = -1,
                                    .at_least = c->at_least,
                                    .request = c->request,
                                    .deadline_ms = c->deadline_ms,
                                    .done = on_answer};
    channel_send(channel_to(p, c->broker, &at), &c->call);
}

static void begin(struct mail *m) {
    struct peer_call *c = container_of(m, struct peer_call, mail);
    peers_send_here(c->peers, c);
}

void peers_send(struct peers *p, struct peer_call *c) {
    c->peers = p;
    c->mail.deliver = begin;
    loop_post(p->loop, &c->mail);
}

/* ---- life ---- */

struct peers *peers_create(struct node *n, struct loop *loop) {
    struct peers *p = xcalloc(1, sizeof *p);
    *p = (struct peers){.node = n, .loop = loop, .listener = config_listeners(n->config)->inter_broker_name};
    p->changed.deliver = on_changed;
    snprintf(p->client_id, sizeof p->client_id, "broker-%d", n->id);
    arena_init(&p->memory, MEMORY);
    return p;
}

void peers_stop(struct peers *p) {
    p->stopped = true;
    for (int32_t i = 0; i < p->all.n; i++) channel_destroy(p->all.at[i].channel);
    p->all.n = 0;
}

void peers_destroy(struct peers *p) {
    if (!p) return;
    ASSERT(!p->all.n);
    vec_free(&p->all);
    arena_free(&p->memory);
    free(p);
}

struct loop *peers_loop(const struct peers *p) {
    return p->loop;
}
