/* A network loop: it owns connections and runs their requests. There are several, all alike.
 *
 * A loop never waits for a disk: that is left to jobs (server/disk_jobs.h). */
#ifndef OTTLA_NODE_SERVER_NETWORK_NET_H
#define OTTLA_NODE_SERVER_NETWORK_NET_H

#include <stdatomic.h>
#include <stdbool.h>

#include "base/io/loop.h"
#include "base/io/thread.h"
#include "base/metrics/counter.h"
#include "base/vec.h"
#include "kafka/wire/writer.h"
#include "node/server/network/balance.h"
#include "node/server/network/network.h"
#include "node/server/network/request.h"

struct acceptor;
struct access_cache;
struct codec;
struct complaint_plans;
struct inbuf;
struct node;
struct measures;

enum { POOLED_BUFFERS = 8, POOLED_REQUESTS = 64 };
enum { NET_READ_BYTES = 1024 }; /* so that many small requests count as load, too */

/* The working state of a network loop. */
struct burst {
    struct net *net;               /* NULL: it is a job's (request_run_job), which has only the codec */
    struct connection *connection; /* that is entered (connection_enter) */
    struct writer out;             /* the answers */
    struct codec *codec;           /* for recompression and looking into compressed batches */
    struct access_cache *allowed;  /* owned; NULL: nothing was asked yet */
    struct request *handling;      /* in its handler, since; while quotas on time are set */
    int64_t handling_since;        /* ns */
    int64_t checks_until;          /* ns; server/validation. 0: nothing was checked in this burst */
};

/* Returns the burst of the loop that the calling thread runs, or of its request's job. */
static inline struct burst *burst_here(void) { return this_thread.own; }

struct net {
    struct loop *loop;
    struct node *node;
    int index;
    struct thread thread;
    char name[16]; /* its thread's */
    struct burst burst;
    struct codec *spare_codec; /* for the next job of an appender; may be NULL */
    struct inbuf *spare[POOLED_BUFFERS];
    int spare_count;
    struct request *free_requests;
    int free_count;
    struct connection *oldest, *newest; /* by last activity; for connections.max.idle.ms */
    /* The same connections, each in a slot that it keeps, for a walk that pauses. NULL: the slot is free. */
    VEC(struct connection *) slots;
    VEC(int) free_slots;
    struct timer idle_timer;
    struct connection *retry,
        /* connections that are not read from while too many bytes are queued, in the order in which they came
         */
        **retry_last;
    struct timer retry_timer;
    struct memory_share memory; /* this loop's share of node->network->request_memory */
    int64_t held_bytes;         /* how much of that share holds parts of requests and of answers */
    struct timer pressure_timer;
    struct connection *turn; /* the connection of this loop that has the turn (request_memory) */
    struct timer turn_timer;
    int handshakes; /* handshakes since memory was given back */
    struct timer calm_timer;
    _Atomic int connections;
    struct balance balance;
    struct counter traffic; /* bytes received and sent, and NET_READ_BYTES more for each read */
    struct mail retire;
    atomic_bool retiring;
    /* requests that end together, and fetches to look at again; the newest first */
    _Atomic(struct mail *) settled;
    _Atomic bool settled_posted;
    struct mail settled_mail;
    struct mail *settling;             /* those that were taken from there */
    struct measures *_Atomic measures; /* owned; NULL: nothing is measured yet. Any thread may set it once */
    struct complaint_plans *plans;     /* owned; NULL before the first answer */
};

/* Is there memory for requests? */
enum memory_state net_memory_state(struct net *n);
/* Counts the memory of parts of requests and answers that stay; bytes < 0: it was given back. */
void net_hold(struct net *n, int64_t bytes);
/* The connection continues after a moment, because memory is short. */
void net_retry_later(struct net *n, struct connection *c);
void net_retry_forget(struct net *n, struct connection *c);
/* Memory was given back: waiting connections need not wait for the timer. */
void net_retry_soon(struct net *n);
/* Arms the timer of connections.max.idle.ms. */
void net_watch_idle(struct net *n);
/* A handshake is over. After a wave of handshakes, their memory is returned to the system: it lies scattered
 * between the connections, and would double the cost of each. */
void net_count_handshake(struct net *n);
/* The answers were sent, or are to be dropped: forgets them, and their references to files. */
void burst_out_reset(struct burst *b);
/* Any thread: m is delivered at the end of the running burst, or soon. Letters that arrive together are
 * delivered in reverse order: the last one of a connection to be delivered is then the one for which its
 * answers wait. */
void net_settled(struct net *n, struct mail *m);
/* Any thread: once the loop is not used any more (node->network->nets_used), its connections are closed. */
void net_retire(struct net *n);
/* Its thread: closes the connections that the acceptor accepted. */
void net_close_from(struct net *n, const struct acceptor *a);
struct net *net_create(struct node *node, int index);
void net_start(struct net *n);
/* Any thread: closes the connections and ends the thread; net_join waits for it. */
void net_stop(struct net *n);
void net_join(struct net *n);
/* Any thread, after all threads that write to its loop have ended: reads the last letters, so that each
 * request is finished. */
bool net_settle(struct net *n);
void net_destroy(struct net *n);

struct request *net_request_new(struct net *n);
void net_request_free(struct net *n, struct request *r);
/* The end of a burst: delivers what was settled. */
void net_burst_end(struct net *n);

#endif
