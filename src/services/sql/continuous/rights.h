/* Whose rights a continuous query has.
 *
 * Without an authorizer everybody may do everything, and it runs with the login of the web process. With one
 * it runs as its creator, by a delegation token (KIP-48), so the brokers decide each request:
 *
 * 1. The creator's session asks for a token that one other user may renew: the web processes' own.
 * 2. It signs the definition with the token's HMAC, and stores only the token's id.
 * 3. A web process gets the HMAC from the cluster, as a renewer may, and checks the signature.
 * 4. No renewal goes beyond a token's life. So after a third of it, a web process asks for another token of
 *    the same owner (KIP-373), and signs the same body with that. Nobody renews the old one, so it expires.
 * 5. ottla's controller removes a user's tokens with the user, so the query ends even if no web process runs.
 *    For other clusters, and for queries without a token, a web process asks whether the owner still exists.
 *
 * Each signature is created by the owner, or after a check of the one before. So a writer to the definitions'
 * topic can stop a query, but cannot make one run as somebody else.
 * One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_RIGHTS_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_RIGHTS_H

#include "services/sql/continuous/definitions.h"

enum { SQL_HMAC_MAX = 128 };

/* A secret: sql_delegation_wipe it. */
struct sql_delegation {
    char id[SQL_TOKEN_TEXT], owner[SQL_TOKEN_TEXT];
    uint8_t hmac[SQL_HMAC_MAX];
    int32_t hmac_len;
    int64_t issued_ms, ends_ms; /* no renewal goes beyond its end */
};

int sql_cluster_has_authorizer(struct sql_cluster *cluster, bool *has, struct sql_error *error);
/* Such a user can give any right to anybody. */
int sql_cluster_may_alter(struct sql_cluster *cluster, bool *may, struct sql_error *error);

/* A user's SCRAM credential. It is unknown if the cluster does not answer, or refuses to. */
enum sql_credential { SQL_CREDENTIAL_UNKNOWN, SQL_CREDENTIAL_EXISTS, SQL_CREDENTIAL_MISSING };
enum sql_credential sql_cluster_find_credential(struct sql_cluster *cluster, const char *user);

/* With the longest life that the brokers allow. owner NULL: the cluster's present user. */
int sql_delegation_create(struct sql_cluster *cluster, const char *owner, const char *renewer,
                          struct sql_delegation *out, struct sql_error *error);
/* Appends the signature of a body's text. */
void sql_delegation_sign(const struct sql_delegation *token, const char *text, struct strbuf *out);
/* The token of one of a definition's grants. 28000: it has none, or its owner has not signed this. 55000: it
 * has expired or was removed, or this user may not see it. */
int sql_delegation_find(struct sql_cluster *cluster, const struct sql_definition *definition,
                        const struct sql_grant *grant, struct sql_delegation *out, struct sql_error *error);
/* Gives a definition a new grant. Only after sql_delegation_find has accepted its present one. */
int sql_delegation_replace(struct sql_definitions *definitions, const struct sql_definition *definition,
                           const char *renewer, struct sql_error *error);
/* By the wall clock: it is time to replace it, or that is overdue. */
bool sql_grant_is_due(const struct sql_grant *grant);
bool sql_grant_is_expiring(const struct sql_grant *grant);
/* *expires_ms: until when it is valid now. 55000: it has expired. */
int sql_delegation_renew(struct sql_cluster *cluster, const struct sql_delegation *token, int64_t *expires_ms,
                         struct sql_error *error);
/* As far as the cluster lets this user. A token that nobody renews expires by itself. */
void sql_delegation_revoke(struct sql_cluster *cluster, const struct sql_delegation *token);
void sql_delegation_wipe(struct sql_delegation *token);

#endif
