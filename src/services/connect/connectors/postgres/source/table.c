#include "services/connect/connectors/postgres/source/table.h"

#include <ctype.h>

#include "base/mem.h"
#include "services/connect/connectors/postgres/source/defaults.h"
#include "services/connect/connectors/postgres/source/exact.h"
#include "services/connect/connectors/postgres/source/masks.h"
#include "services/connect/connectors/postgres/source/source_type.h"

enum { TABLE_MEMORY = 64 << 20, SCHEMA_MEMORY = 4 << 20 };

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))

struct cdc_table *cdc_table_create(uint32_t id, const char *schema, const char *name, char identity) {
    /* The names follow the struct. */
    size_t schema_size = strlen(schema) + 1, name_size = strlen(name) + 1;
    struct cdc_table *table = xmalloc(sizeof *table + schema_size + name_size);
    char *names = (char *)(table + 1);
    memcpy(names, schema, schema_size);
    memcpy(names + schema_size, name, name_size);

    *table = (struct cdc_table){.id = id, .schema = names, .name = names + schema_size, .identity = identity};
    arena_init(&table->arena, TABLE_MEMORY);
    return table;
}

void cdc_table_destroy(struct cdc_table *table) {
    if (!table) return;
    cdc_parents_free(&table->parents);
    arena_free(&table->arena);
    free(table);
}

static int fail_memory(struct connect_error *error) {
    return connect_fail(error, OE_INVALID, "The schemas of the tables take too much memory");
}

/* ---- patterns ---- */

struct cdc_parent *cdc_parents_add(struct cdc_parents *parents, uint32_t id, const char *schema,
                                   const char *name) {
    vec_each (parent, parents)
        if (!strcmp(parent->schema, schema) && !strcmp(parent->name, name)) return parent;
    vec_push(parents, (struct cdc_parent){id, xstrdup(schema), xstrdup(name)});
    return &parents->at[parents->n - 1];
}

void cdc_parents_free(struct cdc_parents *parents) {
    vec_each (parent, parents) {
        free(parent->schema);
        free(parent->name);
    }
    vec_free(parents);
}

bool cdc_table_matches(const struct cdc_table *table, const struct cdc_patterns *patterns,
                       const char *column) {
    for (int i = 0; i < table->parents.n; i++) {
        const struct cdc_parent *parent = &table->parents.at[i];
        if (cdc_patterns_find(patterns, parent->schema, parent->name, column) >= 0) return true;
    }
    return cdc_patterns_find(patterns, table->schema, table->name, column) >= 0;
}

bool cdc_table_approves(const struct cdc_table *table, const struct cdc_settings *settings,
                        const char *column) {
    const struct cdc_patterns *safe = &settings->safe_columns;
    for (int i = 0; i < table->parents.n; i++) {
        const struct cdc_parent *parent = &table->parents.at[i];
        if (!parent->is_current && !parent->was_seen) continue;
        if (cdc_patterns_find(safe, parent->schema, parent->name, column) >= 0) return true;
    }
    return cdc_patterns_find(safe, table->schema, table->name, column) >= 0;
}

/* A parent may be a guess, so its name can exclude a column but never include one. */
bool cdc_table_includes(const struct cdc_table *table, const struct cdc_settings *settings,
                        const char *column) {
    return !cdc_settings_omits_column(settings, table->schema, table->name, column) &&
           !cdc_table_matches(table, &settings->columns.exclude, column);
}

/* ---- names ---- */

/* Makes an underscore of each character but letters, digits and `allowed`. Like Debezium it counts in
 * UTF-16, where a character of four bytes is two. NULL: the arena is full, or `name` is NULL. */
static const char *replace_odd(struct arena *arena, const char *name, const char *allowed,
                               bool may_begin_with_digit) {
    char *copy = name ? arena_alloc(arena, 2 * strlen(name) + 2) : NULL, *to = copy;
    if (!copy) return NULL;

    if (!may_begin_with_digit && isdigit((unsigned char)*name)) *to++ = '_';
    for (; *name; name++) {
        unsigned char c = (unsigned char)*name;
        if (c < 0x80 && (isalnum(c) || strchr(allowed, c)))
            *to++ = *name;
        else if (c < 0x80 || c >= 0xc0)
            *to++ = '_';
        if (c >= 0xf0) *to++ = '_';
    }
    *to = 0;
    return copy;
}

int cdc_table_choose_names(struct cdc_table *table, const struct cdc_settings *settings,
                           struct connect_error *error) {
    struct arena *arena = &table->arena;
    const char *whole = arena_printf(arena, "%s.%s.%s", settings->prefix, table->schema, table->name);
    if (!whole) return fail_memory(error);

    table->qualified_name = whole + strlen(settings->prefix) + 1;
    table->topic = table->schema_stem = replace_odd(arena, whole, "._-", true);
    if (settings->adjusts_schema_names) table->schema_stem = replace_odd(arena, table->topic, "._", false);
    return table->schema_stem ? 0 : fail_memory(error);
}

static int choose_fields(struct cdc_table *table, const struct cdc_settings *settings,
                         struct connect_error *error) {
    for (int i = 0; i < table->columns_n; i++) {
        struct cdc_column *column = &table->columns[i];
        column->is_in_value = cdc_table_includes(table, settings, column->name);
        table->fields_n += column->is_in_value;

        int rc = cdc_mask_choose(table, column, settings, error);
        if (rc) return rc;
        table->has_masks |= column->mask != NULL;
        column->propagates_type = cdc_column_propagates_type(table, column, settings);

        column->field = column->name;
        if (!settings->adjusts_field_names) continue;
        column->field = replace_odd(&table->arena, column->name, "_", false);
        if (!column->field) return fail_memory(error);

        for (const struct cdc_column *other = table->columns; other < column; other++)
            if (column->is_in_value && other->is_in_value && !strcmp(other->field, column->field))
                return connect_fail(error, OE_INVALID,
                                    "With field.name.adjustment.mode=avro the columns %s and %s of %s have "
                                    "the same name. Rename or exclude one of them.",
                                    other->name, column->name, table->qualified_name);
    }
    return 0;
}

/* ---- the key ---- */

static int place_in_primary(const struct cdc_column *column) { return column->in_primary; }
static int place_in_identity(const struct cdc_column *column) { return column->in_identity; }
static int place_in_unique(const struct cdc_column *column) { return column->in_unique; }

/* Makes the first n columns of an index the key. false: the table lacks one of them, or n is 0. */
static bool use_index(struct cdc_table *table, int (*place)(const struct cdc_column *), int n) {
    for (table->key_n = 0; table->key_n < n;) {
        int i = 0;
        while (i < table->columns_n && place(&table->columns[i]) != table->key_n + 1) i++;
        if (i == table->columns_n) break;
        table->key[table->key_n++] = i;
    }

    if (table->key_n < n) table->key_n = 0;
    return table->key_n;
}

bool cdc_table_is_key_in_old_rows(const struct cdc_table *table) {
    for (int i = 0; i < table->key_n; i++)
        if (!table->columns[table->key[i]].is_identity) return false;
    return true;
}

static bool use_configured_key(struct cdc_table *table, const struct cdc_patterns *patterns) {
    for (int i = 0; i < patterns->n; i++) {
        const struct cdc_patterns one = {patterns->at + i, 1};

        for (int k = 0; k < table->columns_n; k++) {
            struct cdc_column *column = &table->columns[k];
            if (column->is_in_key || cdc_patterns_find(&one, table->schema, table->name, column->name) < 0)
                continue;
            column->is_in_key = true;
            table->key[table->key_n++] = k;
        }
    }
    return table->key_n;
}

/* The indexes are today's, and the identity is that of the time of the change. Where old rows have only the
 * identity, the key must be a part of it: a delete could not name its row otherwise. */
static void use_own_key(struct cdc_table *table) {
    int identity_n = 0;
    for (int i = 0; i < table->columns_n; i++) identity_n += table->columns[i].is_identity;

    if (table->identity == 'f' || !identity_n) {
        if (!use_index(table, place_in_primary, table->primary_n))
            use_index(table, place_in_unique, table->unique_n);
        return;
    }

    bool may_be_primary = table->identity != 'd' || table->primary_n == identity_n;
    if (may_be_primary && use_index(table, place_in_primary, table->primary_n) &&
        cdc_table_is_key_in_old_rows(table))
        return;
    if (use_index(table, place_in_identity, identity_n) && cdc_table_is_key_in_old_rows(table)) return;

    table->key_n = 0;
    for (int i = 0; i < table->columns_n; i++)
        if (table->columns[i].is_identity) table->key[table->key_n++] = i;
}

int cdc_table_choose_key(struct cdc_table *table, const struct cdc_settings *settings,
                         struct connect_error *error) {
    if (table->key) return 0;

    table->key = arena_calloc(&table->arena, (size_t)table->columns_n, sizeof *table->key);
    if (!table->key) return fail_memory(error);
    table->has_configured_key = use_configured_key(table, &settings->key_columns);
    if (!table->has_configured_key) use_own_key(table);
    for (int i = 0; i < table->key_n; i++) table->columns[table->key[i]].is_in_key = true;
    return 0;
}

int cdc_table_shape(struct cdc_table *table, const struct cdc_settings *settings,
                    struct connect_error *error) {
    int rc = cdc_table_choose_names(table, settings, error);
    if (!rc) rc = choose_fields(table, settings, error);
    if (!rc) rc = cdc_table_choose_key(table, settings, error);
    if (rc) return rc;

    for (int i = 0; i < table->columns_n; i++) {
        struct cdc_column *column = &table->columns[i];
        column->may_be_inexact = cdc_column_may_be_inexact(column, settings);
        table->may_be_inexact |= column->may_be_inexact;
        if (!settings->pipeline.keeps_fields) column->initial_value = NULL;

        if (!cdc_column_choose_unit(column, settings, &table->arena)) return fail_memory(error);
        table->units_n += column->unit.len > 0;
    }
    return 0;
}

/* ---- schemas ---- */

static const struct connect_schema *required(enum connect_type type) {
    return connect_schema_plain(type, false);
}
static const struct connect_schema *optional(enum connect_type type) {
    return connect_schema_plain(type, true);
}

/* NULL: the pool is full, or was when the name or one of the fields was made. */
static const struct connect_schema *keep_struct(struct connect_schemas *pool, const char *name,
                                                int32_t version, bool is_optional,
                                                const struct connect_field *fields, int n) {
    for (int i = 0; i < n; i++)
        if (!fields[i].schema) return NULL;

    struct connect_schema draft = {CONNECT_STRUCT,     is_optional,      name,
                                   .version = version, .fields = fields, .fields_n = n};
    return name ? connect_schema_keep(pool, &draft) : NULL;
}

static const struct connect_schema *make_source_schema(struct connect_schemas *pool) {
    const struct connect_value no = connect_string(KSTR("false"));
    const struct connect_parameter allowed = {
        "allowed", "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental"};
    const struct connect_schema snapshot = {.type = CONNECT_STRING,
                                            .is_optional = true,
                                            .name = "io.debezium.data.Enum",
                                            .version = 1,
                                            .default_value = &no,
                                            .parameters = &allowed,
                                            .parameters_n = 1};

    const struct connect_field fields[INFO_FIELDS] = {
        [INFO_VERSION] = {"version", required(CONNECT_STRING)},
        [INFO_CONNECTOR] = {"connector", required(CONNECT_STRING)},
        [INFO_NAME] = {"name", required(CONNECT_STRING)},
        [INFO_TS_MS] = {"ts_ms", required(CONNECT_INT64)},
        [INFO_SNAPSHOT] = {"snapshot", &snapshot},
        [INFO_DB] = {"db", required(CONNECT_STRING)},
        [INFO_SEQUENCE] = {"sequence", optional(CONNECT_STRING)},
        [INFO_TS_US] = {"ts_us", optional(CONNECT_INT64)},
        [INFO_TS_NS] = {"ts_ns", optional(CONNECT_INT64)},
        [INFO_SCHEMA] = {"schema", required(CONNECT_STRING)},
        [INFO_TABLE] = {"table", required(CONNECT_STRING)},
        [INFO_XID] = {"txId", optional(CONNECT_INT64)},
        [INFO_LSN] = {"lsn", optional(CONNECT_INT64)},
        [INFO_XMIN] = {"xmin", optional(CONNECT_INT64)},
        [INFO_ORIGIN] = {"origin", optional(CONNECT_STRING)},
        [INFO_ORIGIN_LSN] = {"origin_lsn", optional(CONNECT_INT64)},
    };
    return keep_struct(pool, "io.debezium.connector.postgresql.Source", 1, false, fields, COUNT(fields));
}

/* Builds the schema of the records for a transaction's begin and end. */
static const struct connect_schema *make_boundary_schema(struct connect_schemas *pool) {
    const struct connect_field counted[] = {{"data_collection", required(CONNECT_STRING)},
                                            {"event_count", required(CONNECT_INT64)}};
    const struct connect_schema counts = {
        CONNECT_ARRAY, true,
        .items = keep_struct(pool, "event.collection", 1, true, counted, COUNT(counted))};
    if (!counts.items) return NULL;

    const struct connect_field fields[] = {
        {"status", required(CONNECT_STRING)},     {"id", required(CONNECT_STRING)},
        {"event_count", optional(CONNECT_INT64)}, {"data_collections", &counts},
        {"ts_ms", required(CONNECT_INT64)},
    };
    return keep_struct(pool, "io.debezium.connector.common.TransactionMetadataValue", 1, false, fields,
                       COUNT(fields));
}

int cdc_schemas_make(struct cdc_schemas *schemas, struct connect_schemas *pool, struct connect_error *error) {
    const struct connect_field block[] = {{"id", required(CONNECT_STRING)},
                                          {"total_order", required(CONNECT_INT64)},
                                          {"data_collection_order", required(CONNECT_INT64)}};

    *schemas = (struct cdc_schemas){
        .pool = pool,
        .source = make_source_schema(pool),
        .transaction = keep_struct(pool, "event.block", 1, true, block, COUNT(block)),
        .boundary_key =
            keep_struct(pool, "io.debezium.connector.common.TransactionMetadataKey", 1, false, block, 1),
        .boundary_value = make_boundary_schema(pool),
    };
    bool has_room =
        schemas->source && schemas->transaction && schemas->boundary_key && schemas->boundary_value;
    return has_room ? 0 : fail_memory(error);
}

static struct connect_field make_field(const struct cdc_column *column, const struct cdc_modes *modes,
                                       struct connect_schemas *pool) {
    const struct connect_schema *schema = cdc_type_schema(&column->type, modes, column->is_optional, pool);
    if (schema && column->propagates_type) schema = cdc_schema_with_source_type(schema, column, pool);
    return (struct connect_field){column->field, schema};
}

static bool make_schemas(struct cdc_table *table, const struct cdc_modes *modes,
                         const struct cdc_schemas *schemas, struct arena *scratch) {
    struct connect_schemas *pool = schemas->pool;
    struct connect_field *fields = arena_calloc(scratch, (size_t)table->columns_n, sizeof *fields);
    if (!fields) return false;

    if (table->key_n) {
        for (int i = 0; i < table->key_n; i++)
            fields[i] = make_field(&table->columns[table->key[i]], modes, pool);
        const char *name = arena_printf(scratch, "%s.Key", table->schema_stem);
        table->key_schema = keep_struct(pool, name, 0, false, fields, table->key_n);
        if (!table->key_schema) return false;
    }

    /* Only the value gets defaults. A key's bytes, which choose its partition, must not change with them. */
    int n = 0;
    for (int i = 0; i < table->columns_n; i++) {
        const struct cdc_column *column = &table->columns[i];
        if (!column->is_in_value) continue;

        struct connect_field field = make_field(column, modes, pool);
        if (field.schema) field.schema = cdc_schema_with_defaults(field.schema, column, modes, pool, scratch);
        fields[n++] = field;
    }
    const struct connect_schema *row =
        keep_struct(pool, arena_printf(scratch, "%s.Value", table->schema_stem), 0, true, fields, n);

    const struct connect_field envelope[ENVELOPE_FIELDS] = {
        [ENVELOPE_BEFORE] = {"before", row},
        [ENVELOPE_AFTER] = {"after", row},
        [ENVELOPE_SOURCE] = {"source", schemas->source},
        [ENVELOPE_TRANSACTION] = {"transaction", schemas->transaction},
        [ENVELOPE_OP] = {"op", required(CONNECT_STRING)},
        [ENVELOPE_TS_MS] = {"ts_ms", optional(CONNECT_INT64)},
        [ENVELOPE_TS_US] = {"ts_us", optional(CONNECT_INT64)},
        [ENVELOPE_TS_NS] = {"ts_ns", optional(CONNECT_INT64)},
    };
    const char *name = arena_printf(scratch, "%s.Envelope", table->schema_stem);
    table->envelope_schema = keep_struct(pool, name, 2, false, envelope, COUNT(envelope));
    return table->envelope_schema;
}

int cdc_table_make_schemas(struct cdc_table *table, const struct cdc_modes *modes,
                           const struct cdc_schemas *schemas, struct connect_error *error) {
    struct arena scratch;
    arena_init(&scratch, SCHEMA_MEMORY);
    bool is_made = make_schemas(table, modes, schemas, &scratch);
    arena_free(&scratch);
    return is_made ? 0 : fail_memory(error);
}
