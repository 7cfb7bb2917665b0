/* Deletes the records of the statuses' topic that have outlived their subject: the topics and warnings of a
 * connector whose deletion has failed to delete them, and the note that a connector has used a topic which no
 * longer exists. Several workers may do this at once. Blocks; the supervisor's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_LEFTOVERS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_LEFTOVERS_H

#include "services/connect/store/store.h"

/* Uses the admin's arena. 0 or OE_AGAIN. */
int connect_leftovers_delete(struct connect_store *store, struct admin *admin, struct connect_error *error);

#endif
