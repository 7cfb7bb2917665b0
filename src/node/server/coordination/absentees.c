#include "node/server/coordination/absentees.h"

#include <stdlib.h>

#include "api/describe_causes.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/network.h"
#include "node/server/network/peers.h"
#include "node/server/node.h"
#include "node/server/observe/clients/arrivals.h"
#include "node/server/observe/clients/lost_route.h"

enum { TIMEOUT_MS = 5000 };

struct question {
    struct peer_call call;
    struct node *node;
    struct absentee absentee; /* its `others` are those that are still to be asked */
    struct describe_causes_request request;
    struct describe_causes_request_visitor visitor;
};

static void ask_next(struct question *q);

static void answered(struct peer_call *c, int err, const void *response) {
    struct question *q = (struct question *)c;
    const struct describe_causes_response *r = response;
    enum absence answer = err || r->arrived < 0 ? ABSENCE_UNKNOWN
                          : r->arrived          ? ABSENCE_ARRIVED
                                                : ABSENCE_REAL;
    if (answer == ABSENCE_REAL && q->absentee.others.n) {
        ask_next(q);
        return;
    }
    arrivals_settle(q->node->network->arrivals, q->absentee.id, answer);
    free(q);
}

static void answered_on_silence(struct peer_call *c, int err, const void *response) {
    struct question *q = (struct question *)c;
    const struct describe_causes_response *r = response;
    if (!err) lost_route_judge(q->node, &q->absentee, c->broker, r->visitor_silent_ms);

    /* A broker that does not answer is reason enough for the client to search. */
    if (!err && q->absentee.others.n)
        ask_next(q);
    else
        free(q);
}

static void ask_next(struct question *q) {
    q->call = (struct peer_call){.broker = q->absentee.others.ids[--q->absentee.others.n],
                                 .key = API_DESCRIBE_CAUSES,
                                 .request = &q->request,
                                 .deadline_ms = clock_mono_ms() + TIMEOUT_MS,
                                 .done = q->absentee.searching_ms ? answered_on_silence : answered};
    peers_send(coordinators_peers(q->node->coordinators), &q->call);
}

void absentees_ask(struct node *n, const struct absentee *a) {
    struct question *q = xcalloc(1, sizeof *q);
    q->node = n;
    q->absentee = *a;
    q->visitor =
        (struct describe_causes_request_visitor){kstr_of(q->absentee.listener), kstr_of(q->absentee.host)};
    describe_causes_request_init(&q->request);
    q->request.visitor = &q->visitor;
    ask_next(q);
}
