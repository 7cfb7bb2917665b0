/* An HTTP request on its way through libmicrohttpd. Its thread, one for each listener, only moves bytes:
 *
 *   NEW      the header has come: is the request allowed at all? -> BODY, LOGIN, or refused at once
 *   LOGIN    a body is announced, and a worker checks the login before any of it is read -> BODY or REFUSED
 *   BODY     collects the body -> WORKING, or ANSWERING for a schema by id that needs no waiting
 *   REFUSED  the request has its answer before its body is complete; the rest of the body is dropped
 *   WORKING  the connection is suspended, and a worker has the request, or it pauses -> ANSWERING
 *   ANSWERING  sends; when a piece of a long answer has left, the worker makes the next one, after a pause
 *              if there was nothing to tell
 *   DUPLEX   instead of BODY and WORKING, for a request that is answered while it arrives (duplex.h)
 *
 * So a slow reader costs memory for one piece (services/http/holders.h), and no thread. A connection that is
 * suspended is the worker's; otherwise the request is that thread's. */
#ifndef OTTLA_SERVICES_HTTP_EXCHANGE_H
#define OTTLA_SERVICES_HTTP_EXCHANGE_H

#include "base/http/lobby.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "services/console/files.h"
#include "services/host/settings.h"
#include "services/host/users.h"
#include "services/host/waiting.h"
#include "services/http/duplex.h"
#include "services/http/guard.h"
#include "services/http/holders.h"

struct watch;

/* What all requests share. */
struct exchanges {
    struct microhttpd library;
    struct workers *workers;
    struct waiting *waiting;
    struct duplexes *duplexes;
    struct instances *instances;
    struct web_settings settings;
    struct web_users *users;
    struct watch *alerts;
    struct web_registry *registry;
    struct guard guard;
    struct holders holders;
    struct web_budget budget;
    struct bodies bodies;
    struct mutex gate; /* of closing: with it, nothing is given to the workers any more */
    bool closing;
};

/* The first argument of the callbacks below: of one listener. */
struct exchange_way {
    struct exchanges *all;
    bool secure; /* by HTTPS */
    struct lobby lobby;
};

/* Makes what they need. 0 or OE_LIMIT. */
int exchanges_open(struct exchanges *all);
/* From now on requests are refused, and streaming answers end. */
void exchanges_close(struct exchanges *all);

void *exchange_begin(void *arg, const char *uri, struct MHD_Connection *c);
enum MHD_Result exchange_step(void *arg, struct MHD_Connection *c, const char *url, const char *method,
                              const char *version, const char *body, size_t *body_n, void **state);
void exchange_end(void *arg, struct MHD_Connection *c, void **state, enum MHD_RequestTerminationCode why);

#endif
