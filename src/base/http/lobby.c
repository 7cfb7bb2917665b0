#include "base/http/lobby.h"

#include <stdlib.h>

#include "base/io/net/socket.h"
#include "base/mem.h"

enum { SPARE_PLACES = 64 };

/* A connection. The HTTP server closes its descriptor only after it has reported the connection's end. */
struct guest {
    int fd;
    enum { WAITING, SERVED, CLOSING } state;
    struct guest *older, *newer; /* while it is WAITING */
};

void lobby_init(struct lobby *l, const struct microhttpd *library, int places) {
    *l = (struct lobby){library, places};
    mutex_init(&l->lock);
}

void lobby_free(struct lobby *l) { mutex_destroy(&l->lock); }

unsigned lobby_connection_limit(const struct lobby *l) { return (unsigned)l->places + SPARE_PLACES; }

/* ---- the list; with the lock ---- */

static void list_add(struct lobby *l, struct guest *g) {
    *g = (struct guest){g->fd, WAITING, .older = l->newest};
    *(l->newest ? &l->newest->newer : &l->oldest) = g;
    l->newest = g;
}

static void list_remove(struct lobby *l, struct guest *g) {
    *(g->older ? &g->older->newer : &l->oldest) = g->newer;
    *(g->newer ? &g->newer->older : &l->newest) = g->older;
    g->state = SERVED;
}

static void make_room(struct lobby *l) {
    while (l->taken >= l->places && l->oldest) {
        struct guest *g = l->oldest;
        list_remove(l, g);
        g->state = CLOSING;
        l->taken--;
        socket_break(g->fd);
    }
}

/* ---- connections ---- */

void lobby_on_connection(void *lobby, struct MHD_Connection *c, void **context,
                         enum MHD_ConnectionNotificationCode event) {
    struct lobby *l = lobby;
    struct guest *g = *context;

    mutex_lock(&l->lock);
    if (event == MHD_CONNECTION_NOTIFY_STARTED) {
        make_room(l);
        g = *context = xcalloc(1, sizeof *g);
        g->fd = l->library->get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        list_add(l, g);
        l->taken++;
    } else if (g) {
        if (g->state == WAITING) list_remove(l, g);
        if (g->state != CLOSING) l->taken--;
        free(g);
        *context = NULL;
    }
    mutex_unlock(&l->lock);
}

static struct guest *guest_of(const struct lobby *l, struct MHD_Connection *c) {
    return l->library->get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

void lobby_leave(struct lobby *l, struct MHD_Connection *c) {
    struct guest *g = guest_of(l, c);
    mutex_lock(&l->lock);
    if (g->state == WAITING) list_remove(l, g);
    mutex_unlock(&l->lock);
}

void lobby_return(struct lobby *l, struct MHD_Connection *c) {
    struct guest *g = guest_of(l, c);
    mutex_lock(&l->lock);
    if (g->state == SERVED) list_add(l, g);
    mutex_unlock(&l->lock);
}
