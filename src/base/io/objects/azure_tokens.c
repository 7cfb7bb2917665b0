/* Tokens of Microsoft Entra, from where Azure's SDKs take them (tokens.h):
 *
 *   1. a service principal: AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET
 *   2. a workload identity, as on AKS: the first two, and AZURE_FEDERATED_TOKEN_FILE
 *   3. a managed identity: that of App Service or Container Apps, or else that of the virtual machine
 *
 * AZURE_TOKEN_CREDENTIALS may name the one that is allowed. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/objects/bucket.h"
#include "base/io/objects/tokens.h"
#include "base/mem.h"
#include "base/secret.h"

#define RESOURCE "https://storage.azure.com/"
#define NO_CREDENTIALS                                                                                       \
    "there are no credentials for Azure: set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or use a "        \
    "workload "                                                                                              \
    "or managed identity"

/* name: the class of the credential in the SDKs. */
static bool is_allowed(const char *name) {
    const char *chosen = store_variable("AZURE_TOKEN_CREDENTIALS");
    return !chosen || !strcasecmp(chosen, "prod") || !strcasecmp(chosen, name);
}

static int len_without_slash(const char *url) { return (int)strlen(url) - (url[strlen(url) - 1] == '/'); }

/* Exactly one of secret and assertion is given. */
static int ask_entra(const struct token_context *context, const char *secret, const char *assertion,
                     struct token *token, struct strbuf *error) {
    const char *tenant = store_variable("AZURE_TENANT_ID"), *client = store_variable("AZURE_CLIENT_ID");
    if (!tenant || !client)
        return object_fail(error, OE_INVALID, "%s also needs AZURE_TENANT_ID and AZURE_CLIENT_ID",
                           secret ? "AZURE_CLIENT_SECRET" : "AZURE_FEDERATED_TOKEN_FILE");

    const char *authority = store_variable("AZURE_AUTHORITY_HOST") ?: "login.microsoftonline.com";
    char *url = xasprintf("%s%.*s/%s/oauth2/v2.0/token", strstr(authority, "://") ? "" : "https://",
                          len_without_slash(authority), authority, tenant);
    struct strbuf form;
    strbuf_init(&form, SIZE_MAX);
    bucket_add_parameter(&form, "grant_type", "client_credentials");
    bucket_add_parameter(&form, "scope", RESOURCE ".default");
    bucket_add_parameter(&form, "client_id", client);
    bucket_add_parameter(&form, "client_secret", secret);
    bucket_add_parameter(&form, "client_assertion_type",
                         assertion ? "urn:ietf:params:oauth:client-assertion-type:jwt-bearer" : NULL);
    bucket_add_parameter(&form, "client_assertion", assertion);

    int err = token_ask(context, &(struct token_request){url, form.s}, token, error);
    wipe_strbuf(&form);
    free(url);
    return err;
}

/* The file is read each time, because Kubernetes replaces the token. */
static int from_workload_identity(const struct token_context *context, const char *path, struct token *token,
                                  struct strbuf *error) {
    char *assertion;
    int err = token_read_file(path, "AZURE_FEDERATED_TOKEN_FILE", &assertion, error);
    if (err) return err;

    err = ask_entra(context, NULL, assertion, token, error);
    wipe_string(assertion);
    return err;
}

static int from_managed_identity(const struct token_context *context, struct token *token,
                                 struct strbuf *error) {
    const char *app_url = store_variable("IDENTITY_ENDPOINT"),
               *app_secret = store_variable("IDENTITY_HEADER");
    const char *host = store_variable("AZURE_POD_IDENTITY_AUTHORITY_HOST");
    bool is_app = app_url && app_secret;
    if (!host && context->is_real_store) host = "http://169.254.169.254";
    if (!is_app && !host) return object_fail(error, OE_INVALID, NO_CREDENTIALS);

    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    bucket_add_parameter(&query, "api-version", is_app ? "2019-08-01" : "2018-02-01");
    bucket_add_parameter(&query, "client_id", store_variable("AZURE_CLIENT_ID"));
    bucket_add_parameter(&query, "resource", RESOURCE);
    char *url =
        is_app ? xasprintf("%s?%s", app_url, query.s)
               : xasprintf("%.*s/metadata/identity/oauth2/token?%s", len_without_slash(host), host, query.s);

    struct token_request request = {url, .header = {"Metadata", "true"}, .if_absent = NO_CREDENTIALS,
                                    .is_404_passing = !is_app};
    if (is_app) request.header = (struct http_header){"X-IDENTITY-HEADER", app_secret};
    int err = token_ask(context, &request, token, error);
    free(url);
    strbuf_free(&query);
    return err;
}

int azure_fetch_token(const struct token_context *context, struct token *token, struct strbuf *error) {
    const char *secret = store_variable("AZURE_CLIENT_SECRET");
    if (secret && is_allowed("EnvironmentCredential")) return ask_entra(context, secret, NULL, token, error);
    if (store_variable("AZURE_CLIENT_CERTIFICATE_PATH") && is_allowed("EnvironmentCredential"))
        return object_fail(
            error, OE_INVALID,
            "AZURE_CLIENT_CERTIFICATE_PATH is not supported: use AZURE_CLIENT_SECRET, or a workload "
            "or managed identity");

    const char *path = store_variable("AZURE_FEDERATED_TOKEN_FILE");
    if (path && is_allowed("WorkloadIdentityCredential"))
        return from_workload_identity(context, path, token, error);

    if (is_allowed("ManagedIdentityCredential")) return from_managed_identity(context, token, error);
    return object_fail(error, OE_INVALID, NO_CREDENTIALS);
}
