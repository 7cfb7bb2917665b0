/* What does not work in a cluster, what is at risk, and why. Clients notice an error. A warning means that
 * one more failure would cause an error. Advice is for the operator. */
#ifndef OTTLA_CLIENT_ADMIN_HEALTH_H
#define OTTLA_CLIENT_ADMIN_HEALTH_H

#include "client/admin/admin.h"

enum health_severity { HEALTH_ERROR, HEALTH_WARNING, HEALTH_ADVICE, HEALTH_SEVERITIES };
extern const char *const health_severities[]; /* "error", "warning", "advice" */

typedef void health_say(void *ctx, enum health_severity severity, const char *problem);

/* For callers that poll until a restarted node is healthy. */
struct health_watch {
    bool waits;
    int64_t end; /* until when to ask a cluster that does not answer, by the monotonic clock */
    void (*again)(const char *why); /* it is being asked again; once a look */
    /* Kept between polls: the epoch of the quorum's leader, and the leader's time when this epoch was first
     * seen. A node that stopped a moment ago still looks healthy, except that it has not fetched since. */
    int32_t epoch;
    int64_t since;
};

/* Checks everything, and reports each problem. watch NULL: no polling. 0 or ADMIN_FAILED. */
int health_look(struct admin *a, struct health_watch *watch, health_say *say, void *ctx);

#endif
