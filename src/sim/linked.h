/* Two clusters with a link (`ottla sim --links`). The clients work on one, and the other mirrors it. A
 * director (sim/director.c) pauses and resumes the link, makes the source lose its tail, and swaps the roles
 * by promote, failover and reverse. Then the clients move, with all that they know: the first cluster's
 * history is that of both. The promises of sim/client_history.h and sim/watch.h must hold throughout, except
 * for records that a verb or a lost tail may take. And:
 *
 *  L1. A mirror has the batches of its source, byte for byte, and starts no later. By C3 that is true of all
 *      its replicas. Without faults it catches up.
 *  L2. A promotion keeps the records, transactions and commits that were acknowledged before its call. A
 *      running link's `reverse` keeps all acknowledged records and transactions; a failover what the mirror
 *      had committed.
 *  L3. The mirror then continues in a new era. No commit that was copied lies beyond its end, then or before.
 *  L4. A mirror that has records which its source has lost stops, keeps them, and appends nothing behind
 *      them. No other mirror stops.
 *  L5. Without faults, each verb succeeds.
 *  L6. Every replica of a compacted topic has the last record of each key, also after a rewind.
 *  L7. After a rewind, no commit lies beyond the cut. */
#ifndef OTTLA_SIM_LINKED_H
#define OTTLA_SIM_LINKED_H

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"
#include "kafka/link/state.h"
#include "sim/table.h"
#include "sim/watch.h"

#define LINKED_LOCAL_GROUP "local" /* the only one that is not copied */

struct cluster;
struct sim_host;

/* Numbers of the transactors that a move may have lost. */
struct lost_numbers {
    int32_t from, to;
};

/* By client topic and partition. */
struct linked_offsets {
    int64_t at[WATCH_CLIENT_TOPICS][HISTORY_PARTITIONS];
};

/* A transaction whose commit was acknowledged. */
struct linked_transaction {
    int32_t count; /* its number + 1; 0: there is none */
    int64_t producer, offsets[HISTORY_PARTITIONS];
};

struct linked {
    struct cluster *home;             /* has the history */
    struct cluster *active, *standby; /* where the clients work, and the other one */

    /* A move: the clients come to rest (sim_client_rest), and continue at `active`. */
    bool held;
    int busy; /* clients that do not rest */
    int moves;
    /* about the last move */
    struct linked_offsets cuts; /* what the clients knew of offsets from here on is void */
    bool new_era;
    int32_t count_from; /* the transactors' next number */
    VEC(struct lost_numbers) lost;

    struct linked_transaction last_transaction; /* since the last move */
    struct sim_table table;

    /* Faults that the director asks for. Who causes one takes the request back. */
    bool wants_blackout;        /* the whole active cluster loses power */
    bool wants_lag;             /* one leader of a mirror cannot reach the source for a while */
    bool wants_late_marker;     /* the next transaction's marker is held up, by parting two brokers */
    struct sim_host *parted[2]; /* these; NULL: none */
    bool wants_held_markers;    /* from the next commit on, no marker gets from one broker to another */
    int64_t markers_held_until; /* monotonic; 0: they are not held */
    bool healed;                /* the network is healed for good: nothing is parted or held any more */

    bool trouble_over, directed; /* the director has ended, with a link that runs */
    int promotions, failovers, reversals, lost_tails, stops; /* counters */
};

/* L1 for the offsets below these; NULL: for all. */
void linked_compare(const struct linked *l, const struct linked_offsets *below);
/* L4: once the source has written new records from these offsets on, the mirror has either those or its old
 * ones. True: it has the new ones in every partition. */
bool linked_compare_tails(const struct linked *l, const struct linked_offsets *from);
/* L1 when the clients have finished. Blocks. */
void linked_await_mirrors(const struct linked *l);
/* A transactor is about to commit. */
void linked_before_commit(struct linked *l);
/* A transactor has heard this very moment that its transaction is committed. `coordinator` and `leader` (of
 * one of its partitions) are indexes of members. */
void linked_note_commit(struct linked *l, const struct linked_transaction *t, int coordinator, int leader);
/* Lets the parted brokers reach each other again. */
void linked_rejoin(struct linked *l);
/* How many of the clients' topics are in this state, by the cluster's newest metadata. */
int linked_count_mirrors(struct cluster *c, enum mirror_state state);
/* The first number from this one on that no move may have lost. */
int32_t linked_next_kept(const struct linked *l, int32_t number);

#endif
