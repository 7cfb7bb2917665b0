/* Spreads connections over the network loops by load.
 *
 * A loop's load is the part of the last second in which it did not wait for events. Each loop measures its
 * own, and publishes it once a second. A new connection goes to the next loop in turn, unless that one is
 * much busier than the one after it. Nobody knows yet how busy the connection will be, so this is not enough:
 * a loop that is much busier than the idlest one times its connections for a second, and then gives away some
 * whose move narrows the gap. A node with one loop does none of this.
 *
 * The loop's thread, unless stated otherwise. */
#ifndef OTTLA_NODE_SERVER_NETWORK_BALANCE_H
#define OTTLA_NODE_SERVER_NETWORK_BALANCE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct net;
struct network;

enum { FULL_LOAD = 1000000 }; /* the load of a loop that never waits */

struct balance {
    int64_t busy_before_ns;   /* loop_busy_ns when this period began */
    _Atomic int64_t began_ms; /* when this period began; monotonic */
    _Atomic int32_t load;     /* in the last period, corrected for the connections that have moved since */
    bool times_connections;   /* in this period: connection.busy_ns counts */
};

/* At the end of each iteration of the loop. */
void balance_count(struct net *n);
/* Ends a period with that load, and may move connections. balance_count calls it. */
void balance_end_period(struct net *n, int32_t load);
/* The accepting loop: the loop for a new connection. turn: grows by one with each. */
struct net *balance_choose(const struct network *all, unsigned turn);

#endif
