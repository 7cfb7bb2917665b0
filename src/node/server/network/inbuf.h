/* Bytes that a connection has received and not handled yet.
 *
 * Buffers are large, shared by the loop's connections, and given back at the end of a burst. A small part of
 * a request moves to a block of its own size, so many slow senders need little memory. Thread of the
 * connection's loop. */
#ifndef OTTLA_NODE_SERVER_NETWORK_INBUF_H
#define OTTLA_NODE_SERVER_NETWORK_INBUF_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct net;
struct stream;

/* A buffer with the bytes [from, to) that are not handled yet. */
struct inbuf {
    size_t from, to, cap;
    size_t counted; /* bytes that were charged with net_hold */
    uint8_t bytes[];
};

/* *b is the connection's buffer; NULL: nothing is waiting. */

/* Reads at most `most` bytes from the client. How many (0: none are there now), or an error: the connection
 * is finished. */
ssize_t inbuf_receive(struct inbuf **b, struct net *n, struct stream *from, size_t most);
/* After a burst: frees an empty buffer, and shrinks one that holds little. */
void inbuf_give_back(struct inbuf **b, struct net *n);
/* Its connection leaves the loop, or has arrived at it: the loop's count of memory follows. */
void inbuf_leave(const struct inbuf *b, struct net *n);
void inbuf_arrive(const struct inbuf *b, struct net *n);
void inbuf_free(struct inbuf *b, struct net *n);

#endif
