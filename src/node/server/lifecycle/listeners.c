/* See listeners.h. */
#include "node/server/lifecycle/listeners.h"

#include <stdatomic.h>

#include "base/io/net/resolve.h"
#include "base/io/process/machine.h"
#include "base/io/process/supervisor.h"
#include "base/io/loop_watch.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/security.h"
#include "kafka/config/config.h"
#include "node/server/network/accept/acceptors.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum { CONTROLLER_PORT = 9093, OWN_NAME_MS = 5000 };

static bool listens_for_controllers(const struct config *c) {
    const struct listeners *l = config_listeners(c);
    for (int32_t i = 0; i < l->n; i++)
        if (l->items[i].controller) return true;
    return false;
}

/* ---- loops ---- */

/* A loop does the work of both Kafka's network threads and its I/O threads. So a configuration that sizes
 * both pools allows their sum. num.network.threads alone is taken as it is. */
static int loops_wanted(const struct config *c, int cores) {
    if (!config_raw(c, "num.network.threads")) return cores > 2 ? cores - 1 : 1;

    int64_t threads = config_int(c, CFG_NUM_NETWORK_THREADS);
    if (!config_raw(c, "num.io.threads")) return (int)threads;

    threads += config_int(c, CFG_NUM_IO_THREADS);
    return threads < cores ? (int)threads : cores;
}

void node_create_loops(struct node *n) {
    struct network *net = n->network;
    bool has_controller_loop = listens_for_controllers(n->config);

    net->loop_watch = loop_watch_create();
    net->nets_used = loops_wanted(n->config, machine_cores());
    net->nets_n = (net->nets_used > machine_cores() ? net->nets_used : machine_cores()) + has_controller_loop;
    net->nets = xcalloc((size_t)net->nets_n, sizeof(struct net *));
    for (int i = 0; i < net->nets_n; i++) net->nets[i] = net_create(n, i);
    net->accept_net = net->nets[has_controller_loop ? net->nets_n - 1 : 0];
}

/* More loops than cores, or than were configured at the start, would gain nothing; their number may
 * change below that bound. */
void node_resize_loops(struct node *n, const struct config *config) {
    struct network *net = n->network;
    bool has_controller_loop = net->accept_net != net->nets[0];
    int wanted = loops_wanted(config, machine_cores()), most = net->nets_n - has_controller_loop;
    int used = wanted < most ? wanted : most;
    if (atomic_exchange(&net->nets_used, used) == used) return;

    LOG_INFO("server", "%d network loops take connections (num.network.threads, num.io.threads)", used);
    for (int i = used; i < net->nets_n; i++)
        if (net->nets[i] != net->accept_net) net_retire(net->nets[i]);
}

/* ---- listeners ---- */

static int bind_listener(struct node *n, const struct listener *one, struct strbuf *error) {
    int port = one->port;
    int err = acceptors_listen(n->network->acceptors, one, &port, error);
    if (err) return err;
    if (!one->advertised) return 0;

    char own[RESOLVE_NAME] = "";
    if (!one->advertised_host[0]) resolve_own_name(own, OWN_NAME_MS);
    n->endpoints[n->endpoints_n++] =
        (struct node_endpoint){.listener = one->name,
                               .host = xstrdup(one->advertised_host[0] ? one->advertised_host : own),
                               .port = one->advertised_port ? one->advertised_port : port,
                               .protocol = (int16_t)one->protocol,
                               .controller = one->controller};
    return 0;
}

int node_bind_listeners(struct node *n, struct strbuf *error) {
    const struct listeners *l = config_listeners(n->config);
    n->endpoints = xcalloc((size_t)l->n + 1, sizeof *n->endpoints);
    n->network->acceptors = acceptors_create(n);

    int err = 0;
    for (int32_t i = 0; !err && i < l->n; i++) err = bind_listener(n, &l->items[i], error);

    /* Started without a file: the metadata gets an endpoint, but no other node can reach it. */
    if (n->is_controller && !listens_for_controllers(n->config))
        n->endpoints[n->endpoints_n++] = (struct node_endpoint){.listener = "CONTROLLER",
                                                                .host = xstrdup("127.0.0.1"),
                                                                .port = CONTROLLER_PORT,
                                                                .controller = true};
    return err;
}

/* Each kind has the settings of the listeners that it goes to. */
int node_load_client_security(struct node *n, struct strbuf *error) {
    const struct listeners *l = config_listeners(n->config);
    int err = 0;
    if (n->is_broker)
        err = client_security_of_listener(&n->network->to_brokers, n->config, l->inter_broker_name,
                                          l->inter_broker_protocol, error);
    if (!err && l->controller_name)
        err = client_security_of_listener(&n->network->to_controllers, n->config, l->controller_name,
                                          l->controller_protocol, error);
    return err;
}

/* Testcontainers and scripts wait for the last two lines, which are Apache Kafka's (BrokerLifecycleManager,
 * KafkaRaftServer). */
void node_announce_ready(const struct node *n) {
    for (int i = 0; i < n->endpoints_n; i++) {
        const struct node_endpoint *e = &n->endpoints[i];
        if (n->is_broker && e->controller) continue;
        LOG_INFO("server", "ottla " OTTLA_VERSION ": node %d of cluster %s serves on %s://%s:%d", n->id,
                 n->cluster_id, e->listener, e->host, e->port);
    }

    const struct listener *open = listeners_open(config_listeners(n->config));
    if (open && !*config_string(n->config, CFG_AUTHORIZER_CLASS_NAME))
        LOG_WARN("server",
                 "anyone who can reach port %d of this machine has full access, because listener %s is not "
                 "protected; `ottla secure` sets up protection",
                 open->port, open->name);

    const struct listeners *l = config_listeners(n->config);
    const char *secret = config_string(n->config, CFG_DELEGATION_TOKEN_SECRET_KEY);
    if (secret && *secret && l->controller_name && l->controller_protocol == PROTOCOL_PLAINTEXT)
        LOG_WARN("server",
                 "delegation tokens are enabled, and reach the controllers through listener %s, which is "
                 "PLAINTEXT: anyone who can read that traffic can log in with them",
                 l->controller_name);

    if (n->is_broker)
        LOG_INFO("server", "The broker has been unfenced. Transitioning from RECOVERY to RUNNING.");
    LOG_INFO("server", "Kafka Server started (kafka.server.KafkaRaftServer)");
    supervisor_tell("READY=1");
}
