/* Describes a replica's log for an election (kafka/wire/log_summary.h). */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_REPLICA_SUMMARY_H
#define OTTLA_NODE_SERVER_PARTITIONS_REPLICA_SUMMARY_H

#include "kafka/wire/log_summary.h"

struct replica;

/* Any thread, without the log's lock: is there no replica (NULL), or has its disk failed or hung? Then it
 * is SUMMARY_UNAVAILABLE, and its log must not be locked. */
bool replica_is_unavailable(const struct replica *p);
/* Any thread, with the log's lock held. Does not touch the disk: a log that is not open is
 * SUMMARY_RECOVERING. */
struct log_summary replica_summary(const struct replica *p);

#endif
