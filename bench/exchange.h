/* Connections of a measuring client that uses the generated codec: requests of any API, responses as structs.
 * One thread, one epoll. Any failure ends the program, except the loss of a connection with on_close. */
#ifndef OTTLA_BENCH_EXCHANGE_H
#define OTTLA_BENCH_EXCHANGE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "client/connection.h"
#include "kafka/wire/message.h"

enum { CONNECTION_IN_FLIGHT_MAX = 64, KEYS_MAX = 256 };

struct exchange {
    int epoll, port;
    struct arena arena;               /* for the current response */
    struct client_security *security; /* borrowed; TLS without a login, or NULL: in the clear */
    const struct message *requests[KEYS_MAX], *responses[KEYS_MAX]; /* by API key */
    int64_t requests_n;                                             /* sent so far */
};

/* A request without a response yet. */
struct asked {
    int16_t key, version;
    int64_t due; /* ns, set by the caller */
};

enum exchange_state { EXCHANGE_CLOSED, EXCHANGE_CONNECTING, EXCHANGE_IN_HANDSHAKE, EXCHANGE_OPEN };

/* One connection. Responses have the order of the requests. Zeroed, it is closed. */
struct exchange_connection {
    struct exchange *x;
    enum exchange_state state;
    struct stream stream;
    bool waits_to_write;
    void *owner;
    /* The response is valid until this returns. */
    void (*on_answer)(struct exchange_connection *l, const struct asked *asked, const void *answer,
                      int64_t now);
    /* The peer has refused or closed it. It is closed by then, and its requests get no response. */
    void (*on_close)(struct exchange_connection *l);
    struct asked asked[CONNECTION_IN_FLIGHT_MAX]; /* a ring */
    unsigned oldest, in_flight;
    uint8_t *in;
    size_t in_len, in_cap;
    struct writer out;
    size_t out_sent; /* bytes */
};

void exchange_open(struct exchange *x, int port);
void exchange_close(struct exchange *x);
/* Handles responses that have arrived. Waits for them until `until` (ns), but no longer than 50 ms. */
void exchange_serve(struct exchange *x, int64_t until);

/* These do not wait: requests are kept until the connection is open. The first is for the exchange's port. */
void exchange_connect(struct exchange *x, struct exchange_connection *l, void *owner,
                      void (*on_answer)(struct exchange_connection *, const struct asked *, const void *,
                                        int64_t));
void exchange_connect_to(struct exchange *x, struct exchange_connection *l, int port, void *owner,
                         void (*on_answer)(struct exchange_connection *, const struct asked *, const void *,
                                           int64_t),
                         void (*on_close)(struct exchange_connection *));
void exchange_disconnect(struct exchange_connection *l);
/* request: the struct of this API. due: returned with the response. */
void exchange_send(struct exchange_connection *l, int16_t key, int16_t version, const void *request,
                   int64_t due);

/* Repeats FindCoordinator for a key until there is a coordinator. kind 0: of groups, 1: of transactions. */
void exchange_await_coordinator(struct exchange *x, const char *name, int kind);

#endif
