/* Names what a copy lacks, by the cluster's `warn`. No I/O. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_MISSING_H
#define OTTLA_CLIENT_SERVICE_COPY_MISSING_H

#include "client/service_copy/cluster.h"

/* The missing services of a sorted list, except the users, quotas and receivers that `present` has, which
 * may be NULL. */
void services_warn_of_missing(struct service_cluster *cluster, struct service_list *services,
                              const struct service_list *present);
/* For a copy that is being made: those, and the connectors' secrets. */
void services_warn_of_uncopied(struct service_cluster *cluster, struct service_list *services);

#endif
