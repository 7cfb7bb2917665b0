/* From the ssl.* keys of a configuration to OpenSSL's context for one listener, or for the connections of
 * one client, and the checks before another takes its place at run time. Source: DefaultSslEngineFactory,
 * SslFactory.
 *
 * A context does not change once it is created; connections hold references to it. */
#ifndef OTTLA_KAFKA_SECURITY_TLS_CONTEXT_H
#define OTTLA_KAFKA_SECURITY_TLS_CONTEXT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/io/thread.h"
#include "kafka/security/authority.h"
#include "kafka/security/keystore.h"

struct config;
struct revocation;
struct ssl_ctx_st; /* OpenSSL's SSL_CTX */
struct strbuf;
struct x509_st; /* OpenSSL's X509 */

/* Values of the keys; NULL where there is none. */
struct tls_settings {
    struct arena memory; /* where they are */
    struct keystore_settings keystore, truststore;
    const char *protocols;       /* ssl.enabled.protocols, "TLSv1.2,TLSv1.3" */
    const char *ciphers;         /* ssl.cipher.suites: names of Java's or OpenSSL's */
    const char *client_auth;     /* ssl.client.auth: "none", "requested", "required" */
    const char *identification;  /* ssl.endpoint.identification.algorithm: "https", or "" */
    const char *revocation_file; /* ssl.crl.location, a client's setting in librdkafka */
    /* The JVM's com.sun.net.ssl.checkRevocation and com.sun.security.enableCRLDP. */
    bool checks_revocation, asks_distribution_points;
    /* The caller may set this to the points of another context, such as the one that is being replaced. The
     * new one then has their lists at once, even if their servers are down. Borrowed. */
    struct revocation *points;
};

enum tls_sides { TLS_SERVER = 1, TLS_CLIENT = 2 };

/* What was opened for a listener or a client. */
struct tls_context {
    struct ssl_ctx_st *server, *client; /* NULL: was not asked for */
    /* for a client: the server's certificate must be valid for its host */
    bool checks_names;
    bool beyond_openssl; /* OpenSSL alone, as librdkafka uses it, would not act as this context does */
    struct keystore *keys, *trusted; /* NULL: not configured */
    struct revocation *points;       /* NULL: distribution points are not asked, and no handshake waits */
    uint8_t made_from[32];           /* a digest of the settings, and of when the files were changed last */
};

/* Reads the settings by their names, ssl.keystore.type and so on; get answers NULL for what is not set,
 * which is then the reference's default, or the JVM's trust store (kafka/security/jvm.h). Give them back with
 * tls_settings_free. */
void tls_settings_read(struct tls_settings *s, const char *(*get)(const void *from, const char *name),
                       const void *from);
/* The same for requests to an identity provider, for which the JVM's key store counts too. */
void tls_settings_of_https(struct tls_settings *s, const char *(*get)(const void *from, const char *name),
                           const void *from);
/* Those of a listener: listener.name.<listener>.ssl.… before ssl.…; sasl: ssl.client.auth counts only with
 * that prefix. */
void tls_settings_of_listener(struct tls_settings *s, const struct config *c, const char *listener,
                              bool sasl);
void tls_settings_free(struct tls_settings *s);

/* 0 or OE_INVALID with one line in *error, which names the key of the configuration and says what to do. */
int tls_context_open(const struct tls_settings *s, unsigned sides, struct tls_context *c,
                     struct strbuf *error);
void tls_context_close(struct tls_context *c);
/* A digest that changes whenever the settings or one of the files change. */
void tls_settings_digest(const struct tls_settings *s, uint8_t digest[32]);
/* May `next` take the place of `now`? No store may be added or removed, and the certificate's names must stay
 * unless changes are allowed. 0, or OE_INVALID with the reference's sentence. */
int tls_context_may_follow(const struct tls_context *now, const struct tls_context *next, bool other_dn,
                           bool other_names, struct strbuf *error);
/* Can a client with the one connect to a server with the other? For the listener of the brokers among
 * themselves. 0, or OE_INVALID with the reason. */
int tls_context_try(const struct tls_context *client, const struct tls_context *server, struct strbuf *error);

/* Does anyExtendedKeyUsage let the certificate serve for TLS? Java says so, and OpenSSL alone does not.
 * is_peer: it is the peer's own, not an authority's. */
bool tls_allows_any_purpose(struct x509_st *certificate, bool is_peer);

/* The newest context of a listener or a client, for connections that begin on any thread. */
struct tls_cell {
    struct mutex lock;
    struct tls_context now;
};
/* Takes over the context. */
void tls_cell_init(struct tls_cell *cell, struct tls_context *c);
void tls_cell_set(struct tls_cell *cell, struct tls_context *next);
void tls_cell_free(struct tls_cell *cell);
/* When its certificate expires, as authority.h has it; of several, the next to expire. False: it has none. */
bool tls_cell_end(struct tls_cell *cell, char day[AUTHORITY_DATE], int *days_left);
/* One side of a new connection (base/io/tls/tls.h); NULL: no memory. */
struct tls *tls_cell_accept(struct tls_cell *cell, int fd);
struct tls *tls_cell_connect(struct tls_cell *cell, int fd, const char *host);

#endif
