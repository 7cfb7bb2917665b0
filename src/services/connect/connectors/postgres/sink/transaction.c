/* One message begins the transaction and sets it up, so that the settings cost no round trip. */
#include "services/connect/connectors/postgres/sink/transaction.h"

enum { STATEMENT_BYTES_MAX = 1 << 20 };

/* The session may have another program's search path, and its temporary tables, which PostgreSQL searches
 * first unless the path names them. They must not be the only entry, or new tables would be temporary. */
static void add_search_path(struct strbuf *sql, const char *path) {
    if (path) {
        /* The message is parsed before its settings apply. E'' means the same under all of them. */
        strbuf_adds(sql, "; SELECT pg_catalog.set_config('search_path', E'");
        for (const char *c = path; *c; c++) {
            if (*c == '\'' || *c == '\\') strbuf_add(sql, c, 1);
            strbuf_add(sql, c, 1);
        }
        strbuf_adds(sql, "', true)");
    } else {
        strbuf_adds(sql, "; SET LOCAL search_path TO DEFAULT");
    }

    strbuf_adds(sql, "; SELECT set_config('search_path', current_setting('search_path') || ', pg_temp', true)"
                     " WHERE current_schema() IS NOT NULL");
}

int pgsink_transaction_begin(struct postgres *db, const struct pgsink_settings *settings,
                             struct connect_error *error) {
    struct strbuf sql;
    strbuf_init(&sql, STATEMENT_BYTES_MAX);
    strbuf_adds(&sql, "BEGIN ISOLATION LEVEL READ COMMITTED");
    postgres_add_local_settings(&sql, db);
    add_search_path(&sql, settings->search_path);

    /* These decide what a text means. The currency is the database's, and not that of another client. */
    strbuf_adds(&sql, "; SET LOCAL array_nulls = on; SET LOCAL xmloption = content"
                      "; SET LOCAL lc_monetary TO DEFAULT");

    /* A wait for a lock becomes an error, so that the status shows it. Offsets are committed after the rows,
     * so those must be on disk by then. */
    strbuf_adds(&sql, "; SET LOCAL lock_timeout = '10s'; SET LOCAL jit = off"
                      "; SELECT set_config('synchronous_commit', 'local', true)"
                      " WHERE current_setting('synchronous_commit') = 'off'");

    int rc = strbuf_ok(&sql) ? postgres_run(db, sql.s, error) : connect_fail_size(error);
    strbuf_free(&sql);
    return rc == OE_MALFORMED ? OE_INVALID : rc; /* no record is at fault */
}
