/* The stream of changes from the slot: reads it into batches, and tells the server what is safe in Kafka.
 * Errors are as for a source.
 *
 * 1. Only a position that Kafka has committed is confirmed.
 * 2. Between transactions the position follows the server's keep-alives, and is stored every few seconds
 *    even without records. So the slot holds no WAL of other tables and databases.
 * 3. A transaction of any size passes in batches: the server has spooled it, and the position counts. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_STREAM_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_STREAM_H

#include "services/connect/connectors/postgres/source/changes.h"
#include "services/connect/connectors/postgres/source/server.h"

/* Zeroed, it has not started. */
struct cdc_stream {
    struct cdc_server *server;
    struct cdc_changes changes;

    /* private */
    int64_t stored_lsn, confirmed_lsn; /* done_lsn of the last offset, and of the last committed one */
    int64_t stored_ms, status_ms;      /* when the last of each was sent */
    int64_t asked_ms;                  /* since when the server owes an answer; 0: it does not */
    bool is_reply_wanted;
    bool has_skipped; /* the server has left out a change, because the publication did not exist then */
};

/* `stored` is committed; slot_lsn is the slot's confirmed position. Free the stream after an error too. */
int cdc_stream_start(struct cdc_stream *stream, struct cdc_server *server, struct cdc_events *events,
                     const struct cdc_position *stored, int64_t slot_lsn, struct connect_error *error);
void cdc_stream_free(struct cdc_stream *stream);

/* Fills an empty batch with records. *is_to_store: the batch must also get changes.position as its offset. */
int cdc_stream_poll(struct cdc_stream *stream, struct source_batch *batch, int wait_ms, bool *is_to_store,
                    struct connect_error *error);
/* The last batch is committed. */
void cdc_stream_confirm(struct cdc_stream *stream);

/* For how long the server has not answered a request for a keep-alive; 0: it has. */
int64_t cdc_stream_silence_ms(const struct cdc_stream *stream);

#endif
