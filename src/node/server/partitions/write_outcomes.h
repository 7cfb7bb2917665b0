/* Finds what has become of a topic's writes (enum symptom_outcome). It compares with the times at which the
 * high watermarks have moved, which replicas keep anyway. Any thread, without a log's lock. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_WRITE_OUTCOMES_H
#define OTTLA_NODE_SERVER_PARTITIONS_WRITE_OUTCOMES_H

#include <stdbool.h>
#include <stdint.h>

struct image;
struct node;
struct replica;
struct symptom;

/* Did this broker's replicas of the topic get records steadily until this error, and none for a while
 * since? */
bool write_outcomes_have_stopped(struct node *node, const struct image *image, const struct symptom *symptom);
/* log_retain, which also notes a symptom if it deletes records long before retention.ms have passed. */
void write_outcomes_retain(struct node *node, struct replica *replica, int64_t wall_ms);

#endif
