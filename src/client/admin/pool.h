/* Keeps clients between requests, so that a request seldom has to connect and log in.
 *
 * A pool has one identity: all its clients log in with the `security` that it was created with, and it takes
 * back no others. A server that acts for several users has a pool for each. Any thread. */
#ifndef OTTLA_CLIENT_ADMIN_POOL_H
#define OTTLA_CLIENT_ADMIN_POOL_H

#include "base/io/thread.h"
#include "base/vec.h"
#include "client/admin/admin.h"
#include "client/admin/why.h"

enum { CLIENT_POOL_IDLE_MS = 60 * 1000 }; /* a client that has been idle for longer is not worth keeping */

struct idle_client {
    struct client *client;
    int64_t since_ms; /* monotonic */
};

struct client_pool {
    struct client_options options; /* what its clients are created with; never changes */

    /* private */
    int idle_max;
    struct known_brokers *own_brokers; /* if the options had none */
    struct mutex lock;                 /* protects the fields below */
    VEC(struct idle_client) idle;      /* the oldest first */
    bool is_closed;
};

/* Does not connect. It borrows what the options point to; `bootstrap` must be a valid list by the time that a
 * client is taken. idle_max: the most idle clients that it keeps. */
void client_pool_init(struct client_pool *pool, const struct client_options *options, int idle_max);
/* Call it only after all its clients have been returned. */
void client_pool_free(struct client_pool *pool);

/* A client for one thread, until it is returned. Does not connect, and never waits for another thread. */
struct client *client_pool_take(struct client_pool *pool);
/* The client forgets its origin and stops probing. It may be destroyed, as may others that were idle for
 * CLIENT_POOL_IDLE_MS. */
void client_pool_return(struct client_pool *pool, struct client *client);
/* Destroys the clients that have been idle for at least idle_ms; with 0, all that are not in use. */
void client_pool_close_idle(struct client_pool *pool, int idle_ms);
/* Keeps no client from now on, so that each request has to log in. */
void client_pool_close(struct client_pool *pool);

/* ---- a client with an arena ---- */

struct pooled_client {
    struct admin admin; /* first; its `fail` fills the next two */
    char failure[CLIENT_WHY_MAX];
    struct admin_why why;
    struct client_pool *pool;
};

/* Like client_pool_take. The arena's limit is the options' max_response. */
struct pooled_client *pooled_client_take(struct client_pool *pool);
/* Frees it, and what is in its arena. */
void pooled_client_return(struct pooled_client *pooled);

#endif
