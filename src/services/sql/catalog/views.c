/* Users' views as relations: for the compiler, and for the catalog's rows about their columns. */
#include "services/sql/catalog/internal.h"
#include "services/sql/compiler/view.h"
#include "services/sql/functions/text/text.h"

static struct sql_view *make_view(struct sql_catalog *catalog, const struct sql_object *stored) {
    struct sql_view view = {{catalog_object_oid(stored->key), stored->schema, stored->name, stored->columns,
                             stored->columns_n, .source = &sql_view_source},
                            stored};

    mutex_lock(&catalog->lock);
    struct sql_view *copy = arena_memdup(&catalog->arena, &view, sizeof view);
    mutex_unlock(&catalog->lock);
    return copy;
}

int catalog_view_use(struct sql_catalog *catalog, const struct sql_object *stored,
                     const struct sql_relation **out, struct sql_error *error) {
    if (!catalog->allows_views) {
        sql_fail(error, "0A000", "a continuous query or SUBSCRIBE cannot use the view \"%s\"", stored->name);
        sql_add_detail(error, "The view's owner could change what the running query reads with your rights.");
        return sql_add_hint(error, "Put the view's query into a WITH clause. pg_views has its text.");
    }

    struct sql_view *view = make_view(catalog, stored);
    if (!view) return sql_fail_memory(error);
    *out = &view->relation;
    return 0;
}

static int compile_view(struct sql_catalog *catalog, const struct sql_object *stored, struct arena *arena,
                        struct sql_plan *plan, struct sql_error *error) {
    struct strbuf text;
    strbuf_init(&text, CATALOG_ARENA_MAX);
    strbuf_adds(&text, "TABLE ");
    sql_add_identifier(&text, kstr_of(stored->schema));
    strbuf_adds(&text, ".");
    sql_add_identifier(&text, kstr_of(stored->name));

    struct sql_statement *statement;
    int n;
    struct sql_compilation compilation = {.environment = &catalog->environment, .arena = arena};
    int err = sql_parse(strbuf_str(&text), arena, &statement, &n, error);
    if (!err) err = sql_compile(&compilation, statement->node, plan, error);
    strbuf_free(&text);
    return err;
}

/* A guessed type may have changed since the view was created, and tools decode rows by the catalog's types.
 * A view that cannot be compiled keeps its stored types, so that it does not break everybody's catalog. */
static void update_types(struct sql_catalog *catalog, const struct sql_object *stored,
                         struct sql_column *columns) {
    struct arena arena;
    struct sql_plan plan;
    struct sql_error ignored;
    arena_init(&arena, CATALOG_ARENA_MAX);
    if (!compile_view(catalog, stored, &arena, &plan, &ignored) && plan.columns_n == stored->columns_n)
        for (int i = 0; i < plan.columns_n; i++) columns[i].type = plan.columns[i].type;
    arena_free(&arena);
}

int catalog_view_open(struct sql_catalog *catalog, struct catalog_table *table,
                      const struct sql_relation **out, struct sql_error *error) {
    const struct sql_object *stored = table->view;
    struct sql_column *columns = NULL;
    mutex_lock(&catalog->lock);
    *out = table->relation;
    if (!*out) columns = arena_calloc(&catalog->arena, (size_t)stored->columns_n + 1, sizeof *columns);
    mutex_unlock(&catalog->lock);
    if (*out) return 0;

    /* Without the lock, because the compiler looks names up in this catalog. */
    struct sql_view *view = make_view(catalog, stored);
    if (!view || !columns) return sql_fail_memory(error);
    view->relation.columns = memcpy(columns, stored->columns, (size_t)stored->columns_n * sizeof *columns);
    update_types(catalog, stored, columns);

    mutex_lock(&catalog->lock);
    *out = table->relation = &view->relation;
    mutex_unlock(&catalog->lock);
    return 0;
}
