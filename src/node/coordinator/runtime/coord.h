/* The coordinator runtime. It manages the partitions of an internal topic that this node leads; each has a
 * shard of state, of one kind (kind.h). The runtime loads a shard from the log, brings each request to its
 * shard, appends what a step writes as one batch, and answers when that is committed.
 * Source: CoordinatorRuntime, CoordinatorLoaderImpl.
 *
 * Everything runs on one loop, which never waits for a log: a worker reads it during a load, and an append
 * reports its end later. Functions marked [any] may be called from every thread; they only post.
 *
 * Several runtimes of one kind, each on its own loop, can form a team. Partition p then belongs to member
 * p modulo their number, and the functions marked [any] act on the whole team. "Coordinator's thread" means
 * that of the partition's member. */
#ifndef OTTLA_NODE_COORDINATOR_RUNTIME_COORD_H
#define OTTLA_NODE_COORDINATOR_RUNTIME_COORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/io/loop.h"
#include "base/strbuf.h"
#include "base/uuid.h"
#include "node/coordinator/runtime/kind.h"

struct coord;
struct coord_measures;
struct image;
struct workers;

struct coord_config {
    const struct coord_kind *kind;
    const void *shard; /* configuration of the kind's shards */
    void *env;         /* the server functions that shards may call */
    int32_t write_timeout_ms;
    int32_t compression;             /* enum compression, for written batches */
    struct coord_measures *measures; /* NULL: nothing is measured */
    bool check;                      /* the invariants of shards after each step: for simulations */
};

/* A batch to append. It belongs to coord_log_ops.append until coord_appended. */
struct coord_batch {
    uint8_t *bytes;
    size_t n;
    int32_t leader_epoch;        /* the leader epoch in which the shard believes that this node leads */
    int16_t transaction_version; /* for a marker */
    bool transactional;
    /* for a transactional batch: the caller vouches that its partition is in the transaction */
    uint64_t guard;

    /* The outcome. */
    int16_t error;  /* a Kafka error code; NOT_LEADER_OR_FOLLOWER if the leader epoch is another one */
    int64_t next;   /* the offset after the batch */
    bool committed; /* false: news of the commit, or a resignation, follows or has come meanwhile */
};

/* The operations on partitions that the runtime needs. */
struct coord_log_ops {
    void *arg;
    /* Coordinator's thread. Begins to append one batch as the leader, and returns 0: coord_appended()
     * follows, but not from within. Or it refuses the batch with a Kafka error code. */
    int16_t (*append)(void *arg, int32_t partition, struct coord_batch *batch);
    /* Coordinator's thread: the most bytes that a batch may have (max.message.bytes). */
    size_t (*max_batch)(void *arg, int32_t partition);
    /* Worker. Appends whole batches from `offset` on (-1: from the log's start) to `to`, nothing at the log's
     * end. 0 or an oerr; OE_NOT_LEADER: not yet, or no longer, in which case coord_resigned() is about to
     * follow. */
    int (*read)(void *arg, int32_t partition, int64_t offset, struct strbuf *to);
    /* Coordinator's thread: the lane of the job that reads the partition (base/io/worker.h). NULL: all share
     * one.
     */
    const void *(*lane)(void *arg, int32_t partition);
    /* Worker. Does this node lead in that epoch, and is everything before `offset` committed? If not,
     * coord_committed(), coord_commit_unknown() or coord_resigned() will follow. NULL: whatever can be read
     * is committed. */
    bool (*committed)(void *arg, int32_t partition, int32_t leader_epoch, int64_t offset);
    /* Worker: up to where the log is known to be committed. Only with `committed`. */
    int64_t (*high_watermark)(void *arg, int32_t partition);
    /* Coordinator's thread: does the partition's disk hang? Takes no log's lock. NULL: it never does. */
    bool (*hangs)(void *arg, int32_t partition);
    /* Coordinator's thread, for an op with may_be_forwarded. False: this node leads the op's partition, and
     * serves it. True: the op is taken, and coord_answer_forwarded() follows, possibly from within. */
    bool (*forward)(void *arg, struct coord_op *op);
};

/* The api of an operation of the runtime itself, for every kind whose log has transactions: a transaction has
 * ended, so the marker must be written and applied. request: struct coord_marker; the result is op.error. */
enum { COORD_MARKER = -1 };

struct coord_marker {
    int64_t producer_id;
    int64_t time_ms; /* as in the transaction's other markers here, by which copies match them; 0: now */
    int32_t partition, coordinator_epoch;
    int16_t epoch, transaction_version;
    bool commit;
};

/* A request to the coordinator. The owner keeps it, and everything that it points to, until `done`. */
struct coord_op {
    /* defined by the kind: determines the types of request and response, see for example
     * node/coordinator/group/shard.h */
    int api;
    int16_t version;
    struct kstr client_id, client_host;
    const struct group_client *client; /* only for group operations: node/coordinator/group/shard.h */
    struct replaced_offsets *replaced; /* likewise */
    const void *request;
    /* For a read: does not wait for a write of its partition that hangs, but fails as during a load. */
    bool hurries;
    /* Its sender looks for the coordinator again after an error, so a hanging disk does not hold it. */
    bool is_from_client;
    bool may_be_forwarded;             /* to the broker that leads its partition, see coord_log_ops */
    bool is_skipped;                   /* coord_submit leaves it out, so it is never done */
    uint64_t guard;                    /* for what it writes within a transaction, see coord_batch */
    int16_t error;                     /* set when done: why it was refused, or not written */
    int32_t partitions_asked;          /* set when an op for all partitions is done: how many it covers */
    struct arena *arena;               /* for the response; only the coordinator may touch it meanwhile */
    const void *response;              /* set when done; in the arena. NULL: no memory */
    void (*done)(struct coord_op *op); /* coordinator's thread; the op belongs to the owner again */
    void *owner;                       /* free for the owner */
    /* private */
    struct mail mail;
    struct coord *coord;
    struct coord_siblings *siblings; /* NULL: no other thread shares its arena */
    int32_t next_partition;          /* where an op for all partitions continues */
    bool answered;
    int64_t submitted_ns;
};

/* workers and config are borrowed. partitions: how many the topic has, or will have when it is created. */
struct coord *coord_create(struct loop *loop, struct workers *workers, const struct coord_config *config,
                           const struct coord_log_ops *ops, int32_t partitions, uint64_t seed);
/* Call before anything else is done with the members. The array is borrowed. Their shards may use an op's
 * arena only during its step, unless that op was submitted alone. */
void coord_form_team(struct coord *const *members, int n);
/* On the loop's thread, or after it has ended; loads and writes must have ended. Waiting requests are
 * answered with NOT_COORDINATOR. */
void coord_destroy(struct coord *c);
/* Loop's thread: the same, but only gives up all partitions; later requests are answered with
 * NOT_COORDINATOR. true: no load or write is running any more, so coord_destroy may follow. */
bool coord_stop(struct coord *c);

/* [any] The partition that a key belongs to. */
int32_t coord_partition_of(const struct coord *c, struct kstr key);
/* [any] How many of its partitions are loaded, and serve requests. That may change while a list is built, so
 * only the op's partitions_asked shows whether the list is complete. */
int32_t coord_count_active(const struct coord *c);
/* [any] The topic was created with another number of partitions than expected. Call before the first
 * election. */
void coord_set_partitions(struct coord *c, int32_t partitions);
/* [any] This node now leads the partition in this epoch, and its log can be read; or it no longer leads the
 * partition. */
void coord_elected(struct coord *c, int32_t partition, int32_t leader_epoch);
void coord_resigned(struct coord *c, int32_t partition);
/* Coordinator's thread: the append has ended, and the batch has its outcome. */
void coord_appended(struct coord_batch *batch);
/* [any] The log's high watermark is at `offset`. */
void coord_committed(struct coord *c, int32_t partition, int64_t offset);
/* [any] The log cannot say yet whether the records are committed. The coordinator asks after a pause. */
void coord_commit_unknown(struct coord *c, int32_t partition);
/* [any] Topics were deleted. Copies its arguments. */
void coord_topics_deleted(struct coord *c, const struct kstr *names, const struct uuid *ids, int32_t n);
/* [any] This image is now the cluster's metadata; takes a reference. changed: names of topics that were
 * created, deleted or changed, which are copied. added: there is a new topic among them. */
void coord_metadata(struct coord *c, struct image *image, const struct kstr *changed, int32_t n, bool added);

/* Loop's thread: the clock was moved (clock_advance). Call it until it returns true: then everything is done
 * that is due. */
bool coord_catch_up(struct coord *c);

/* [any] Submits an array of n requests at once; each is done on its own. They may share an arena and an
 * owner: no two of their steps or `done` calls run at the same time. */
void coord_submit(struct coord *c, struct coord_op *ops, int32_t n);
/* c's thread, but not within a step. Begins one request at once. Only this member sees it, so `done` runs on
 * this thread, whatever partition the key belongs to. */
void coord_submit_here(struct coord *c, struct coord_op *op);

/* Coordinator's thread: a shard answers a request itself. The response is in the op's arena; NULL: no memory.
 */
void coord_answer(struct coord_op *op, const void *response);
/* Coordinator's thread: the same for an op that coord_log_ops.forward has taken. */
void coord_answer_forwarded(struct coord_op *op, const void *response);
/* Whoever builds such an op's response uses its arena only between these two calls, because ops on other
 * threads may share it. Hold one such lock at a time, and do not answer meanwhile. */
void coord_lock_arena(const struct coord_op *op);
void coord_unlock_arena(const struct coord_op *op);

#endif
