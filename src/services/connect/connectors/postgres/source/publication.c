#include "services/connect/connectors/postgres/source/publication.h"

#include "base/log.h"
#include "services/connect/connectors/postgres/source/catalog.h"

enum { NAMES_SHOWN = 8, NAMES_TEXT = 8 << 10, RACES_MAX = 5 };

/* ---- tables in messages ---- */

struct names {
    struct strbuf text;
    int n;
};

static struct names names_begin(void) { return (struct names){.text.limit = NAMES_TEXT}; }

static void names_add(struct names *names, const struct cdc_listed *table) {
    if (names->n++ < NAMES_SHOWN)
        strbuf_addf(&names->text, "%s%s.%s", names->n > 1 ? ", " : "", table->schema, table->name);
}

/* If there are any, it fails with the names after the text. Frees them. */
static int names_refuse(struct names *names, const char *text, struct connect_error *error) {
    int rc = 0;
    if (names->n > NAMES_SHOWN) strbuf_addf(&names->text, " and %d more", names->n - NAMES_SHOWN);
    if (names->n) rc = connect_fail(error, OE_INVALID, "%s: %s", text, strbuf_str(&names->text));
    strbuf_free(&names->text);
    return rc;
}

/* ---- creating and altering ---- */

/* A partition is published if the root of its tree is. */
static bool will_be_added(struct cdc_list *list, const struct cdc_listed *table) {
    if (table->is_wanted) return !table->is_member;
    if (!table->root) return false;

    vec_each (other, list)
        if (other->id == table->root) return other->is_wanted && !other->is_member;
    return false;
}

/* A publication would break the application that writes to such tables. */
static int check_identities(struct cdc_list *list, bool is_for_all, struct connect_error *error) {
    struct names names = names_begin();
    vec_each (table, list) {
        if (table->lacks_identity && (is_for_all || will_be_added(list, table))) names_add(&names, table);
    }

    return names_refuse(&names,
                        "PostgreSQL refuses UPDATE and DELETE on a published table that has neither a "
                        "primary key nor a replica identity. Give these tables a key or REPLICA IDENTITY "
                        "FULL, or leave them out with publication.autocreate.mode=filtered and "
                        "table.exclude.list",
                        error);
}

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
    if (settings->publishes_roots) strbuf_adds(&sql, " WITH (publish_via_partition_root = true)");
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
        if (!table->is_wanted || table->is_member) continue;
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

static int change_publication(struct postgres *db, const struct cdc_settings *settings, bool exists,
                              struct cdc_problem *problem) {
    struct connect_error *error = &problem->error;
    bool is_filtered = settings->publish == CDC_PUBLISH_FILTERED;

    struct cdc_list list;
    int rc = cdc_list_tables(db, settings, &list, error);
    if (!rc && is_filtered && !exists && !wants_any(&list)) {
        problem->key = "table.include.list";
        rc = connect_fail(error, OE_INVALID, "No table matches. A pattern matches all of SCHEMA.TABLE.");
    }
    if (!rc && settings->publish != CDC_PUBLISH_EMPTY) rc = check_identities(&list, !is_filtered, error);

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

static int ensure_publication(struct postgres *db, const struct cdc_settings *settings,
                              struct cdc_problem *problem) {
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
    return change_publication(db, settings, exists, problem);
}

/* Connectors share a publication by default, so another one may create it, or add a table, at the same
 * moment. PostgreSQL then reports a duplicate, and the next attempt sees the other's change. */
static int begin_with_publication(struct postgres *db, const struct cdc_settings *settings,
                                  struct cdc_problem *problem) {
    for (int races = 0;; races++) {
        db->state[0] = 0;
        int rc = postgres_run(db, "BEGIN; SET LOCAL lock_timeout = '5s'", &problem->error);
        if (!rc) rc = ensure_publication(db, settings, problem);

        bool is_duplicate = !strcmp(db->state, "42710") || !strcmp(db->state, "23505");
        if (!rc || !is_duplicate || races == RACES_MAX) return rc;

        rc = postgres_run(db, "ROLLBACK", &problem->error);
        if (rc) return rc;
    }
}

/* ---- checking ---- */

/* Of a wanted table that is not published. */
enum absence { ABSENT, SENT_UNDER_OTHER_NAME, DROPPED_UNDER_OTHER_NAME };

static enum absence judge_absence(struct cdc_list *list, const struct cdc_listed *table) {
    enum absence absence = ABSENT;
    if (!table->root) return absence;

    vec_each (other, list) {
        if (other->root != table->root || !other->is_published) continue;
        if (other->is_wanted) return SENT_UNDER_OTHER_NAME;
        absence = DROPPED_UNDER_OTHER_NAME;
    }
    return absence;
}

/* Only table.include.list says that the user expects a table. */
static int check_published(struct cdc_list *list, const struct cdc_settings *settings, bool is_trial,
                           struct connect_error *error) {
    struct names dropped = names_begin(), absent = names_begin();
    vec_each (table, list) {
        if (!settings->tables.include.n || !table->is_wanted || table->is_published) continue;

        enum absence absence = judge_absence(list, table);
        if (absence != SENT_UNDER_OTHER_NAME) names_add(absence == ABSENT ? &absent : &dropped, table);
    }

    if (names_refuse(&absent, "These tables are not read, as the publication lacks them", error) && !is_trial)
        LOG_WARN("connect", "%s: %s", settings->prefix, error->message);
    return names_refuse(&dropped,
                        "The server sends changes under the names of partitions, or with "
                        "publish.via.partition.root (for a new publication) under that of their root. "
                        "table.include.list matches only the other name of these tables",
                        error);
}

static int check_readable(struct cdc_list *list, const struct cdc_settings *settings,
                          struct connect_error *error) {
    const struct cdc_patterns *only = &settings->snapshot_tables;
    struct names names = names_begin();
    vec_each (table, list) {
        if (!table->is_wanted || !table->is_published || table->is_readable) continue;
        if (!only->n || cdc_patterns_find(only, table->schema, table->name, NULL) >= 0)
            names_add(&names, table);
    }
    return names_refuse(&names, "For the snapshot the role needs USAGE on the schema, and SELECT on", error);
}

int cdc_publication_prepare(struct postgres *db, const struct cdc_settings *settings, bool is_trial,
                            bool will_read, struct cdc_problem *problem) {
    struct connect_error *error = &problem->error;
    struct cdc_list list = {0};

    problem->key = "publication.autocreate.mode";
    int rc = begin_with_publication(db, settings, problem);
    if (!rc) rc = cdc_list_tables(db, settings, &list, error);
    if (!rc) {
        problem->key = "table.include.list";
        rc = check_published(&list, settings, is_trial, error);
    }
    if (!rc && will_read) {
        problem->key = "database.user";
        rc = check_readable(&list, settings, error);
    }
    cdc_list_free(db, &list);

    /* After an error the caller closes the connection, which rolls back too. */
    return rc ? rc : postgres_run(db, is_trial ? "ROLLBACK" : "COMMIT", error);
}
