/* Passes a request on to the peer that has its consumer instance, with the user's login, and brings back the
 * answer. It asks the peers one by one who has the instance, and remembers that. A request that a
 * peer has sent is never passed on.
 *
 * Records count as delivered only when the first web process has sent them to the client. It tells the second
 * one by a byte on their connection; without that byte they are read again. On the request's worker. */
#ifndef OTTLA_SERVICES_REST_V2_FORWARD_H
#define OTTLA_SERVICES_REST_V2_FORWARD_H

#include "services/http/request.h"

struct forward;

enum forward_purpose {
    FORWARD_REQUEST,
    FORWARD_FIND,  /* only asks whether the instance is there */
    FORWARD_CLAIM, /* the same, because this process is about to create it */
    /* Only from forward_sender: sent by this process itself, or by one that lets other people in. */
    FORWARD_FOREIGN,
};

enum forward_result {
    FORWARD_WAITS,    /* the request pauses; call again */
    FORWARD_ANSWERED, /* the request has its answer */
    FORWARD_FOUND,    /* only for a claim: a peer has the name */
    FORWARD_NOWHERE,
    FORWARD_UNSURE, /* a peer that may have it does not answer */
};

/* The status of a peer that does not have the instance. */
enum { FORWARD_MISS = 421 };

/* purpose: FORWARD_REQUEST or FORWARD_CLAIM. The names outlive it. A claim to the name "" asks nobody: it
 * only waits until the others can find this process. */
struct forward *forward_begin(struct web_request *q, enum forward_purpose purpose, const char *group,
                              const char *name);
/* again: what the request continues with after a pause. */
enum forward_result forward_step(struct forward *f, struct web_request *q,
                                 void (*again)(struct web_request *q));
/* When the request has ended, on any thread. NULL is allowed. */
void forward_end(struct forward *f, bool is_delivered);

/* ---- for the peer that receives it ---- */

/* What q->forwarded_by says. *yields: if both create the instance at once, this process must give way. */
enum forward_purpose forward_sender(const struct web_request *q, bool *yields);
/* The answer is complete, but its end waits for the first web process's receipt. length: lives as long as the
 * request. */
enum { FORWARD_LENGTH = 24 };
void forward_await_receipt(struct web_request *q, char length[FORWARD_LENGTH]);
/* In the request's `done`. */
bool forward_has_receipt(const struct web_request *q);

#endif
