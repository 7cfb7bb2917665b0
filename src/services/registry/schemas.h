/* The registry for the web process's other routes, with the rights of the request's user. On its worker; may
 * block.
 *
 * Each function returns 0, or an enum registry_code with its sentence in *why, and leaves the request's
 * answer alone. Ids and guids that the web process knows cost no request to the cluster if it has just read
 * the registry, and remembers the user's rights; all else costs a few, so keep what many records share. */
#ifndef OTTLA_SERVICES_REGISTRY_SCHEMAS_H
#define OTTLA_SERVICES_REGISTRY_SCHEMAS_H

#include "data/subjects/decide.h"
#include "services/http/request.h"

/* Zeroed if the call has failed. */
struct web_schema {
    const struct registry_version *version; /* subject, number, id, text, rules */
    struct schema *parsed;
    struct registry *snapshot; /* keeps `version` alive */
};

/* hint: the subject that the id is expected under, or NULL. */
int web_schema_by_id(struct web_request *q, int32_t id, const char *hint, struct web_schema *out,
                     struct schema_problem *why);
int web_schema_by_guid(struct web_request *q, const uint8_t guid[GUID_BYTES], struct web_schema *out,
                       struct schema_problem *why);
/* version may be VERSION_LATEST. */
int web_schema_by_version(struct web_request *q, const char *subject, int32_t version, struct web_schema *out,
                          struct schema_problem *why);
int web_schema_look_up(struct web_request *q, const char *subject, const struct registry_draft *d,
                       struct web_schema *out, struct schema_problem *why);
/* Finds it if it is registered already. */
int web_schema_register(struct web_request *q, const char *subject, const struct registry_draft *d,
                        struct web_schema *out, struct schema_problem *why);
/* Any thread, also after the request has ended. Zeroes it. */
void web_schema_release(struct web_schema *s);

#endif
