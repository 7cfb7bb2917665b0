/* Restores a point's quotas. A broker goes through all of its quotas for each request, so one request reads
 * them all, and each other one sets many. The owner's thread. Each function returns a status. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_QUOTAS_H
#define OTTLA_CLIENT_BACKUP_RESTORE_QUOTAS_H

#include "client/backup/restore/plan.h"

/* The target keeps a value of its own, with a warning. *count: how many it gets. */
int restore_quotas(struct backup *backup, const struct plan *plan, bool validate_only, int64_t *count);
/* Fails unless the target has each quota of the point. */
int restore_quotas_verify(struct backup *backup, const struct point *point);

#endif
