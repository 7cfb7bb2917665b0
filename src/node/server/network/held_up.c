/* See held_up.h. */
#include "node/server/network/held_up.h"

#include "base/io/net/socket.h"
#include "base/log.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"

enum { SILENT_MS = 1000 };

static bool needs_log(const struct request *r) {
    if (!r->handler) return false;

    int16_t key = r->handler->key;
    return r->asks_coordinator || key == API_PRODUCE || key == API_FETCH || key == API_SHARE_FETCH ||
           key == API_SHARE_ACKNOWLEDGE || key == API_LIST_OFFSETS || key == API_WRITE_TXN_MARKERS;
}

/* A connection that is paused waits for a job. Other requests may wait for a worker or a coordinator, but
 * only if they came before the hang was found. */
static bool is_held_up(const struct connection *c, int64_t found_ms) {
    if (c->listener != API_BROKER || c->closing) return false;
    if (c->paused) return true;
    return c->first && c->first->began_ms <= found_ms && needs_log(c->first);
}

void net_close_held_up(struct net *n, int64_t found_ms) {
    int64_t silent_since = loop_now(n->loop) - SILENT_MS;

    for (struct connection *c = n->oldest, *next; c && c->active_ms <= silent_since; c = next) {
        next = c->newer;
        if (!is_held_up(c, found_ms)) continue;

        /* A paused connection is closed only when its job is done, and the client must not wait. */
        LOG_LIMITED(LOG_INFO, "server", "closing %s:%d: its request may be waiting for a disk that hangs",
                    c->peer.host, c->peer.port);
        socket_break(c->stream.fd);
        connection_close(c, NULL);
    }
}
