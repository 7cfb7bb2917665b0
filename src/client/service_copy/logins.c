#include "client/service_copy/logins.h"

#include <openssl/hmac.h>
#include <stdio.h>

#include "api/describe_causes.h"
#include "api/describe_client_quotas.h"
#include "api/describe_delegation_token.h"
#include "api/describe_user_scram_credentials.h"
#include "base/base64.h"
#include "base/err.h"
#include "client/admin/send.h"
#include "client/service_copy/records.h"

typedef struct describe_delegation_token_response_described_delegation_token described_token;

/* An older Kafka does not know the request, and then *response stays as it is. */
static int ask_if_offered(struct service_cluster *cluster, int16_t key, const void *request, void *response) {
    int err = admin_send(&cluster->admin, key, request, response);
    return admin_done(&cluster->admin, err == OE_UNSUPPORTED ? 0 : err);
}

int logins_list(struct service_cluster *cluster, struct service_list *services) {
    struct describe_user_scram_credentials_request all = {.users_n = -1};
    struct describe_user_scram_credentials_response response = {0};
    if (!cluster->may_describe) return 0;
    if (ask_if_offered(cluster, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &all, &response)) return ADMIN_FAILED;

    for (int32_t i = 0; i < response.results_n; i++)
        if (!response.results[i].error_code)
            services_add_missing(services, MISSING_USER,
                                 admin_cstr(&cluster->admin, response.results[i].user), "");
    for (int i = 0; i < cluster->receivers_n; i++)
        services_add_missing(services, MISSING_RECEIVERS, admin_cstr(&cluster->admin, cluster->receivers[i]),
                             "");
    return 0;
}

int quotas_list(struct service_cluster *cluster, struct service_list *services) {
    struct describe_client_quotas_request all = {0};
    struct describe_client_quotas_response response = {0};
    if (!cluster->may_describe_configs) {
        const char *unlisted = cluster->may_describe ? "quotas" : "quotas or logins";
        services_add_missing(services, MISSING_UNREAD, "quotas",
                             services_printf(services,
                                             "a link does not copy %s, and its user may not list them. Set "
                                             "them in the copy, if the source has any",
                                             unlisted));
        return 0;
    }
    if (ask_if_offered(cluster, API_DESCRIBE_CLIENT_QUOTAS, &all, &response)) return ADMIN_FAILED;

    for (int32_t i = 0; i < response.entries_n; i++) {
        const char *whom = "";
        for (int32_t k = 0; k < response.entries[i].entity_n; k++) {
            typeof(response.entries->entity) part = &response.entries[i].entity[k];
            whom = services_printf(
                services, "%s%s%s %s", whom, k ? " with " : "",
                admin_cstr(&cluster->admin, part->entity_type),
                part->entity_name.len < 0 ? "<default>" : admin_cstr(&cluster->admin, part->entity_name));
        }
        services_add_missing(services, MISSING_QUOTAS, whom, "");
    }
    return 0;
}

static struct kbytes bytes_of(const char *text) {
    return (struct kbytes){(const uint8_t *)text, (int32_t)strlen(text)};
}

void token_sign(struct kbytes hmac, struct kbytes body, char signature[TOKEN_SIGNATURE_SIZE]) {
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    struct strbuf text;
    strbuf_init(&text, TOKEN_SIGNATURE_SIZE);
    if (hmac.len > 0 && body.len > 0 &&
        HMAC(EVP_sha256(), hmac.p, hmac.len, body.p, (size_t)body.len, digest, &len))
        base64_add(&text, digest, len);

    snprintf(signature, TOKEN_SIGNATURE_SIZE, "%s", strbuf_ok(&text) ? strbuf_str(&text) : "");
    strbuf_free(&text);
}

static bool has_signed(struct service_list *services, const described_token *token,
                       const struct query_record *record) {
    char signature[TOKEN_SIGNATURE_SIZE];
    if (!kstr_is(token->token_id, record->latest_token)) return false;

    token_sign(token->hmac, bytes_of(record->body), signature);
    return *signature && !strcmp(record->latest_signature, signature) &&
           kstr_is(token->principal_name, query_body_text(services, record->body, "owner"));
}

static int ask_whether_signed(struct service_cluster *cluster, struct service_list *services,
                              const struct query_record *record, bool *is_signed) {
    struct describe_causes_request_signature asked = {
        kstr_of(record->latest_token), kstr_of(query_body_text(services, record->body, "owner")),
        bytes_of(record->body), kstr_of(record->latest_signature)};
    if (!asked.token_id.len || asked.token_id.len > INT16_MAX || asked.owner.len > INT16_MAX ||
        asked.signature.len >= TOKEN_SIGNATURE_SIZE)
        return 0;

    struct describe_causes_request request;
    struct describe_causes_response response = {0};
    describe_causes_request_init(&request);
    request.signatures = &asked;
    request.signatures_n = 1;
    int status = ask_if_offered(cluster, API_DESCRIBE_CAUSES, &request, &response);
    *is_signed = !status && response.valid_signatures_n > 0;
    return status;
}

int tokens_read(struct service_cluster *cluster, const struct state_table *queries, bool lists,
                struct service_list *services) {
    struct describe_delegation_token_request all = {.owners_n = -1};
    struct describe_delegation_token_response response = {0};
    if (!lists && !queries) return 0;
    if (ask_if_offered(cluster, API_DESCRIBE_DELEGATION_TOKEN, &all, &response)) return ADMIN_FAILED;

    /* A query gets a new token when it is resumed, so its own is not missed. */
    int status = 0;
    bool *is_of_query = service_cluster_alloc(cluster, response.tokens_n, sizeof *is_of_query);
    service_each(query, services) {
        struct query_record record;
        if (query->kind != SERVICE_QUERY || !query_record_find(services, queries, query->origin, &record))
            continue;

        for (int32_t i = 0; i < response.tokens_n; i++) {
            const described_token *token = &response.tokens[i];
            is_of_query[i] |=
                kstr_is(token->token_id, record.token) || kstr_is(token->token_id, record.latest_token);
            query->is_signed |= has_signed(services, token, &record);
        }
        if (!status && !query->is_signed)
            status = ask_whether_signed(cluster, services, &record, &query->is_signed);
    }

    for (int32_t i = 0; i < response.tokens_n; i++) {
        const described_token *token = &response.tokens[i];
        if (lists && !is_of_query[i])
            services_add_missing(services, MISSING_TOKENS, admin_cstr(&cluster->admin, token->principal_name),
                                 "");
        if (token->hmac.len > 0) explicit_bzero((void *)token->hmac.p, (size_t)token->hmac.len);
    }
    return status;
}
