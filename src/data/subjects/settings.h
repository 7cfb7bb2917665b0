/* Which configuration and mode apply to a subject: its own, else its context's, else those of GLOBAL_CONTEXT,
 * else BACKWARD and READWRITE. No I/O; any thread. */
#ifndef OTTLA_DATA_SUBJECTS_SETTINGS_H
#define OTTLA_DATA_SUBJECTS_SETTINGS_H

#include "data/subjects/answer.h"

struct json_t; /* of jansson */

/* A JSON object that always has "compatibilityLevel"; the caller releases it (json_decref). Without
 * `inherited`, it is NULL for a subject or context that has none of its own. */
struct json_t *registry_config(const struct registry *r, const char *subject, bool inherited);
/* "READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT" or "FORWARD"; NULL as above. */
const char *registry_mode(const struct registry *r, const char *subject, bool inherited);
/* The subject that this one is an alias of, or else itself. NULL: the arena is full. */
const char *registry_unalias(const struct registry *r, const char *subject, struct arena *memory);

#endif
