/* A kind of shard, as the runtime uses it: group, transaction or share state. Each kind is one table of
 * functions (group_kind.c, txn_kind.c, share_kind.c); the runtime knows nothing else about a shard.
 *
 * A shard belongs to one partition of the kind's internal topic. Everything runs on the coordinator's thread,
 * except replay(), replay_marker() and committed() during a load: a worker calls those before any other
 * function is called. Source: CoordinatorShard, CoordinatorRuntime. */
#ifndef OTTLA_NODE_COORDINATOR_RUNTIME_KIND_H
#define OTTLA_NODE_COORDINATOR_RUNTIME_KIND_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/record/shard.h"

struct arena;
struct coord_op;
struct image;
struct shard_topics;

/* What a new shard needs to know. */
struct coord_place {
    const void *config; /* defined by the kind, see coord_config.shard; borrowed, outlives the shard */
    void *env;          /* the same for the server functions that the shard may call */
    int32_t partition, leader_epoch;
    uint64_t seed; /* differs each time the shard is created */
};

struct coord_kind {
    const char *topic;  /* "__consumer_offsets" */
    const char *family; /* the file in spec/records that has its records: "group" */
    const char *things; /* what `count` counts, for the log: "groups" */
    /* What happens when appended records are not committed in time. The request is answered with an error in
     * any case. If set, the shard learns of its records (`written`) only when they are committed; otherwise
     * it learns at once that they are not. */
    bool waits_for_commit;

    void *(*create)(const struct coord_place *place);
    void (*destroy)(void *shard); /* called after unload, if the shard was loaded */
    /* This node keeps the partition, in a newer leader epoch. NULL: not needed. */
    void (*set_epoch)(void *shard, int32_t leader_epoch);

    /* A record from the log. producer_id -1: not transactional. 0 or OE_CORRUPT. */
    int (*replay)(void *shard, int64_t offset, int64_t producer_id, struct kbytes key, struct kbytes value,
                  struct shard_now now);
    /* A transaction's marker. NULL: such a log has none. */
    void (*replay_marker)(void *shard, int64_t offset, int64_t producer_id, bool commit);
    /* Everything before `offset` is committed; what comes after it may be lost. Called before those records
     * are replayed, during the load too, and whenever more is committed. NULL: not needed. */
    void (*committed)(void *shard, int64_t offset);
    /* The whole log has been replayed: the shard serves from now on. The end of the log may still be lost if
     * this node loses the leadership. Answers wait until it is committed, and so must everything else that
     * leaves the shard: see `settled`. */
    void (*loaded)(void *shard, struct shard_now now);
    /* Called once after `loaded`: what the log contained then is committed. NULL: not needed. */
    void (*settled)(void *shard, struct shard_now now);
    /* This node no longer leads the partition: answers the requests that wait in the shard (NOT_COORDINATOR).
     */
    void (*unload)(void *shard, struct shard_now now);

    /* The key whose hash determines the request's shard. A null key: all shards are asked, and `merge`
     * combines their responses. */
    struct kstr (*key)(const struct coord_op *op);
    /* A request: see kafka/record/shard.h. A shard that answers the request itself calls coord_answer(). */
    void (*step)(void *shard, struct coord_op *op, struct shard_now now, struct shard_result *result);
    /* Adds a shard's response to *all (NULL: the first), in op's arena. false: no memory. */
    bool (*merge)(const struct coord_op *op, void **all, void *some);
    /* The response if there is no shard here, for `merge`. */
    void *(*none)(const struct coord_op *op);

    /* deadline: when the next timer is due (monotonic), or INT64_MAX. tick: runs the timer that is due first;
     * false: none is due. */
    int64_t (*deadline)(const void *shard);
    bool (*tick)(void *shard, struct shard_now now, struct shard_result *result);
    /* A job that a step has left is done. NULL: there are no jobs. */
    void (*job_done)(void *shard, struct shard_job *job, struct shard_now now, struct shard_result *result);
    /* The records of a step are committed (error 0), or not (a Kafka error code). Takes over `after`, which
     * may be NULL. */
    void (*written)(void *shard, void *after, int16_t error, struct shard_now now);
    /* Topics with these ids were deleted. NULL: not needed. */
    void (*topics_deleted)(void *shard, const struct shard_topics *deleted, struct shard_now now,
                           struct shard_result *result);

    /* The newest metadata, see group_shard_set_image; also called before loaded(). NULL: not needed. */
    void (*metadata)(void *shard, struct image *image, const struct shard_topics *changed, bool added);

    /* The answer to a request that failed as a whole, in op's arena (NULL if that is full); and the error
     * that a client gets when the lookup or the write failed with `error`. */
    void *(*error_response)(const struct coord_op *op, int16_t error);
    int16_t (*error_for_client)(int api, int16_t error);
    int64_t (*count)(const void *shard);
    /* Asserts what must hold after each step; takes long. NULL: nothing. */
    void (*check)(void *shard);
};

/* For `merge`: appends items of `size` bytes to a list that is empty, or that this function has returned.
 * Returns the list, which may have moved within the arena; NULL: the arena is full. */
void *coord_list_append(struct arena *a, void *list, int32_t n, const void *more, int32_t more_n,
                        size_t size);

extern const struct coord_kind coord_group_kind, coord_share_kind, coord_txn_kind;

#endif
