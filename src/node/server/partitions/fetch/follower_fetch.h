/* Fetches by brokers that follow partitions which this node leads (the request has a replica state, from
 * version 15 on). Network loop. ReplicaManager.fetchMessages for followers, DelayedFetch. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FETCH_FOLLOWER_FETCH_H
#define OTTLA_NODE_SERVER_PARTITIONS_FETCH_FOLLOWER_FETCH_H

struct fetch_request;
struct request;

void follower_fetch(struct request *r, const struct fetch_request *in);

#endif
