#include "services/sql/continuous/rights.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "api/create_delegation_token.h"
#include "api/describe_acls.h"
#include "api/describe_cluster.h"
#include "api/describe_delegation_token.h"
#include "api/describe_user_scram_credentials.h"
#include "api/expire_delegation_token.h"
#include "api/renew_delegation_token.h"
#include "base/base64.h"
#include "base/io/clock.h"
#include "client/admin/access/hidden.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"

#define USER_TYPE "User"

/* ---- the cluster ---- */

/* Any other answer counts as an authorizer, so that a doubt gives no rights. */
int sql_cluster_has_authorizer(struct sql_cluster *cluster, bool *has, struct sql_error *error) {
    struct describe_acls_request request = {
        ACL_TOPIC, KSTR(SQL_QUERIES_TOPIC), ACL_ANY, KSTR_NULL, KSTR_NULL, ACL_ANY, ACL_ANY};
    struct describe_acls_response response;
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);

    if (hidden_on_cluster(&pooled->admin, ACL_DESCRIBE)) {
        *has = true;
        pooled_client_return(pooled);
        return 0;
    }

    client_set_probing(pooled->admin.client, true);
    int err = admin_ask(&pooled->admin, API_DESCRIBE_ACLS, &request, &response)
                  ? sql_fail_client(pooled, error)
                  : 0;
    client_set_probing(pooled->admin.client, false);

    *has = err || response.error_code != KERR_SECURITY_DISABLED;
    pooled_client_return(pooled);
    return err;
}

int sql_cluster_may_alter(struct sql_cluster *cluster, bool *may, struct sql_error *error) {
    struct describe_cluster_request request;
    struct describe_cluster_response response;
    describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);

    int err = admin_ask(&pooled->admin, API_DESCRIBE_CLUSTER, &request, &response)
                  ? sql_fail_client(pooled, error)
                  : 0;
    *may = !err && (response.cluster_authorized_operations & 1 << ACL_ALTER);
    pooled_client_return(pooled);
    return err;
}

enum sql_credential sql_cluster_find_credential(struct sql_cluster *cluster, const char *user) {
    struct describe_user_scram_credentials_request_user_name name = {kstr_of(user)};
    struct describe_user_scram_credentials_request request = {.users = &name, .users_n = 1};
    struct describe_user_scram_credentials_response response;
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);

    client_set_probing(pooled->admin.client, true);
    bool has_answer = !admin_ask(&pooled->admin, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &request, &response) &&
                      response.results_n == 1;
    client_set_probing(pooled->admin.client, false);

    enum sql_credential found = SQL_CREDENTIAL_UNKNOWN;
    if (has_answer && !response.results->error_code) found = SQL_CREDENTIAL_EXISTS;
    if (has_answer && response.results->error_code == KERR_RESOURCE_NOT_FOUND) found = SQL_CREDENTIAL_MISSING;
    pooled_client_return(pooled);
    return found;
}

/* ---- tokens ---- */

static int fail_expired(struct sql_error *error) {
    sql_fail(error, "55000",
             "the delegation token that the query runs with has expired, or its owner was deleted, or the "
             "user who had requested it");
    return sql_add_detail(error,
                          "CREATE OR REPLACE CONTINUOUS QUERY gives it a new token, and keeps its position.");
}

static int fail_token(int16_t code, const char *verb, struct sql_error *error) {
    if (code == KERR_DELEGATION_TOKEN_EXPIRED || code == KERR_DELEGATION_TOKEN_NOT_FOUND)
        return fail_expired(error);

    bool is_refused =
        code == KERR_DELEGATION_TOKEN_AUTH_DISABLED || code == KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    sql_fail(error, is_refused ? "55000" : sql_state_of_code(code),
             "could not %s the delegation token that the query runs with: %s", verb, kerr_name(code));
    if (!is_refused) return OE_INVALID;
    return sql_add_hint(
        error, "On a cluster with an authorizer, continuous queries need a login by SASL, and brokers with "
               "delegation.token.secret.key.");
}

static int keep_token(struct kstr id, struct kstr owner, struct kbytes hmac, int64_t issued_ms,
                      int64_t ends_ms, struct sql_delegation *out, struct sql_error *error) {
    if (id.len <= 0 || id.len >= SQL_TOKEN_TEXT || owner.len <= 0 || owner.len >= SQL_TOKEN_TEXT ||
        hmac.len <= 0 || hmac.len > SQL_HMAC_MAX)
        return sql_fail(error, "58000", "the cluster has given a delegation token of an unknown form");

    *out = (struct sql_delegation){.hmac_len = hmac.len, .issued_ms = issued_ms, .ends_ms = ends_ms};
    memcpy(out->id, id.s, (size_t)id.len);
    memcpy(out->owner, owner.s, (size_t)owner.len);
    memcpy(out->hmac, hmac.p, (size_t)hmac.len);
    return 0;
}

int sql_delegation_create(struct sql_cluster *cluster, const char *owner, const char *renewer,
                          struct sql_delegation *out, struct sql_error *error) {
    struct create_delegation_token_request_creatable_renewers who = {KSTR(USER_TYPE), kstr_of(renewer)};
    struct create_delegation_token_request request = {owner ? KSTR(USER_TYPE) : KSTR_NULL, kstr_of(owner),
                                                      &who, 1, -1};
    struct create_delegation_token_response response;
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);

    int err;
    if (admin_ask(&pooled->admin, API_CREATE_DELEGATION_TOKEN, &request, &response))
        err = sql_fail_client(pooled, error);
    else if (response.error_code)
        err = fail_token(response.error_code, "create", error);
    else
        err = keep_token(response.token_id, response.principal_name, response.hmac,
                         response.issue_timestamp_ms, response.max_timestamp_ms, out, error);
    pooled_client_return(pooled);
    return err;
}

void sql_delegation_sign(const struct sql_delegation *token, const char *text, struct strbuf *out) {
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    if (HMAC(EVP_sha256(), token->hmac, token->hmac_len, (const uint8_t *)text, strlen(text), digest, &len))
        base64_add(out, digest, len);
    else
        out->failed = true;
}

static int fail_unsigned(const struct sql_definition *definition, struct sql_error *error) {
    sql_fail(error, "28000", "the definition is not signed by \"%s\"", definition->body.owner);
    return sql_add_detail(
        error, "It was created before the cluster had an authorizer, or was written to " SQL_QUERIES_TOPIC
               " directly.");
}

static int check_signature(const struct sql_definition *definition, const struct sql_grant *grant,
                           const struct sql_delegation *token, struct sql_error *error) {
    struct strbuf wanted;
    strbuf_init(&wanted, SQL_TOKEN_TEXT);
    sql_delegation_sign(token, definition->body_text, &wanted);
    bool is_signed = strbuf_ok(&wanted) && strlen(grant->signature) == wanted.len &&
                     !CRYPTO_memcmp(grant->signature, strbuf_str(&wanted), wanted.len);
    strbuf_free(&wanted);
    return is_signed && !strcmp(token->owner, definition->body.owner) ? 0 : fail_unsigned(definition, error);
}

static int pick_token(const struct describe_delegation_token_response *response,
                      const struct sql_definition *definition, const struct sql_grant *grant,
                      struct sql_delegation *out, struct sql_error *error) {
    if (response->error_code) return fail_token(response->error_code, "find", error);

    for (int32_t i = 0; i < response->tokens_n; i++) {
        const struct describe_delegation_token_response_described_delegation_token *token =
            &response->tokens[i];
        if (!kstr_is(token->token_id, grant->token) || token->expiry_timestamp < clock_wall_ms()) continue;
        if (keep_token(token->token_id, token->principal_name, token->hmac, token->issue_timestamp,
                       token->max_timestamp, out, error))
            return OE_INVALID;
        return check_signature(definition, grant, out, error);
    }
    return fail_expired(error);
}

int sql_delegation_find(struct sql_cluster *cluster, const struct sql_definition *definition,
                        const struct sql_grant *grant, struct sql_delegation *out, struct sql_error *error) {
    if (!*grant->token) return fail_unsigned(definition, error);

    struct describe_delegation_token_request_describe_delegation_token_owner owner = {
        KSTR(USER_TYPE), kstr_of(definition->body.owner)};
    struct describe_delegation_token_request request = {&owner, 1};
    struct describe_delegation_token_response response;
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);

    int err = admin_ask(&pooled->admin, API_DESCRIBE_DELEGATION_TOKEN, &request, &response)
                  ? sql_fail_client(pooled, error)
                  : pick_token(&response, definition, grant, out, error);
    pooled_client_return(pooled);
    return err;
}

int sql_delegation_renew(struct sql_cluster *cluster, const struct sql_delegation *token, int64_t *expires_ms,
                         struct sql_error *error) {
    struct renew_delegation_token_request request = {{token->hmac, token->hmac_len}, -1};
    struct renew_delegation_token_response response;
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);

    int err = 0;
    if (admin_ask(&pooled->admin, API_RENEW_DELEGATION_TOKEN, &request, &response))
        err = sql_fail_client(pooled, error);
    else if (response.error_code)
        err = fail_token(response.error_code, "renew", error);
    else
        *expires_ms = response.expiry_timestamp_ms;
    pooled_client_return(pooled);
    return err;
}

void sql_delegation_revoke(struct sql_cluster *cluster, const struct sql_delegation *token) {
    struct expire_delegation_token_request request = {{token->hmac, token->hmac_len}, -1};
    struct expire_delegation_token_response response;
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    admin_ask(&pooled->admin, API_EXPIRE_DELEGATION_TOKEN, &request, &response);
    pooled_client_return(pooled);
}

void sql_delegation_wipe(struct sql_delegation *token) { explicit_bzero(token, sizeof *token); }

/* ---- from one token to the next ---- */

static int store_grant(struct sql_definitions *definitions, const struct sql_definition *definition,
                       const struct sql_delegation *token, struct sql_error *error) {
    /* A broker from before KIP-373 is not sent the owner. */
    if (strcmp(token->owner, definition->body.owner) != 0)
        return sql_fail(error, "58000", "the cluster does not issue delegation tokens for other users");

    struct sql_grant grant = {.issued_ms = token->issued_ms, .expires_ms = token->ends_ms};
    struct strbuf signature;
    strbuf_init(&signature, SQL_TOKEN_TEXT);
    sql_delegation_sign(token, definition->body_text, &signature);
    memcpy(grant.token, token->id, sizeof grant.token);
    snprintf(grant.signature, sizeof grant.signature, "%s", strbuf_str(&signature));

    int err = strbuf_ok(&signature) ? sql_definitions_put_grant(definitions, definition, &grant, error)
                                    : sql_fail_memory(error);
    strbuf_free(&signature);
    return err;
}

int sql_delegation_replace(struct sql_definitions *definitions, const struct sql_definition *definition,
                           const char *renewer, struct sql_error *error) {
    struct sql_delegation token = {0};
    if (sql_delegation_create(definitions->cluster, definition->body.owner, renewer, &token, error))
        return OE_INVALID;

    int err = store_grant(definitions, definition, &token, error);

    /* After 58030 the record may be there, and the query then depends on the token. */
    if (err && strcmp(error->state, "58030") != 0) sql_delegation_revoke(definitions->cluster, &token);
    sql_delegation_wipe(&token);
    return err;
}

static bool has_lived(const struct sql_grant *grant, int thirds) {
    return *grant->token &&
           clock_wall_ms() - grant->issued_ms >= (grant->expires_ms - grant->issued_ms) / 3 * thirds;
}

bool sql_grant_is_due(const struct sql_grant *grant) { return has_lived(grant, 1); }

bool sql_grant_is_expiring(const struct sql_grant *grant) { return has_lived(grant, 2); }
