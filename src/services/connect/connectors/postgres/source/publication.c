#include "services/connect/connectors/postgres/source/publication.h"

#include "services/connect/connectors/postgres/source/identity.h"

enum { RACES_MAX = 5 };

static void begin_statement(struct strbuf *sql, const char *verb, const struct cdc_settings *settings) {
    strbuf_init(sql, CDC_SQL_MAX);
    strbuf_addf(sql, "%s PUBLICATION ", verb);
    postgres_add_name(sql, kstr_of(settings->publication));
}

static int create_publication(struct postgres *db, const struct cdc_settings *settings,
                              struct connect_error *error) {
    struct strbuf sql;
    begin_statement(&sql, "CREATE", settings);
    if (settings->publish == CDC_PUBLISH_ALL) strbuf_adds(&sql, " FOR ALL TABLES");

    /* Without its generated columns, PostgreSQL would refuse updates of a table with REPLICA IDENTITY
     * FULL. */
    if (db->pq.serverVersion(db->conn) >= CDC_VERSION_WITH_GENERATED)
        strbuf_addf(&sql, " WITH (publish_generated_columns = stored, publish_via_partition_root = %s)",
                    settings->publishes_roots ? "true" : "false");
    else if (settings->publishes_roots)
        strbuf_adds(&sql, " WITH (publish_via_partition_root = true)");
    return cdc_query_buffer(db, &sql, NULL, error);
}

/* The other tables stay. Another connector may read them by the same publication, as it does by default, and
 * would lose their changes in silence. */
static int add_wanted_tables(struct postgres *db, const struct cdc_settings *settings, struct cdc_list *list,
                             struct connect_error *error) {
    struct strbuf sql;
    int n = 0;
    begin_statement(&sql, "ALTER", settings);
    strbuf_adds(&sql, " ADD TABLE ");

    vec_each (table, list) {
        if (!table->is_wanted || table->is_member || !cdc_is_safe_to_publish(list, table)) continue;
        if (n++) strbuf_adds(&sql, ", ");
        cdc_listed_add_name(table, &sql);
    }
    if (n) return cdc_query_buffer(db, &sql, NULL, error);

    strbuf_free(&sql);
    return 0;
}

static bool wants_any(struct cdc_list *list) {
    vec_each (table, list)
        if (table->is_wanted) return true;
    return false;
}

/* The application may create a table without a key at any time. That must neither stop a connector that has
 * begun, nor keep it from publishing other tables. */
static int check_new_members(const struct cdc_check *check, struct cdc_list *list,
                             struct connect_error *error) {
    bool is_filtered = check->settings->publish == CDC_PUBLISH_FILTERED;
    int rc = cdc_check_identities(list, !is_filtered, error);
    if (!rc || !is_filtered || !check->task || check->is_new) return rc;

    check->task->warn(check->task, "Some tables are not published, and so are not read. %s", error->message);
    return 0;
}

static int change_publication(const struct cdc_check *check, bool exists, struct cdc_problem *problem) {
    struct postgres *db = check->db;
    const struct cdc_settings *settings = check->settings;
    struct connect_error *error = &problem->error;
    bool is_filtered = settings->publish == CDC_PUBLISH_FILTERED;

    struct cdc_list list;
    int rc = cdc_list_tables(db, settings, &list, error);
    if (!rc && is_filtered && !exists && !wants_any(&list)) {
        problem->key = "table.include.list";
        rc = connect_fail(error, OE_INVALID, "No table matches. A pattern matches all of SCHEMA.TABLE.");
    }
    if (!rc && settings->publish != CDC_PUBLISH_EMPTY) rc = check_new_members(check, &list, error);

    db->state[0] = 0;
    if (!rc && !exists) rc = create_publication(db, settings, error);
    if (!rc && is_filtered) rc = add_wanted_tables(db, settings, &list, error);
    cdc_list_free(db, &list);

    if (rc != OE_INVALID || strcmp(db->state, "42501")) return rc;
    struct connect_error cause = *error;
    return connect_fail(error, rc,
                        "%s. Give the role that right, or let an administrator run CREATE PUBLICATION %s, "
                        "and set publication.autocreate.mode=disabled.",
                        cause.message, settings->publication);
}

static int ensure_publication(const struct cdc_check *check, struct cdc_problem *problem) {
    struct postgres *db = check->db;
    const struct cdc_settings *settings = check->settings;

    struct pg_result *result;
    int rc = postgres_query(db, "SELECT puballtables FROM pg_publication WHERE pubname = $1",
                            &settings->publication, 1, &result, &problem->error);
    if (rc) return rc;
    bool exists = db->pq.ntuples(result), has_all_tables = exists && postgres_bool(db, result, 0, 0);
    db->pq.clear(result);

    if (!exists && settings->publish == CDC_PUBLISH_NEVER)
        return connect_fail(&problem->error, OE_INVALID,
                            "The publication %s does not exist. Create it, or let the connector do that by "
                            "another publication.autocreate.mode.",
                            settings->publication);
    if (has_all_tables && settings->publish == CDC_PUBLISH_FILTERED)
        return connect_fail(&problem->error, OE_INVALID,
                            "The publication %s is for all tables, so it cannot be filtered. Give another "
                            "publication.name, or another publication.autocreate.mode.",
                            settings->publication);

    if (exists && settings->publish != CDC_PUBLISH_FILTERED) return 0;
    return change_publication(check, exists, problem);
}

static bool is_duplicate(const struct postgres *db) {
    return !strcmp(db->state, "42710") || !strcmp(db->state, "23505");
}

/* Connectors share a publication by default, so another one may create it, or add a table, at the same
 * moment. PostgreSQL then reports a duplicate, and the next attempt sees the other's change. */
static int begin_with_publication(const struct cdc_check *check, struct cdc_problem *problem) {
    struct postgres *db = check->db;

    for (int races = 0;; races++) {
        db->state[0] = 0;
        int rc = postgres_run(db, "BEGIN; SET LOCAL lock_timeout = '5s'", &problem->error);
        if (!rc) rc = cdc_set_identities(db, check->settings, problem);
        if (!rc) rc = ensure_publication(check, problem);

        if (!rc || !is_duplicate(db) || races == RACES_MAX) return rc;

        rc = postgres_run(db, "ROLLBACK", &problem->error);
        if (rc) return rc;
    }
}

int cdc_publication_prepare(const struct cdc_check *check, struct cdc_problem *problem) {
    struct postgres *db = check->db;
    struct cdc_list list = {0};

    problem->key = "publication.autocreate.mode";
    int rc = begin_with_publication(check, problem);
    if (!rc) rc = cdc_list_tables(db, check->settings, &list, &problem->error);
    if (!rc) rc = cdc_check_tables(check, &list, problem);
    if (!rc && !check->task) rc = cdc_review_partition_identities(check, &list, &problem->error);
    cdc_list_free(db, &list);

    /* After an error the caller closes the connection, which rolls back too. */
    return rc ? rc : postgres_run(db, check->task ? "COMMIT" : "ROLLBACK", &problem->error);
}

int cdc_publication_extend(const struct cdc_check *check, struct cdc_problem *problem) {
    struct postgres *db = check->db;
    if (check->settings->publish != CDC_PUBLISH_FILTERED) return 0;

    int rc = change_publication(check, true, problem);
    if (rc == OE_AGAIN || rc == OE_CLOSED) return rc;

    /* If a table has just been renamed, dropped or published, the next review sees that. */
    if (rc && !is_duplicate(db) && strcmp(db->state, "42P01") != 0)
        check->task->warn(check->task, "Cannot publish the new tables. %s", problem->error.message);
    return 0;
}
