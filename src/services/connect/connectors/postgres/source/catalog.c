#include "services/connect/connectors/postgres/source/catalog.h"

#include <stdarg.h>
#include <stdio.h>

enum { TYPE_DEPTH_MAX = 32 }; /* domains and arrays within each other */

int cdc_query(struct postgres *db, struct pg_result **result, struct connect_error *error, const char *format,
              ...) {
    char *sql;
    va_list arguments;
    va_start(arguments, format);
    int len = vasprintf(&sql, format, arguments);
    va_end(arguments);

    if (result) *result = NULL;
    if (len < 0) return connect_fail(error, OE_AGAIN, "There is no memory for a statement");
    int rc = postgres_query(db, sql, NULL, 0, result, error);
    free(sql);
    return rc;
}

int cdc_query_buffer(struct postgres *db, struct strbuf *sql, struct pg_result **result,
                     struct connect_error *error) {
    int rc;
    if (result) *result = NULL;

    if (strbuf_ok(sql))
        rc = postgres_query(db, strbuf_str(sql), NULL, 0, result, error);
    else
        rc = connect_fail(error, OE_INVALID, "A statement for so many tables is too long");
    strbuf_free(sql);
    return rc;
}

/* ---- the list of tables ---- */

#define IS_IDENTITY_INDEX_SQL                                                                                \
    "CASE c.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END"
#define SENDS_GENERATED_SQL                                                                                  \
    "NOT EXISTS (SELECT FROM pg_publication WHERE pubname = (TABLE wanted) AND pubgencols <> 's')"

/* The columns of the list for sends_generated and has_unsent_identity. */
static const char *generated_columns_sql(const struct postgres *db) {
    if (db->pq.serverVersion(db->conn) < CDC_VERSION_WITH_GENERATED) return "false, false";

    return SENDS_GENERATED_SQL
        ", c.relkind = 'r' AND EXISTS (SELECT FROM pg_attribute "
        " WHERE attrelid = c.oid AND NOT attisdropped AND attname <> ALL (coalesce(p.attnames, '{}')) "
        "  AND (attgenerated = 'v' OR (attgenerated = 's' AND NOT " SENDS_GENERATED_SQL ")) "
        "  AND (c.relreplident = 'f' OR attnum IN (SELECT unnest(indkey) FROM pg_index "
        "    WHERE indrelid = c.oid AND " IS_IDENTITY_INDEX_SQL ")))";
}

int cdc_list_tables(struct postgres *db, const struct cdc_settings *settings, struct cdc_list *list,
                    struct connect_error *error) {
    enum {
        ID,
        ROOT,
        SCHEMA,
        NAME,
        IDENTITY,
        PARTITIONED,
        MEMBER,
        PUBLISHED,
        READABLE,
        LACKS,
        COLUMNS,
        FILTER,
        HAS_GENERATED,
        SENDS_GENERATED,
        UNSENT_IDENTITY
    };
    *list = (struct cdc_list){0};

    /* attnames counts only if there is a column list, because versions differ about generated columns. */
    const char *list_and_filter =
        "CASE WHEN EXISTS (SELECT FROM pg_publication_rel JOIN pg_publication b ON b.oid = prpubid "
        "  WHERE pubname = (TABLE wanted) AND prattrs IS NOT NULL AND "
        "   (prrelid = c.oid OR prrelid IN (SELECT relid FROM pg_partition_ancestors(c.oid)))) "
        " THEN p.attnames END, p.rowfilter";

    struct strbuf sql;
    strbuf_init(&sql, CDC_SQL_MAX);
    strbuf_adds(&sql, "WITH wanted AS (SELECT ");
    postgres_add_text(&sql, kstr_of(settings->publication));
    strbuf_addf(
        &sql,
        "::name AS name) "
        "SELECT c.oid, pg_partition_root(c.oid)::oid, n.nspname, c.relname, c.relreplident, c.relkind = 'p', "
        " c.oid IN (SELECT prrelid FROM pg_publication_rel JOIN pg_publication b ON b.oid = prpubid "
        "           WHERE pubname = (TABLE wanted)), "
        " p.tablename IS NOT NULL, "
        " has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT'), "
        " c.relkind = 'r' AND c.relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index "
        "   WHERE indrelid = c.oid AND indisvalid AND indimmediate AND " IS_IDENTITY_INDEX_SQL "), %s, "
        " EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> ''), %s "
        "FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
        " LEFT JOIN pg_publication_tables p "
        "  ON p.pubname = (TABLE wanted) AND p.schemaname = n.nspname AND p.tablename = c.relname "
        "WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' "
        " AND n.nspname NOT IN ('pg_catalog', 'information_schema') "
        "ORDER BY n.nspname, c.relname",
        db->pq.serverVersion(db->conn) >= 150000 ? list_and_filter : "NULL, NULL", generated_columns_sql(db));
    int rc = cdc_query_buffer(db, &sql, &list->result, error);
    if (rc) return rc;

    const struct pg_result *result = list->result;
    for (int row = 0; row < db->pq.ntuples(result); row++) {
        struct cdc_listed table = {
            .id = (uint32_t)postgres_number(db, result, row, ID),
            .root = (uint32_t)postgres_number(db, result, row, ROOT),
            .schema = postgres_text(db, result, row, SCHEMA),
            .name = postgres_text(db, result, row, NAME),
            .identity = *postgres_text(db, result, row, IDENTITY),
            .is_partitioned = postgres_bool(db, result, row, PARTITIONED),
            .is_member = postgres_bool(db, result, row, MEMBER),
            .is_published = postgres_bool(db, result, row, PUBLISHED),
            .is_readable = postgres_bool(db, result, row, READABLE),
            .lacks_identity = postgres_bool(db, result, row, LACKS),
            .has_unsent_identity = postgres_bool(db, result, row, UNSENT_IDENTITY),
            .has_generated = postgres_bool(db, result, row, HAS_GENERATED),
            .sends_generated = postgres_bool(db, result, row, SENDS_GENERATED),
            .columns = postgres_text(db, result, row, COLUMNS),
            .row_filter = postgres_text(db, result, row, FILTER),
        };
        table.is_wanted = cdc_settings_has_table(settings, table.schema, table.name);
        vec_push(list, table);
    }
    return 0;
}

void cdc_list_free(struct postgres *db, struct cdc_list *list) {
    if (list->result) db->pq.clear(list->result);
    list->result = NULL;
    vec_free(list);
}

void cdc_listed_add_name(const struct cdc_listed *table, struct strbuf *sql) {
    if (!table->is_partitioned) strbuf_adds(sql, "ONLY ");
    postgres_add_name(sql, kstr_of(table->schema));
    strbuf_adds(sql, ".");
    postgres_add_name(sql, kstr_of(table->name));
}

int cdc_find_used_patterns(struct postgres *db, const struct cdc_patterns *patterns, bool *is_used,
                           struct connect_error *error) {
    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "SELECT nspname, relname, attname FROM pg_attribute "
                       " JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace "
                       "WHERE relkind IN ('r', 'p') AND attnum > 0 AND NOT attisdropped "
                       " AND nspname NOT IN ('pg_catalog', 'information_schema')");
    if (rc) return rc;

    for (int i = 0; i < patterns->n; i++) {
        const struct cdc_patterns one = {patterns->at + i, 1};
        is_used[i] = false;
        for (int row = 0; row < db->pq.ntuples(result) && !is_used[i]; row++)
            is_used[i] =
                cdc_patterns_find(&one, postgres_text(db, result, row, 0), postgres_text(db, result, row, 1),
                                  postgres_text(db, result, row, 2)) >= 0;
    }
    db->pq.clear(result);
    return 0;
}

int cdc_find_matching_table(struct postgres *db, const struct cdc_patterns *patterns, bool *is_found,
                            struct connect_error *error) {
    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "SELECT nspname, relname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace "
                       "WHERE relkind IN ('r', 'p')");
    if (rc) return rc;

    *is_found = false;
    for (int row = 0; row < db->pq.ntuples(result) && !*is_found; row++)
        *is_found = cdc_patterns_find(patterns, postgres_text(db, result, row, 0),
                                      postgres_text(db, result, row, 1), NULL) >= 0;
    db->pq.clear(result);
    return 0;
}

/* ---- types ---- */

static int keep_text(struct cdc_table *table, const char *text, const char **copy,
                     struct connect_error *error) {
    *copy = arena_strndup(&table->arena, text, strlen(text));
    if (*copy) return 0;
    return connect_fail(error, OE_INVALID, "The description of %s.%s is too large", table->schema,
                        table->name);
}

/* Looks at one type. For a domain or an array *oid becomes the type within it, and otherwise 0. */
static int unwrap_type(struct postgres *db, struct cdc_table *table, uint32_t *oid, struct cdc_type *type,
                       struct connect_error *error) {
    enum { SORT, NAME, BASE, MODIFIER, IS_ARRAY, ITEM, DELIMITER, LABELS };
    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "SELECT typtype, typname, typbasetype, typtypmod, typoutput = 'array_out'::regproc, "
                       " typelem, typdelim, (SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) "
                       "                     FROM pg_enum WHERE enumtypid = t.oid) "
                       "FROM pg_type t WHERE oid = %u",
                       *oid);
    *oid = 0;
    if (rc) return rc;

    /* The type may have been dropped since the change. */
    char sort = *(db->pq.ntuples(result) ? postgres_text(db, result, 0, SORT) : "");
    if (sort == 'd') {
        *oid = (uint32_t)postgres_number(db, result, 0, BASE);
        if (type->modifier < 0) type->modifier = (int32_t)postgres_number(db, result, 0, MODIFIER);
    } else if (sort == 'e') {
        type->kind = CDC_ENUM;
        rc = keep_text(table, postgres_text(db, result, 0, LABELS), &type->labels, error);
    } else if (sort == 'b' && !postgres_bool(db, result, 0, IS_ARRAY)) {
        cdc_type_find_extension(postgres_text(db, result, 0, NAME), type);
    } else if (sort == 'b' && !type->is_array && *postgres_text(db, result, 0, DELIMITER) == ',') {
        type->is_array = true;
        *oid = (uint32_t)postgres_number(db, result, 0, ITEM);
    }

    db->pq.clear(result);
    return rc;
}

static int find_type(struct postgres *db, struct cdc_table *table, uint32_t oid, int32_t modifier,
                     struct cdc_type *type, struct connect_error *error) {
    *type = (struct cdc_type){CDC_UNKNOWN, .modifier = modifier};

    for (int depth = 0; oid && depth < TYPE_DEPTH_MAX && !cdc_type_find_builtin(oid, type); depth++) {
        int rc = unwrap_type(db, table, &oid, type, error);
        if (rc) return rc;
    }
    return 0;
}

/* ---- columns ---- */

enum {
    COLUMN_NAME,
    COLUMN_TYPE_NAME,
    COLUMN_TYPE,
    COLUMN_MODIFIER,
    COLUMN_REQUIRED,
    COLUMN_DIMENSIONS,
    COLUMN_IN_PRIMARY,
    COLUMN_IN_IDENTITY,
    COLUMN_IN_UNIQUE,
    COLUMN_GENERATED,
    COLUMN_DEFAULT,
    COLUMN_HAS_INITIAL,
    COLUMN_INITIAL,
    COLUMN_ALTERED,
    COLUMN_DEFERRABLE,
    COLUMN_PUBLISHED,
    COLUMN_NUMBER,
};

/* A row for each column. It also counts the columns of the table's indexes. `published` is as in a list. */
static int query_columns(struct postgres *db, struct cdc_table *table, const char *published,
                         struct pg_result **result, struct connect_error *error) {
    struct strbuf sql;
    strbuf_init(&sql, CDC_SQL_MAX);
    strbuf_addf(
        &sql,
        "WITH keys AS (SELECT indisprimary, indisreplident, indimmediate, relname, "
        "    (indkey::int2[])[0:indnkeyatts - 1] AS columns "
        "  FROM pg_index JOIN pg_class c ON c.oid = indexrelid "
        "  WHERE indrelid = %u AND indisunique AND indisvalid "
        "    AND indpred IS NULL AND indexprs IS NULL) "
        "SELECT attname, upper(typname), "
        "atttypid, atttypmod, attnotnull OR typnotnull, attndims, "
        " array_position((SELECT columns FROM keys WHERE indisprimary), attnum), "
        " array_position((SELECT columns FROM keys WHERE indisreplident LIMIT 1), attnum), "
        " array_position((SELECT columns FROM keys ORDER BY relname LIMIT 1), attnum), "
        " attgenerated, CASE WHEN attidentity <> '' THEN 'identity' ELSE (SELECT pg_get_expr(adbin, 0) "
        "  FROM pg_attrdef WHERE (adrelid, adnum) = (attrelid, attnum) AND attgenerated = '') END, "
        " atthasmissing AND " CDC_HAS_PORTABLE_TEXT ", array_to_string(attmissingval, ''), "
        " NOT a.xmin = (SELECT xmin FROM pg_attribute WHERE attrelid = a.attrelid AND attnum = -1), "
        " (SELECT NOT indimmediate FROM keys ORDER BY NOT indisprimary, relname LIMIT 1), "
        " attname = ANY(",
        table->id);
    if (*published)
        postgres_add_text(&sql, kstr_of(published));
    else
        strbuf_adds(&sql, "ARRAY[attname]");
    strbuf_addf(&sql,
                "), attnum FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid "
                "WHERE attrelid = %u AND attnum > 0 AND NOT attisdropped ORDER BY attnum",
                table->id);
    int rc = cdc_query_buffer(db, &sql, result, error);

    for (int row = 0; !rc && row < db->pq.ntuples(*result); row++) {
        table->primary_n += postgres_number(db, *result, row, COLUMN_IN_PRIMARY) > 0;
        table->unique_n += postgres_number(db, *result, row, COLUMN_IN_UNIQUE) > 0;
        table->is_key_deferrable = postgres_bool(db, *result, row, COLUMN_DEFERRABLE);
    }
    return rc;
}

static int find_parents(struct postgres *db, const struct cdc_settings *settings, struct cdc_table *table,
                        struct connect_error *error) {
    if (!cdc_settings_hides_columns(settings)) return 0;

    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "WITH RECURSIVE ancestors (id) AS (SELECT %u::oid"
                       " UNION SELECT inhparent FROM pg_inherits JOIN ancestors ON inhrelid = id) "
                       "SELECT c.oid, nspname, relname FROM ancestors"
                       " JOIN pg_class c ON c.oid = id JOIN pg_namespace n ON n.oid = relnamespace "
                       "WHERE c.oid <> %u",
                       table->id, table->id);
    if (rc) return rc;

    for (int row = 0; row < db->pq.ntuples(result); row++)
        cdc_parents_add(&table->parents, (uint32_t)postgres_number(db, result, row, 0),
                        postgres_text(db, result, row, 1), postgres_text(db, result, row, 2));
    vec_each (parent, &table->parents) parent->is_current = true;
    db->pq.clear(result);
    return 0;
}

static int make_room(struct cdc_table *table, int columns, struct connect_error *error) {
    table->columns = arena_calloc(&table->arena, (size_t)columns, sizeof *table->columns);
    if (table->columns) return 0;
    return connect_fail(error, OE_INVALID, "%s.%s has too many columns", table->schema, table->name);
}

/* row: of today's column in the result; -1: it is gone. */
static int add_column(struct postgres *db, struct cdc_table *table, const struct pgoutput_column *from,
                      const struct pg_result *result, int row, struct connect_error *error) {
    struct cdc_column *column = &table->columns[table->columns_n++];
    column->is_identity = from->is_identity;
    /* PostgreSQL allows no null in a primary key, or in an index that is the identity. */
    column->is_optional = !from->is_identity || table->identity == 'f';

    int rc = keep_text(table, from->name, &column->name, error);
    if (!rc) rc = find_type(db, table, from->type, from->modifier, &column->type, error);
    if (!rc && row >= 0 && postgres_number(db, result, row, COLUMN_TYPE) == from->type)
        rc = keep_text(table, postgres_text(db, result, row, COLUMN_TYPE_NAME), &column->type_name, error);
    if (row < 0 || strcmp(postgres_text(db, result, row, COLUMN_NAME), from->name) != 0)
        table->old_name = column->name;
    if (rc || row < 0) return rc;

    if (postgres_bool(db, result, row, COLUMN_REQUIRED)) column->is_optional = false;
    column->number = (int)postgres_number(db, result, row, COLUMN_NUMBER);
    column->in_primary = (int)postgres_number(db, result, row, COLUMN_IN_PRIMARY);
    column->in_identity = (int)postgres_number(db, result, row, COLUMN_IN_IDENTITY);
    column->in_unique = (int)postgres_number(db, result, row, COLUMN_IN_UNIQUE);
    if (column->type.is_array && postgres_number(db, result, row, COLUMN_DIMENSIONS) > 1)
        column->type = (struct cdc_type){CDC_TEXT};
    column->is_altered = postgres_bool(db, result, row, COLUMN_ALTERED);

    /* Today's defaults may not suit the type that the column had at the time of the change. */
    if (postgres_number(db, result, row, COLUMN_TYPE) != from->type) return 0;
    const char *expression = postgres_text(db, result, row, COLUMN_DEFAULT);
    if (*expression) rc = keep_text(table, expression, &column->default_expression, error);
    if (!rc && postgres_bool(db, result, row, COLUMN_HAS_INITIAL))
        rc = keep_text(table, postgres_text(db, result, row, COLUMN_INITIAL), &column->initial_value, error);
    if (column->initial_value) table->last_initial = (int)postgres_number(db, result, row, COLUMN_NUMBER);
    return rc;
}

/* A snapshot leaves out the generated columns that changes will lack: their values would go stale. */
static bool is_in_changes(const struct cdc_listed *listed, char generated) {
    return !generated || (generated == 's' && (listed->sends_generated || *listed->columns));
}

static int note_unsent_column(const struct postgres *db, const struct cdc_settings *settings,
                              struct cdc_table *table, const struct pg_result *result, int row,
                              struct connect_error *error) {
    const char *name = postgres_text(db, result, row, COLUMN_NAME);
    int key_index = table->primary_n ? COLUMN_IN_PRIMARY : COLUMN_IN_UNIQUE;
    if (table->identity == 'i') key_index = COLUMN_IN_IDENTITY;

    table->is_own_key_unsent |= postgres_number(db, result, row, key_index) > 0;
    table->is_configured_key_unsent |=
        cdc_patterns_find(&settings->key_columns, table->schema, table->name, name) >= 0;
    if (!cdc_table_includes(table, settings, name)) return 0;
    return keep_text(table, name, &table->unsent_column, error);
}

int cdc_describe_listed(struct postgres *db, const struct cdc_settings *settings,
                        const struct cdc_listed *listed, struct cdc_table *table,
                        struct connect_error *error) {
    struct pg_result *result;
    int rc = find_parents(db, settings, table, error);
    if (!rc) rc = query_columns(db, table, listed->columns, &result, error);
    if (rc) return rc;

    int n = db->pq.ntuples(result);
    rc = make_room(table, n, error);
    for (int row = 0; row < n && !rc; row++) {
        if (!postgres_bool(db, result, row, COLUMN_PUBLISHED)) continue;
        if (settings->snapshot_mode != CDC_SNAPSHOT_INITIAL_ONLY &&
            !is_in_changes(listed, *postgres_text(db, result, row, COLUMN_GENERATED))) {
            rc = note_unsent_column(db, settings, table, result, row, error);
            continue;
        }

        bool is_in_primary = postgres_number(db, result, row, COLUMN_IN_PRIMARY);
        bool is_in_index = postgres_number(db, result, row, COLUMN_IN_IDENTITY);
        struct pgoutput_column column = {
            .name = postgres_text(db, result, row, COLUMN_NAME),
            .type = (uint32_t)postgres_number(db, result, row, COLUMN_TYPE),
            .modifier = (int32_t)postgres_number(db, result, row, COLUMN_MODIFIER),
            .is_identity = table->identity == 'f' || (table->identity == 'd' && is_in_primary) ||
                           (table->identity == 'i' && is_in_index),
        };
        rc = add_column(db, table, &column, result, row, error);
    }

    db->pq.clear(result);
    return rc;
}

/* Today's row with the name of the relation's i-th column, or -1. */
static int find_namesake(const struct postgres *db, const struct pg_result *result,
                         const struct pgoutput_relation *relation, int i) {
    int n = db->pq.ntuples(result);
    for (int step = 0; step < n; step++) {
        int row = (i + step) % n;
        if (!strcmp(postgres_text(db, result, row, COLUMN_NAME), relation->columns[i].name)) return row;
    }
    return -1;
}

/* Today's row for the relation's i-th column, or -1. If no column has its name, but all are where they were,
 * it has been renamed. */
static int find_column(const struct postgres *db, const struct pg_result *result,
                       const struct pgoutput_relation *relation, int i) {
    int row = find_namesake(db, result, relation, i);
    if (row >= 0 || db->pq.ntuples(result) != relation->columns_n) return row;

    for (int k = 0; k < relation->columns_n; k++) {
        row = find_namesake(db, result, relation, k);
        if (row >= 0 && row != k) return -1;
    }
    return postgres_number(db, result, i, COLUMN_TYPE) == relation->columns[i].type ? i : -1;
}

int cdc_describe_relation(struct postgres *db, const struct cdc_settings *settings,
                          const struct pgoutput_relation *relation, struct cdc_table *table,
                          struct connect_error *error) {
    struct pg_result *result;
    int rc = find_parents(db, settings, table, error);
    if (!rc) rc = query_columns(db, table, "", &result, error);
    if (rc) return rc;

    rc = make_room(table, relation->columns_n, error);
    for (int i = 0; i < relation->columns_n && !rc; i++)
        rc =
            add_column(db, table, &relation->columns[i], result, find_column(db, result, relation, i), error);

    db->pq.clear(result);
    return rc;
}
