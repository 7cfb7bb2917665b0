/* Follows leaders. A fetcher is a thread with a loop, and with a connection for each of its routes; routes.h
 * decides how many there are. A thread starts with its first partition, so a node that follows nothing has
 * none.
 *
 * The control thread gives orders, which are gathered until fetchers_send. A fetcher writes to a log with its
 * lock held, and only while the replica's role is still that of the order (like R-47, for partitions) and no
 * fetcher has begun a later order. So a partition moves to another thread without waiting for the former.
 * Reference: ReplicaFetcherManager, AbstractFetcherThread, ReplicaFetcherThread. */
#ifndef OTTLA_NODE_REPLICA_FETCHER_H
#define OTTLA_NODE_REPLICA_FETCHER_H

#include <stdbool.h>
#include <stdint.h>

struct client_security;
struct fetchers;
struct image;
struct replica;
struct replicas;

struct fetcher_settings {
    int dirs;                         /* log directories of the node; 0: one */
    int per_leader;                   /* num.replica.fetchers; 0: orders are not carried out (for tests) */
    int32_t wait_ms, min_bytes;       /* replica.fetch.wait.max.ms, .min.bytes */
    int32_t max_bytes;                /* the size limit of a response: replica.fetch.response.max.bytes */
    int32_t partition_bytes;          /* replica.fetch.max.bytes */
    int32_t backoff_ms;               /* the longest pause after an error: replica.fetch.backoff.ms */
    int32_t timeout_ms;               /* replica.socket.timeout.ms */
    int32_t connect_ms;               /* socket.connection.setup.timeout.ms */
    const char *listener;             /* the listener that brokers use among themselves */
    struct client_security *security; /* client/channel.h */
};

/* A replica's status in its partition when it begins to follow. */
enum follower_standing {
    STANDING_COUNTED_ON,
    /* It is neither in the ISR nor eligible to lead, and has not fetched in this epoch, so nobody counts on
     * its log. */
    STANDING_OUT_OF_SYNC,
    STANDING_NEW, /* it is in sync, and the partition has just been created */
};

struct fetchers *fetchers_create(struct replicas *all, const struct fetcher_settings *settings);
/* ---- control thread ---- */
/* Sets num.replica.fetchers. To redistribute the followed partitions, forget them all, and follow them again
 * after this call. */
void fetchers_spread(struct fetchers *fs, int per_leader);
int fetchers_per_leader(const struct fetchers *fs);
/* From now on the replica fetches from that leader in that epoch. If it already did, it starts again. */
void fetchers_follow(struct fetchers *fs, struct replica *p, int32_t leader, int32_t epoch,
                     enum follower_standing standing);
/* Stops following: this node leads the partition, the replica is gone, or there is no leader. */
void fetchers_forget(struct fetchers *fs, struct replica *p);
/* The log has moved to another directory: if the replica follows, it continues on a thread of the new
 * directory. */
void fetchers_moved(struct fetchers *fs, struct replica *p);
/* Brokers have registered again: takes over their addresses. */
void fetchers_brokers(struct fetchers *fs, const struct image *image);
void fetchers_send(struct fetchers *fs);
/* Ends the threads. */
void fetchers_stop(struct fetchers *fs);
void fetchers_destroy(struct fetchers *fs);

#endif
