/* JSON text as a tree that loses nothing: a number keeps its digits, and a string may hold any character.
 * jansson cannot do either, and allocates for each value, which is too slow for every record. Pure. A tree
 * never changes: any number of threads may read it at once. */
#ifndef OTTLA_BASE_JSON_VALUE_H
#define OTTLA_BASE_JSON_VALUE_H

#include <string.h>

#include "base/arena.h"
#include "base/strbuf.h"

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

enum {
    JVALUE_DEPTH_MAX = 500, /* arrays and objects within each other, unless the rules say otherwise */
    JVALUE_WHY = 256,       /* bytes */
};

/* What a text must keep to beyond RFC 8259. */
struct jvalue_rules {
    int depth_max;     /* 0: JVALUE_DEPTH_MAX */
    bool unique_names; /* within an object; readers differ in which of two values they take */
    /* For callers that work with C's types. Each string, name and number is copied into the arena, with a NUL
     * after it. Half a surrogate pair, a NUL in a name and a number beyond a double's range are malformed. */
    bool c_types;
    bool no_nul; /* a NUL in any string is malformed */
};

/* The tree is in the arena and borrows from the text. OE_MALFORMED or OE_LIMIT: `why`, which is NULL or has
 * JVALUE_WHY bytes, gets a sentence with the line and column. */
int jvalue_parse(const char *text, size_t len, struct arena *arena, struct jvalue *out, char *why);
int jvalue_parse_with(const char *text, size_t len, struct jvalue_rules rules, struct arena *arena,
                      struct jvalue *out, char *why);

/* These four take NULL, and a value of any kind. */
static inline bool jvalue_is(const struct jvalue *v, enum jkind kind) { return v && v->kind == kind; }
static inline uint32_t jvalue_count(const struct jvalue *array) {
    return jvalue_is(array, J_ARRAY) ? array->len : 0;
}
static inline const struct jvalue *jvalue_item(const struct jvalue *array, size_t i) {
    return i < jvalue_count(array) ? &array->items[i] : NULL;
}
/* Only for a tree with c_types. NULL: it is no string, or has a NUL, so that C would see a shorter one. */
static inline const char *jvalue_text(const struct jvalue *v) {
    return jvalue_is(v, J_STRING) && strlen(v->text) == v->len ? v->text : NULL;
}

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

/* Appends it without blanks, with ESCAPES_JACKSON (json.h). */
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
