/* There is one outbox for each broker. busy: a request is under way, and its answer sends the next one.
 * woken: a letter is on its way that sends one. */
#include "node/server/coordination/gather.h"

#include <stddef.h>
#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/mem.h"
#include "node/server/network/peers.h"

enum { REQUEST_MEMORY = 256 << 20 };

struct outbox {
    struct gather *gather;
    struct outbox *next;
    int32_t broker;
    bool busy, woken;
    struct mail mail;
    struct gather_list waiting, taken;
    struct peer_call call;
    struct arena arena; /* memory for the request */
};

struct gather {
    struct peers *peers;
    const struct gather_kind *kind;
    int timeout_ms;
    struct outbox *all;
};

void gather_list_init(struct gather_list *l) { *l = (struct gather_list){.last = &l->first}; }

void gather_list_add(struct gather_list *l, struct gathered *item) {
    item->next = NULL;
    *l->last = item;
    l->last = &item->next;
}

struct gathered *gather_list_take(struct gather_list *l) {
    struct gathered *item = l->first;
    if (!item) return NULL;
    l->first = item->next;
    if (!l->first) l->last = &l->first;
    return item;
}

void gather_list_append(struct gather_list *to, struct gather_list *from) {
    if (!from->first) return;
    *to->last = from->first;
    to->last = from->last;
    gather_list_init(from);
}

/* What is added until the letter is read leaves together. */
static void wake(struct outbox *o) {
    if (o->busy || o->woken || !o->waiting.first) return;
    o->woken = true;
    loop_post(peers_loop(o->gather->peers), &o->mail);
}

static void end(struct outbox *o, int err, const void *response) {
    struct gathered *taken = o->taken.first;
    gather_list_init(&o->taken);
    o->gather->kind->answered(taken, err, response);
    arena_reset(&o->arena);
    o->busy = false;
    wake(o);
}

static void on_answer(struct peer_call *c, int err, const void *response) {
    end(container_of(c, struct outbox, call), err, response);
}

static void send(struct mail *m) {
    struct outbox *o = container_of(m, struct outbox, mail);
    struct gather *g = o->gather;
    o->woken = false;
    o->busy = true;
    const void *request = g->kind->build(&o->waiting, &o->taken, &o->arena);
    ASSERT(o->taken.first);
    if (!request) {
        end(o, OE_NOMEM, NULL);
        return;
    }
    o->call = (struct peer_call){.broker = o->broker,
                                 .key = g->kind->key,
                                 .at_least = g->kind->at_least,
                                 .request = request,
                                 .deadline_ms = loop_now(peers_loop(g->peers)) + g->timeout_ms,
                                 .done = on_answer};
    peers_send_here(g->peers, &o->call);
}

static struct outbox *outbox_of(struct gather *g, int32_t broker) {
    for (struct outbox *o = g->all; o; o = o->next)
        if (o->broker == broker) return o;
    struct outbox *o = xcalloc(1, sizeof *o);
    *o = (struct outbox){.gather = g, .next = g->all, .broker = broker, .mail.deliver = send};
    gather_list_init(&o->waiting);
    gather_list_init(&o->taken);
    arena_init(&o->arena, REQUEST_MEMORY);
    g->all = o;
    return o;
}

void gather_add(struct gather *g, int32_t broker, struct gathered *item) {
    struct outbox *o = outbox_of(g, broker);
    gather_list_add(&o->waiting, item);
    wake(o);
}

struct gather *gather_create(struct peers *p, const struct gather_kind *kind, int timeout_ms) {
    struct gather *g = xcalloc(1, sizeof *g);
    *g = (struct gather){.peers = p, .kind = kind, .timeout_ms = timeout_ms};
    return g;
}

bool gather_is_idle(const struct gather *g) {
    for (const struct outbox *o = g->all; o; o = o->next)
        if (o->busy || o->waiting.first) return false;
    return true;
}

void gather_destroy(struct gather *g) {
    if (!g) return;
    ASSERT(gather_is_idle(g));
    for (struct outbox *o = g->all, *next; o; o = next) {
        next = o->next;
        arena_free(&o->arena);
        free(o);
    }
    free(g);
}
