#include "services/connect/connectors/postgres/source/stream.h"

#include "base/io/clock.h"
#include "base/log.h"
#include "services/connect/connectors/postgres/source/catalog.h"
#include "services/connect/connectors/postgres/source/snapshot.h"

enum {
    STATUS_MS = 1000,
    IDLE_STORE_MS = 5000,
    /* Each batch is a transaction in Kafka, so one that has records waits for more: briefly, or longer if
     * PostgreSQL's transaction has not ended yet. */
    LINGER_MS = 10,
    LINGER_IN_TRANSACTION_MS = 200,
    /* The server writes each message by itself. After a pause one read takes hundreds of them. */
    GATHER_MS = 2,
};

#define PUBLICATION_ADVICE                                                                                   \
    "A slot can only be read with a publication that existed at the time of its changes. Give that one's "   \
    "name, or drop the slot and delete the connector's offsets for a new snapshot."

/* Where older versions fail, PostgreSQL 18 only warns and skips the change. The message may be translated. */
static void receive_notice(void *context, const struct pg_result *notice) {
    struct cdc_stream *stream = context;
    const struct libpq *pq = &stream->server->replication.pq;
    const char *state = pq->resultErrorField(notice, PQ_FIELD_STATE);
    const char *message = pq->resultErrorField(notice, PQ_FIELD_MESSAGE);
    if (!state || !message) return;

    LOG_LIMITED(LOG_WARN, "connect", "PostgreSQL: %s", message);
    if (!strcmp(state, "55000") && strstr(message, stream->server->settings->publication))
        stream->has_skipped = true;
}

int cdc_stream_start(struct cdc_stream *stream, struct cdc_server *server, struct cdc_events *events,
                     const struct cdc_position *stored, int64_t slot_lsn, struct connect_error *error) {
    *stream = (struct cdc_stream){
        .server = server,
        .stored_lsn = slot_lsn,
        .confirmed_lsn = slot_lsn,
        .stored_ms = clock_mono_ms(),
    };
    int64_t start_lsn = cdc_changes_init(&stream->changes, &server->catalog, events, stored, slot_lsn);
    server->replication.pq.setNoticeReceiver(server->replication.conn, receive_notice, stream);

    /* The option is a text with a list of names in it. */
    struct strbuf name, sql;
    strbuf_init(&name, CDC_SQL_MAX);
    postgres_add_name(&name, kstr_of(server->settings->publication));

    strbuf_init(&sql, CDC_SQL_MAX);
    strbuf_addf(&sql, "START_REPLICATION SLOT \"%s\" LOGICAL " CDC_LSN, server->settings->slot,
                CDC_LSN_PARTS(start_lsn));
    strbuf_adds(&sql, " (proto_version '1', publication_names ");
    postgres_add_text(&sql, kstr_of(strbuf_str(&name)));
    strbuf_adds(&sql, ")");
    strbuf_free(&name);
    return cdc_query_buffer(&server->replication, &sql, NULL, error);
}

void cdc_stream_free(struct cdc_stream *stream) { cdc_changes_free(&stream->changes); }

/* ---- to the server ---- */

static int send_status(struct cdc_stream *stream, bool wants_reply, struct connect_error *error) {
    struct postgres *db = &stream->server->replication;
    char status[PGOUTPUT_STATUS_BYTES];
    pgoutput_write_status(status, stream->changes.position.done_lsn, stream->confirmed_lsn, clock_wall_ms(),
                          wants_reply);

    stream->status_ms = clock_mono_ms();
    stream->is_reply_wanted = false;
    if (wants_reply && !stream->asked_ms) stream->asked_ms = stream->status_ms;

    if (db->pq.putCopyData(db->conn, status, sizeof status) < 0) return postgres_fail(db, NULL, error);
    return postgres_flush(db, error);
}

void cdc_stream_confirm(struct cdc_stream *stream) {
    if (stream->confirmed_lsn == stream->stored_lsn) return;
    stream->confirmed_lsn = stream->stored_lsn;

    /* If the connection is broken, the next poll says so. */
    struct connect_error ignored;
    send_status(stream, false, &ignored);
}

int64_t cdc_stream_silence_ms(const struct cdc_stream *stream) {
    return stream->asked_ms ? stream->status_ms - stream->asked_ms : 0;
}

/* ---- from the server ---- */

static int explain_end(const struct cdc_stream *stream, int rc, struct connect_error *error) {
    if (rc == OE_SHORT) return connect_fail(error, OE_AGAIN, "PostgreSQL has ended the stream of changes");

    /* A few encodings, such as WIN1252, allow bytes that mean no character. */
    const struct connect_error cause = *error;
    if (rc == OE_MALFORMED)
        return connect_fail(error, rc,
                            "%s. PostgreSQL cannot send the next change. Correct its row, and then drop the "
                            "slot. " CDC_START_AGAIN,
                            cause.message);

    if (rc != OE_INVALID || strcmp(stream->server->replication.state, "42704")) return rc;
    return connect_fail(error, rc, "%s. " PUBLICATION_ADVICE, cause.message);
}

/* *has_read: there was a frame. */
static int read_frame(struct cdc_stream *stream, struct source_batch *batch, bool *has_read,
                      struct connect_error *error) {
    struct kstr data;
    int rc = cdc_server_read_data(stream->server, &data, error);
    *has_read = data.len;
    if (rc) return explain_end(stream, rc, error);
    if (!data.len) return 0;

    struct pgoutput_frame frame;
    if (stream->has_skipped) {
        rc = connect_fail(
            error, OE_INVALID,
            "PostgreSQL skips changes from a time when the publication %s did not exist. " PUBLICATION_ADVICE,
            stream->server->settings->publication);
    } else if (pgoutput_read_frame(data, &frame)) {
        rc = connect_fail(error, OE_INVALID, "PostgreSQL's stream of changes has a malformed frame");
    } else {
        rc = cdc_changes_add(&stream->changes, &frame, batch, error);
        stream->is_reply_wanted |= frame.wants_reply;
        stream->asked_ms = 0;
    }
    cdc_server_free_data(stream->server, &data);
    return rc;
}

static int fill_batch(struct cdc_stream *stream, struct source_batch *batch, int wait_ms,
                      struct connect_error *error) {
    int64_t deadline_ms = clock_mono_ms() + (wait_ms < STATUS_MS ? wait_ms : STATUS_MS);
    int64_t first_record_ms = 0;
    bool is_flowing = false;

    while (!cdc_batch_is_full(batch) && !stream->is_reply_wanted) {
        bool has_read;
        int rc = read_frame(stream, batch, &has_read, error);
        if (rc) return rc;
        is_flowing |= has_read;
        if (has_read) continue;

        int64_t now_ms = clock_mono_ms();
        if (batch->records.n) {
            if (!first_record_ms) first_record_ms = now_ms;
            bool is_in_transaction = cdc_position_is_in_transaction(&stream->changes.position);
            deadline_ms = first_record_ms + (is_in_transaction ? LINGER_IN_TRANSACTION_MS : LINGER_MS);
        }
        if (now_ms >= deadline_ms) return 0;

        if (is_flowing) clock_sleep_ms(GATHER_MS);
        rc = postgres_receive(&stream->server->replication, is_flowing ? 0 : (int)(deadline_ms - now_ms),
                              error);
        if (rc) return rc;
        is_flowing = false;
    }
    return 0;
}

int cdc_stream_poll(struct cdc_stream *stream, struct source_batch *batch, int wait_ms, bool *is_to_store,
                    struct connect_error *error) {
    cdc_changes_begin_batch(&stream->changes);
    int rc = fill_batch(stream, batch, wait_ms, error);
    if (rc) return rc;

    /* A server that shuts down asks for replies until all that it has sent is confirmed. */
    int64_t now_ms = clock_mono_ms(), done_lsn = stream->changes.position.done_lsn;
    bool is_due = stream->is_reply_wanted || now_ms - stream->stored_ms >= IDLE_STORE_MS;
    bool has_moved = done_lsn != stream->stored_lsn && !cdc_changes_is_catching_up(&stream->changes);
    *is_to_store = batch->records.n || (has_moved && is_due);
    if (*is_to_store) {
        stream->stored_lsn = done_lsn;
        stream->stored_ms = now_ms;
    }

    if (!stream->is_reply_wanted && now_ms - stream->status_ms < STATUS_MS) return 0;
    return send_status(stream, !stream->is_reply_wanted, error);
}
