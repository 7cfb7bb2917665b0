#include "services/connect/connectors/postgres/source/heartbeat.h"

#include "base/io/clock.h"

enum { QUERY_TIMEOUT_MS = 10000 }; /* the stream is not read meanwhile */

/* The server must give up before we do. A session that waits for a lock outlives its connection, so each
 * heartbeat would use up another of max_connections. */
static int open_session(struct postgres *db, const struct cdc_settings *settings, struct connect_task *task,
                        struct connect_error *error) {
    int rc = postgres_connect(db, &settings->target, task->guards, &task->is_stopping, error);
    if (rc) return rc;

    db->timeout_ms = QUERY_TIMEOUT_MS;
    return postgres_run(db, "SET lock_timeout = '1s'; SET statement_timeout = '8s'", error);
}

void cdc_heartbeat_poll(struct cdc_heartbeat *heartbeat, const struct cdc_settings *settings,
                        struct connect_task *task) {
    if (!settings->heartbeat_query || !*settings->heartbeat_query || settings->heartbeat_ms <= 0) return;
    if (heartbeat->last_run_ms && clock_mono_ms() - heartbeat->last_run_ms < settings->heartbeat_ms) return;

    struct postgres *db = &heartbeat->db;
    struct connect_error error;
    int rc = db->conn ? 0 : open_session(db, settings, task, &error);
    if (!rc) rc = postgres_run(db, settings->heartbeat_query, &error);
    heartbeat->last_run_ms = clock_mono_ms();

    if (rc) postgres_close(db);
    if (rc && rc != OE_CLOSED) task->warn(task, "heartbeat.action.query has failed. %s", error.message);
}

void cdc_heartbeat_close(struct cdc_heartbeat *heartbeat) { postgres_close(&heartbeat->db); }
