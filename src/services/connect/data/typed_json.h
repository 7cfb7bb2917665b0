/* Reads JSON as a value of a given schema. Java turns a value of the wrong kind into 0, false or null, and
 * cuts a number that is too large. Here these are errors. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_TYPED_JSON_H
#define OTTLA_SERVICES_CONNECT_DATA_TYPED_JSON_H

#include "base/json/value.h"
#include "services/connect/data/value.h"

/* What a reader has left out or changed. */
struct typed_json_losses {
    bool has_dropped_member, has_rounded_number;
};

struct typed_json_reader {
    struct arena *arena;
    struct connect_error *error;
    bool uses_defaults;    /* in place of null */
    bool has_entries;      /* as CONNECT_JSON_ENTRIES (json.h) */
    bool refuses_unknown;  /* members that their struct lacks; otherwise they are left out */
    bool keeps_nulls;      /* despite uses_defaults, where an optional value is null and not missing */
    bool keeps_json_exact; /* a number that FLOAT64 would round becomes a CONNECT_NUMBER */
    struct typed_json_losses *losses; /* or NULL */
};

/* json NULL is null. The value is in the arena, and borrows from the JSON and the schema. OE_MALFORMED. */
int typed_json_read(const struct typed_json_reader *reader, const struct connect_schema *schema,
                    const struct jvalue *json, struct connect_value *out);

/* A string's copy with a NUL after it. NULL: it is no string, it has a NUL, or the arena is full. */
const char *typed_json_text(const struct jvalue *json, struct arena *arena);
/* Appends the members of an object of strings to the draft's parameters, but for those that it has. The
 * copies are in the arena. JSON that is no object adds none. OE_MALFORMED. */
int typed_json_add_parameters(struct connect_schema *draft, const struct jvalue *json, struct arena *arena,
                              struct connect_error *error);
/* Writes the schema's parameters as an object, if it has any. */
void typed_json_write_parameters(struct json *json, const char *key, const struct connect_schema *schema);

#endif
