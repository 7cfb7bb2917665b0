/* `restore --until`: the state at a time between two points. The owner's thread; only the store is read. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_UNTIL_H
#define OTTLA_CLIENT_BACKUP_RESTORE_UNTIL_H

#include "client/backup/restore/plan.h"

/* Fails if nobody can have meant this time, and says what was probably meant. */
int until_check_time(struct backup *backup, const struct plan *plan);
/* Sets the `end` of each log to that time, and removes the topics and partitions that came later. Names all
 * that may differ from the source as it was then. Fails if records are missing, unless `inexact` is set. */
int until_apply(struct backup *backup, struct plan *plan, struct backup_restored *restored);
/* The same check for ends that have been moved since, to keep transactions whole. */
int until_check_moved_ends(struct backup *backup, const struct plan *plan, struct backup_restored *restored);
/* When the pieces have been read. */
void until_warn_of_late_records(struct backup *backup, const struct plan *plan);

#endif
