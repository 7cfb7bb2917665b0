/* The inside of a schema (schema.h), for those who write rows: a tree of fields. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_FIELD_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_FIELD_H

#include "base/hashmap.h"
#include "base/vec.h"
#include "services/connect/connectors/iceberg/format/schema.h"
#include "services/connect/connectors/parquet/values.h"
#include "services/connect/data/schema.h"

enum iceberg_type {
    ICEBERG_BOOLEAN,
    ICEBERG_INT,
    ICEBERG_LONG,
    ICEBERG_FLOAT,
    ICEBERG_DOUBLE,
    ICEBERG_DECIMAL,
    ICEBERG_DATE,
    ICEBERG_TIME,
    ICEBERG_TIMESTAMP,
    ICEBERG_TIMESTAMPTZ,
    ICEBERG_STRING,
    ICEBERG_JSON, /* a string that holds JSON text; the field's `doc` says so */
    ICEBERG_UUID,
    ICEBERG_BINARY,
    ICEBERG_STRUCT,
    ICEBERG_LIST, /* its child is "element" */
    ICEBERG_MAP,  /* its children are "key", a string, and "value" */
    ICEBERG_TYPES,
};

extern const struct iceberg_type_names { const char *iceberg, *duckdb; } iceberg_type_names[ICEBERG_TYPES];

/* Where a field of the records' struct goes. */
struct iceberg_link {
    const char *name;
    const struct connect_schema *source; /* NULL: the column is a oneof's, with links into the same struct */
    int field, member;                   /* its index, and that within its oneof or -1 */
    struct iceberg_field *column;        /* NULL: it can have none, for the reason `why` */
    const char *why;
    bool is_secondary; /* the column has another type, and takes only what fits; its sibling takes all */
};

struct iceberg_field {
    int32_t id;
    enum iceberg_type type;
    int32_t precision, scale;
    bool is_own;               /* one of the sink's own columns */
    bool may_become_double;    /* a long that is only a guess, is not committed, and has had no wide value */
    bool is_withheld;          /* a new field without children that iceberg_schema_write leaves out */
    const struct jvalue *json; /* as it was parsed; NULL: it is new */

    struct strbuf name, folded; /* the second without case */
    struct strbuf stored;       /* its name in Parquet files */
    struct strbuf doc;          /* with the tags of rows/matching.h */
    struct strbuf label; /* in a line: a comma, the stored name or a top-level column's id, and a colon */

    struct iceberg_field *parent;
    VEC(struct iceberg_field *) children;
    struct hashmap by_name;
    int size; /* 1, and the sizes of its children */

    /* The last adoptions in which a field of the records has got this one, and in which it has got links. */
    uint64_t taken, linked;
    VEC(struct iceberg_link) links;

    /* Only for the item of a list or a map: how many the lines have, and its size at the first of them. */
    int64_t items_written;
    int first_size;

    bool has_cells; /* false: no line has this member */
    /* Its last cell, by which a repeated member is found and taken back. */
    uint64_t struct_number;
    size_t cell_start, cell_end;
};

enum iceberg_own_column {
    OWN_PARTITION,
    OWN_OFFSET,
    OWN_TIMESTAMP,
    OWN_KEY,
    OWN_HEADERS,
    OWN_JSON,
    OWN_COLUMNS
};

struct iceberg_schema {
    struct iceberg_field *root, *own[OWN_COLUMNS];
    int32_t last_id, parsed_last_id;
    bool has_altered; /* a field has a wider type or a new tag */
    bool adds_time_columns, lowers_names;
    const struct hashmap *refused; /* the paths of fields that must not be added; or NULL */
    struct arena arena;            /* for the fields' JSON, and the news */
    VEC(const char *) news;        /* clauses about columns, of which the user has not been warned yet */

    const struct connect_schema *adopted; /* the last whose fields have been added and linked */
    uint64_t adoptions, structs_written;
};

static inline bool iceberg_type_is_nested(enum iceberg_type type) { return type >= ICEBERG_STRUCT; }
static inline bool iceberg_field_is_column(const struct iceberg_field *field) {
    return !field->parent->parent;
}

/* The name is UTF-8 without a NUL. The field has no parent yet. */
struct iceberg_field *iceberg_field_create(struct kstr name, enum iceberg_type type, int32_t id);
/* Would a reader confuse the field with a child of `parent`? */
bool iceberg_field_clashes(const struct iceberg_field *parent, const struct iceberg_field *field);
/* `parent` is in the schema's tree, and takes over the field, which has no children yet. */
void iceberg_field_attach(struct iceberg_field *parent, struct iceberg_field *field, int index);
/* Takes it from its parent, if it has one, and frees it with its children. */
void iceberg_field_remove(struct iceberg_field *field);
/* NULL: there is no such child. */
struct iceberg_field *iceberg_field_find(const struct iceberg_field *parent, struct kstr name);

/* Room for a name in lower case, in which a letter of two bytes can have three. */
struct iceberg_spelling {
    char text[2 * PARQUET_NAME_MAX];
};

/* The name of the column for a field of this name: in lower case if the schema says so, unless `parent` has
 * that very name already. It is `name` itself if nothing changes, and otherwise in *room, with a NUL. */
struct kstr iceberg_field_spell(const struct iceberg_schema *schema, const struct iceberg_field *parent,
                                struct kstr name, struct iceberg_spelling *room);
/* The names from the top-level column down to `name` in `parent`, each after a NUL. Appends them. */
void iceberg_field_write_path(const struct iceberg_field *parent, struct kstr name, struct strbuf *out);
/* The field itself, or the list or map whose item it is: an item has no name or doc of its own. */
const struct iceberg_field *iceberg_field_named(const struct iceberg_field *field);

#endif
