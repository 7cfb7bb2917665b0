/* Copies the records that the last point lacks. */
#ifndef OTTLA_CLIENT_BACKUP_SAVE_H
#define OTTLA_CLIENT_BACKUP_SAVE_H

#include "client/backup/runs.h"
#include "client/backup/survey.h"

/* Gives the partitions of a surveyed point their objects: those of `base` that still hold, and new ones. The
 * base may be empty. Counts the new ones in *created. A topic that is deleted meanwhile leaves the point. */
int save_records(struct backup *backup, const struct run *run, const struct point *base, struct point *point,
                 const struct leader_list *leaders, struct backup_created *created);

#endif
