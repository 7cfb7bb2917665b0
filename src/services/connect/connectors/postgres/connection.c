/* Statements on a connection that never blocks, and the sorting of their errors. login.c opens it. */
#include "services/connect/connectors/postgres/connection.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/io/net/connect.h"

enum {
    WAIT_SLICE_MS = 250, /* between two checks of is_stopping */
    /* A server that cannot write to us stops reading, and only the next flush reads what it wrote. */
    WRITE_SLICE_MS = 10,
};

void postgres_close(struct postgres *db) {
    if (db->conn) db->pq.finish(db->conn);
    db->conn = NULL;
}

/* ---- errors ---- */

int postgres_sort_state(const char *state) {
    /* The first prefix that fits decides. */
    static const struct {
        const char *prefix;
        int code;
    } states[] = {
        {"08", OE_AGAIN},        /* connection exception */
        {"21", OE_MALFORMED},    /* cardinality violation */
        {"22", OE_MALFORMED},    /* data exception */
        {"23", OE_MALFORMED},    /* integrity constraint violation */
        {"25006", OE_AGAIN},     /* read-only: a standby, until it is promoted */
        {"25P03", OE_AGAIN},     /* idle in a transaction for too long */
        {"27", OE_MALFORMED},    /* triggered data change violation */
        {"40", OE_AGAIN},        /* deadlock, serialization failure */
        {"44", OE_MALFORMED},    /* a view's CHECK OPTION */
        {"53", OE_AGAIN},        /* disk, memory or connections are used up */
        {"54000", OE_MALFORMED}, /* a row or an index entry is too large */
        {"55006", OE_AGAIN},     /* object in use, such as a slot that our predecessor still has */
        {"55P03", OE_AGAIN},     /* lock_timeout */
        {"57P04", OE_INVALID},   /* the database was dropped */
        {"57", OE_AGAIN},        /* shutdown, start, cancellation */
        {"58030", OE_AGAIN},     /* I/O error */
        {"P0", OE_MALFORMED},    /* raised by a trigger */
    };

    for (size_t i = 0; i < sizeof states / sizeof *states; i++)
        if (!strncmp(state, states[i].prefix, strlen(states[i].prefix))) return states[i].code;
    return OE_INVALID;
}

int postgres_fail(struct postgres *db, const struct pg_result *result, struct connect_error *error) {
    const char *state = result ? db->pq.resultErrorField(result, PQ_FIELD_STATE) : NULL;
    snprintf(db->state, sizeof db->state, "%s", state ? state : "");

    /* Only the server's errors have a state. libpq's own are about the connection. */
    if (!state) {
        const char *text = result ? db->pq.resultErrorMessage(result) : db->pq.errorMessage(db->conn);
        return connect_fail(error, OE_AGAIN, "The connection to PostgreSQL is lost: %.*s",
                            (int)strcspn(text, "\n"), text);
    }

    const char *message = db->pq.resultErrorField(result, PQ_FIELD_MESSAGE);
    const char *hint = db->pq.resultErrorField(result, PQ_FIELD_HINT);
    return connect_fail(error, postgres_sort_state(db->state), "PostgreSQL: %s (SQLSTATE %s)%s%s",
                        message ? message : "an error", db->state, hint ? ". " : "", hint ? hint : "");
}

/* ---- waiting ---- */

static bool is_stopping(const struct postgres *db) { return db->is_stopping && atomic_load(db->is_stopping); }

static int check_timeout(struct postgres *db, int64_t since_ms, struct connect_error *error) {
    if (!db->timeout_ms || clock_mono_ms() - since_ms < db->timeout_ms) return 0;

    db->state[0] = 0;
    return connect_fail(error, OE_AGAIN, "PostgreSQL has not answered for %d s", db->timeout_ms / 1000);
}

int postgres_flush(struct postgres *db, struct connect_error *error) {
    int64_t moved_ms = clock_mono_ms();
    for (;;) {
        int rest = db->pq.flush(db->conn);
        if (rest == 0) return 0;
        if (rest < 0) return postgres_fail(db, NULL, error);

        if (is_stopping(db)) return OE_CLOSED;
        if (!connect_wait(db->pq.socket(db->conn), true, WRITE_SLICE_MS)) moved_ms = clock_mono_ms();
        int rc = check_timeout(db, moved_ms, error);
        if (rc) return rc;
    }
}

int postgres_receive(struct postgres *db, int wait_ms, struct connect_error *error) {
    if (is_stopping(db)) return OE_CLOSED;

    /* It reads even if the socket has nothing, because TLS may hold the rest of a record. */
    int fd = db->pq.socket(db->conn);
    if (wait_ms > 0 && fd >= 0) connect_wait(fd, false, wait_ms < WAIT_SLICE_MS ? wait_ms : WAIT_SLICE_MS);
    return db->pq.consumeInput(db->conn) ? 0 : postgres_fail(db, NULL, error);
}

int postgres_next_result(struct postgres *db, struct pg_result **result, struct connect_error *error) {
    int64_t began_ms = clock_mono_ms();
    *result = NULL;

    /* Every other turn does not wait: see postgres_receive. */
    for (bool waits = true; db->pq.isBusy(db->conn); waits = !waits) {
        int rc = check_timeout(db, began_ms, error);
        if (!rc) rc = postgres_receive(db, waits ? WAIT_SLICE_MS : 0, error);
        if (rc) return rc;
    }

    *result = db->pq.getResult(db->conn);
    return 0;
}

/* ---- statements ---- */

int postgres_finish(struct postgres *db, struct pg_result **result, struct connect_error *error) {
    struct pg_result *last = NULL;
    int rc = postgres_flush(db, error);

    /* After a statement's error the rest is read too, so that the connection can take the next one. */
    for (bool has_more = !rc; has_more;) {
        struct pg_result *next;
        struct connect_error later;
        int lost = postgres_next_result(db, &next, rc ? &later : error);
        if (lost && (!rc || lost == OE_CLOSED)) rc = lost;
        if (!next) break;

        int status = db->pq.resultStatus(next);
        if (!rc && (status == PQ_FATAL_ERROR || status == PQ_BAD_RESPONSE))
            rc = postgres_fail(db, next, error);
        has_more = status != PQ_COPY_OUT && status != PQ_COPY_IN && status != PQ_COPY_BOTH &&
                   db->pq.status(db->conn) != PQ_CONNECTION_BAD;
        db->pq.clear(last);
        last = next;
    }

    if (rc || !result) {
        db->pq.clear(last);
        last = NULL;
    }
    if (result) *result = last;
    return rc;
}

int postgres_query(struct postgres *db, const char *sql, const char *const *parameters, int n,
                   struct pg_result **result, struct connect_error *error) {
    if (result) *result = NULL;

    int is_sent = n ? db->pq.sendQueryParams(db->conn, sql, n, NULL, parameters, NULL, NULL, 0)
                    : db->pq.sendQuery(db->conn, sql);
    if (!is_sent) return postgres_fail(db, NULL, error);
    return postgres_finish(db, result, error);
}

int postgres_finds_row(struct postgres *db, const char *sql, const char *parameter, bool *is_found,
                       struct connect_error *error) {
    struct pg_result *result;
    int rc = postgres_query(db, sql, &parameter, parameter != NULL, &result, error);
    *is_found = !rc && db->pq.ntuples(result) > 0;
    db->pq.clear(result);
    return rc;
}

int64_t postgres_number(const struct postgres *db, const struct pg_result *result, int row, int column) {
    return strtoll(postgres_text(db, result, row, column), NULL, 10);
}

static void add_quoted(struct strbuf *sql, struct kstr text, char quote) {
    strbuf_add(sql, &quote, 1);
    for (int32_t i = 0; i < text.len; i++) {
        if (text.s[i] == quote) strbuf_add(sql, &quote, 1);
        strbuf_add(sql, &text.s[i], 1);
    }
    strbuf_add(sql, &quote, 1);
}

void postgres_add_name(struct strbuf *sql, struct kstr name) { add_quoted(sql, name, '"'); }
void postgres_add_text(struct strbuf *sql, struct kstr text) { add_quoted(sql, text, '\''); }
