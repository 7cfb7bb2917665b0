/* The handlers: one for each API, each in a file of its own. Their contract is in
 * node/server/network/request.h; the table in node/server/api_list.h declares them. */
#ifndef OTTLA_NODE_SERVER_HANDLERS_HANDLERS_H
#define OTTLA_NODE_SERVER_HANDLERS_HANDLERS_H

#include "node/server/network/request.h"

/* The caller frees it. unstable: include versions that may still change (unstable.api.versions.enable). */
struct handler_table *handler_table_create(bool unstable);

#define API(key, name, flags)                                                                                \
    struct name##_request;                                                                                   \
    void handle_##name(struct request *r, const struct name##_request *in);
#define ALSO(key, name, flags)
#define ASKED(key)
#define CONTROLLER(key, by)
#include "node/server/api_list.h"
#undef API
#undef ALSO
#undef ASKED
#undef CONTROLLER

#endif
