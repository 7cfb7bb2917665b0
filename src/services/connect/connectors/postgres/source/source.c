/* Debezium's connector for PostgreSQL: a snapshot of the tables, then their changes from a logical slot.
 *
 * What a start does depends on what it finds:
 *
 *   offset         slot     it
 *   none           missing  creates the slot, reads the tables as of the slot's point, and streams from there
 *   none, or one   exists   reads the tables as they are now, and streams from the slot's older point. Some
 *   of a snapshot           changes repeat, but a row that was sent and is deleted by now gets its delete
 *   of the stream  exists   streams from the offset, as changes.h says
 *   any            missing  fails, because the changes since the offset are lost
 *
 * With snapshot.mode=always, every start ignores the offset. With when_needed, a start ignores one that the
 * slot cannot serve. Both replace a slot that has lost its WAL. initial_only needs no slot or publication.
 *
 * A former owner of the task that hangs would keep the slot until wal_sender_timeout. It is fenced already,
 * so a start ends its session, which it knows by the task's identity in application_name.
 *
 * The other files of the folder, from the bottom up: pgoutput (parsing), times, types and values (columns),
 * table, defaults, exact and events (records), position (offsets), catalog, checks, publication and server
 * (statements), snapshot, changes and stream (the two phases), migrations and signals (which bring a
 * snapshot back). masks, source_type, identity and heartbeat each serve one optional family of keys.
 * attributes, new_columns and hidden_* follow hidden columns through migrations. */
#include "services/connect/interfaces/source.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/catalog.h"
#include "services/connect/connectors/postgres/source/heartbeat.h"
#include "services/connect/connectors/postgres/source/migrations.h"
#include "services/connect/connectors/postgres/source/publication.h"
#include "services/connect/connectors/postgres/source/signals.h"
#include "services/connect/connectors/postgres/source/snapshot.h"
#include "services/connect/connectors/postgres/source/stream.h"

enum {
    WATCH_MS = 2000,     /* between two checks of the slot */
    SLOT_WAIT_MS = 3000, /* before the status says why the slot is not made yet */
    SLOT_RELEASE_PAUSE_MS = 20,
    VALIDATION_MS = 10000, /* for each statement */
};

struct source {
    struct connect_task *task;
    struct cdc_settings settings;
    struct cdc_server server;
    struct cdc_events events;
    struct cdc_migrations migrations;
    struct cdc_signals signals;
    struct cdc_heartbeat heartbeat;
    char *partition;
    char application[32];

    struct cdc_position position;  /* where the stream starts */
    struct cdc_snapshot *snapshot; /* or NULL */
    int64_t snapshot_began_ms;     /* by the wall clock */
    bool is_resending; /* the snapshot has only the migrated tables, and leaves the position alone */
    bool is_unstored;  /* no offset has that position yet */
    bool is_streaming;
    bool must_restart; /* the last batch's offset asks for a new snapshot */
    struct cdc_stream stream;
    int64_t watched_ms;
    int64_t slot_lsn; /* confirmed, as of then */
};

/* The prefix has no character that JSON would escape. */
static char *make_partition(const char *prefix) { return xasprintf("{\"server\":\"%s\"}", prefix); }

/* The server refuses no row of ours, whatever the state of its error. */
static int as_source_error(int rc) { return rc == OE_MALFORMED ? OE_INVALID : rc; }

/* ---- the start ---- */

/* The server makes a slot only once all transactions that write have ended, which may take any time. */
static int wait_for_slot(struct source *source, struct connect_error *error) {
    struct postgres *db = &source->server.replication;
    int64_t began_ms = clock_mono_ms();

    int rc = postgres_flush(db, error);
    while (!rc && db->pq.isBusy(db->conn)) {
        if (clock_mono_ms() - began_ms >= SLOT_WAIT_MS) {
            struct cdc_slot slot; /* only to notice a silent server */
            rc = cdc_server_read_slot(&source->server, &slot, error);
            if (rc) return rc;

            connect_fail(error, OE_AGAIN,
                         "PostgreSQL creates the slot %s when its older transactions have ended. See "
                         "pg_stat_activity and pg_prepared_xacts.",
                         source->settings.slot);
            if (!source->task->wait(source->task, error, 0)) return OE_CLOSED;
        }
        rc = postgres_receive(db, SLOT_WAIT_MS, error);
    }

    source->task->resume(source->task);
    return rc;
}

/* With a snapshot, the connection's transaction sees exactly what committed before the slot's point. */
static int create_slot(struct source *source, struct connect_error *error) {
    struct postgres *db = &source->server.replication;
    char sql[160];
    snprintf(sql, sizeof sql, "CREATE_REPLICATION_SLOT \"%s\" LOGICAL pgoutput %s", source->settings.slot,
             source->position.is_in_snapshot ? "USE_SNAPSHOT" : "NOEXPORT_SNAPSHOT");
    if (!db->pq.sendQuery(db->conn, sql)) return postgres_fail(db, NULL, error);

    int rc = wait_for_slot(source, error);
    return rc ? rc : postgres_finish(db, NULL, error);
}

static bool recovers_by_snapshot(const struct cdc_settings *settings) {
    return settings->snapshot_mode == CDC_SNAPSHOT_ALWAYS ||
           settings->snapshot_mode == CDC_SNAPSHOT_WHEN_NEEDED;
}

static int fail_lost_slot(const struct cdc_settings *settings, struct connect_error *error) {
    return connect_fail(error, OE_INVALID,
                        "PostgreSQL has removed WAL that the slot %s needed (max_slot_wal_keep_size), so "
                        "changes are lost. Drop the slot. " CDC_START_AGAIN,
                        settings->slot);
}

/* Can the slot give each change after the stored position? */
static int check_position(const struct source *source, const struct cdc_slot *slot,
                          struct connect_error *error) {
    const struct cdc_position *stored = &source->position;
    const char *name = source->settings.slot;

    if (slot->is_lost) return fail_lost_slot(&source->settings, error);
    if (!slot->exists)
        return connect_fail(error, OE_INVALID,
                            "The replication slot %s is gone, so the changes since the connector's offset "
                            "are lost. " CDC_START_AGAIN,
                            name);
    if (stored->done_lsn > slot->wal_end_lsn && !slot->is_standby)
        return connect_fail(error, OE_INVALID,
                            "The connector's offset (" CDC_LSN ") is beyond the end of the WAL (" CDC_LSN
                            "): this is another database, or it was restored. " CDC_START_AGAIN,
                            CDC_LSN_PARTS(stored->done_lsn), CDC_LSN_PARTS(slot->wal_end_lsn));

    /* Debezium's driver may confirm keep-alives without storing them. */
    if (stored->done_lsn && slot->confirmed_lsn > stored->done_lsn && !stored->is_foreign)
        return connect_fail(error, OE_INVALID,
                            "The slot %s (" CDC_LSN ") is beyond the connector's offset (" CDC_LSN
                            "): another program has read it, or it was created again. The changes between "
                            "them are lost. " CDC_START_AGAIN,
                            name, CDC_LSN_PARTS(slot->confirmed_lsn), CDC_LSN_PARTS(stored->done_lsn));
    return 0;
}

/* The next attempt may find the slot free. */
static int claim_slot(struct source *source, const struct cdc_slot *slot, struct connect_error *error) {
    bool is_ending;
    int rc = cdc_server_end_predecessor(&source->server, &is_ending, error);
    if (rc) return rc;

    return connect_fail(error, OE_AGAIN, "The replication slot %s is in use by PostgreSQL's process %d. %s",
                        source->settings.slot, slot->user_pid,
                        is_ending ? "That is an earlier session of this connector, which is being terminated."
                                  : "If that serves another connector, give this one its own slot.name.");
}

/* Decides for a snapshot if the slot has lost changes, and snapshot.mode allows that. */
static int check_slot(struct source *source, struct cdc_slot *slot, bool has_offset,
                      struct connect_error *error) {
    if (slot->user_pid) return claim_slot(source, slot, error);

    int rc = has_offset || slot->is_lost ? check_position(source, slot, error) : 0;
    if (rc && !recovers_by_snapshot(&source->settings)) return rc;
    if (rc) {
        source->task->warn(
            source->task,
            "The slot %s has lost changes, so the connector takes a new snapshot. That sends no "
            "deletes for the rows that were deleted meanwhile.",
            source->settings.slot);
        source->position.is_in_snapshot = true;
    }

    if (!slot->is_lost) return slot->exists ? 0 : cdc_slot_check_room(slot, error);
    slot->exists = false;
    return postgres_query(&source->server.catalog, "SELECT pg_drop_replication_slot($1)",
                          &source->settings.slot, 1, NULL, error);
}

static int begin_snapshot(struct source *source, struct connect_error *error) {
    struct postgres *db = &source->server.replication;
    const struct cdc_table_ids *only = source->is_resending ? &source->migrations.due : NULL;
    source->snapshot_began_ms = clock_wall_ms();
    struct cdc_moment moment = {.lsn = source->position.done_lsn,
                                .time_us = source->snapshot_began_ms * 1000};
    if (!source->is_resending) source->position.time_us = moment.time_us;
    LOG_INFO("connect", "%s: the snapshot begins, at " CDC_LSN, source->task->connector,
             CDC_LSN_PARTS(moment.lsn));

    /* A lock may take any time. */
    db->timeout_ms = 0;
    int rc = cdc_snapshot_begin(&source->server, &source->events, &moment, only, &source->snapshot, error);
    db->timeout_ms = source->settings.timeout_ms;
    return rc;
}

static int begin_transaction(struct source *source, struct connect_error *error) {
    return postgres_run(&source->server.replication, "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ",
                        error);
}

/* A slot that nobody reads would fill the database's disk, so initial_only creates none. */
static int prepare_without_slot(struct source *source, struct connect_error *error) {
    if (!source->position.is_in_snapshot) return 0;

    struct cdc_slot slot;
    int rc = cdc_server_read_slot(&source->server, &slot, error);
    if (!rc) rc = begin_transaction(source, error);
    if (rc) return rc;

    source->position = (struct cdc_position){.done_lsn = slot.wal_end_lsn, .is_in_snapshot = true};
    return begin_snapshot(source, error);
}

static void warn_of_repeats(const struct source *source) {
    struct connect_task *task = source->task;
    if (source->position.is_in_snapshot)
        task->warn(task, "The snapshot was interrupted, and starts again. So some records repeat, and the "
                         "last one of each key is right.");
    else if (source->position.is_foreign && source->position.xid)
        task->warn(task, "The connector continues from an offset of Debezium, so its last change or "
                         "transaction may repeat.");
}

/* The publication comes before the slot, because the server looks it up as of the time of each change. */
static int prepare(struct source *source, bool has_offset, struct cdc_problem *problem) {
    struct cdc_server *server = &source->server;
    struct cdc_position *position = &source->position;
    struct connect_error *error = &problem->error;

    enum cdc_snapshot_mode mode = source->settings.snapshot_mode;
    if (mode != CDC_SNAPSHOT_NO_DATA || !position->is_in_snapshot) warn_of_repeats(source);

    bool is_due = !has_offset || position->is_in_snapshot || mode == CDC_SNAPSHOT_ALWAYS;
    position->is_in_snapshot = is_due && mode != CDC_SNAPSHOT_NO_DATA;
    source->is_unstored = !has_offset;
    if (mode == CDC_SNAPSHOT_INITIAL_ONLY) return prepare_without_slot(source, error);

    struct cdc_slot slot;
    int rc = cdc_server_read_slot(server, &slot, error);
    if (!rc) rc = check_slot(source, &slot, has_offset, error);
    if (rc) return rc;

    struct cdc_check check = {&server->catalog, &source->settings, source->task, .is_new = !has_offset,
                              .will_read = position->is_in_snapshot};
    if (!has_offset || !slot.exists) cdc_migrations_forget(&source->migrations);
    if (!cdc_migrations_knows_past(&source->migrations)) source->events.unwatched_lsn = slot.wal_end_lsn;
    rc = cdc_publication_prepare(&check, problem);
    source->migrations.expects_rows = !position->is_in_snapshot && mode != CDC_SNAPSHOT_NO_DATA;
    if (!rc) rc = cdc_migrations_poll(&source->migrations, error);
    if (!rc && position->is_in_snapshot) rc = begin_transaction(source, error);
    if (!rc && !slot.exists) {
        rc = create_slot(source, error);
        if (!rc) rc = cdc_server_read_slot(server, &slot, error);
    }
    if (rc) return rc;

    if (!position->is_in_snapshot) {
        if (position->done_lsn && position->done_lsn < slot.confirmed_lsn)
            LOG_WARN("connect",
                     "%s: the offset (" CDC_LSN ") is behind the slot (" CDC_LSN
                     "), where the task starts. Changes between them are not sent.",
                     source->task->connector, CDC_LSN_PARTS(position->done_lsn),
                     CDC_LSN_PARTS(slot.confirmed_lsn));
        if (position->done_lsn < slot.confirmed_lsn) position->done_lsn = slot.confirmed_lsn;
        return 0;
    }
    *position = (struct cdc_position){.done_lsn = slot.confirmed_lsn, .is_in_snapshot = true};
    return begin_snapshot(source, error);
}

static void stop_source(void *instance) {
    struct source *source = instance;

    cdc_snapshot_destroy(source->snapshot);
    cdc_stream_free(&source->stream);
    cdc_server_close(&source->server);
    cdc_migrations_free(&source->migrations);
    cdc_signals_free(&source->signals);
    cdc_heartbeat_close(&source->heartbeat);
    cdc_events_free(&source->events);
    cdc_settings_free(&source->settings);
    free(source->partition);
    free(source);
}

static int open_source(struct source *source, const struct connect_config *config,
                       const struct source_offset *offsets, int offsets_n, struct cdc_problem *problem) {
    struct connect_task *task = source->task;
    struct cdc_settings *settings = &source->settings;
    int rc = cdc_settings_read(config, settings, problem);
    if (rc) return rc;

    snprintf(source->application, sizeof source->application, "ottla source %016" PRIx64, task->identity);
    settings->target.application = source->application;
    settings->pipeline = task->pipeline;

    bool has_offset = false;
    source->partition = make_partition(settings->prefix);
    for (int i = 0; i < offsets_n && !has_offset; i++) {
        has_offset = kstr_is(offsets[i].partition, source->partition);
        if (has_offset) rc = cdc_position_read(offsets[i].offset, &source->position, &problem->error);
    }

    if (!rc) rc = cdc_events_init(&source->events, settings, task, clock_entropy(), &problem->error);
    if (rc) return rc;

    cdc_hidden_load(&source->events.hidden, offsets, offsets_n);
    cdc_migrations_init(&source->migrations, &(struct cdc_check){&source->server.catalog, settings, task},
                        &source->events.hidden, offsets, offsets_n);
    /* initial_only keeps no fingerprints, so each attempt sees its tables for the first time. */
    if (!has_offset || settings->snapshot_mode == CDC_SNAPSHOT_INITIAL_ONLY)
        source->events.hidden.newest_table = CDC_NEW_CONNECTOR;

    rc = cdc_server_open(&source->server, settings, task->guards, &task->is_stopping, problem);
    if (!rc) rc = prepare(source, has_offset, problem);
    if (!rc) cdc_signals_load(&source->signals, offsets, offsets_n, &source->migrations.due);
    return rc;
}

static int start_source(struct connect_task *task, const struct connect_config *config,
                        const struct source_offset *offsets, int offsets_n, void **instance,
                        struct connect_error *error) {
    struct cdc_problem problem = {0};
    struct source *source = xcalloc(1, sizeof *source);
    source->task = task;

    int rc = open_source(source, config, offsets, offsets_n, &problem);
    if (rc) {
        *error = problem.error;
        stop_source(source);
        return as_source_error(rc);
    }
    *instance = source;
    return 0;
}

/* ---- polls ---- */

/* Updates the figures of the status, and notices a server that has gone silent. */
static int watch_slot(struct source *source, struct connect_error *error) {
    struct connect_task *task = source->task;
    int64_t now_ms = clock_mono_ms();
    if (source->watched_ms && now_ms - source->watched_ms < WATCH_MS) return 0;
    source->watched_ms = now_ms;

    struct cdc_slot slot;
    int rc = cdc_server_read_slot(&source->server, &slot, error);
    if (rc) return rc;

    /* Until the stream has the slot, another program can drop or read it. */
    if (!source->is_streaming || slot.is_lost) rc = check_position(source, &slot, error);
    if (rc) return recovers_by_snapshot(&source->settings) ? OE_AGAIN : rc;

    const struct cdc_position *position =
        source->is_streaming ? &source->stream.changes.position : &source->position;
    source->slot_lsn = slot.confirmed_lsn;
    task->slot_bytes = slot.held_bytes;
    task->behind_bytes = slot.wal_end_lsn > position->done_lsn ? slot.wal_end_lsn - position->done_lsn : 0;

    /* While the server decodes a large transaction it may not answer, and would start over with each try. */
    int timeout_ms = source->settings.timeout_ms;
    bool is_working = slot.user_pid && !slot.is_user_idle;
    if (timeout_ms && !is_working && cdc_stream_silence_ms(&source->stream) >= timeout_ms)
        return connect_fail(error, OE_AGAIN, "PostgreSQL has not answered for %d s", timeout_ms / 1000);
    return 0;
}

static int add_offset(const struct source *source, const struct cdc_position *position,
                      struct source_batch *batch, struct connect_error *error) {
    const char *offset = cdc_position_write(position, batch->arena);
    if (!offset) return cdc_fail_size(NULL, error);

    vec_push(&batch->offsets, (struct source_offset){kstr_of(source->partition), kstr_of(offset)});
    return 0;
}

static int poll_snapshot(struct source *source, struct source_batch *batch, int wait_ms,
                         struct connect_error *error) {
    bool is_done;
    batch->is_in_snapshot = true;
    int rc = cdc_snapshot_poll(source->snapshot, batch, wait_ms, &is_done, error);
    source->task->behind_ms = clock_wall_ms() - source->snapshot_began_ms;
    if (rc || (!is_done && !batch->records.n)) return rc;

    if (is_done) {
        LOG_INFO("connect", "%s: the snapshot has ended", source->task->connector);
        source->position.is_in_snapshot = batch->is_in_snapshot = false;
        if (source->is_resending) source->migrations.due.n = 0;
        source->is_resending = false;
        source->watched_ms = 0;
    }
    source->is_unstored = false;
    return add_offset(source, &source->position, batch, error);
}

/* Stores the offset of an unfinished snapshot, which the next start will take. */
static int request_snapshot(struct source *source, struct source_batch *batch, struct connect_error *error) {
    source->task->warn(source->task,
                       "The database has lost transactions that were sent, so the connector takes a new "
                       "snapshot. That sends no deletes for their rows.");
    source->must_restart = true;
    return add_offset(source, &(struct cdc_position){.done_lsn = source->slot_lsn, .is_in_snapshot = true},
                      batch, error);
}

static int poll_stream(struct source *source, struct source_batch *batch, int wait_ms,
                       struct connect_error *error) {
    struct cdc_stream *stream = &source->stream;
    if (!source->is_streaming) {
        cdc_snapshot_destroy(source->snapshot);
        source->snapshot = NULL;
        source->is_streaming = true;
        int rc = cdc_stream_start(stream, &source->server, &source->events, &source->position,
                                  source->slot_lsn, error);
        if (rc) return rc;
    }

    cdc_heartbeat_poll(&source->heartbeat, &source->settings, source->task);

    bool is_to_store;
    int rc = cdc_stream_poll(stream, batch, wait_ms, &is_to_store, error);
    if (stream->changes.is_history_lost && recovers_by_snapshot(&source->settings))
        return request_snapshot(source, batch, error);

    /* In that mode a restart would send all tables again. */
    bool may_restart = source->settings.snapshot_mode != CDC_SNAPSHOT_ALWAYS;
    if (!rc && may_restart) rc = cdc_changes_check_dropped(&stream->changes, &batch->wants_restart, error);
    if (rc) return rc;
    is_to_store |= batch->wants_restart; /* or the next instance would come by the same tables */

    /* The two clocks may differ. */
    const struct cdc_position *position = &stream->changes.position;
    int64_t age_ms = clock_wall_ms() - position->time_us / 1000;
    bool is_busy = batch->records.n || cdc_position_is_in_transaction(position);
    source->task->behind_ms = is_busy && age_ms > 0 ? age_ms : 0;

    return is_to_store ? add_offset(source, position, batch, error) : 0;
}

static bool is_time_to_resend(const struct source *source) {
    const struct cdc_changes *changes = &source->stream.changes;
    return source->is_streaming && source->migrations.due.n && !cdc_changes_is_catching_up(changes) &&
           changes->position.done_lsn >= source->migrations.due_lsn;
}

/* Until our closed session has ended, it may still move the slot. */
static int wait_for_release(struct source *source, struct connect_error *error) {
    for (int64_t began_ms = clock_mono_ms();; clock_sleep_ms(SLOT_RELEASE_PAUSE_MS)) {
        struct cdc_slot slot;
        int rc = cdc_server_read_slot(&source->server, &slot, error);
        if (rc || !slot.user_pid) return rc;
        if (clock_mono_ms() - began_ms >= SLOT_WAIT_MS) return claim_slot(source, &slot, error);
    }
}

/* Interrupts the stream for a snapshot of the migrated tables. It continues from the same position. */
static int begin_resending(struct source *source, struct connect_error *error) {
    ASSERT(!source->snapshot);
    source->position = source->stream.changes.position;
    source->is_streaming = false;
    source->is_resending = true;
    cdc_server_close(&source->server);
    cdc_stream_free(&source->stream);
    source->stream = (struct cdc_stream){0};

    struct cdc_problem problem = {0};
    int rc = cdc_server_open(&source->server, &source->settings, source->task->guards,
                             &source->task->is_stopping, &problem);
    if (rc) *error = problem.error;
    if (!rc) rc = wait_for_release(source, error);
    if (!rc) rc = begin_transaction(source, error);
    return rc ? rc : begin_snapshot(source, error);
}

static int poll_with_slot(struct source *source, struct source_batch *batch, int wait_ms,
                          struct connect_error *error) {
    int rc = watch_slot(source, error);
    if (!rc && source->is_streaming) rc = cdc_migrations_poll(&source->migrations, error);
    if (!rc && is_time_to_resend(source)) rc = begin_resending(source, error);
    if (rc) return rc;

    if (source->position.is_in_snapshot || source->is_resending)
        return poll_snapshot(source, batch, wait_ms, error);
    if (!source->is_unstored) return poll_stream(source, batch, wait_ms, error);

    /* Without a snapshot, this first offset is what lets a later start notice that the slot is gone. */
    source->is_unstored = false;
    return add_offset(source, &source->position, batch, error);
}

static int poll_without_slot(struct source *source, struct source_batch *batch, int wait_ms,
                             struct connect_error *error) {
    if (source->position.is_in_snapshot) {
        int rc = poll_snapshot(source, batch, wait_ms, error);
        return rc ? rc : cdc_hidden_store(&source->events.hidden, batch, error);
    }

    cdc_server_close(&source->server);
    source->task->behind_ms = 0;
    clock_sleep_ms(wait_ms);
    return 0;
}

static int poll_source(void *instance, struct source_batch *batch, int wait_ms, struct connect_error *error) {
    struct source *source = instance;
    if (source->must_restart) return connect_fail(error, OE_AGAIN, "The task restarts for a new snapshot.");
    if (source->settings.snapshot_mode == CDC_SNAPSHOT_INITIAL_ONLY)
        return as_source_error(poll_without_slot(source, batch, wait_ms, error));

    int rc = poll_with_slot(source, batch, wait_ms, error);
    if (!rc)
        rc = cdc_signals_handle(&source->signals, &source->server.catalog, &source->events,
                                &source->migrations.due, batch, error);
    cdc_migrations_note_sent(&source->migrations, &source->events);
    if (!rc) rc = cdc_hidden_store(&source->events.hidden, batch, error);
    if (!rc) rc = cdc_migrations_store(&source->migrations, batch, error);
    return as_source_error(rc);
}

static void confirm_batch(void *instance) {
    struct source *source = instance;
    if (source->is_streaming) cdc_stream_confirm(&source->stream);
}

/* ---- without an instance ---- */

/* A slot that is in use is no problem: the connector may be running. */
static int try_server(struct cdc_server *server, const struct cdc_settings *settings,
                      const struct connect_guards *guards, struct connect_problems *problems,
                      struct cdc_problem *problem) {
    int rc = cdc_server_open(server, settings, guards, NULL, problem);
    if (rc || settings->snapshot_mode == CDC_SNAPSHOT_INITIAL_ONLY) return rc;

    struct cdc_slot slot;
    problem->key = "slot.name";
    rc = cdc_server_read_slot(server, &slot, &problem->error);
    if (!rc && slot.is_lost && !recovers_by_snapshot(settings))
        rc = fail_lost_slot(settings, &problem->error);
    if (!rc && !slot.exists) rc = cdc_slot_check_room(&slot, &problem->error);
    if (rc) return rc;

    /* A table that is locked for the moment says nothing about the configuration. */
    bool will_read = settings->snapshot_mode != CDC_SNAPSHOT_NO_DATA && !slot.exists;
    struct cdc_check check = {&server->catalog, settings, .problems = problems, .is_new = !slot.exists,
                              .will_read = will_read};
    rc = cdc_publication_prepare(&check, problem);
    return rc == OE_AGAIN && !strcmp(server->catalog.state, "55P03") ? 0 : rc;
}

/* No publication avoids this without losing changes. PostgreSQL sends an update or a delete only if the table
 * was published for it at that time, which is also when it demands a replica identity. So `filtered` misses a
 * new table's first changes. Adding a publication of all inserts would leave deleted rows in the topic. */
static void warn_of_later_tables(struct postgres *db, const struct cdc_settings *settings,
                                 struct connect_problems *problems) {
    if (settings->publish != CDC_PUBLISH_ALL || settings->snapshot_mode == CDC_SNAPSHOT_INITIAL_ONLY) return;

    struct pg_result *result;
    struct connect_error error;
    if (!postgres_query(db, "SELECT FROM pg_publication WHERE pubname = $1", &settings->publication, 1,
                        &result, &error)) {
        bool exists = db->pq.ntuples(result);
        db->pq.clear(result);
        if (exists) return;
    }

    connect_warning_add(
        problems, "publication.autocreate.mode",
        "With publication.autocreate.mode=all_tables, PostgreSQL will refuse your application's UPDATE and "
        "DELETE on any table that is later created without a primary key. If you create such tables, use "
        "filtered instead, and drop the publication %s.",
        settings->publication);
}

static void validate(const struct connect_config *config, const struct connect_guards *guards,
                     struct connect_problems *problems) {
    struct cdc_settings settings;
    struct cdc_server server = {0};
    struct cdc_problem problem = {0};

    int rc = cdc_settings_read(config, &settings, &problem);
    settings.timeout_ms = VALIDATION_MS;
    if (!rc) rc = try_server(&server, &settings, guards, problems, &problem);
    if (rc)
        connect_problem_add(problems, problem.key, "%s", problem.error.message);
    else
        warn_of_later_tables(&server.catalog, &settings, problems);

    cdc_server_close(&server);
    cdc_settings_free(&settings);
}

static int measure_slot(struct connect_task *task, const struct connect_config *config) {
    struct cdc_settings settings;
    struct cdc_problem problem = {0};
    int64_t held_bytes = -1;

    int rc = cdc_settings_read(config, &settings, &problem);
    settings.timeout_ms = VALIDATION_MS;
    if (!rc) rc = cdc_slot_measure(&settings, task->guards, &task->is_stopping, &held_bytes, &problem.error);
    task->slot_bytes = held_bytes;

    cdc_settings_free(&settings);
    return as_source_error(rc);
}

static const char *parting_note(const struct connect_config *config, struct arena *arena) {
    if (connect_config_choice(config, "snapshot.mode") == CDC_SNAPSHOT_INITIAL_ONLY) return NULL;

    const char *slot = connect_config_text(config, "slot.name");
    return arena_printf(
        arena,
        "The replication slot %s remains, and PostgreSQL keeps all new WAL for it until its disk is full. "
        "Unless a connector will continue from that slot, run: SELECT pg_drop_replication_slot('%s')",
        slot, slot);
}

static int check_offset(const struct connect_config *config, const struct source_offset *offset,
                        struct connect_error *error) {
    /* Null removes an offset, also one of an earlier topic.prefix. */
    if (offset->offset.len < 0) return 0;

    struct cdc_position position;
    char *partition = make_partition(connect_config_text(config, "topic.prefix"));
    int rc = cdc_position_read(offset->offset, &position, error);
    if (!kstr_is(offset->partition, partition))
        rc = connect_fail(error, OE_INVALID, "The connector's only partition is %s", partition);
    free(partition);
    return rc;
}

const struct connect_source postgres_source = {
    .plugin = {CONNECT_SOURCE, "io.debezium.connector.postgresql.PostgresConnector",
               "Rows and changes of PostgreSQL's tables", cdc_keys, validate, cdc_keys_review},
    .task_class = "io.debezium.connector.postgresql.PostgresConnectorTask",
    .parting_note = parting_note,
    .check_offset = check_offset,
    .measure_slot = measure_slot,
    .start = start_source,
    .poll = poll_source,
    .committed = confirm_batch,
    .stop = stop_source,
};
