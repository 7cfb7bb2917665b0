/* Makes Debezium's records of rows and changes. Pure, but for warnings.
 *
 * No value is dropped or made up to fit its column's schema. A record with such a value gets a schema of its
 * own, in which that column is optional, or a string with PostgreSQL's text. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_EVENTS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_EVENTS_H

#include "services/connect/connectors/postgres/source/hidden_columns.h"
#include "services/connect/connectors/postgres/source/pgoutput.h"
#include "services/connect/connectors/postgres/source/table.h"
#include "services/connect/interfaces/source.h"

enum { CDC_CONTEXT_HEADERS = 4, CDC_UUID_TEXT = 37 };

struct cdc_count {
    char *table;
    int64_t events;
};

/* A row that was inserted into the signal table. It owns its texts. */
struct cdc_signal {
    char *id, *type, *data;
};

/* Records point into it, so it does not move. */
/* A record's schema has had the initial values (hints.h) of a table's columns, up to that column. */
struct cdc_announcement {
    uint32_t table;
    int column;
};

struct cdc_events {
    const struct cdc_settings *settings;
    struct connect_task *task;
    struct cdc_schemas schemas;
    char *boundary_topic;
    char run_id[CDC_UUID_TEXT];
    struct connect_header context[CDC_CONTEXT_HEADERS];

    VEC(struct cdc_signal) signals; /* until signals.h has handled them */
    struct cdc_hidden_columns hidden;
    VEC(struct source_schema_note) notes; /* at most one for each topic */

    /* Event counts of the current transaction, with provide.transaction.metadata. */
    int64_t events;
    VEC(struct cdc_count) counts;

    VEC(struct cdc_announcement) announcements; /* until cdc_migrations_note_sent takes them */
    int64_t unwatched_lsn; /* no fingerprint (migrations.h) covers the changes before it */
};

/* Where and when something happened. What it points to lives as long as the batch. */
struct cdc_moment {
    int64_t lsn;
    int64_t last_commit_lsn; /* 0: none */
    int64_t time_us, now_ms;
    uint32_t xid;         /* 0: none */
    const char *snapshot; /* the row's place in a snapshot; NULL: it is a change */
    const char *origin;   /* or NULL */
    int64_t origin_lsn;
};

/* Errors of all these are OE_INVALID. Free it after one too. `seed` makes the id of this run. */
int cdc_events_init(struct cdc_events *events, const struct cdc_settings *settings, struct connect_task *task,
                    uint64_t seed, struct connect_error *error);
void cdc_events_forget_signals(struct cdc_events *events);
void cdc_events_free(struct cdc_events *events);

struct cdc_change {
    char operation; /* r, c, u, d or t */
    struct cdc_table *table;
    struct pgoutput_row old_row, new_row; /* those that the operation has, with a value for each column */
};

/* Adds up to three records, which borrow from the table and the rows. It may replace the rows' values. */
int cdc_events_add_change(struct cdc_events *events, const struct cdc_change *change,
                          const struct cdc_moment *moment, struct source_batch *batch,
                          struct connect_error *error);
/* A transaction's begin or end: adds a record with provide.transaction.metadata. */
int cdc_events_add_boundary(struct cdc_events *events, bool is_begin, const struct cdc_moment *moment,
                            struct source_batch *batch, struct connect_error *error);

/* For a row that does not fit into the batch's arena. `table` may be NULL. */
int cdc_fail_size(const struct cdc_table *table, struct connect_error *error);

#endif
