/* Repairs the damaged ranges of one replica from the others. On a worker: it blocks. */
#ifndef OTTLA_NODE_SERVER_REPAIR_REPLICA_REPAIR_H
#define OTTLA_NODE_SERVER_REPAIR_REPLICA_REPAIR_H

#include <stdbool.h>
#include <stdint.h>

struct copies;
struct image;
struct replica;

struct repair_round {
    int32_t node_id;
    const struct image *image;
    struct copies *copies;
    const _Atomic bool *stopping;       /* the node does: it ends soon then */
    const _Atomic bool *is_interrupted; /* the same, or new damage has been found */
    bool explains;                      /* log what a repair waits for */
};

/* Does what can be done now. Whether that was all, log_needs_repair says. */
void replica_repair(struct replica *p, const struct repair_round *round);

#endif
