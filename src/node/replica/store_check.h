/* A leader of a tiered topic whose store may have records beyond its log end. It has lost its disk,
 * perhaps, or has come back from a snapshot. While store.unchecked is set, replica_open fails, so it serves
 * nobody and uses no offset. node/server/tiering/behind.c ends that with replica_end_store_check or
 * replica_go_on_after_store.
 *
 * Any thread, with the log's lock held and the log open. now_ms is the wall clock. */
#ifndef OTTLA_NODE_REPLICA_STORE_CHECK_H
#define OTTLA_NODE_REPLICA_STORE_CHECK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct commit_waiter;
struct lineage;
struct replica;

/* For a leader. Brings store.unchecked up to date, and returns it. */
bool replica_awaits_store(struct replica *p);

/* Ends the check: the replica leads with the log that it has. */
void replica_end_store_check(struct replica *p, int64_t now_ms);
/* Ends the check: the replica leads with a log that starts over after the store's records: as log_start_over.
 * A hole keeps the offsets from there to the former end, if that is higher. 0 or an error of the log. */
int replica_go_on_after_store(struct replica *p, const struct lineage *lineage, const uint8_t *snapshot,
                              size_t len, int64_t now_ms);

/* ---- deletions while tiering may move the log start back; the log may be closed ---- */

/* The store's stamp knows that tiering was turned on at on_ms, by the controller's clock. No leader will move
 * the log start back below `start`, which is INT64_MAX if it will not move back at all. */
void replica_note_stamp(struct replica *p, int64_t on_ms, int64_t start);
/* Might a leader bring records below this offset back? on_ms: the metadata's DECIDED_ON, or 0. */
bool replica_may_restore_below(const struct replica *p, int64_t on_ms, int64_t offset);
/* For a leader. Notifies the waiter once the records below its offset are certain to stay deleted, or when
 * the leadership ends. */
void replica_await_stamp(struct replica *p, struct commit_waiter *w);
/* The highest offset that such a waiter has, or 0. */
int64_t replica_awaited_start(const struct replica *p);

#endif
