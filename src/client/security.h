/* How a client protects its connections, and how it logs in. A node has one for the other brokers and one
 * for the controllers, a command one from its configuration. Connections share it; any thread. */
#ifndef OTTLA_CLIENT_SECURITY_H
#define OTTLA_CLIENT_SECURITY_H

#include "kafka/config/listeners.h"
#include "kafka/security/sasl.h"
#include "kafka/security/tls_context.h"

/* The setting by which `ottla web` says that sasl.password is a text of sasl_scram_keys. */
#define SCRAM_KEYS_GIVEN "ottla.scram.keys.given"

struct bearer;
struct config_outside;
struct host_limits;
struct jaas;
struct kerberos;

struct client_security {
    enum security_protocol protocol;
    struct tls_cell tls; /* with TLS */
    uint8_t refused[32]; /* identifies the settings that were refused last, so that they are logged once */
    const struct sasl_mechanism *mechanism; /* NULL: it does not log in */
    struct sasl_credentials who;
    struct jaas *jaas;         /* the login module, which may hold the credentials */
    char *user, *password;     /* otherwise these hold them */
    struct bearer *bearer;     /* for OAUTHBEARER: provides the tokens */
    struct kerberos *kerberos; /* for GSSAPI */
    struct host_limits *hosts; /* NULL: it may be used with any host */
};

/* Reads the settings of a client's configuration: security.protocol, ssl.…, sasl.…; get answers NULL for what
 * is not set. outside: where KAFKA_OPTS may name a file with login modules; NULL: it is not looked at. 0 with
 * *out (NULL: PLAINTEXT), or OE_INVALID with one line in *error that names the key. */
int client_security_read(struct client_security **out, const char *(*get)(const void *from, const char *name),
                         const void *from, const struct config_outside *outside, struct strbuf *error);
/* The same for one of many clients that share `points`, so that each revocation list is fetched only once
 * (kafka/security/revocation.h). */
int client_security_read_sharing(struct client_security **out,
                                 const char *(*get)(const void *from, const char *name), const void *from,
                                 const struct config_outside *outside, struct revocation *points,
                                 struct strbuf *error);
/* For a node's connections to other nodes' listeners of that name; uses that listener's settings. */
int client_security_of_listener(struct client_security **out, const struct config *c, const char *listener,
                                enum security_protocol protocol, struct strbuf *error);
/* One thread at a time: applies changes in the configuration or the store files to new connections. Invalid
 * settings are refused with a line in the log, and the old ones stay. */
void client_security_follow(struct client_security *s, const struct config *c, const char *listener);
/* The same for what client_security_read has created. whose: "the registry's connections", for the log. */
void client_security_reload(struct client_security *s, const char *(*get)(const void *from, const char *name),
                            const void *from, const char *whose);
/* Before it is shared: channels that use it connect only to the hosts of this list
 * (kafka/security/allowed.h). With several lists, a host must be in all. key names the list in errors. 0, or
 * OE_INVALID with one line. */
int client_security_limit_hosts(struct client_security *s, const char *key, const char *list,
                                struct strbuf *error);
/* NULL, or why it may not be used with this host, which has resolved to `address`. The text lives as long as
 * s, which may be NULL. */
const char *client_security_bars_host(const struct client_security *s, const char *host, const char *address,
                                      int port);
void client_security_free(struct client_security *s); /* NULL is allowed */

/* Does a connection begin with a handshake of TLS? s may be NULL. */
static inline bool client_security_has_tls(const struct client_security *s) {
    return s && (s->protocol == PROTOCOL_SSL || s->protocol == PROTOCOL_SASL_SSL);
}

#endif
