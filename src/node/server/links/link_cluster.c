/* Lets the blocking code of client/service_copy use a task's connections (client/relay.h). So it talks only
 * to the link's source and to the hosts that are allowed, and it gives up when the node stops. */
#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "client/relay.h"
#include "node/server/links/carrier.h"
#include "node/server/node.h"

enum { CALL_MS = 5000, SOURCE_MAX_WAIT_MS = 1000, RESPONSE_MAX = 256 << 20 };

static int exchange(void *context, int32_t node, const struct client_call *asked, bool is_probe,
                    int64_t deadline_ms, char why[CLIENT_WHY_MAX]) {
    const struct link_cluster *cluster = context;
    struct work *w = cluster->work;
    struct link_brokers *brokers = cluster->is_source ? w->source : w->own;
    struct broker_call call = {.key = asked->key,
                               .at_most = asked->at_most,
                               .is_probe = is_probe,
                               .request = asked->request,
                               .arena = asked->arena};

    if (task_is_stopping(w->task)) {
        snprintf(why, CLIENT_WHY_MAX, "the broker is stopping");
        return OE_INVALID;
    }

    if (node == RELAY_ANY_NODE && cluster->is_source) {
        link_brokers_ask_any(brokers, &call, deadline_ms);
    } else {
        link_brokers_send(brokers, node == RELAY_ANY_NODE ? w->task->node->id : node, &call,
                          (int)(deadline_ms - clock_mono_ms()));
        link_brokers_await(brokers, &call, 1);
    }
    if (call.err) {
        snprintf(why, CLIENT_WHY_MAX, "%s", call.why);
        return call.err;
    }

    if (cluster->is_source && call.key == API_METADATA) link_brokers_learn(brokers, call.response);
    memcpy(asked->response, call.response, api_find(call.key)->response->shape->size);
    return call.sent.version;
}

void link_cluster_open(struct link_cluster *cluster, struct work *w, bool is_source) {
    const struct client_options options = {.bootstrap = "relay:1",
                                           .client_id = "ottla-link",
                                           .timeout_ms = CALL_MS,
                                           .max_response = RESPONSE_MAX};
    struct client *client;
    int err = client_create(&options, &client);
    ASSERT(!err);
    client_set_relay(client, (struct client_relay){exchange, cluster});
    client_set_probing(client, true); /* the cluster need not have ACLs, tokens or the topics of services */

    cluster->work = w;
    cluster->is_source = is_source;
    service_cluster_init(&cluster->services, client, CALL_MS, &w->task->links->stopping);
    cluster->services.is_copied = is_source;

    /* A transaction that stays open in the connectors' offsets must not hold up each round for long. */
    if (is_source) cluster->services.max_wait_ms = SOURCE_MAX_WAIT_MS;
}

void link_cluster_close(struct link_cluster *cluster) {
    service_cluster_free(&cluster->services);
    client_destroy(cluster->services.admin.client);
}
