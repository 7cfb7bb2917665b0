/* The proxy keys of Confluent's sinks: s3.proxy.* and http.proxy.*. The operator's list must allow both the
 * proxy and the host behind it. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_PROXY_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_PROXY_H

#include "base/io/net/http_client.h"
#include "services/connect/config/guards.h"
#include "services/connect/config/key.h"

/* clang-format off */
#define OUTPUT_PROXY_LOGIN_KEYS(prefix) \
    {prefix "user", CONNECT_KEY_STRING, 0, "", "The user, if the proxy needs a login."}, \
    {prefix "password", CONNECT_KEY_PASSWORD, 0, NULL, "That user's password."}
/* clang-format on */

/* The key with which a sink's configuration names a proxy, or NULL if it names none. */
const char *output_proxy_key(const struct connect_config *config);
/* Warns if the proxy has a login. Pure. */
void output_proxy_review(const struct connect_config *config, struct connect_problems *problems);
/* Reads the proxy, if any, and checks that it may be used for a valid URL. It may block. 0 or OE_INVALID; the
 * caller frees proxy->host in either case. The login is borrowed from the configuration. */
int output_proxy_read(const struct connect_config *config, const struct connect_guards *guards,
                      const char *url, struct http_proxy *proxy, struct connect_error *error);

#endif
