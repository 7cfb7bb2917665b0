/* What Debezium's transformations share. */
#ifndef OTTLA_SERVICES_CONNECT_TRANSFORMS_DEBEZIUM_H
#define OTTLA_SERVICES_CONNECT_TRANSFORMS_DEBEZIUM_H

#include "services/connect/transforms/transform.h"

/* Is it a change of a row? Debezium decides by the schema's name alone, and lets all other records pass. */
static inline bool debezium_is_envelope(const struct connect_data *data) {
    static const char suffix[] = ".Envelope";
    if (data->value.type != CONNECT_STRUCT || !data->schema->name) return false;

    const char *last_part = strrchr(data->schema->name, '.');
    return last_part && !strcmp(last_part, suffix);
}

struct json_expansion {
    struct connect_schemas *pool;
    struct arena *arena;
    bool keeps_nulls;        /* as optional bytes; otherwise such members are left out */
    bool keeps_empty_arrays; /* as arrays of strings; likewise */

    /* What expansions have lost so far. */
    bool has_rounded_number, has_twins;
};

/* Replaces a string that holds a JSON object or array by its value, with a schema that follows from it. The
 * structs are named `name`, `name.member` and so on. false, and nothing is changed: it is not such JSON, or
 * no schema describes it. */
bool debezium_expand_json(struct json_expansion *expansion, const char *name, struct connect_data *data);

#endif
