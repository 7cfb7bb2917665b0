/* A request to a consumer instance, wherever that lives. On the request's worker. */
#ifndef OTTLA_SERVICES_REST_V2_VISIT_H
#define OTTLA_SERVICES_REST_V2_VISIT_H

#include "services/rest/v2/forward.h"
#include "services/rest/v2/instance.h"

/* It is q->state. */
struct visit {
    struct instance *instance; /* NULL: it is not in this process */
    struct forward *forward;
    bool is_taken;
    int64_t began_ms;
    void (*act)(struct web_request *q, struct instance *in);
    void *state; /* the route's own state; ended by `done`, before the instance is put back */
    void (*done)(struct web_request *q, struct visit *v);
};

/* For the instance that the route's arguments name. Returns the visit if the instance is here; otherwise the
 * request is passed on, or has its answer. */
struct visit *visit_begin(struct web_request *q);
/* 0; OE_AGAIN: somebody else has it; OE_NOTFOUND: it has ended, and an error answer is set. */
int visit_take(struct web_request *q);
void visit_put(struct visit *v);

/* All of that: calls `act` with the instance taken. */
void visit(struct web_request *q, void (*act)(struct web_request *q, struct instance *in));
/* From `act`: it is called again soon. false: the request has taken that long already. */
enum visit_timeout { FOR_REBALANCE = 5000, FOR_BROKER = 15000 }; /* ms */
bool visit_again(struct web_request *q, enum visit_timeout ms);

#endif
