#include "services/connect/connectors/postgres/source/identity.h"

enum { PARTITIONS_SHOWN = 8, NAMES_TEXT = 2048 };

/* PostgreSQL refuses the application's updates if any publication lacks a column of the identity. Column
 * lists exist from version 15 on, so they are read by way of JSON. */
static int check_publishable(struct postgres *db, const struct cdc_listed *table,
                             struct connect_error *error) {
    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "SELECT FROM pg_publication_rel r "
                       "WHERE (prrelid = %u OR prrelid IN (SELECT relid FROM pg_partition_ancestors(%u))) "
                       " AND to_jsonb(r) ->> 'prattrs' IS NOT NULL",
                       table->id, table->id);
    if (rc) return rc;
    bool has_column_list = db->pq.ntuples(result) > 0;
    db->pq.clear(result);

    if (!has_column_list && !(table->has_generated && db->pq.serverVersion(db->conn) >= 180000)) return 0;
    return connect_fail(error, OE_INVALID,
                        "%s.%s has %s, so REPLICA IDENTITY FULL could make PostgreSQL refuse its updates. "
                        "Leave it out of replica.identity.autoset.values.",
                        table->schema, table->name,
                        has_column_list ? "a column list in a publication" : "a generated column");
}

static int set_full_identity(struct postgres *db, const struct cdc_listed *table,
                             struct connect_error *error) {
    int rc = check_publishable(db, table, error);
    if (rc) return rc;

    /* All of the application's queries queue behind this statement while it waits, as it would for pg_dump.
     * The short timeout stays for the rest of the transaction, which holds the lock. */
    struct strbuf sql;
    strbuf_init(&sql, CDC_SQL_MAX);
    strbuf_adds(&sql, "SET LOCAL lock_timeout = '100ms'; ALTER TABLE ");
    cdc_listed_add_name(table, &sql);
    strbuf_adds(&sql, " REPLICA IDENTITY FULL");
    rc = cdc_query_buffer(db, &sql, NULL, error);

    if (!rc || strcmp(db->state, "55P03") != 0) return rc;
    return connect_fail(error, rc,
                        "Cannot set REPLICA IDENTITY FULL on %s.%s while another transaction uses it.",
                        table->schema, table->name);
}

static bool is_matched(const struct cdc_settings *settings, const struct cdc_listed *table) {
    return cdc_patterns_find(&settings->full_identities, table->schema, table->name, NULL) >= 0;
}

int cdc_set_identities(struct postgres *db, const struct cdc_settings *settings,
                       struct cdc_problem *problem) {
    if (!settings->full_identities.n) return 0;

    struct cdc_list list;
    int rc = cdc_list_tables(db, settings, &list, &problem->error);
    for (int i = 0; i < list.n && !rc; i++) {
        const struct cdc_listed *table = &list.at[i];
        if (table->is_wanted && is_matched(settings, table) && table->identity != 'f')
            rc = set_full_identity(db, table, &problem->error);
    }

    cdc_list_free(db, &list);
    if (rc) problem->key = "replica.identity.autoset.values";
    return rc;
}

/* ---- partitions ---- */

static int query_other_partitions(struct postgres *db, uint32_t id, struct pg_result **result,
                                  struct connect_error *error) {
    return cdc_query(
        db, result, error,
        "WITH RECURSIVE partitions (id) AS (SELECT inhrelid FROM pg_inherits WHERE inhparent = %u"
        " UNION ALL SELECT inhrelid FROM pg_inherits JOIN partitions ON inhparent = id) "
        "SELECT id, nspname, relname,"
        " EXISTS (SELECT FROM pg_attribute WHERE attrelid = id AND attgenerated <> '') "
        "FROM partitions JOIN pg_class c ON c.oid = id JOIN pg_namespace n ON n.oid = relnamespace "
        "WHERE relkind = 'r' AND relreplident <> 'f' ORDER BY 2, 3",
        id);
}

static void warn_of_partitions(const struct cdc_check *check, const struct cdc_listed *table,
                               const char *names, const char *cause) {
    struct connect_error warning;
    connect_fail(
        &warning, 0,
        "REPLICA IDENTITY FULL of %s.%s does not reach its partitions, so their updates lack old rows "
        "and unchanged large values. Run ALTER TABLE ... REPLICA IDENTITY FULL for %s. %s",
        table->schema, table->name, names, cause);
    if (check->task) check->task->warn(check->task, "%s", warning.message);
    if (check->problems) connect_warning_add(check->problems, "table.include.list", "%s", warning.message);
}

static int review_partitions(const struct cdc_check *check, const struct cdc_listed *table,
                             struct connect_error *error) {
    struct postgres *db = check->db;
    struct pg_result *result;
    int rc = query_other_partitions(db, table->id, &result, error);
    if (rc) return rc;

    struct connect_error cause = {"Or list the table in replica.identity.autoset.values."};
    struct strbuf names;
    strbuf_init(&names, NAMES_TEXT);
    for (int row = 0, lacking = 0; !rc && row < db->pq.ntuples(result); row++) {
        const struct cdc_listed partition = {.id = (uint32_t)postgres_number(db, result, row, 0),
                                             .schema = postgres_text(db, result, row, 1),
                                             .name = postgres_text(db, result, row, 2),
                                             .has_generated = postgres_bool(db, result, row, 3)};
        bool is_sent = table->is_wanted && table->is_published;
        if (!is_sent && !cdc_settings_has_table(check->settings, partition.schema, partition.name)) continue;

        if (is_matched(check->settings, table)) {
            if (!check->task) continue;

            /* A partition that is busy, or is another role's, must not stop the stream. */
            int failure = set_full_identity(db, &partition, &cause);
            if (failure == OE_CLOSED) rc = failure;
            if (!failure) continue;
        }

        if (lacking++ < PARTITIONS_SHOWN)
            strbuf_addf(&names, "%s%s.%s", names.len ? ", " : "", partition.schema, partition.name);
        else if (lacking == PARTITIONS_SHOWN + 1)
            strbuf_adds(&names, " and the others");
    }
    db->pq.clear(result);

    if (!rc && names.len) warn_of_partitions(check, table, strbuf_str(&names), cause.message);
    strbuf_free(&names);
    return rc;
}

int cdc_review_partition_identities(const struct cdc_check *check, struct cdc_list *list,
                                    struct connect_error *error) {
    int rc = 0;
    vec_each (table, list)
        if (!rc && table->is_partitioned && (table->identity == 'f' || is_matched(check->settings, table)))
            rc = review_partitions(check, table, error);
    return rc;
}
