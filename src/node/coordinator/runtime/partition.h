/* One partition of an internal topic that this node leads. Private to coordinator/runtime/. Coordinator's
 * thread, except that a worker uses the shard while it loads. */
#ifndef OTTLA_NODE_COORDINATOR_RUNTIME_PARTITION_H
#define OTTLA_NODE_COORDINATOR_RUNTIME_PARTITION_H

#include "base/arena.h"
#include "base/heap.h"
#include "base/io/worker.h"
#include "kafka/record/batch.h"
#include "node/coordinator/runtime/coord.h"
#include "node/coordinator/runtime/measures.h"
#include "node/coordinator/runtime/old_keys.h"

enum { COORD_MARKER_BYTES = 128 };

enum coord_state {
    COORD_LOADING, /* a worker reads the log; requests: COORDINATOR_LOAD_IN_PROGRESS */
    COORD_ACTIVE,
    COORD_FAILED, /* the log cannot be read; requests: NOT_COORDINATOR, until the next election */
};

/* Waits until its records, or earlier ones, are committed; ordered by offset. */
struct coord_wait {
    struct coord_wait *next;
    int64_t offset, deadline_ms; /* committed when the high watermark reaches it; monotonic deadline */
    struct coord_op *op;         /* NULL: a timer's step */
    void *after;
    int16_t error;
    void *response;
    int64_t since_ns; /* coord_measures.commit */
};

/* The step or marker whose records are being appended, one batch at a time. */
struct coord_write {
    struct coord_op *op;           /* NULL: there is no request to answer */
    struct shard_result step;      /* has no records if op is a marker */
    struct shard_record *extended; /* owned: step.records, if old keys have added to them; else NULL */
    int32_t at, end;               /* the records that are in `batch` */
    struct batch_builder builder;
    struct coord_batch batch;
    int64_t since_ns; /* coord_measures.append */
    uint8_t marker[COORD_MARKER_BYTES];
};

struct coord_partition {
    struct coord *coord;
    int32_t index, leader_epoch;
    enum coord_state state;
    uint64_t life;         /* changes each time that the partition is opened */
    _Atomic bool resigned; /* while it loads: ends the load early, after which the partition is given up */
    int32_t again; /* resigned, and elected again in this epoch, so the log may differ now; -1: not so */
    void *shard;
    struct old_keys old_keys;   /* found by the load */
    int64_t written, committed; /* offsets after the last record */
    int64_t unsettled;          /* the log's end at the end of the load, until that is committed; then -1 */
    /* Reads that wait for that, and until when (monotonic ms) they do. */
    struct mail *reads;
    int64_t reads_wait_until;
    struct coord_wait *waiting, *last;
    struct coord_wait *due_first; /* the first of them that still has a deadline; NULL: none has */
    struct heap_node due;         /* its node in the heap coord->due */
    struct job load;
    /* It waits for its log. The shard is in the middle of a step, so letters about the partition are held,
     * and only then (coord_partition_hold). */
    bool writes;
    struct coord_write write;
    struct mail *held, **last_held;
    bool holds_timers;     /* one of the held letters runs its timers */
    bool is_end_committed; /* the worker's answer to coord_ask_committed */
    int64_t ask_at;        /* when to ask that again: monotonic ms, INT64_MAX: never */
    int load_result;
    int64_t loaded_records, load_began_ms, load_ahead_ms, load_wall_ms;
    /* when to try a load again: monotonic, INT64_MAX: no load waits; and how long to wait the next time */
    int64_t retry_at, retry_ms;
};

struct coord {
    const struct coord_kind *kind;
    struct coord *const *team; /* all members; without a team, this one */
    struct coord *self;
    int team_n, rank; /* team[rank] is this one */
    struct loop *loop;
    struct workers *workers;
    const struct coord_config *config;
    struct coord_log_ops ops;
    _Atomic int32_t partitions_wanted;
    _Atomic int32_t active; /* partitions in COORD_ACTIVE */
    uint64_t seed;
    struct coord_partition **partitions; /* by index; NULL: not led */
    int32_t cap, loading, writing;       /* loading: number of running loads and jobs */
    _Atomic bool stopped;                /* checked by loads */
    struct heap due;                     /* partitions by their next deadline */
    struct timer timer;
    struct image *image; /* the newest metadata, a reference; NULL: none yet */
    struct codec *codec;
};

/* The member of the team that has this partition. */
static inline struct coord *coord_owner(const struct coord *c, int32_t partition) {
    return c->team[(uint32_t)partition % (uint32_t)c->team_n];
}

/* partition.c */
void coord_partition_open(struct coord *c, int32_t index, int32_t leader_epoch);
/* Replaces the shard, if there is one, by an empty one. */
void coord_partition_create_shard(struct coord_partition *p);
void coord_partition_close(struct coord_partition *p);
void coord_partition_set_due(struct coord_partition *p);
/* Around an append. The end delivers the letters that were held, which may free the partition. */
void coord_partition_begin_write(struct coord_partition *p);
void coord_partition_end_write(struct coord_partition *p);
/* Call it first when a message about p is delivered (p may be NULL). True: the message will be
 * delivered again, after those that came before it. */
bool coord_partition_hold(struct coord_partition *p, struct mail *m);
struct shard_now coord_now(const struct coord *c);
/* Sets the state, also in the measures. */
void coord_partition_set_state(struct coord_partition *p, enum coord_state state);

/* load.c */
void coord_load_start(struct coord_partition *p);
/* Runs p->load on a worker of the log's disk, and then `done` on the loop. */
void coord_load_submit(struct coord_partition *p, void (*work)(struct job *j), void (*done)(struct mail *m));
/* It is time to try a load again. */
void coord_load_again(struct coord_partition *p);

/* job.c */
void coord_job_start(struct coord_partition *p, struct shard_job *work);

/* write.c */
/* Appends what a step wrote, and then answers or lets the answer wait. op NULL: there is no request to
 * answer. The partition may still write when this returns. */
void coord_finish_step(struct coord_partition *p, struct coord_op *op, struct shard_result *r);
/* Appends a marker and applies it. */
void coord_write_marker(struct coord_partition *p, struct coord_op *op);
void coord_on_committed(struct coord_partition *p, int64_t offset);
/* The partition was loaded up to p->written: is that committed? It counts as a write until it knows. */
void coord_ask_committed(struct coord_partition *p);
/* Sets p->ask_at, because no news of a commit will come by itself. */
void coord_ask_committed_later(struct coord_partition *p);
/* p->ask_at has come. */
void coord_ask_committed_again(struct coord_partition *p);
void coord_expire_waits(struct coord_partition *p, int64_t now_ms);
void coord_fail_waits(struct coord_partition *p, int16_t error);

/* submit.c */
/* Restarts the reads that wait for the end of the loaded log. */
void coord_release_reads(struct coord_partition *p);
void coord_answer_error(struct coord_op *op, int16_t error);

#endif
