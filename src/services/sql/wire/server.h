/* The SQL front of the web process: listeners for PostgreSQL's protocol.
 *
 *   server.c      accepts, on a loop with a thread of its own
 *   startup.h     TLS, the start-up message and the login (login.h), on a thread for each newcomer
 *   connection.h  from then on, on the loop: starts a backend, and passes the bytes to and fro (tunnel.h)
 *   admission.h   each user's share of the connections and statements; recheck.h follows users' rights
 *   backend.h     that process: it turns messages into calls of a session, and results into messages
 *
 * One thread opens and closes it. */
#ifndef OTTLA_SERVICES_SQL_WIRE_SERVER_H
#define OTTLA_SERVICES_SQL_WIRE_SERVER_H

#include "services/host/host.h"

struct sql_activity;
struct sql_client;
struct sql_error;
struct sql_server;
struct sql_user;

/* What these point to outlives the server. */
struct sql_server_options {
    const char *listeners;       /* "PLAINTEXT://host:port,SSL://…"; port 0: any free one. NULL: none */
    char *const *command;        /* the arguments with which this program runs sql_backend_run */
    char *const *worker_command; /* the same for sql_worker_run */
    const char *bootstrap;
    struct config_layer settings;
    struct service_figures *figures;
    /* The settings of the certificate for SSL://, ssl.keystore.… */
    const char *(*certificate)(const void *from, const char *name);
    const void *from;
    bool is_supervised; /* by a node, so messages name its settings instead of options */
    int keys_fd;        /* where a node sends stored keys (services/host/stored_keys.h); -1: none does */
};

/* Listens and serves. A port that cannot be had, and missing libraries, cost only a line in the log. 0, or an
 * error with one line in *error. */
int sql_server_open(const struct sql_server_options *options, struct service_host *host,
                    struct sql_server **out, struct strbuf *error);
/* Ends all connections. NULL is allowed. */
void sql_server_close(struct sql_server *server);

/* "postgresql://127.0.0.1:5432/ottla" of the i-th listener that is bound; NULL: there are fewer. */
const char *sql_server_address(const struct sql_server *server, int i);

/* ---- for the console: any thread, until sql_server_close; they wait for one turn of the loop ---- */

/* A connection for a user who has logged in elsewhere, with the limits of any other. Returns the client's
 * socket, which does not block and is the caller's, or OE_INVALID. */
int sql_server_connect(struct sql_server *server, const struct sql_client *client, struct sql_error *error);
/* As sql_connections_list and sql_connections_cancel_statement. */
int sql_server_list(struct sql_server *server, const struct sql_user *user, struct sql_activity **out);
bool sql_server_cancel(struct sql_server *server, const struct sql_user *user, uint32_t process_id);

#endif
