/* Probes a cluster: which nodes answer, and whether there is an active controller. It keeps a
 * connection to each broker, so it keeps working when the bootstrap servers are down. Blocks for a few
 * timeouts at most, however many nodes hang. One owner, one thread. */
#ifndef OTTLA_SERVICES_HEALTH_SURVEY_PROBER_H
#define OTTLA_SERVICES_HEALTH_SURVEY_PROBER_H

#include "base/arena.h"
#include "services/health/survey/seen.h"

struct client;
struct client_security;
struct prober;

/* Borrows both; security NULL: in the clear. timeout_ms: for an answer or a login. Does not connect. */
struct prober *prober_create(const char *bootstrap, struct client_security *security, int timeout_ms);
/* For a single check with a client's login: asks that client for the brokers. Its probes try every broker,
 * however many hang. The client outlives the prober. 0, or an error of client_do; *out is set in either
 * case. */
int prober_create_for(struct client *client, int timeout_ms, struct prober **out);
void prober_free(struct prober *p); /* NULL is allowed */

/* The result lives until the next call. A certificate that expires within so many days is looked at more
 * often, to see whether it has been renewed. */
const struct probe_result *prober_run(struct prober *p, int64_t expiring_days);
/* The addresses of some brokers that answered last time, as a bootstrap list; "": there are none. */
const char *prober_addresses(const struct prober *p);
/* The cluster's id; "" until a broker has answered. */
const char *prober_cluster(const struct prober *p);

#endif
