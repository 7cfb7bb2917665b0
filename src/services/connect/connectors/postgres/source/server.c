#include "services/connect/connectors/postgres/source/server.h"

#include "services/connect/connectors/postgres/source/catalog.h"

enum { OLDEST_VERSION = 120000 };

/* The formats are those that values.c reads. With row_security off, a policy that would hide rows from the
 * snapshot is an error. Versions differ in the timeouts that they have. */
#define SESSION                                                                                              \
    "SET search_path = pg_catalog; SET IntervalStyle = iso_8601; SET lc_monetary = 'C'; "                    \
    "SET row_security = off; SET jit = off; SET client_min_messages = warning; "                             \
    "SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('statement_timeout', "              \
    "'lock_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout', 'transaction_timeout')"

static int open_connection(struct cdc_server *server, struct postgres *db,
                           const struct connect_guards *guards, const atomic_bool *is_stopping,
                           struct connect_error *error) {
    struct postgres_target target = server->settings->target;
    target.is_for_replication = db == &server->replication;
    int rc = postgres_connect(db, &target, guards, is_stopping, error);
    if (rc) return rc;

    if (db->pq.serverVersion(db->conn) < OLDEST_VERSION)
        return connect_fail(error, OE_INVALID, "The connector needs PostgreSQL 12 or newer");
    db->timeout_ms = server->settings->timeout_ms;
    rc = postgres_run(db, SESSION, error);
    if (rc || !target.is_for_replication) return rc;

    /* SQL_ASCII allows any bytes. The server would refuse those that are not UTF-8 without naming their
     * table, and even in a column that is excluded. events.c checks them instead. */
    return postgres_run(db,
                        "SELECT set_config('client_encoding', 'SQL_ASCII', false) "
                        "WHERE current_setting('server_encoding') = 'SQL_ASCII'",
                        error);
}

static const char *blame_login(const struct postgres *db) {
    if (!strcmp(db->state, "28P01")) return "database.password";
    if (!strncmp(db->state, "28", 2) || !strcmp(db->state, "42501")) return "database.user";
    if (!strcmp(db->state, "3D000")) return "database.dbname";
    return "database.hostname";
}

static int check_wal_level(struct postgres *db, struct connect_error *error) {
    struct pg_result *result;
    int rc = cdc_query(db, &result, error, "SHOW wal_level");
    if (rc) return rc;

    const char *level = postgres_text(db, result, 0, 0);
    if (strcmp(level, "logical"))
        rc = connect_fail(error, OE_INVALID,
                          "PostgreSQL's wal_level is %s. Run ALTER SYSTEM SET wal_level = logical, and "
                          "restart it.",
                          level);
    db->pq.clear(result);
    return rc;
}

int cdc_server_open(struct cdc_server *server, const struct cdc_settings *settings,
                    const struct connect_guards *guards, const atomic_bool *is_stopping,
                    struct cdc_problem *problem) {
    struct connect_error *error = &problem->error;
    *server = (struct cdc_server){settings};

    int rc = open_connection(server, &server->catalog, guards, is_stopping, error);
    problem->key = blame_login(&server->catalog);
    if (!rc) rc = check_wal_level(&server->catalog, error);
    if (rc) return rc;

    /* Hosted services grant this right in ways of their own, so only an attempt shows whether we have it. */
    rc = open_connection(server, &server->replication, guards, is_stopping, error);
    problem->key = blame_login(&server->replication);
    if (rc != OE_INVALID || strcmp(server->replication.state, "42501")) return rc;

    struct connect_error cause = *error;
    return connect_fail(error, rc, "The role may not replicate. Run ALTER ROLE %s REPLICATION. %s",
                        settings->target.user, cause.message);
}

void cdc_server_close(struct cdc_server *server) {
    postgres_close(&server->replication);
    postgres_close(&server->catalog);
}

/* ---- the slot ---- */

#define WAL_END_SQL                                                                                          \
    "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END"
#define HELD_SQL "greatest(" WAL_END_SQL " - restart_lsn, 0)"

int cdc_server_read_slot(struct cdc_server *server, struct cdc_slot *slot, struct connect_error *error) {
    enum { EXISTS, IS_OURS, IS_LOST, PID, IS_IDLE, CONFIRMED, HELD, WAL_END, IS_STANDBY, HAS_FREE };
    struct postgres *db = &server->catalog;
    const char *name = server->settings->slot;

    /* By way of JSON, because version 12 has no wal_status. */
    struct pg_result *result;
    int rc = postgres_query(
        db,
        "SELECT slot_name IS NOT NULL, plugin = 'pgoutput' AND database = current_database(), "
        " to_jsonb(s) ->> 'wal_status' = 'lost', active_pid, "
        " (SELECT wait_event_type IN ('Client', 'Activity') FROM pg_stat_get_activity(active_pid) "
        "  WHERE pid = active_pid), "
        " confirmed_flush_lsn - '0/0', " HELD_SQL ", " WAL_END_SQL " - '0/0', "
        " pg_is_in_recovery(), "
        " (SELECT count(*) FROM pg_replication_slots) < current_setting('max_replication_slots')::int "
        "FROM (SELECT) AS one LEFT JOIN pg_replication_slots s ON slot_name = $1",
        &name, 1, &result, error);
    if (rc) return rc;

    *slot = (struct cdc_slot){
        .exists = postgres_bool(db, result, 0, EXISTS),
        .is_lost = postgres_bool(db, result, 0, IS_LOST),
        .user_pid = (int)postgres_number(db, result, 0, PID),
        .is_user_idle = postgres_bool(db, result, 0, IS_IDLE),
        .confirmed_lsn = postgres_number(db, result, 0, CONFIRMED),
        .held_bytes = postgres_number(db, result, 0, HELD),
        .wal_end_lsn = postgres_number(db, result, 0, WAL_END),
        .is_standby = postgres_bool(db, result, 0, IS_STANDBY),
        .has_free_slot = postgres_bool(db, result, 0, HAS_FREE),
    };

    if (slot->exists && !postgres_bool(db, result, 0, IS_OURS))
        rc = connect_fail(error, OE_INVALID,
                          "The slot %s belongs to another database, or does not use pgoutput. Give another "
                          "slot.name.",
                          name);
    db->pq.clear(result);
    return rc;
}

/* One statement finds the session and ends it, so that its pid has no time to go to another. */
int cdc_server_end_predecessor(struct cdc_server *server, bool *is_ending, struct connect_error *error) {
    struct postgres *db = &server->catalog;
    const char *const parameters[] = {server->settings->slot, server->settings->target.application};
    struct pg_result *result;
    *is_ending = false;

    int rc = postgres_query(db,
                            "SELECT pg_terminate_backend(a.pid) "
                            "FROM pg_replication_slots s JOIN pg_stat_activity a ON a.pid = s.active_pid "
                            "WHERE s.slot_name = $1 AND a.application_name = $2 AND a.usename = session_user",
                            parameters, 2, &result, error);
    /* Without the right to do that, wal_sender_timeout frees the slot. */
    if (rc) return strcmp(db->state, "42501") ? rc : 0;

    *is_ending = db->pq.ntuples(result) > 0;
    db->pq.clear(result);
    return 0;
}

int cdc_slot_measure(const struct cdc_settings *settings, const struct connect_guards *guards,
                     const atomic_bool *is_stopping, int64_t *held_bytes, struct connect_error *error) {
    struct cdc_server server = {settings};
    struct postgres *db = &server.catalog;
    struct pg_result *result;

    int rc = open_connection(&server, db, guards, is_stopping, error);
    if (!rc)
        rc = postgres_query(
            db, "SELECT coalesce(max(" HELD_SQL "), 0) FROM pg_replication_slots WHERE slot_name = $1",
            &settings->slot, 1, &result, error);
    if (!rc) {
        *held_bytes = postgres_number(db, result, 0, 0);
        db->pq.clear(result);
    }

    cdc_server_close(&server);
    return rc;
}

int cdc_slot_check_room(const struct cdc_slot *slot, struct connect_error *error) {
    if (slot->has_free_slot) return 0;
    return connect_fail(error, OE_INVALID,
                        "All of PostgreSQL's replication slots are taken. Drop one that is not needed (see "
                        "pg_replication_slots), or raise max_replication_slots and restart it.");
}

/* ---- COPY ---- */

int cdc_server_read_data(struct cdc_server *server, struct kstr *data, struct connect_error *error) {
    enum { COPY_HAS_ENDED = -1 };
    struct postgres *db = &server->replication;
    char *bytes = NULL;
    *data = (struct kstr){0};

    int len = db->pq.getCopyData(db->conn, &bytes, true);
    if (!len) {
        int rc = postgres_receive(db, 0, error);
        if (rc) return rc;
        len = db->pq.getCopyData(db->conn, &bytes, true);
    }

    if (len >= 0) {
        *data = (struct kstr){bytes, len};
        return 0;
    }
    if (len != COPY_HAS_ENDED) return postgres_fail(db, NULL, error);

    int rc = postgres_finish(db, NULL, error);
    return rc ? rc : OE_SHORT;
}

void cdc_server_free_data(struct cdc_server *server, struct kstr *data) {
    if (data->s) server->replication.pq.freemem((void *)data->s);
    *data = (struct kstr){0};
}
