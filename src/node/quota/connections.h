/* Limits on the rate of new connections: for the node, for a listener, and for an address. Beyond the first
 * two limits the newest connection waits, and so do those behind it. An address that is too fast is refused,
 * and the refused connection does not count. The caller serializes calls (the acceptors' lock). An address is
 * forgotten after an hour without a connection; when there are ADDRESSES_MAX of them, so are those whose
 * connections no longer count. Reference: ConnectionQuotas. */
#ifndef OTTLA_NODE_QUOTA_CONNECTIONS_H
#define OTTLA_NODE_QUOTA_CONNECTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/quota/rate.h"

enum { ADDRESSES_MAX = 65536, CONNECTION_RATE_UNLIMITED = INT32_MAX };

struct connections;       /* one owner */
struct connection_source; /* a listener */

struct connections *connections_new(const struct rate_window *w, uint64_t seed);
void connections_free(struct connections *c);
/* A listener; lives as long as c. */
struct connection_source *connections_listener(struct connections *c);

/* Limits, in connections a second. An address may have its own, otherwise the default of all applies. */
void connections_limit_all(struct connections *c, int32_t limit);
void connections_limit_listener(struct connection_source *l, int32_t limit);
/* drops their limits, so that they can be set again */
void connections_forget_addresses(struct connections *c);
void connections_limit_address(struct connections *c, const char *address, int32_t limit); /* NULL: default */

/* Counts a new connection of a listener. Returns how long it must wait in ms, at most one sample. exempt: the
 * listener of brokers does not count towards the limit of all. */
int32_t connections_wait_ms(struct connections *c, struct connection_source *l, bool exempt, int64_t now);
/* After the wait: may the address connect? 0, or the ms by which it is too fast (then the connection is not
 * counted anywhere). */
int32_t connections_refuse_ms(struct connections *c, struct connection_source *l, bool exempt,
                              const char *address, int64_t now);

#endif
