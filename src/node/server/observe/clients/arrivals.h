/* Notices clients that were sent to an advertised address and never arrived there.
 *
 * A client learns addresses from Metadata and FindCoordinator. It has *arrived* at a broker when its host
 * sends that broker, on the same listener, a request that must go to a particular broker: Produce, Fetch,
 * JoinGroup and the like. It may use the connection that it began with. A client is *missing* when all of
 * this holds:
 *   1. It has asked for a coordinator, or for the leaders of named topics as producers and consumers do.
 *   2. What it was given is not the very address at which it has reached this node.
 *   3. It is still asking after ottla.arrival.timeout.ms. Java clients before 4.0 ask only once; one of them
 *      counts if it stays connected to a cluster's only broker, at whose listener nobody has ever arrived.
 *   4. Its host has arrived at none of the brokers that it was sent to. Other brokers are asked for that.
 *      A brief visit soon after this broker's start does not count here: it may have used a former address.
 *
 * Only the first requests of a connection are looked at. Any thread, unless a function says otherwise. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_CLIENTS_ARRIVALS_H
#define OTTLA_NODE_SERVER_OBSERVE_CLIENTS_ARRIVALS_H

#include "node/server/network/request.h"

struct arrivals;

enum { ARRIVAL_BROKERS = 16, ARRIVAL_LISTENER = 64, ARRIVAL_HEARD_MS = 4096 };

/* Where a client was sent. With more brokers than these, it is not watched. */
struct destinations {
    int32_t ids[ARRIVAL_BROKERS];
    int32_t n; /* may be one too many */
};
void destinations_add(struct destinations *d, int32_t broker);

/* A client that is missing unless another broker has seen it. */
struct absentee {
    uint64_t id;
    char listener[ARRIVAL_LISTENER], host[48];
    struct destinations others; /* at least one */

    /* Set for a client that may have lost its route (lost_route.h); otherwise 0 and empty. */
    int64_t searching_ms;
    char client_id[64];
};

/* NULL: ottla.arrival.timeout.ms is 0, and nobody is watched. */
struct arrivals *arrivals_create(struct node *n);
void arrivals_free(struct arrivals *a); /* NULL is allowed */

/* Loop thread: a request begins on a connection that has not shown an arrival yet (c->has_arrived). */
void arrivals_see(struct request *r, const void *body);
/* Loop thread: should the handler call arrivals_sent? */
bool arrivals_are_watched(const struct request *r);
/* Loop thread: the answer sends the client to these brokers. */
void arrivals_sent(struct request *r, const struct destinations *to);
/* Loop thread: the connection ends. */
void arrivals_end(struct connection *c);
/* Does a timer on the connection's loop still run for it? */
bool arrivals_have_timer(const struct connection *c);

/* Has the host arrived here? One that has left long ago may be forgotten. True if `a` is NULL. */
bool arrivals_have(struct arrivals *a, struct kstr listener, struct kstr host);
/* Loop thread: the connection is active. Once in each period of ARRIVAL_HEARD_MS is enough. */
void arrivals_hear(const struct connection *c);
/* For how long a host that has arrived has been silent, up to ARRIVAL_HEARD_MS too much. -1: not known.
 * host "": all clients of the listener. */
int64_t arrivals_silent_ms(struct arrivals *a, struct kstr listener, struct kstr host);
/* The local port at which the first client of the listener has arrived. 0: none has. */
int arrivals_port(struct arrivals *a, struct kstr listener);
/* For how long arrivals have been noted. */
int64_t arrivals_watched_ms(const struct arrivals *a);
/* Limits how often other brokers are asked about silent hosts. False: not now, or `a` is NULL. */
bool arrivals_take_turn(struct arrivals *a, int64_t now_ms);
/* The other brokers' answer about an absentee (node_hooks.client_is_absent). */
enum absence { ABSENCE_REAL, ABSENCE_ARRIVED, ABSENCE_UNKNOWN };
void arrivals_settle(struct arrivals *a, uint64_t id, enum absence answer);

#endif
