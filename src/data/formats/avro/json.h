/* JSON as Avro needs it: members in their author's order, integers apart from reals, comments in a schema,
 * and text that is written as Java's Jackson writes it. Pure. */
#ifndef OTTLA_DATA_FORMATS_AVRO_JSON_H
#define OTTLA_DATA_FORMATS_AVRO_JSON_H

#include "base/json/json.h"
#include "base/arena.h"
#include "data/formats/schema.h"

enum { TREE_BYTES_MAX = 128 << 20 }; /* the limit for an arena that holds a tree */

enum tree_kind { TREE_NULL, TREE_BOOLEAN, TREE_INTEGER, TREE_REAL, TREE_STRING, TREE_ARRAY, TREE_OBJECT };

struct tree {
    enum tree_kind kind;
    uint32_t len;     /* of the text; of an array or object, the number of its children */
    const char *text; /* of a scalar: a string's UTF-8, or the token; ends with a NUL */
    const char *key;  /* within an object; ends with a NUL */
    uint32_t key_len, position;
    struct tree *first, *next;
};

enum tree_source {
    TREE_DATA,
    TREE_SCHEMA, /* may have comments */
    TREE_SORTED, /* members come out sorted by key */
};

/* *out lies in the arena. Of two members with one key, the last counts. OE_MALFORMED, OE_LIMIT. */
int tree_parse(const char *text, size_t len, enum tree_source source, struct arena *a, struct tree **out,
               struct schema_problem *why);
/* NULL if it has no such member, or is no object. */
struct tree *tree_get(const struct tree *object, const char *key);
/* false: it is no integer, or out of range. */
bool tree_integer(const struct tree *t, int64_t *value);
/* "a string" */
const char *tree_kind_name(const struct tree *t);

void tree_write(struct json *j, const struct tree *t);
/* Of a member of an object: "key":value */
void tree_write_member(struct json *j, const struct tree *t);
/* As tree_write, with ESCAPES_JACKSON. */
void tree_print(const struct tree *t, struct strbuf *out);

enum real_style {
    REAL_DOUBLE = 0,
    REAL_FLOAT = 1,  /* as many digits as a float needs */
    REAL_SPELLED = 2 /* no exponent from 1e-7 to 1e21; otherwise as in Java, from 1e-3 to 1e7 */
};

/* The fewest digits that give the same value again, or "NaN", "Infinity" or "-Infinity" in quotes. */
void tree_print_real(double value, unsigned style, struct strbuf *out);

#endif
