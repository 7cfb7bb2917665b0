/* Connects the folders of server/ with those above them. It belongs to the top of server/, so it may include
 * all of them; above.h, which the lower folders call, includes none. */
#include "node/server/above.h"

#include "node/server/control/suspects.h"
#include "node/server/coordination/absentees.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/connection.h"
#include "node/server/node.h"
#include "node/server/observe/telemetry/client_metrics.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/mover.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/repairer.h"
#include "node/server/share_fetch/shares.h"

void above_connection_ended(struct node *n, const struct connection *c) {
    if (!uuid_is_zero(&c->client_instance)) client_metrics_left(n->client_metrics, &c->client_instance);
    if (c->share) shares_disconnected(n->shares, c->share);
    if (c->broker_epoch >= 0) suspect_broker(n, c->broker, c->broker_epoch);
}

void above_client_is_absent(struct node *n, const struct absentee *a) { absentees_ask(n, a); }

void above_flush_due(struct node *n, int64_t at) {
    if (n->partitions->housekeeping) housekeeping_due(n->partitions->housekeeping, at);
}

void above_led_late(struct node *n, const struct replica *p) {
    if (n->coordinators) coordinators_led_late(n->coordinators, p);
}

void above_log_damaged(struct node *n) {
    if (n->partitions->repairer) repairer_wake(n->partitions->repairer);
}

void above_directories_changed(struct node *n) {
    if (n->partitions->mover) mover_look(n->partitions->mover);
}
