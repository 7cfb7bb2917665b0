/* What the list of all schemas needs to know of associations. On the request's worker. */
#ifndef OTTLA_SERVICES_REGISTRY_ASSOCIATIONS_H
#define OTTLA_SERVICES_REGISTRY_ASSOCIATIONS_H

#include "data/subjects/association.h"
#include "services/registry/call.h"

/* A request's resourceType, associationType and lifecycle. */
struct association_query {
    struct jvalue lifecycles;
    const struct association **seen; /* those of the types that the user may see; NULL: there is no query */
    size_t count;
};

/* Asks the cluster for the rights on all topics at once, not for each subject. May refuse the ask. The
 * caller frees query->seen. */
void associations_ask(struct ask *k, struct association_query *query);
/* Whether the query, if there is one, asks for the subject. The associations that fit are then in `fitting`,
 * which was empty, as an array; it stays empty if there are none. */
bool associations_select(const struct ask *k, const struct association_query *query, const char *subject,
                         struct json *fitting);

#endif
