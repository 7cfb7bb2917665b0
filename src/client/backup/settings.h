/* Restores what a point has besides topics: commits, ACLs and quotas. Each can be repeated. What the target
 * has of its own stays, unless it is the same commit or the same quota. */
#ifndef OTTLA_CLIENT_BACKUP_SETTINGS_H
#define OTTLA_CLIENT_BACKUP_SETTINGS_H

#include "client/backup/plan.h"

/* Changes nothing. Fails if the target would refuse any of them, and counts them in *restored. */
int settings_check(struct backup *backup, const struct plan *plan, struct backup_restored *restored);
/* All but the ACLs on the cluster itself. The topics exist. */
int settings_restore(struct backup *backup, const struct plan *plan);
/* Last, because they may take away this user's right to finish the restore. */
int settings_restore_cluster_acls(struct backup *backup, const struct plan *plan);

#endif
