/* `--files`: one node of a cluster, the *victim*, has its files harmed (sim/harm.h), or is down until
 * tombstones and markers have expired. That happens in episodes, one after the other:
 *
 *   1. The victim runs on, or it is stopped, is killed or loses power; alone, or with all others.
 *   2. One of its files or folders is harmed, or a few. The nodes start in any order.
 *   3. Sometimes a second fault comes while it heals.
 *   4. The clients work for a while, and the operator makes the victim lead. Then it is scrubbed.
 *
 * No other node loses anything, so every promise of client_history.h, watch.h and damage.h holds throughout.
 * And:
 *
 *  F1. The victim heals unaided: it is in sync, votes, and has no damage. It may end by itself when its files
 *      are harmed while it runs, but starts again. It needs its operator only for a harmed meta.properties,
 *      and if nothing tells its metadata directory from that of a new cluster.
 *  F2. A leader's log starts at or after every deletion that all replicas have acknowledged, and no later
 *      than was asked for. It ends at or after every acknowledged record. A deletion does not count if the
 *      checksums of a replica are harmed before its manifest has it.
 *  F3. A lookup by time has the same answer on all replicas.
 *  F4. Each replica in sync has the last committed value of each key of a compacted topic, no deleted key,
 *      and no aborted value. No transaction that has ended holds its last stable offset back.
 *  F5. If all nodes end at once, and one stays down, every partition has a leader within seconds. One that
 *      is gaining a replica may wait: that replica counts among the replicas of R-163, but has no records.
 *      So may one that was created or moved just before: its replicas have not noted yet that they flush. And
 *      so may one that is created afterwards: until the missing node is fenced, it can become the only member
 *      of a new ISR, as in Kafka. */
#ifndef OTTLA_SIM_EPISODES_H
#define OTTLA_SIM_EPISODES_H

#include <stdint.h>

struct trouble;

enum { EPISODES_DELETE_RETENTION_MS = 2000 };

/* Begins episodes until this time (clock_mono_ms), and lets the last one end. Call it in a task. */
void episodes_until(struct trouble *t, int64_t ms);

#endif
