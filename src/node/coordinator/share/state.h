/* The share coordinator's state for one partition of __share_group_state: how far each share partition is,
 * and the states of its delivered records. Pure: no I/O, no clock. Source of behaviour:
 * ShareCoordinatorShard, ShareGroupOffset, ShareCoordinatorOffsetsManager of the reference.
 *
 * Driven as described in kafka/record/shard.h. The state of a share partition is a snapshot record and the
 * update records after it; after snapshot_updates of them follows the next snapshot. The log is not needed
 * before the oldest snapshot that still counts. So from time to time that part is cut off, and partitions
 * without writes get a new snapshot, so that they do not hold the others back. */
#ifndef OTTLA_NODE_COORDINATOR_SHARE_STATE_H
#define OTTLA_NODE_COORDINATOR_SHARE_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/uuid.h"
#include "config_structs.h"
#include "kafka/record/shard.h"
#include "node/coordinator/share/state_batch.h"

struct shard_topics;

struct arena;
struct share_state;

enum share_state_api {
    SHARE_STATE_INITIALIZE, /* state_epoch, start_offset */
    SHARE_STATE_READ,       /* leader_epoch (-1: none); a higher one than the known one is remembered */
    SHARE_STATE_WRITE,      /* all */
    SHARE_STATE_DELETE,
    SHARE_STATE_SUMMARY,
};

/* An administrator's start offset has no position in the log. In its place, the state has this word and the
 * partition's leader epoch at that time (node/server/share_fetch/share_history.h). */
#define SHARE_RESET_IN_EPOCH "reset-in:"

/* One share partition of a request. */
struct share_state_request {
    struct kstr key; /* share_state_key() */
    struct kstr group;
    struct uuid topic;
    int32_t partition, state_epoch, leader_epoch, delivery_complete;
    int64_t start_offset; /* -1 in a write: unchanged */
    const struct state_batch *batches;
    size_t batches_n;

    /* Only in a write. The text of a reader_position, which says of which log the state speaks. Leaders of
     * other versions send none, so a write without one removes it. */
    struct kstr log_position;
    bool is_truncated; /* the stored ranges end before truncated_at; the request has none of its own */
    int64_t truncated_at;

    /* Only to initialize: a state that exists stays. A group that takes the partition for new has lost its
     * own record of it, and would otherwise skip to the log's end, or be fenced for its lower epoch. */
    bool keeps_existing;
};

struct share_state_response {
    int16_t error;   /* a KERR_ code */
    const char *why; /* with an error */
    int32_t state_epoch, leader_epoch, delivery_complete;
    int64_t start_offset;
    const struct state_batch *batches;
    size_t batches_n;
    struct kstr log_position; /* as in the last write */
};

/* The server functions that it calls, on the coordinator's thread. */
struct share_state_env {
    void *arg;
    bool (*exists)(void *arg, const struct uuid *topic, int32_t partition);
    /* The log of this partition of __share_group_state is not needed before `offset`. */
    void (*prune)(void *arg, int32_t partition, int64_t offset);
    /* Must a state with waiting dead letters be neither initialized again nor deleted? NULL: never. */
    bool (*keeps_letters)(void *arg, struct kstr group, const struct uuid *topic);
    /* The partition's leader epoch in this node's metadata; -1, or NULL: not known. */
    int32_t (*leader_epoch)(void *arg, const struct uuid *topic, int32_t partition);
};

/* The message of that refusal, whose code is KERR_POLICY_VIOLATION. */
#define SHARE_LETTERS_WAIT                                                                                   \
    "The group has dead letters that are not stored yet, and they would be lost. Run `ottla why group` to "  \
    "let them through. To give them up, unset the group's errors.deadletterqueue.topic.name."

/* config and env are borrowed. partition: of __share_group_state. */
struct share_state *share_state_create(const struct share_state_config *config,
                                       const struct share_state_env *env, int32_t partition, uint64_t seed);
void share_state_free(struct share_state *s);

int share_state_replay(struct share_state *s, int64_t offset, struct kbytes key, struct kbytes value);
/* Everything was replayed: the intervals begin. */
void share_state_loaded(struct share_state *s, struct shard_now now);

/* Always answers; result->response is a struct share_state_response in the arena (NULL: no memory). */
void share_state_step(struct share_state *s, enum share_state_api api, const struct share_state_request *in,
                      struct arena *arena, struct shard_now now, struct shard_result *result);
/* The topics were deleted, so are their share partitions. */
void share_state_topics_deleted(struct share_state *s, const struct shard_topics *deleted,
                                struct shard_now now, struct shard_result *result);
int64_t share_state_deadline(const struct share_state *s);
bool share_state_tick(struct share_state *s, struct shard_now now, struct shard_result *result);
void share_state_written(struct share_state *s, void *after, int16_t error);

/* A response with only an error; NULL: no memory. */
struct share_state_response *share_state_error(int16_t error, const char *why, struct arena *arena);
/* "group:topicId:partition", which decides the partition of __share_group_state; in the arena, NULL-string
 * when that is full. SharePartitionKey.asCoordinatorKey. */
struct kstr share_state_key(struct kstr group, const struct uuid *topic, int32_t partition,
                            struct arena *arena);

int64_t share_state_count(const struct share_state *s);

#endif
