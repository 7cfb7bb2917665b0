/* A login by OpenID Connect's authorization code flow, with PKCE (RFC 7636):
 *
 *   1. oidc_flow_begin gives the address at the provider to which the browser goes.
 *   2. The provider sends the browser back to the console, with a code and the state.
 *   3. oidc_flow_finish exchanges the code for tokens.
 *
 * Anybody can begin a login, so nothing is stored in between. The state is "TIME.RANDOM.MAC", and its MAC
 * also covers a secret that only that browser has. The nonce and PKCE's verifier are MACs of the state.
 *
 * Any thread; begin and finish block. Errors: those of provider.h. */
#ifndef OTTLA_SERVICES_HOST_OIDC_FLOW_H
#define OTTLA_SERVICES_HOST_OIDC_FLOW_H

#include "services/host/oidc/grant.h"

enum { OIDC_LOGIN_SECONDS = 30 * 60 }; /* from step 1 to step 3 */

struct oidc_flow {
    struct oidc_provider *provider; /* borrowed */
    uint64_t key[4];                /* the secret key for the MACs */
};

void oidc_flow_init(struct oidc_flow *flow, struct oidc_provider *provider);
/* browser: the secret from its cookie. Appends the address. */
int oidc_flow_begin(const struct oidc_flow *flow, const char *browser, struct strbuf *url,
                    struct strbuf *why);
/* browser: NULL if it has sent no cookie. The caller owns *out. */
int oidc_flow_finish(const struct oidc_flow *flow, const char *browser, const char *state, const char *code,
                     struct oidc_grant **out, struct strbuf *why);

#endif
