/* SASL: how a client proves who it is, as steps from bytes to bytes. A mechanism has a server's and a
 * client's side; neither does I/O, and the caller supplies the randomness. The login around it, which carries
 * the bytes, is in node/server/network/security/login.h and client/login.h.
 *
 * A step answers OE_AGAIN: *out goes to the peer, whose answer is the next step's input; 0: success;
 * OE_INVALID: it is refused. No step follows the last two. Inputs are as long as the caller lets them be.
 * Secrets are compared in constant time and wiped.
 *
 * One exchange, one thread at a time. Source: the SaslServer and SaslClient classes of the reference's
 * plain, scram and oauthbearer packages. */
#ifndef OTTLA_KAFKA_SECURITY_SASL_H
#define OTTLA_KAFKA_SECURITY_SASL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/strbuf.h"

struct jaas;
struct jwks;
struct jwt_rules;
struct kerberos;
struct sasl_mechanism;

enum { SASL_RANDOM = 17, SASL_WHY = 256, SASL_MESSAGE_MAX = 1 << 20 };

/* By its name, "SCRAM-SHA-256"; NULL: it is not known. */
const struct sasl_mechanism *sasl_mechanism(struct kstr name);
const char *sasl_mechanism_name(const struct sasl_mechanism *m);
/* The SCRAM mechanism's number, as in node/cluster/image/scram.h; 0: it is not SCRAM. */
int8_t sasl_mechanism_scram(const struct sasl_mechanism *m);

/* ---- the server's side ---- */

/* What the cluster keeps of a user's password, or of a token. Borrowed for the step. */
struct sasl_scram_key {
    int32_t iterations;
    struct kbytes salt, stored_key, server_key;
    struct kstr owner;     /* for a token: the user it acts for */
    struct kstr requester; /* likewise: the user who has asked for it */
    int64_t expires_ms;    /* likewise; since 1970 */
};

/* What a bearer token has to be like. */
struct sasl_tokens {
    const struct jwt_rules *rules;
    const struct jwks *keys; /* the identity provider's keys; NULL: none */
    int64_t now_ms;          /* since 1970 */
    bool may_be_older;       /* may newer keys exist? Then the step may answer OE_NOTFOUND */
};

/* The server's users; borrowed for one step. */
struct sasl_users {
    const struct jaas *jaas; /* the entry for this listener and mechanism, with PLAIN's users; NULL: none */
    /* False: there is no such user, or token. Then *k is the key of any other, if there is one: an unknown
     * user must get the same answer as a known one. */
    bool (*scram)(void *ctx, int8_t mechanism, struct kstr user, bool token, struct sasl_scram_key *k);
    void *ctx;
    const struct sasl_tokens *tokens; /* NULL: none are taken */
    struct kerberos *kerberos;        /* likewise */
};

struct sasl_server {
    const struct sasl_mechanism *mechanism;
    uint8_t random[SASL_RANDOM];
    /* SCRAM: a protocol that names the user outside the exchange, as PostgreSQL's does, sets this before the
     * first step. The name within the exchange is then ignored. Borrowed. */
    const char *named_user;
    /* Valid when the exchange is over. */
    char *user; /* NUL-ended, but may have zeros of its own */
    size_t user_len;
    bool by_token;
    char *requester;    /* who requested that token; otherwise NULL */
    int64_t expires_ms; /* when the credential ends, since 1970; INT64_MAX: it does not */
    /* After a refusal: what may be sent to the client; "": only that it was refused. */
    char why[SASL_WHY];
    const char *hint; /* for the log, beside that; or NULL */
};

struct sasl_server *sasl_server_create(const struct sasl_mechanism *m, const uint8_t random[SASL_RANDOM]);
/* Appends to *out; also with 0 there may be a last answer. OE_NOTFOUND: a token is signed by a key that is
 * not there; nothing has changed, and the same step may be tried again with newer keys. */
int sasl_server_step(struct sasl_server *s, const struct sasl_users *users, const uint8_t *in, size_t n,
                     struct strbuf *out);
void sasl_server_free(struct sasl_server *s); /* NULL is allowed */

/* After SCRAM has succeeded with a named_user: appends the keys that the proof has shown, as a text. With it
 * a client can log in as that user (has_keys), so it is as secret as the password. */
void sasl_scram_keys(const struct sasl_server *s, struct strbuf *out);

/* ---- the client's side ---- */

/* Borrowed for the life of the exchange. */
struct sasl_credentials {
    const char *user, *password;
    const char *bearer;        /* the token, for OAUTHBEARER */
    bool token;                /* they are those of a delegation token */
    bool has_keys;             /* the password is a text of sasl_scram_keys */
    struct kerberos *kerberos; /* for GSSAPI, */
    const char *host;          /* and the server's name */
};

struct sasl_client {
    const struct sasl_mechanism *mechanism;
    uint8_t random[SASL_RANDOM];
    const struct sasl_credentials *credentials;
    char why[SASL_WHY]; /* after a refusal: for a human */
};

struct sasl_client *sasl_client_create(const struct sasl_mechanism *m, const struct sasl_credentials *c,
                                       const uint8_t random[SASL_RANDOM]);
/* The first step has no input. With 0 there is nothing to send. */
int sasl_client_step(struct sasl_client *c, const uint8_t *in, size_t n, struct strbuf *out);
void sasl_client_free(struct sasl_client *c); /* NULL is allowed */

/* ---- for the mechanisms ---- */

struct sasl_mechanism {
    const char *name;
    int8_t scram;
    size_t server_size, client_size; /* the sizes of the mechanism's structs that begin with the ones above */
    /* A step may take milliseconds, or wait for others: it must not run on a loop. */
    bool server_takes_long, client_takes_long;
    int (*server_step)(struct sasl_server *s, const struct sasl_users *users, const uint8_t *in, size_t n,
                       struct strbuf *out);
    void (*server_end)(struct sasl_server *s); /* may be NULL */
    /* NULL: there is no such side; client_size is 0 */
    int (*client_step)(struct sasl_client *c, const uint8_t *in, size_t n, struct strbuf *out);
    void (*client_end)(struct sasl_client *c); /* may be NULL */
};

extern const struct sasl_mechanism sasl_plain, sasl_scram_256, sasl_scram_512, sasl_oauthbearer, sasl_gssapi;

/* Its time depends only on the length of the given input. */
bool sasl_secret_is(const char *secret, const void *given, size_t n);
/* OE_INVALID, with a reason that may be sent to the peer. */
int sasl_refuse(char why[SASL_WHY], const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
