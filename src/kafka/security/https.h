/* HTTPS by the ssl.* keys: the same stores, revocation lists and checks as for a connection to a broker. */
#ifndef OTTLA_KAFKA_SECURITY_HTTPS_H
#define OTTLA_KAFKA_SECURITY_HTTPS_H

#include "base/io/net/http_client.h"

struct jaas;
struct tls_settings;

/* Lets the client reach https:// addresses. 0, or OE_INVALID with one line in *error. */
int https_enable(struct http_client *client, const struct tls_settings *settings, struct strbuf *error);
/* The same for an identity provider, whose settings are options of the login module. jaas may be NULL. */
int https_enable_for_provider(struct http_client *client, const struct jaas *jaas, struct strbuf *error);

#endif
