/* A cluster with tiered storage (`ottla sim --tiering`). The clients' topics keep only their last moments on
 * the nodes' disks, so most reads, and new replicas, need the store (sim/store.h). All promises of
 * sim/client_history.h and sim/watch.h must still hold. And:
 *
 *  T1. What a replica has deleted from its disk is complete in the store, unless a client has deleted it.
 *  T2. A log starts no later than clients have asked, and than its retention allows.
 *  T3. A store that fails never looks like missing data. A fetch gets the record or an error, but is not out
 *      of range and skips nothing; a search for a time finds the first such record, or fails.
 *  T4. A store that hangs holds up no producer, and no reader of local records.
 *  T5. When the faults have ended, every log can be read from its start, the disks give up what is due,
 *      retention applies, and the store keeps nothing of deleted records, deleted topics and failed
 *      copies. */
#ifndef OTTLA_SIM_TIERED_CLUSTER_H
#define OTTLA_SIM_TIERED_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

#include "sim/watch.h"

struct cluster;
struct member;

/* A replica of a client's topic, as its node's running process had it at the last check. */
struct tiered_replica {
    bool seen;
    int64_t start, local_start;
    int64_t
        due_to; /* the end of its first segment, if that is closed and beyond local.retention.bytes; or -1 */
};

struct tiered_cluster {
    struct sim_store *store; /* NULL: the cluster has no tiered storage */
    struct tiered_replica replicas[WATCH_NODES][WATCH_CLIENT_TOPICS][HISTORY_PARTITIONS];
    /* Where the leader's active segment begins. A follower's closed one may reach into it, and must wait. */
    int64_t closed_to[WATCH_CLIENT_TOPICS][HISTORY_PARTITIONS];
    int64_t remote_reads; /* fetches that were served from the store */
};

/* Checks T1 and T2, on the member's own host. */
void tiered_cluster_look(struct member *m);
/* The member's process begins. */
void tiered_cluster_forget(struct member *m);
/* Had the member deleted this offset of CLUSTER_TOPIC from its disk at the last check? */
bool tiered_cluster_is_remote(const struct member *m, int32_t partition, int64_t offset);

/* Each blocks, and needs a cluster that is in sync and has no faults. T4, while the clients still work: */
void tiered_cluster_check_hanging_store(struct cluster *c);
/* T5, when they have finished. */
void tiered_cluster_check_tidy(struct cluster *c);

#endif
