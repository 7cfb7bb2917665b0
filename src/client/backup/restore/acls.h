/* Restores a point's ACLs. Which of them depends on what the target has:
 *
 *     the restore                                    ACLs
 *     is complete; the target has no topics          all, as they are: the target replaces the old cluster
 *     is complete; the target has its own topics     narrowed to what is restored (kafka/security/acl_copy.h)
 *     chooses or renames topics                      only what denies something on those topics
 *
 * The last may go into the cluster that the point came from, where it must not bring back revoked rights. The
 * target keeps its own ACLs, and each step can be repeated. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_ACLS_H
#define OTTLA_CLIENT_BACKUP_RESTORE_ACLS_H

#include "client/backup/restore/plan.h"

/* Changes nothing in the target. Fills plan->acls, counts them in *restored, and warns of the others. */
int restore_acls_choose(struct backup *backup, struct plan *plan, struct backup_restored *restored);
/* Creates those on the cluster itself, or all others. The first come last, because they may take away this
 * user's right to finish the restore. */
int restore_acls_create(struct backup *backup, const struct plan *plan, bool on_cluster);

#endif
