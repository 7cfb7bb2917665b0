/* Three to five nodes of a quorum in one thread. The network delays, loses, repeats and reorders messages,
 * and is sometimes partitioned. Power cuts happen between any two actions, and take what was not flushed.
 * One node at a time loses part of its log, or its vote. Clocks run fast or slow, or stand still. Clients
 * append records, and change the voters. All of it follows from the seed. check.h has the rules that must
 * never be broken. */
#ifndef OTTLA_TESTS_SIM_RAFT_WORLD_H
#define OTTLA_TESTS_SIM_RAFT_WORLD_H

#include "base/random.h"
#include "host.h"

enum { WORLD_NODES = 5 };

struct world_options {
    uint64_t seed;
    int32_t nodes, voters; /* the first `voters` nodes vote at first */
    bool dynamic;          /* kraft.version 1: the set of voters changes */
    bool rivals; /* no pre-votes, slow messages, and power cuts after votes: there are many candidates */
    enum bug bug;
    int64_t chaos_ms, heal_ms;
    bool verbose; /* prints to stdout */
};

struct world_result {
    bool found; /* a rule was broken: */
    char why[256];
    int64_t at_ms;
    int32_t elections, crashes, truncations, installs, changes, upgrades, disks, damages;
    int64_t committed;
};

/* Chooses the options for a seed: nodes, voters, static or dynamic. */
struct world_options world_options_of(uint64_t seed);
void world_run(const struct world_options *o, struct world_result *result);

#endif
