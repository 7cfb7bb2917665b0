/* How many replicas restored topics get. A point does not have that number, since it depends on the brokers.
 * The owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_REPLICAS_H
#define OTTLA_CLIENT_BACKUP_RESTORE_REPLICAS_H

#include "client/backup/restore/plan.h"

/* Sets the `replicas` of the plan's topics, and warns if a cluster of several brokers would keep only one by
 * default. Changes nothing in the target. */
void restore_replicas_choose(struct backup *backup, struct plan *plan);

#endif
