/* Reads the services of a cluster. It needs Read on their state topics, by a rule that names them. What the
 * user may not read is no failure: it becomes a missing service, whose text has the grant.
 *
 * A position is read before the ends of the logs, so it is never ahead of them. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_READ_H
#define OTTLA_CLIENT_SERVICE_COPY_READ_H

#include "client/service_copy/cluster.h"

enum service_parts {
    SERVICES_DEFINITIONS = 1, /* connectors, queries and alerts */
    SERVICES_POSITIONS = 2,   /* with the definitions: theirs, and whether the queries are signed */
    SERVICES_SHARES = 4,
    SERVICES_STORED = 8,    /* those that wait in the store, as if they had arrived */
    SERVICES_UNCOPIED = 16, /* the names of users, the owners of tokens, and the receivers of alerts */
    SERVICES_QUOTAS = 32,   /* whom they limit, for a copy that lacks them */
    SERVICES_ALL = 63,
};

/* Surveys the cluster, adds these parts to an empty list, and sorts it. Returns a status (cluster.h). */
int services_read(struct service_cluster *cluster, unsigned parts, struct service_list *services);

#endif
