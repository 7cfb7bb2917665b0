/* Closes the connections that a hanging disk holds up. Answers leave in the order of their requests, so one
 * request that waits for that disk blocks the client's partitions on all other disks, until the client times
 * out. After it has connected again, its requests for that disk are refused at once. */
#ifndef OTTLA_NODE_SERVER_NETWORK_HELD_UP_H
#define OTTLA_NODE_SERVER_NETWORK_HELD_UP_H

#include <stdint.h>

struct net;

/* On the loop, repeatedly while a disk hangs. found_ms: when that was found; monotonic. */
void net_close_held_up(struct net *n, int64_t found_ms);

#endif
