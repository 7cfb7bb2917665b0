/* See broker.h. */
#include "node/server/lifecycle/broker.h"

#include "base/assert.h"
#include "base/io/process/process.h"
#include "base/io/sim/sim_locks.h"
#include "base/log.h"
#include "node/replica/remote/reader.h"
#include "node/server/control/broker_life.h"
#include "node/server/control/control.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/lifecycle/listeners.h"
#include "node/server/links/copy/copier.h"
#include "node/server/links/links.h"
#include "node/server/network/accept/acceptors.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/observe/telemetry/client_metrics.h"
#include "node/server/partitions/cleaners.h"
#include "node/server/partitions/delay_reporter.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/key_indexer.h"
#include "node/server/partitions/node_replicas.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/reporter.h"
#include "node/server/repair/repairer.h"
#include "node/server/tiering/tiering.h"

static int await_controller(void *tiering, struct strbuf *problem) {
    return tiering_await_controller(tiering, problem);
}

void node_open_replicas(struct node *n) {
    struct remote_reader *remote = NULL;
    if (n->tiering)
        remote = remote_reader_create(tiering_store(n->tiering), tiering_segments(n->tiering),
                                      (struct metadata_wait){await_controller, n->tiering});
    node_replicas_open(n, remote);
}

void node_start_broker_parts(struct node *n) {
    ASSERT(n->partitions->replicas && !n->partitions->open);

    client_metrics_configure(n->client_metrics, n->image);
    n->partitions->key_indexer = key_indexer_create(n);
    n->partitions->housekeeping = housekeeping_start(n);
    n->partitions->cleaners = cleaners_start(n);
    n->partitions->reporter = reporter_create(n);
    n->partitions->delay_reporter = delay_reporter_create(n);
    coordinators_start(n, n->image);
    if (n->tiering) tiering_start(n->tiering, n->partitions->replicas);
    copier_load(n->copier, n->image);
    links_load(n->links, n->image);
    n->partitions->open = true;

    /* It has not heard of what was found in logs that were opened before there were replicas. */
    repairer_wake(n->partitions->repairer);
    broker_life_ready(n->control->life);
}

void node_open_broker(struct node *n) {
    struct strbuf error;
    strbuf_init(&error, 1024);
    if (tiering_check_topics(n, n->image, &error)) {
        LOG_AT(LOG_FATAL, "tiering", "%s", strbuf_str(&error));
        process_exit(1);
    }

    bool was_forbidden = sim_forbid_data_waits(false); /* this is part of the start */
    node_open_replicas(n);
    node_start_broker_parts(n);
    sim_forbid_data_waits(was_forbidden);
}

void node_serve_broker(struct node *n) {
    acceptors_start(n->network->acceptors, API_BROKER);
    node_announce_ready(n);
}
