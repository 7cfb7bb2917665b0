/* Restored records can be decoded only with their schemas. The owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_SCHEMAS_H
#define OTTLA_CLIENT_BACKUP_RESTORE_SCHEMAS_H

#include "client/backup/restore/plan.h"

/* Warns if the source has schemas, or may have, and the restore leaves them out although the user has not
 * asked for that. */
void restore_schemas_warn_if_left_out(struct backup *backup, const struct plan *plan);

/* For --until: moves the cut of _schemas behind the last schema that a kept record uses, and warns if it
 * does. The logs have their cuts, and have not been ended there yet. */
int restore_schemas_keep_needed(struct backup *backup, struct plan *plan);

#endif
