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

struct sql_connection;

/* The owner sets the first paragraph, and frees `open` when it is empty. */
struct sql_connections {
    struct loop *loop;
    const struct sql_settings *settings;
    char *const *command; /* runs sql_backend_run */
    struct sql_admission admission;
    void (*on_closed)(struct sql_connections *all); /* one of them has ended */

    VEC(struct sql_connection *) open;
    struct timer measuring; /* of their memory */
};

/* Takes over the channel's stream, and what it has read ahead, unless it fails. Fills in the setup's key. */
int sql_connections_add(struct sql_connections *all, const struct sql_channel *client,
                        struct sql_setup *setup, const struct sql_login *login, struct sql_error *error);
/* Does nothing if no connection has this key. */
void sql_connections_cancel(struct sql_connections *all, struct sql_cancel_key key);

/* A statement that runs, or waits for its turn. */
struct sql_activity {
    uint32_t process_id;
    bool is_queued;
    int64_t began_ms; /* monotonic */
    char text[SQL_SHOWN_TEXT];
};

/* These two see only the connections of this user, which is as in struct sql_login. The first returns how
 * many there are; the caller frees *out. The second is false if that process has no such statement. */
int sql_connections_list(struct sql_connections *all, const char *user, struct sql_activity **out);
bool sql_connections_cancel_own(struct sql_connections *all, const char *user, uint32_t process_id);

/* They end within a second or so. None does during the call. */
void sql_connections_shut_down(struct sql_connections *all);

#endif
