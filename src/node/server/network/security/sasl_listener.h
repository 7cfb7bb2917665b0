/* The login settings of a SASL listener: the mechanisms, their options, and the users defined in the
 * configuration. Immutable: as in the reference, a change takes a new listener, or a new start. The users of
 * SCRAM are in the metadata. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_SASL_LISTENER_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_SASL_LISTENER_H

#include <stdint.h>

#include "base/arena.h"
#include "base/kstr.h"

struct config;
struct jaas;
struct jwks_source;
struct jwt_rules;
struct kerberos;
struct listener;
struct sasl_mechanism;
struct strbuf;
struct token_keys;

/* A way to log in. */
struct sasl_way {
    const struct sasl_mechanism *mechanism;
    struct jaas *jaas;   /* NULL: none */
    int64_t lifetime_ms; /* connections.max.reauth.ms; 0: forever */
    /* For OAUTHBEARER. */
    struct jwt_rules *tokens;
    struct jwks_source *keys;  /* NULL: tokens are not signed */
    struct kerberos *kerberos; /* for GSSAPI */
};

struct sasl_listener {
    struct arena memory; /* holds the strings */
    const char *name;
    struct sasl_way *ways; /* ends with an empty one */
    struct kstr *names;    /* the names of their mechanisms, in the order of the reference */
    int32_t n;
    struct token_keys *tokens; /* the keys of delegation tokens; NULL: there are none */
    int32_t max_bytes;         /* the largest frame that is accepted before the client is authenticated */
    int32_t delay_ms;          /* how long the answer to a failed login is delayed */
};

/* 0 with *out (NULL: the listener has no SASL), or OE_INVALID with one line in *error. */
int sasl_listener_open(const struct config *c, const struct listener *l, struct sasl_listener **out,
                       struct strbuf *error);
void sasl_listener_free(struct sasl_listener *l); /* NULL is allowed */
/* NULL: the mechanism is not enabled. */
const struct sasl_way *sasl_listener_way(const struct sasl_listener *l, struct kstr mechanism);

#endif
