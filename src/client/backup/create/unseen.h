/* Warns of transactions that a backup could not wait for. A coordinator's list silently lacks the
 * transactional ids that the user may not describe, but a partition names the producer of every open
 * transaction. So the two are compared. Private to create/; on the backup's main thread. */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_UNSEEN_H
#define OTTLA_CLIENT_BACKUP_CREATE_UNSEEN_H

#include "client/backup/create/ends.h"
#include "kafka/link/txn_parts.h"

/* is_left_open: for each log, whether a wait for markers has ended while it had an open transaction. `parts`
 * has the transactions that have ended since. It only warns. */
void unseen_warn(struct backup *backup, const struct leader_list *logs, const bool *is_left_open,
                 const struct txn_parts *parts);

#endif
