#include "services/connect/connectors/postgres/source/identity.h"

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

int cdc_set_identities(struct postgres *db, const struct cdc_settings *settings,
                       struct cdc_problem *problem) {
    if (!settings->full_identities.n) return 0;

    struct cdc_list list;
    int rc = cdc_list_tables(db, settings, &list, &problem->error);
    for (int i = 0; i < list.n && !rc; i++) {
        const struct cdc_listed *table = &list.at[i];
        bool is_matched =
            cdc_patterns_find(&settings->full_identities, table->schema, table->name, NULL) >= 0;
        if (table->is_wanted && is_matched && table->identity != 'f')
            rc = set_full_identity(db, table, &problem->error);
    }

    cdc_list_free(db, &list);
    if (rc) problem->key = "replica.identity.autoset.values";
    return rc;
}
