/* The records of __transaction_state. Private to txn/. Source: TransactionLog. */
#ifndef OTTLA_NODE_COORDINATOR_TXN_RECORD_H
#define OTTLA_NODE_COORDINATOR_TXN_RECORD_H

#include "node/coordinator/txn/entry.h"

struct arena;

/* Encode key and value in `a`, with a null value if that is full. version: transaction.version, which
 * determines the format of the value. */
struct kbytes txn_record_key(struct arena *a, struct kstr id);
struct kbytes txn_record_value(struct arena *a, const struct txn_values *v, int16_t version);

/* 0, or OE_CORRUPT; *known false: a version of later software, which must be skipped. The result points into
 * the record and the arena, except for v->partitions, which the caller must free. */
int txn_record_read_key(struct arena *a, struct kbytes key, bool *known, struct kstr *id);
int txn_record_read_value(struct arena *a, struct kbytes value, bool *known, struct txn_values *v);

#endif
