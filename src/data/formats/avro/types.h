/* A parsed Avro schema, private to this folder: a graph of types. A use of a name points to the type itself,
 * which may be the one that contains it or may lie in a referenced schema. All types share one allocation.
 *
 *   1. Within a schema and its references, types with the same full name have the same structure.
 *   2. With every named type written out at its first use, types nest at most SCHEMA_DEPTH_MAX deep, not
 *      counting unions. A walk that enters each name once, in the order of the members, needs no limit.
 *   3. A union's branch is no union. */
#ifndef OTTLA_DATA_FORMATS_AVRO_TYPES_H
#define OTTLA_DATA_FORMATS_AVRO_TYPES_H

#include "base/arena.h"
#include "data/formats/format.h"
#include "data/formats/resolver.h"

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
    AVRO_UNDEFINED, /* during parsing: a name that is used before its definition */
};

enum { AVRO_PRIMITIVES = AVRO_RECORD };

/* The logical types that change how JSON_PLAIN shows a value. */
enum avro_logical {
    LOGICAL_NONE,
    LOGICAL_DECIMAL,
    LOGICAL_BIG_DECIMAL,
    LOGICAL_UUID,
    LOGICAL_DURATION,
    LOGICAL_DATE,
    LOGICAL_TIME,
    LOGICAL_TIMESTAMP,
    LOGICAL_LOCAL_TIMESTAMP,
};

/* What a type or field says beyond the shape of its data. Each text is compact JSON, or NULL. */
struct avro_notes {
    const char *doc, *default_value;
    const char *order;      /* NULL for ascending */
    const char *properties; /* an object of the attributes that Avro does not define */
    const char **aliases;   /* no JSON: full names for a type, names for a field; without repeats */
    uint32_t alias_count;
};

/* A field of a record, a symbol of an enum, a branch of a union, the items of an array or map. */
struct avro_member {
    const char *name;             /* for a union's branch, the name of its type */
    const struct avro_type *type; /* NULL for a symbol */
    const struct avro_notes *notes;
    uint32_t sorted;   /* the index of the member that would stand here if they were sorted by name */
    uint16_t name_len; /* not of items */
    uint8_t kind;      /* the type's, so that checking a primitive value reads nothing else */
    bool default_fits; /* there is a default, and it is a value of the type */
};

struct avro_type {
    uint8_t kind, logical;
    bool is_error;                 /* a record that was declared as "error" */
    uint32_t count;                /* the number of members; for a fixed type, its size in bytes */
    int32_t precision, scale;      /* for a decimal; a time's scale is its digits after the second */
    const char *name, *short_name; /* with and without the namespace; a type without a name has its kind's */
    struct avro_member *members;
    const struct avro_notes *notes;
    const struct avro_schema *owner;
    struct avro_type *next; /* the next in the list of the owner's types */
};

struct avro_schema {
    struct schema base;
    struct avro_member root;
    struct avro_type *types; /* all but the bare primitives, which all schemas share */
    struct avro_schema **references;
    size_t reference_count;
    int levels;        /* the depth of the references below this schema */
    bool dotted;       /* it or a reference writes ".name" for a name without a namespace */
    uint32_t *program; /* or NULL; see program.h */
    size_t program_words;
    struct arena arena;
};

static inline const struct avro_schema *avro_of(const struct schema *s) {
    return (const struct avro_schema *)s;
}

static inline bool avro_named(const struct avro_type *t) {
    return t->kind == AVRO_RECORD || t->kind == AVRO_ENUM || t->kind == AVRO_FIXED;
}

/* The bytes of the namespace, with which t->name begins. */
static inline size_t avro_space_len(const struct avro_type *t) {
    return t->short_name == t->name ? 0 : (size_t)(t->short_name - t->name) - 1;
}

/* "record" */
const char *avro_kind_name(enum avro_kind kind);
/* The kind with this name, or AVRO_UNDEFINED. */
enum avro_kind avro_kind_named(const char *name);
/* The member of a record, enum or union, or NULL. The name may hold any bytes. */
const struct avro_member *avro_find(const struct avro_type *t, const char *name, size_t len);

/* Says where in a value something is wrong. The steps are added while the recursion unwinds, so a value that
 * fits costs nothing. */
struct avro_fault {
    int error;
    size_t start; /* where the path begins; it grows towards the front */
    bool cut;     /* the outer steps had no room */
    char path[160], text[220];
};

void avro_fault_set(struct avro_fault *f, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4), cold));
/* ".name", "[7]" */
void avro_fault_within(struct avro_fault *f, const char *format, ...)
    __attribute__((format(printf, 2, 3), cold));
/* Returns f->error. */
int avro_fault_tell(const struct avro_fault *f, struct schema_problem *why);

/* The functions of struct format. */
int avro_parse(const struct schema_source *source, struct schema **out, struct schema_problem *why);
void avro_free(struct schema *s);
void avro_print(const struct schema *s, enum schema_form form, struct strbuf *out);
bool avro_reads(const struct schema *reader, const struct schema *writer, const struct schema_conflicts *to);
int avro_check(const struct schema *s, const struct schema_data *data, struct schema_problem *why);
int avro_decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                const struct field_set *wanted, struct strbuf *out, struct schema_problem *why);
int avro_read_tree(const struct schema *s, const struct schema_data *data, const struct field_set *wanted,
                   struct arena *arena, struct jvalue *out, struct schema_problem *why);
int avro_encode(const struct schema *s, const struct schema_data *json, struct strbuf *out,
                struct schema_problem *why);

/* Checks the first of several values in *len bytes, and sets *len to its size. Errors as of avro_check. */
int avro_check_first(const struct schema *s, const uint8_t *at, size_t *len, struct schema_problem *why);
/* Where the next value begins, in data that avro_check has accepted. */
const uint8_t *avro_skip(const struct avro_member *m, const uint8_t *at, const uint8_t *end);
/* The same, and appends the value as JSON_PLAIN; its bytes may be base64. The caller checks strbuf_ok. */
const uint8_t *avro_decode_plain(const struct avro_type *t, const uint8_t *at, const uint8_t *end,
                                 bool has_base64, struct strbuf *out);

/* As schema_decode with JSON_PLAIN, but bytes are base64, and not a character for each byte. */
int avro_decode_with_base64(const struct schema *s, const struct schema_data *data, struct strbuf *out,
                            struct schema_problem *why);

/* How a reader's type reads a writer's that is no union. */
struct avro_match {
    const struct avro_type *reader;    /* the type or its branch; NULL: none can read it */
    const struct avro_member **fields; /* by the writer's field: the reader's, or NULL */
    const char **defaults;             /* by the reader's field: its JSON if the writer lacks it, or NULL */
};

/* It lives with the resolver. NULL: that is full. */
const struct avro_match *avro_match(struct schema_resolver *resolver, const struct avro_type *writer,
                                    const struct avro_type *reader);
/* A field's default as JSON_PLAIN, in the arena. NULL: it has none that can be used. */
const char *avro_show_default(const struct avro_member *field, struct arena *arena);

/* 0 if the field's default is a value of its type. loosely: as Java judges it, for which any string is a
 * symbol, or a fixed value. *steps is the work that may still be done. OE_MALFORMED, OE_LIMIT, OE_NOMEM. */
int avro_judge_default(const struct avro_member *field, bool loosely, int64_t *steps,
                       struct schema_problem *why);

#endif
