#include "services/sql/session/portal.h"

#include <inttypes.h>

#include "base/mem.h"
#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"

enum {
    PORTALS_MAX = 100,     /* with a name; each may hold a query of the engine */
    ARENA_MAX = 512 << 20, /* bytes of a plan and its parameters */
    STORED_MAX = 64 << 20, /* bytes of the rows that all portals of a session keep */
};

struct sql_portal *sql_portal_create(struct sql_session *session, struct sql_script *script,
                                     const struct sql_statement *statement) {
    struct sql_portal *portal = xcalloc(1, sizeof *portal);
    portal->session = session;
    portal->references = 1;
    portal->serial = ++session->portals_made;
    arena_init(&portal->arena, ARENA_MAX);
    arena_init(&portal->store, STORED_MAX);

    script->references++;
    portal->script = script;
    portal->statement = *statement;
    portal->kind = sql_statement_kind_of(statement);
    portal->tag = portal->kind->tag;
    portal->counts_rows = portal->kind->counts_rows;
    portal->rows.columns_n = -1;
    return portal;
}

void sql_portal_release(struct sql_portal *portal) {
    while (portal && !--portal->references) {
        struct sql_portal *inner = portal->inner;

        if (portal->own && portal->kind->release) portal->kind->release(portal);
        sql_select_close(portal->select);
        sql_script_release(portal->script);
        portal->session->stored_bytes -= portal->store.used;
        vec_free(&portal->stored);
        arena_free(&portal->store);
        arena_free(&portal->arena);
        free(portal);
        portal = inner;
    }
}

/* ---- before the rows ---- */

int sql_portal_analyze(struct sql_portal *portal, struct sql_error *error) {
    struct sql_parameters parameters = portal->parameters;
    int searches = 0;

    while (portal->kind->analyze && portal->kind->analyze(portal, error)) {
        if (!portal->kind->can_repeat || !sql_select_search_fields(portal, &searches, error))
            return OE_INVALID;
        portal->parameters = parameters;
    }
    return 0;
}

/* The portal may outlive the one whose parameters it gets: a cursor does. */
static int analyze_with(struct sql_portal *portal, const struct sql_parameters *parameters,
                        struct sql_error *error) {
    portal->parameters = *parameters;
    if (parameters->n) {
        portal->parameters.types =
            arena_memdup(&portal->arena, parameters->types, (size_t)parameters->n * sizeof(uint32_t));
        if (!portal->parameters.types) return sql_fail_memory(error);
    }
    return sql_portal_analyze(portal, error);
}

int sql_portal_analyze_inner(struct sql_portal *portal, const struct jvalue *node, struct sql_error *error) {
    const struct jmember *member = jvalue_member_at(node, 0);
    if (!member) return sql_fail_memory(error);

    struct sql_statement statement = portal->statement;
    statement.kind = member->name.text;
    statement.node = &member->value;
    struct sql_portal *inner = portal->inner = sql_portal_create(portal->session, portal->script, &statement);
    if (analyze_with(inner, &portal->parameters, error)) return OE_INVALID;

    portal->parameters = inner->parameters;
    return 0;
}

bool sql_portal_has_columns(const struct sql_portal *portal, const struct sql_description *rows) {
    if (portal->rows.columns_n != rows->columns_n) return false;

    for (int i = 0; i < portal->rows.columns_n; i++) {
        const struct sql_result_column *one = &portal->rows.columns[i], *other = &rows->columns[i];
        if (one->type.oid != other->type.oid || one->type.modifier != other->type.modifier) return false;
        if (strcmp(one->name, other->name)) return false;
    }
    return true;
}

bool sql_value_detach(uint32_t type, struct sql_value *value, struct arena *arena) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    if (value->is_null) return true;

    if (info->storage == SQL_STORE_TEXT || info->storage == SQL_STORE_BYTES) {
        value->text.s = value->text.len ? arena_memdup(arena, value->text.s, (size_t)value->text.len) : "";
        return value->text.s;
    }
    if (info->storage != SQL_STORE_ARRAY || !value->array.n) return true;

    struct sql_value *items = arena_memdup(arena, value->array.items, (size_t)value->array.n * sizeof *items);
    if (!items) return false;
    value->array.items = items;
    for (int32_t i = 0; i < value->array.n; i++)
        if (!sql_value_detach(info->element, &items[i], arena)) return false;
    return true;
}

int sql_portal_set_values(struct sql_portal *portal, const struct sql_value *values,
                          struct sql_error *error) {
    struct sql_parameters *parameters = &portal->parameters;
    if (!parameters->n) return 0;

    struct sql_value *copies = arena_memdup(&portal->arena, values, (size_t)parameters->n * sizeof *copies);
    if (!copies) return sql_fail_memory(error);
    for (int i = 0; i < parameters->n; i++)
        if (!sql_value_detach(parameters->types[i], &copies[i], &portal->arena))
            return sql_fail_memory(error);
    parameters->values = copies;
    return 0;
}

int sql_portal_start(struct sql_portal *portal, struct sql_error *error) {
    if (portal->has_failed || (portal->is_started && portal->rows.columns_n < 0 && portal->tag))
        return sql_fail(error, "55000", "portal \"%s\" cannot be run", portal->name);
    if (portal->is_started) return 0;

    portal->is_started = true;
    portal->is_exhausted = !portal->kind->next;
    portal->has_failed = portal->kind->run && portal->kind->run(portal, error);
    return portal->has_failed ? OE_INVALID : 0;
}

int sql_portal_set_text_columns(struct sql_portal *portal, const char *const *names, int n,
                                struct sql_error *error) {
    struct sql_result_column *columns = arena_calloc(&portal->arena, (size_t)n, sizeof *columns);
    if (!columns) return sql_fail_memory(error);

    for (int i = 0; i < n; i++) {
        columns[i].name = arena_strndup(&portal->arena, names[i], strlen(names[i]));
        columns[i].type = sql_type_of(SQL_TEXT);
        if (!columns[i].name) return sql_fail_memory(error);
    }
    portal->rows = (struct sql_description){columns, NULL, n};
    return 0;
}

int sql_portal_set_count(struct sql_portal *portal, const char *tag, int64_t count, struct sql_error *error) {
    const char *counted = arena_printf(&portal->arena, "%s %" PRId64, tag, count);
    if (!counted) return sql_fail_memory(error);

    portal->tag = counted;
    portal->counts_rows = false;
    return 0;
}

/* ---- rows ---- */

int sql_portal_add_row(struct sql_portal *portal, const struct sql_value *row, struct sql_error *error) {
    size_t before = portal->store.used;
    int n = portal->rows.columns_n;

    /* One more, so that a row without columns has an address, and counts. */
    struct sql_value *copy = arena_calloc(&portal->store, (size_t)n + 1, sizeof *copy);
    bool fits = copy;
    for (int i = 0; i < n && fits; i++) {
        copy[i] = row[i];
        fits = sql_value_detach(portal->rows.columns[i].type.oid, &copy[i], &portal->store);
    }

    portal->session->stored_bytes += portal->store.used - before;
    if (!fits || (portal->kind->next && portal->session->stored_bytes > STORED_MAX)) {
        sql_fail(error, "54000", "the SCROLL cursors of a session can keep at most %d MB of rows",
                 STORED_MAX >> 20);
        return sql_add_hint(error, "A cursor without SCROLL keeps none.");
    }

    vec_push(&portal->stored, copy);
    portal->is_scrollable = true;
    portal->produced++;
    return 0;
}

static int produce_row(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error) {
    if (sql_session_check_cancel(portal->session, error) || portal->kind->next(portal, row, error))
        return OE_INVALID;

    if (!*row)
        portal->is_exhausted = true;
    else if (portal->is_scrollable)
        return sql_portal_add_row(portal, *row, error);
    else
        portal->produced++;
    return 0;
}

int sql_portal_seek(struct sql_portal *portal, int64_t position, const struct sql_value **row,
                    struct sql_error *error) {
    *row = NULL;
    if (position <= portal->position && portal->position && !portal->is_scrollable) {
        sql_fail(error, "55000", "cursor can only scan forward");
        return sql_add_hint(error, "Declare it with SCROLL option to enable backward scan.");
    }

    while (portal->produced < position && !portal->is_exhausted) {
        if (!produce_row(portal, row, error)) continue;

        portal->has_failed = true;
        if (portal->select) sql_select_stop(portal->select);
        return OE_INVALID;
    }

    if (position > portal->produced) {
        portal->position = portal->produced + 1;
        return 0;
    }
    portal->position = position > 0 ? position : 0;
    if (position > 0 && portal->is_scrollable) *row = portal->stored.at[position - 1];
    return 0;
}

int sql_portal_next(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error) {
    return sql_portal_seek(portal, portal->position + 1, row, error);
}

struct sql_context sql_portal_context(const struct sql_portal *portal) {
    struct sql_context context = sql_session_context(portal->session);
    while (portal->inner) portal = portal->inner;

    if (portal->select) {
        context.catalog = portal->select->context.catalog;
        context.names = portal->select->context.names;
    }
    return context;
}

/* ---- names ---- */

/* -1: there is none. */
static int find_index(const struct sql_session *session, const char *name) {
    char cut[SQL_NAME_SIZE];
    sql_name_cut(name, cut);

    for (int i = 0; i < session->portals.n; i++)
        if (!strcmp(session->portals.at[i]->name, cut)) return i;
    return -1;
}

static void close_at(struct sql_session *session, int index) {
    struct sql_portal *portal = session->portals.at[index];
    vec_remove(&session->portals, index);
    sql_portal_release(portal);
}

struct sql_portal *sql_portals_find(const struct sql_session *session, const char *name) {
    int index = find_index(session, name);
    return index < 0 ? NULL : session->portals.at[index];
}

int sql_portals_add(struct sql_portal *portal, const char *name, struct sql_error *error) {
    struct sql_session *session = portal->session;
    if (!*name) sql_portals_close(session, name);
    if (sql_portals_find(session, name))
        return sql_fail(error, "42P03", "cursor \"%s\" already exists", name);

    int named = session->portals.n - (find_index(session, "") >= 0);
    if (*name && named >= PORTALS_MAX) {
        sql_fail(error, "54000", "a session can have at most %d open cursors and portals", PORTALS_MAX);
        return sql_add_hint(error, "CLOSE those that are no longer needed.");
    }

    sql_name_cut(name, portal->name);
    portal->references++;
    vec_push(&session->portals, portal);
    return 0;
}

struct sql_portal *sql_portals_renew(struct sql_portal *old) {
    struct sql_session *session = old->session;
    struct sql_portal *portal = sql_portal_create(session, old->script, &old->statement);
    struct sql_error unused;

    bool is_alike = !analyze_with(portal, &old->parameters, &unused) &&
                    sql_portal_has_columns(portal, &old->rows) &&
                    !sql_portal_set_values(portal, old->parameters.values, &unused);
    if (is_alike && old->rows.columns_n > 0) {
        size_t size = (size_t)old->rows.columns_n * sizeof *old->rows.formats;
        portal->rows.formats = arena_memdup(&portal->arena, old->rows.formats, size);
        is_alike = portal->rows.formats;
    }

    if (is_alike) {
        portal->serial = old->serial;
        sql_portals_close(session, old->name);
        if (!sql_portals_add(portal, old->name, &unused)) return portal;
    }
    sql_portal_release(portal);
    return NULL;
}

void sql_portals_close(struct sql_session *session, const char *name) {
    int index = find_index(session, name);
    if (index >= 0) close_at(session, index);
}

void sql_portals_close_since(struct sql_session *session, int64_t portals_made) {
    for (int i = session->portals.n - 1; i >= 0; i--)
        if (session->portals.at[i]->serial > portals_made) close_at(session, i);
}

void sql_portals_close_unheld(struct sql_session *session) {
    for (int i = session->portals.n - 1; i >= 0; i--)
        if (!session->portals.at[i]->is_holdable) close_at(session, i);
}
