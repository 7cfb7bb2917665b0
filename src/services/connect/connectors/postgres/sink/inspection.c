/* PostgreSQL's count of changed rows proves little. A delete that is delivered again finds no row, a trigger
 * may skip an update that changes nothing, and one that replaces a value leaves the count alone. So the rows
 * are read back by their keys, in the same transaction, and compared with the records.
 *
 * That costs a query. It is left out where the catalog shows a plain table whose primary key is the records'
 * key, and the count is as expected. */
#include "services/connect/connectors/postgres/sink/inspection.h"

/* What the table has for the records' keys. */
struct matches {
    int64_t least, most; /* rows for one key */
};

/* ---- reading back ---- */

/* Texts are compared, because some types have no equality, and others take different values for equal. */
static void add_comparison(struct strbuf *sql, const struct pgsink_shape *shape, int i) {
    strbuf_adds(sql, " WHEN t.");
    pgsink_add_column_name(sql, shape, i);
    strbuf_adds(sql, "::text COLLATE \"C\" IS DISTINCT FROM ");
    pgsink_add_value(sql, shape, i);
    strbuf_addf(sql, "::%s::text THEN %d", shape->table->columns[i].stored_type, i);
}

/* For each record: how many rows have its key, and the number of a column that differs. */
static void add_matches(struct strbuf *sql, const struct pgsink_relation *relation, int first_key) {
    const struct pgsink_shape *shape = relation->rows->shape;
    const struct pgsink_table *table = shape->table;

    strbuf_adds(sql, "SELECT count(t.");
    pgsink_add_column_name(sql, shape, first_key);
    strbuf_adds(sql, "), min(CASE WHEN t.");
    pgsink_add_column_name(sql, shape, first_key);
    strbuf_adds(sql, " IS NULL THEN NULL::int");
    for (int i = 0; i < table->columns_n; i++) {
        bool has_value = pgsink_is_written(shape, i) || shape->cells[i] == PGSINK_CELL_COMPUTED;
        const struct pgsink_column *column = &table->columns[i];
        if (has_value && column->is_readable && !column->is_known_to_differ) add_comparison(sql, shape, i);
    }

    strbuf_addf(sql, " END) FROM r LEFT JOIN %s%s t", pgsink_scope_of(relation->settings, table),
                table->name);
    pgsink_add_key_condition(sql, shape, "ON");

    /* A new row may have a null in its key, which finds nothing. */
    strbuf_adds(sql, " WHERE true");
    for (int i = 0; i < table->columns_n; i++)
        if (shape->cells[i] == PGSINK_CELL_KEY) strbuf_addf(sql, " AND r.c%d IS NOT NULL", i);
    strbuf_adds(sql, " GROUP BY r.place");
}

/* The first column of the rows' key. -1: they have no key, or the role may not read it. */
static int find_readable_key(const struct pgsink_shape *shape) {
    int first = -1;
    for (int i = shape->table->columns_n - 1; i >= 0; i--) {
        if (shape->cells[i] != PGSINK_CELL_KEY) continue;
        if (!shape->table->columns[i].is_readable) return -1;
        first = i;
    }
    return first;
}

/* Notes a key with several rows, or else a column that differs. Without a readable key, *matches stays. */
static int read_back(const struct pgsink_relation *relation, struct matches *matches,
                     struct connect_error *error) {
    const struct pgsink_shape *shape = relation->rows->shape;
    struct pgsink_table *table = shape->table;
    struct postgres *db = relation->db;
    int first_key = find_readable_key(shape);
    if (first_key < 0) return 0;

    struct strbuf sql;
    pgsink_begin_statement(&sql, relation);
    strbuf_adds(&sql, " SELECT coalesce(min(n), 1), max(n), coalesce(min(differing), -1) FROM (");
    add_matches(&sql, relation, first_key);
    strbuf_adds(&sql, ") AS matches (n, differing)");

    struct pg_result *result;
    int rc = pgsink_send_statement(relation, &sql, &result, error);
    if (rc) return rc;
    *matches = (struct matches){postgres_number(db, result, 0, 0), postgres_number(db, result, 0, 1)};
    int64_t differing = postgres_number(db, result, 0, 2);
    db->pq.clear(result);

    if (matches->most > 1) {
        table->findings |= PGSINK_FOUND_SEVERAL_ROWS;
    } else if (differing >= 0 && differing < table->columns_n) {
        table->differing_column = &table->columns[differing];
        table->is_key_differing = shape->cells[differing] == PGSINK_CELL_KEY;
    }
    return 0;
}

/* ---- when it is needed ---- */

/* A primary key is unique only within one table, and not among its children. */
static bool may_hit_other_rows(const struct pgsink_relation *relation, bool is_search) {
    const struct pgsink_shape *shape = relation->rows->shape;
    return shape->table->has_loose_key || relation->settings->children == PGSINK_CHILDREN_INCLUDE ||
           (is_search && !pgsink_has_primary_key(shape));
}

/* Do the rows have a value that the statement cannot assign? */
static bool has_unassignable_value(const struct pgsink_relation *relation) {
    const struct pgsink_shape *shape = relation->rows->shape;
    bool updates = relation->settings->mode != PGSINK_INSERT;

    for (int i = 0; i < shape->table->columns_n; i++) {
        bool is_identity =
            shape->cells[i] == PGSINK_CELL_VALUE && shape->table->columns[i].is_always_identity;
        if ((is_identity && updates) || shape->cells[i] == PGSINK_CELL_COMPUTED) return true;
    }
    return false;
}

/* A sink that only inserts may have no index to find its rows by, and no policy that shows them. */
static bool can_read_inserts_back(const struct pgsink_relation *relation) {
    const struct pgsink_shape *shape = relation->rows->shape;
    return find_readable_key(shape) >= 0 && !shape->table->hides_rows &&
           (pgsink_has_primary_key(shape) || relation->settings->applies_deletes);
}

int pgsink_inspect_before(const struct pgsink_relation *relation, struct connect_error *error) {
    bool is_delete = relation->rows->shape->action == PGSINK_DELETE;
    return is_delete && may_hit_other_rows(relation, true) ? read_back(relation, &(struct matches){0}, error)
                                                           : 0;
}

int pgsink_inspect_after(const struct pgsink_relation *relation, bool is_search, int64_t changed,
                         struct connect_error *error) {
    const struct pgsink_settings *settings = relation->settings;
    struct pgsink_table *table = relation->rows->shape->table;
    bool is_delete = relation->rows->shape->action == PGSINK_DELETE;
    bool lacks_rows = changed < relation->n;

    /* A row that a policy hides looks just like one that is missing. */
    if (lacks_rows && is_search && table->hides_rows) table->findings |= PGSINK_FOUND_HIDDEN_ROWS;

    if (!is_delete && settings->mode == PGSINK_INSERT && !can_read_inserts_back(relation)) {
        /* With kafka's key, a repeated record is skipped. A row that moves into a child is not counted. */
        bool skips_repeats =
            settings->key_mode == PGSINK_KEY_KAFKA && pgsink_has_primary_key(relation->rows->shape);
        if (lacks_rows && !skips_repeats && settings->children != PGSINK_CHILDREN_INCLUDE)
            table->findings |= PGSINK_FOUND_MISSING_ROW;
        return 0;
    }

    bool is_doubtful = table->may_intercept || changed != relation->n;
    if (!is_delete)
        is_doubtful |= may_hit_other_rows(relation, is_search) || has_unassignable_value(relation);
    if (!is_doubtful) return 0;

    struct matches matches = {.least = 1};
    int rc = read_back(relation, &matches, error);
    if (is_delete && matches.most > 0) table->findings |= PGSINK_FOUND_REMAINING_ROW;
    if (!is_delete && !matches.least && settings->mode != PGSINK_UPDATE)
        table->findings |= PGSINK_FOUND_MISSING_ROW;
    return rc;
}
