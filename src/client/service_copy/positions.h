/* How far connectors, queries and share groups have got. Functions return a status (cluster.h), and need a
 * survey. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_POSITIONS_H
#define OTTLA_CLIENT_SERVICE_COPY_POSITIONS_H

#include "client/service_copy/cluster.h"

#define SHARE_STATE_TOPIC "__share_group_state"

/* Replaces the source_offsets in a sorted list by those of the table, which may be NULL. No I/O. */
void source_offsets_load(struct service_list *services, const struct state_table *table);

/* For the connectors and queries of a sorted list, which have their topics. It may add missing services. */
int positions_read(struct service_cluster *cluster, struct service_list *services);
/* Adds one service for each share group and topic. */
int shares_read(struct service_cluster *cluster, struct service_list *services);
/* Moves this cluster's share groups back to where logs have been truncated. end_of returns -1 for any other
 * log. After a failure it continues with the other groups. */
int shares_limit(struct service_cluster *cluster, service_end_of *end_of, void *context);

/* Gives a service that does not run its position in this cluster. An offset beyond a log's end is moved back
 * to it. `ends` has the service's topics. */
int position_write(struct service_cluster *cluster, struct service_list *services,
                   const struct service_copy *service, struct service_ends *ends);

#endif
