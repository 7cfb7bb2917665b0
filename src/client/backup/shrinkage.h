/* Keeps `create` and `restore` from continuing as usual with a point that has much less than those before it
 * (coverage.h), or with a store that has lost its points. Each returns a status; the owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_SHRINKAGE_H
#define OTTLA_CLIENT_BACKUP_SHRINKAGE_H

#include "client/backup/store/catalog.h"
#include "client/backup/store/coverage.h"

/* Before anything is written: fails if the cluster remembers a backup at this URL, and the store has none.
 * *is_remembered: the cluster is known to have been saved there before. It may list the points into
 * an empty catalog. */
int shrinkage_check_store(struct backup *backup, const struct create_options *options,
                          struct catalog *catalog, bool *is_remembered);

/* Adds a point of the catalog to an empty coverage, after the earlier ones that matter to a run with this
 * selection. That is none of them if the point has the same selection, or has everything. */
int shrinkage_read_coverage(struct backup *backup, const struct catalog *catalog, const struct point *point,
                            const struct point_selection *selection, struct coverage *coverage);

/* Fails if a surveyed point has lost most topics, unless the user accepts that. The point then says so. */
int shrinkage_check_survey(struct backup *backup, const struct create_options *options,
                           const struct coverage *before, bool is_remembered, struct point *point);
/* Adds the finished point to the coverage, and warns of what its selection has left out. */
void shrinkage_warn_of_selection(struct backup *backup, struct coverage *coverage, const struct point *point);

/* Fails if the point lacks selected topics that were neither found deleted nor are in the next point, which
 * may be empty. A user who has named the point gets that point. */
int shrinkage_check_restore(struct backup *backup, const struct restore_options *options,
                            const struct point *point, const struct point *next);

#endif
