/* An HTTP request on its way through libmicrohttpd. Its thread, one for each listener, only moves bytes:
 *
 *   NEW      the header has come: is the request allowed at all? -> BODY, LOGIN, or refused at once
 *   LOGIN    a body is announced, and a worker checks the login before any of it is read -> BODY or REFUSED
 *   BODY     collects the body -> WORKING, or ANSWERING for a route that is answered at once
 *   REFUSED  the request has its answer before its body is complete; the rest of the body is dropped
 *   WORKING  the connection is suspended, and a worker has the request, or it pauses -> ANSWERING
 *   ANSWERING  sends; when a piece of a long answer has left, the worker makes the next one, after a pause
 *              if there was nothing to tell
 *   DUPLEX   instead of BODY and WORKING, for a request that is answered while it arrives (duplex.h)
 *
 * So a slow reader costs memory for one piece (services/http/holders.h), and no thread. A connection that is
 * suspended is the worker's; otherwise the request is that thread's.
 *
 * A request waits for a worker in a lane of its tenant (services/host/tenants.h). One whose login is not
 * remembered does no more than log in while it is in the lane of its address. */
#ifndef OTTLA_SERVICES_HTTP_EXCHANGE_H
#define OTTLA_SERVICES_HTTP_EXCHANGE_H

#include "base/http/lobby.h"
#include "base/io/thread.h"
#include "services/host/host.h"
#include "services/http/duplex.h"
#include "services/http/guard.h"
#include "services/http/holders.h"
#include "services/http/refusals.h"
#include "services/http/route.h"

/* What all requests share. Begins as zeros. */
struct exchanges {
    struct service_host *host; /* the server's; each request has that of its cluster */
    struct web_site site;
    struct microhttpd library;
    struct duplexes *duplexes;
    struct guard guard;
    atomic_bool has_warned_of_proxy, has_warned_of_name, has_warned_of_rebinding; /* each is logged once */
    atomic_bool has_warned_of_open_proxy, has_warned_of_plain_login;
    struct holders holders;
    struct bodies bodies;
    size_t large_body_max;

    /* Protects the fields below and the figures' times; held while a request is given to the workers. */
    struct mutex lock;
    bool draining;
    struct refusals refusals;
};

/* The first argument of the callbacks below: one for each listener. */
struct exchange_listener {
    struct exchanges *all;
    bool secure; /* by HTTPS */
    struct lobby lobby;
};

/* These follow the four steps of server.h. */
void exchanges_init(struct exchanges *all, struct service_host *host);
void exchanges_start(struct exchanges *all, const struct web_site *site);
void exchanges_drain(struct exchanges *all);
void exchanges_free(struct exchanges *all);

/* The callbacks of libmicrohttpd, on a listener's thread: the request line has come; the header has come, or
 * a part of the body, or a suspended connection resumes; the request is over, answered or not. */
void *exchange_begin(void *arg, const char *uri, struct MHD_Connection *c);
enum MHD_Result exchange_step(void *arg, struct MHD_Connection *c, const char *url, const char *method,
                              const char *version, const char *body, size_t *body_n, void **state);
void exchange_end(void *arg, struct MHD_Connection *c, void **state, enum MHD_RequestTerminationCode why);

#endif
