/* The topic __ottla_services, where copied services wait. A link keeps its source's there, so that a failover
 * needs no source. No service looks at it, so nothing in it runs.
 *
 *   LINK/KIND/NAME        a service (service_print) that has not arrived yet
 *   (restore)/KIND/NAME   the same for a restore
 *   (resume)/alert/NAME   a rule or silence that has arrived, and waits for `ottla cluster resume`
 *   (workers)/CONFIGS     OFFSETS,STATUSES: the topics of this cluster's separate workers (renamed.h)
 *   (signed)/ID           the body of a query that has arrived, and that its owner had signed at the source
 *
 * The last is here, because everybody who may create queries can write their own topic. No I/O. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_STORE_H
#define OTTLA_CLIENT_SERVICE_COPY_STORE_H

#include "client/service_copy/service.h"
#include "client/state/table.h"

/* In the place of a link's name, which has no brackets. */
#define STORE_RESTORE "(restore)"
#define STORE_RESUME "(resume)"
#define STORE_WORKERS "(workers)"

/* In these functions, the table may be NULL. */

/* Adds the services of this link, or of all (NULL), and sorts. */
void service_store_load(struct service_list *services, const struct state_table *table, const char *link);
/* The links that have services here, and STORE_RESTORE. The names are the services'. */
struct service_names service_store_links(struct service_list *services, const struct state_table *table);

/* Adds no record if the table has the same. */
void service_store_put(struct state_batch *batch, struct service_list *services,
                       const struct state_table *table, const char *link, const struct service_copy *service);
void service_store_remove(struct state_batch *batch, struct service_list *services, const char *link,
                          const struct service_copy *service);

bool service_store_is_signed(const struct state_table *table, const struct service_copy *query);
/* Notes the query's is_signed, unless the table says the same. */
void service_store_put_signed(struct state_batch *batch, struct service_list *services,
                              const struct state_table *table, const struct service_copy *query);
/* Removes the notes of all queries but those that the list has as held. */
void service_store_forget_signed(struct state_batch *batch, const struct state_table *table,
                                 const struct service_list *own);

#endif
