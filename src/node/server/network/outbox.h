/* The answers that a connection sends, in pieces of memory and of files, as its socket accepts them.
 *
 * One turn sends at most PIECE bytes of files, however fast the client reads, so that the loop's other
 * connections are served. Small slices of recent records are copied, so that they leave in one send() with
 * the bytes around them: sendfile() costs more than the copy, and makes a packet of each. With TLS, which
 * copies them anyway, so are larger ones. Old records (krecords.old) may have to come from the disk. They are
 * sent if the page cache has them; otherwise a worker reads them first, and the connection waits for that,
 * not the loop.
 *
 * Thread of the connection's loop, with the connection entered. */
#ifndef OTTLA_NODE_SERVER_NETWORK_OUTBOX_H
#define OTTLA_NODE_SERVER_NETWORK_OUTBOX_H

#include <stddef.h>

struct connection;
struct outpiece;
struct reading;
struct writer;

struct outbox {
    struct connection *connection;
    struct outpiece *first, **last; /* the pieces that are not sent yet; first NULL: none */
    struct reading *reading;        /* a worker's read from the disk; NULL: none is running */
    size_t turn;                    /* bytes of files that may leave in this turn */
};

void outbox_init(struct outbox *o, struct connection *c);
/* Drops what is not sent yet. */
void outbox_free(struct outbox *o);
/* Sends a burst's answers behind the queued pieces. Returns 0, or an error that ends the connection. */
int outbox_put(struct outbox *o, const struct writer *w);
/* Continues to send when the socket has room again. Returns the same as outbox_put. */
int outbox_send(struct outbox *o);
/* The bytes of memory that the queued pieces hold. */
size_t outbox_held(const struct outbox *o);

#endif
