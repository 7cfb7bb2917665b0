#include "services/sql/session/prepared.h"

#include "base/mem.h"
#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"

/* Limits on the prepared statements that have a name. */
enum { PREPARED_MAX = 10000, PREPARED_BYTES_MAX = 256 << 20 };

static void free_prepared(struct sql_prepared *prepared) {
    sql_script_release(prepared->script);
    arena_free(&prepared->arena);
    free(prepared);
}

/* false: the arena is full. */
static bool copy_types(struct sql_parameters *parameters, struct arena *arena) {
    uint32_t *types = arena_calloc(arena, (size_t)parameters->n + 1, sizeof *types);
    for (int i = 0; types && i < parameters->n; i++) types[i] = parameters->types[i];
    parameters->types = types;
    return types;
}

static bool copy_columns(struct sql_description *rows, struct arena *arena) {
    if (rows->columns_n <= 0) return true;

    struct sql_result_column *columns =
        arena_memdup(arena, rows->columns, (size_t)rows->columns_n * sizeof *columns);
    if (!columns) return false;
    rows->columns = columns;
    for (int i = 0; i < rows->columns_n; i++) {
        columns[i].name = arena_strndup(arena, columns[i].name, strlen(columns[i].name));
        if (!columns[i].name) return false;
    }
    return true;
}

static bool copy_guessed_types(struct sql_prepared *prepared, const struct sql_portal *portal) {
    if (portal->kind != &sql_insert_kind || !portal->select) return true;

    const struct sql_plan *plan = &portal->select->plan;
    uint32_t *types = NULL;
    for (int i = 0; i < plan->parameters_n; i++) {
        if (!plan->parameter_guesses[i]) continue;

        if (!types)
            types =
                arena_memdup(&prepared->arena, plan->parameters, (size_t)plan->parameters_n * sizeof *types);
        if (!types) return false;
        types[i] = plan->parameter_guesses[i];
    }
    prepared->guessed_types = types;
    return true;
}

static int check_types(const struct sql_parameters *parameters, struct sql_error *error) {
    for (int i = 0; i < parameters->n; i++) {
        uint32_t type = parameters->types[i];
        if (!type) return sql_fail(error, "42P18", "could not determine data type of parameter $%d", i + 1);
        if (!sql_type_by_oid(type))
            return sql_fail(error, "0A000", "the type of parameter $%d (OID %u) is not supported", i + 1,
                            type);
    }
    return 0;
}

static int check_room(const struct sql_session *session, const struct sql_prepared *prepared,
                      struct sql_error *error) {
    if (hashmap_get(&session->prepared, prepared->name, strlen(prepared->name)))
        return sql_fail(error, "42P05", "prepared statement \"%s\" already exists", prepared->name);

    size_t named = session->prepared.count - !!hashmap_get(&session->prepared, "", 0);
    if (!*prepared->name ||
        (named < PREPARED_MAX && session->prepared_bytes + prepared->bytes <= PREPARED_BYTES_MAX))
        return 0;
    sql_fail(error, "54000", "a session can have at most %d prepared statements, of %d MB in total",
             PREPARED_MAX, PREPARED_BYTES_MAX >> 20);
    return sql_add_hint(error, "DEALLOCATE those that are no longer needed.");
}

int sql_prepared_add(const struct sql_portal *portal, const char *name, struct sql_error *error) {
    struct sql_session *session = portal->session;
    if (check_types(&portal->parameters, error)) return OE_INVALID;

    struct sql_prepared *prepared = xmalloc(sizeof *prepared);
    *prepared = (struct sql_prepared){.script = portal->script,
                                      .statement = portal->statement,
                                      .parameters = portal->parameters,
                                      .rows = {portal->rows.columns, NULL, portal->rows.columns_n},
                                      .keeps_rows = *name};
    prepared->script->references++;
    sql_name_cut(name, prepared->name);
    arena_init(&prepared->arena, PREPARED_BYTES_MAX);

    bool fits = copy_types(&prepared->parameters, &prepared->arena) && copy_guessed_types(prepared, portal) &&
                copy_columns(&prepared->rows, &prepared->arena);
    prepared->bytes = *name ? prepared->arena.used + prepared->script->arena.used : 0;
    if (fits ? check_room(session, prepared, error) : sql_fail_memory(error)) {
        free_prepared(prepared);
        return OE_INVALID;
    }

    session->prepared_bytes += prepared->bytes;
    hashmap_put(&session->prepared, prepared->name, strlen(prepared->name), prepared);
    return 0;
}

struct sql_prepared *sql_prepared_find(const struct sql_session *session, const char *name,
                                       struct sql_error *error) {
    char cut[SQL_NAME_SIZE];
    sql_name_cut(name, cut);

    struct sql_prepared *prepared = hashmap_get(&session->prepared, cut, strlen(cut));
    if (prepared) return prepared;
    if (*name)
        sql_fail(error, "26000", "prepared statement \"%s\" does not exist", name);
    else
        sql_fail(error, "26000", "unnamed prepared statement does not exist");
    return NULL;
}

void sql_prepared_drop(struct sql_session *session, const char *name) {
    char cut[SQL_NAME_SIZE];
    sql_name_cut(name, cut);

    struct sql_prepared *prepared = hashmap_del(&session->prepared, cut, strlen(cut));
    if (!prepared) return;
    session->prepared_bytes -= prepared->bytes;
    free_prepared(prepared);
}

void sql_prepared_drop_all(struct sql_session *session) {
    size_t at = 0;
    for (const struct sql_prepared *prepared; (prepared = hashmap_next_value(&session->prepared, &at));) {
        if (!*prepared->name) continue;
        sql_prepared_drop(session, prepared->name);
        at--;
    }
}

/* asyncpg and pgx send 19.99 as 19 if a parameter is int8, and report nothing. Only the names of their
 * statements give them away. With their caches off, they describe the unnamed statement. */
static bool may_truncate_numbers(const char *name) {
    static const char *const prefixes[] = {"__asyncpg_", "stmtcache_", "stmt_", "lrupsc_", "pgx_"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (!strncmp(name, prefixes[i], strlen(prefixes[i]))) return true;
    return !*name;
}

const uint32_t *sql_prepared_describe_parameters(struct sql_session *session,
                                                 const struct sql_prepared *prepared) {
    if (!prepared->guessed_types) return prepared->parameters.types;
    if (!may_truncate_numbers(prepared->name)) return prepared->guessed_types;

    session->has_described_numerics = true;
    return prepared->parameters.types;
}

uint32_t sql_prepared_binary_type(const struct sql_session *session, const struct sql_prepared *prepared,
                                  int index, struct kstr bytes) {
    if (!prepared->guessed_types || bytes.len != sizeof(int64_t)) return prepared->parameters.types[index];

    /* A numeric zero has eight bytes too. The session remembers the description, because a driver may parse
     * the unnamed statement again without asking for another. */
    bool is_numeric = session->has_described_numerics && may_truncate_numbers(prepared->name);
    return (is_numeric ? prepared->parameters.types : prepared->guessed_types)[index];
}

int sql_prepared_open(struct sql_session *session, const struct sql_prepared *prepared,
                      struct sql_portal **out, struct sql_error *error) {
    struct sql_portal *portal = *out = sql_portal_create(session, prepared->script, &prepared->statement);
    portal->parameters = prepared->parameters;
    if (!copy_types(&portal->parameters, &portal->arena)) return sql_fail_memory(error);

    if (sql_portal_analyze(portal, error)) {
        error->location = -1; /* it is one of an earlier text */
        return OE_INVALID;
    }
    if (portal->kind == &sql_select_kind && prepared->keeps_rows &&
        !sql_portal_has_columns(portal, &prepared->rows)) {
        sql_fail(error, "0A000", "cached plan must not change result type");
        error->kind = SQL_ERROR_STALE_PLAN;
        return sql_add_hint(error, "The table's columns have changed: prepare the statement again.");
    }
    return 0;
}

/* ---- PREPARE and DEALLOCATE ---- */

static int run_prepare(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node, *names = jvalue_get(node, "argtypes");
    uint32_t n = jvalue_count(names);
    uint32_t *types = arena_calloc(&portal->arena, n + 1, sizeof *types);
    if (!types) return sql_fail_memory(error);

    for (uint32_t i = 0; i < n; i++) {
        struct sql_type type;
        if (sql_resolve_type(jvalue_get(jvalue_item(names, i), "TypeName"), &type, error)) return OE_INVALID;
        types[i] = type.oid == SQL_UNKNOWN ? 0 : type.oid;
    }

    portal->parameters = (struct sql_parameters){types, NULL, (int)n, true};
    if (sql_portal_analyze_inner(portal, jvalue_get(node, "query"), error)) return OE_INVALID;
    return sql_prepared_add(portal->inner, node_text(node, "name"), error);
}

static int run_deallocate(struct sql_portal *portal, struct sql_error *error) {
    const char *name = node_text(portal->statement.node, "name");
    if (!name) {
        sql_prepared_drop_all(portal->session);
        portal->tag = "DEALLOCATE ALL";
        return 0;
    }

    if (!sql_prepared_find(portal->session, name, error)) return OE_INVALID;
    sql_prepared_drop(portal->session, name);
    return 0;
}

/* ---- EXECUTE ---- */

static int analyze_execute(struct sql_portal *portal, struct sql_error *error) {
    const char *name = node_text(portal->statement.node, "name");
    const struct sql_prepared *prepared = sql_prepared_find(portal->session, name, error);
    if (!prepared) return OE_INVALID;

    /* The protocol can prepare any statement, also an EXECUTE of itself. */
    const struct sql_statement_kind *kind = sql_statement_kind_of(&prepared->statement);
    if (kind != &sql_select_kind && kind != &sql_insert_kind)
        return sql_fail(error, "0A000", "EXECUTE of anything but a query or an INSERT is not supported");

    if (sql_prepared_open(portal->session, prepared, &portal->inner, error)) return OE_INVALID;
    portal->rows = portal->inner->rows;
    return 0;
}

int sql_prepared_pass_arguments(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *arguments = jvalue_get(portal->statement.node, "params");
    const struct sql_parameters *wanted = &portal->inner->parameters;
    if (!wanted->n) return 0;
    if (jvalue_count(arguments) != (uint32_t)wanted->n) {
        sql_fail(error, "42601", "wrong number of parameters for prepared statement \"%s\"",
                 node_text(portal->statement.node, "name") ?: "");
        return sql_add_detail(error, "Expected %d parameters but got %u.", wanted->n,
                              jvalue_count(arguments));
    }

    /* They are a query of one row, which is cast as if it were inserted. */
    const struct jvalue *query = sql_tree_select(arguments->items, arguments->len, &portal->arena);
    struct sql_column *targets = arena_calloc(&portal->arena, arguments->len, sizeof *targets);
    if (!query || !targets) return sql_fail_memory(error);
    for (int i = 0; i < wanted->n; i++) {
        targets[i] =
            (struct sql_column){arena_printf(&portal->arena, "$%d", i + 1), sql_type_of(wanted->types[i])};
        if (!targets[i].name) return sql_fail_memory(error);
    }

    const struct sql_value *row = NULL;
    portal->parameters = (struct sql_parameters){0};
    if (sql_select_open(portal, error) ||
        sql_select_compile(portal->select, query, targets, wanted->n, error))
        return OE_INVALID;
    if (portal->select->plan.scans_n)
        return sql_fail(error, "0A000", "cannot use subquery in EXECUTE parameter");
    if (sql_select_next(portal->select, &row, error)) return OE_INVALID;
    if (!row)
        return sql_fail(error, "0A000", "set-returning functions are not allowed in EXECUTE parameters");

    int rc = sql_portal_set_values(portal->inner, row, error);
    sql_select_stop(portal->select);
    return rc;
}

static int run_execute(struct sql_portal *portal, struct sql_error *error) {
    if (sql_prepared_pass_arguments(portal, error) || sql_portal_start(portal->inner, error))
        return OE_INVALID;

    portal->tag = portal->inner->tag;
    portal->counts_rows = portal->inner->counts_rows;
    return 0;
}

static int next_executed(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error) {
    return sql_portal_next(portal->inner, row, error);
}

const struct sql_statement_kind sql_prepare_kind = {"PREPARE", .run = run_prepare};
const struct sql_statement_kind sql_deallocate_kind = {"DEALLOCATE", .run = run_deallocate};
const struct sql_statement_kind sql_execute_kind = {"EXECUTE", analyze_execute, run_execute, next_executed,
                                                    .can_repeat = true};
