/* Passes bytes between a client and its backend, on a loop. A side is read again only after the other has
 * taken the last bytes, so a slow reader slows down its writer.
 *
 * The backend never has the client's socket. So TLS and its key stay in the web process, which also sees a
 * client leave or stall, and can still send an error after the backend has crashed. */
#ifndef OTTLA_SERVICES_SQL_WIRE_TUNNEL_H
#define OTTLA_SERVICES_SQL_WIRE_TUNNEL_H

#include "base/io/loop.h"
#include "base/io/net/stream.h"
#include "services/sql/wire/message.h"

struct sql_tunnel_side {
    struct loop_fd event;
    uint32_t watched; /* the events that the loop waits for; 0: it does not have the socket */
    struct stream stream;
    struct strbuf pending; /* for this side; the bytes from pending_at on are still to be sent */
    size_t pending_at;
    int64_t blocked_at_ms; /* when it first did not take these bytes; monotonic. 0: it is not so */
    bool has_ended;        /* it will send nothing more, or is not listened to any more */
    bool is_deaf;          /* it takes nothing more; what is for it is dropped */
};

struct sql_tunnel {
    struct loop *loop;
    /* After each event. The owner may close and free the tunnel in it. */
    void (*on_change)(struct sql_tunnel *tunnel);
    struct sql_tunnel_side client, backend;
    struct timer next_turn; /* for bytes that TLS has read ahead, which no event announces */

    /* Where the backend's output stands within a message. */
    uint8_t header[SQL_HEADER_BYTES];
    size_t header_n, body_left;
};

/* Takes over both sockets. Fill backend.pending with what the backend reads first, then call
 * sql_tunnel_move. */
void sql_tunnel_init(struct sql_tunnel *tunnel, struct loop *loop, struct stream client, int backend,
                     void (*on_change)(struct sql_tunnel *tunnel));
void sql_tunnel_close(struct sql_tunnel *tunnel);

/* Moves what can be moved now, and lets the loop wait for the rest. It does not call on_change. */
void sql_tunnel_move(struct sql_tunnel *tunnel);
/* Does something wait for this side to take it? */
static inline bool sql_tunnel_is_pending(const struct sql_tunnel_side *side) { return side->pending.len > 0; }

/* Lets the backend read an end instead of more messages. */
void sql_tunnel_end_input(struct sql_tunnel *tunnel);
/* After the backend's output has ended: adds a FATAL error, unless that ended within a message. */
void sql_tunnel_add_error(struct sql_tunnel *tunnel, const struct sql_error *error);

#endif
