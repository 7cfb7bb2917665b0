/* Whole messages over a socket, for a thread that may block. One thread at a time. */
#ifndef OTTLA_SERVICES_SQL_WIRE_CHANNEL_H
#define OTTLA_SERVICES_SQL_WIRE_CHANNEL_H

#include "base/io/net/stream.h"
#include "base/kstr.h"
#include "base/strbuf.h"

struct sql_channel {
    struct stream stream;
    int64_t deadline_ms; /* for every call that waits; monotonic. 0: none */
    /* How long the peer may be silent within a message, or before one that is expected. 0: forever. */
    int64_t stall_ms;
    bool expects_message; /* sql_channel_receive resets it */
    bool has_stalled;     /* that was the reason for OE_TIMEOUT */
    struct strbuf in;     /* its bytes from in_at on are not taken yet */
    size_t in_at;
    struct strbuf out; /* append messages here */
    size_t out_at;     /* so many of its bytes have left */
    bool is_broken;    /* a flush has failed, and all later ones do */
};

void sql_channel_init(struct sql_channel *channel, int fd);
/* Wipes what was read. It leaves the stream as it is. */
void sql_channel_free(struct sql_channel *channel);

/* The functions that block return 0, OE_CLOSED, OE_TIMEOUT or OE_NOMEM. */

/* *body lives until the next call. OE_LIMIT: it was longer than `most` and has been skipped, and *kind is
 * set. OE_MALFORMED: no message has such a length. */
int sql_channel_receive(struct sql_channel *channel, size_t most, char *kind, struct kstr *body);
/* The same for a message without a letter. One that is too long is OE_MALFORMED. */
int sql_channel_receive_startup(struct sql_channel *channel, size_t most, struct kstr *body);
/* Waits for at most so many ms. true: the next message is there as a whole, and has at most `most` bytes. */
bool sql_channel_await(struct sql_channel *channel, size_t most, int ms);
/* What has been read beyond the last message. */
struct kstr sql_channel_unread(const struct sql_channel *channel);

/* Sends `out`, and empties it. */
int sql_channel_flush(struct sql_channel *channel);
/* The same within so many ms. After OE_TIMEOUT the rest is kept for the next flush. */
int sql_channel_flush_within(struct sql_channel *channel, int ms);
/* Takes over a new `tls`. Also OE_INVALID, with tls_why. */
int sql_channel_start_tls(struct sql_channel *channel, struct tls *tls);

#endif
