#include "services/sql/wire/tunnel.h"

#include "base/bytes.h"
#include "base/container_of.h"
#include "services/sql/wire/reply.h"

enum {
    PIECE = 64 << 10,
    PIECES_AT_ONCE = 8, /* then the other connections have their turn */
    PENDING_MAX = 16 << 20,
};

/* ---- moving bytes ---- */

static void follow_messages(struct sql_tunnel *tunnel, const char *bytes, size_t n) {
    while (n) {
        size_t skipped = tunnel->body_left < n ? tunnel->body_left : n;
        tunnel->body_left -= skipped;
        bytes += skipped;
        n -= skipped;

        for (; n && tunnel->header_n < SQL_HEADER_BYTES; n--)
            tunnel->header[tunnel->header_n++] = (uint8_t)*bytes++;
        if (tunnel->header_n == SQL_HEADER_BYTES) {
            tunnel->body_left = get_u32(tunnel->header + 1) - 4;
            tunnel->header_n = 0;
        }
    }
}

/* What goes to a backend begins with a password, so it is wiped. False: the side has to be waited for. */
static bool send_pending(struct sql_tunnel *tunnel, struct sql_tunnel_side *to) {
    struct strbuf *pending = &to->pending;
    while (to->pending_at < pending->len && !to->is_deaf) {
        ssize_t sent =
            stream_send(&to->stream, pending->s + to->pending_at, pending->len - to->pending_at, false);
        if (sent == OE_AGAIN) {
            if (!to->blocked_at_ms) to->blocked_at_ms = loop_now(tunnel->loop);
            return false;
        }
        if (sent > 0)
            to->pending_at += (size_t)sent;
        else
            to->is_deaf = true;
    }

    if (to == &tunnel->backend && pending->len) explicit_bzero(pending->s, pending->len);
    strbuf_reset(pending);
    to->pending_at = 0;
    to->blocked_at_ms = 0;
    return true;
}

static bool may_read(const struct sql_tunnel_side *from, const struct sql_tunnel_side *to) {
    return !from->has_ended && !sql_tunnel_is_pending(to);
}

static void move_bytes(struct sql_tunnel *tunnel, struct sql_tunnel_side *from, struct sql_tunnel_side *to) {
    for (int pieces = 0; send_pending(tunnel, to) && may_read(from, to); pieces++) {
        if (pieces == PIECES_AT_ONCE) {
            /* A timer for now would fire before the loop has looked at any other socket. */
            if (stream_has_more(&from->stream))
                loop_timer_set(tunnel->loop, &tunnel->next_turn, loop_now(tunnel->loop) + 1);
            return;
        }

        char *room = strbuf_reserve(&to->pending, PIECE);
        ssize_t got = room ? stream_recv(&from->stream, room, PIECE) : OE_NOMEM;
        if (got == OE_AGAIN) return;
        if (got <= 0) {
            from->has_ended = true;
            return;
        }

        to->pending.len = (size_t)got;
        if (from == &tunnel->backend) follow_messages(tunnel, room, (size_t)got);
    }
}

/* A socket for which nothing is awaited leaves the loop, which would report its hang-up again and again. */
static void watch_side(struct sql_tunnel *tunnel, struct sql_tunnel_side *side,
                       const struct sql_tunnel_side *other) {
    uint32_t events = may_read(side, other) ? LOOP_READ : 0;
    if (sql_tunnel_is_pending(side)) events |= LOOP_WRITE;
    if (events == side->watched) return;

    if (!events) {
        loop_remove(tunnel->loop, &side->event);
    } else if (side->watched) {
        loop_change(tunnel->loop, &side->event, events);
    } else if (loop_add(tunnel->loop, &side->event, events)) {
        side->has_ended = side->is_deaf = true;
        events = 0;
    }
    side->watched = events;
}

void sql_tunnel_move(struct sql_tunnel *tunnel) {
    struct sql_tunnel_side *client = &tunnel->client, *backend = &tunnel->backend;
    move_bytes(tunnel, client, backend);
    move_bytes(tunnel, backend, client);

    if (client->has_ended && !sql_tunnel_is_pending(backend) && !backend->is_deaf) {
        socket_end_sending(backend->stream.fd);
        backend->is_deaf = true;
    }
    watch_side(tunnel, client, backend);
    watch_side(tunnel, backend, client);
}

static void on_client(struct loop_fd *event, uint32_t events) {
    struct sql_tunnel *tunnel = container_of(event, struct sql_tunnel, client.event);
    sql_tunnel_move(tunnel);
    tunnel->on_change(tunnel);
}

static void on_backend(struct loop_fd *event, uint32_t events) {
    struct sql_tunnel *tunnel = container_of(event, struct sql_tunnel, backend.event);
    sql_tunnel_move(tunnel);
    tunnel->on_change(tunnel);
}

static void on_next_turn(struct timer *timer) {
    struct sql_tunnel *tunnel = container_of(timer, struct sql_tunnel, next_turn);
    sql_tunnel_move(tunnel);
    tunnel->on_change(tunnel);
}

/* ---- beginning and end ---- */

void sql_tunnel_init(struct sql_tunnel *tunnel, struct loop *loop, struct stream client, int backend,
                     void (*on_change)(struct sql_tunnel *tunnel)) {
    *tunnel = (struct sql_tunnel){.loop = loop,
                                  .on_change = on_change,
                                  .client = {.event = {on_client, client.fd}, .stream = client},
                                  .backend = {.event = {on_backend, backend}, .stream = {backend}},
                                  .next_turn.on_due = on_next_turn};
    strbuf_init(&tunnel->client.pending, PENDING_MAX);
    strbuf_init(&tunnel->backend.pending, PENDING_MAX);
}

void sql_tunnel_end_input(struct sql_tunnel *tunnel) {
    socket_end_sending(tunnel->backend.stream.fd);
    tunnel->backend.is_deaf = true;
    sql_tunnel_move(tunnel);
}

void sql_tunnel_add_error(struct sql_tunnel *tunnel, const struct sql_error *error) {
    if (tunnel->header_n || tunnel->body_left) return;
    sql_reply_error(&tunnel->client.pending, "FATAL", error, NULL);
    sql_tunnel_move(tunnel);
}

static void close_side(struct sql_tunnel *tunnel, struct sql_tunnel_side *side) {
    if (side->watched) loop_remove(tunnel->loop, &side->event);
    stream_end(&side->stream);
    socket_close(side->stream.fd);

    if (side->pending.s) explicit_bzero(side->pending.s, side->pending.len);
    strbuf_free(&side->pending);
}

void sql_tunnel_close(struct sql_tunnel *tunnel) {
    loop_timer_cancel(tunnel->loop, &tunnel->next_turn);
    close_side(tunnel, &tunnel->client);
    close_side(tunnel, &tunnel->backend);
}
