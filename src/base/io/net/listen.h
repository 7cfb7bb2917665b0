/* The sockets of one listener. An address or a name gets one socket, as in Java. `localhost` gets two, at
 * 127.0.0.1 and at ::1: clients may resolve that name to either, and some give up at the first refusal. One
 * socket could serve both families only by listening on all interfaces. */
#ifndef OTTLA_BASE_IO_NET_LISTEN_H
#define OTTLA_BASE_IO_NET_LISTEN_H

enum { LISTEN_SOCKETS = 2 };

struct listen_sockets {
    int fd[LISTEN_SOCKETS]; /* the caller's, to close with socket_close */
    int n;
};

/* Binds one socket, like socket_listen and datagram_listen. If a numeric address fails, errno says why. */
typedef int listen_binder(const char *host, int *port, int queue_size, const char **why);

/* Binds all sockets of a listener to the same port. *port 0: any free one, and *port gets it. `localhost`
 * does without an address that this machine lacks. But it fails if another program has the port on either
 * address, because some of the clients would then talk to that program.
 *
 * Returns 0, OE_EXISTS if the port is taken, or OE_IO. After an error nothing is bound, and `why` has the
 * reason (a static text). Any thread. */
int listen_open(listen_binder *bind_one, const char *host, int *port, int queue_size,
                struct listen_sockets *out, const char **why);

#endif
