/* For a reader that must know whether a log still has what it has read. An unclean election, a failover or a
 * restore can cut a log, and new records then get the offsets of the lost ones. */
#ifndef OTTLA_CLIENT_FETCH_DIVERGENCE_H
#define OTTLA_CLIENT_FETCH_DIVERGENCE_H

#include "client/fetch/leaders.h"
#include "kafka/record/record.h"

/* Asks where the first leader epoch above this one begins, or else where the log ends (KIP-320). *end: -1 if
 * the leader does not know. One attempt, which blocks and uses the admin's arena. 0 or Kafka's error code. */
int16_t divergence_ask_epoch_end(struct admin *admin, const struct leader *leader, int32_t epoch,
                                 int64_t *end);
/* Of the record's timestamp, key, value and headers. Readers store it, so it must never change. Pure. */
uint32_t divergence_checksum(const struct record *record);

#endif
