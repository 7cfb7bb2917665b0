/* Copies SQL's schemas, views and declared columns. services/sql/stored/objects.h owns their records. A copy
 * is named by its record's key, except that a table's lacks the topic's id, which differs between clusters.
 *
 * They start nothing and give nobody a right, so they apply as soon as they arrive. No I/O. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_CATALOG_H
#define OTTLA_CLIENT_SERVICE_COPY_CATALOG_H

#include "client/service_copy/cluster.h"

/* Adds all, except for the columns of topics that have been deleted. They are not sorted. */
void catalog_copies_load(struct service_list *services, const struct service_cluster *cluster,
                         const struct state_table *table);
/* Is `copy` a later version of the record whose value is `own`, as in a fail-back? */
bool catalog_copy_is_newer(const struct service_copy *copy, const char *own);
/* Does the list have a definition of the same origin as this one? Then its cluster has had a copy of ours. */
bool catalog_copies_share_origin(const struct service_list *services, const struct service_copy *own);
/* The topic whose columns it declares; NULL: it is something else. */
const char *catalog_copy_topic(const struct service_copy *copy);
/* Makes such a one declare the columns of another topic, whose name is borrowed. */
void catalog_copy_rename(struct service_list *services, struct service_copy *copy, const char *topic);
/* Adds its record, and a view's schema if that is missing. Its topics must exist. false: the table has
 * another object of that name. */
bool catalog_copy_add(struct state_batch *batch, struct service_list *services,
                      const struct service_cluster *cluster, const struct state_table *table,
                      const struct service_copy *copy);

#endif
