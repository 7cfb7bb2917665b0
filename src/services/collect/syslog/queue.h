/* The messages between the thread that receives them and the agent's thread.
 *
 * There are two buffers. The receiver fills one while the agent reads the other, and the agent swaps them.
 * The receiver waits for room before it reads from a socket, and then adds all that it got. So a buffer
 * exceeds its size by one read at most. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_QUEUE_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_QUEUE_H

#include <stdatomic.h>

#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "base/strbuf.h"
#include "services/collect/syslog/framer.h"

struct syslog_arrival {
    struct syslog_frame frame;
    struct socket_peer sender;
    int64_t at_ms; /* since 1970 */
};

struct syslog_queue {
    struct mutex lock; /* protects the next three fields */
    struct strbuf filling;
    bool has_ended;    /* the receiver adds no more */
    bool is_abandoned; /* the agent takes no more */
    struct cond has_room;
    int wake[2];          /* the first is readable after `filling` has got a message, or at the end */
    _Atomic int64_t lost; /* for lack of memory */

    /* Only the agent's thread uses these. */
    struct strbuf taken;
    size_t taken_at;
};

/* 0, or OE_LIMIT for lack of descriptors. */
int syslog_queue_init(struct syslog_queue *queue);
void syslog_queue_free(struct syslog_queue *queue);

/* ---- the receiver's thread ---- */

/* false: the queue is abandoned. */
bool syslog_queue_wait_for_room(struct syslog_queue *queue);
void syslog_queue_add(struct syslog_queue *queue, const struct syslog_arrival *arrival);
void syslog_queue_end(struct syslog_queue *queue);

/* ---- the agent's thread ---- */

/* The message lives until the next call. false: there is none now. */
bool syslog_queue_take(struct syslog_queue *queue, struct syslog_arrival *arrival);
/* About how many bytes are waiting. */
int64_t syslog_queue_count_bytes(struct syslog_queue *queue);
/* Has the receiver ended, and is everything taken? */
bool syslog_queue_is_done(struct syslog_queue *queue);
void syslog_queue_abandon(struct syslog_queue *queue);

#endif
