/* Two clusters with a link (`ottla sim --links`). The clients work on one, and the other mirrors it. A
 * director (sim/director.c) pauses and resumes the link, makes the source lose its tail, and swaps the roles
 * by promote, failover and reverse. Then the clients move, with all that they know: the first cluster's
 * history is that of both. The promises of sim/history.h and sim/watch.h must hold throughout, except for
 * records that a verb or a lost tail may take. And:
 *
 *  L1. A mirror has the batches of its source, byte for byte, and starts no later. By C3 that is true of all
 *      its replicas. Without faults it catches up.
 *  L2. A promotion keeps the records, transactions and commits that were acknowledged before its call. A
 *      running link's `reverse` keeps all acknowledged records and transactions; a failover what the mirror
 *      had committed.
 *  L3. The mirror then goes on in a new era, and no commit lies beyond its end.
 *  L4. A mirror that has records which its source has lost stops, keeps them, and appends nothing behind
 *      them. No other mirror stops.
 *  L5. Without faults, each verb succeeds. */
#ifndef OTTLA_SIM_LINKED_H
#define OTTLA_SIM_LINKED_H

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"
#include "sim/watch.h"

struct cluster;

/* Numbers of the transactors that a move may have lost. */
struct lost_numbers {
    int32_t from, to;
};

/* By client topic and partition. */
struct linked_offsets {
    int64_t at[WATCH_CLIENT_TOPICS][HISTORY_PARTITIONS];
};

struct linked {
    struct cluster *home;             /* has the history */
    struct cluster *active, *standby; /* where the clients work, and the other one */

    /* A move: the clients come to rest (sim_client_rest), and go on at `active`. */
    bool held;
    int busy; /* clients that do not rest */
    int moves;
    /* of the last one */
    struct linked_offsets cuts; /* what the clients knew of offsets from here on is void */
    bool new_era;
    int32_t count_from; /* the transactors' next number */
    VEC(struct lost_numbers) lost;

    bool wants_blackout;         /* asks the trouble task to cut the power of the whole active cluster */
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
/* The first number from this one on that no move may have lost. */
int32_t linked_next_kept(const struct linked *l, int32_t number);

#endif
