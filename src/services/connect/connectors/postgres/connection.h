/* A connection to PostgreSQL, for the source and the sink. One thread at a time.
 *
 * 1. It goes only to addresses that the guards allow, over TCP. Nothing of the process takes part in the
 *    login: not the PG* variables, ~/.pgpass, ~/.postgresql, service files or Kerberos tickets.
 * 2. Nothing blocks inside libpq. Whatever waits returns OE_CLOSED soon after the task is told to stop.
 * 3. Errors are sorted as data/error.h asks:
 *      OE_AGAIN      the server is down, starting, overloaded or read-only, or it chose us as a deadlock's
 *                    victim. Close the connection.
 *      OE_MALFORMED  it refuses a row's data (SQLSTATE classes 22 and 23, a trigger's exception, a row or an
 *                    index entry that is too large). The connection is usable after ROLLBACK.
 *      OE_INVALID    anything else, such as a wrong password, a missing right or a missing table. After an
 *                    error of a statement the connection is usable after ROLLBACK.
 *
 * A session has UTF-8, ISO dates, the zone UTC, floats with all their digits, bytea in hex, and standard
 * strings. With is_pooled, only a transaction that has postgres_add_local_settings has those. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_CONNECTION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_CONNECTION_H

#include <stdatomic.h>

#include "base/kstr.h"
#include "base/strbuf.h"
#include "services/connect/config/guards.h"
#include "services/connect/connectors/postgres/libpq.h"

#define POSTGRES_SSL_MODES "disable,allow,prefer,require,verify-ca,verify-full"

/* Borrowed while postgres_connect runs. */
struct postgres_target {
    const char *host;
    int port;
    const char *database, *user;
    const char *password; /* or NULL */
    const char *ssl_mode; /* one of POSTGRES_SSL_MODES, in any case; NULL: prefer */
    /* Files beneath the allowed paths, or NULL. Without root_cert, verify-* trusts whom the system trusts. */
    const char *root_cert, *cert, *key;
    const char *key_password; /* or NULL */
    const char *application;  /* for pg_stat_activity; or NULL */
    bool is_for_replication;  /* then statements cannot have parameters */
    bool is_pooled;           /* other programs may share the server's session, so it is left as it is */
};

/* Zeroed, it is closed. */
struct postgres {
    struct libpq pq;
    struct pg_conn *conn;
    const atomic_bool *is_stopping; /* or NULL */
    /* A server that neither answers nor reads for so long counts as unreachable. 0, as after
     * postgres_connect: it may take any time, such as for a lock. TCP's keep-alives notice within a minute
     * that its host is gone. */
    int timeout_ms;
    bool checks_client;  /* the server can notice, while a statement runs, that we are gone */
    bool lacks_password; /* the last login failed because the server wants a password, and none is set */
    char state[6];       /* the SQLSTATE of the last error; "" if it had none */
};

/* Tries each allowed address, for up to ten seconds. is_stopping may be NULL, and outlives the connection.
 * After an error, which is never OE_MALFORMED, it is closed. */
int postgres_connect(struct postgres *db, const struct postgres_target *target,
                     const struct connect_guards *guards, const atomic_bool *is_stopping,
                     struct connect_error *error);
/* Does not wait. From version 14 on, the server gives up a running statement within seconds. */
void postgres_close(struct postgres *db);
/* Appends "; SET LOCAL ..." for each of the settings above. */
void postgres_add_local_settings(struct strbuf *sql, const struct postgres *db);

/* ---- whole statements ---- */

/* Runs a statement with n parameters as text (NULL: null); without parameters there may be several. *result,
 * which the caller gives to pq.clear, is the last one's, or the one that begins a COPY. It is NULL after an
 * error. `result` may be NULL. */
int postgres_query(struct postgres *db, const char *sql, const char *const *parameters, int n,
                   struct pg_result **result, struct connect_error *error);

static inline int postgres_run(struct postgres *db, const char *sql, struct connect_error *error) {
    return postgres_query(db, sql, NULL, 0, NULL, error);
}

/* Runs a query with one parameter, or with none if that is NULL. *is_found is false after an error. */
int postgres_finds_row(struct postgres *db, const char *sql, const char *parameter, bool *is_found,
                       struct connect_error *error);

/* Returns the text of one cell of a result; "" for null. */
static inline const char *postgres_text(const struct postgres *db, const struct pg_result *result, int row,
                                        int column) {
    const char *text = db->pq.getvalue(result, row, column);
    return text ? text : "";
}
static inline bool postgres_bool(const struct postgres *db, const struct pg_result *result, int row,
                                 int column) {
    return postgres_text(db, result, row, column)[0] == 't';
}
int64_t postgres_number(const struct postgres *db, const struct pg_result *result, int row, int column);

/* Append a name in double quotes, and a text in single quotes. Neither may hold a NUL. */
void postgres_add_name(struct strbuf *sql, struct kstr name);
void postgres_add_text(struct strbuf *sql, struct kstr text);

/* ---- the steps of a statement, for COPY and for what is sent by pq.send* ---- */

/* Waits until all that libpq holds is sent. */
int postgres_flush(struct postgres *db, struct connect_error *error);
/* Waits up to wait_ms, but at most a quarter of a second, for bytes, and gives libpq those that came. */
int postgres_receive(struct postgres *db, int wait_ms, struct connect_error *error);
/* Waits for the next result, which may be a failed one; NULL: the statement has no more. */
int postgres_next_result(struct postgres *db, struct pg_result **result, struct connect_error *error);
/* Flushes, and reads the results of what was sent as postgres_query does. */
int postgres_finish(struct postgres *db, struct pg_result **result, struct connect_error *error);
/* Sorts the error of a failed result, or with NULL that of a failed call of libpq. The message never has the
 * server's DETAIL, which may show a whole row. */
int postgres_fail(struct postgres *db, const struct pg_result *result, struct connect_error *error);
/* OE_AGAIN, OE_MALFORMED or OE_INVALID. */
int postgres_sort_state(const char *state);

#endif
