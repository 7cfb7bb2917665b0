/* What the web process and the process of a connection, its backend, tell each other. Pure.
 *
 * They share two sockets. The first carries the client's bytes, after one message with the setup. So no
 * secret is in a command line or in the environment. The second carries notes, which a full first one cannot
 * delay. */
#ifndef OTTLA_SERVICES_SQL_WIRE_SETUP_H
#define OTTLA_SERVICES_SQL_WIRE_SETUP_H

#include "kafka/config/config.h"
#include "services/sql/catalog/activity.h"
#include "services/sql/wire/message.h"

enum { SQL_SETUP_MAX = 8 << 20 }; /* bytes */

/* The user that has logged in, and how it logs in to the cluster. */
struct sql_login {
    const char *user;      /* NULL: nobody logs in, and all share the web process's login */
    const char *mechanism; /* NULL: the cluster asks for no login */
    char *secret;          /* the password, or the keys of sasl_scram_keys */
    bool has_keys;
    bool is_bearer; /* the secret is a bearer token, and `user` only distinguishes its bearer from others */
    bool is_token;  /* user and secret are a delegation token's id and HMAC, in base64 */
};

struct sql_setup {
    struct sql_cancel_key key;
    const char *bootstrap;
    struct config_layer settings; /* in no order; of two with one name, the first counts */
    struct kstr startup;          /* the body of the client's start-up message */
};

/* Appends the message. Of the settings it has only SQL's own and a client's; the login replaces theirs. */
void sql_setup_write(const struct sql_setup *setup, const struct sql_login *login, struct strbuf *out);
/* *out borrows from the arena. 0, OE_MALFORMED or OE_NOMEM. */
int sql_setup_parse(struct kstr body, struct arena *arena, struct sql_setup *out);
/* Takes a struct sql_setup, as client_security_read wants it. NULL: it is not set. */
const char *sql_setup_get(const void *setup, const char *name);

enum sql_note_kind {
    /* from the backend */
    SQL_NOTE_ADMIT,       /* may a statement run? */
    SQL_NOTE_RESUME,      /* may it continue? It waits as long as it takes */
    SQL_NOTE_LEAVE,       /* it has stopped running */
    SQL_NOTE_STOPPED,     /* the answer to SQL_NOTE_CANCEL */
    SQL_NOTE_COMMIT,      /* may it store a transaction's rows? */
    SQL_NOTE_REPORTED,    /* it has sent the client the outcome of that */
    SQL_NOTE_IDLE,        /* it has no statement; the number is sql_session_status */
    SQL_NOTE_APPLICATION, /* the text is its application_name */
    /* its inquiries, as in struct sql_sessions; the number is a process id */
    SQL_NOTE_NEXT_SESSION,
    SQL_NOTE_CANCEL_SESSION,
    SQL_NOTE_TERMINATE_SESSION,

    /* to the backend */
    SQL_NOTE_CANCEL,
    SQL_NOTE_TERMINATE, /* the cancel that follows ends the connection */
    SQL_NOTE_FINDING,   /* answers an inquiry; the number is its result */
    /* the answers to its questions */
    SQL_NOTE_ADMITTED,
    SQL_NOTE_BUSY, /* the number is an enum sql_room */
    SQL_NOTE_TIMED_OUT,
    SQL_NOTE_CANCELLED,
};

/* Sent as it is in memory: both ends are the same program. */
struct sql_note {
    int64_t kind;   /* enum sql_note_kind */
    int64_t number; /* for ADMIT and RESUME: the ms that the statement has left; 0: no limit */
    union {
        struct sql_activity session; /* for a FINDING */
        char text[SQL_SHOWN_TEXT];   /* for ADMIT: the statement's beginning */
    };
};

/* Copies as much of the text as fits, with a NUL, and cuts it between characters. It reads at most `size`
 * bytes of it. */
void sql_copy_shown(char *to, size_t size, const char *text);

#endif
