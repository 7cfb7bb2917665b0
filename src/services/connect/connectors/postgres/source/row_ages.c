#include "services/connect/connectors/postgres/source/row_ages.h"

#include <stdio.h>

enum { ROWS_READ_MAX = 10000, CONDITION_TEXT = 500 };

static int find_row(struct postgres *db, const struct cdc_listed *table, const char *condition,
                    bool *is_found, struct connect_error *error) {
    struct strbuf sql;
    strbuf_init(&sql, CDC_SQL_MAX);
    strbuf_adds(&sql, "SELECT FROM (SELECT xmin, cmin FROM ");
    cdc_listed_add_name(table, &sql);
    strbuf_addf(&sql, " LIMIT %d) AS sample WHERE %s LIMIT 1", ROWS_READ_MAX, condition);

    struct pg_result *result;
    int rc = cdc_query_buffer(db, &sql, &result, error);
    if (rc) return rc;

    *is_found = db->pq.ntuples(result);
    db->pq.clear(result);
    return 0;
}

int cdc_find_older_row(struct postgres *db, const struct cdc_listed *table, int64_t xid, bool *is_found,
                       struct connect_error *error) {
    char condition[CONDITION_TEXT];
    snprintf(condition, sizeof condition, "age('%u'::xid) BETWEEN 0 AND age(xmin)::bigint - 1",
             (uint32_t)xid);
    return find_row(db, table, condition, is_found, error);
}

/* A new file changes the rows of pg_class for the table and all its indexes. The oldest of them is the most
 * likely to have stayed as it was then. */
int cdc_find_copied_row(struct postgres *db, const struct cdc_listed *table, int64_t xid, bool *is_found,
                        struct connect_error *error) {
    char condition[CONDITION_TEXT];
    snprintf(condition, sizeof condition,
             "EXISTS (SELECT FROM (SELECT xmin, cmin::text::bigint FROM pg_class"
             "  WHERE oid = ANY (%u::oid || ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = %u))"
             "  ORDER BY age(xmin) DESC, 2 LIMIT 1) AS file"
             " WHERE file.xmin = sample.xmin AND sample.cmin::text::bigint <= file.cmin"
             " AND age(file.xmin) <= age('%u'::xid))",
             table->id, table->id, (uint32_t)xid);
    return find_row(db, table, condition, is_found, error);
}

int cdc_find_row_before_alter(struct postgres *db, const struct cdc_listed *table, bool *is_found,
                              struct connect_error *error) {
    char condition[CONDITION_TEXT];
    snprintf(condition, sizeof condition,
             "(-age(xmin), cmin::text::bigint) < (SELECT -age(xmin), cmin::text::bigint FROM ("
             " SELECT xmin, cmin FROM pg_attribute WHERE attrelid = %u"
             " UNION ALL SELECT e.xmin, e.cmin FROM pg_attribute JOIN pg_type t ON t.oid = atttypid"
             "  JOIN pg_enum e ON enumtypid IN (t.oid, typelem, typbasetype) WHERE attrelid = %u)"
             " AS changes ORDER BY 1 DESC, 2 DESC LIMIT 1)",
             table->id, table->id);
    return find_row(db, table, condition, is_found, error);
}
