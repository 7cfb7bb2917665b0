/* Gathers the batches that one burst of a network loop appends, so that batches for one partition are written
 * together.
 *
 * Nothing is locked while batches are gathered. appender_flush() leaves the loop (base/io/relay.h). Then, for
 * each replica in turn, it locks the log, appends and writes. A slow disk, or a batch that takes long
 * to decompress, holds up only this burst. */
#ifndef OTTLA_NODE_SERVER_NETWORK_APPENDER_H
#define OTTLA_NODE_SERVER_NETWORK_APPENDER_H

#include <stdbool.h>
#include <stdint.h>

struct net;
struct replica;

/* A batch, owned by the request. append and written are called off the loop, with the log's lock held. */
struct append_task {
    struct append_task *next;
    struct replica *replica;
    /* The processor time that it will probably take, and how much of that is for checksumming and copying. */
    int64_t cost_ns, copy_ns;
    /* Does what needs no lock. Called first, off the loop; may be NULL. */
    void (*prepare)(struct append_task *t);
    /* Queues the batch with log_append. False: it was refused, and the owner knows why. */
    bool (*append)(struct append_task *t);
    /* The batch is written, and the high watermark has moved as far as it may. err: 0, or the error of the
     * write. The owner asks the replica whether the batch may be acknowledged or must wait. */
    void (*written)(struct append_task *t, int err);
    /* Called last, once, on the loop. The task may be freed. */
    void (*done)(struct append_task *t);
    bool queued;
};

struct appender {
    struct net *net;
    struct append_task *first, **last;
    bool is_alone; /* while it flushes: one task is all that the loop has to do */
};

void appender_init(struct appender *a, struct net *n);
void appender_add(struct appender *a, struct append_task *t);
/* Writes what is gathered, and wakes fetches that wait for records. Does nothing if nothing is gathered. */
void appender_flush(struct appender *a);

#endif
