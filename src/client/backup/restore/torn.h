/* Keeps a restore from tearing transactions. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_TORN_H
#define OTTLA_CLIENT_BACKUP_RESTORE_TORN_H

#include "client/backup/restore/plan.h"

/* Before plan_check_objects, when the logs have their ends and all of their pieces. It may move an end to
 * another batch, sets each log's markers, and warns of what it cannot repair. The owner's thread. */
int torn_repair(struct backup *backup, struct plan *plan);

/* After txn_cut_raise: warns of the producers whose transactions may be torn because clocks differ. */
void torn_name_skews(struct backup *backup, const struct txn_parts *parts, int logs_n);

#endif
