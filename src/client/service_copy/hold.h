/* Pauses connectors and queries that must not run in this cluster yet, or no longer, and remembers which of
 * them ran. records.h says how. Functions that return a status need a survey (cluster.h). */
#ifndef OTTLA_CLIENT_SERVICE_COPY_HOLD_H
#define OTTLA_CLIENT_SERVICE_COPY_HOLD_H

#include "client/service_copy/cluster.h"

/* Changes the state or the hold of a service as it is stored now. false: it is to stay as it is. */
typedef bool service_edit(void *context, struct service_copy *stored);
/* Edits this connector or query, unless it is gone or another one has its name. Returns a status. */
int service_edit_state(struct service_cluster *cluster, const struct service_copy *service,
                       service_edit *edit, void *context);
/* A service_edit that ends a hold. */
bool service_release(void *unused, struct service_copy *stored);
/* One that lets a held sink leave its group. */
bool service_stop_held(void *unused, struct service_copy *stored);

/* ---- after a state topic has been copied as a whole ---- */

/* Both are a state_decision, which holds what has come with the topic, and has not been changed since. */
bool hold_copied_connectors(void *unused, const struct state_table *table, struct state_batch *batch);
bool hold_copied_queries(void *unused, const struct state_table *table, struct state_batch *batch);

/* ---- when a cluster becomes a standby ---- */

/* Holds the connectors and queries that the selection has, and waits some seconds until they have stopped.
 * Leaves those that were not held before in the list, which was empty. It warns of each that it cannot hold.
 * Returns a status. */
int services_hand_over(struct service_cluster *cluster, const char *link,
                       const struct service_selection *selection, struct service_list *held);
/* Undoes that. Returns a status. */
int services_take_back(struct service_cluster *cluster, const struct service_list *held);

#endif
