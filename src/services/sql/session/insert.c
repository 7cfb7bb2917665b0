/* INSERT: the rows of a query join the transaction. They are cast to the columns' types, unless those are
 * guessed. A column with DEFAULT has no value in its row, but still counts as named: such a row is no
 * tombstone. */
#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/target.h"
#include "services/sql/session/tree.h"
#include "services/sql/tables/tables.h"

struct insert {
    struct sql_target target;
    const struct jvalue *lists; /* the rows of a VALUES that has DEFAULT; otherwise NULL */
};

/* ---- DEFAULT ---- */

static bool is_default(const struct jvalue *list, uint32_t column) {
    return jvalue_get(jvalue_item(node_items(list), column), "SetToDefault");
}

static bool has_default(const struct jvalue *list) {
    for (uint32_t i = 0; i < jvalue_count(node_items(list)); i++)
        if (is_default(list, i)) return true;
    return false;
}

/* NULL: it is no VALUES that stands alone, which is the only place for DEFAULT. */
static const struct jvalue *plain_values(const struct jvalue *select) {
    static const char *const clauses[] = {"sortClause", "limitCount", "limitOffset", "lockingClause",
                                          "withClause"};
    for (size_t i = 0; i < sizeof clauses / sizeof *clauses; i++)
        if (jvalue_get(select, clauses[i])) return NULL;
    return jvalue_get(select, "valuesLists");
}

/* The compiler gets NULL in its place. */
static const struct jvalue *replace_defaults(const struct jvalue *lists, struct arena *arena) {
    const struct jvalue *null = sql_tree_parse("{\"A_Const\": {\"isnull\": true, \"location\": -1}}", arena);
    struct jvalue *rows = arena_memdup(arena, lists->items, lists->len * sizeof *rows);
    if (!null || !rows) return NULL;

    for (uint32_t r = 0; r < lists->len; r++) {
        if (!has_default(&rows[r])) continue;

        const struct jvalue *old = node_items(&rows[r]);
        struct jvalue *items = arena_memdup(arena, old->items, old->len * sizeof *items);
        for (uint32_t i = 0; items && i < old->len; i++)
            if (is_default(&rows[r], i)) items[i] = *null;

        const struct jvalue *members =
            sql_tree_with(NULL, "items", sql_tree_array(items, old->len, arena), arena);
        const struct jvalue *list = sql_tree_with(NULL, "List", members, arena);
        if (!list) return NULL;
        rows[r] = *list;
    }
    return sql_tree_array(rows, lists->len, arena);
}

/* ---- analysis ---- */

static int refuse_clauses(const struct jvalue *node, struct sql_error *error) {
    if (jvalue_get(node, "onConflictClause")) {
        sql_fail(error, "0A000", "ON CONFLICT is not supported");
        return sql_add_hint(
            error, "Records never conflict. The schema \"latest\" has the newest record of each _key.");
    }
    if (jvalue_get(node, "returningList")) {
        sql_fail(error, "0A000", "RETURNING is not supported");
        return sql_add_hint(error, "A record gets its _offset at COMMIT: SELECT it afterwards.");
    }
    return 0;
}

/* A new field has the type that the query gives it when nothing is cast. */
static int type_new_fields(struct sql_portal *portal, const struct jvalue *select, struct sql_error *error) {
    struct sql_target *target = &((struct insert *)portal->own)->target;
    struct sql_parameters parameters = portal->parameters;
    const struct sql_plan *plan = &portal->select->plan;

    for (int i = 0; i < target->n; i++) {
        if (target->indexes[i] < target->known_n) continue;

        if (!plan->text && sql_select_compile(portal->select, select, NULL, 0, error)) return OE_INVALID;
        if (i < plan->columns_n) target->columns[i].type = plan->columns[i].type;
    }
    portal->parameters = parameters;
    return 0;
}

static int compile_source(struct sql_portal *portal, const struct jvalue *select, struct sql_error *error) {
    struct insert *insert = portal->own;
    const struct jvalue *with = jvalue_get(portal->statement.node, "withClause"),
                        *lists = plain_values(select);
    if (with && jvalue_get(select, "withClause"))
        return sql_fail(error, "0A000", "WITH both before INSERT and in its query is not supported");

    for (uint32_t r = 0; r < jvalue_count(lists) && !insert->lists; r++)
        if (has_default(jvalue_item(lists, r))) insert->lists = lists;
    if (insert->lists)
        select = sql_tree_with(select, "valuesLists", replace_defaults(insert->lists, &portal->arena),
                               &portal->arena);
    if (select && with) select = sql_tree_with(select, "withClause", with, &portal->arena);
    if (!select) return sql_fail_memory(error);

    if (type_new_fields(portal, select, error)) return OE_INVALID;
    return sql_select_compile(portal->select, select, insert->target.columns, insert->target.n, error);
}

static int analyze_insert(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node, *names = jvalue_get(node, "cols");
    struct insert *insert = portal->own = arena_calloc(&portal->arena, 1, sizeof *insert);
    if (!insert) return sql_fail_memory(error);
    if (refuse_clauses(node, error)) return OE_INVALID;

    if (sql_target_find(portal, names, true, &insert->target, error)) {
        if (!insert->target.relation) error->location = tree_location(jvalue_get(node, "relation"));
        return OE_INVALID;
    }

    const struct jvalue *select = jvalue_get(jvalue_get(node, "selectStmt"), "SelectStmt");
    if (!select) return 0; /* DEFAULT VALUES */
    if (compile_source(portal, select, error)) return OE_INVALID;

    int given = portal->select->plan.columns_n;
    if (names && given < insert->target.n)
        return sql_fail_at(error, tree_location(jvalue_get(jvalue_item(names, (size_t)given), "ResTarget")),
                           "42601", "INSERT has more target columns than expressions");

    struct sql_column *columns = insert->target.columns;
    for (int i = 0; i < given; i++)
        if (columns[i].is_guessed) columns[i].type = portal->select->plan.columns[i].type;
    return 0;
}

/* ---- running ---- */

static int insert_rows(struct sql_portal *portal, int64_t *count, struct sql_error *error) {
    const struct insert *insert = portal->own;
    struct sql_select *select = portal->select;
    int given = select->plan.columns_n;
    int *indexes = arena_calloc(&portal->arena, (size_t)given + 1, sizeof *indexes);
    if (!indexes) return sql_fail_memory(error);

    for (;; ++*count) {
        const struct sql_value *row;
        if (sql_session_check_cancel(portal->session, error) || sql_select_next(select, &row, error))
            return OE_INVALID;
        if (!row) return 0;

        /* The rows of a VALUES come in the order in which they are written. */
        const struct jvalue *list = jvalue_item(insert->lists, (size_t)*count);
        for (int i = 0; i < given; i++) {
            indexes[i] = insert->target.indexes[i];
            if (list && row[i].is_null && is_default(list, (uint32_t)i)) indexes[i] = ~indexes[i];
        }
        if (sql_tables_insert(portal->session->tables, insert->target.relation, indexes, row, given,
                              &select->context, error))
            return OE_INVALID;
    }
}

static int run_insert(struct sql_portal *portal, struct sql_error *error) {
    struct sql_target *target = &((struct insert *)portal->own)->target;
    struct sql_select *select = portal->select;
    if (sql_target_begin_writing(portal, target, "INSERT", error) ||
        sql_target_apply_types(target, &portal->arena, error) || sql_select_start(select, error))
        return OE_INVALID;

    int64_t count = 0;
    int rc;
    if (select->plan.text) {
        rc = insert_rows(portal, &count, error);
        sql_select_stop(select);
    } else {
        /* DEFAULT VALUES is the same as DEFAULT for the first column. */
        const int column = ~0;
        rc = sql_tables_insert(portal->session->tables, target->relation, &column, &SQL_NULL, 1,
                               &select->context, error);
        count = 1;
    }
    return rc ? rc : sql_portal_set_count(portal, "INSERT 0", count, error);
}

const struct sql_statement_kind sql_insert_kind = {"INSERT", analyze_insert, .run = run_insert,
                                                   .can_repeat = true};
