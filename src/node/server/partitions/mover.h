/* Moves replicas between the log directories of this node (AlterReplicaLogDirs). A worker copies one slice of
 * a log at a time, and the logs that move from one directory to another take turns, at
 * replica.alter.log.dirs.io.max.bytes.per.second. When a copy has caught up, the controller is notified of
 * the new directory; then the copy takes the log's place (node/storage/directory/move.h), as in
 * ReplicaManager.alterReplicaLogDirs and ReplicaAlterLogDirsThread.
 *
 * All functions: control thread, unless stated otherwise. After a stop or a kill the next start continues the
 * move. After a power cut the move starts over, because the copy may have records that the log has lost. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_MOVER_H
#define OTTLA_NODE_SERVER_PARTITIONS_MOVER_H

#include <stdint.h>

#include "base/kstr.h"

struct config;
struct log;
struct logdir;
struct mover;
struct node;
struct uuid;

/* Finds the copies that an earlier run has left. */
struct mover *mover_create(struct node *n);
/* Puts such a copy in the place of a log that is in none of the directories; NULL: there is no copy of that
 * topic. in: only if it is in the directory with this id, or NULL for any. On the thread that starts the
 * node, or control thread. lost_end: as for log_move_promote. */
struct log *mover_promote(struct mover *m, const char *name, const struct uuid *topic, const struct uuid *in,
                          int64_t lost_end);
/* After the replicas are open: the other copies continue, or are deleted. A copy whose log is lost is kept.
 */
void mover_load(struct mover *m);
/* One partition of AlterReplicaLogDirs; returns a Kafka error code. Naming the directory that the partition
 * is already in ends a move elsewhere. */
int16_t mover_move(struct mover *m, struct kstr topic, int32_t partition, struct kstr path);
/* The directory that was requested for the partition before it existed, or NULL. Forgets the request. */
struct logdir *mover_take_preferred(struct mover *m, const char *name);
/* The limit of bytes a second may have changed. */
void mover_reconfigure(struct mover *m, const struct config *c);
/* A log directory has failed. What a move has copied of a log in it is kept, and takes the log's place if it
 * is complete. */
void mover_look(struct mover *m);
/* The control loop has ended: nothing new begins. */
void mover_stop(struct mover *m);
/* The workers have ended. */
void mover_destroy(struct mover *m);

#endif
