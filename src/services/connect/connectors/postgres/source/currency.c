#include "services/connect/connectors/postgres/source/currency.h"

#include <inttypes.h>

int cdc_check_currency(const struct cdc_check *check, struct cdc_list *list, struct connect_error *error) {
    struct postgres *db = check->db;
    int given = check->settings->modes.money_digits;

    /* Our session has the locale C. These two statements are one transaction. */
    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "SET LOCAL lc_monetary TO DEFAULT; SELECT DISTINCT attrelid, scale(0::money::numeric) "
                       "FROM pg_attribute WHERE scale(0::money::numeric) <> %d AND atttypid IN (SELECT oid "
                       " FROM pg_type WHERE 'money'::regtype IN (oid, typelem, typbasetype))",
                       given);
    if (rc) return rc;

    for (int row = 0; row < db->pq.ntuples(result); row++) {
        vec_each (table, list) {
            if (!table->is_wanted || table->id != postgres_number(db, result, row, 0)) continue;
            check->task->warn(
                check->task,
                "Amounts of money in %s.%s arrive with %d decimals, but the database's currency "
                "has %" PRId64 ". Set money.fraction.digits to that.",
                table->schema, table->name, given, postgres_number(db, result, row, 1));
        }
    }
    db->pq.clear(result);
    return 0;
}
