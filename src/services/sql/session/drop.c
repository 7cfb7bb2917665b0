/* DROP of views, schemas and declared columns.
 *
 * DROP TABLE is refused. Tools send it as a matter of course, so it must not delete a topic. Nor may it
 * succeed and keep the records, since the tool would then add its rows to the old ones. PostgreSQL's
 * statement for forgetting a table while its data stays is DROP FOREIGN TABLE. */
#include "services/sql/compiler/view.h"
#include "services/sql/session/ddl.h"

struct drop {
    struct sql_ddl ddl;
    VEC(const struct sql_object *) objects; /* the schemas and views that go */
};

static bool is_listed(struct drop *drop, const struct sql_object *object) {
    vec_each (listed, &drop->objects) {
        if (*listed == object) return true;
    }
    return false;
}

static int add_own_object(struct drop *drop, const struct sql_object *object) {
    if (!is_listed(drop, object)) vec_push(&drop->objects, object);
    return sql_ddl_check_owner(&drop->ddl, object);
}

/* name: a List of up to three parts. */
static int find_relation(const struct sql_ddl *ddl, const struct jvalue *name,
                         const struct sql_relation **out) {
    static const char *const members[] = {"relname", "schemaname", "catalogname"};
    const struct jvalue *parts = node_items(name), *range = NULL;
    size_t n = jvalue_count(parts);
    *out = NULL;
    if (n > sizeof members / sizeof *members)
        return sql_fail(ddl->error, "42601", "improper relation name (too many dotted names)");

    for (size_t i = 0; i < n; i++) {
        const char *part = sql_tree_string(jvalue_item(parts, n - 1 - i));
        range = jvalue_with(range, members[i], jvalue_string(part), &ddl->portal->arena);
        if (!range) return sql_fail_memory(ddl->error);
    }
    return sql_ddl_find(ddl, range, out);
}

/* ---- one name ---- */

static int drop_schema(struct drop *drop, const struct jvalue *node) {
    const struct sql_ddl *ddl = &drop->ddl;
    const char *name = sql_tree_string(node);
    const struct sql_object *schema = sql_objects_schema(ddl->objects, name);
    if (schema) return add_own_object(drop, schema);

    bool is_built_in;
    if (sql_catalog_has_schema(ddl->catalog, name, &is_built_in, ddl->error)) return OE_INVALID;
    if (is_built_in)
        return sql_fail(ddl->error, "2BP01",
                        "cannot drop schema %s because it is required by the database system", name);
    if (!node_flag(ddl->node, "missing_ok"))
        return sql_fail(ddl->error, "3F000", "schema \"%s\" does not exist", name);

    sql_ddl_notify(ddl, "schema \"%s\" does not exist, skipping", name);
    return 0;
}

static int drop_view(struct drop *drop, const struct jvalue *name) {
    const struct sql_relation *relation;
    if (find_relation(&drop->ddl, name, &relation)) return OE_INVALID;
    if (!relation) return 0;

    if (!sql_relation_is_view(relation))
        return sql_fail(drop->ddl.error, "42809", "\"%s\" is not a view", relation->name);
    return add_own_object(drop, ((const struct sql_view *)relation)->stored);
}

static int drop_table(struct drop *drop, const struct jvalue *name) {
    const struct sql_ddl *ddl = &drop->ddl;
    const struct sql_relation *relation;
    if (find_relation(ddl, name, &relation)) return OE_INVALID;
    if (!relation) return 0;

    if (sql_relation_is_view(relation)) {
        sql_fail(ddl->error, "42809", "\"%s\" is not a table", relation->name);
        return sql_add_hint(ddl->error, "Use DROP VIEW to remove a view.");
    }
    if (node_text_is(ddl->node, "removeType", "OBJECT_FOREIGN_TABLE"))
        return sql_ddl_undeclare(ddl, relation);

    sql_fail(ddl->error, "0A000",
             "DROP TABLE is not supported, because it would delete the records of a topic");
    return sql_add_hint(ddl->error,
                        "To remove only the declared columns, use DROP FOREIGN TABLE. To delete the "
                        "topic, run `ottla topic delete NAME`.");
}

/* ---- the statement ---- */

/* A view that the user may not change stays, so that it cannot keep anybody from dropping their own. */
static int cascade_to(struct drop *drop, const struct sql_object *view, const struct sql_object *needed) {
    const struct sql_ddl *ddl = &drop->ddl;
    if (!sql_ddl_check_grant(ddl, view)) {
        sql_ddl_notify(ddl, "drop cascades to view %s.%s", view->schema, view->name);
        vec_push(&drop->objects, view);
        return 0;
    }
    if (needed->kind == SQL_OBJECT_SCHEMA || strcmp(ddl->error->state, "42501") != 0) return OE_INVALID;

    sql_ddl_notify(ddl, "view %s.%s stays because you may not drop it, and fails while view %s is missing",
                   view->schema, view->name, needed->name);
    sql_object_store_orphan(sql_tables_object_store(ddl->portal->session->tables), view);
    return 0;
}

static int add_dependents(struct drop *drop, const struct sql_object *needed) {
    const struct sql_ddl *ddl = &drop->ddl;
    const char *kind = sql_object_kind_name(needed->kind);
    sql_objects_each(view, ddl->objects) {
        if (!sql_object_depends_on(view, needed) || is_listed(drop, view)) continue;

        if (!node_text_is(ddl->node, "behavior", "DROP_CASCADE")) {
            sql_fail(ddl->error, "2BP01", "cannot drop %s %s because other objects depend on it", kind,
                     needed->name);
            sql_add_detail(ddl->error, "view %s.%s depends on %s %s", view->schema, view->name, kind,
                           needed->name);
            return sql_add_hint(ddl->error, "Use DROP ... CASCADE to drop the dependent objects too.");
        }
        if (cascade_to(drop, view, needed)) return OE_INVALID;
    }
    return 0;
}

static const struct variant {
    const char *type, *tag;
    int (*drop)(struct drop *drop, const struct jvalue *name);
} variants[] = {
    {"OBJECT_SCHEMA", "DROP SCHEMA", drop_schema},
    {"OBJECT_VIEW", "DROP VIEW", drop_view},
    {"OBJECT_TABLE", "DROP TABLE", drop_table},
    {"OBJECT_FOREIGN_TABLE", "DROP FOREIGN TABLE", drop_table},
    {0},
};

static int run_drop(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node, *names = jvalue_get(node, "objects");
    const struct variant *variant = variants;
    while (variant->type && !node_text_is(node, "removeType", variant->type)) variant++;
    if (!variant->type) {
        sql_fail(error, "0A000", "DROP of this kind of object is not supported");
        return sql_add_hint(error, "You can drop a VIEW, a SCHEMA, a FOREIGN TABLE and a CONTINUOUS QUERY.");
    }

    struct drop drop = {0};
    portal->tag = variant->tag;
    int err = sql_ddl_begin(&drop.ddl, portal, error);
    for (uint32_t i = 0; !err && i < jvalue_count(names); i++)
        err = variant->drop(&drop, jvalue_item(names, i));

    /* The list grows while it is walked. */
    for (int i = 0; !err && i < drop.objects.n; i++)
        err = add_dependents(&drop, drop.objects.at[i]) ?: sql_ddl_remove(&drop.ddl, drop.objects.at[i]);
    vec_free(&drop.objects);
    return err;
}

const struct sql_statement_kind sql_drop_kind = {"DROP", .run = run_drop};
