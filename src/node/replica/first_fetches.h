/* The lowest offset that each consumer has asked a new partition for. It shows the records that one has
 * jumped over, as with auto.offset.reset=latest.
 *
 * That needs every fetch since the partition was empty. So only its first leader keeps this, only in memory,
 * and only for the first few consumers. Times are those of offset_times_now. With the log's lock held. */
#ifndef OTTLA_NODE_REPLICA_FIRST_FETCHES_H
#define OTTLA_NODE_REPLICA_FIRST_FETCHES_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

struct first_fetch {
    uint32_t key; /* from progress_client_key */
    int64_t offset, fetched_ms;
};

/* The replica frees its `first_fetches` with free(). */
void first_fetches_note(struct replica *replica, uint32_t key, int64_t offset, int64_t now_ms);

/* NULL: that consumer is not known. *is_lowest: no other one has asked for a lower offset. */
const struct first_fetch *first_fetches_find(const struct replica *replica, uint32_t key, bool *is_lowest);

#endif
