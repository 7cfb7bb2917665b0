/* JSON text as a tree that loses nothing: a number keeps its digits, and a string may hold any character.
 * jansson cannot do either, and allocates for each value, which is too slow for every record. Pure. */
#ifndef OTTLA_BASE_JSON_VALUE_H
#define OTTLA_BASE_JSON_VALUE_H

#include <string.h>

#include "base/arena.h"
#include "data/formats/schema.h"

enum jkind { J_NULL, J_FALSE, J_TRUE, J_NUMBER, J_STRING, J_ARRAY, J_OBJECT };

struct jmember;

struct jvalue {
    enum jkind kind;
    uint32_t len; /* bytes of the text, or how many items or members */
    union {
        /* A number as it was written. A string in UTF-8, where half a surrogate pair takes three bytes. */
        const char *text;
        const struct jvalue *items;
        const struct jmember *members; /* sorted by name; of two with one name, the last one counts */
    };
};

struct jmember {
    struct jvalue name, value;
    uint32_t position; /* grows with the member's place in the text */
};

/* The tree is in the arena and borrows from the text. OE_MALFORMED, OE_LIMIT. */
int jvalue_parse(const char *text, size_t len, struct arena *arena, struct jvalue *out,
                 struct schema_problem *why);
/* The same, but OE_MALFORMED if an object has a name twice: readers differ in which value they take. */
int jvalue_parse_data(const char *text, size_t len, struct arena *arena, struct jvalue *out,
                      struct schema_problem *why);
/* As jvalue_parse, with another limit than DATA_DEPTH_MAX. */
int jvalue_parse_deep(const char *text, size_t len, int depth_max, struct arena *arena, struct jvalue *out,
                      struct schema_problem *why);

static inline struct jvalue jvalue_string(const char *text) {
    return (struct jvalue){J_STRING, (uint32_t)strlen(text), .text = text};
}

/* Orders two strings. */
static inline int jvalue_order(const struct jvalue *a, const struct jvalue *b) {
    uint32_t n = a->len < b->len ? a->len : b->len;
    if (n && a->text[0] != b->text[0]) return (uint8_t)a->text[0] - (uint8_t)b->text[0];
    int order = memcmp(a->text, b->text, n);
    return order ? order : (a->len > b->len) - (a->len < b->len);
}

/* NULL: there is no such member. `object` may be NULL or of another kind. */
const struct jmember *jvalue_member(const struct jvalue *object, const struct jvalue *name);
const struct jvalue *jvalue_get(const struct jvalue *object, const char *name);

/* A total order in which 1 equals 1.0. Takes its work off *steps. */
int jvalue_compare(const struct jvalue *a, const struct jvalue *b, int64_t *steps);
void jvalue_sort(struct jvalue *values, size_t n, int64_t *steps);
bool jvalue_is_among(const struct jvalue *v, const struct jvalue *sorted_array, int64_t *steps);

enum jprint {
    JPRINT_AS_WRITTEN,
    JPRINT_SORTED,   /* members by name */
    JPRINT_BY_VALUE, /* that, and one spelling for each number */
};

/* Appends it without blanks. */
void jvalue_print(const struct jvalue *v, enum jprint how, struct strbuf *out);

/* For messages, as in printf("%.*s", JVALUE_SHOWN(v)): the beginning of a string or number. */
int jvalue_shown(const struct jvalue *v);
#define JVALUE_SHOWN(v) jvalue_shown(v), (v)->text

/* A place in a document, as a chain of steps that live on the stack. NULL is the top. */
struct jplace {
    const struct jplace *up;
    const char *keyword;       /* a step before the following one, or NULL */
    const struct jvalue *name; /* NULL: `index` is the step, unless it is negative */
    int32_t index;
};

/* Writes "/a/0/b", or "" for the top; a long place loses its beginning. Returns a pointer into `text`. */
enum { JPLACE_TEXT = 200 };
const char *jplace_text(const struct jplace *place, char text[JPLACE_TEXT]);

#endif
