/* Notes what a cluster has, except its records. */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_SURVEY_H
#define OTTLA_CLIENT_BACKUP_CREATE_SURVEY_H

#include "client/backup/leader.h"
#include "client/backup/verbs.h"

struct leader_list {
    VEC_OF(struct leader);
};

/* Fills a fresh point, whose partitions then have a start and an end but no objects. *leaders gets one entry
 * for each partition, in the point's order. Whatever cannot be read is a failure. A leader that stays
 * unconfirmed is none: what it has is worth saving. `base` is the last point, and may be empty. */
int survey_cluster(struct backup *backup, const struct backup_selection *selection, const struct point *base,
                   struct point *point, struct leader_list *leaders);

#endif
