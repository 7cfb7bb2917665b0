/* Finds the partition that a client names: its replica here, or the error code for the answer. Network loop;
 * the result is valid until the end of the burst. A job uses lookup_hold. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_LOOKUP_H
#define OTTLA_NODE_SERVER_PARTITIONS_LOOKUP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/uuid.h"

struct node;
struct replica;

/* Both: NOT_LEADER_OR_FOLLOWER while a worker recovers the log after a power cut; clients ask again. (The
 * reference does not listen before it has recovered all logs; here the other partitions are served
 * meanwhile.) By name: UNKNOWN_TOPIC_OR_PARTITION; NOT_LEADER_OR_FOLLOWER if only other nodes have it;
 * KAFKA_STORAGE_ERROR if its log directory is missing or hangs. The caller checks whether this node leads it,
 * with the log's lock held. */
struct replica *lookup_by_name(struct node *n, struct kstr topic, int32_t partition, int16_t *error);
/* The same on any thread. Returns a reference. */
struct replica *lookup_hold(struct node *n, struct kstr topic, int32_t partition, int16_t *error);
/* By id: UNKNOWN_TOPIC_ID instead of the first. */
struct replica *lookup_by_id(struct node *n, const struct uuid *id, int32_t partition, int16_t *error);
/* Does the metadata place a replica of the partition on this node? By id if that is not NULL. */
bool lookup_is_ours(struct node *n, const struct uuid *id, struct kstr topic, int32_t partition);
/* Only for its counters and its leader, because its log may not be ready: by the id, or without one by the
 * name. NULL: it is not here. */
struct replica *lookup_to_count(struct node *n, const struct uuid *id, struct kstr topic, int32_t partition);
/* The name of the topic with that id, if this node has that partition of it; valid until the end of the
 * burst. Unlike the metadata, this takes no reference that other loops take too. */
bool lookup_topic_name(struct node *n, const struct uuid *id, int32_t partition, struct kstr *name);

#endif
