/* Tells health of records that a former leader cuts although it may have acknowledged them, with acks=1. Most
 * cuts are harmless: with acks=all, the producer has got no answer, and sends the records again. */
#ifndef OTTLA_NODE_REPLICA_CUT_REPORT_H
#define OTTLA_NODE_REPLICA_CUT_REPORT_H

#include <stdint.h>

struct replica;

/* The records from this offset on are about to be cut, because the leader lacks them. With the log's lock
 * held, and the log open. */
void cut_report(struct replica *replica, int64_t offset);

#endif
