/* Requests from this broker to others, by broker id. They use the inter-broker listener, the address in the
 * newest metadata, and one connection to each broker, which is kept and shared. Callers do not use this for
 * what this node has itself; they have shorter ways to it. Source: InterBrokerSendThread.
 *
 *     struct question { struct peer_call call; struct list_offsets_request in; … } *q = …;
 *     q->call = (struct peer_call){
 *         .broker = leader, .key = API_LIST_OFFSETS, .request = &q->in, .deadline_ms = …, .done = answered};
 *     peers_send(peers, &q->call);
 *
 * Answers come in the order of the requests, and a broker works on one request of a connection at a time. A
 * caller with many questions of one kind gathers them (node/server/coordination/gather.h).
 *
 * A question that has failed does not reach the broker later, even if it was still on its way. Otherwise a
 * transaction marker that was repeated at the new leader could end the producer's next transaction when the
 * old leader leads again. */
#ifndef OTTLA_NODE_SERVER_NETWORK_PEERS_H
#define OTTLA_NODE_SERVER_NETWORK_PEERS_H

#include <stdint.h>

#include "base/io/loop.h"
#include "client/channel.h"

struct node;
struct peers;

/* Embedded in its owner, which keeps it and the request until `done`. */
struct peer_call {
    int32_t broker;      /* not this node */
    int16_t key;         /* enum api_key */
    int16_t at_least;    /* version; 0: any */
    const void *request; /* struct of that API */
    int64_t deadline_ms; /* monotonic; INT64_MAX: none */
    /* On the loop's thread, exactly once, never from within peers_send. err 0: `response` is the API's
     * struct, valid until done returns. OE_NOTFOUND: the metadata does not have the broker, or it is fenced.
     * OE_CLOSED: it cannot be reached, the connection ended before the answer (the request may have been
     * carried out), or this node is stopping. OE_TIMEOUT. OE_UNSUPPORTED: it does not know the API or its
     * version. OE_INVALID: the request cannot be encoded. OE_MALFORMED, OE_LIMIT: its answer cannot be
     * decoded. */
    void (*done)(struct peer_call *c, int err, const void *response);
    /* private */
    struct peers *peers;
    struct channel_call call;
    struct mail mail;
};

/* Borrows the node and the loop. */
struct peers *peers_create(struct node *n, struct loop *loop);
/* Any thread. */
void peers_send(struct peers *p, struct peer_call *c);
/* On the loop's thread, from a letter or a timer, not within `done`: the same without a letter. If the broker
 * cannot be asked at all, `done` is called from within. */
void peers_send_here(struct peers *p, struct peer_call *c);
/* Any thread: brokers have changed. Questions to a broker that is now fenced, gone or at another address end
 * with OE_CLOSED at once instead of after their time-out, because its partitions have other leaders. */
void peers_changed(struct peers *p);
/* On the loop's thread, not within `done`: waiting questions end with OE_CLOSED, and so does every later one.
 */
void peers_stop(struct peers *p);
/* After peers_stop, when no more questions come. */
void peers_destroy(struct peers *p);
struct loop *peers_loop(const struct peers *p);

#endif
