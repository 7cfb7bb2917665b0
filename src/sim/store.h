/* The object store of a tiered cluster: a folder on a disk that all its nodes share. They reach it through a
 * file system that causes the store's faults, and notes each object that appears or disappears. So the checks
 * (sim/tiered_cluster.h) know at any moment what the store has, without asking a node. */
#ifndef OTTLA_SIM_STORE_H
#define OTTLA_SIM_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"

#define STORE_FOLDER "/store"

struct cluster;
struct random;
struct sim_store;

/* One attempt to copy a segment. */
struct stored_segment {
    char *key; /* the path of its objects, without their suffix */
    int topic; /* in watch_topics; -1: another one */
    int32_t partition;
    int64_t from, to; /* offsets; known once it has been whole */
    unsigned objects; /* those that are there now: a bit for each enum remote_object */
    bool whole;       /* all are there, with the right sizes, and every batch is the committed one */
    bool deleted;     /* a node has begun to delete it */
    bool late;        /* an object has arrived after that */
};

struct stored_segments {
    VEC_OF(struct stored_segment);
};

/* Call this once all members have their hosts. */
struct sim_store *sim_store_create(struct cluster *c);
void sim_store_destroy(struct sim_store *s);

/* All that the store has ever had. Valid until the task waits. */
const struct stored_segments *sim_store_segments(const struct sim_store *s);
/* The first offset from `from` on that no whole segment has. */
int64_t sim_store_reach(const struct sim_store *s, int topic, int32_t partition, int64_t from);

/* For some seconds, and for one node or for all, the store is slow, hangs, is not mounted, is full, refuses,
 * loses answers, or returns a damaged batch. Call it in the trouble task. */
void sim_store_cause_fault(struct sim_store *s, struct random *r);
/* Every call hangs until sim_store_heal. */
void sim_store_hang(struct sim_store *s);
/* Every call fails until then, in one of the two ways. */
void sim_store_fail(struct sim_store *s);
/* Ends the faults whose time is over; with `all`, every fault. */
void sim_store_heal(struct sim_store *s, bool all);

#endif
