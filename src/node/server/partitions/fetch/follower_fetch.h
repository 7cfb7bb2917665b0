/* Fetches by brokers that follow partitions which this node leads (the request has a replica state, from
 * version 15 on). Network loop. ReplicaManager.fetchMessages for followers, DelayedFetch. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FETCH_FOLLOWER_FETCH_H
#define OTTLA_NODE_SERVER_PARTITIONS_FETCH_FOLLOWER_FETCH_H

#include <stdint.h>

struct fetch_request;
struct request;

void follower_fetch(struct request *r, const struct fetch_request *in);

/* Answers any fetch with an error for the request as a whole, and with no partitions. */
void fetch_reject_whole(struct request *r, int16_t error);

#endif
