#include "services/sql/session/select.h"

#include "base/container_of.h"
#include "base/mem.h"
#include "services/sql/catalog/catalog.h"
#include "services/sql/compiler/view.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"
#include "services/sql/tables/guesses.h"

enum {
    CHANGES_MAX = 4096, /* calls of set_config that wait for the session's thread */
    SEARCHES_MAX = 8,   /* for the fields of one statement */
};

/* ---- the functions that act on the session; the engine's threads call them ---- */

static int queue_change(struct sql_select *select, const char *name, const char *value, bool is_local,
                        struct sql_error *error) {
    struct sql_session *session = select->portal->session;

    mutex_lock(&session->lock);
    bool fits = select->changes.n < CHANGES_MAX;
    if (fits)
        vec_push(&select->changes, (struct sql_setting_change){xstrdup(name), xstrdup(value), is_local});
    atomic_store(&select->has_changes, true);
    mutex_unlock(&session->lock);
    return fits ? 0 : sql_fail(error, "54000", "too many calls of set_config in one statement");
}

static int call_set_config(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    struct sql_select *select = container_of(call->context, struct sql_select, context);
    const struct sql_session *session = select->portal->session;
    if (arguments[0].is_null) return sql_fail(call->error, "22004", "SET requires parameter name");

    const char *name = arena_strndup(call->arena, arguments[0].text.s, (size_t)arguments[0].text.len);
    if (!name) return sql_fail_memory(call->error);
    const char *text = arguments[1].is_null
                           ? sql_settings_get(session->initial, name)
                           : arena_strndup(call->arena, arguments[1].text.s, (size_t)arguments[1].text.len);
    if (!text) return sql_fail_memory(call->error);

    struct strbuf value;
    strbuf_init(&value, SQL_SETTINGS_MAX);
    int rc = sql_setting_read(name, text, session->options.user, &value, call->error);
    result->text = kstr_of(arena_strndup(call->arena, strbuf_str(&value), value.len));
    strbuf_free(&value);
    if (rc) return rc;
    if (!result->text.s) return sql_fail_memory(call->error);

    return queue_change(select, name, result->text.s, !arguments[2].is_null && arguments[2].boolean,
                        call->error);
}

/* Pools call it before they hand a connection on. No such lock can be taken. */
static int call_unlock_all(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    result->text = KSTR("");
    return 0;
}

static const struct sql_function session_functions[] = {
    {"set_config",
     {SQL_TEXT, SQL_TEXT, SQL_BOOL},
     SQL_TEXT,
     call_set_config,
     .flags = SQL_TAKES_NULL | SQL_VOLATILE},
    {"pg_advisory_unlock_all", {0}, SQL_VOID, call_unlock_all, .flags = SQL_VOLATILE},
};

static int add_session_functions(struct sql_select *select, struct sql_error *error) {
    const struct sql_function_list *catalog = select->environment.functions;
    int own_n = sizeof session_functions / sizeof *session_functions, n = own_n + (catalog ? catalog->n : 0);
    struct sql_function *rows = arena_calloc(&select->portal->arena, (size_t)n, sizeof *rows);
    if (!rows) return sql_fail_memory(error);

    memcpy(rows, session_functions, sizeof session_functions);
    for (int i = own_n; i < n; i++) rows[i] = catalog->rows[i - own_n];
    select->functions = (struct sql_function_list){rows, n};
    select->environment.functions = &select->functions;
    return 0;
}

/* error NULL: they are dropped. */
static int apply_changes(struct sql_select *select, struct sql_error *error) {
    struct sql_session *session = select->portal->session;
    int rc = 0;

    mutex_lock(&session->lock);
    vec_each (change, &select->changes) {
        if (error && !rc)
            rc = sql_transaction_set(session, change->name, change->value, change->is_local, error);
        free(change->name);
        free(change->value);
    }
    vec_free(&select->changes);
    atomic_store(&select->has_changes, false);
    mutex_unlock(&session->lock);
    return rc;
}

/* A statement keeps the settings of its start, so it would read the old value where PostgreSQL has the
 * new. */
static int check_order_of_calls(const struct sql_plan *plan, struct sql_error *error) {
    bool has_set = false;
    for (int i = 0; i < plan->calls_n; i++) {
        const struct sql_function *function = plan->calls[i].function;
        has_set |= function->code == call_set_config;
        if (!has_set || !function->name || strcmp(function->name, "current_setting")) continue;

        sql_fail(error, "0A000", "current_setting after set_config in one statement is not supported");
        return sql_add_hint(error, "Read the setting in the next statement.");
    }
    return 0;
}

static bool stops_sessions(const char *function) {
    return function && (!strcmp(function, "pg_cancel_backend") || !strcmp(function, "pg_terminate_backend"));
}

/* The parser bounds the depth of the tree. */
static bool stops_sessions_under_limit(const struct jvalue *node, bool has_limit) {
    const struct jvalue *name = jvalue_get(node, "funcname");
    if (name && has_limit && stops_sessions(sql_tree_string(jvalue_item(name, jvalue_count(name) - 1))))
        return true;
    has_limit |= jvalue_get(node, "limitCount") || jvalue_get(node, "limitOffset");

    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(node, i)); i++)
        if (stops_sessions_under_limit(&member->value, has_limit)) return true;
    for (size_t i = 0; i < jvalue_count(node); i++)
        if (stops_sessions_under_limit(jvalue_item(node, i), has_limit)) return true;
    return false;
}

/* The engine calls a function also for the rows that a LIMIT leaves out, so it would stop too many. */
static int check_limited_signals(const struct sql_plan *plan, const struct jvalue *members,
                                 struct sql_error *error) {
    bool stops = false;
    for (int i = 0; i < plan->calls_n; i++) stops |= stops_sessions(plan->calls[i].function->name);
    if (!stops || !stops_sessions_under_limit(members, false)) return 0;

    sql_fail(error, "0A000", "pg_cancel_backend and pg_terminate_backend under LIMIT are not supported");
    return sql_add_hint(error, "Choose the sessions in a subquery, and call the function outside of it.");
}

/* ---- compiling ---- */

int sql_select_open(struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    if (sql_session_admit(session, error)) return OE_INVALID;

    struct sql_select *select = portal->select = xcalloc(1, sizeof *select);
    select->portal = portal;
    sql_settings_assign(&select->settings, session->settings);
    select->context = sql_session_context(session);

    session->transaction.has_queried = true;
    if (!sql_catalog_open(session->tables, &select->context, &select->environment))
        return sql_fail_memory(error);
    sql_catalog_show_sessions(select->context.catalog, session->options.sessions);
    sql_catalog_allow_views(select->context.catalog);
    if (sql_transaction_repeats_reads(session))
        sql_snapshot_share_ends(sql_catalog_snapshot(select->context.catalog));
    return add_session_functions(select, error);
}

void sql_select_close(struct sql_select *select) {
    if (!select) return;

    sql_select_stop(select);
    sql_catalog_close(select->context.catalog);
    sql_settings_assign(&select->settings, NULL);
    free(select);
}

bool sql_select_search_fields(struct sql_portal *portal, int *searches, struct sql_error *error) {
    if (!portal->select || !portal->select->context.catalog) return false;

    if (++*searches > SEARCHES_MAX) {
        if (!*error->hint && !strcmp(error->state, "42703"))
            sql_add_hint(error,
                         "Older records may have such a field. Run the statement again to search further, "
                         "or use _value::jsonb ->> 'name'.");
        return false;
    }
    if (!sql_snapshot_search_fields(sql_catalog_snapshot(portal->select->context.catalog), error))
        return false;

    sql_select_close(portal->select);
    portal->select = NULL;
    return true;
}

int sql_select_find_relation(struct sql_select *select, const struct jvalue *members,
                             const struct sql_relation **out, struct sql_error *error) {
    const char *database = node_text(members, "catalogname");
    const char *schema = node_text(members, "schemaname"), *name = node_text(members, "relname");
    if (database && strcmp(database, select->context.database))
        return sql_fail(error, "0A000", "cross-database references are not implemented: \"%s.%s.%s\"",
                        database, schema, name);
    if (select->environment.find_relation(&select->context, schema, name, out, error)) return OE_INVALID;
    if (!sql_relation_is_view(*out)) return 0;

    sql_fail(error, "42809", "\"%s\" is a view, and this statement needs a table", name);
    return sql_add_hint(error, "Views are read-only. To export one, use COPY (SELECT ...) TO.");
}

int sql_select_compile(struct sql_select *select, const struct jvalue *members,
                       const struct sql_column *targets, int targets_n, struct sql_error *error) {
    struct sql_parameters *parameters = &select->portal->parameters;
    struct sql_compilation compilation = {.environment = &select->environment,
                                          .parameters = parameters->types,
                                          .parameters_n = parameters->n,
                                          .takes_parameters = parameters->are_allowed,
                                          .targets = targets,
                                          .targets_n = targets_n,
                                          .arena = &select->portal->arena};
    if (sql_compile(&compilation, members, &select->plan, error)) return OE_INVALID;
    if (sql_guesses_check(select->plan.guesses, select->plan.guesses_n, error)) return OE_INVALID;

    parameters->types = select->plan.parameters;
    parameters->n = select->plan.parameters_n;
    return check_order_of_calls(&select->plan, error) ?: check_limited_signals(&select->plan, members, error);
}

/* ---- running ---- */

int sql_select_start(struct sql_select *select, struct sql_error *error) {
    sql_guesses_warn(select->plan.guesses, select->plan.guesses_n);
    for (int i = 0; i < select->plan.scans_n; i++) {
        const char *warning = sql_relation_warning(select->plan.scans[i].relation);
        if (warning) sql_session_warn(select->portal->session, "01000", warning);
    }

    for (int i = 0; i < select->plan.scans_n; i++) {
        const char *schema = select->plan.scans[i].relation->schema;
        if (schema && (!strcmp(schema, "public") || !strcmp(schema, "latest")))
            return sql_transaction_note_read(select->portal->session, error);
    }
    return 0;
}

static void watch_query(struct sql_session *session, struct sql_query *query) {
    mutex_lock(&session->lock);
    session->watched = query;
    mutex_unlock(&session->lock);
}

const struct sql_execution *sql_select_enter_engine(struct sql_select *select, struct sql_error *error) {
    if (sql_session_enter_engine(select->portal->session, error)) return NULL;

    select->execution =
        (struct sql_execution){&select->plan, select->portal->parameters.values, &select->context};
    return &select->execution;
}

int sql_select_next(struct sql_select *select, const struct sql_value **row, struct sql_error *error) {
    struct sql_session *session = select->portal->session;

    if (select->query) {
        if (sql_session_enter_engine(session, error)) return OE_INVALID;
    } else {
        const struct sql_execution *execution = sql_select_enter_engine(select, error);
        if (!execution || sql_query_begin(session->engine, execution, &select->query, error))
            return OE_INVALID;
    }
    if (session->watched != select->query) watch_query(session, select->query);

    int rc = sql_query_next(select->query, row, error);
    if (!rc && atomic_load(&select->has_changes)) rc = apply_changes(select, error);
    if (rc || !*row) sql_select_stop(select);
    return rc;
}

void sql_select_stop(struct sql_select *select) {
    struct sql_session *session = select->portal->session;
    if (!select->query) return;

    if (session->watched == select->query) watch_query(session, NULL);
    sql_query_end(select->query);
    select->query = NULL;
    apply_changes(select, NULL);
}

/* ---- SELECT, VALUES and TABLE ---- */

static int analyze_select(struct sql_portal *portal, struct sql_error *error) {
    if (sql_select_open(portal, error) ||
        sql_select_compile(portal->select, portal->statement.node, NULL, 0, error))
        return OE_INVALID;

    const struct sql_plan *plan = &portal->select->plan;
    portal->rows = (struct sql_description){plan->columns, NULL, plan->columns_n};
    return 0;
}

static int run_select(struct sql_portal *portal, struct sql_error *error) {
    return sql_select_start(portal->select, error);
}

static int next_selected(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error) {
    return sql_select_next(portal->select, row, error);
}

const struct sql_statement_kind sql_select_kind = {"SELECT",      analyze_select,      run_select,
                                                   next_selected, .counts_rows = true, .can_repeat = true};

/* ---- the same into a Parquet file ---- */

static int analyze_parquet(struct sql_portal *portal, struct sql_error *error) {
    if (portal->session->has_written_file)
        return sql_fail(error, "0A000", "a Parquet file can hold the rows of only one query");

    int rc = analyze_select(portal, error);
    portal->rows.columns_n = -1;
    return rc;
}

static int run_parquet(struct sql_portal *portal, struct sql_error *error) {
    if (sql_select_start(portal->select, error)) return OE_INVALID;

    int64_t rows;
    const struct sql_execution *execution = sql_select_enter_engine(portal->select, error);
    if (!execution || sql_engine_write_parquet(portal->session->engine, execution, &rows, error))
        return OE_INVALID;
    portal->session->has_written_file = true;
    return sql_portal_set_count(portal, "SELECT", rows, error);
}

const struct sql_statement_kind sql_parquet_kind = {"SELECT", analyze_parquet, run_parquet,
                                                    .can_repeat = true};
