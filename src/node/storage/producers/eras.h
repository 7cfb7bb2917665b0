/* What a new era (kafka/link/state.h) does to a log's producers.
 *
 * The records before it were written in another cluster, which has handed out the same producer ids as this
 * one. If the log remembered those producers, it would take a new producer's first batch for a repetition, or
 * fence it. So at the first offset of an era every replica forgets them. One with an open transaction stays
 * until its marker, which the leader writes before anything else.
 *
 * No record marks the start of an era. The leader epochs of the batches do, so the same happens on the
 * leader, on its followers, and in every replay. [locked] means what it does in log.h. */
#ifndef OTTLA_NODE_STORAGE_ERAS_H
#define OTTLA_NODE_STORAGE_ERAS_H

#include <stdbool.h>
#include <stdint.h>

struct log;

/* Call it when the partition is in this leader epoch, and is not a mirror. If the log has no record of that
 * era yet, it forgets the producers now, also in its snapshot, which Apache Kafka may read next.
 * log_assign_epoch calls this. An error leaves only the snapshot as it was. [locked], and the log is open. */
int log_enter_era(struct log *l, int32_t epoch);

/* For the leader, after log_assign_epoch: writes an abort marker in that epoch for each transaction that an
 * earlier era has left open. Until then log_append refuses batches of producers. Returns how many, or an
 * error. [locked] */
int log_abort_former_transactions(struct log *l, int32_t epoch, int64_t now_ms);

/* Does a transaction lack its marker? The last stable offset cannot tell this if the log is empty. [locked],
 * and the log is open. */
bool log_has_open_transaction(const struct log *l);

/* The largest producer id that the log has known since it was opened, or -1. Ids from 2^62 on do not count:
 * no cluster hands them out, but a client may choose one, as the schema registry does. [locked], and the log
 * is open. */
int64_t log_largest_producer_id(const struct log *l);

/* The offset below which all records were committed. After a crash it may be above the high watermark.
 * [locked], and the log is open. */
int64_t log_known_committed(const struct log *l);

/* May compaction have removed records below this offset because of records from there on? Then a log that is
 * cut there lacks their keys. It may also have got its records from a replica that was compacted. */
bool log_cut_may_lose_keys(const struct log *l, int64_t offset);

#endif
