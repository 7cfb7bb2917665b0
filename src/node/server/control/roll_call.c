/* A worker tries to connect to each other voter. A refused connection counts as absent; one that does not
 * answer in time does not. broker_life.c and control.c ask before they wait for a controller. */
#include "node/server/control/roll_call.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/net/connect.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "client/connection.h"
#include "kafka/config/config.h"
#include "node/server/control/control.h"
#include "node/server/node.h"

enum { KNOCK_MS = 1000 };

struct roll_call {
    struct job job;
    struct node *node;
    void (*then)(struct node *n, bool gone);
    int32_t voters, absent, n;
    struct client_address at[VOTERS_MAX];
};

static void call(struct job *j) { /* worker */
    struct roll_call *r = (struct roll_call *)j;
    for (int32_t i = 0; i < r->n; i++)
        r->absent += connect_try(r->at[i].host, r->at[i].port, KNOCK_MS) == OE_CLOSED;
}

static void on_roll_call_done(struct mail *m) {
    struct roll_call *r = container_of(m, struct roll_call, job.mail);
    r->then(r->node, r->voters - r->absent <= r->voters / 2);
    free(r);
}

void roll_call(struct node *n, void (*then)(struct node *n, bool gone)) {
    const struct control *c = n->control;
    const struct voters *v = voter_history_last(voter_history(kraft_core(c->kraft)));
    const char *listener = config_listeners(n->config)->controller_name;
    struct roll_call *r = xcalloc(1, sizeof *r);
    r->job = (struct job){.work = call, .reply_to = c->loop, .mail.deliver = on_roll_call_done};
    r->node = n;
    r->then = then;
    r->voters = v->n;
    for (int32_t i = 0; i < v->n; i++) {
        const struct voter_endpoint *e = voter_endpoint_of(&v->v[i].at, listener ? listener : "");
        if (v->v[i].id == n->id || !e) continue;
        snprintf(r->at[r->n].host, sizeof r->at[r->n].host, "%s", e->host);
        r->at[r->n++].port = e->port;
    }
    workers_submit(n->workers, &r->job);
}
