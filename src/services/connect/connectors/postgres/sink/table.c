/* One query describes a table, with a row for each column. It follows domains and arrays down to the type
 * whose text we have to write. */
#include "services/connect/connectors/postgres/sink/table.h"

#include <stdlib.h>

#include "base/mem.h"

enum { TABLE_BYTES_MAX = 4 << 20 };

/* Altering a column rewrites its row of pg_attribute, and so gives that another xmin. A foreign key to the
 * table adds triggers, which unlike constraints have an index by that table. */
#define VERSION_QUERY                                                                                        \
    "SELECT concat_ws(':', min(attrelid::bigint), sum(xmin::text::bigint),"                                  \
    " (SELECT sum(oid::bigint) FROM pg_trigger WHERE tgrelid = to_regclass($1)),"                            \
    " (SELECT sum(oid::bigint) FROM pg_rewrite WHERE ev_class = to_regclass($1)),"                           \
    " (SELECT sum(xmin::text::bigint) FROM pg_policy WHERE polrelid = to_regclass($1)),"                     \
    " (SELECT sum(indexrelid::bigint) FROM pg_index WHERE indrelid = to_regclass($1) AND indisunique),"      \
    " (SELECT sum((relpersistence = 'u')::int"                                                               \
    "   + (SELECT count(*) FROM pg_trigger WHERE tgrelid = p.oid AND NOT tgisinternal))"                     \
    "  FROM pg_inherits JOIN pg_class p ON p.oid = inhrelid"                                                 \
    "  WHERE inhparent = to_regclass($1) AND relispartition),"                                               \
    " (SELECT concat(relpersistence, row_security_active(oid)) FROM pg_class WHERE oid = to_regclass($1))) " \
    "FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0"

/* The columns of its result. */
enum {
    ABOUT_TABLE,
    ABOUT_VERSION,
    ABOUT_IS_CATALOG,
    ABOUT_CASCADES,
    ABOUT_MOVES_ROWS,
    ABOUT_MAY_MOVE_ROWS,
    ABOUT_HAS_TIMESCALE,
    ABOUT_MAY_INTERCEPT,
    ABOUT_IS_UNLOGGED,
    ABOUT_HIDES_ROWS,
    ABOUT_HAS_LOOSE_KEY,
    ABOUT_MONEY_SCALE,
    ABOUT_NAME,
    ABOUT_TYPE,
    ABOUT_CAST,
    ABOUT_STORED_TYPE,
    ABOUT_MODIFIER,
    ABOUT_IS_ARRAY,
    ABOUT_DELIMITER,
    ABOUT_IS_GENERATED,
    ABOUT_IS_ALWAYS_IDENTITY,
    ABOUT_HAS_DEFAULT,
    ABOUT_NEEDS_VALUE,
    ABOUT_IS_IN_PRIMARY_KEY,
    ABOUT_IS_READABLE,
};

static const char describe_query[] =
    "WITH RECURSIVE steps(number, type, modifier, is_array, is_domain, depth) AS ("
    " SELECT attnum, atttypid, atttypmod, false, false, 0 FROM pg_attribute"
    " WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped"
    " UNION ALL"
    " SELECT number, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod),"
    "  is_array OR typtype <> 'd', is_domain OR typtype = 'd', depth + 1"
    " FROM steps JOIN pg_type t ON t.oid = type"
    " WHERE typtype = 'd' OR (typinput = 'array_in'::regproc AND NOT is_array)), "
    /* The table and its partitions. */
    "family AS (SELECT oid, relkind, relpersistence, relhasrules FROM pg_class WHERE oid = to_regclass($1)"
    " UNION ALL SELECT p.oid, p.relkind, p.relpersistence, p.relhasrules FROM family f"
    " JOIN pg_inherits ON inhparent = f.oid AND f.relkind = 'p' JOIN pg_class p ON p.oid = inhrelid), "
    "policies AS (SELECT * FROM pg_policy WHERE polrelid = to_regclass($1)"
    " AND EXISTS (SELECT FROM unnest(polroles) id WHERE id = 0 OR pg_has_role(id, 'USAGE'))) "
    "SELECT DISTINCT ON (number) format('%I.%I', nspname, relname), (" VERSION_QUERY "),"
    " nspname IN ('pg_catalog', 'information_schema'),"
    " current_setting('session_replication_role') <> 'replica' AND EXISTS (SELECT FROM pg_constraint"
    "  WHERE confrelid = to_regclass($1) AND confdeltype IN ('c', 'n', 'd')),"
    " relkind NOT IN ('r', 'f'),"
    /* The bit 4 of tgtype means INSERT. */
    " relhasrules OR EXISTS (SELECT FROM pg_trigger"
    "  WHERE tgrelid = c.oid AND NOT tgisinternal AND tgtype & 4 = 4),"
    " EXISTS (SELECT FROM pg_class"
    "  WHERE relname = 'hypertable' AND relnamespace = to_regnamespace('_timescaledb_catalog')),"
    " EXISTS (SELECT FROM family f WHERE relkind NOT IN ('r', 'p') OR relhasrules"
    "  OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = f.oid AND NOT tgisinternal)),"
    " EXISTS (SELECT FROM family WHERE relkind = 'r' AND relpersistence = 'u'),"
    " row_security_active(c.oid) AND (EXISTS (SELECT FROM policies WHERE NOT polpermissive)"
    "  OR NOT EXISTS (SELECT FROM policies WHERE polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true')),"
    /* OIDs below 16384 are PostgreSQL's own. */
    " EXISTS (SELECT FROM pg_index, unnest(indclass::oid[], indcollation::oid[]) AS part (class, sorting)"
    "  WHERE indrelid = to_regclass($1) AND indisunique"
    "  AND (class >= 16384 OR (SELECT NOT collisdeterministic FROM pg_collation WHERE oid = sorting))),"
    " scale(0::money::numeric),"
    " attname, typname, format_type(type, -1), format_type(type, modifier), modifier, is_array, typdelim,"
    " attgenerated <> '', attidentity = 'a',"
    " atthasdef OR attidentity <> '' OR is_domain OR relkind NOT IN ('r', 'p'),"
    " (attnotnull AND NOT atthasdef) OR is_domain OR relchecks > 0 OR relkind <> 'r',"
    " EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p' AND number = ANY (conkey)),"
    " has_column_privilege(c.oid, number, 'SELECT') "
    "FROM steps JOIN pg_type t ON t.oid = type JOIN pg_class c ON c.oid = to_regclass($1)"
    " JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid AND attnum = number "
    /* A temporary table belongs to another client of a pooler. */
    "WHERE relpersistence <> 't' ORDER BY number, depth DESC";

static void table_free(struct pgsink_table *table) {
    hashmap_free(&table->columns_by_name);
    arena_free(&table->arena);
    free(table);
}

void pgsink_tables_init(struct pgsink_tables *tables, uint64_t seed) { hashmap_init(&tables->by_name, seed); }

void pgsink_tables_forget(struct pgsink_tables *tables) {
    uint64_t seed = tables->by_name.seed;
    hashmap_each (struct pgsink_table, table, &tables->by_name) table_free(table);
    hashmap_free(&tables->by_name);
    hashmap_init(&tables->by_name, seed);
}

/* false: there is no memory. */
static bool read_column(struct pgsink_table *table, const struct postgres *db, const struct pg_result *result,
                        int row) {
    struct pgsink_column *column = &table->columns[row];
    *column = (struct pgsink_column){
        .name = arena_printf(&table->arena, "%s", postgres_text(db, result, row, ABOUT_NAME)),
        .type.kind = pgsink_kind_of(postgres_text(db, result, row, ABOUT_TYPE)),
        .type.modifier = (int32_t)postgres_number(db, result, row, ABOUT_MODIFIER),
        .type.is_array = postgres_bool(db, result, row, ABOUT_IS_ARRAY),
        .type.delimiter = postgres_text(db, result, row, ABOUT_DELIMITER)[0],
        .is_generated = postgres_bool(db, result, row, ABOUT_IS_GENERATED),
        .is_always_identity = postgres_bool(db, result, row, ABOUT_IS_ALWAYS_IDENTITY),
        .has_default = postgres_bool(db, result, row, ABOUT_HAS_DEFAULT),
        .needs_value = postgres_bool(db, result, row, ABOUT_NEEDS_VALUE),
        .is_in_primary_key = postgres_bool(db, result, row, ABOUT_IS_IN_PRIMARY_KEY),
        .is_readable = postgres_bool(db, result, row, ABOUT_IS_READABLE),
    };
    if (column->type.kind == PGSINK_MONEY)
        column->type.modifier = (int32_t)postgres_number(db, result, row, ABOUT_MONEY_SCALE);

    /* The text of money depends on the server's locale, and that of numeric does not. A timestamp would
     * ignore the offset in a text; by way of timestamptz it becomes the time in the session's zone, UTC. */
    const char *brackets = column->type.is_array ? "[]" : "";
    if (column->type.kind == PGSINK_MONEY)
        column->cast = arena_printf(&table->arena, "numeric%s::money%s", brackets, brackets);
    else if (column->type.kind == PGSINK_TIMESTAMP)
        column->cast = arena_printf(&table->arena, "timestamptz%s::timestamp%s", brackets, brackets);
    else
        column->cast =
            arena_printf(&table->arena, "%s%s", postgres_text(db, result, row, ABOUT_CAST), brackets);
    column->stored_type =
        arena_printf(&table->arena, "%s%s", postgres_text(db, result, row, ABOUT_STORED_TYPE), brackets);
    if (!column->name || !column->cast || !column->stored_type) return false;

    hashmap_put(&table->columns_by_name, column->name, strlen(column->name), column);
    return true;
}

/* NULL: there is no memory. */
static struct pgsink_table *read_table(const struct postgres *db, const struct pg_result *result,
                                       const char *asked_name, uint64_t seed) {
    struct pgsink_table *table = xcalloc(1, sizeof *table);
    arena_init(&table->arena, TABLE_BYTES_MAX);
    hashmap_init(&table->columns_by_name, seed);

    table->asked_name = arena_printf(&table->arena, "%s", asked_name);
    table->name = arena_printf(&table->arena, "%s", postgres_text(db, result, 0, ABOUT_TABLE));
    table->version = arena_printf(&table->arena, "%s", postgres_text(db, result, 0, ABOUT_VERSION));
    table->has_cascading_deletes = postgres_bool(db, result, 0, ABOUT_CASCADES);
    table->may_intercept = postgres_bool(db, result, 0, ABOUT_MAY_INTERCEPT);
    table->is_unlogged = postgres_bool(db, result, 0, ABOUT_IS_UNLOGGED);
    table->hides_rows = postgres_bool(db, result, 0, ABOUT_HIDES_ROWS);
    table->has_loose_key = postgres_bool(db, result, 0, ABOUT_HAS_LOOSE_KEY);
    if (postgres_bool(db, result, 0, ABOUT_MOVES_ROWS))
        table->placement = PGSINK_ROWS_MOVE;
    else if (postgres_bool(db, result, 0, ABOUT_MAY_MOVE_ROWS))
        table->placement = PGSINK_ROWS_MAY_MOVE;
    table->columns_n = db->pq.ntuples(result);
    table->columns = arena_calloc(&table->arena, (size_t)table->columns_n, sizeof *table->columns);

    bool has_room = table->asked_name && table->name && table->version && table->columns;
    for (int i = 0; has_room && i < table->columns_n; i++) has_room = read_column(table, db, result, i);
    if (has_room) return table;

    table_free(table);
    return NULL;
}

/* The chunks of TimescaleDB's tables inherit from them. */
static int recognize_hypertable(struct pgsink_table *table, struct postgres *db,
                                struct connect_error *error) {
    bool is_hypertable;
    int rc = postgres_finds_row(
        db, "SELECT FROM _timescaledb_catalog.hypertable WHERE format('%I.%I', schema_name, table_name) = $1",
        table->name, &is_hypertable, error);
    if (is_hypertable) table->placement = PGSINK_ROWS_MOVE;
    return rc;
}

int pgsink_tables_find(struct pgsink_tables *tables, struct postgres *db, const char *name,
                       struct pgsink_table **table, struct connect_error *error) {
    *table = hashmap_get(&tables->by_name, name, strlen(name));
    if (*table) return 0;

    struct pg_result *result;
    int rc = postgres_query(db, describe_query, &name, 1, &result, error);
    if (rc) return rc;
    if (!db->pq.ntuples(result)) goto out;

    /* A topic's name or a record chooses the table, and every search for a name begins in pg_catalog. */
    if (postgres_bool(db, result, 0, ABOUT_IS_CATALOG)) {
        rc = connect_fail(error, OE_MALFORMED, "The table %s is a part of PostgreSQL's catalog.", name);
        goto out;
    }

    *table = read_table(db, result, name, tables->by_name.seed);
    if (!*table) {
        rc = connect_fail(error, OE_INVALID, "The description of the table %s does not fit into memory.",
                          name);
        goto out;
    }

    if (postgres_bool(db, result, 0, ABOUT_HAS_TIMESCALE)) rc = recognize_hypertable(*table, db, error);
    if (rc) {
        table_free(*table);
        *table = NULL;
        goto out;
    }
    hashmap_put(&tables->by_name, (*table)->asked_name, strlen(name), *table);
out:
    db->pq.clear(result);
    return rc;
}

int pgsink_table_is_current(const struct pgsink_table *table, struct postgres *db, bool *is_current,
                            struct connect_error *error) {
    struct pg_result *result;
    int rc = postgres_query(db, VERSION_QUERY, &table->asked_name, 1, &result, error);
    if (rc) return rc;

    *is_current = !strcmp(postgres_text(db, result, 0, 0), table->version);
    db->pq.clear(result);
    return 0;
}
