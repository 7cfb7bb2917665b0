#include "base/http/listeners.h"

#include <string.h>

#include "base/err.h"
#include "base/host_port.h"
#include "base/io/net/socket.h"
#include "base/strbuf.h"

enum { BACKLOG = 64 };

/* HTTP://host:port or HTTPS://host:port. 0 or OE_MALFORMED. */
static int parse(const char *s, size_t n, struct http_listener *l) {
    struct host_port at;
    l->secure = n > 8 && !strncasecmp(s, "https://", 8);
    if ((!l->secure && (n <= 7 || strncasecmp(s, "http://", 7) != 0)) || !host_port_parse(s, n, &at))
        return OE_MALFORMED;
    if (at.port > 65535 || at.host_len >= sizeof l->host) return OE_MALFORMED;
    memcpy(l->host, at.host, at.host_len);
    l->host[at.host_len] = 0;
    l->port = at.port;
    return 0;
}

/* Returns how many sockets it has put at `l`, or an error. */
static int open_one(const char *s, size_t n, const char *key, bool secure, struct http_listener *l,
                    struct strbuf *error) {
    const char *why = NULL;
    *l = (struct http_listener){.fd = -1};
    if (parse(s, n, l) || (l->secure && !secure)) {
        strbuf_addf(error, "%s: %.*s is not HTTP://host:port%s", key, (int)n, s,
                    secure ? " or HTTPS://host:port" : "");
        return OE_MALFORMED;
    }

    struct listen_sockets sockets;
    if (listen_open(socket_listen, l->host, &l->port, BACKLOG, &sockets, &why)) {
        strbuf_addf(error, "cannot listen on %s:%d (%s): %s", l->host, l->port, key, why);
        return OE_IO;
    }
    for (int i = 0; i < sockets.n; i++) {
        l[i] = l[0];
        l[i].fd = sockets.fd[i];
        l[i].is_twin = i > 0;
    }
    return sockets.n;
}

int http_listeners_open(const char *list, const char *key, bool secure,
                        struct http_listener v[HTTP_LISTENERS], struct strbuf *error) {
    static const char between[] = ", ";
    int n = 0, listed = 0, err = 0;
    size_t len;
    for (const char *p = list + strspn(list, between); *p && !err; p += len, p += strspn(p, between)) {
        len = strcspn(p, between);
        if (listed++ == HTTP_LIST_MAX) {
            strbuf_addf(error, "%s: more than %d listeners", key, HTTP_LIST_MAX);
            err = OE_LIMIT;
        } else {
            int opened = open_one(p, len, key, secure, &v[n], error);
            if (opened < 0)
                err = opened;
            else
                n += opened;
        }
    }
    if (err) http_listeners_close(v, n);
    return err ? err : n;
}

void http_listeners_close(struct http_listener *v, int n) {
    for (int i = 0; i < n; i++)
        if (v[i].fd >= 0) socket_close(v[i].fd);
}
