#include "node/server/control/stores_watch.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "client/security.h"
#include "node/server/control/control.h"
#include "node/server/network/accept/acceptors.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum { POLL_MS = 3000 };

struct stores_watch {
    struct node *node;
    struct timer timer;
    struct job job;
    bool over;
};

static void reload_changed_stores(struct job *j) { /* worker */
    struct node *n = (container_of(j, struct stores_watch, job))->node;
    struct network *net = n->network;
    struct config *c = node_config(n);
    const struct listeners *l = config_listeners(c);
    acceptors_look_at_stores(net->acceptors);
    if (net->to_brokers) client_security_follow(net->to_brokers, c, l->inter_broker_name);
    if (net->to_controllers) client_security_follow(net->to_controllers, c, l->controller_name);
    config_unref(c);
}

static void look_soon(struct stores_watch *w) {
    if (!w->over) loop_timer_set(w->node->control->loop, &w->timer, clock_mono_ms() + POLL_MS);
}

static void on_looked(struct mail *m) { look_soon(container_of(m, struct stores_watch, job.mail)); }

static void on_timer(struct timer *t) {
    struct stores_watch *w = container_of(t, struct stores_watch, timer);
    workers_submit(w->node->workers, &w->job);
}

static bool uses_tls(const struct listeners *l) {
    bool uses = l->inter_broker_protocol == PROTOCOL_SSL || l->inter_broker_protocol == PROTOCOL_SASL_SSL ||
                l->controller_protocol == PROTOCOL_SSL || l->controller_protocol == PROTOCOL_SASL_SSL;
    for (int32_t i = 0; i < l->n; i++)
        uses |= l->items[i].protocol == PROTOCOL_SSL || l->items[i].protocol == PROTOCOL_SASL_SSL;
    return uses;
}

struct stores_watch *stores_watch_start(struct node *n) {
    if (!uses_tls(config_listeners(n->config))) return NULL;
    struct stores_watch *w = xcalloc(1, sizeof *w);
    w->node = n;
    w->timer.on_due = on_timer;
    w->job =
        (struct job){.work = reload_changed_stores, .reply_to = n->control->loop, .mail.deliver = on_looked};
    look_soon(w);
    return w;
}

void stores_watch_stop(struct stores_watch *w) {
    if (!w) return;
    w->over = true;
    loop_timer_cancel(w->node->control->loop, &w->timer);
}

void stores_watch_free(struct stores_watch *w) { free(w); }
