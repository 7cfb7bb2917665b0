/* How fast connections may come: for the node and for a listener (max.connection.creation.rate), and for an
 * address (the quota connection_creation_rate). node/quota/connections.h counts; this file takes the limits
 * from the configuration and the metadata, and has the lock.
 *
 * A quota that names a host takes effect when a name server has returned its addresses
 * (node/server/network/hosts.h). */
#ifndef OTTLA_NODE_SERVER_NETWORK_ACCEPT_CONNECTION_RATES_H
#define OTTLA_NODE_SERVER_NETWORK_ACCEPT_CONNECTION_RATES_H

#include <stdbool.h>
#include <stdint.h>

struct config;
struct connection_rates;
struct connection_source;
struct image;
struct node;

struct connection_rates *connection_rates_create(struct node *n);
/* When the workers have ended. */
void connection_rates_free(struct connection_rates *r);

/* Control thread, or before it runs. A listener's part lives as long as r. */
struct connection_source *connection_rates_listener(struct connection_rates *r);
void connection_rates_set(struct connection_rates *r, const struct config *config);
void connection_rates_set_listener(struct connection_rates *r, struct connection_source *l, const char *name,
                                   const struct config *config);
void connection_rates_set_addresses(struct connection_rates *r, struct image *image);

/* Any thread; ms, 0: none. How long the newest connection must wait; then, how long its address should have
 * waited. exempt: the listener does not count towards the limit of the node. */
int32_t connection_rates_wait(struct connection_rates *r, struct connection_source *l, bool exempt);
int32_t connection_rates_refuse(struct connection_rates *r, struct connection_source *l, bool exempt,
                                const char *address);

#endif
