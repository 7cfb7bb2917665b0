/* Tokens by OAuth 2's client credentials grant (RFC 6749, section 4.4). It belongs to the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_CONFLUENT_OAUTH_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_CONFLUENT_OAUTH_H

#include "services/connect/connectors/http/confluent/settings.h"
#include "services/connect/connectors/output/outbound.h"

/* Its owner sets the configuration, and opens and closes the client. */
struct http_oauth {
    const struct connect_config *config;
    struct outbound outbound; /* to oauth2.token.url */
    int64_t renew_at_ms;      /* monotonic; 0: there is no usable token */
    bool has_two_logins;      /* the client's id or secret changes when it is form-encoded, */
    bool sends_plain_login;   /* and the server has refused that form */
};

/* Puts a new token into settings->headers. It waits while the server is unreachable. 0, OE_INVALID or
 * OE_CLOSED. */
int http_oauth_renew(struct http_oauth *oauth, struct confluent_http_settings *settings,
                     struct connect_error *error);

#endif
