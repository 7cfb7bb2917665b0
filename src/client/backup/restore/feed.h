/* Brings a plan's records into the target's leaders. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_FEED_H
#define OTTLA_CLIENT_BACKUP_RESTORE_FEED_H

#include "client/backup/restore/plan.h"

/* Changes nothing. Fails if this user may not feed one of the topics. */
int feed_check(struct backup *backup, const struct plan *plan);
/* The topics are being restored, and the logs' leaders have their ids. On success every log has its start and
 * its end, and is replicated. */
int feed_records(struct backup *backup, const struct plan *plan);
/* After the topics have ended: waits until each leader takes records, and has aborted what was open. */
int feed_await_leaders(struct backup *backup, const struct plan *plan);

#endif
