/* JSON text as a tree that loses nothing: a number keeps its digits, and a string may hold any character.
 * Pure. A tree never changes: any number of threads may read it at once. */
#ifndef OTTLA_BASE_JSON_VALUE_H
#define OTTLA_BASE_JSON_VALUE_H

#include <string.h>

#include "base/arena.h"
#include "base/json/json.h"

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
    uint32_t offset;  /* where the value begins in the text, in bytes */
    uint32_t written; /* for jvalue_member_at: in members[i], the index of the one that was written i-th */
};

enum {
    JVALUE_DEPTH_MAX = 500,       /* arrays and objects within each other, unless the rules say otherwise */
    JVALUE_LOAD_DEPTH_MAX = 2048, /* the same for jvalue_load */
    JVALUE_WHY = 256,             /* bytes */
};

/* What a text must keep to beyond RFC 8259. */
struct jvalue_rules {
    int depth_max;     /* 0: JVALUE_DEPTH_MAX */
    bool unique_names; /* within an object; readers differ in which of two values they take */
    /* Each string, name and number is copied into the arena, with a NUL after it. Half a surrogate pair is
     * malformed. */
    bool c_strings;
    bool c_types;     /* c_strings, and a NUL in a name and a number beyond a double's range are malformed */
    bool no_nul;      /* a NUL in any string is malformed */
    bool int64_only;  /* a number without a fraction or an exponent is malformed unless an int64_t holds it */
    bool tells_nomem; /* a lack of memory is OE_NOMEM, so that OE_LIMIT blames the text alone */
    /* With c_strings: half a surrogate pair becomes "?", as Java encodes it, and a number may have any size.
     * Such a number must not be compared, or printed by value. */
    bool lenient;
    bool numbers_as_strings; /* 1.50 is read as "1.50" */
};

/* The tree is in the arena and borrows from the text. OE_MALFORMED or OE_LIMIT: `why`, which is NULL or has
 * JVALUE_WHY bytes, gets a sentence with the line and column. */
int jvalue_parse(const char *text, size_t len, struct arena *arena, struct jvalue *out, char *why);
int jvalue_parse_with(const char *text, size_t len, struct jvalue_rules rules, struct arena *arena,
                      struct jvalue *out, char *why);

/* The same with c_types, for a document such as a file or a request. The tree, its root too, is in the arena
 * and outlives the text. NULL: see `why`. */
const struct jvalue *jvalue_load(const char *text, size_t len, struct jvalue_rules rules, struct arena *arena,
                                 char *why);

/* ---- looking at a value; each of these takes NULL, and a value of any kind ---- */

static inline bool jvalue_is(const struct jvalue *v, enum jkind kind) { return v && v->kind == kind; }
static inline bool jvalue_is_absent(const struct jvalue *v) { return !v || v->kind == J_NULL; }
static inline bool jvalue_is_bool(const struct jvalue *v) {
    return jvalue_is(v, J_TRUE) || jvalue_is(v, J_FALSE);
}

static inline uint32_t jvalue_count(const struct jvalue *array) {
    return jvalue_is(array, J_ARRAY) ? array->len : 0;
}
static inline const struct jvalue *jvalue_item(const struct jvalue *array, size_t i) {
    return i < jvalue_count(array) ? &array->items[i] : NULL;
}

/* The i-th in the author's order; NULL after the last. */
static inline const struct jmember *jvalue_member_at(const struct jvalue *object, size_t i) {
    return jvalue_is(object, J_OBJECT) && i < object->len ? &object->members[object->members[i].written]
                                                          : NULL;
}
/* NULL: there is no such member. */
const struct jmember *jvalue_member(const struct jvalue *object, const struct jvalue *name);
const struct jvalue *jvalue_get(const struct jvalue *object, const char *name);

/* Null: it is no string. */
static inline struct kstr jvalue_kstr(const struct jvalue *v) {
    return jvalue_is(v, J_STRING) ? (struct kstr){v->text, (int32_t)v->len} : KSTR_NULL;
}
/* Only for a tree with c_strings. NULL: it is no string, or has a NUL, so that C would see a shorter one. */
static inline const char *jvalue_text(const struct jvalue *v) {
    return jvalue_is(v, J_STRING) && strlen(v->text) == v->len ? v->text : NULL;
}

/* Is it a number without a fraction or an exponent? */
bool jvalue_is_integer(const struct jvalue *v);
/* false: it is no such number in [min, max], and *out is unchanged. */
bool jvalue_integer(const struct jvalue *v, int64_t min, int64_t max, int64_t *out);
/* Only for a tree with c_strings. The nearest double; 0: it is no number. */
double jvalue_real(const struct jvalue *v);

/* ---- making values, which borrow what they consist of ---- */

static inline struct jvalue jvalue_string(const char *text) {
    return (struct jvalue){J_STRING, (uint32_t)strlen(text), .text = text};
}

/* An object of the n members, which have a name and a value, and are scratch memory afterwards. Of two with
 * one name, the first gives the place and the last the value. NULL: the arena is full. */
const struct jvalue *jvalue_object(struct jmember *members, size_t n, struct arena *arena);
/* The same of the members of `under`, then those of `over`. Either may be NULL or of another kind. */
const struct jvalue *jvalue_merge(const struct jvalue *under, const struct jvalue *over, struct arena *arena);
/* The same of the members of `object`, then this one. */
const struct jvalue *jvalue_with(const struct jvalue *object, const char *name, struct jvalue value,
                                 struct arena *arena);

/* ---- order ---- */

/* Orders two strings. */
static inline int jvalue_order(const struct jvalue *a, const struct jvalue *b) {
    uint32_t n = a->len < b->len ? a->len : b->len;
    if (n && a->text[0] != b->text[0]) return (uint8_t)a->text[0] - (uint8_t)b->text[0];
    int order = memcmp(a->text, b->text, n);
    return order ? order : (a->len > b->len) - (a->len < b->len);
}

/* A total order in which 1 equals 1.0. Takes its work off *steps. */
int jvalue_compare(const struct jvalue *a, const struct jvalue *b, int64_t *steps);
void jvalue_sort(struct jvalue *values, size_t n, int64_t *steps);
bool jvalue_is_among(const struct jvalue *v, const struct jvalue *sorted_array, int64_t *steps);

/* ---- text ---- */

enum jprint {
    JPRINT_AS_WRITTEN,
    JPRINT_SORTED,   /* members by name */
    JPRINT_BY_VALUE, /* that, and one spelling for each number */
};

/* Appends it without blanks, with ESCAPES_JACKSON (json.h). */
void jvalue_print(const struct jvalue *v, enum jprint how, struct strbuf *out);

/* Writes it as one value of json.h, with the writer's escapes and in the author's order. NULL: null. */
void json_value(struct json *j, const char *key, const struct jvalue *v);
/* Appends the value that begins at an offset of a text that was parsed (0, or a member's), as it was typed:
 * with its escapes and repeated names, but without blanks. */
void jvalue_print_source(struct kstr text, uint32_t offset, struct strbuf *out);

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
