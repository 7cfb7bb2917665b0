/* A connection on a listener with SASL, before its client has logged in and when it logs in again:
 *
 *     VERSIONS    ApiVersions       HANDSHAKE, when it was answered with the versions
 *     VERSIONS,   SaslHandshake     TOKENS after version 0, else REQUESTS
 *     HANDSHAKE
 *     TOKENS      a bare token      KNOWN at the end of the exchange
 *     REQUESTS    SaslAuthenticate  likewise
 *     KNOWN       SaslHandshake     as above, if the session has an end (connections.max.reauth.ms)
 *
 * What does not fit the state ends the connection, and reaches no handler. Only in the state REQUESTS is it
 * decoded and answered, with ILLEGAL_SASL_STATE. A failed login is answered after
 * connection.failed.authentication.delay.ms, and the connection ends. A session that is over ends with the
 * next request. Unlike in the reference, so does one whose SCRAM user has been deleted (deleted_users.h).
 * Source: SaslServerAuthenticator, KafkaChannel, Selector.
 *
 * All functions are called on the connection's loop. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_LOGIN_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_LOGIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct connection;
struct request;
struct sasl_authenticate_request;
struct sasl_handshake_request;
struct sasl_listener;

/* Sets connection->login. */
void login_begin(struct connection *c, const struct sasl_listener *l);
/* The connection closes: its requests belong to nobody any more. */
void login_end(struct connection *c);
/* Has the client logged in, and is not doing so again? */
bool login_is_complete(const struct connection *c);
/* Bytes of the next frame. */
int32_t login_max_bytes(const struct connection *c);

enum login_verdict {
    LOGIN_SERVE,         /* the frame is a request that may be served */
    LOGIN_CONSUMED,      /* the caller has nothing to do */
    LOGIN_ILLEGAL_STATE, /* the login has failed; the caller answers with ILLEGAL_SASL_STATE */
};

/* A frame has arrived. */
enum login_verdict login_see_frame(struct connection *c, const uint8_t *frame, size_t n);
/* From when on the client may want to log in again, which it cannot do behind a waiting request. Monotonic
 * ms; INT64_MAX: never. */
int64_t login_renews_ms(const struct connection *c);

/* For the handlers. ApiVersions was answered with the versions. */
void login_versions_sent(struct connection *c);
/* Answers the request; false: no login is possible on this connection now. */
bool login_handshake(struct request *r, const struct sasl_handshake_request *in);
bool login_authenticate(struct request *r, const struct sasl_authenticate_request *in);

#endif
