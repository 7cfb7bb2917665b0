/* What the list of all schemas needs to know of associations. On the request's worker. */
#ifndef OTTLA_WEB_REGISTRY_ASSOCIATIONS_H
#define OTTLA_WEB_REGISTRY_ASSOCIATIONS_H

#include "registry/association.h"
#include "web/registry/call.h"

/* Whether the query's resourceType, associationType and lifecycle, if it has any, ask for the subject. The
 * associations that fit are then in `members`, which was empty, as `,"associations":[…]`. */
bool associations_select(struct ask *k, const char *subject, struct json *members);

#endif
