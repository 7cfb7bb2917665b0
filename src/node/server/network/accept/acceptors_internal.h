/* Shared by acceptor.c, which accepts connections, and acceptors.c, which opens and closes listeners. */
#ifndef OTTLA_NODE_SERVER_NETWORK_ACCEPT_ACCEPTORS_INTERNAL_H
#define OTTLA_NODE_SERVER_NETWORK_ACCEPT_ACCEPTORS_INTERNAL_H

#include <stdatomic.h>
#include <stdbool.h>

#include "base/io/loop.h"
#include "base/io/net/listen.h"
#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "node/server/network/accept/acceptor.h"
#include "node/server/network/accept/acceptors.h"
#include "node/server/network/accept/connection_limits.h"
#include "node/server/network/security/sasl_listener.h"
#include "node/server/network/security/tls_listener.h"

struct config;
struct connection_rates;
struct connection_source;
struct evictor;
struct refused;

struct acceptor_socket {
    struct loop_fd io;
    struct acceptor *acceptor;
};

struct acceptor {
    struct acceptor_socket sockets[LISTEN_SOCKETS]; /* they share all limits, and are watched together */
    int sockets_n;                                  /* 0: closed */
    struct acceptors *all;
    struct acceptor *next;
    struct timer retry;
    struct timer full; /* while it waits for room, it notes that as a symptom */
    struct listener_limit limit;
    struct connection_source *rate;
    struct timer slow; /* a connection came too fast, or descriptors are short: it and those behind it wait */
    struct socket_peer slow_peer;
    int slow_fd;
    enum api_listener kind;
    struct connection_limits *limits; /* the limits for its kind of listener */
    _Atomic int refs;                 /* the list's and each connection's */
    bool early;                       /* early.start.listeners: it does not wait for the authorizer */
    bool begun;                       /* acceptors_start has had it; of the list */
    bool accepting;                   /* the socket is looked at, or will be again */
    bool waiting;                     /* for room: the socket is not looked at */
    atomic_bool ended;                /* acceptor_has_ended */
    struct acceptor *next_waiting;
    struct mail begin, end;     /* from the control thread to the accepting loop */
    struct tls_listener *tls;   /* NULL: plain */
    struct sasl_listener *sasl; /* NULL: nobody has to log in */
    char *name;
    _Atomic int64_t logins[LOGINS];   /* by enum login_outcome */
    struct listener_traffic *traffic; /* one for each network loop */
};

/* The accepting loop (network->accept_net) watches all sockets and owns everything here but the list. */
struct acceptors {
    struct node *node;
    struct connection_limits limits[2]; /* brokers' and controllers' listeners are counted apart: limits_of */
    struct connection_rates *rates;
    struct evictor *evictor;
    int backlog, send_bytes, receive_bytes;
    unsigned next_net;
    struct acceptor *waiting; /* those that wait for room */
    _Atomic int waiting_n;
    struct mail wake; /* to the accepting loop: a connection has closed */
    atomic_bool wake_posted;
    struct refused *refused;
    int refused_n;
    /* The list has a lock that no loop takes: a thread that changes it may have to ask a name server. */
    struct mutex list_lock;
    struct acceptor *first;
    bool running, closed;
};

/* Control thread, or before it runs. NULL with one line in *error. */
struct acceptor *acceptor_open(struct acceptors *a, const struct listener *l, const struct config *config,
                               int *port, struct strbuf *error);
/* Any thread: it accepts connections from now on. */
void acceptor_begin(struct acceptor *l);
/* Any thread, when it is in no list any more: closes its socket and its connections, and gives it back. */
void acceptor_end(struct acceptor *l);
/* The accepting loop, or when it has ended: closes the listening sockets. */
void acceptor_close(struct acceptor *l);
/* Any thread: there may be room. */
void acceptors_look_for_room(struct acceptors *a);
/* When the accepting loop has ended. */
void acceptors_drop_refused(struct acceptors *a);

#endif
