/* What a client sends in PostgreSQL's protocol, version 3.0, taken apart. Pure.
 *
 * A message is a letter, a length of four bytes that counts itself, and a body. The first ones of a
 * connection have no letter. Texts in the results are valid UTF-8, and are copied into the arena; bytes are
 * borrowed from the body. Source: the chapter "Frontend/Backend Protocol" of PostgreSQL's manual. */
#ifndef OTTLA_SERVICES_SQL_WIRE_MESSAGE_H
#define OTTLA_SERVICES_SQL_WIRE_MESSAGE_H

#include "services/sql/session/session.h"

enum {
    SQL_HEADER_BYTES = 5,        /* the letter and the length */
    SQL_STARTUP_MAX = 10000,     /* bytes of a body before the login has ended, as in PostgreSQL */
    SQL_MESSAGE_MAX = 128 << 20, /* afterwards */
};

/* What only the holder of a connection knows of it. */
struct sql_cancel_key {
    uint32_t process_id, secret;
};

enum sql_startup_kind { SQL_STARTUP_SESSION, SQL_STARTUP_SSL, SQL_STARTUP_GSS, SQL_STARTUP_CANCEL };

struct sql_startup {
    enum sql_startup_kind kind;
    struct sql_cancel_key key; /* SQL_STARTUP_CANCEL */

    /* SQL_STARTUP_SESSION */
    int minor_version;
    const char *user, *database;
    struct sql_setting *settings; /* the other parameters, for the session */
    int settings_n;
    const char **extensions; /* protocol extensions, _pq_.…; we support none */
    int extensions_n;
};

int sql_startup_parse(struct kstr body, struct arena *arena, struct sql_startup *out,
                      struct sql_error *error);

/* The letters. */
enum sql_message_kind {
    SQL_MESSAGE_BIND = 'B',
    SQL_MESSAGE_CLOSE = 'C',
    SQL_MESSAGE_COPY_DATA = 'd',
    SQL_MESSAGE_COPY_DONE = 'c',
    SQL_MESSAGE_COPY_FAIL = 'f',
    SQL_MESSAGE_DESCRIBE = 'D',
    SQL_MESSAGE_EXECUTE = 'E',
    SQL_MESSAGE_FLUSH = 'H',
    SQL_MESSAGE_FUNCTION_CALL = 'F',
    SQL_MESSAGE_PARSE = 'P',
    SQL_MESSAGE_PASSWORD = 'p', /* also each step of SASL; only during the login */
    SQL_MESSAGE_QUERY = 'Q',
    SQL_MESSAGE_SYNC = 'S',
    SQL_MESSAGE_TERMINATE = 'X',
};

/* May a message after the login have this letter? */
bool sql_message_is_known(char kind);

/* Each kind sets the members that it has. */
struct sql_message {
    const char *text;      /* Query, Parse; the reason of CopyFail */
    const char *name;      /* Parse, Describe, Execute, Close */
    bool is_portal;        /* Describe, Close: otherwise the name is a statement's */
    const uint32_t *types; /* Parse */
    int types_n;
    struct sql_binding binding; /* Bind */
    int32_t rows_max;           /* Execute; 0: all */
};

/* After an error the connection can continue: 08P01, 22021 for a text that is not UTF-8, 22023, 53200. */
int sql_message_parse(char kind, struct kstr body, struct arena *arena, struct sql_message *out,
                      struct sql_error *error);

/* 54000, for a message beyond SQL_MESSAGE_MAX. */
int sql_message_fail_length(struct sql_error *error);

/* The body of a PasswordMessage, which need not be UTF-8. *password is borrowed, and has a NUL after it. */
int sql_password_parse(struct kstr body, struct kstr *password, struct sql_error *error);
/* The body of a SASLInitialResponse. Both results are borrowed; *response may be null. */
int sql_sasl_parse(struct kstr body, struct kstr *mechanism, struct kstr *response, struct sql_error *error);

#endif
