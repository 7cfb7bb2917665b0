#include "services/connect/connectors/iceberg/rows/evolution.h"

#include "services/connect/connectors/iceberg/rows/matching.h"
#include "services/connect/connectors/parquet/values.h"

/* Lists and maps within each other. Each level doubles the time that DuckDB needs to plan a merge. */
enum { LIST_DEPTH_MAX = 8 };

/* ---- types ---- */

enum iceberg_type iceberg_time_type_of(const struct connect_schema *source) {
    if (source && source->type == CONNECT_STRING) {
        if (connect_schema_is(source, "io.debezium.time.ZonedTimestamp")) return ICEBERG_TIMESTAMPTZ;
        if (connect_schema_is(source, "io.debezium.time.IsoTimestamp")) return ICEBERG_TIMESTAMP;
        if (connect_schema_is(source, "io.debezium.time.IsoDate")) return ICEBERG_DATE;
    }

    switch (source ? source->logical : CONNECT_AS_IT_IS) {
    case CONNECT_AS_DATE:
    case CONNECT_AS_DEBEZIUM_DATE: return ICEBERG_DATE;
    case CONNECT_AS_TIME:
    case CONNECT_AS_DEBEZIUM_TIME: return ICEBERG_TIME;
    case CONNECT_AS_TIMESTAMP: return ICEBERG_TIMESTAMPTZ;
    case CONNECT_AS_DEBEZIUM_TIMESTAMP: return ICEBERG_TIMESTAMP;
    default: return ICEBERG_TYPES;
    }
}

static enum iceberg_type plain_type_of(enum connect_type type) {
    switch (type) {
    case CONNECT_INT64: return ICEBERG_LONG;
    case CONNECT_FLOAT32: return ICEBERG_FLOAT;
    case CONNECT_FLOAT64: return ICEBERG_DOUBLE;
    case CONNECT_BOOLEAN: return ICEBERG_BOOLEAN;
    case CONNECT_STRING: return ICEBERG_STRING;
    case CONNECT_BYTES: return ICEBERG_BINARY;
    default: return connect_type_is_integer(type) ? ICEBERG_INT : ICEBERG_JSON;
    }
}

enum iceberg_type iceberg_type_of(const struct connect_schema *source) {
    if (source->logical == CONNECT_AS_AVRO_UUID || source->logical == CONNECT_AS_AVRO_DURATION)
        return ICEBERG_STRING;
    if (source->type == CONNECT_STRING && iceberg_time_type_of(source) != ICEBERG_TYPES)
        return iceberg_time_type_of(source);

    switch (parquet_kind_of(source)) {
    case PARQUET_TEXT: return ICEBERG_JSON;
    case PARQUET_DECIMAL: return ICEBERG_DECIMAL;
    case PARQUET_TIME: return iceberg_time_type_of(source);
    case PARQUET_LIST:
    case PARQUET_PAIRS: return ICEBERG_LIST;
    case PARQUET_MAP: return ICEBERG_MAP;
    case PARQUET_STRUCT: return ICEBERG_STRUCT;
    default: return plain_type_of(source->type);
    }
}

bool iceberg_has_fields(const struct connect_data *data) {
    if (data->schema) return data->schema->type == CONNECT_STRUCT && !data->schema->logical;
    if (data->value.type != CONNECT_MAP) return false;

    for (int32_t i = 0; i < data->value.n; i += 2)
        if (data->value.items[i].type != CONNECT_STRING) return false;
    return true;
}

/* ---- new fields ---- */

/* Iceberg's metadata columns, and the names of the partition fields. */
static bool is_reserved(const struct iceberg_field *column) {
    static const char *const names[] = {"_file",
                                        "_pos",
                                        "_deleted",
                                        "_spec_id",
                                        "_partition",
                                        "_row_id",
                                        "_last_updated_sequence_number",
                                        "_change_type",
                                        "_change_ordinal",
                                        "_commit_snapshot_id",
                                        "_kafka_timestamp_day",
                                        "_kafka_timestamp_hour"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcmp(column->folded.s, names[i])) return true;
    return false;
}

/* Iceberg's Java library also knows the field m.value.Key as m.Key, which collides with m.key. Any search
 * that ignores case, as Spark's do, would then fail for the whole table. Lists have this with "element". */
static bool has_clashing_short_name(const struct iceberg_field *parent, const struct iceberg_field *field) {
    const struct iceberg_field *collection = parent->parent;
    if (!collection || collection->type == ICEBERG_STRUCT) return false;

    for (int i = 0; i < collection->children.n; i++) {
        const char *part = collection->children.at[i]->name.s;
        if (!strcmp(field->folded.s, part) && strcmp(field->name.s, part) != 0) return true;
    }
    return false;
}

/* A new field adds a cell to every item already written, whose padding (row.c) does not allow for it. */
static bool has_outgrown_lines(const struct iceberg_field *item) {
    enum { GROWTH_FACTOR = 16, CELLS_ALWAYS_ALLOWED = 4 << 20 };
    return item->size >= GROWTH_FACTOR * item->first_size &&
           item->items_written * item->size > CELLS_ALWAYS_ALLOWED;
}

static bool is_refused(const struct iceberg_schema *schema, const struct iceberg_field *parent,
                       struct kstr name) {
    if (!schema->refused || !schema->refused->count) return false;

    struct strbuf path = {.limit = SIZE_MAX};
    iceberg_field_write_path(parent, name, &path);
    if (!strbuf_ok(&path)) abort();
    bool is_known = hashmap_get(schema->refused, path.s, path.len);
    strbuf_free(&path);
    return is_known;
}

/* Why the parent cannot get a field of this name, or NULL. */
static const char *find_obstacle(const struct iceberg_schema *schema, const struct iceberg_field *parent,
                                 struct kstr name) {
    int depth = 0, lists = 0;
    for (const struct iceberg_field *above = parent; above; above = above->parent) {
        if (has_outgrown_lines(above)) return "is one of too many new fields in a list for one commit";
        depth++;
        lists += above->type != ICEBERG_STRUCT;
    }

    if (depth > PARQUET_DEPTH_MAX || lists > LIST_DEPTH_MAX) return "is nested too deeply";
    if (schema->root->size > PARQUET_FIELDS_MAX) return "would give the table too many columns";
    if (!parquet_is_name(name)) return "has a name that is empty, too long or not text";
    return is_refused(schema, parent, name) ? "has a name or a type that the catalog refuses" : NULL;
}

static struct iceberg_field *add_field(struct iceberg_schema *schema, struct iceberg_field *parent,
                                       struct kstr name, enum iceberg_type type, const char **why) {
    struct iceberg_spelling room;
    name = iceberg_field_spell(schema, parent, name, &room);
    const char *obstacle = find_obstacle(schema, parent, name);
    if (obstacle) {
        *why = obstacle;
        return NULL;
    }

    struct iceberg_field *field = iceberg_field_create(name, type, schema->last_id + 1);
    bool clashes = iceberg_field_clashes(parent, field) || has_clashing_short_name(parent, field);
    if (clashes || (parent == schema->root && is_reserved(field))) {
        *why = clashes ? ICEBERG_CONFUSING_NAME : "has a reserved name";
        iceberg_field_remove(field);
        return NULL;
    }

    int index = parent->children.n;
    while (index && parent->children.at[index - 1]->is_own) index--;
    iceberg_field_attach(parent, field, index);
    schema->last_id++;
    return field;
}

/* Takes back a field that has just been added. No line has used its ids yet. */
static void discard_field(struct iceberg_schema *schema, struct iceberg_field *field) {
    ASSERT(schema->last_id == field->id + field->size - 1);
    schema->last_id -= field->size;
    iceberg_field_remove(field);
}

/* ---- one column ---- */

/* A record that has become a branch of a union is one level deeper, so its columns would all stay null. */
static bool is_new_union(const struct iceberg_schema *schema, const struct iceberg_field *field,
                         const struct connect_schema *source) {
    if (!connect_schema_is(source, CONNECT_AVRO_UNION)) return false;

    for (int i = 0; i < source->fields_n; i++) {
        struct iceberg_spelling room;
        struct kstr name = iceberg_field_spell(schema, field, kstr_of(source->fields[i].name), &room);
        if (iceberg_field_find(field, name)) return false;
    }
    return true;
}

/* Does the field take the source's values? It is widened, where Iceberg allows that. */
static bool widen_to_hold(struct iceberg_schema *schema, struct iceberg_field *field,
                          const struct connect_schema *source) {
    enum iceberg_type type = iceberg_type_of(source), time_type = iceberg_time_type_of(source);
    if ((field->type == ICEBERG_INT && type == ICEBERG_LONG) ||
        (field->type == ICEBERG_FLOAT && type == ICEBERG_DOUBLE)) {
        field->type = type;
        schema->has_altered = true;
    }
    if (field->type == ICEBERG_DECIMAL && type == ICEBERG_DECIMAL && field->scale == source->scale &&
        field->precision < parquet_precision_of(source)) {
        field->precision = parquet_precision_of(source);
        schema->has_altered = true;
    }

    switch (field->type) {
    case ICEBERG_JSON: return true;
    case ICEBERG_LONG: return type == ICEBERG_LONG || type == ICEBERG_INT;
    case ICEBERG_DOUBLE: return type == ICEBERG_DOUBLE || type == ICEBERG_FLOAT || type == ICEBERG_INT;
    case ICEBERG_DECIMAL: return type == ICEBERG_DECIMAL && source->scale <= field->scale;
    case ICEBERG_STRING: return type == ICEBERG_STRING || time_type != ICEBERG_TYPES;
    case ICEBERG_UUID: return type == ICEBERG_STRING;
    case ICEBERG_STRUCT: return type == ICEBERG_STRUCT && !is_new_union(schema, field, source);
    case ICEBERG_MAP:
        return type == ICEBERG_MAP && widen_to_hold(schema, field->children.at[1], source->items);
    case ICEBERG_LIST:
        if (type != ICEBERG_LIST) return false;
        if (source->type == CONNECT_MAP) return field->children.at[0]->type == ICEBERG_STRUCT;
        return widen_to_hold(schema, field->children.at[0], source->items);
    default: return field->type == type || field->type == time_type;
    }
}

static void adopt_fields(struct iceberg_schema *schema, struct iceberg_field *parent,
                         const struct connect_schema *source, const char **why);
static struct iceberg_field *add_column(struct iceberg_schema *schema, struct iceberg_field *parent,
                                        const char *name, const struct connect_schema *source,
                                        const char **why);

/* The field holds the source. false: it lacks children that its type needs. */
static bool adopt_children(struct iceberg_schema *schema, struct iceberg_field *field,
                           const struct connect_schema *source, const char **why) {
    if (!iceberg_type_is_nested(field->type)) return true;
    if (field->type == ICEBERG_STRUCT) {
        adopt_fields(schema, field, source, why);
        return field->children.n > 0;
    }

    const struct connect_field parts[] = {{"key", source->keys}, {"value", source->items}};
    const struct connect_schema pair = {CONNECT_STRUCT, .fields = parts, .fields_n = 2};
    const struct connect_schema *item =
        field->type == ICEBERG_LIST && source->type == CONNECT_MAP ? &pair : source->items;

    if (field->children.n)
        return adopt_children(schema, field->children.at[field->children.n - 1], item, why);
    if (field->type == ICEBERG_LIST) return add_column(schema, field, "element", item, why);
    return add_field(schema, field, KSTR("key"), ICEBERG_STRING, why) &&
           add_column(schema, field, "value", item, why);
}

static struct iceberg_field *add_column(struct iceberg_schema *schema, struct iceberg_field *parent,
                                        const char *name, const struct connect_schema *source,
                                        const char **why) {
    enum iceberg_type type = iceberg_type_of(source);
    if (type == ICEBERG_TIME && !schema->adds_time_columns) type = ICEBERG_STRING;
    struct iceberg_field *field = add_field(schema, parent, kstr_of(name), type, why);
    if (!field) return NULL;

    field->precision = PARQUET_DECIMAL_DIGITS;
    field->scale = source->scale;
    if (adopt_children(schema, field, source, why)) return field;
    discard_field(schema, field);
    return NULL;
}

/* The column beside this one for values of another type, such as price__double or tags__list_string. NULL:
 * there can be none. */
static struct iceberg_field *adopt_sibling(struct iceberg_schema *schema, const struct iceberg_field *column,
                                           const struct connect_schema *source) {
    struct strbuf name = {.limit = SIZE_MAX};
    strbuf_addf(&name, "%s_", column->name.s);
    for (const struct connect_schema *part = source; part; part = part->items) {
        enum iceberg_type type = iceberg_type_of(part);
        strbuf_addf(&name, "_%s", type == ICEBERG_JSON ? "json" : iceberg_type_names[type].iceberg);
        if (type == ICEBERG_DECIMAL) strbuf_add_int(&name, part->scale);
    }
    if (!strbuf_ok(&name)) abort();

    const char *why;
    struct iceberg_spelling room;
    struct kstr spelled = iceberg_field_spell(schema, column->parent, kstr_of(name.s), &room);
    struct iceberg_field *sibling = iceberg_field_find(column->parent, spelled);
    if (!sibling) {
        sibling = add_column(schema, column->parent, name.s, source, &why);
        if (sibling)
            vec_push(
                &schema->news,
                arena_printf(&schema->arena,
                             "the field %.100s has values of another type than its column. They are in the "
                             "new column %.130s, and the old one is null where they do not fit.",
                             column->name.s, sibling->name.s));
    } else if (!iceberg_matching_is_free(schema, sibling) || !widen_to_hold(schema, sibling, source)) {
        sibling = NULL; /* a field of the records has that name */
    } else {
        adopt_children(schema, sibling, source, &why);
    }
    strbuf_free(&name);
    return sibling;
}

/* ---- the fields of a struct ---- */

/* The name, or name__2 and so on if another field's column has it. */
static const char *find_free_name(struct iceberg_schema *schema, const struct iceberg_field *parent,
                                  const char *name) {
    const char *candidate = name;
    for (int n = 2;; n++) {
        struct iceberg_spelling room;
        const struct iceberg_field *other =
            iceberg_field_find(parent, iceberg_field_spell(schema, parent, kstr_of(candidate), &room));
        if (!other || other->is_own) return candidate;
        candidate = arena_printf(&schema->arena, "%s__%d", name, n);
    }
}

static void add_link(const struct iceberg_schema *schema, struct iceberg_field *parent,
                     struct iceberg_link link) {
    struct iceberg_field *home = link.column ? link.column->parent : parent;
    if (home->linked != schema->adoptions) {
        ASSERT(home->parent == parent); /* it is a oneof's column */
        home->linked = schema->adoptions;
        home->links.n = 0;
        vec_push(&parent->links, (struct iceberg_link){.column = home});
    }
    vec_push(&home->links, link);
}

static void add_linked_column(struct iceberg_schema *schema, struct iceberg_matching *matching,
                              struct iceberg_link *link) {
    struct iceberg_field *home = iceberg_matching_home(matching, link);
    if (!home) {
        const char *name =
            find_free_name(schema, matching->parent, matching->source->fields[link->field].name);
        home = add_field(schema, matching->parent, kstr_of(name), ICEBERG_STRUCT, &link->why);
    }
    if (!home) return;

    link->column =
        add_column(schema, home, find_free_name(schema, home, link->name), link->source, &link->why);
    if (link->column) iceberg_matching_take(matching, link);
    if (home != matching->parent && !home->children.n) discard_field(schema, home);
}

static void adopt_field(struct iceberg_schema *schema, struct iceberg_matching *matching,
                        struct iceberg_link *link) {
    struct iceberg_link whole = *link;
    if (!link->column) {
        if (!link->why) add_linked_column(schema, matching, link);
    } else if (widen_to_hold(schema, link->column, link->source)) {
        adopt_children(schema, link->column, link->source, &link->why);
    } else {
        whole.column = adopt_sibling(schema, link->column, link->source);
        link->is_secondary = whole.column != NULL;
        if (whole.column) whole.column->taken = schema->adoptions;
    }

    add_link(schema, matching->parent, *link);
    if (link->is_secondary) add_link(schema, matching->parent, whole);
}

static void adopt_fields(struct iceberg_schema *schema, struct iceberg_field *parent,
                         const struct connect_schema *source, const char **why) {
    struct iceberg_matching matching = {schema, parent, source};
    iceberg_matching_find(&matching);
    parent->linked = schema->adoptions;
    parent->links.n = 0;

    vec_each (link, &matching.links) {
        adopt_field(schema, &matching, link);
        if (link->why) *why = link->why;
    }
    vec_free(&matching.links);
}

void iceberg_evolve(struct iceberg_schema *schema, const struct connect_schema *source) {
    if (schema->adopted == source) return;
    schema->adopted = source;
    schema->adoptions++;

    const struct connect_field only = {ICEBERG_VALUE_COLUMN, source};
    const struct connect_schema around = {CONNECT_STRUCT, .fields = &only, .fields_n = 1};
    const char *why;
    adopt_fields(schema, schema->root, iceberg_has_fields(&(struct connect_data){source}) ? source : &around,
                 &why);
}

/* ---- values without a schema ---- */

struct iceberg_field *iceberg_evolve_member(struct iceberg_schema *schema, struct iceberg_field *parent,
                                            struct kstr name, const struct connect_value *value,
                                            const char **why) {
    if (value->type == CONNECT_NUMBER) {
        *why = "has a number that neither a long nor a double holds";
        return NULL;
    }

    struct iceberg_field *field = add_field(schema, parent, name, plain_type_of(value->type), why);
    if (field) field->may_become_double = field->type == ICEBERG_LONG;
    return field;
}

struct iceberg_field *iceberg_evolve_sibling(struct iceberg_schema *schema, struct iceberg_field *column,
                                             const struct connect_value *value) {
    const struct connect_schema source = {value->type <= CONNECT_BYTES ? value->type : CONNECT_STRUCT};
    return widen_to_hold(schema, column, &source) ? NULL : adopt_sibling(schema, column, &source);
}
