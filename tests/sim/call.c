#include "call.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

enum { ARENA = 16 << 20 };

/* One copy of a request and of its response, on their way. */
struct delivery {
    struct sim_event event;
    struct sim_call *call;
    struct coord_op op;
    struct arena arena;
    bool fell; /* no node was there to receive it, so there is no response */
};

static void unref(struct sim_call *c) {
    if (--c->refs) return;
    ASSERT(!c->open);
    arena_free(&c->arena);
    free(c);
}

static void close_call(struct sim_call *c, const void *response) {
    if (!c->open) return;
    c->open = false;
    sim_cancel(c->host->sim, &c->timeout);
    c->answered(c->owner, c, response);
    unref(c);
}

static void free_delivery(struct delivery *d) {
    arena_free(&d->arena);
    unref(d->call);
    free(d);
}

static void on_answer(struct sim_event *e) {
    struct delivery *d = (struct delivery *)e;
    close_call(d->call, d->fell ? NULL : d->op.response);
    free_delivery(d);
}

static void send_back(struct delivery *d) {
    struct sim *s = d->call->host->sim;
    if (!d->call->certain && sim_chance(s, s->faults.lose_answer)) {
        free_delivery(d);
        return;
    }
    d->event.run = on_answer;
    sim_at(s, &d->event, s->now + sim_below(s, (uint32_t)s->faults.delay_ms + 1));
}

static void done(struct coord_op *op) {
    struct delivery *d = op->owner;
    struct sim_host *h = d->call->host;
    d->call->served = h->sim->now;
    if (sim_host_answers(h, op))
        send_back(d);
    else
        free_delivery(d);
}

static void nobody_there(struct delivery *d) {
    struct sim_host *h = d->call->host;
    const struct coord_kind *kind = h->config.kind;
    d->fell = sim_chance(h->sim, 500);
    if (!d->fell)
        d->op.response =
            kind->error_response(&d->op, kind->error_for_client(d->op.api, KERR_NOT_COORDINATOR));
    send_back(d);
}

static void arrive(struct sim_event *e) {
    struct delivery *d = (struct delivery *)e;
    struct sim_call *c = d->call;
    if (c->once && !c->open) {
        free_delivery(d);
        return;
    }
    d->op = (struct coord_op){.api = c->api,
                              .version = c->version,
                              .client_id = KSTR("client"),
                              .client_host = KSTR("/127.0.0.1"),
                              .request = c->request,
                              .arena = &d->arena,
                              .done = done,
                              .owner = d};
    if (!sim_host_submit(c->host, &d->op)) nobody_there(d);
}

static void deliver(struct sim_call *c, int64_t at) {
    struct delivery *d = xcalloc(1, sizeof *d);
    *d = (struct delivery){.event.run = arrive, .call = c};
    arena_init(&d->arena, ARENA);
    c->refs++;
    if (at > c->last_arrival) c->last_arrival = at;
    sim_at(c->host->sim, &d->event, at);
}

static void on_timeout(struct sim_event *e) { close_call(container_of(e, struct sim_call, timeout), NULL); }

struct sim_call *sim_call_begin(struct sim_host *h, int api, int16_t version, void *owner,
                                sim_answered *answered) {
    struct sim_call *c = xcalloc(1, sizeof *c);
    *c = (struct sim_call){
        .host = h, .api = api, .version = version, .owner = owner, .answered = answered, .refs = 1};
    c->timeout.run = on_timeout;
    arena_init(&c->arena, ARENA);
    return c;
}

void sim_call_send(struct sim_call *c, const void *request, int32_t timeout_ms) {
    struct sim *s = c->host->sim;
    const struct sim_faults *f = &s->faults;
    uint32_t delay = (uint32_t)f->delay_ms + 1;
    c->request = request;
    c->open = true;
    sim_at(s, &c->timeout, s->now + timeout_ms);
    if (c->certain || !sim_chance(s, f->lose_request)) deliver(c, s->now + sim_below(s, delay));
    if (c->certain) return;
    if (!c->once && sim_chance(s, f->repeat)) deliver(c, s->now + sim_below(s, 10 * delay));
    if (!c->once && sim_chance(s, f->late))
        deliver(c, s->now + timeout_ms + sim_below(s, (uint32_t)f->late_ms + 1));
}

void sim_call_forget(struct sim_call *c) {
    c->open = false;
    sim_cancel(c->host->sim, &c->timeout);
    unref(c);
}
