/* Starts the held services that ran before they were copied or handed over, and applies the alerts' rules and
 * silences that wait. The work of `ottla cluster resume`.
 *
 * On a cluster with an authorizer, a query runs with a delegation token of its owner, and its token has not
 * been copied. This asks for a new one, which takes CreateTokens on that user. But everybody who may create
 * queries can write a definition that names another owner. So it does that only for a query whose signature
 * was checked at the source, or that the caller names. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_RESUME_H
#define OTTLA_CLIENT_SERVICE_COPY_RESUME_H

#include "client/service_copy/cluster.h"

enum resume_outcome {
    RESUME_DONE,         /* or would be, in a dry run */
    RESUME_STAYS_PAUSED, /* as it was before, or for want of a position */
    RESUME_BLOCKED,
};

struct resume_options {
    bool dry_run;
    const char *renewer;                /* the renewer of the queries' tokens; NULL: a broker is asked */
    const char *const *trusted_queries; /* names, which end with NULL */
    /* Gets each service that waits. reason: why it is blocked, as a sentence; otherwise NULL. */
    void (*report)(void *context, const struct service_copy *service, enum resume_outcome outcome,
                   const char *reason);
    void *context;
};

/* It first lets the services arrive that are due in the store. Returns a status (cluster.h); a service that
 * is blocked is no failure. */
int services_resume(struct service_cluster *cluster, const struct resume_options *options);

#endif
