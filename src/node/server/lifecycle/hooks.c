/* Passes each event on to the parts that it concerns, as far as they exist by then. */
#include "node/server/lifecycle/hooks.h"

#include "node/server/control/suspects.h"
#include "node/server/coordination/absentees.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/lifecycle/broker.h"
#include "node/server/lifecycle/publish.h"
#include "node/server/network/connection.h"
#include "node/server/observe/telemetry/client_metrics.h"
#include "node/server/partitions/fetch/fetch_session.h"
#include "node/server/partitions/fetch/fetch_watch.h"
#include "node/server/partitions/fetch/follower_session.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/mover.h"
#include "node/server/partitions/partitions.h"
#include "node/server/repair/repairer.h"
#include "node/server/share_fetch/shares.h"

static void on_connection_ended(struct node *n, const struct connection *c) {
    if (!uuid_is_zero(&c->client_instance)) client_metrics_left(n->client_metrics, &c->client_instance);
    fetch_watch_drop(c->fetch_watch);
    fetch_session_unref(c->fetch_session);
    follower_session_unref(c->follower_session);
    if (c->share) shares_disconnected(n->shares, c->share);
    if (c->broker_epoch >= 0) suspect_broker(n, c->broker, c->broker_epoch);
}

static void on_flush_due(struct node *n, int64_t at) {
    if (n->partitions->housekeeping) housekeeping_due(n->partitions->housekeeping, at);
}

static void on_led_late(struct node *n, const struct replica *p) {
    if (n->coordinators) coordinators_led_late(n->coordinators, p);
}

static void on_log_damaged(struct node *n) {
    if (n->partitions->repairer) repairer_wake(n->partitions->repairer);
}

static void on_directories_changed(struct node *n) {
    if (n->partitions->mover) mover_look(n->partitions->mover);
}

const struct node_hooks lifecycle_hooks = {
    .metadata_changed = node_publish,
    .config_changed = node_reconfigure,
    .broker_caught_up = node_open_broker,
    .broker_unfenced = node_serve_broker,
    .directories_changed = on_directories_changed,
    .led_late = on_led_late,
    .connection_ended = on_connection_ended,
    .client_is_absent = absentees_ask,
    .flush_due = on_flush_due,
    .log_damaged = on_log_damaged,
};
