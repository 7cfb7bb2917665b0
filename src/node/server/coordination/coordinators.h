/* The coordinators of this node: their threads, and the partitions of the internal topics as
 * coordinator/runtime/ sees them. There is one coordinator of each kind. Handlers ask them through
 * node/server/coordination/coord_call.h.
 *
 * The partitions of all three topics are divided among group.coordinator.threads threads. Each thread has its
 * own connections to other brokers, for the markers and questions that belong to its partitions. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_COORDINATORS_H
#define OTTLA_NODE_SERVER_COORDINATION_COORDINATORS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "node/coordinator/group/counters.h"

struct coord;
struct coord_measures_view;
struct coordinators;
struct share_inits;
struct image;
struct image_delta;
struct node;
struct peers;
struct replica;

/* The values are those of FindCoordinator's key types. */
enum coordinator_kind {
    COORDINATOR_GROUP = 0,
    COORDINATOR_TXN = 1,
    COORDINATOR_SHARE = 2,
    COORDINATORS,
};

/* Call when the replicas are open and the loops do not run yet. Sets n->coordinators, and starts the
 * threads and the loading of the partitions that this node leads. */
void coordinators_start(struct node *n, struct image *image);
/* Any thread. Waiting requests are answered (NOT_COORDINATOR), and nothing is served any more. Returns when
 * that is done. */
void coordinators_quiet(struct coordinators *c);
/* After coordinators_quiet, and after the network loops have ended: ends the threads. */
void coordinators_end(struct coordinators *c);
/* After coordinators_end: answers the questions that have arrived since. false: there were none. */
bool coordinators_settle(struct coordinators *c);
void coordinators_destroy(struct coordinators *c);
/* Control thread: the metadata has changed; the replicas have been updated already. */
void coordinators_apply(struct coordinators *c, const struct image_delta *delta);
/* Control thread: the node begins to lead a partition later than the metadata says, because its log had to be
 * recovered first. */
void coordinators_led_late(struct coordinators *c, const struct replica *p);
/* Any thread: the shards apply the settings that may change at run time from the configuration in force. */
void coordinators_reconfigure(struct coordinators *c);
/* Any thread that may block: the clock was moved (node/server/lifecycle/advance.h). Returns when sessions,
 * transactions and whatever else is over by now have ended. */
void coordinators_catch_up(struct coordinators *c);

/* Any thread. Is this node the cluster's only broker? Then it leads every partition that has a leader, and no
 * other broker has to be asked. */
bool coordinators_alone(const struct coordinators *c);
/* Any thread. These three run on the first thread. */
struct peers *coordinators_peers(const struct coordinators *c);
struct peers *coordinators_lag_peers(const struct coordinators *c); /* for node/server/coordination/lags.h */
struct share_inits *coordinators_share_inits(const struct coordinators *c);
/* Any thread. coord_partition_of() of the first returns which partition a key belongs to. */
struct coord *coordinators_get(const struct coordinators *c, enum coordinator_kind kind);
struct kstr coordinators_topic(const struct coordinators *c, enum coordinator_kind kind);
/* Any thread, for /metrics. views: one for each kind. False: nothing is measured. */
bool coordinators_add_measures(const struct coordinators *c, struct coord_measures_view *views);
int64_t coordinators_group_count(const struct coordinators *c, enum group_count which);
/* How long the threads have worked, on average. */
int64_t coordinators_cpu_ns(const struct coordinators *c);

#endif
