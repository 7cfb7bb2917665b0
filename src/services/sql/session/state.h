/* What the files of this folder share of a session.
 *
 *   session.c      the calls of session.h: timeouts, cancelling, and what an error does
 *   statements.c   the table of the kinds of statements; most other files implement some of them
 *   portal.c       one use of a statement, and the position in its rows
 *   select.c       from a query's tree to its rows, by catalog, compiler and engine */
#ifndef OTTLA_SERVICES_SQL_SESSION_STATE_H
#define OTTLA_SERVICES_SQL_SESSION_STATE_H

#include "base/hashmap.h"
#include "services/sql/continuous/listing.h"
#include "services/sql/session/alarm.h"
#include "services/sql/session/session.h"
#include "services/sql/session/transaction.h"

struct sql_session {
    struct sql_session_options options;
    struct sql_receiver *receiver;
    struct sql_tables *tables;
    struct sql_listing queries;
    struct sql_engine *engine; /* NULL until a statement needs it */
    bool has_written_file;     /* the limits' output_path */
    bool has_checked_brokers;  /* whether they all guard the catalog (ddl.h) */

    struct sql_setting_values *settings;
    struct sql_setting_values *initial;  /* what RESET goes back to */
    struct sql_setting_values *reported; /* what the client has been sent */
    struct sql_transaction transaction;

    struct hashmap prepared; /* struct sql_prepared by name */
    size_t prepared_bytes;
    bool has_described_numerics;      /* in the place of guessed types (prepared.h) */
    VEC(struct sql_portal *) portals; /* those that a name leads to */
    int64_t portals_made;
    size_t stored_bytes; /* total size of the rows that portals keep */

    /* The statement that runs. */
    const char *text;
    int64_t statement_us;
    int64_t began_ms, deadline_ms; /* in clock_mono_ms; deadline_ms 0: none */
    bool is_admitted;
    atomic_bool is_working, is_cancelled;
    struct sql_alarm alarm;

    struct mutex lock;         /* for what other threads use: this, and the changes of set_config */
    struct sql_query *watched; /* whose progress is reported */
};

/* What values need of the session now. It has no catalog, and borrows from the current settings. */
struct sql_context sql_session_context(const struct sql_session *session);
/* 57014 if the statement has been cancelled, or its time is over. */
int sql_session_check_cancel(const struct sql_session *session, struct sql_error *error);
/* Before work that may be much: waits until the receiver admits the statement, unless it has done so. */
int sql_session_admit(struct sql_session *session, struct sql_error *error);
/* Before work of the engine: does the same, and starts the engine. */
int sql_session_enter_engine(struct sql_session *session, struct sql_error *error);
/* Gives up the statement's place among those that run, until it enters the engine again. */
void sql_session_leave_engine(struct sql_session *session);
/* The server's time limit counts from now. statement_timeout still counts from the statement's start. */
int sql_session_set_deadline(struct sql_session *session, struct sql_error *error);
/* severity: "NOTICE" or "WARNING". */
void sql_session_notify(struct sql_session *session, const char *severity, const struct sql_error *notice);
void sql_session_warn(struct sql_session *session, const char *state, const char *message);

#endif
