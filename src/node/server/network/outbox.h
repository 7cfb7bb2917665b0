/* The answers that a connection sends, in pieces of memory and of files, as its socket accepts them.
 *
 * One turn sends at most PIECE bytes of files, however fast the client reads, so that the loop's other
 * connections are served. Small slices of recent records are copied, so that they leave in one send() with
 * the bytes around them: sendfile() costs more than the copy, and makes a packet of each. With TLS, which
 * copies them anyway, so are larger ones. All other slices are sent by a job (server/disk_jobs.h), because
 * they may have to come from the disk. It takes the shortcut unless the records are old (krecords.old), or
 * much has to be encrypted.
 *
 * Thread of the connection's loop, with the connection entered. */
#ifndef OTTLA_NODE_SERVER_NETWORK_OUTBOX_H
#define OTTLA_NODE_SERVER_NETWORK_OUTBOX_H

#include <stdbool.h>
#include <stddef.h>

struct connection;
struct outpiece;
struct writer;

struct outbox {
    struct connection *connection;
    struct outpiece *first, **last; /* the pieces that are not sent yet; first NULL: none */
    bool needs_job;                 /* the first piece is of a file, and the socket may have room */
};

void outbox_init(struct outbox *o, struct connection *c);
/* Drops what is not sent yet. */
void outbox_free(struct outbox *o);
/* Sends a burst's answers behind the queued pieces. Returns 0, or an error that ends the connection. */
int outbox_put(struct outbox *o, const struct writer *w);
/* Continues to send when the socket has room again. Returns the same as outbox_put. */
int outbox_send(struct outbox *o);
/* If needs_job: pauses the connection for a turn of sending, which ends in connection_end_sending. */
void outbox_submit_job(struct outbox *o);
/* The bytes of memory that the queued pieces hold. */
size_t outbox_held(const struct outbox *o);

#endif
