/* Does the process of a broker still run? If a host refuses connections at an address where this node reached
 * the broker before, since it registered, then its process has ended. The active controller then fences the
 * broker at once, instead of waiting for its session to end, unless it has sent a heartbeat in the
 * meantime. No other answer proves anything: a firewall refuses, too, and "localhost" is another host here.
 *
 * Control thread, unless stated otherwise. Only nodes with a controller have suspects. */
#ifndef OTTLA_NODE_SERVER_CONTROL_SUSPECTS_H
#define OTTLA_NODE_SERVER_CONTROL_SUSPECTS_H

#include <stdint.h>

struct decision;
struct image;
struct node;
struct suspects;

struct suspects *suspects_create(struct node *n);
/* No worker is asked from now on. */
void suspects_stop(struct suspects *s);
void suspects_free(struct suspects *s); /* NULL is allowed */

/* Brokers may have registered: finds out whether they can be reached from here. */
void suspects_meet(struct suspects *s, const struct image *image);
/* Any thread: the connection of a broker has ended. */
void suspect_broker(struct node *n, int32_t broker, int64_t epoch);
/* This node has become the active controller and does not know which brokers' connections to the former one
 * have ended. */
void suspects_claimed(struct suspects *s, const struct image *image);
/* A broker wants to register in place of another process, which may have ended (controller_doubts_former).
 * Asks that process, then decides (control_decide_now). */
void suspects_ask_former(struct suspects *s, struct decision *registration);

#endif
