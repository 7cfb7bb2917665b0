/* Where do the addresses of a bootstrap list lead? A client uses whichever answers first, so they must all be
 * of one cluster. Blocks for one timeout for each address that hangs. */
#ifndef OTTLA_SERVICES_HEALTH_SURVEY_BOOTSTRAP_CHECK_H
#define OTTLA_SERVICES_HEALTH_SURVEY_BOOTSTRAP_CHECK_H

#include "client/client.h"
#include "services/health/survey/seen.h"

/* "host:9092" or "[::1]:9092", in the arena; "" if that is full. */
const char *address_text(struct arena *arena, struct kstr host, int port);

/* Asks the addresses of o->bootstrap that the probe has not tried, if there are several. Returns those that
 * do not answer or lead to another cluster, in the arena, and their number in *n. */
struct seen_address *bootstrap_check(const struct client_options *o, const struct probe_result *probe,
                                     struct arena *arena, int *n);

#endif
