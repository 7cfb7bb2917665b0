/* Restores what a point has besides topics and ACLs: commits and quotas. Each can be repeated. What the
 * target has of its own stays, unless it is the same commit or the same quota. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_SETTINGS_H
#define OTTLA_CLIENT_BACKUP_RESTORE_SETTINGS_H

#include "client/backup/restore/plan.h"

/* Changes nothing. Fails if the target would refuse any of them, and counts them in *restored. */
int settings_check(struct backup *backup, const struct plan *plan, struct backup_restored *restored);
/* The topics exist. */
int settings_restore(struct backup *backup, const struct plan *plan);

#endif
