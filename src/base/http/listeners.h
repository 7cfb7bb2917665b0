/* Sockets for HTTP, from a list such as "HTTP://127.0.0.1:8080, HTTP://[::1]:8080". */
#ifndef OTTLA_BASE_HTTP_LISTENERS_H
#define OTTLA_BASE_HTTP_LISTENERS_H

#include <stdbool.h>

#include "base/io/net/listen.h"

struct MHD_Daemon;
struct strbuf;

enum { HTTP_LIST_MAX = 8, HTTP_LISTENERS = HTTP_LIST_MAX * LISTEN_SOCKETS, HTTP_HOST_MAX = 256 };

/* One socket. libmicrohttpd takes one for each daemon, so `localhost` in a list becomes two of these. */
struct http_listener {
    char host[HTTP_HOST_MAX]; /* "" and "0.0.0.0": everywhere */
    int port;                 /* the one that was bound, if the list says 0 */
    int fd;                   /* -1: it belongs to the daemon */
    bool secure;              /* HTTPS:// */
    bool is_twin;             /* it has the host and the port of the one before */
    struct MHD_Daemon *daemon;
};

/* Binds all of the list; connections wait. secure: HTTPS is allowed. Returns how many sockets, 0 for an empty
 * list, or an error with one line that begins with `key`, and nothing is bound. */
int http_listeners_open(const char *list, const char *key, bool secure,
                        struct http_listener v[HTTP_LISTENERS], struct strbuf *error);
/* Closes the sockets that no daemon has taken over. */
void http_listeners_close(struct http_listener *v, int n);

#endif
