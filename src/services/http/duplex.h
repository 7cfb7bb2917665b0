/* A request that is answered while its body still arrives (ROUTE_STREAM, with a chunked body).
 *
 * libmicrohttpd sends nothing while it receives. So it only receives here, and the answer goes to the socket
 * from one thread that all such requests share. The connection ends with such an answer. But if the body is
 * complete before the first byte of the answer is due, as it is from most clients that send chunks, the HTTP
 * server gets the answer to send, and the connection stays open. */
#ifndef OTTLA_SERVICES_HTTP_DUPLEX_H
#define OTTLA_SERVICES_HTTP_DUPLEX_H

#include "base/io/worker.h"
#include "services/http/holders.h"
#include "services/http/request.h"

struct duplex;
struct duplexes;

/* What it borrows outlives the duplexes. */
struct duplexes_options {
    struct workers *workers;
    struct holders *holders;
    size_t unread_max; /* bytes that a route may leave untaken */
    int64_t idle_ms;
    /* On a worker: lets the route check the request (first), or take from q->body. false: the answer ends. */
    bool (*turn)(struct web_request *q, bool first);
    /* These pause and resume the connection. Call suspend within the calls below, resume on any thread. */
    void (*suspend)(struct web_request *q);
    void (*resume)(struct web_request *q);
    /* After duplex_end, on any thread: the request is no longer used. */
    void (*release)(struct web_request *q);
};

/* Its thread starts with the first request. */
struct duplexes *duplexes_create(const struct duplexes_options *o);
/* Ends all requests; afterwards no connection is suspended, and nothing is given to the workers. */
void duplexes_close(struct duplexes *all);
/* After the workers and the HTTP server have ended. */
void duplexes_free(struct duplexes *all); /* NULL is allowed */

/* ---- on the HTTP server's thread ---- */

/* The header has come; suspends the connection. expects: the client waits for "100 Continue". NULL: there is
 * no descriptor or thread for it, or the web process closes. */
struct duplex *duplex_begin(struct duplexes *all, struct web_request *q, int fd, bool expects);

enum duplex_verdict {
    DUPLEX_GO_ON,
    DUPLEX_ANSWER, /* send what the request holds, as for any other */
    DUPLEX_CLOSE,  /* close the connection without a word */
};

/* Each later call of the HTTP server, with the bytes that it brings, if any. */
enum duplex_verdict duplex_step(struct duplex *d, const char *bytes, size_t n);
/* The HTTP server is done with the request. */
void duplex_end(struct duplex *d);

#endif
