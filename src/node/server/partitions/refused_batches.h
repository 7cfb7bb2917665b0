/* Keeps a new producer's batches in order when the first of them is refused.
 *
 * A log accepts any sequence number from a producer that it does not know, because it may have forgotten it.
 * But a producer sends up to five batches at once. If the first were refused and the second written, the
 * first could never follow, and a client may even take the second's success for that of both.
 *
 * So the node notes where a refused batch ends, and the batch that begins there is refused once, too. The
 * notes belong to the node, since a partition that it has not heard of yet is a common cause. Any thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_REFUSED_BATCHES_H
#define OTTLA_NODE_SERVER_PARTITIONS_REFUSED_BATCHES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct produce_request_partition_produce_data;
struct produce_request_topic_produce_data;
struct refused_batches;
struct replica;
struct request;

#define BEHIND_REFUSED_BATCH "the batch before this one was refused, and must be written first"

struct refused_batches *refused_batches_create(uint64_t seed);
void refused_batches_free(struct refused_batches *refused); /* NULL: nothing */

/* Notes a batch of the Produce request `r`, if it has a producer that will send it again after this error.
 * The bytes need not be a valid batch. The latest 65,536 notes are kept at least, which is far more than
 * arrive between two requests of a connection. */
void refused_batches_note(const struct request *r, const struct replica *replica, const uint8_t *batch,
                          size_t len, int16_t error);
/* The same for a batch that has not reached a replica. */
void refused_batches_note_asked(const struct request *r,
                                const struct produce_request_topic_produce_data *topic,
                                const struct produce_request_partition_produce_data *partition,
                                int16_t error);

/* Does the batch begin where a refused one ends, while the log does not know its producer? That note is used
 * up, so an outdated one costs one retry. With the log's lock. */
bool refused_batches_precede(const struct request *r, const struct replica *replica, const uint8_t *batch,
                             size_t len);

#endif
