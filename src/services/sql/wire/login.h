/* A client proves that it is a Kafka user, in a way that lets its backend log in to the cluster as that user.
 *
 * SCRAM-SHA-256 cannot be passed on to a broker, because libpq leaves the name out of what it signs. But who
 * has the user's stored key can check the proof, and learns from it the key that a client logs in with. Only
 * a node has stored keys, and it sends them to its own web process (services/host/stored_keys.h).
 *
 * Otherwise the client is asked for its password, which the cluster checks. That needs TLS or loopback.
 *
 * Blocks; any thread. */
#ifndef OTTLA_SERVICES_SQL_WIRE_LOGIN_H
#define OTTLA_SERVICES_SQL_WIRE_LOGIN_H

#include <stdatomic.h>

#include "services/sql/wire/channel.h"
#include "services/sql/wire/setup.h"

struct client_options;
struct stored_keys;
struct web_user;
struct web_users;

/* Who knows the users. */
struct sql_authority {
    struct web_users *users;
    struct stored_keys *keys; /* NULL: no node gives them */
    atomic_int *checks;       /* how many passwords the cluster is being asked about */
};

struct sql_applicant {
    struct sql_channel *channel;
    const char *address; /* numeric */
    const char *user;
    struct arena *memory; /* for the login's secret, which the caller wipes */
};

/* The last message may still be in the channel's output. 0; OE_INVALID with an error for the client; or an
 * error of the channel. The caller releases *user, also after an error, unless it is NULL. */
int sql_log_in(const struct sql_authority *authority, const struct sql_applicant *applicant,
               struct sql_login *out, struct web_user **user, struct sql_error *error);

/* Kafka does not end a connection when its user is deleted or gets another password. recheck.h does, but at
 * most once a second, and while statements keep running. With login.check.ms=0, no statement or commit may
 * begin unchecked. So a backend also logs in again before those, on a new connection. One thread. */
struct sql_login_check {
    const struct client_options *cluster; /* NULL: nobody has logged in */
    int64_t every_ms;
    int64_t last_ms; /* monotonic */
};

/* Does so if it is due. 28P01 if the cluster refuses; one that does not answer is no refusal. */
int sql_login_check(struct sql_login_check *check, struct sql_error *error);

#endif
