/* Private to links/. A task's connections to the brokers of one cluster: the source of a link, or this
 * broker's own. No answer of a source counts before its connection has shown the expected cluster id, because
 * an address may have passed to another cluster. The task's thread. */
#ifndef OTTLA_NODE_SERVER_LINKS_BROKERS_H
#define OTTLA_NODE_SERVER_LINKS_BROKERS_H

#include "client/channel.h"
#include "node/server/links/task.h"

struct link_brokers;
struct metadata_response;

/* The owner keeps it, and the request, while it is pending. */
struct broker_call {
    int16_t key;
    int16_t at_least, at_most; /* versions; 0: no bound */
    bool is_probe;             /* its refusal is expected (kafka/wire/probe.h) */
    const void *request;
    struct arena *arena;                    /* for the response and `why` */
    void (*done)(struct broker_call *call); /* from the loop; may be NULL. The task is woken anyway. */
    /* the result */
    bool pending;
    int err; /* as in client/channel.h; OE_MALFORMED; OE_NOTFOUND: the cluster has no such broker */
    const char *why;
    void *response;
    /* private */
    struct channel_call sent;
    struct broker_line *line;
};

/* addresses: HOST:PORT,… cluster_id "": that of the first broker that answers. Takes the security. */
struct link_brokers *link_brokers_of_source(struct task *t, const char *addresses, const char *cluster_id,
                                            struct client_security *security);
/* The other brokers of this cluster, at their addresses in the newest metadata. */
struct link_brokers *link_brokers_of_own_cluster(struct task *t);
/* Pending calls end with OE_CLOSED. NULL is allowed. */
void link_brokers_close(struct link_brokers *b);

/* Learns the ids and addresses of a source's brokers. */
void link_brokers_learn(struct link_brokers *b, const struct metadata_response *metadata);
/* Lets link_brokers_ask_any go to another broker. One that is cut off keeps reporting what it knew last. */
void link_brokers_move_on(struct link_brokers *b);

/* Does not wait. False: there is no such broker; the call has its error, and `done` is not called. An answer
 * that is arriving may take longer than timeout_ms. */
bool link_brokers_send(struct link_brokers *b, int32_t broker, struct broker_call *call, int timeout_ms);
/* Waits until none of these is pending. If the node stops, it ends them. */
void link_brokers_await(struct link_brokers *b, const struct broker_call *calls, int n);
/* Asks one broker of a source after the other, until one answers, all have failed, or the deadline has
 * passed. Returns call->err. */
int link_brokers_ask_any(struct link_brokers *b, struct broker_call *call, int64_t deadline_ms);

#endif
