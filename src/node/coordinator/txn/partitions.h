/* A set of topic partitions: those that belong to a transaction. Topics by name, partitions ascending. Owns
 * its memory. Private to txn/, except for reading. */
#ifndef OTTLA_NODE_COORDINATOR_TXN_PARTITIONS_H
#define OTTLA_NODE_COORDINATOR_TXN_PARTITIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/vec.h"

struct txn_topic {
    struct kstr name; /* owned */
    VEC(int32_t) partitions;
};

struct txn_partitions {
    VEC_OF(struct txn_topic);
};

void txn_partitions_free(struct txn_partitions *s); /* leaves an empty set */
struct txn_partitions txn_partitions_copy(const struct txn_partitions *s);
void txn_partitions_add(struct txn_partitions *s, struct kstr topic, int32_t partition);
bool txn_partitions_has(const struct txn_partitions *s, struct kstr topic, int32_t partition);
/* Is all of b in a? */
bool txn_partitions_include(const struct txn_partitions *a, const struct txn_partitions *b);
static inline bool txn_partitions_empty(const struct txn_partitions *s) { return s->n == 0; }
int32_t txn_partitions_count(const struct txn_partitions *s);

#endif
