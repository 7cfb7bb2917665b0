/* The bearer token with which a client logs in by OAUTHBEARER. It comes from a file, or from the identity
 * provider in exchange for the client's id and a secret or assertion; tests may use an unsigned one. A
 * provider's token is kept, and replaced when most of its lifetime has passed. Source: DefaultJwtRetriever,
 * ClientCredentialsJwtRetriever, JwtBearerJwtRetriever, ExpiringCredentialRefreshingLogin,
 * OAuthBearerUnsecuredLoginCallbackHandler. */
#ifndef OTTLA_CLIENT_BEARER_H
#define OTTLA_CLIENT_BEARER_H

#include <stdbool.h>

#include "base/strbuf.h"

/* The setting by which `ottla web` passes on the token that a visitor has sent. */
#define BEARER_GIVEN "ottla.oauthbearer.token"

enum { BEARER_MAX = 64 << 10 }; /* bytes of such a token */

struct bearer;
struct http_guard;
struct jaas;

/* Reads sasl.oauthbearer.…, sasl.login.… and the login module (jaas may be NULL). node: the caller is a node,
 * which retries by itself, so bearer_token does not retry. 0, or OE_INVALID with one line in *error. */
int bearer_read(struct bearer **out, const char *(*get)(const void *from, const char *name), const void *from,
                const struct jaas *jaas, bool node, struct strbuf *error);
void bearer_free(struct bearer *b); /* NULL is allowed */
/* Call it before the first token. The provider is then contacted only as the guard allows. The guard is
 * borrowed, and called by one thread at a time. */
void bearer_set_guard(struct bearer *b, struct http_guard *guard);
/* A token for the login that begins now. Asking a provider blocks. Any thread. 0, or an error with one line.
 */
int bearer_token(struct bearer *b, struct strbuf *out, struct strbuf *error);
/* May the text be passed on as a token? Only with RFC 6750's characters, because any other character could
 * end the token within SASL's message. */
bool bearer_is_token(const char *text);
/* Only for a bearer that was created with BEARER_GIVEN: later logins use a copy of this token. Any thread. */
void bearer_replace_token(struct bearer *b, const char *token);

#endif
