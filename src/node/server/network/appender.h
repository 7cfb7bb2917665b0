/* Gathers the batches of a connection's burst, and appends them in a job (server/disk_jobs.h), so that
 * batches for one partition are written together.
 *
 * The tasks of a flush share their requests' memory, so they run one after another: one job for each log
 * directory, those that are quick first. Tasks of one replica keep their order. */
#ifndef OTTLA_NODE_SERVER_NETWORK_APPENDER_H
#define OTTLA_NODE_SERVER_NETWORK_APPENDER_H

#include <stdbool.h>
#include <stdint.h>

struct codec;
struct connection;
struct logdir;
struct net;
struct replica;

/* A batch, owned by its request. All functions but `done` run in the job, and `append` and `written` with the
 * log's lock held. A task without a replica has only `done`, and so waits for the tasks before it. */
struct append_task {
    struct replica *replica;
    int64_t bytes;
    /* The processor time that it will probably take, and how much of that is for checksumming and copying. */
    int64_t cost_ns, copy_ns;
    /* Does what needs no lock; may be NULL. */
    void (*prepare)(struct append_task *t, struct codec *codec);
    /* Queues the batch with log_append. False: nothing was queued, and the owner knows why. */
    bool (*append)(struct append_task *t, struct codec *codec);
    /* The batch is written, and the high watermark has moved as far as it may. err: 0, or the error of the
     * write. The owner asks the replica whether the batch may be acknowledged or must wait. */
    void (*written)(struct append_task *t, int err);
    /* Called on the loop, in the order of the tasks, when all of them have run. It may free the task. NULL:
     * the task must live until a later one is done. */
    void (*done)(struct append_task *t);

    /* private */
    struct append_task *next;
    struct logdir *dir; /* NULL: it has run */
    bool queued;
};

/* All zero: it is empty. */
struct appender {
    struct append_task *first, *last;
};

/* Loop thread. Takes a reference to the task's replica. */
void appender_add(struct appender *a, struct append_task *t);
/* Loop thread. Empties the appender, and has its tasks run; none is done before this returns. c: the
 * connection whose buffer has the batches, or NULL. It pauses until connection_end_burst. */
void appender_flush(struct appender *a, struct net *n, struct connection *c);

#endif
