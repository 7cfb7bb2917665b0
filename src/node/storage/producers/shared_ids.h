/* Two producers with one id.
 *
 * A producer that moves over from a mirror's source keeps its id, which an older producer of this cluster may
 * have, too. It may write to any topic. So in a cluster that has had a mirror, an id and sequence numbers do
 * not prove that a batch is a repeat, or that it belongs to the open transaction. Other clusters are not
 * affected.
 *
 * log_* is called with the log's lock held, and the log open. */
#ifndef OTTLA_NODE_STORAGE_SHARED_IDS_H
#define OTTLA_NODE_STORAGE_SHARED_IDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/kstr.h"
#include "kafka/record/validate.h"

struct log;
struct logdir;
struct producer_change;

/* Turns these checks on for the directory's logs, until it is closed. Any thread. */
void logdir_expect_shared_ids(struct logdir *d);

/* For a client's batch that producers_check takes for a duplicate. May write the queue, and read the log.
 *   FAULT_NONE           it is a repeat
 *   FAULT_SEQUENCE_USED  it has other records than the stored batch, or that one is gone and its time
 *                        does not prove a repeat
 *   FAULT_NOT_NOW        the stored batch cannot be read now
 *   FAULT_IO             the queue could not be written */
enum append_fault log_confirm_repeat(struct log *l, const uint8_t *batch, size_t len,
                                     const struct producer_change *change, int64_t now_ms);

/* A client's batch was appended under this transactional id. */
void log_note_txn_owner(struct log *l, const uint8_t *batch, struct kstr transactional_id);
/* May the producer's open transaction be that of another transactional id? Only the coordinator can tell. */
bool log_doubts_txn_owner(const struct log *l, int64_t producer_id, struct kstr transactional_id);

#endif
