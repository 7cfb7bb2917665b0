/* Turns the configuration into the options of node/cluster/log. */
#include "node/server/lifecycle/metadata_log.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "node/cluster/log/directories.h"
#include "node/cluster/log/node.h"
#include "node/server/control/control.h"
#include "node/server/control/dynamic_config.h"
#include "node/server/control/node_dirs.h"
#include "node/server/network/accept/acceptors.h"
#include "node/server/network/security/access.h"
#include "node/server/network/throttle.h"
#include "node/server/node.h"

static void set_quorum_options(struct node *n, const struct config_node *c, struct kraft_options *o) {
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

static void set_log_options(const struct node *n, struct kraft_options *o) {
    o->snapshot_bytes = config_int(n->config, CFG_METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS);
    o->snapshot_bytes_grow = !config_raw(n->config, "metadata.log.max.record.bytes.between.snapshots");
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

int node_open_metadata_log(struct node *n, const struct directories *dirs, struct strbuf *error) {
    const struct config_node *c = config_node(n->config);
    struct raft_peer *peers = bootstrap_servers(c);

    struct kraft_options o;
    kraft_options_init(&o);
    o.dir = dirs->all[dirs->metadata].path;
    o.directory_id = dirs->all[dirs->metadata].identity.directory_id;
    o.logdir = dirs->metadata < n->dirs->logdirs_n ? n->dirs->logdirs[dirs->metadata] : NULL;
    o.cluster_id = n->cluster_id;
    o.has_partitions = directories_have_partitions(dirs);
    o.fs = fs_real();
    o.bootstrap = peers;
    o.bootstrap_n = c->bootstrap_n;
    set_quorum_options(n, c, &o);
    set_log_options(n, &o);
    set_endpoints(n, &o);

    char *why = NULL;
    int err = control_open(n->control, &o, &why);
    if (err) {
        strbuf_addf(error, "the metadata log cannot be opened: %s", why ? why : oerr_text(err));
    } else {
        dynamic_config_load(n, n->image);
        throttle_load(n, n->image);
        if (n->access) access_follow(n->access, n->image);
        acceptors_limit_addresses(n->network->acceptors, n->image);
    }

    free(why);
    free(peers);
    return err;
}
