/* Damages replicas: flips bits, zeroes blocks, and lets background writes fail, in running nodes and in those
 * that were killed or stopped. The promise: a record is lost only if every copy of it was damaged. Only
 * committed batches are damaged, and each on one node at most, so every other promise (client_history.h,
 * watch.h) must still hold. And:
 *
 *  D1. A node sends no damaged batch that was damaged before its process started.
 *  D2. When the faults have ended, a pass of the scrubber leaves no damage.
 *  D3. Every repair ends: a node does not find the same damage again and again.
 *
 * A running node trusts what it has written or verified. So only the records of a batch are damaged there,
 * which any reader notices by the checksum; otherwise any byte is. */
#ifndef OTTLA_SIM_DAMAGE_H
#define OTTLA_SIM_DAMAGE_H

#include <stdbool.h>
#include <stdint.h>

struct cluster;
struct member;
struct random;

enum { DAMAGE_SPOTS = 64 };

struct damage_spot {
    const struct member *at;
    int topic; /* in watch_topics; WATCH_TOPICS: the metadata log; -1: any file may be damaged */
    int32_t partition;
    int64_t from, to; /* offsets */
    bool running;     /* the damage was done under a running process */
    bool looks_torn;  /* zeros, or the last batch: after a power cut, it is taken for an unfinished write */
    bool repaired;    /* a pass of the scrubber has ended since, and left nothing to repair */
    bool is_in_copy;  /* the last copy of the disk has it, and may be put back */
    bool is_in_pass;  /* the node had the log when the latest pass began */
    bool is_stray;    /* that pass has not seen the log. The node may take its folder back, with the damage */
};

struct damage {
    struct damage_spot spots[DAMAGE_SPOTS];
    int spots_n;
    int64_t found; /* how often a client got a damaged batch */
};

/* Each damages one of the member's logs; false: there was nothing that may be damaged. The caller knows that
 * no other node is about to lose the records. */
bool damage_bytes(struct member *m, struct random *r);
bool damage_writeback(struct member *m, struct random *r);

/* The member's disk has been copied; some or all of that copy may have been put back. */
void damage_note_copy(struct member *m);
void damage_note_going_back(struct member *m);
/* Some file of the member has been harmed (sim/harm.h). */
void damage_note_harm(struct member *m);

/* A client has got a batch of CLUSTER_TOPIC with a wrong checksum from this member. False: that breaks D1. */
bool damage_found(struct cluster *c, const struct member *m, int32_t partition);
/* May this replica be damaged now? topic -1: any of the member's. */
bool damage_remains(const struct member *m, int topic, int32_t partition);
/* Would the member cut off whole batches, or the damaged one, if it lost power now? */
bool damage_looks_torn(const struct member *m);
/* The first offset of the newest damage in a partition of CLUSTER_TOPIC; -1: there is none. */
int64_t damage_offset(const struct cluster *c, int32_t partition);
/* On the member's own host, from time to time: runs the pass that member.scrubs asks for, and notes its
 * result. *spots: 0 when the process starts. */
void damage_watch_scrub(struct member *m, int *spots);

#endif
