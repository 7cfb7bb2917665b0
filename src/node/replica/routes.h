/* Decides which fetcher thread follows a partition. It starts no threads, and belongs to the control thread.
 *
 * A route is what Kafka calls a fetcher: one connection that copies from one leader into one log directory.
 * Each such pair has up to num.replica.fetchers routes, or a few more if the machine has cores to spare.
 * Routes are created when partitions need them. Each gets a thread of its own until its directory has its
 * share of the cores; later ones share threads.
 *
 *  1. A thread writes to one directory only, because a disk that hangs blocks it.
 *  2. The routes to one leader have different threads.
 *  3. A route keeps its thread, so there are never more connections than routes. */
#ifndef OTTLA_NODE_REPLICA_ROUTES_H
#define OTTLA_NODE_REPLICA_ROUTES_H

#include <stdint.h>

#include "base/vec.h"

struct logdir;

struct route {
    const struct logdir *dir;
    int32_t leader;
    int thread; /* numbered from 0, in the order of their first use */
    int partitions;
};

/* The owner sets the first four fields. A change affects only partitions that are placed afterwards. */
struct routes {
    int cores, dirs;
    int brokers;    /* how many other brokers the cluster has */
    int per_leader; /* num.replica.fetchers */
    int threads;    /* in use so far */
    VEC(struct route) all;
};

/* Places a partition, and returns the index of its route in `all`. present: its route so far, or -1. It stays
 * there if that route still fits. */
int routes_place(struct routes *routes, int present, const struct logdir *dir, int32_t leader);
/* The newest route's thread cannot be started. The route gets an existing one, of its directory if there is
 * any. This overrides rules 1 and 2. */
void routes_share_thread(struct routes *routes);
/* A partition no longer uses the route. */
void routes_leave(struct routes *routes, int route);
void routes_free(struct routes *routes);

#endif
