/* The web process's side of the connections that have logged in: it starts the backend of each, passes the
 * bytes, lets statements take turns, and kills a backend that does not stop. Only on the loop's thread. */
#ifndef OTTLA_SERVICES_SQL_WIRE_CONNECTION_H
#define OTTLA_SERVICES_SQL_WIRE_CONNECTION_H

#include "base/io/loop.h"
#include "base/vec.h"
#include "services/sql/wire/admission.h"
#include "services/sql/wire/channel.h"
#include "services/sql/wire/settings.h"
#include "services/sql/wire/setup.h"
#include "services/sql/wire/users.h"

struct sql_connection;

/* The owner sets the first paragraph, and frees `open` when it is empty. */
struct sql_connections {
    struct loop *loop;
    const struct sql_settings *settings;
    struct web_users *users;
    struct service_figures *figures;
    char *const *command; /* runs sql_backend_run */
    struct sql_places places;
    struct sql_admission admission;
    void (*on_closed)(struct sql_connections *all); /* one of them has ended */

    VEC(struct sql_connection *) open;
    struct timer measuring; /* fires when their memory is to be measured */
    int64_t bytes;          /* as measured last, and counted in the figures */
};

/* Somebody who has logged in, and wants a connection. All is borrowed. */
struct sql_client {
    const struct sql_user *user;
    const struct sql_login *login;
    struct socket_peer peer;
    struct kstr startup; /* the body of a start-up message */
};

/* Takes over the channel's stream, and what it has read ahead, unless it fails. Fills in the setup's key and
 * start-up message. */
int sql_connections_add(struct sql_connections *all, const struct sql_channel *channel,
                        struct sql_setup *setup, const struct sql_client *client, struct sql_error *error);
/* Does nothing if no connection has this key. */
void sql_connections_cancel(struct sql_connections *all, struct sql_cancel_key key);

/* These two see the statements that run or wait for their turn: the user's own, and for an administrator all.
 * The first returns how many there are; the caller frees *out. The second is false if that process has no
 * such statement. */
int sql_connections_list(struct sql_connections *all, const struct sql_user *user, struct sql_activity **out);
bool sql_connections_cancel_statement(struct sql_connections *all, const struct sql_user *user,
                                      uint32_t process_id);

/* Returns the login of the connection at this index of `open`. It is held until that connection closes. NULL:
 * nobody logs in. */
struct web_user *sql_connections_login_at(const struct sql_connections *all, int index);
/* The cluster refuses this login. None of its connections closes during the call. */
void sql_connections_end_login(struct sql_connections *all, const struct web_user *login);
/* The user may have become an administrator, or be none any more. */
void sql_connections_update_user(struct sql_connections *all, const struct sql_user *user);

/* They end within a second or so. None does during the call. */
void sql_connections_shut_down(struct sql_connections *all);

#endif
