/* A session: its settings, transaction, prepared statements and portals. It knows no protocol, and tells its
 * results to a receiver. A process has one; one thread, except where a function says otherwise. Functions
 * block.
 *
 * A function that fails has also aborted the transaction, as in PostgreSQL. The location of its error is a
 * byte of the text that was given to sql_session_run or sql_session_prepare. */
#ifndef OTTLA_SERVICES_SQL_SESSION_SESSION_H
#define OTTLA_SERVICES_SQL_SESSION_SESSION_H

#include "client/client.h"
#include "services/sql/engine/engine.h"

struct sql_session;
struct sql_sessions;

/* The rows of a statement or portal. */
struct sql_description {
    const struct sql_result_column *columns;
    const enum sql_format *formats; /* for each column; NULL: all are text */
    int columns_n;                  /* -1: it returns no rows */
};

/* What a front implements. Its own struct begins with this. A function that fails ends the statement. */
struct sql_receiver {
    /* Only in sql_session_run, before a statement's rows. */
    int (*describe)(struct sql_receiver *r, const struct sql_description *rows, struct sql_error *error);
    int (*row)(struct sql_receiver *r, const struct sql_description *rows, const struct sql_value *values,
               const struct sql_context *context, struct sql_error *error);
    /* "SELECT 3"; NULL: the text had no statement. */
    void (*complete)(struct sql_receiver *r, const char *tag);
    /* severity: "NOTICE" or "WARNING". */
    void (*notice)(struct sql_receiver *r, const char *severity, const struct sql_error *notice);
    /* A setting that clients follow has a new value; also each of them when the session opens. */
    void (*setting)(struct sql_receiver *r, const char *name, const char *value);

    /* COPY. After copy_begin come copy_write for each row and copy_end, or else copy_read until it gives
     * null. What copy_read gives lives until its next call. */
    int (*copy_begin)(struct sql_receiver *r, bool to_client, enum sql_format format, int columns_n,
                      struct sql_error *error);
    int (*copy_write)(struct sql_receiver *r, struct kstr data, struct sql_error *error);
    void (*copy_end)(struct sql_receiver *r);
    int (*copy_read)(struct sql_receiver *r, struct kstr *data, struct sql_error *error);

    /* Before a transaction's rows are stored. It may refuse, and be NULL. */
    int (*begin_commit)(struct sql_receiver *r, struct sql_error *error);

    /* Around each stretch of work on a query. `admit` may wait, or refuse: too many run already.
     * timeout_ms: when the session will cancel it; 0: never. Both may be NULL. */
    int (*admit)(struct sql_receiver *r, const char *text, int64_t timeout_ms, struct sql_error *error);
    void (*leave)(struct sql_receiver *r);
    /* Before a subscription waits for records: the client is to get all that it has been given. */
    int (*flush)(struct sql_receiver *r, struct sql_error *error);
};

/* All borrowed for the session's life. */
struct sql_session_options {
    struct client_options cluster; /* with the user's login */
    const char *user, *database;
    int32_t process_id;
    const struct sql_setting *settings; /* from the client's start-up message */
    int settings_n;
    struct sql_engine_limits limits;
    int64_t timeout_max_ms; /* statement_timeout is never longer; 0: no bound */
    struct sql_receiver *receiver;
    struct sql_sessions *sessions; /* all sessions of its server (catalog/activity.h); NULL: it has none */
    const char *continuous_user;   /* the Kafka user that keeps continuous queries running; may be NULL */
    bool runs_queries;             /* the session belongs to a web process that runs continuous queries */
    bool is_read_only;             /* nothing can be written, whatever the client sets */
};

/* Neither connects nor starts the engine. */
int sql_session_open(const struct sql_session_options *options, struct sql_session **out,
                     struct sql_error *error);
void sql_session_close(struct sql_session *session); /* rolls back; NULL is allowed */
/* Ends the statement that runs, if there is one. Any thread, also in a signal's handler. */
void sql_session_cancel(struct sql_session *session);
/* Returns the progress of the query that was read last, from 0 to 1; -1: it has ended. Any thread. */
double sql_session_progress(struct sql_session *session);
/* 'I': idle; 'T': in a transaction; 'E': in one that has failed. */
char sql_session_status(const struct sql_session *session);
/* How long the client may now take for its next query, by its own settings; 0: as long as it likes. */
int64_t sql_session_idle_timeout_ms(const struct sql_session *session);
/* For an error of the front itself. */
void sql_session_abort(struct sql_session *session);

/* The simple protocol: any number of statements. If the limits have an output_path, one of them may be a
 * query, whose rows go into that Parquet file. */
int sql_session_run(struct sql_session *session, const char *text, struct sql_error *error);

/* ---- the extended protocol; "" names the unnamed statement or portal ---- */

int sql_session_prepare(struct sql_session *session, const char *name, const char *text,
                        const uint32_t *types, int types_n, struct sql_error *error);

/* Lists of formats are as in Bind: none means text, and one counts for all. Copied. */
struct sql_binding {
    const char *portal, *statement;
    const struct kstr *parameters; /* each may be null */
    int parameters_n;
    const enum sql_format *parameter_formats, *result_formats;
    int parameter_formats_n, result_formats_n;
};

int sql_session_bind(struct sql_session *session, const struct sql_binding *binding, struct sql_error *error);
/* What these two give lives until the next call. */
int sql_session_describe_statement(struct sql_session *session, const char *name, const uint32_t **parameters,
                                   int *parameters_n, struct sql_description *rows, struct sql_error *error);
int sql_session_describe_portal(struct sql_session *session, const char *name, struct sql_description *rows,
                                struct sql_error *error);
/* rows_max 0: all. *is_suspended: that many were given, and `complete` was not called. */
int sql_session_execute(struct sql_session *session, const char *name, int64_t rows_max, bool *is_suspended,
                        struct sql_error *error);
void sql_session_close_statement(struct sql_session *session, const char *name);
void sql_session_close_portal(struct sql_session *session, const char *name);
/* Commits, unless a BEGIN has opened the transaction. */
int sql_session_sync(struct sql_session *session, struct sql_error *error);

#endif
