/* What the routes of this folder share. They run on a worker. A function that returns false has set an error
 * answer, and results are in the request's arena. */
#ifndef OTTLA_SERVICES_CONNECT_API_CALL_H
#define OTTLA_SERVICES_CONNECT_API_CALL_H

#include "services/connect/api/routes.h"
#include "services/connect/plugins/check.h"
#include "services/connect/runtime/service.h"
#include "services/host/services.h"

struct kc_settings {
    struct connect_setting *at;
    int n;
};

/* Takes a result of runtime/service.h. true: it is 0. */
bool kc_succeeded(struct web_request *q, int err, const struct connect_error *error);
/* For what the request's arena has given. */
bool kc_allocated(struct web_request *q, const void *memory);
/* Reads the connector that the path names. */
bool kc_find(struct web_request *q, enum connect_detail detail, struct connect_stored *out);

/* As Jersey reads a query's Boolean: all but "true", in any case, is false. */
bool kc_query_bool(const struct web_request *q, const char *name, bool standard);
/* Does the query have expand=what? */
bool kc_expands(const struct web_request *q, const char *what);

/* A JSON object as settings, with room for one more. Numbers and booleans become text, and null NULL. */
bool kc_read_settings(struct web_request *q, const struct jvalue *object, struct kc_settings *out);
/* A copy with masks in the place of secrets, and with room for `more` settings. */
bool kc_masked_settings(struct web_request *q, const struct connect_stored *connector, int more,
                        struct kc_settings *out);

#endif
