/* The settings of restored topics. Each one that a point has is restored, or a warning names it. The owner's
 * thread. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_CONFIGS_H
#define OTTLA_CLIENT_BACKUP_RESTORE_CONFIGS_H

#include "client/backup/restore/plan.h"

/* Sets the `configs` of the plan's topics; those with `is_default` need not be set at the target. Asks the
 * target for its defaults and whether it can tier, and changes nothing there. */
int restore_configs_choose(struct backup *backup, struct plan *plan);
/* Names the topics from which retention will delete restored records. Their first pieces have been read. */
void restore_configs_warn_of_retention(struct backup *backup, const struct plan *plan);

#endif
