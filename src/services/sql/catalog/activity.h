/* The sessions of a server, for pg_stat_activity, pg_cancel_backend and pg_terminate_backend. */
#ifndef OTTLA_SERVICES_SQL_CATALOG_ACTIVITY_H
#define OTTLA_SERVICES_SQL_CATALOG_ACTIVITY_H

#include <stdbool.h>
#include <stdint.h>

/* Bytes, with the NUL. */
enum { SQL_SHOWN_TEXT = 1000, SQL_SHOWN_USER = 257, SQL_SHOWN_NAME = 64 };

enum sql_activity_state {
    SQL_ACTIVITY_IDLE,
    SQL_ACTIVITY_IN_TRANSACTION, /* and idle */
    SQL_ACTIVITY_ABORTED,        /* the same, after an error */
    SQL_ACTIVITY_ACTIVE,
    SQL_ACTIVITY_QUEUED, /* its statement waits for a place */
};

/* One session. It has no pointers, because it is sent between processes. */
struct sql_activity {
    uint32_t process_id;
    enum sql_activity_state state;
    int64_t session_ms, transaction_ms, statement_ms, state_ms; /* when they began, since 1970; 0: none has */
    char user[SQL_SHOWN_USER], database[SQL_SHOWN_NAME], application[SQL_SHOWN_NAME];
    char address[SQL_SHOWN_NAME]; /* the client's address; may be empty */
    int32_t port;                 /* 0: it is not known */
    char text[SQL_SHOWN_TEXT];    /* the beginning of its last statement that has needed a place */
};

enum sql_signal { SQL_SIGNAL_CANCEL, SQL_SIGNAL_TERMINATE };
enum sql_signal_result { SQL_SIGNAL_SENT, SQL_SIGNAL_NO_SESSION, SQL_SIGNAL_DENIED };

/* What a front implements: the user's own sessions, and for an administrator all. Any thread; they block. */
struct sql_sessions {
    /* The session with the lowest process id above this one. false: there is none. */
    bool (*next)(struct sql_sessions *sessions, uint32_t process_id, struct sql_activity *out);
    enum sql_signal_result (*signal)(struct sql_sessions *sessions, uint32_t process_id,
                                     enum sql_signal signal);
};

#endif
