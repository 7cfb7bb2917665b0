/* The principal that sends a request (KafkaPrincipal): User:ANONYMOUS if its client is not authenticated.
 */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_PRINCIPAL_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_PRINCIPAL_H

#include "kafka/security/principal.h"
#include "node/server/network/request.h"

/* The user that a client authenticated as, by certificate or login. Shared by the connection and its
 * requests, which may outlive it; only their loop counts the references. */
struct identity {
    int refs;
    bool by_token, by_scram; /* as in struct principal */
    int32_t len;
    char name[]; /* NUL-ended, but may have zeros of its own */
};
struct identity *identity_new(const char *name, size_t len, bool by_token);
bool identity_is(const struct identity *i, const char *name, size_t len);
static inline struct identity *identity_ref(struct identity *i) {
    if (i) i->refs++;
    return i;
}
void identity_unref(struct identity *i); /* NULL is allowed */

struct principal request_principal(const struct request *r);

/* May it use the delegation token APIs? Only a client that authenticated without a token gets one, and never
 * on a PLAINTEXT listener (KafkaApis.allowTokenRequests). */
bool tokens_allowed(const struct request *r);

#endif
