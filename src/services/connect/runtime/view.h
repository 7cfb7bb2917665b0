/* Connectors as users see them. A status is what a worker has reported, as far as that still holds: the
 * worker must be alive, and must have spoken of the present revision. Errors are those of service.h. One
 * thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_VIEW_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_VIEW_H

#include "services/connect/runtime/call.h"

/* Fills out[0] to out[n - 1], which borrow from the definitions and the arena. */
int connect_view_build(struct connect_call *call, const struct connect_definition *definitions, int n,
                       enum connect_detail detail, struct arena *arena, struct connect_stored *out);

#endif
