/* CREATE TABLE and ALTER TABLE declare the columns of a topic of plain JSON. A declaration says how records
 * are read and how rows are written. It changes no record, and does not limit what producers send. */
#include "api/create_topics.h"
#include "base/io/clock.h"
#include "client/admin/send.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"
#include "services/sql/session/ddl.h"
#include "services/sql/tables/table.h"

enum { NEW_TOPIC_PAUSE_MS = 20 };
_Static_assert((int)SQL_DECLARED_COLUMNS_MAX == (int)SQL_FIELDS_MAX, "every declaration can be read back");

/* The columns while a statement edits them. */
struct declaration {
    struct sql_ddl ddl;
    const char *topic;
    struct sql_column *columns; /* has room for SQL_OBJECT_COLUMNS_MAX */
    int n;
};

static int begin_declaration(struct declaration *table, struct sql_portal *portal, struct sql_error *error) {
    *table =
        (struct declaration){.topic = node_text(jvalue_get(portal->statement.node, "relation"), "relname")};
    if (sql_ddl_begin(&table->ddl, portal, error)) return OE_INVALID;

    table->columns = arena_calloc(&portal->arena, SQL_OBJECT_COLUMNS_MAX, sizeof *table->columns);
    return table->columns ? 0 : sql_fail_memory(error);
}

/* ---- columns ---- */

static int refuse_constraint(struct sql_error *error) {
    sql_fail(error, "0A000", "a declared column can have only a name and a type");
    sql_add_detail(error,
                   "Producers write to the topic directly, so constraints and defaults would not hold.");
    return sql_add_hint(error, "Leave out NOT NULL, PRIMARY KEY, DEFAULT and the like. The table of the same "
                               "name in the schema latest has one row for each _key.");
}

/* definition: the members of a ColumnDef. */
static int read_type(const struct jvalue *definition, struct sql_type *type, struct sql_error *error) {
    const struct jvalue *constraints = jvalue_get(definition, "constraints");
    if (jvalue_get(definition, "collClause") || jvalue_get(definition, "compression"))
        return refuse_constraint(error);
    for (uint32_t i = 0; i < jvalue_count(constraints); i++)
        if (!node_text_is(jvalue_get(jvalue_item(constraints, i), "Constraint"), "contype", "CONSTR_NULL"))
            return refuse_constraint(error);

    if (sql_resolve_type(jvalue_get(definition, "typeName"), type, error)) return OE_INVALID;
    if (sql_type_can_be_declared(type->oid)) return 0;
    return sql_fail(error, "42P16", "a column cannot have the type %s", sql_type_label(type->oid));
}

/* -1: there is none. */
static int find_column(const struct declaration *table, const char *name) {
    int i = table->n - 1;
    while (i >= 0 && strcmp(table->columns[i].name, name) != 0) i--;
    return i;
}

static int check_field_name(const char *name, struct sql_error *error) {
    static const char *const own[SQL_OWN_COLUMNS] = {"_partition", "_offset", "_timestamp",
                                                     "_key",       "_value",  "_headers"};
    for (int i = 0; i < SQL_OWN_COLUMNS; i++) {
        if (strcmp(own[i], name) != 0) continue;

        sql_fail(error, "42701", "column name \"%s\" conflicts with a system column name", name);
        return sql_add_hint(error, "Every table has this column. Declare only the fields of the values.");
    }
    return 0;
}

static int add_column(struct declaration *table, const struct jvalue *definition) {
    struct sql_error *error = table->ddl.error;
    struct sql_column column = {node_text(definition, "colname")};
    if (!definition) return refuse_constraint(error);
    if (check_field_name(column.name, error) || read_type(definition, &column.type, error)) return OE_INVALID;
    if (table->n >= SQL_FIELDS_MAX)
        return sql_fail(error, "54011", "tables can have at most %d fields", SQL_FIELDS_MAX);

    table->columns[table->n++] = column;
    return 0;
}

/* ---- the topic ---- */

static const struct sql_object *find_declared(const struct sql_ddl *ddl, const struct sql_relation *topic) {
    return sql_objects_table(ddl->objects, topic->name, ((const struct sql_table *)topic)->topic->id);
}

static int check_ordinary_name(const char *name, struct sql_error *error) {
    if (!own_name_find_colliding(kstr_of(name), NULL)) return 0;
    sql_fail(error, "42501", "permission denied for table %s", name);
    return sql_add_detail(error, "It is an internal topic.");
}

/* Declared columns change the results of all readers, as the topic's configuration does. */
static int check_may_declare(const struct sql_ddl *ddl, const struct sql_relation *relation) {
    if (relation->source != &sql_topic_source || ((const struct sql_table *)relation)->is_latest) {
        sql_fail(ddl->error, "42809", "\"%s.%s\" is not a topic", relation->schema, relation->name);
        return sql_add_hint(ddl->error, "Only topics in the schema public have declared columns.");
    }

    struct sql_access access;
    if (check_ordinary_name(relation->name, ddl->error) ||
        sql_access_ask(ddl->cluster, relation->name, &access, ddl->error))
        return OE_INVALID;
    if (sql_access_allows(&access, ACL_ALTER_CONFIGS)) return 0;

    sql_fail(ddl->error, "42501", "must be owner of table %s", relation->name);
    return sql_add_hint(ddl->error, "Declaring the columns of a topic needs the right AlterConfigs on it.");
}

static int check_has_no_schema(const struct sql_relation *topic, struct sql_error *error) {
    if (!((const struct sql_table *)topic)->layout->value.schema && !topic->columns_error) return 0;

    sql_fail(error, "42P16", "the columns of topic \"%s\" come from its schema", topic->name);
    return sql_add_hint(error, "Register a new version of the schema, or create a view with casts.");
}

static int request_topic(struct pooled_client *pooled, const char *name, struct sql_error *error) {
    struct admin *admin = &pooled->admin;
    struct create_topics_request_creatable_topic topic = {
        .name = kstr_of(name), .num_partitions = -1, .replication_factor = -1};
    struct create_topics_request request = {.topics = &topic, .topics_n = 1, .timeout_ms = admin->timeout_ms};
    struct create_topics_response response;
    if (admin_ask(admin, API_CREATE_TOPICS, &request, &response)) return sql_fail_client(pooled, error);
    if (response.topics_n != 1) return sql_fail_topic(error, KERR_UNKNOWN_SERVER_ERROR, name, admin->client);

    int16_t code = response.topics->error_code;
    if (!code) return 0;
    if (code == KERR_TOPIC_ALREADY_EXISTS)
        return sql_fail(error, "42P07", "relation \"%s\" already exists", name);
    return sql_fail(error, code == KERR_INVALID_TOPIC_EXCEPTION ? "42602" : sql_state_of_code(code),
                    "could not create topic \"%s\": %s", name,
                    admin_error_text(admin, code, response.topics->error_message));
}

/* A rollback leaves the topic, because a producer may have written to it by then. */
static int create_topic(const struct sql_ddl *ddl, const char *name, const struct sql_relation **out) {
    if (check_ordinary_name(name, ddl->error) ||
        sql_ddl_check_grant(ddl, &(struct sql_object){SQL_OBJECT_TABLE, "public", name}))
        return OE_INVALID;

    struct pooled_client *pooled = pooled_client_take(&ddl->cluster->pool);
    int err = request_topic(pooled, name, ddl->error);
    pooled_client_return(pooled);
    if (err) return err;
    sql_ddl_notify(ddl, "created topic \"%s\" with the cluster's default partitions and retention%s", name,
                   sql_transaction_is_block(ddl->portal->session) ? "; a rollback does not delete it" : "");

    /* The brokers hear of a topic a moment after the controller. */
    for (int64_t until_ms = clock_mono_ms() + ddl->cluster->options.timeout_ms;;
         clock_sleep_ms(NEW_TOPIC_PAUSE_MS)) {
        if (sql_ddl_find_topic(ddl, name, out)) return OE_INVALID;
        if (*out) return 0;
        if (clock_mono_ms() >= until_ms)
            return sql_fail(ddl->error, "58030", "topic \"%s\" is not ready yet: run the statement again",
                            name);
    }
}

static int store_declaration(const struct declaration *table, const struct sql_relation *topic) {
    const struct sql_ddl *ddl = &table->ddl;
    const struct sql_object *old = find_declared(ddl, topic);
    if (!old && ddl->access.has_acls)
        sql_ddl_notify(ddl, "users without the right Read on the topic " SQL_CATALOG_TOPIC
                            " still get guessed columns");

    /* Deleted topics of this name may have left their columns behind. */
    sql_objects_each(stale, ddl->objects) {
        if (stale != old && stale->kind == SQL_OBJECT_TABLE && !strcmp(stale->name, topic->name) &&
            sql_ddl_remove(ddl, stale))
            return OE_INVALID;
    }
    return sql_ddl_put(ddl, (struct sql_object){SQL_OBJECT_TABLE, "public", topic->name,
                                                ((const struct sql_table *)topic)->topic->id,
                                                .columns = table->columns, .columns_n = table->n});
}

int sql_ddl_undeclare(const struct sql_ddl *ddl, const struct sql_relation *relation) {
    if (check_may_declare(ddl, relation)) return OE_INVALID;

    const struct sql_object *declared = find_declared(ddl, relation);
    if (declared) {
        sql_ddl_notify(ddl, "topic \"%s\" keeps its records, and its columns are no longer declared",
                       relation->name);
        return sql_ddl_remove(ddl, declared);
    }
    if (!node_flag(ddl->node, "missing_ok"))
        return sql_fail(ddl->error, "42704", "topic \"%s\" has no declared columns", relation->name);
    sql_ddl_notify(ddl, "topic \"%s\" has no declared columns, skipping", relation->name);
    return 0;
}

/* ---- CREATE TABLE ---- */

static int read_new_table(struct declaration *table) {
    static const char *const clauses[] = {"inhRelations", "partspec",       "ofTypename",
                                          "options",      "tablespacename", "accessMethod"};
    const struct sql_ddl *ddl = &table->ddl;
    for (size_t i = 0; i < sizeof clauses / sizeof *clauses; i++) {
        if (!jvalue_get(ddl->node, clauses[i])) continue;

        sql_fail(ddl->error, "0A000", "CREATE TABLE supports only a list of columns");
        return sql_add_hint(ddl->error,
                            "To choose partitions or settings, first run `ottla topic create NAME`.");
    }

    const char *schema;
    if (sql_ddl_choose_schema(ddl, jvalue_get(ddl->node, "relation"), &schema)) return OE_INVALID;
    if (strcmp(schema, "public") != 0) {
        sql_fail(ddl->error, "0A000", "schema \"%s\" can hold only views", schema);
        return sql_add_hint(ddl->error, "A table is a topic, and all topics are in the schema public.");
    }

    const struct jvalue *elements = jvalue_get(ddl->node, "tableElts");
    for (uint32_t i = 0; i < jvalue_count(elements); i++)
        if (add_column(table, jvalue_get(jvalue_item(elements, i), "ColumnDef"))) return OE_INVALID;
    if (!table->n) return sql_fail(ddl->error, "42P16", "a table must declare at least one column");
    return sql_ddl_check_distinct(ddl, table->columns, table->n);
}

static int run_create_table(struct sql_portal *portal, struct sql_error *error) {
    struct declaration table;
    const struct sql_ddl *ddl = &table.ddl;
    const struct sql_relation *topic;
    if (begin_declaration(&table, portal, error) || read_new_table(&table) ||
        sql_ddl_find_topic(ddl, table.topic, &topic))
        return OE_INVALID;

    if (topic ? find_declared(ddl, topic) : sql_objects_view(ddl->objects, "public", table.topic)) {
        if (!node_flag(ddl->node, "if_not_exists"))
            return sql_fail(error, "42P07", "relation \"%s\" already exists", table.topic);
        sql_ddl_notify(ddl, "relation \"%s\" already exists, skipping", table.topic);
        return 0;
    }

    if (topic && check_may_declare(ddl, topic)) return OE_INVALID;
    if (!topic && create_topic(ddl, table.topic, &topic)) return OE_INVALID;
    if (check_has_no_schema(topic, error)) return OE_INVALID;
    if (topic->estimated_rows)
        sql_ddl_notify(ddl, "topic \"%s\" already has records, which are the rows of this table",
                       topic->name);
    return store_declaration(&table, topic);
}

/* ---- ALTER TABLE ---- */

/* For a column that exists, or is missing, against the command's expectation. */
static int skip_or_fail(const struct declaration *table, const struct jvalue *command, const char *name,
                        bool exists) {
    struct sql_error *error = table->ddl.error;
    sql_fail(error, exists ? "42701" : "42703", "column \"%s\" of relation \"%s\" %s", name, table->topic,
             exists ? "already exists" : "does not exist");
    if (!node_flag(command, "missing_ok")) return OE_INVALID;

    sql_ddl_notify(&table->ddl, "%s, skipping", error->message);
    return 0;
}

/* command: the members of an AlterTableCmd. */
static int apply_command(struct declaration *table, const struct jvalue *command) {
    struct sql_error *error = table->ddl.error;
    const struct jvalue *definition = jvalue_get(jvalue_get(command, "def"), "ColumnDef");
    bool adds = node_text_is(command, "subtype", "AT_AddColumn"),
         drops = node_text_is(command, "subtype", "AT_DropColumn");
    bool changes_type =
        node_text_is(command, "subtype", "AT_AlterColumnType") && !jvalue_get(definition, "raw_default");
    if (!adds && !drops && !changes_type) {
        sql_fail(error, "0A000", "this form of ALTER TABLE is not supported");
        return sql_add_hint(error, "Use ADD COLUMN, DROP COLUMN, or ALTER COLUMN ... TYPE without USING. "
                                   "`ottla config` changes a topic's settings.");
    }

    const char *name = adds ? node_text(definition, "colname") : node_text(command, "name");
    int i = find_column(table, name);
    bool exists = i >= 0;
    if (check_field_name(name, error)) return OE_INVALID;
    if (adds == exists) return skip_or_fail(table, command, name, exists);
    if (adds) return add_column(table, definition);
    if (changes_type) return read_type(definition, &table->columns[i].type, error);

    memmove(table->columns + i, table->columns + i + 1, (size_t)(--table->n - i) * sizeof *table->columns);
    return 0;
}

/* ALTER VIEW, ALTER INDEX and ALTER TYPE have the same kind of tree. */
static int check_alters_table(const struct jvalue *node, struct sql_error *error) {
    if (node_text_is(node, "objtype", "OBJECT_TABLE") ||
        node_text_is(node, "objtype", "OBJECT_FOREIGN_TABLE"))
        return 0;

    sql_fail(error, "0A000", "this form of ALTER is not supported");
    return sql_add_hint(error, "Use ALTER TABLE, ALTER VIEW ... RENAME TO, or CREATE OR REPLACE VIEW.");
}

static int run_alter_table(struct sql_portal *portal, struct sql_error *error) {
    struct declaration table;
    const struct sql_ddl *ddl = &table.ddl;
    const struct sql_relation *topic;
    if (check_alters_table(portal->statement.node, error) || begin_declaration(&table, portal, error) ||
        sql_ddl_find(ddl, jvalue_get(ddl->node, "relation"), &topic))
        return OE_INVALID;
    if (!topic) return 0;
    if (check_may_declare(ddl, topic) || check_has_no_schema(topic, error)) return OE_INVALID;

    table.n = topic->columns_n - SQL_OWN_COLUMNS;
    ASSERT(table.n <= SQL_OBJECT_COLUMNS_MAX);
    memcpy(table.columns, topic->columns, (size_t)table.n * sizeof *table.columns);

    const struct jvalue *commands = jvalue_get(ddl->node, "cmds");
    for (uint32_t i = 0; i < jvalue_count(commands); i++)
        if (apply_command(&table, jvalue_get(jvalue_item(commands, i), "AlterTableCmd"))) return OE_INVALID;
    if (!table.n) {
        sql_fail(error, "42P16", "a table must declare at least one column");
        return sql_add_hint(error, "To have the columns guessed again, use DROP FOREIGN TABLE.");
    }

    if (!find_declared(ddl, topic))
        sql_ddl_notify(ddl, "all columns of \"%s\" are now declared, so a new field needs ADD COLUMN",
                       topic->name);
    return store_declaration(&table, topic);
}

const struct sql_statement_kind sql_create_table_kind = {"CREATE TABLE", .run = run_create_table};
const struct sql_statement_kind sql_alter_table_kind = {"ALTER TABLE", .run = run_alter_table};
