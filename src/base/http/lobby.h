/* Keeps a listener open to newcomers. libmicrohttpd's timeout starts over with every byte, so clients that
 * send their header slowly could keep all places for good. The lobby lists the connections that are not being
 * served: those between two requests, within a header, or without a login. When the listener is full, the one
 * that has been there longest is closed. Any thread of the HTTP server. */
#ifndef OTTLA_BASE_HTTP_LOBBY_H
#define OTTLA_BASE_HTTP_LOBBY_H

#include "base/http/library.h"
#include "base/io/thread.h"

struct lobby {
    const struct microhttpd *library;
    int places;
    struct mutex lock; /* guards all fields below */
    int taken;
    struct guest *oldest, *newest;
};

void lobby_init(struct lobby *l, const struct microhttpd *library, int places);
void lobby_free(struct lobby *l); /* after the HTTP server has stopped */
/* For MHD_OPTION_CONNECTION_LIMIT: the places, and some for connections that are still being closed. */
unsigned lobby_connection_limit(const struct lobby *l);
/* For MHD_OPTION_NOTIFY_CONNECTION, with the lobby as its argument. A new connection begins in the lobby. */
void lobby_on_connection(void *lobby, struct MHD_Connection *c, void **context,
                         enum MHD_ConnectionNotificationCode event);

/* The connection is being served, and keeps its place. */
void lobby_leave(struct lobby *l, struct MHD_Connection *c);
/* Its request is over. */
void lobby_return(struct lobby *l, struct MHD_Connection *c);

#endif
