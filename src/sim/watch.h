/* What the nodes of a cluster must agree on. This is checked in each of them while they run:
 *  C1. The leader epoch of a partition has one leader, on all nodes and forever.
 *  C2. The metadata at an offset is the same on all nodes, and a node never goes back in it.
 *  C3. Below a high watermark the batches are the same on all nodes, and forever; in a
 *      compacted log, the records. A repair may leave a hole for records that the others have deleted.
 *  C4. Every running node that the newest metadata has in a partition's ISR has everything that was ever
 *      below a high watermark or given to a consumer, so every elected leader has it.
 *  C5. An epoch of the quorum has one leader, and each node has one vote in it, whatever it forgets; a node
 *      never goes back in its epochs.
 *  C6. A fenced broker leads nothing, and is in an ISR only as its last member.
 *
 * A check is a task on the node's own host, and takes locks as the node does. If the node is killed during a
 * check, no half-finished state remains here. */
#ifndef OTTLA_SIM_WATCH_H
#define OTTLA_SIM_WATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/vec.h"
#include "sim/client_history.h"

struct cluster;
struct log;
struct member;

/* Indexes of watch_topics. Those of the clients come first, and the internal ones follow. */
enum { WATCH_RECORDS, WATCH_TRANSACTIONS, WATCH_TABLE, WATCH_CLIENT_TOPICS, WATCH_TOPICS = 6 };
enum { WATCH_NODES = 6 };

extern const char *const watch_topics[WATCH_TOPICS];
extern const bool watch_is_compacted[WATCH_TOPICS];

struct watch_hashes {
    VEC_OF(uint64_t);
};

struct watch_leader {
    int32_t epoch, leader;
};

struct watch_partition {
    struct watch_hashes batches; /* hashes of batches (or records) by first offset; 0: none, or unknown */
    int64_t end;                 /* the highest high watermark so far */
    int64_t read_end;            /* consumers have been given records up to here */
    int64_t deletable;           /* somebody has asked to delete the records below it */
    int64_t deleted;             /* and that was acknowledged */
    VEC(struct watch_leader) leaders; /* the leader of each epoch that was reported */
    int32_t era;                      /* the newest that a committed batch has (kafka/link/state.h) */
    int64_t era_start;                /* the first such batch */
    int64_t eras_end;                 /* those two cover the offsets below this one */
    uint64_t placement;               /* a hash of its replicas and their directories; 0: not seen yet */
    int64_t placed_ms;                /* when episodes.c first saw that, by its clock */
};

/* An epoch of the quorum, as reported by the nodes; 0: not reported. */
struct watch_epoch {
    int32_t leader, votes[WATCH_NODES]; /* node ids; votes are indexed by the voter's id - 1 */
};

struct watch {
    struct watch_partition partitions[WATCH_TOPICS][HISTORY_PARTITIONS];
    struct watch_hashes images; /* hashes by offset; 0: no node was seen at that offset */
    VEC(struct watch_epoch) epochs;
    int32_t epoch_of[WATCH_NODES]; /* the highest epoch of each node */
    int64_t newest;                /* offset of the newest metadata that any node has had */
    int64_t batches_n, images_n;   /* how many comparisons were made */
    bool suspended; /* the clients' topics may lose records now, so C3 and C4 do not hold for them */
    int beginnings; /* calls of watch_begin_anew */
};

/* How far a node's process has been checked; all zero when it starts. */
struct watch_place {
    int64_t image;                                      /* offset of its last checked image, + 1 */
    int64_t compared[WATCH_TOPICS][HISTORY_PARTITIONS]; /* compared up to this offset */
    int beginnings;
};

void watch_free(struct watch *w);
/* Notes the newest metadata that any node of the cluster has, including nodes that were killed. Call it
 * before a node's memory is lost. */
void watch_note(struct cluster *c);
/* Checks what is new on the node. A difference breaks a promise of the cluster. */
void watch_look(struct member *m, struct watch_place *at);
/* Returns the first offset from this one on that the log has on its disk. A batch may go to the store, and
 * leave every disk, between two looks. So this notes the eras of what it skips. With the log's lock held. */
int64_t watch_skip_remote(struct watch_partition *p, const struct log *log, int64_t from);
/* Checks C5. Call it often, because a node that has forgotten a vote may soon have the current epoch
 * again. */
void watch_quorum(struct member *m);
/* The node has lost all that it knew of the quorum. */
void watch_forget_voter(struct watch *w, int32_t id);
/* Ends a suspension, and forgets the batches of the clients' topics. All replicas are compared again. */
void watch_begin_anew(struct watch *w);
/* Was another batch committed at its offset? t: one of the clients' topics. */
bool watch_contradicts(const struct watch *w, int t, int32_t index, const uint8_t *batch, size_t size);
/* A client is about to delete the records of a partition of CLUSTER_TRANSACTIONS below this offset. */
void watch_deletion(struct watch *w, int32_t index, int64_t offset);
/* The same has been acknowledged. */
void watch_deleted(struct watch *w, int32_t index, int64_t offset);

#endif
