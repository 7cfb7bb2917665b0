/* A connection until it has logged in: TLS, the start-up message, and the login. It blocks, on a thread of
 * its own in the web process. So a stranger without a password costs no process. */
#ifndef OTTLA_SERVICES_SQL_WIRE_STARTUP_H
#define OTTLA_SERVICES_SQL_WIRE_STARTUP_H

#include "services/sql/wire/login.h"
#include "services/sql/wire/users.h"

struct tls_cell;

/* The owner sets the first paragraph. */
struct sql_newcomer {
    struct sql_channel channel; /* with a deadline */
    struct socket_peer peer;
    struct tls_cell *tls; /* NULL: its listener is PLAINTEXT */
    struct sql_authority authority;
    struct arena memory; /* holds the start-up message and the other results below */

    struct sql_startup startup; /* its kind is SQL_STARTUP_SESSION or SQL_STARTUP_CANCEL */
    struct kstr startup_body;
    struct sql_login login;
    struct web_user *held; /* the owner releases it; may be NULL */
    struct sql_user user;
};

/* 0: it has logged in, or it only wants to cancel. Otherwise it has left, or has been told why it is
 * refused. */
int sql_newcomer_greet(struct sql_newcomer *newcomer);
/* Sends a FATAL error if the socket takes it at once. */
void sql_newcomer_refuse(struct sql_newcomer *newcomer, const struct sql_error *error);

#endif
