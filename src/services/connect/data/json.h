/* Values as plain JSON, without a schema in the text. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_JSON_H
#define OTTLA_SERVICES_CONNECT_DATA_JSON_H

#include "base/arena.h"
#include "base/strbuf.h"
#include "services/connect/data/error.h"
#include "services/connect/data/record.h"

struct jvalue;

/* Bytes are always base64, NaN and the infinities are strings, and a map whose keys are not strings is an
 * array of pairs. */
enum connect_json_style {
    CONNECT_JSON_AS_CONVERTER = 0, /* as JsonConverter: a decimal is its bytes, and a time its number */
    /* Decimals are numbers, and dates and times are ISO 8601 text. That includes Debezium's types. */
    CONNECT_JSON_READABLE = 1,
    CONNECT_JSON_NUMERIC_DECIMALS = 2, /* JsonConverter's decimal.format=NUMERIC */
    CONNECT_JSON_DEFAULTS = 4,         /* null becomes the schema's default, if there is one */
    CONNECT_JSON_STRICT = 8,           /* null is an error unless the schema is optional */
    /* As JsonSchemaConverter: a map whose keys are not required strings is [{"key":…,"value":…}]. */
    CONNECT_JSON_ENTRIES = 16,
};

/* Appends it in one line, also if it is CONNECT_JSON. style: any of the above together. After OE_MALFORMED a
 * part of it may have been appended. */
int connect_json_write(const struct connect_data *data, unsigned style, struct strbuf *out,
                       struct connect_error *error);
/* Appends the fewest digits that give the number again, as Java prints them: 1.0, 1.5E10. NaN, Infinity and
 * -Infinity are in quotes. */
void connect_json_write_real(double real, bool is_float32, struct strbuf *out);

/* As jvalue_parse. It sets *has_twins if an object has a name twice, and so has lost a value. */
int connect_json_parse(struct kstr text, struct arena *arena, struct jvalue *out, char *why, bool *has_twins);
/* The warning for that, with a %s for where the JSON is. */
#define CONNECT_JSON_TWINS_WARNING                                                                           \
    "JSON in %s has a member twice, and only its last value is kept. Correct the program that writes it."

/* Objects become maps, and numbers INT64, FLOAT64 or CONNECT_NUMBER. The value is in the arena, and borrows
 * from the text. OE_MALFORMED. */
int connect_json_read(struct kstr text, struct arena *arena, struct connect_value *out,
                      struct connect_error *error);
/* The same of JSON that is parsed already. */
int connect_json_read_tree(const struct jvalue *json, struct arena *arena, struct connect_value *out,
                           struct connect_error *error);
/* Is it the text of a free field (schema.h), and still JSON? A transformation may have masked it. */
bool connect_json_is_free(const struct connect_data *data);
/* The nearest double to a number's text, which has no NUL after it. */
double connect_json_read_real(struct kstr number);

#endif
