#include "services/sql/session/ddl.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "client/admin/access/enforcement.h"
#include "client/admin/access/hidden.h"
#include "client/state/catalog_rights.h"
#include "client/text/words.h"
#include "services/sql/continuous/rights.h"

static void warn_of_lenient_brokers(const struct sql_ddl *ddl) {
    struct sql_session *session = ddl->portal->session;
    if (session->has_checked_brokers) return;
    session->has_checked_brokers = true;

    struct sql_error warning;
    struct pooled_client *pooled = pooled_client_take(&ddl->cluster->pool);
    const char *exposure = enforcement_check_catalog(&pooled->admin);
    if (exposure) {
        sql_fail(&warning, "01000", "%s", exposure);
        sql_add_hint(&warning, "Allow Write on " SQL_CATALOG_TOPIC " only to users whom all readers trust.");
        sql_session_notify(session, "WARNING", &warning);
    }
    pooled_client_return(pooled);
}

int sql_ddl_begin(struct sql_ddl *ddl, struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    *ddl = (struct sql_ddl){portal, portal->statement.node, .cluster = sql_tables_cluster(session->tables),
                            .error = error};
    sql_select_close(portal->select);
    portal->select = NULL;
    if (sql_transaction_check_writable(session, portal->tag, error) || sql_select_open(portal, error))
        return OE_INVALID;

    ddl->catalog = portal->select->context.catalog;
    if (sql_access_ask(ddl->cluster, SQL_CATALOG_TOPIC, &ddl->access, error) ||
        sql_snapshot_objects(sql_catalog_snapshot(ddl->catalog), &ddl->objects, error))
        return OE_INVALID;
    if (!*ddl->access.principal)
        snprintf(ddl->access.principal, sizeof ddl->access.principal, "%s", session->options.user);
    if (!ddl->objects->is_denied && sql_access_allows(&ddl->access, ACL_WRITE)) {
        warn_of_lenient_brokers(ddl);
        return 0;
    }

    struct pooled_client *pooled = pooled_client_take(&ddl->cluster->pool);
    hidden_log_denial(&pooled->admin, SQL_CATALOG_TOPIC);
    pooled_client_return(pooled);

    sql_fail(error, "42501", "permission denied for %s", portal->tag);
    return sql_add_hint(error, "It needs Read, Write and Create on the topic " SQL_CATALOG_TOPIC
                               ", by an ACL that names this topic. A rule for * is not enough.");
}

void sql_ddl_notify(const struct sql_ddl *ddl, const char *format, ...) {
    struct sql_error notice;
    char text[2 * sizeof notice.message]; /* longer, so that sql_fail cuts it between characters */
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    sql_fail(&notice, "00000", "%s", text);
    sql_session_notify(ddl->portal->session, "NOTICE", &notice);
}

/* ---- names ---- */

static int check_database(const struct sql_ddl *ddl, const struct jvalue *relation) {
    const char *database = node_text(relation, "catalogname");
    if (!database || !strcmp(database, ddl->portal->select->context.database)) return 0;
    return sql_fail(ddl->error, "0A000", "cross-database references are not implemented: \"%s.%s.%s\"",
                    database, node_text(relation, "schemaname"), node_text(relation, "relname"));
}

int sql_ddl_choose_schema(const struct sql_ddl *ddl, const struct jvalue *relation, const char **schema) {
    struct sql_error *error = ddl->error;
    *schema = node_text(relation, "schemaname");
    if (check_database(ddl, relation)) return OE_INVALID;
    if (!node_text_is(relation, "relpersistence", "p")) {
        sql_fail(error, "0A000", "temporary and unlogged relations are not supported");
        return sql_add_hint(error, "Name a query with WITH, or create an ordinary view.");
    }

    bool exists;
    if (!*schema && sql_catalog_current_schema(ddl->catalog, schema, error)) return OE_INVALID;
    if (!*schema) return sql_fail(error, "3F000", "no schema has been selected to create in");
    if (sql_catalog_has_schema(ddl->catalog, *schema, &exists, error)) return OE_INVALID;
    if (!exists) return sql_fail(error, "3F000", "schema \"%s\" does not exist", *schema);

    if (!strcmp(*schema, "public") || sql_is_user_schema_name(*schema)) return 0;
    return sql_fail(error, "42501", "permission denied for schema %s", *schema);
}

int sql_ddl_find(const struct sql_ddl *ddl, const struct jvalue *relation, const struct sql_relation **out) {
    const char *name = node_text(relation, "relname");
    bool wants_view = node_text_is(ddl->node, "removeType", "OBJECT_VIEW") ||
                      node_text_is(ddl->node, "renameType", "OBJECT_VIEW");
    *out = NULL;
    if (check_database(ddl, relation)) return OE_INVALID;
    if (!sql_catalog_find(ddl->catalog, node_text(relation, "schemaname"), name, wants_view, out, ddl->error))
        return 0;

    if (strcmp(ddl->error->state, "42P01") != 0 || !node_flag(ddl->node, "missing_ok")) return OE_INVALID;
    sql_ddl_notify(ddl, "%s \"%s\" does not exist, skipping", wants_view ? "view" : "table", name);
    return 0;
}

int sql_ddl_find_topic(const struct sql_ddl *ddl, const char *name, const struct sql_relation **out) {
    return sql_snapshot_find(sql_catalog_snapshot(ddl->catalog), "public", name, out, ddl->error);
}

int sql_ddl_check_distinct(const struct sql_ddl *ddl, const struct sql_column *columns, int n) {
    for (int i = 0; i < n; i++)
        for (int k = 0; k < i; k++)
            if (!strcmp(columns[i].name, columns[k].name))
                return sql_fail(ddl->error, "42701", "column \"%s\" specified more than once",
                                columns[i].name);
    return 0;
}

/* ---- changes ---- */

static int fail_without_grant(const struct sql_ddl *ddl, const struct sql_object *object,
                              const char *resource) {
    struct arena *arena = &ddl->portal->arena;
    bool is_table = object->kind == SQL_OBJECT_TABLE;
    if (is_table) resource = object->name;
    if (strcmp(object->schema, "public") != 0)
        resource = arena_printf(arena, CATALOG_ROOT_RESOURCE "%s.*", object->schema);
    if (!resource) return sql_fail_memory(ddl->error);

    sql_fail(ddl->error, "42501", "permission denied for %s %s", sql_object_kind_name(object->kind),
             object->name);
    return sql_add_hint(ddl->error, "An administrator can run: ottla acl add %s %s topic %s",
                        format_shell_word(arena, kstr_of(ddl->access.principal)),
                        is_table ? "alter-configs" : "write", format_shell_word(arena, kstr_of(resource)));
}

int sql_ddl_check_grant(const struct sql_ddl *ddl, const struct sql_object *object) {
    if (!ddl->access.has_acls) return 0;

    char key[SQL_OBJECT_KEY_SIZE];
    sql_object_key(object, key);
    struct catalog_right right = catalog_right_of(kstr_of(key));
    bool is_table = object->kind == SQL_OBJECT_TABLE;

    struct sql_access access;
    if (sql_access_ask(ddl->cluster, is_table ? object->name : right.resource, &access, ddl->error))
        return OE_INVALID;
    if (sql_access_allows(&access, is_table ? ACL_ALTER_CONFIGS : ACL_WRITE)) return 0;
    return fail_without_grant(ddl, object, right.resource);
}

int sql_ddl_check_owner(const struct sql_ddl *ddl, const struct sql_object *object) {
    bool is_allowed = !strcmp(object->owner, ddl->access.principal);
    if (!is_allowed && sql_cluster_may_alter(ddl->cluster, &is_allowed, ddl->error)) return OE_INVALID;
    if (is_allowed) return 0;

    sql_fail(ddl->error, "42501", "must be owner of %s %s", sql_object_kind_name(object->kind), object->name);
    return sql_add_detail(ddl->error, "It belongs to \"%s\".", object->owner);
}

/* Tools drop their views and create them again. So a new object inherits the origin of its schema's others,
 * and a fail-back still recognizes it. NULL: no memory. */
static const char *choose_origin(const struct sql_ddl *ddl, const char *schema) {
    sql_objects_each(other, ddl->objects) {
        if (!strcmp(other->schema, schema)) return other->origin;
    }
    return arena_printf(&ddl->portal->arena, "%016" PRIx64, clock_entropy());
}

int sql_ddl_put(const struct sql_ddl *ddl, struct sql_object object) {
    if (sql_ddl_check_grant(ddl, &object)) return OE_INVALID;

    char key[SQL_OBJECT_KEY_SIZE];
    sql_object_key(&object, key);
    const struct sql_object *old = sql_objects_get(ddl->objects, key);

    if (!object.owner) object.owner = old ? old->owner : ddl->access.principal;
    object.origin = old ? old->origin : choose_origin(ddl, object.schema);
    if (!object.origin) return sql_fail_memory(ddl->error);
    object.changed_ms = clock_wall_ms();
    if (old && object.changed_ms <= old->changed_ms) object.changed_ms = old->changed_ms + 1;

    return sql_object_store_put(sql_tables_object_store(ddl->portal->session->tables), old, &object,
                                ddl->error);
}

int sql_ddl_remove(const struct sql_ddl *ddl, const struct sql_object *object) {
    if (sql_ddl_check_grant(ddl, object)) return OE_INVALID;
    return sql_object_store_put(sql_tables_object_store(ddl->portal->session->tables), object, NULL,
                                ddl->error);
}
