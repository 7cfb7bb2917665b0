/* A statement's schemas and tables. Work is put off until it is needed, in three steps: the catalog's own
 * relations need no cluster, the list of tables needs one request, and a topic's columns need its records. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "client/text/suggest.h"
#include "services/sql/catalog/internal.h"

#define VIEW_HINT "If it is a view, you need the right Read on the topic " SQL_CATALOG_TOPIC "."

enum { FIRST_LISTED_OID = 16384, WRITTEN_MAX = 1024 };

static bool is_system_schema(const char *schema) {
    return !strcmp(schema, "pg_catalog") || !strcmp(schema, "information_schema");
}

/* ---- the list of the cluster's tables ---- */

static int compare_oids(const void *a, const void *b) {
    const struct catalog_table *left = a, *right = b;
    return (left->oid > right->oid) - (left->oid < right->oid);
}

static int compare_names(const void *a, const void *b) {
    const struct catalog_table *left = *(struct catalog_table *const *)a,
                               *right = *(struct catalog_table *const *)b;
    return strcmp(left->schema, right->schema) ?: strcmp(left->name, right->name);
}

/* Returns the new number of tables. A view with a topic's name is left out. */
static int add_views(struct catalog_table *tables, int n, const struct sql_objects *objects) {
    bool *is_hidden = xcalloc((size_t)objects->n + 1, sizeof *is_hidden);
    for (int i = 0; objects->n && i < n; i++) {
        const struct sql_object *view = sql_objects_view(objects, tables[i].schema, tables[i].name);
        if (view) is_hidden[view - objects->at] = true;
    }

    sql_objects_each(view, objects) {
        if (view->kind == SQL_OBJECT_VIEW && !is_hidden[view - objects->at])
            tables[n++] =
                (struct catalog_table){catalog_object_oid(view->key), view->schema, view->name, .view = view};
    }
    free(is_hidden);
    return n;
}

/* Under the lock. */
static int ask_for_tables(struct sql_catalog *catalog, struct sql_error *error) {
    const struct sql_table_name *names;
    const struct sql_objects *objects;
    int n;
    if (sql_snapshot_list(catalog->snapshot, &names, &n, error) ||
        sql_snapshot_objects(catalog->snapshot, &objects, error))
        return OE_INVALID;

    size_t count = (size_t)n + (size_t)objects->n;
    catalog->listed = arena_calloc(&catalog->arena, count + 1, sizeof *catalog->listed);
    catalog->by_name =
        (struct catalog_table **)arena_calloc(&catalog->arena, count + 1, sizeof(struct catalog_table *));
    if (!catalog->listed || !catalog->by_name) return sql_fail_memory(error);

    struct catalog_table *listed = catalog->listed;
    for (int i = 0; i < n; i++)
        listed[i] = (struct catalog_table){names[i].oid, names[i].schema,     names[i].name,
                                           NULL,         names[i].lacks_read, names[i].lacks_write};
    n = add_views(listed, n, objects);

    qsort(listed, (size_t)n, sizeof *listed, compare_oids);
    for (int i = 0; i < n; i++) {
        if (i && listed[i].oid <= listed[i - 1].oid) listed[i].oid = listed[i - 1].oid + 1; /* equal hashes */
        catalog->by_name[i] = &listed[i];
    }
    qsort((void *)catalog->by_name, (size_t)n, sizeof(struct catalog_table *), compare_names);
    catalog->listed_n = n;
    catalog->has_listed = true;
    return 0;
}

static int list_tables(struct sql_catalog *catalog, struct sql_error *error) {
    mutex_lock(&catalog->lock);
    int err = catalog->has_listed ? 0 : ask_for_tables(catalog, error);
    mutex_unlock(&catalog->lock);
    return err;
}

/* ---- finding tables ---- */

int catalog_table_at(struct sql_catalog *catalog, int index, struct catalog_table **out,
                     struct sql_error *error) {
    *out = index < catalog_definitions_n ? &catalog->system[index] : NULL;
    if (*out) return 0;

    if (list_tables(catalog, error)) return OE_INVALID;
    index -= catalog_definitions_n;
    if (index < catalog->listed_n) *out = &catalog->listed[index];
    return 0;
}

int catalog_table_by_oid(struct sql_catalog *catalog, int64_t oid, struct catalog_table **out,
                         struct sql_error *error) {
    *out = NULL;
    if (oid < FIRST_LISTED_OID) {
        for (int i = 0; i < catalog_definitions_n && !*out; i++)
            if (catalog->system[i].oid == oid) *out = &catalog->system[i];
        return 0;
    }

    if (list_tables(catalog, error)) return OE_INVALID;
    struct catalog_table key = {.oid = (uint32_t)oid};
    *out = bsearch(&key, catalog->listed, (size_t)catalog->listed_n, sizeof key, compare_oids);
    return 0;
}

static int find_in_schema(struct sql_catalog *catalog, const char *schema, const char *name,
                          struct catalog_table **out, struct sql_error *error) {
    *out = NULL;
    if (is_system_schema(schema)) {
        for (int i = 0; i < catalog_definitions_n && !*out; i++)
            if (!strcmp(catalog->system[i].schema, schema) && !strcmp(catalog->system[i].name, name))
                *out = &catalog->system[i];
        return 0;
    }

    if (list_tables(catalog, error)) return OE_INVALID;
    struct catalog_table wanted = {.schema = schema, .name = name}, *key = &wanted;
    struct catalog_table **found = (struct catalog_table **)bsearch(
        (const void *)&key, (const void *)catalog->by_name, (size_t)catalog->listed_n,
        sizeof(struct catalog_table *), compare_names);
    if (found) *out = *found;
    return 0;
}

int catalog_table_by_name(struct sql_catalog *catalog, const char *schema, const char *name,
                          struct catalog_table **out, struct sql_error *error) {
    const char *const *schemas = schema ? &schema : catalog->path.at;
    int n = schema ? 1 : catalog->path.n;

    *out = NULL;
    for (int i = 0; i < n && !*out; i++)
        if (find_in_schema(catalog, schemas[i], name, out, error)) return OE_INVALID;
    return 0;
}

int catalog_table_is_visible(struct sql_catalog *catalog, const struct catalog_table *table, bool *is_visible,
                             struct sql_error *error) {
    struct catalog_table *first;
    if (catalog_table_by_name(catalog, NULL, table->name, &first, error)) return OE_INVALID;
    *is_visible = first == table;
    return 0;
}

int catalog_table_open(struct sql_catalog *catalog, struct catalog_table *table,
                       const struct sql_relation **out, struct sql_error *error) {
    if (table->view) return catalog_view_open(catalog, table, out, error);
    if (!table->definition) {
        if (!sql_snapshot_find(catalog->snapshot, table->schema, table->name, out, error)) return 0;
        *out = NULL;
        return strcmp(error->state, "42501") != 0 ? OE_INVALID : 0;
    }

    mutex_lock(&catalog->lock);
    if (!table->relation) table->relation = catalog_relation_create(catalog, table->definition);
    *out = table->relation;
    mutex_unlock(&catalog->lock);
    return *out ? 0 : sql_fail_memory(error);
}

/* ---- for the compiler ---- */

/* A topic's name often has capitals or dots, which mean something else in SQL unless it is quoted. */
static int explain_missing(struct sql_catalog *catalog, const char *schema, const char *name,
                           const char *written, struct sql_error *error) {
    struct sql_error ignored;
    const struct sql_objects *objects;
    if (list_tables(catalog, &ignored) || sql_snapshot_objects(catalog->snapshot, &objects, &ignored))
        return OE_INVALID;
    if (objects->is_denied) sql_add_hint(error, VIEW_HINT);

    for (const struct catalog_table *t = catalog->listed; t < catalog->listed + catalog->listed_n; t++)
        if (catalog_table_takes_rows(t) && !strcasecmp(t->name, written) &&
            strpbrk(t->name, ".ABCDEFGHIJKLMNOPQRSTUVWXYZ"))
            return sql_add_hint(error, "Perhaps you meant the topic \"%s\", with the quotes.", t->name);

    struct suggestion nearest = suggest_for_name(name);
    for (const struct catalog_table *t = catalog->listed; t < catalog->listed + catalog->listed_n; t++)
        if (!strcmp(t->schema, schema ?: "public")) suggest_try(&nearest, t->name);
    if (nearest.best) sql_add_hint(error, "Perhaps you meant \"%s\".", nearest.best);
    return OE_INVALID;
}

/* It asks for the one topic, and not for the list of all. *out NULL: the schema has no such relation. */
static int open_in_schema(struct sql_catalog *catalog, const char *schema, const char *name,
                          bool prefers_view, const struct sql_relation **out, struct sql_error *error) {
    if (is_system_schema(schema)) {
        struct catalog_table *table;
        if (find_in_schema(catalog, schema, name, &table, error)) return OE_INVALID;
        return table ? catalog_table_open(catalog, table, out, error) : 0;
    }

    /* Brokers deny a name whether or not a topic has it, so a denied name may be a view's. */
    int err = sql_snapshot_find(catalog->snapshot, schema, name, out, error);
    if (err && strcmp(error->state, "42501") != 0) return err;
    if (strcmp(schema, "public") != 0 && !sql_is_user_schema_name(schema)) return err;

    const struct sql_objects *objects;
    if (sql_snapshot_objects(catalog->snapshot, &objects, error)) return OE_INVALID;
    const struct sql_object *view = sql_objects_view(objects, schema, name);

    /* If either won, its creator could change the results of those who read the other. */
    if (view && *out && !prefers_view) {
        sql_fail(error, "42P09", "both a topic and a view have the name \"%s\"", name);
        return sql_add_hint(error, "Use ALTER VIEW ... RENAME TO or DROP VIEW, or delete the topic.");
    }
    if (view) return catalog_view_use(catalog, view, out, error);

    if (err && objects->is_denied && !*error->hint) sql_add_hint(error, VIEW_HINT);
    return err;
}

int sql_catalog_find(struct sql_catalog *catalog, const char *schema, const char *name, bool prefers_view,
                     const struct sql_relation **out, struct sql_error *error) {
    const char *const *schemas = schema ? &schema : catalog->path.at;
    int n = schema ? 1 : catalog->path.n;

    *out = NULL;
    for (int i = 0; i < n && !*out; i++)
        if (open_in_schema(catalog, schemas[i], name, prefers_view, out, error)) return OE_INVALID;
    if (*out) return 0;

    char written[WRITTEN_MAX];
    snprintf(written, sizeof written, "%s%s%s", schema ? schema : "", schema ? "." : "", name);
    sql_fail(error, "42P01", "relation \"%s\" does not exist", written);
    return explain_missing(catalog, schema, name, written, error);
}

static int find_relation(const struct sql_context *context, const char *schema, const char *name,
                         const struct sql_relation **out, struct sql_error *error) {
    return sql_catalog_find(context->catalog, schema, name, false, out, error);
}

/* ---- opening ---- */

static bool is_in_path(struct sql_catalog *catalog, const char *schema) {
    vec_each (listed, &catalog->path) {
        if (!strcmp(*listed, schema)) return true;
    }
    return false;
}

static void read_search_path(struct sql_catalog *catalog) {
    for (const char *const *name = catalog->context->search_path; name && *name; name++)
        if (!is_in_path(catalog, *name)) vec_push(&catalog->path, *name);

    catalog->names_pg_catalog = is_in_path(catalog, "pg_catalog");
    if (!catalog->names_pg_catalog) vec_insert(&catalog->path, 0, "pg_catalog");
}

static struct sql_function_list join_functions(void) {
    static const struct sql_function_list *const lists[] = {
        &catalog_session_functions,   &catalog_object_functions,    &catalog_name_functions,
        &catalog_privilege_functions, &catalog_procedure_functions, &catalog_information_functions,
        &catalog_keyword_functions,   &catalog_activity_functions,  NULL};

    int n = 0;
    for (int i = 0; lists[i]; i++) n += lists[i]->n;
    struct sql_function *rows = xmalloc((size_t)n * sizeof *rows);

    n = 0;
    for (int i = 0; lists[i]; n += lists[i++]->n)
        memcpy(rows + n, lists[i]->rows, (size_t)lists[i]->n * sizeof *rows);
    return (struct sql_function_list){rows, n};
}

struct sql_catalog *sql_catalog_open(struct sql_tables *tables, struct sql_context *context,
                                     struct sql_environment *environment) {
    struct sql_catalog *catalog = xcalloc(1, sizeof *catalog);
    catalog->context = context;
    catalog->snapshot = sql_snapshot_take(tables);
    catalog->functions = join_functions();
    mutex_init(&catalog->lock);
    arena_init(&catalog->arena, CATALOG_ARENA_MAX);
    read_search_path(catalog);

    catalog->system = xcalloc((size_t)catalog_definitions_n, sizeof *catalog->system);
    for (int i = 0; i < catalog_definitions_n; i++) {
        const struct catalog_definition *definition = &catalog_definitions[i];
        catalog->system[i] =
            (struct catalog_table){definition->oid, definition->schema, definition->name, definition};
    }

    context->catalog = catalog;
    context->names = &catalog_object_names;
    *environment = catalog->environment =
        (struct sql_environment){context, find_relation, &catalog->functions};
    return catalog;
}

void sql_catalog_show_sessions(struct sql_catalog *catalog, struct sql_sessions *sessions) {
    catalog->sessions = sessions;
}

struct sql_snapshot *sql_catalog_snapshot(const struct sql_catalog *catalog) {
    return catalog->snapshot;
}

void sql_catalog_allow_views(struct sql_catalog *catalog) { catalog->allows_views = true; }

void sql_catalog_close(struct sql_catalog *catalog) {
    if (!catalog) return;

    sql_snapshot_release(catalog->snapshot);
    arena_free(&catalog->arena);
    mutex_destroy(&catalog->lock);
    free((void *)catalog->functions.rows);
    vec_free(&catalog->path);
    free(catalog->system);
    free(catalog);
}
