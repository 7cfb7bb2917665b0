/* DECLARE, FETCH, MOVE and CLOSE. A cursor computes its rows when they are fetched. One WITH HOLD does so
 * also after its transaction, from the snapshot that it was declared with, so that it may be of any size. */
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"

/* DeclareCursorStmt.options */
enum { BINARY = 1, SCROLL = 2, NO_SCROLL = 4, INSENSITIVE = 8, ASENSITIVE = 16, HOLD = 32 };

static int fail_unknown(const char *name, struct sql_error *error) {
    return sql_fail(error, "34000", "cursor \"%s\" does not exist", name);
}

/* ---- DECLARE and CLOSE ---- */

static int analyze_declare(struct sql_portal *portal, struct sql_error *error) {
    int64_t options = tree_integer(portal->statement.node, "options");
    if (options & SCROLL && options & NO_SCROLL)
        return sql_fail(error, "42P11", "cannot specify both SCROLL and NO SCROLL");
    if (options & INSENSITIVE && options & ASENSITIVE)
        return sql_fail(error, "42P11", "cannot specify both ASENSITIVE and INSENSITIVE");

    return sql_portal_analyze_inner(portal, jvalue_get(portal->statement.node, "query"), error);
}

static int run_declare(struct sql_portal *portal, struct sql_error *error) {
    struct sql_portal *cursor = portal->inner;
    int64_t options = tree_integer(portal->statement.node, "options");
    if (!(options & HOLD) && !sql_transaction_is_block(portal->session))
        return sql_fail(error, "25P01", "DECLARE CURSOR can only be used in transaction blocks");

    cursor->is_binary = options & BINARY;
    cursor->is_scrollable = options & SCROLL;
    cursor->is_holdable = options & HOLD;
    cursor->serial = ++portal->session->portals_made; /* a savepoint may have come since it was bound */
    if (sql_portal_set_values(cursor, portal->parameters.values, error) || sql_portal_start(cursor, error) ||
        sql_portals_add(cursor, node_text(portal->statement.node, "portalname"), error))
        return OE_INVALID;

    /* From now on its name keeps it, so that CLOSE frees it. */
    portal->inner = NULL;
    portal->parameters = (struct sql_parameters){0};
    sql_portal_release(cursor);
    return 0;
}

static int run_close(struct sql_portal *portal, struct sql_error *error) {
    const char *name = node_text(portal->statement.node, "portalname");
    if (!name) {
        sql_portals_close_since(portal->session, 0);
        portal->tag = "CLOSE CURSOR ALL";
        return 0;
    }

    if (!sql_portals_find(portal->session, name)) return fail_unknown(name, error);
    sql_portals_close(portal->session, name);
    return 0;
}

/* ---- FETCH and MOVE ---- */

/* The rows that are still to be given: the one at `position`, and so on by steps of 1 or -1. */
struct fetch {
    int64_t position, step, left;
};

static int make_binary(struct sql_portal *portal, struct sql_error *error) {
    enum sql_format *formats =
        arena_calloc(&portal->arena, (size_t)portal->rows.columns_n + 1, sizeof *formats);
    if (!formats) return sql_fail_memory(error);

    for (int i = 0; i < portal->rows.columns_n; i++) formats[i] = SQL_FORMAT_BINARY;
    portal->rows.formats = formats;
    return 0;
}

/* The cursor need not exist yet when a FETCH is prepared. */
static int analyze_fetch(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node;
    struct sql_portal *cursor = sql_portals_find(portal->session, node_text(node, "portalname"));
    if (!cursor) return 0;
    if (cursor->kind == &sql_fetch_kind || cursor->rows.columns_n < 0)
        return sql_fail(error, "0A000", "FETCH and MOVE are supported only on the portal of a query");

    cursor->references++;
    portal->inner = cursor;
    if (node_flag(node, "ismove")) return 0;
    portal->rows = (struct sql_description){cursor->rows.columns, NULL, cursor->rows.columns_n};
    return cursor->is_binary ? make_binary(portal, error) : 0;
}

static int plan_fetch(struct sql_portal *cursor, const struct jvalue *node, struct fetch *fetch,
                      struct sql_error *error) {
    int64_t count = tree_integer(node, "howMany");
    if (node_text_is(node, "direction", "FETCH_BACKWARD")) count = -count;

    if (node_text_is(node, "direction", "FETCH_ABSOLUTE")) {
        const struct sql_value *row;
        if (count < 0 && sql_portal_seek(cursor, INT64_MAX, &row, error)) return OE_INVALID;
        *fetch = (struct fetch){count < 0 ? cursor->position + count : count, 0, 1};
    } else if (!count || node_text_is(node, "direction", "FETCH_RELATIVE")) {
        *fetch = (struct fetch){cursor->position + count, 0, 1};
    } else {
        int64_t step = count < 0 ? -1 : 1;
        *fetch = (struct fetch){cursor->position + step, step, count * step};
    }
    return 0;
}

static int next_fetched(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error) {
    struct fetch *fetch = portal->own;
    *row = NULL;
    if (!fetch->left) return 0;

    if (sql_portal_start(portal->inner, error) || sql_portal_seek(portal->inner, fetch->position, row, error))
        return OE_INVALID;
    fetch->position += fetch->step;
    fetch->left = *row ? fetch->left - 1 : 0;

    /* From a subscription, FETCH waits only for its first row. */
    const struct sql_portal *cursor = portal->inner;
    if (cursor->kind->is_endless && fetch->position > cursor->produced && !cursor->kind->has_row(cursor))
        fetch->left = 0;
    return 0;
}

static int move_cursor(struct sql_portal *portal, struct sql_error *error) {
    const struct sql_portal *cursor = portal->inner;
    const struct jvalue *node = portal->statement.node;

    /* MOVE 0 reports whether the cursor is on a row, also if it could not give that row again. */
    if (!tree_integer(node, "howMany") && !node_text_is(node, "direction", "FETCH_ABSOLUTE"))
        return sql_portal_set_count(portal, "MOVE", cursor->position && cursor->position <= cursor->produced,
                                    error);

    for (int64_t count = 0;; count++) {
        const struct sql_value *row;
        if (next_fetched(portal, &row, error)) return OE_INVALID;
        if (!row) return sql_portal_set_count(portal, "MOVE", count, error);
    }
}

static int run_fetch(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node;
    const char *name = node_text(node, "portalname");
    if (!portal->inner || portal->inner != sql_portals_find(portal->session, name))
        return fail_unknown(name, error);

    struct fetch *fetch = portal->own = arena_calloc(&portal->arena, 1, sizeof *fetch);
    if (!fetch) return sql_fail_memory(error);
    if (sql_portal_start(portal->inner, error) || plan_fetch(portal->inner, node, fetch, error))
        return OE_INVALID;
    return node_flag(node, "ismove") ? move_cursor(portal, error) : 0;
}

const struct sql_statement_kind sql_declare_kind = {"DECLARE CURSOR", analyze_declare, .run = run_declare};
const struct sql_statement_kind sql_close_kind = {"CLOSE CURSOR", .run = run_close};
const struct sql_statement_kind sql_fetch_kind = {"FETCH", analyze_fetch, run_fetch, next_fetched,
                                                  .counts_rows = true};
