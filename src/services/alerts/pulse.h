/* Takes the pulse of a cluster: which nodes answer, and whether there is an active controller. It keeps a
 * connection to each broker, so it goes on when the bootstrap servers are down. Blocks for a few timeouts at
 * most, however many nodes hang. One owner, one thread. */
#ifndef OTTLA_SERVICES_ALERTS_PULSE_H
#define OTTLA_SERVICES_ALERTS_PULSE_H

#include "base/arena.h"
#include "services/alerts/seen.h"

struct client_security;
struct pulser;

/* Borrows both; security NULL: in the clear. timeout_ms: for an answer or a login. Does not connect. */
struct pulser *pulser_create(const char *bootstrap, struct client_security *security, int timeout_ms);
void pulser_free(struct pulser *p); /* NULL is allowed */

/* The result lives until the next call. A certificate that expires within so many days is looked at more
 * often, to see whether it has been renewed. */
const struct pulse *pulse_take(struct pulser *p, int64_t expiring_days);
/* The addresses of some brokers that answered last time, as a bootstrap list; "": there are none. */
const char *pulser_addresses(const struct pulser *p);
/* The cluster's id; "" until a broker has answered. */
const char *pulser_cluster(const struct pulser *p);

#endif
