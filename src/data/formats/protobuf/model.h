/* A .proto file in memory. It is read from text (parse.c) or from a descriptor (descriptor_read.c), then
 * linked (link.c), which fills in the members marked "linked". After that it never changes. All of it lives
 * in the file's arena; pointers to types may lead into imported files, which the file holds. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_MODEL_H
#define OTTLA_DATA_FORMATS_PROTOBUF_MODEL_H

#include "base/arena.h"
#include "data/formats/schema.h"

enum {
    PB_NUMBER_MAX = (1 << 29) - 1, /* the highest field number */
    PB_NAME_MAX = 4096,            /* bytes of a full name */
    PB_REQUIRED_MAX = 1024,        /* required fields of one message */
    PB_MEMORY_MAX = 128 << 20,     /* bytes for one file */
    PB_OPTION_DEPTH_MAX = 64,      /* messages within an option's value */
};

/* Types, labels and editions have the numbers of descriptor.proto. */
enum pb_type {
    PB_NAMED, /* a message or an enum, until it is linked */
    PB_DOUBLE,
    PB_FLOAT,
    PB_INT64,
    PB_UINT64,
    PB_INT32,
    PB_FIXED64,
    PB_FIXED32,
    PB_BOOL,
    PB_STRING,
    PB_GROUP,
    PB_MESSAGE,
    PB_BYTES,
    PB_UINT32,
    PB_ENUM,
    PB_SFIXED32,
    PB_SFIXED64,
    PB_SINT32,
    PB_SINT64,
    PB_TYPES
};
enum pb_label { PB_NO_LABEL, PB_OPTIONAL, PB_REQUIRED, PB_REPEATED };
enum pb_edition { PB_PROTO2 = 998, PB_PROTO3, PB_2023, PB_2024 };
enum pb_visibility { PB_USUAL, PB_LOCAL, PB_EXPORT };

/* The messages that have a JSON form of their own. */
enum pb_special {
    PB_ORDINARY,
    PB_ANY,
    PB_TIMESTAMP,
    PB_DURATION,
    PB_FIELD_MASK,
    PB_VALUE,
    PB_WRAPPER /* stands for its only field, as Struct and ListValue do, too */
};

/* Pointers, with a NULL after the last. Whatever is sorted or found by name begins with that name. */
struct pb_list {
    void **at;
    int32_t count;
};

/* NOLINTNEXTLINE(bugprone-macro-parentheses): declares a variable */
#define PB_EACH(type, x, list)                                                                               \
    for (type * x, **x##_at = (type **)(list).at; x##_at && (x = *x##_at); x##_at++)

/* An option, or a part of its value, as text has it. */
struct pb_value {
    const char *name; /* "(a.b).c" for an option; "c" or "[a.b]" within braces; NULL within a list */
    enum { PB_WORD, PB_QUOTED, PB_BRACES, PB_BRACKETS } kind; /* numbers are words */
    uint32_t len;
    int32_t index;    /* in its list: keeps the order of equal names */
    const char *text; /* without quotes and escapes */
    struct pb_list items;
};

struct pb_options {
    struct pb_list written; /* pb_value */
    struct pb_list merged;  /* linked: the same in one spelling and order, however they were written */
    const uint8_t *bytes;   /* as a descriptor has them */
    size_t len;
};

/* An entry of `reserved` or `extensions`. */
struct pb_range {
    const char *name; /* a reserved name, or NULL */
    int32_t from, to; /* inclusive */
    bool continues;   /* the statement of the entry before it */
    bool says_to;     /* also if it is a single number */
    bool for_extensions;
    struct pb_options *options;
};

struct pb_constant {
    const char *name;
    int32_t number, index;
    struct pb_options *options;
};

struct pb_enum {
    const char *name;
    enum pb_visibility visibility;
    struct pb_list constants, reserved;
    struct pb_options *options;
    /* linked */
    const char *full_name;
    struct pb_list by_number, by_name;
    bool closed; /* a number without a name counts as an unknown field */
};

struct pb_oneof {
    const char *name;
    struct pb_list fields;
    struct pb_options *options;
    int32_t index; /* linked */
};

struct pb_field {
    const char *name;
    int32_t number;
    uint8_t type, label; /* enum pb_type, enum pb_label as written */
    bool names_json;     /* json_name was given */
    bool continues;      /* an extension in the same block as the one before it */
    /* linked */
    uint8_t wire; /* enum pb_wire of one value */
    bool packed, has_presence, is_required, checks_utf8;
    const struct pb_enum
        *written_enumeration; /* in a message of resolve.c: it names what the reader's lacks */
    bool is_read_as_string;   /* bytes, in a message of resolve.c */
    int16_t required_index;
    struct pb_message *message;
    const struct pb_enum *enumeration;
    const struct pb_message *extendee;
    const char *full_name; /* set for an extension */
    const struct pb_value *plain_default;
    /* as written */
    const char *type_name, *extendee_name, *json_name;
    struct pb_value *default_value;
    struct pb_oneof *oneof;
    struct pb_options *options;
};

struct pb_message {
    const char *name;
    enum pb_visibility visibility;
    struct pb_list fields; /* with those of the oneofs */
    struct pb_list oneofs, messages, enums, extensions, reserved, extension_ranges;
    struct pb_options *options;
    struct pb_message *parent;
    int32_t depth;
    const struct pb_field *owner; /* the map or group that declares this type, or could */
    bool implied;                 /* by its owner: the text has no `message` for it */
    bool is_map_entry;
    /* linked */
    const char *full_name;
    const struct pb_file *file;
    struct pb_list by_number, by_name, by_json_name;
    struct pb_list ranges; /* `reserved` and `extension_ranges`, sorted */
    int32_t required_count;
    enum pb_special special;
};

struct pb_method {
    const char *name;
    struct pb_argument {
        const char *type_name;
        bool streams;
        const struct pb_message *message; /* linked */
    } input, output;
    struct pb_options *options;
};

struct pb_service {
    const char *name;
    struct pb_list methods;
    struct pb_options *options;
};

struct pb_import {
    const char *name;
    enum pb_import_kind { PB_PRIVATE, PB_PUBLIC, PB_WEAK, PB_FOR_OPTIONS } kind;
    struct pb_file *file; /* linked, and held */
};

/* A message, enum or extension: one of the three is set. */
struct pb_symbol {
    const char *name; /* full */
    struct pb_message *message;
    const struct pb_enum *enumeration;
    const struct pb_field *extension;
};

struct pb_file {
    struct schema schema;
    struct arena arena;
    enum pb_edition edition;
    bool names_syntax, from_descriptor, is_builtin;
    bool is_stored; /* a registry has accepted it, perhaps one that checks less: the rules are not applied */
    bool sees_all;  /* it may name the types of all its references, and of all that those import */
    struct pb_message top; /* the file's types and options; its full name is the package, or "" */
    struct pb_list imports, services;
    struct pb_list unimported; /* pb_import: with sees_all, the references that no import names */
    /* linked */
    struct pb_list symbols;    /* its own, by name */
    struct pb_list reach;      /* pb_file: itself, then all that it imports, directly or not */
    struct pb_list extensions; /* the extensions in all those files, sorted by extendee and number */
};

static inline const struct pb_file *pb_file_of(const struct schema *s) { return (const struct pb_file *)s; }
static inline bool pb_is_map(const struct pb_field *f) { return f->message && f->message->is_map_entry; }
static inline bool pb_is_text(const struct pb_field *f) {
    return f->type == PB_STRING || f->type == PB_BYTES;
}
static inline bool pb_may_be_packed(const struct pb_field *f) {
    return f->label == PB_REPEATED && !f->message && !pb_is_text(f);
}

/* ---- finding; NULL if there is none ---- */

const char *pb_type_name(enum pb_type type);
const char *pb_edition_name(enum pb_edition edition);
void *pb_find_name(const struct pb_list *sorted, const char *name);
const struct pb_field *pb_find_json_name(const struct pb_message *m, const char *name);
/* A field of m, or an extension of it that `file` knows. */
const struct pb_field *pb_find_number(const struct pb_file *file, const struct pb_message *m, int32_t number);
const struct pb_field *pb_find_extension(const struct pb_file *file, const struct pb_message *m,
                                         int32_t number);
/* If several constants have that number, returns the first. */
const struct pb_constant *pb_find_constant(const struct pb_enum *e, int32_t number);
/* In the file and all that it imports. */
const struct pb_symbol *pb_find_symbol(const struct pb_file *file, const char *full_name);
/* indexes: NULL for the first message. */
const struct pb_message *pb_find_message(const struct pb_file *file, const struct message_indexes *indexes);

/* The text of a standard option, or of a feature ("features.enum_type"); "" if it is not set. */
const char *pb_option(const struct pb_options *options, const char *name);

/* Orders for qsort of a list. */
int pb_by_name(const void *a, const void *b);
int pb_fields_by_number(const void *a, const void *b);
int pb_fields_by_json_name(const void *a, const void *b);
int pb_fields_by_extendee(const void *a, const void *b);
int pb_ranges_by_start(const void *a, const void *b); /* names come last */

/* ---- building ---- */

/* The first error stays, and later ones are dropped: a step may continue after it, and check at its end. */
struct pb_build {
    struct arena *arena;
    struct pb_file *file; /* NULL if it builds only lists for a while */
    struct schema_problem *why;
    int err;
};

/* Both return false. pb_invalid is for OE_MALFORMED. */
bool pb_fail(struct pb_build *b, int err, const char *format, ...) __attribute__((format(printf, 3, 4)));
#define pb_invalid(b, ...) pb_fail(b, OE_MALFORMED, __VA_ARGS__)
/* Cleared memory, or NULL. */
void *pb_new(struct pb_build *b, size_t size);
/* A copy that ends in a NUL; "" after an error. */
const char *pb_copy(struct pb_build *b, const void *text, size_t len);
void pb_push(struct pb_build *b, struct pb_list *list, const void *item);
/* pb_new and pb_push */
void *pb_add(struct pb_build *b, struct pb_list *list, size_t size);
/* A message within `scope`, or NULL. */
struct pb_message *pb_add_message(struct pb_build *b, struct pb_message *scope);
/* A sorted copy, to which nothing may be pushed; empty after an error. */
struct pb_list pb_sorted(struct pb_build *b, const struct pb_list *list,
                         int (*order)(const void *, const void *));
/* "fooBar" for "foo_bar"; for the type of a map's entries, "FooBarEntry". */
const char *pb_camel_case(struct pb_build *b, const char *name, bool for_entry);
const char *pb_lower_case(struct pb_build *b, const char *name);

#endif
