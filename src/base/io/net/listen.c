#include "base/io/net/listen.h"

#include <errno.h>
#include <stdbool.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/net/socket.h"
#include "base/io/sim/sim.h"

enum { FREE_PORT_ATTEMPTS = 16 };

static bool is_missing_address(int cause) { return cause == EAFNOSUPPORT || cause == EADDRNOTAVAIL; }

/* Binds those of the two loopback addresses that the machine has. Returns 0 or an errno. */
static int bind_loopbacks(listen_binder *bind_one, int *port, int queue_size, struct listen_sockets *out,
                          const char **why) {
    static const char *const addresses[LISTEN_SOCKETS] = {"127.0.0.1", "::1"};

    for (int i = 0; i < LISTEN_SOCKETS; i++) {
        int fd = bind_one(addresses[i], port, queue_size, why), cause = errno;
        if (fd >= 0) out->fd[out->n++] = fd;
        if (fd >= 0 || is_missing_address(cause)) continue;

        if (out->n && cause == EADDRINUSE)
            *why = "Address already in use on ::1, so some clients of localhost would reach another program. "
                   "Stop that program, choose another port, or listen on 127.0.0.1 instead of localhost";
        while (out->n) socket_close(out->fd[--out->n]);
        return cause;
    }
    return out->n ? 0 : EADDRNOTAVAIL;
}

int listen_open(listen_binder *bind_one, const char *host, int *port, int queue_size,
                struct listen_sockets *out, const char **why) {
    *out = (struct listen_sockets){0};
    if (!host || strcasecmp(host, "localhost") != 0 || simulated()) {
        errno = 0; /* a name that cannot be resolved may not set it */
        int fd = bind_one(host, port, queue_size, why);
        if (fd < 0) return errno == EADDRINUSE ? OE_EXISTS : OE_IO;
        out->fd[out->n++] = fd;
        return 0;
    }

    /* The kernel chooses a port that is free on the first address. It may be taken on the second. */
    int attempts = *port ? 1 : FREE_PORT_ATTEMPTS, cause = EADDRINUSE;
    while (cause == EADDRINUSE && attempts--) {
        int bound = *port;
        cause = bind_loopbacks(bind_one, &bound, queue_size, out, why);
        if (!cause) *port = bound;
    }
    if (!cause) return 0;
    return cause == EADDRINUSE ? OE_EXISTS : OE_IO;
}
