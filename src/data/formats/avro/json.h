/* JSON as Avro needs it: comments in a schema, and numbers that are written as Java's Jackson writes them.
 * Pure. */
#ifndef OTTLA_DATA_FORMATS_AVRO_JSON_H
#define OTTLA_DATA_FORMATS_AVRO_JSON_H

#include "base/json/value.h"
#include "base/real_text.h"
#include "data/formats/schema.h"

enum { TREE_BYTES_MAX = 128 << 20 }; /* the limit for an arena that holds a tree */

/* *out lies in the arena, with c_strings. OE_MALFORMED, OE_LIMIT. */
int avro_json_parse(const char *text, size_t len, struct arena *a, struct jvalue *out,
                    struct schema_problem *why);
/* The same of a schema, which may have comments. */
int avro_json_parse_schema(const char *text, size_t len, struct arena *a, struct jvalue *out,
                           struct schema_problem *why);
/* "a string" */
const char *avro_json_kind(const struct jvalue *v);

/* sorted: members by name, not in their author's order. */
void avro_json_write(struct json *j, const struct jvalue *v, bool sorted);
void avro_json_write_member(struct json *j, const struct jmember *m, bool sorted);

/* As real_text_java, or "NaN", "Infinity" or "-Infinity" in quotes. */
void avro_print_real(double value, unsigned flags, struct strbuf *out);

#endif
