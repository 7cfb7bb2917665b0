/* The part of a backup that client/service_copy does: connectors, continuous queries, alerts, and the
 * positions of share groups. A point has them as one JSON array. The owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_SERVICES_H
#define OTTLA_CLIENT_BACKUP_SERVICES_H

#include "client/backup/restore/plan.h"
#include "client/service_copy/cluster.h"

/* ---- create ---- */

/* Private. It must not be moved. */
struct saved_services {
    struct service_cluster cluster;
    struct service_list list;
    const struct backup_selection *selection;
    bool has_failed;
};

/* Sends nothing yet. From the first read on, the selection leaves out the topics that hold the connectors'
 * state, and so their secrets. */
void saved_services_init(struct saved_services *saved, struct backup *backup,
                         struct backup_selection *selection);
/* Call it before the topics are listed and their ends are noted, so that no position is ahead of them. It can
 * be called again. It fails only if the cluster does not answer at all. */
int saved_services_read(struct backup *backup, struct saved_services *saved);
/* Puts those whose topics the point has into it, and names what is left out. */
void saved_services_put(struct saved_services *saved, struct point *point);
/* After the point is written: fails if they could not be read, other than for want of a right. */
int saved_services_check(struct backup *backup, const struct saved_services *saved);
void saved_services_free(struct saved_services *saved);

/* ---- restore, in this order ---- */

/* Takes out of the plan the groups that belong to connectors of the target's own. */
int restore_services_spare_groups(struct backup *backup, struct plan *plan);
/* Just before the topics become writable: stores the services in the target, so that `ottla cluster resume`
 * finds them if the restore is killed. A failure does no harm. */
void restore_services_store(struct backup *backup, const struct plan *plan);
/* The topics are writable, or it is a dry run. */
int restore_services(struct backup *backup, const struct plan *plan, struct backup_restored *restored);

#endif
