/* The start of a node, in order. If a step fails, it has undone nothing that was on disk:
 *   1. Listeners are bound, so that a port in use ends the start before anything is touched. Connections wait
 *      until step 6.
 *   2. Log directories: all are read (cluster/log/directories.h), then formatted (without a configuration
 *      file they are staged, cluster/log/format.h), locked, opened; recovery is lazy.
 *   3. The metadata log is replayed into the image, as far as it is known to be committed.
 *   4. Replicas are created for all partitions in the image, in memory only; logs that the metadata does not
 *      know are put aside (node/server/partitions/node_replicas.c).
 *   5. The broker registers with the ports of its listeners.
 *   6. Coordinators and housekeeping start; the broker is unfenced; connections are accepted.
 *
 * A node that is the only voter leads its quorum after step 3 and takes all steps before node_start returns.
 * What steps 3 to 6 have written is made durable at once; on a first start the node answers already while
 * that happens (node/server/control/control.h). Any other broker registers from the control thread
 * (node/server/control/broker_life.h), which takes step 4 and the rest of 6 when the controller says that the
 * broker has caught up, and lets clients in when it is unfenced. The listeners of controllers, which the
 * quorum needs, accept connections from step 3 on. A node that is not a broker skips steps 4 to 6.
 *
 * The stop goes backwards: other nodes take over; then everything ends that makes requests (loops,
 * coordinators, control thread); then the workers, whose jobs end with a letter to the caller; and only then
 * is the memory of all of them freed.
 *
 * Publishing (control thread): first the dynamic configuration, which new replicas use; then the replicas;
 * then the image, so that every partition that a client can see can be written; last, replicas that have
 * moved to other nodes are removed. */
#include "node/server/node.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/descriptors.h"
#include "base/io/file.h"
#include "base/io/machine.h"
#include "base/io/process.h"
#include "base/io/relay.h"
#include "base/io/resolve.h"
#include "base/io/supervisor.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/strbuf.h"
#include "client/security.h"
#include "kafka/config/config.h"
#include "kafka/features/version.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/log/directories.h"
#include "node/cluster/log/format.h"
#include "node/cluster/log/node.h"
#include "node/replica/replicas.h"
#include "node/server/control/broker_life.h"
#include "node/server/control/control.h"
#include "node/server/control/dynamic_config.h"
#include "node/server/control/isr_story.h"
#include "node/server/control/node_dirs.h"
#include "node/server/control/producer_ids.h"
#include "node/server/control/stores_watch.h"
#include "node/server/control/topic_errors.h"
#include "node/server/control/topic_settings.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/acceptors.h"
#include "node/server/network/access.h"
#include "node/server/network/arrivals.h"
#include "node/server/network/hosts.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/network/request.h"
#include "node/server/network/throttle.h"
#include "node/server/observe/events/event_log.h"
#include "node/server/observe/history/recorder.h"
#include "node/server/observe/telemetry/client_metrics.h"
#include "node/server/partitions/assignments.h"
#include "node/server/partitions/cleaners.h"
#include "node/server/partitions/fetch_session.h"
#include "node/server/partitions/follower_session.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/key_indexer.h"
#include "node/server/partitions/mover.h"
#include "node/server/partitions/node_replicas.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/repairer.h"
#include "node/server/partitions/scrubber.h"
#include "node/server/share_fetch/shares.h"
#include "node/server/stop_guard.h"
#include "node/server/validation/validator.h"
#include "node/storage/log.h"
#include "node/storage/logdir.h"
#include "node/storage/open_files.h"

enum {
    WORKERS = 8,
    READERS = 8,
    SESSION_ITEMS = 1 << 20,
    SESSION_EVICTION_MS = 120000,
    CONTROLLER_PORT = 9093,
    OWN_NAME_MS = 5000
};

/* ---- publishing ---- */

struct image *node_image(struct node *n) {
    mutex_lock(&n->image_lock);
    struct image *i = image_ref(n->image);
    mutex_unlock(&n->image_lock);
    return i;
}

void node_set_image(struct node *n, struct image *image) {
    image_ref(image);
    mutex_lock(&n->image_lock);
    struct image *before = n->image;
    n->image = image;
    mutex_unlock(&n->image_lock);
    image_unref(before);
}

static void reconfigure_replicas(struct node *n, const struct image_delta *delta, bool new_defaults,
                                 bool raises) {
    if (new_defaults) replicas_reconfigure(n->partitions->replicas, delta->after, NULL, raises);
    for (int32_t i = 0; i < delta->configs_n && !new_defaults; i++) {
        const struct config_change *c = &delta->configs[i];
        if (c->type == CONFIG_TOPIC)
            replicas_reconfigure(n->partitions->replicas, delta->after, c->resource, raises);
    }
}

static void publish_to_replicas(struct node *n, const struct image_delta *delta, bool new_defaults) {
    reconfigure_replicas(n, delta, new_defaults, true);
    replicas_apply(n->partitions->replicas, delta);
    reconfigure_replicas(n, delta, new_defaults, false);
}

static bool is_among(int32_t id, const int32_t *ids, int32_t n) {
    for (int32_t i = 0; i < n; i++)
        if (ids[i] == id) return true;
    return false;
}

/* A leader that was neither in sync nor eligible (PartitionRegistration.electionWasClean). It is then
 * alone in the ISR, unlike a new replica that joins it and takes over at the end of a reassignment. */
static void count_unclean_elections(struct node *n, const struct image_delta *delta) {
    for (const struct topic_change *c = delta->topics; c != delta->topics + delta->topics_n; c++)
        for (int32_t i = 0;
             c->before && c->after && i < c->before->partitions_n && i < c->after->partitions_n; i++) {
            const struct partition *was = c->before->partitions[i], *is = c->after->partitions[i];
            if (was && is && is != was && is->leader != NO_LEADER &&
                !is_among(is->leader, was->isr, was->isr_n) && !is_among(is->leader, was->elr, was->elr_n) &&
                is->isr_n == 1)
                counter_add(&n->control->unclean_elections, 1);
        }
}

void node_publish(struct node *n, const struct image_delta *delta) {
    if (n->control->active) count_unclean_elections(n, delta);
    bool new_defaults = dynamic_config_apply(n, delta);
    isr_story_apply(n, delta);
    if (n->partitions->replicas) publish_to_replicas(n, delta, new_defaults);
    if (n->partitions->assignments) assignments_apply(n->partitions->assignments, delta);
    if (delta->quotas_changed) {
        throttle_load(n, delta->after);
        if (n->network->acceptors) acceptors_limit_addresses(n->network->acceptors, delta->after);
    }
    if (n->access && delta->acls_changed) access_follow(n->access, delta->after);
    node_set_image(n, delta->after);
    if (n->partitions->replicas) replicas_leave(n->partitions->replicas, delta);
    if (n->coordinators) coordinators_apply(n->coordinators, delta);
    if (n->shares) shares_apply(n->shares, delta);
    validator_apply(n->validator, delta);
    if (n->partitions->housekeeping && delta->configs_n)
        housekeeping_wake(n->partitions->housekeeping); /* flush.ms may be less */
    for (int32_t i = 0; i < delta->configs_n; i++)
        if (delta->configs[i].type == CONFIG_CLIENT_METRICS) {
            client_metrics_configure(n->client_metrics, delta->after);
            break;
        }
}

int16_t node_latest_mv(const struct node *n) {
    return config_bool(n->config, CFG_UNSTABLE_FEATURE_VERSIONS_ENABLE) ? MV_TESTING : MV_LATEST;
}

const struct node_endpoint *node_endpoint(const struct node *n, const char *listener) {
    for (int i = 0; i < n->endpoints_n; i++)
        if (!strcmp(n->endpoints[i].listener, listener)) return &n->endpoints[i];
    return NULL;
}

/* ---- metadata ---- */

static void set_quorum(struct node *n, const struct config_node *c, struct kraft_options *o) {
    const struct config *f = n->config;
    o->node_id = n->id;
    o->controller = n->is_controller;
    o->voters = c->voters_n ? c->voters_text : NULL;
    o->auto_join = config_bool(f, CFG_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE);
    o->election_timeout_ms = (int32_t)config_int(f, CFG_CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS);
    o->fetch_timeout_ms = (int32_t)config_int(f, CFG_CONTROLLER_QUORUM_FETCH_TIMEOUT_MS);
    o->backoff_max_ms = (int32_t)config_int(f, CFG_CONTROLLER_QUORUM_ELECTION_BACKOFF_MAX_MS);
    o->request_timeout_ms = (int32_t)config_int(f, CFG_CONTROLLER_QUORUM_REQUEST_TIMEOUT_MS);
    o->retry_backoff_ms = (int32_t)config_int(f, CFG_CONTROLLER_QUORUM_RETRY_BACKOFF_MS);
    o->fetch_max_bytes = (int32_t)config_int(f, CFG_CONTROLLER_QUORUM_FETCH_MAX_BYTES);
    o->snapshot_max_bytes = (int32_t)config_int(f, CFG_CONTROLLER_QUORUM_FETCH_SNAPSHOT_MAX_BYTES);
    o->seed = n->seed + 5;
}

static void set_log(const struct node *n, struct kraft_options *o) {
    o->snapshot_bytes = config_int(n->config, CFG_METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS);
    o->snapshot_interval_ms = config_int(n->config, CFG_METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS);
    o->segment_bytes = config_int(n->config, CFG_METADATA_LOG_SEGMENT_BYTES);
    o->segment_ms = config_int(n->config, CFG_METADATA_LOG_SEGMENT_MS);
    o->retention_bytes = config_int(n->config, CFG_METADATA_MAX_RETENTION_BYTES);
    o->retention_ms = config_int(n->config, CFG_METADATA_MAX_RETENTION_MS);
}

/* Where other controllers reach this one. */
static void set_endpoints(const struct node *n, struct kraft_options *o) {
    const char *name = config_listeners(n->config)->controller_name;
    o->listener = name ? name : "CONTROLLER";
    for (int i = 0; i < n->endpoints_n; i++)
        if (n->endpoints[i].controller)
            voter_endpoints_add(&o->at, n->endpoints[i].listener, n->endpoints[i].host,
                                (uint16_t)n->endpoints[i].port);
}

static struct raft_peer *bootstrap_servers(const struct config_node *c) {
    struct raft_peer *peers = xcalloc((size_t)c->bootstrap_n + 1, sizeof *peers);
    for (int32_t i = 0; i < c->bootstrap_n; i++) {
        peers[i].id = -2 - i;
        snprintf(peers[i].host, sizeof peers[i].host, "%s", c->bootstrap[i].host);
        peers[i].port = (uint16_t)c->bootstrap[i].port;
    }
    return peers;
}

static int open_metadata(struct node *n, const struct config_node *c, const struct directories *dirs,
                         struct strbuf *error) {
    struct kraft_options o;
    kraft_options_init(&o);
    o.dir = dirs->all[dirs->metadata].path;
    o.directory_id = dirs->all[dirs->metadata].identity.directory_id;
    o.logdir = dirs->metadata < n->dirs->logdirs_n ? n->dirs->logdirs[dirs->metadata] : NULL;
    struct raft_peer *peers = bootstrap_servers(c);
    o.fs = fs_real();
    o.bootstrap = peers;
    o.bootstrap_n = c->bootstrap_n;
    set_quorum(n, c, &o);
    set_log(n, &o);
    set_endpoints(n, &o);
    char *why = NULL;
    int err = control_open(n->control, &o, &why);
    if (!err) {
        dynamic_config_load(n, n->image);
        throttle_load(n, n->image);
        if (n->access) access_follow(n->access, n->image);
        acceptors_limit_addresses(n->network->acceptors, n->image);
    }
    if (err) strbuf_addf(error, "the metadata log cannot be opened: %s", why ? why : oerr_text(err));
    free(why);
    free(peers);
    return err;
}

/* ---- listeners ---- */

static int open_listener(struct node *n, const struct listener *one, struct strbuf *error) {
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

static int open_listeners(struct node *n, struct strbuf *error) {
    const struct listeners *l = config_listeners(n->config);
    n->endpoints = xcalloc((size_t)l->n + 1, sizeof *n->endpoints);
    n->network->acceptors = acceptors_create(n);
    bool controller = false;
    int err = 0;
    for (int32_t i = 0; i < l->n; i++) controller |= l->items[i].controller;
    for (int32_t i = 0; !err && i < l->n; i++) err = open_listener(n, &l->items[i], error);
    if (n->is_controller &&
        !controller) /* started without a file: the metadata has it, but no other node can reach it */
        n->endpoints[n->endpoints_n++] = (struct node_endpoint){.listener = "CONTROLLER",
                                                                .host = xstrdup("127.0.0.1"),
                                                                .port = CONTROLLER_PORT,
                                                                .controller = true};
    return err;
}

/* ---- connections to other nodes ---- */

/* Each kind has the settings of the listeners that it goes to. */
static int open_clients(struct node *n, struct strbuf *error) {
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

/* ---- start and stop ---- */

static int loops_wanted(const struct config *c) {
    if (config_raw(c, "num.network.threads")) return (int)config_int(c, CFG_NUM_NETWORK_THREADS);
    return machine_cores() > 2 ? machine_cores() - 1 : 1;
}

/* More loops than cores, or than were configured at the start, would gain nothing; num.network.threads may
 * change below that bound. */
static void use_loops(struct node *n, int wanted) {
    struct network *net = n->network;
    int most = net->nets_n - (net->accept_net != net->nets[0]), used = wanted < most ? wanted : most;
    if (atomic_exchange(&net->nets_used, used) == used) return;
    LOG_INFO("server", "num.network.threads=%d: %d network loops take connections", wanted, used);
    for (int i = used; i < net->nets_n; i++)
        if (net->nets[i] != net->accept_net) net_retire(net->nets[i]);
}

void node_reconfigure(struct node *n) {
    struct config *config = node_config(n);
    use_loops(n, loops_wanted(config));
    if (n->network->acceptors) acceptors_reconfigure(n->network->acceptors);
    if (n->coordinators) coordinators_reconfigure(n->coordinators);
    if (n->partitions->replicas) node_replicas_reconfigure(n, config);
    if (n->control->life) broker_life_directories(n->control->life);
    config_unref(config);
}

/* Testcontainers and scripts wait for the last two lines, which are Apache Kafka's (BrokerLifecycleManager,
 * KafkaRaftServer). */
static void say_serves(const struct node *n) {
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

/* Other selectors are classes that only a JVM has. */
static bool is_rack_aware(const struct config *c) {
    if (config_is_null(c, CFG_REPLICA_SELECTOR_CLASS)) return false;
    const char *name = config_string(c, CFG_REPLICA_SELECTOR_CLASS);
    if (!strcmp(name, "org.apache.kafka.common.replica.RackAwareReplicaSelector")) return true;
    if (*name)
        LOG_WARN("server", "replica.selector.class=%s is not known: consumers read from leaders", name);
    return false;
}

static bool listens_for_controllers(const struct config *c) {
    const struct listeners *l = config_listeners(c);
    for (int32_t i = 0; i < l->n; i++)
        if (l->items[i].controller) return true;
    return false;
}

static void make_nets(struct node *n) {
    struct network *net = n->network;
    bool has_controller_loop = listens_for_controllers(n->config);
    net->relays = relay_watch_create();
    net->nets_used = loops_wanted(n->config);
    net->nets_n = (net->nets_used > machine_cores() ? net->nets_used : machine_cores()) + has_controller_loop;
    net->nets = xcalloc((size_t)net->nets_n, sizeof(struct net *));
    for (int i = 0; i < net->nets_n; i++) net->nets[i] = net_create(n, i);
    net->accept_net = net->nets[has_controller_loop ? net->nets_n - 1 : 0];
}

static void make_parts(struct node *n) {
    const struct config *c = n->config;
    n->id = config_node(c)->id;
    n->is_broker = config_node(c)->broker;
    n->is_controller = config_node(c)->controller;
    n->broker_epoch = -1;
    n->controller_id = -1;
    n->network->max_request_bytes = (int32_t)config_int(c, CFG_SOCKET_REQUEST_MAX_BYTES);
    n->partitions->fetch_max_bytes = (int32_t)config_int(c, CFG_FETCH_MAX_BYTES);
    n->network->connections_max_idle_ms = config_int(c, CFG_CONNECTIONS_MAX_IDLE_MS);
    n->partitions->rack_aware = is_rack_aware(c);
    request_memory_init(&n->network->request_memory, config_int(c, CFG_QUEUED_MAX_REQUEST_BYTES),
                        machine_memory());
    n->workers = workers_create(WORKERS);
    n->network->readers = workers_create(READERS);
    n->network->handshake_workers = workers_create_quiet(machine_cores());
    n->network->hosts = hosts_create(n->seed + 6);
    int slots = (int)config_int(c, CFG_MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS);
    n->network->arrivals = arrivals_create(n);
    n->event_log = event_log_create(n->seed + 7);
    n->client_metrics = client_metrics_create(n->seed + 3);
    n->partitions->fetch_sessions = fetch_sessions_create(slots, SESSION_ITEMS, SESSION_EVICTION_MS, n->seed);
    n->partitions->follower_sessions = follower_sessions_create(n, SESSION_ITEMS, n->seed + 5);
    n->shares = shares_create(n);
    n->validator = validator_create(n);
    n->control = control_create(n);
    n->partitions->repairer = repairer_create(n);
    n->producer_ids = producer_ids_create(n);
    n->topic_errors = topic_errors_create(n->seed + 4);
    make_nets(n);
    throttle_init(n);
}

/* In a log that was opened before there were replicas. */
static bool has_found_damage(const struct node *n) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (logdir_damage_found(n->dirs->logdirs[i])) return true;
    return false;
}

/* What works on replicas, by itself and for clients. */
static void open_services(struct node *n) {
    client_metrics_configure(n->client_metrics, n->image);
    n->partitions->key_indexer = key_indexer_create(n);
    n->partitions->housekeeping = housekeeping_start(n);
    n->partitions->cleaners = cleaners_start(n);
    n->coordinators = coordinators_start(n, n->image);
    n->partitions->open = true;
    if (has_found_damage(n)) repairer_wake(n->partitions->repairer);
}

void node_open_broker(struct node *n) {
    node_replicas_open(n);
    open_services(n);
    broker_life_ready(n->control->life);
}

void node_serve_broker(struct node *n) {
    acceptors_start(n->network->acceptors, API_BROKER);
    say_serves(n);
}

static int open_all(struct node *n, struct strbuf *error) {
    const struct config_node *c = config_node(n->config);
    int err = config_check_served(n->config, error);
    if (!err && !access_create(n, error)) err = OE_INVALID;
    if (!err && !(n->recorder = recorder_create(n, error))) err = OE_INVALID;
    if (!err) err = open_clients(n, error);
    if (!err) err = open_listeners(n, error);
    if (err) return err;
    struct directories dirs;
    err = node_dirs_open(n, &dirs, error);
    if (!err) err = open_metadata(n, c, &dirs, error);
    directories_free(&dirs);
    if (err || !n->is_broker) return err;
    char *why = NULL;
    bool here = n->control->active; /* an only voter */
    if (here) node_replicas_open(n);
    n->control->life = broker_life_create(n);
    err = broker_life_begin(n->control->life, &why);
    if (err) strbuf_addf(error, "%s", why ? why : oerr_text(err));
    free(why);
    if (err || !here) return err;
    open_services(n);
    broker_life_ready(n->control->life);
    return 0;
}

/* After a crash its logs are read before the directory is marked clean. Whether a gap in a log is a loss, or
 * was left by compaction, depends on the topic's configuration. A node that does not know its topics yet
 * leaves the directory as after a kill. */
bool node_may_close(const struct node *n, const struct logdir *d) {
    return !logdir_is_offline(d) && (logdir_was_clean(d) || !n->is_broker || n->partitions->replicas);
}

/* stopped: the node ran, its directories are marked clean; else they stay as they were found, and there is no
 * guard. */
static void free_parts(struct node *n, bool stopped, struct stop_guard *g) {
    if (n->network->handshake_workers) workers_destroy(n->network->handshake_workers);
    if (n->network->readers) workers_destroy(n->network->readers);
    if (n->workers) workers_destroy(n->workers);
    recorder_free(n->recorder);
    validator_destroy(n->validator);
    if (n->network->acceptors) acceptors_destroy(n->network->acceptors);
    hosts_free(n->network->hosts);
    mover_destroy(n->partitions->mover);
    follower_sessions_destroy(n->partitions->follower_sessions);
    if (n->partitions->replicas) replicas_settle(n->partitions->replicas);
    if (n->partitions->housekeeping) housekeeping_destroy(n->partitions->housekeeping);
    key_indexer_destroy(n->partitions->key_indexer);
    scrubber_destroy(n->partitions->scrubber);
    repairer_stop(n->partitions->repairer); /* logs that are opened to be closed may still find damage */
    for (int i = 0; i < n->network->nets_n; i++) net_destroy(n->network->nets[i]);
    relay_watch_destroy(n->network->relays);
    free(n->network->nets);
    access_free(n->access);
    shares_destroy(n->shares);
    stop_guard_take(g, STOP_METADATA);
    if (n->control) control_destroy(n->control);
    n->control = NULL; /* directories that fail as they close ask for it */
    stop_guard_done(g, STOP_METADATA);
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        stop_guard_take(g, STOP_DIRECTORY_0 + i);
        if (stopped && node_may_close(n, n->dirs->logdirs[i]))
            logdir_close(n->dirs->logdirs[i], clock_wall_ms());
        else
            logdir_abandon(n->dirs->logdirs[i]);
        stop_guard_done(g, STOP_DIRECTORY_0 + i);
    }
    stop_guard_end(g);
    repairer_destroy(n->partitions->repairer);
    open_files_free(n->dirs->open_files);
    if (n->partitions->replicas)
        replicas_destroy(n->partitions->replicas); /* and with it what the logs' configurations were in */
    if (n->producer_ids) producer_ids_destroy(n->producer_ids);
    if (n->partitions->fetch_sessions) fetch_sessions_destroy(n->partitions->fetch_sessions);
    client_metrics_destroy(n->client_metrics);
    arrivals_free(n->network->arrivals);
    event_log_free(n->event_log);
    topic_errors_free(n->topic_errors);
    for (int i = 0; i < n->endpoints_n; i++) free((char *)(uintptr_t)n->endpoints[i].host);
    free(n->endpoints);
    assignments_destroy(n->partitions->assignments);
    free(n->dirs->logdirs);
    free(n->dirs->directory_ids);
    free(n->dirs->watch);
    format_free(n->format);
    free(n->dirs->default_settings);
    quotas_free(&n->network->quotas);
    stores_watch_free(n->network->stores);
    client_security_free(n->network->to_brokers);
    client_security_free(n->network->to_controllers);
    image_unref(n->network->founders);
    free(n->network);
    free(n->dirs);
    free(n->partitions);
    image_unref(n->image);
    config_cell_free(&n->current);
    config_unref(n->config);
    mutex_destroy(&n->image_lock);
    free(n);
}

struct node *node_start(struct config *config, struct strbuf *error) {
    struct node *n = xcalloc(1, sizeof *n);
    n->network = xcalloc(1, sizeof *n->network);
    n->dirs = xcalloc(1, sizeof *n->dirs);
    n->partitions = xcalloc(1, sizeof *n->partitions);
    descriptors_raise();
    handlers_init(config_bool(config, CFG_UNSTABLE_API_VERSIONS_ENABLE));
    mutex_init(&n->image_lock);
    n->config = config;
    config_cell_init(&n->current, config_ref(config));
    n->seed = clock_entropy();
    make_parts(n);
    if (open_all(n, error)) {
        free_parts(n, false, NULL);
        return NULL;
    }
    acceptors_start(n->network->acceptors, API_CONTROLLER);
    node_dirs_watch(n);
    n->partitions->scrubber = scrubber_start(n);
    n->network->stores = stores_watch_start(n);
    control_start(n->control);
    for (int i = 0; i < n->network->nets_n; i++) net_start(n->network->nets[i]);
    relay_watch_start(n->network->relays);
    recorder_begin(n->recorder);
    if (!n->is_broker) say_serves(n);
    return n;
}

/* The threads have ended, but some of their letters are not read yet. Reading one may send another, so all
 * parts stay until there are no letters left. */
static void settle(struct node *n) {
    for (bool more = true; more;) {
        more = n->coordinators && coordinators_settle(n->coordinators);
        more |= validator_settle(n->validator);
        for (int i = 0; i < n->network->nets_n; i++) more |= net_settle(n->network->nets[i]);
        more |= loop_deliver(n->control->loop);
    }
}

/* Its clients are told the new leaders before their connections end (server/partitions/redirect). */
static void let_clients_go(struct node *n) {
    int64_t ms =
        n->partitions->replicas ? replicas_news_until_ms(n->partitions->replicas) - clock_mono_ms() : -1;
    if (ms >= 0) clock_sleep_ms((int)ms + 5); /* the answers leave */
}

void node_stop(struct node *n) {
    control_leave(n->control);
    struct stop_guard *g = stop_guard_begin(n);
    let_clients_go(n);
    shares_stop(n->shares);
    if (n->partitions->replicas) replicas_quiet(n->partitions->replicas);
    if (n->coordinators) coordinators_quiet(n->coordinators);
    for (int i = 0; i < n->network->nets_n; i++) net_stop(n->network->nets[i]);
    for (int i = 0; i < n->network->nets_n; i++) net_join(n->network->nets[i]);
    validator_stop(n->validator);
    relay_watch_stop(n->network->relays);
    acceptors_close(n->network->acceptors);
    stop_guard_take(g, STOP_CONTROL);
    control_stop(n->control);
    stop_guard_done(g, STOP_CONTROL);
    node_dirs_unwatch(n);
    scrubber_stop(n->partitions->scrubber);
    repairer_stop(n->partitions->repairer);
    stores_watch_stop(n->network->stores);
    if (n->partitions->replicas) replicas_stop(n->partitions->replicas);
    if (n->partitions->mover) mover_stop(n->partitions->mover);
    if (n->partitions->housekeeping) housekeeping_stop(n->partitions->housekeeping);
    cleaners_stop(n->partitions->cleaners);
    key_indexer_stop(n->partitions->key_indexer);
    recorder_stop(n->recorder);
    if (n->coordinators) coordinators_end(n->coordinators);
    shares_settle(n->shares);
    settle(n);
    workers_destroy(n->network->handshake_workers);
    workers_destroy(n->network->readers);
    workers_destroy(n->workers);
    n->network->handshake_workers = n->network->readers = n->workers = NULL;
    settle(n);
    if (n->coordinators) coordinators_destroy(n->coordinators);
    n->coordinators = NULL;
    free_parts(n, true, g);
}
