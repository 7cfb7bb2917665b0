/* A client's SASL login, as a state machine that produces requests and consumes answers; the caller owns the
 * connection (client/connection.c, client/channel.c). SaslHandshake v1, then SaslAuthenticate until the
 * mechanism is done. Slow work, such as deriving a key or fetching a ticket or token, is a separate step that
 * a worker may run.
 * Source: SaslClientAuthenticator. */
#ifndef OTTLA_CLIENT_LOGIN_H
#define OTTLA_CLIENT_LOGIN_H

#include <stdint.h>

#include "api/sasl_authenticate.h"
#include "api/sasl_handshake.h"
#include "base/io/net/connect.h"
#include "base/strbuf.h"
#include "kafka/security/sasl.h"

struct client_security;

struct client_login {
    const struct client_security *security;
    struct sasl_client *exchange;           /* NULL: no exchange is in progress */
    struct strbuf challenge, token, bearer; /* challenge: the node's last message, for the next step */
    char host[CONNECT_NAME];
    struct sasl_credentials who;
    struct sasl_handshake_request handshake;
    struct sasl_authenticate_request authenticate;
    int16_t key, at_least; /* what to ask next, and in which version */
    const void *request;
    int64_t lifetime_ms; /* after the login: the session's lifetime; 0: forever */
    char why[SASL_WHY + 80];
};

union client_login_response {
    struct sasl_handshake_response handshake;
    struct sasl_authenticate_response authenticate;
};

/* host: borrowed for the call; as the caller has it, a name or an address. */
void client_login_begin(struct client_login *l, const struct client_security *s, const char *host);
/* Consumes the node's answer. OE_AGAIN: call client_login_step next; OE_INVALID: the login is refused, and
 * `why` says why; OE_UNSUPPORTED: it is refused because the node does not offer this mechanism. */
int client_login_answer(struct client_login *l, const union client_login_response *r);
/* Any thread. OE_AGAIN: send `request` next; 0: the login has succeeded; OE_INVALID as above. */
int client_login_step(struct client_login *l);
bool client_login_takes_long(const struct client_login *l);
/* May be called at any time, even if the login has not begun. */
void client_login_end(struct client_login *l);

#endif
