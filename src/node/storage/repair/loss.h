/* A log that may lack records which its replica has acknowledged. Such a replica must not lead, and its end
 * says nothing in an election. The state survives restarts. It ends in one of three ways: the damage is
 * repaired (damage.h), the replica has fetched the log again, or an operator accepts the loss.
 *
 * Marks are those of log.h. */
#ifndef OTTLA_NODE_STORAGE_LOSS_H
#define OTTLA_NODE_STORAGE_LOSS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/storage/log.h"

/* Is the log incomplete, or have its files been lost and not all fetched again? [locked], and it is open. */
bool log_may_lack_records(const struct log *l);
/* The end offset that the log is known to have reached before the loss; its end, if that is higher. [locked],
 * and it is open. */
int64_t log_reached_offset(const struct log *l);
/* What is left is the whole log from now on. New records continue at log_reached_offset, so that no offset is
 * used twice. Waits for the disk. 0 or an error of the log. [locked] */
int log_accept_loss(struct log *l, int64_t now_ms);

#endif
