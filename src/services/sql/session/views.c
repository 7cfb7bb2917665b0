/* CREATE VIEW, renaming a view, and CREATE SCHEMA. A view is stored as the text of its query, with the schema
 * and the columns that each of its relations had. So neither a reader's search path nor a new field
 * changes what it means. */
#include "services/sql/compiler/view.h"
#include "services/sql/session/ddl.h"

/* ---- names ---- */

static int check_length(const struct sql_ddl *ddl, const char *name) {
    if (strlen(name) < SQL_NAME_SIZE) return 0;
    return sql_fail(ddl->error, "42622", "the name \"%s\" is longer than %d bytes", name, SQL_NAME_SIZE - 1);
}

/* May the user give this name to a view? */
static int check_new_name(const struct sql_ddl *ddl, const char *schema, const char *name) {
    const struct sql_relation *topic = NULL;
    if (check_length(ddl, name)) return OE_INVALID;

    if (strcmp(schema, "public") != 0) {
        const struct sql_object *home = sql_objects_schema(ddl->objects, schema);
        if (home && sql_ddl_check_owner(ddl, home)) return OE_INVALID;
    } else if (sql_ddl_find_topic(ddl, name, &topic)) {
        if (strcmp(ddl->error->state, "42501") != 0) return OE_INVALID;
        return sql_add_hint(ddl->error,
                            "Views in public share their names with topics, so you need Describe on a "
                            "topic of this name. Or use CREATE SCHEMA, and create the view there.");
    }

    if (!topic && !sql_objects_view(ddl->objects, schema, name)) return 0;
    return sql_fail(ddl->error, "42P07", "relation \"%s\" already exists", name);
}

/* ---- CREATE VIEW ---- */

static int check_options(const struct sql_ddl *ddl) {
    const struct jvalue *options = jvalue_get(ddl->node, "options");
    if (!node_text_is(ddl->node, "withCheckOption", "NO_CHECK_OPTION"))
        return sql_fail(ddl->error, "0A000",
                        "WITH CHECK OPTION is not supported, because views are read-only");

    for (uint32_t i = 0; i < jvalue_count(options); i++) {
        const struct jvalue *option = jvalue_get(jvalue_item(options, i), "DefElem");
        bool is_invoker = node_text_is(option, "defname", "security_invoker");
        if (is_invoker && sql_tree_option_flag(option, &is_invoker, ddl->error)) return OE_INVALID;
        if (is_invoker) continue;

        sql_fail(ddl->error, "0A000", "the only supported option of a view is security_invoker = true");
        return sql_add_detail(ddl->error,
                              "A view always runs with its reader's rights, so it cannot hide rows.");
    }
    return 0;
}

/* The tree does not say where the query begins. It follows the first AS that is not part of a name. */
static int cut_query(const struct sql_ddl *ddl, struct sql_object *view) {
    struct sql_portal *portal = ddl->portal;
    const char *start = portal->script->text + portal->statement.location;
    const char *text =
        arena_strndup(&portal->arena, start, (size_t)portal->statement.length ?: strlen(start));
    if (!text) return sql_fail_memory(ddl->error);

    struct kstr *tokens;
    int n, as = 1;
    if (sql_tokenize(text, &portal->arena, &tokens, &n, ddl->error)) return OE_INVALID;
    for (; as < n && (!sql_token_is_word(tokens[as], "as") || kstr_is(tokens[as - 1], ".")); as++) {
        if (!sql_token_is_word(tokens[as - 1], "recursive") || !sql_token_is_word(tokens[as], "view"))
            continue;

        sql_fail(ddl->error, "0A000", "CREATE RECURSIVE VIEW is not supported");
        return sql_add_hint(ddl->error, "Write CREATE VIEW ... AS WITH RECURSIVE ...");
    }

    ASSERT(as + 1 < n); /* the statement has been parsed */
    view->text = tokens[as + 1].s;
    return 0;
}

static int compile_query(struct sql_ddl *ddl) {
    struct sql_portal *portal = ddl->portal;
    const struct jvalue *select = jvalue_get(jvalue_get(ddl->node, "query"), "SelectStmt");
    portal->parameters = (struct sql_parameters){0};
    for (int searches = 0; sql_select_compile(portal->select, select, NULL, 0, ddl->error);)
        if (!sql_select_search_fields(portal, &searches, ddl->error) ||
            sql_ddl_begin(ddl, portal, ddl->error))
            return OE_INVALID;

    const struct sql_plan *plan = &portal->select->plan;
    for (int i = 0; i < plan->calls_n; i++) {
        if (!sql_function_acts_on_sessions(plan->calls[i].function)) continue;

        sql_fail(ddl->error, "42501", "a view cannot call %s", plan->calls[i].function->name);
        return sql_add_detail(ddl->error, "It would do so with the rights of whoever reads the view.");
    }
    return 0;
}

static int take_columns(const struct sql_ddl *ddl, struct sql_object *view) {
    const struct sql_plan *plan = &ddl->portal->select->plan;
    const struct jvalue *aliases = jvalue_get(ddl->node, "aliases");
    size_t n = (size_t)plan->columns_n;
    if (jvalue_count(aliases) > n)
        return sql_fail(ddl->error, "42601", "CREATE VIEW specifies more column names than columns");
    if (n > SQL_OBJECT_COLUMNS_MAX)
        return sql_fail(ddl->error, "54011", "tables can have at most %d columns", SQL_OBJECT_COLUMNS_MAX);

    struct sql_column *columns = arena_calloc(&ddl->portal->arena, n + 1, sizeof *columns);
    const char **names = (const char **)arena_calloc(&ddl->portal->arena, n + 1, sizeof *names);
    if (!columns || !names) return sql_fail_memory(ddl->error);
    for (size_t i = 0; i < n; i++) {
        names[i] = plan->columns[i].name;
        columns[i] =
            (struct sql_column){sql_tree_string(jvalue_item(aliases, i)) ?: names[i], plan->columns[i].type};
    }

    view->columns = columns;
    view->query_names = names;
    view->columns_n = plan->columns_n;
    return sql_ddl_check_distinct(ddl, columns, plan->columns_n);
}

static void add_topic(const char **topics, int *n, const char *name) {
    for (int i = 0; i < *n; i++)
        if (!strcmp(topics[i], name)) return;
    topics[(*n)++] = name;
}

static int add_reference(const struct sql_ddl *ddl, const struct sql_plan_name *name,
                         struct sql_reference *reads, int *n) {
    const struct sql_relation *relation = name->relation;
    for (int i = 0; i < *n; i++) {
        if (strcmp(reads[i].schema, relation->schema) != 0 || strcmp(reads[i].name, relation->name) != 0)
            continue;

        reads[i].is_unqualified |= name->is_unqualified;
        return 0;
    }

    const char **columns =
        (const char **)arena_calloc(&ddl->portal->arena, (size_t)relation->columns_n + 1, sizeof *columns);
    if (!columns) return sql_fail_memory(ddl->error);
    for (int i = 0; i < relation->columns_n; i++) columns[i] = relation->columns[i].name;

    reads[(*n)++] = (struct sql_reference){relation->schema, relation->name, name->is_unqualified, columns,
                                           relation->columns_n};
    return 0;
}

static int take_references(const struct sql_ddl *ddl, struct sql_object *view) {
    const struct sql_plan *plan = &ddl->portal->select->plan;
    size_t n = (size_t)plan->names_n;
    struct sql_reference *reads = arena_calloc(&ddl->portal->arena, n + 1, sizeof *reads);
    const char **topics = (const char **)arena_calloc(&ddl->portal->arena, n + 1, sizeof *topics);
    if (!reads || !topics) return sql_fail_memory(ddl->error);

    for (size_t i = 0; i < n; i++) {
        const struct sql_relation *relation = plan->names[i].relation;
        if (!strcmp(relation->schema, view->schema) && !strcmp(relation->name, view->name))
            return sql_fail(ddl->error, "42P17", "view \"%s\" would read itself", view->name);

        bool is_topic = !strcmp(relation->schema, "public") || !strcmp(relation->schema, "latest");
        if (is_topic && !sql_relation_is_view(relation)) add_topic(topics, &view->topics_n, relation->name);
        if (!plan->names[i].is_in_view && add_reference(ddl, &plan->names[i], reads, &view->reads_n))
            return OE_INVALID;
    }
    view->reads = reads;
    view->topics = topics;
    return 0;
}

/* Other views may use its columns. Unlike in PostgreSQL, their types may change, as guessed types do
 * anyway. */
static int check_replacement(const struct sql_ddl *ddl, const struct sql_object *old,
                             const struct sql_object *view) {
    if (sql_ddl_check_owner(ddl, old)) return OE_INVALID;
    if (view->columns_n < old->columns_n)
        return sql_fail(ddl->error, "42P16", "cannot drop columns from view");

    for (int i = 0; i < old->columns_n; i++) {
        if (!strcmp(old->columns[i].name, view->columns[i].name)) continue;

        sql_fail(ddl->error, "42P16", "cannot change name of view column \"%s\" to \"%s\"",
                 old->columns[i].name, view->columns[i].name);
        return sql_add_hint(ddl->error, "Drop the view, and create it again.");
    }
    return 0;
}

static int run_create_view(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *relation = jvalue_get(portal->statement.node, "view");
    struct sql_object view = {SQL_OBJECT_VIEW, .name = node_text(relation, "relname")};
    struct sql_ddl ddl;
    if (sql_ddl_begin(&ddl, portal, error) || check_options(&ddl) || cut_query(&ddl, &view) ||
        compile_query(&ddl) || sql_ddl_choose_schema(&ddl, relation, &view.schema) ||
        take_columns(&ddl, &view))
        return OE_INVALID;

    const struct sql_object *old = sql_objects_view(ddl.objects, view.schema, view.name);
    int err = old && node_flag(ddl.node, "replace") ? check_replacement(&ddl, old, &view)
                                                    : check_new_name(&ddl, view.schema, view.name);
    if (err || take_references(&ddl, &view)) return OE_INVALID;
    return sql_ddl_put(&ddl, view);
}

/* ---- RENAME ---- */

static int refuse_rename(struct sql_error *error) {
    sql_fail(error, "0A000", "only views can be renamed");
    return sql_add_hint(error, "Topics and their fields keep their names. CREATE VIEW can give them others.");
}

/* As in PostgreSQL, ALTER TABLE renames a view too. */
static int run_rename(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node;
    if (node_text_is(node, "renameType", "OBJECT_VIEW"))
        portal->tag = "ALTER VIEW";
    else if (!node_text_is(node, "renameType", "OBJECT_TABLE"))
        return refuse_rename(error);

    struct sql_ddl ddl;
    const struct sql_relation *relation;
    if (sql_ddl_begin(&ddl, portal, error) || sql_ddl_find(&ddl, jvalue_get(node, "relation"), &relation))
        return OE_INVALID;
    if (!relation) return 0;
    if (!sql_relation_is_view(relation)) return refuse_rename(error);

    const struct sql_object *old = ((const struct sql_view *)relation)->stored;
    struct sql_object renamed = *old;
    renamed.name = node_text(node, "newname");
    if (sql_ddl_check_owner(&ddl, old) || check_new_name(&ddl, old->schema, renamed.name)) return OE_INVALID;
    return sql_ddl_remove(&ddl, old) ?: sql_ddl_put(&ddl, renamed);
}

/* ---- CREATE SCHEMA ---- */

static int run_create_schema(struct sql_portal *portal, struct sql_error *error) {
    const struct jvalue *node = portal->statement.node;
    const char *name = node_text(node, "schemaname");
    if (jvalue_get(node, "authrole") || jvalue_get(node, "schemaElts")) {
        sql_fail(error, "0A000",
                 "CREATE SCHEMA with AUTHORIZATION or with further statements is not supported");
        return sql_add_hint(error, "A schema belongs to its creator. Create its views afterwards.");
    }

    struct sql_ddl ddl;
    bool exists;
    if (sql_ddl_begin(&ddl, portal, error) || check_length(&ddl, name) ||
        sql_catalog_has_schema(ddl.catalog, name, &exists, error))
        return OE_INVALID;
    if (exists && node_flag(node, "if_not_exists")) {
        sql_ddl_notify(&ddl, "schema \"%s\" already exists, skipping", name);
        return 0;
    }
    if (exists) return sql_fail(error, "42P06", "schema \"%s\" already exists", name);

    if (sql_is_user_schema_name(name))
        return sql_ddl_put(&ddl, (struct sql_object){SQL_OBJECT_SCHEMA, name, name});
    sql_fail(error, "42939", "unacceptable schema name \"%s\"", name);
    return sql_add_detail(error, "The name must not begin with \"pg_\", contain a dot, or be \"$user\".");
}

const struct sql_statement_kind sql_create_view_kind = {"CREATE VIEW", .run = run_create_view};
const struct sql_statement_kind sql_rename_kind = {"ALTER TABLE", .run = run_rename};
const struct sql_statement_kind sql_create_schema_kind = {"CREATE SCHEMA", .run = run_create_schema};
