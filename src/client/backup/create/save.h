/* Copies the records that the last point lacks.
 *
 * A point is the cluster at the time of its survey. But the cleaner, retention and DeleteTopics can take
 * records of that time away before the run has read them. The run then surveys the cluster again, and saves
 * it at that later time. Each such round keeps what the earlier ones have copied, so rounds get shorter.
 * The owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_SAVE_H
#define OTTLA_CLIENT_BACKUP_CREATE_SAVE_H

#include "client/backup/create/survey.h"
#include "client/backup/store/runs.h"

struct save;

/* It borrows its arguments. The base may be empty. */
struct save *save_create(struct backup *backup, const struct run *run, const struct point *base);
void save_destroy(struct save *save);

/* Copies the logs up to the ends of a surveyed point. *is_done false: survey again, and call it with the new
 * point. The last round is always done: it moves the ends of single logs instead, and gives up the topics
 * that were deleted. */
int save_round(struct save *save, const struct point *point, const struct leader_list *leaders, bool is_last,
               bool *is_done);
/* After a round that is done: gives the partitions of its point their objects, which are those of the base
 * that still hold and new ones, and removes its deleted topics. Counts the new objects in *created. */
void save_finish(struct save *save, struct point *point, struct backup_created *created);
/* May it have written objects of topics that no point has? */
bool save_has_orphans(const struct save *save, bool is_published);

#endif
