/* Tokens of Google, from its Application Default Credentials (tokens.h):
 *
 *   1. the file GOOGLE_APPLICATION_CREDENTIALS
 *   2. the file that `gcloud auth application-default login` writes
 *   3. the metadata service, as on GKE and Compute Engine, unless NO_GCE_CHECK is true
 *
 * A file is read for each token, so that it can be replaced without a restart. A connector's own key comes
 * with its account. */
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/objects/bucket.h"
#include "base/io/objects/tokens.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/secret.h"

#define STORAGE_SCOPE "https://www.googleapis.com/auth/devstorage.read_write"
#define PLATFORM_SCOPE "https://www.googleapis.com/auth/cloud-platform"
#define TOKEN_URL "https://oauth2.googleapis.com/token"
#define NO_CREDENTIALS                                                                                       \
    "there are no credentials for Google Cloud Storage: set GOOGLE_APPLICATION_CREDENTIALS, or use a "       \
    "workload "                                                                                              \
    "identity"

enum { LIFE_S = 3600, SIGNATURE_MAX = 1024 /* bytes */ };

static const char *text_in(const struct jvalue *object, const char *name) {
    return jvalue_text(jvalue_get(object, name));
}

/* NULL: it is not JSON. */
static const struct jvalue *parse(const char *json, struct arena *arena) {
    char why[JVALUE_WHY];
    return jvalue_load(json, strlen(json), (struct jvalue_rules){0}, arena, why);
}

static bool has_type(const struct jvalue *file, const char *type) {
    return kstr_is(jvalue_kstr(jvalue_get(file, "type")), type);
}

/* ---- a service account's key, which signs an assertion that is exchanged for a token (RFC 7523) ---- */

/* Closes the JSON object, appends it, and frees the writer. */
static void add_jwt_part(struct strbuf *jwt, struct json *part) {
    json_close(part, '}');
    base64_add_url(jwt, part->out.s, part->out.len);
    strbuf_free(&part->out);
}

/* Without is_assertion, the JWT is a token itself (AIP-4111). */
static void write_unsigned_jwt(const struct jvalue *file, int64_t now_s, bool is_assertion,
                               struct strbuf *jwt) {
    struct json header, claims;
    json_init(&header);
    json_open(&header, '{');
    json_text(&header, "alg", "RS256");
    json_text(&header, "typ", "JWT");
    json_text(&header, "kid", text_in(file, "private_key_id"));
    add_jwt_part(jwt, &header);
    strbuf_adds(jwt, ".");

    json_init(&claims);
    json_open(&claims, '{');
    json_text(&claims, "iss", text_in(file, "client_email"));
    if (is_assertion)
        json_text(&claims, "aud", TOKEN_URL);
    else
        json_text(&claims, "sub", text_in(file, "client_email"));
    json_text(&claims, "scope", STORAGE_SCOPE);
    json_int(&claims, "iat", now_s);
    json_int(&claims, "exp", now_s + LIFE_S);
    add_jwt_part(jwt, &claims);
}

/* NULL: the file is not a complete key. */
static EVP_PKEY *read_private_key(const struct jvalue *file) {
    const char *pem = text_in(file, "private_key");
    if (!has_type(file, "service_account") || !pem || !text_in(file, "private_key_id") ||
        !text_in(file, "client_email"))
        return NULL;

    /* With a passphrase, even an empty one, OpenSSL does not ask the terminal. */
    BIO *from = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = from ? PEM_read_bio_PrivateKey(from, NULL, NULL, (char[]){""}) : NULL;
    BIO_free(from);
    ERR_clear_error();
    if (key && EVP_PKEY_get_base_id(key) == EVP_PKEY_RSA) return key;

    EVP_PKEY_free(key);
    return NULL;
}

bool google_is_service_account_key(const char *json) {
    struct arena arena;
    secret_arena_init(&arena);
    EVP_PKEY *key = read_private_key(parse(json, &arena));
    bool is_key = key;
    EVP_PKEY_free(key);
    secret_arena_free(&arena);
    return is_key;
}

/* Appends a dot and the signature of what is there. */
static int sign_jwt(const struct jvalue *file, const char *source, struct strbuf *jwt, struct strbuf *error) {
    EVP_PKEY *key = read_private_key(file);
    if (!key)
        return object_fail(error, OE_INVALID, "%s lacks client_email, private_key_id or an RSA private_key",
                           source);

    uint8_t signature[SIGNATURE_MAX];
    size_t len = sizeof signature;
    EVP_MD_CTX *signer = EVP_MD_CTX_new();
    bool is_signed = signer && EVP_DigestSignInit(signer, NULL, EVP_sha256(), NULL, key) == 1 &&
                     EVP_DigestSign(signer, signature, &len, (const uint8_t *)jwt->s, jwt->len) == 1;
    EVP_MD_CTX_free(signer);
    EVP_PKEY_free(key);
    ERR_clear_error();
    if (!is_signed) return object_fail(error, OE_INVALID, "the private_key in %s cannot sign", source);

    strbuf_adds(jwt, ".");
    base64_add_url(jwt, signature, len);
    return 0;
}

const char *cloud_token_url(const struct cloud_account *account) {
    /* A connector's key for an emulator may be made up, so Google is not asked about it (rule 2). */
    bool is_exchanged = account->cloud == CLOUD_GOOGLE && account->key && tokens_is_real_store(account);
    return is_exchanged ? TOKEN_URL : NULL;
}

static int exchange_assertion(const struct token_context *context, const struct jvalue *file, const char *jwt,
                              struct token *token, struct strbuf *error) {
    struct strbuf form;
    strbuf_init(&form, SIZE_MAX);
    bucket_add_parameter(&form, "grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer");
    bucket_add_parameter(&form, "assertion", jwt);

    /* A connector's guards have admitted only cloud_token_url, so its key must not choose another. */
    const char *url = context->account->key ? NULL : text_in(file, "token_uri");
    int err = token_ask(context, &(struct token_request){url ?: TOKEN_URL, form.s}, token, error);
    wipe_strbuf(&form);
    return err;
}

static int from_service_account(const struct token_context *context, const struct jvalue *file,
                                const char *source, struct token *token, struct strbuf *error) {
    bool is_exchanged = !context->account->key || cloud_token_url(context->account);
    struct strbuf jwt;
    strbuf_init(&jwt, SIZE_MAX);
    write_unsigned_jwt(file, context->now_ms / 1000, is_exchanged, &jwt);
    int err = sign_jwt(file, source, &jwt, error);

    if (!err && is_exchanged)
        err = exchange_assertion(context, file, jwt.s, token, error);
    else if (!err)
        *token = (struct token){xstrdup(jwt.s), LIFE_S * 1000};
    wipe_strbuf(&jwt);
    return err;
}

/* ---- a person's login ---- */

static int from_user(const struct token_context *context, const struct jvalue *file, struct token *token,
                     struct strbuf *error) {
    struct strbuf form;
    strbuf_init(&form, SIZE_MAX);
    bucket_add_parameter(&form, "grant_type", "refresh_token");
    bucket_add_parameter(&form, "client_id", text_in(file, "client_id"));
    bucket_add_parameter(&form, "client_secret", text_in(file, "client_secret"));
    bucket_add_parameter(&form, "refresh_token", text_in(file, "refresh_token"));

    const char *url = text_in(file, "token_uri") ?: TOKEN_URL;
    int err = token_ask(context, &(struct token_request){url, form.s}, token, error);
    wipe_strbuf(&form);
    return err;
}

/* ---- workload identity federation (AIP-4117) ---- */

/* subject: the token that another issuer, such as Kubernetes, has given this machine. */
static int exchange_token(const struct token_context *context, const struct jvalue *file, const char *subject,
                          struct token *token, struct strbuf *error) {
    struct strbuf form;
    strbuf_init(&form, SIZE_MAX);
    bucket_add_parameter(&form, "grant_type", "urn:ietf:params:oauth:grant-type:token-exchange");
    bucket_add_parameter(&form, "requested_token_type", "urn:ietf:params:oauth:token-type:access_token");
    bucket_add_parameter(&form, "scope", PLATFORM_SCOPE);
    bucket_add_parameter(&form, "audience", text_in(file, "audience"));
    bucket_add_parameter(&form, "subject_token_type", text_in(file, "subject_token_type"));
    bucket_add_parameter(&form, "subject_token", subject);

    int err = token_ask(context, &(struct token_request){text_in(file, "token_url"), form.s}, token, error);
    wipe_strbuf(&form);
    return err;
}

/* Replaces *token with one of the service account at that URL. */
static int impersonate(const struct token_context *context, const char *url, struct token *token,
                       struct strbuf *error) {
    char *bearer = xasprintf("Bearer %s", token->text);
    wipe_string(token->text);
    *token = (struct token){0};

    struct token_request request = {url, .json = "{\"scope\":[\"" STORAGE_SCOPE "\"]}",
                                    .header = {"Authorization", bearer}};
    int err = token_ask(context, &request, token, error);
    wipe_string(bearer);
    return err;
}

static int from_external_account(const struct token_context *context, const struct jvalue *file,
                                 const char *source, struct arena *arena, struct token *token,
                                 struct strbuf *error) {
    const struct jvalue *origin = jvalue_get(file, "credential_source"),
                        *format = jvalue_get(origin, "format");
    const char *path = text_in(origin, "file");
    if (!path || !text_in(file, "token_url"))
        return object_fail(error, OE_INVALID,
                           "%s needs token_url and credential_source.file: other sources are not supported",
                           source);

    char *content;
    int err = token_read_file(path, "credential_source.file", &content, error);
    if (err) return err;

    const char *subject = content, *field = text_in(format, "subject_token_field_name") ?: "";
    if (has_type(format, "json")) subject = text_in(parse(content, arena), field);
    if (subject && *subject)
        err = exchange_token(context, file, subject, token, error);
    else
        err = object_fail(error, OE_INVALID, "the file that credential_source.file names has no token");
    wipe_string(content);

    const char *account_url = text_in(file, "service_account_impersonation_url");
    return err || !account_url ? err : impersonate(context, account_url, token, error);
}

/* ---- the chain ---- */

/* source: what the JSON is called in messages. */
static int from_json(const struct token_context *context, const char *json, const char *source,
                     struct token *token, struct strbuf *error) {
    struct arena arena;
    secret_arena_init(&arena);
    const struct jvalue *file = parse(json, &arena);
    int err;

    if (has_type(file, "service_account"))
        err = from_service_account(context, file, source, token, error);
    else if (has_type(file, "authorized_user"))
        err = from_user(context, file, token, error);
    else if (has_type(file, "external_account"))
        err = from_external_account(context, file, source, &arena, token, error);
    else
        err = object_fail(
            error, OE_INVALID,
            "%s: expected JSON of the type service_account, external_account or authorized_user", source);
    secret_arena_free(&arena);
    return err;
}

/* setting: as for token_read_file. */
static int from_file(const struct token_context *context, const char *path, const char *setting,
                     struct token *token, struct strbuf *error) {
    if (strchr(path, '{'))
        return object_fail(error, OE_INVALID, "%s: expected the path of a file, not its content", setting);

    char *json;
    int err = token_read_file(path, setting, &json, error);
    if (err) return err;

    err = from_json(context, json, path, token, error);
    wipe_string(json);
    return err;
}

/* NULL: there is none. The caller frees it. */
static char *find_gcloud_file(void) {
    const char *folder = store_variable("CLOUDSDK_CONFIG"), *home = store_variable("HOME");
    if (!folder && !home) return NULL;

    char *path = xasprintf("%s%s/application_default_credentials.json", folder ?: home,
                           folder ? "" : "/.config/gcloud");
    struct fs_stat status;
    if (!fs_stat(fs_real(), path, &status)) return path;
    free(path);
    return NULL;
}

static int from_metadata(const struct token_context *context, struct token *token, struct strbuf *error) {
    const char *host = store_variable("GCE_METADATA_HOST");
    bool is_named = host != NULL;
    if (!host && context->is_real_store) host = "169.254.169.254";
    if (!host || !strcasecmp(store_variable("NO_GCE_CHECK") ?: "", "true"))
        return object_fail(error, OE_INVALID, NO_CREDENTIALS);

    char *url = xasprintf("http://%s/computeMetadata/v1/instance/service-accounts/default/token", host);
    struct token_request request = {url, .header = {"Metadata-Flavor", "Google"}, .if_absent = NO_CREDENTIALS,
                                    .is_expected = is_named, .starts_late = true};
    int err = token_ask(context, &request, token, error);
    free(url);
    return err;
}

int google_fetch_token(const struct token_context *context, struct token *token, struct strbuf *error) {
    if (context->account->key)
        return from_json(context, context->account->key, "the connector's key", token, error);

    const char *named = store_variable("GOOGLE_APPLICATION_CREDENTIALS");
    if (named) return from_file(context, named, "GOOGLE_APPLICATION_CREDENTIALS", token, error);

    char *path = find_gcloud_file();
    int err = path ? from_file(context, path, "gcloud's login", token, error)
                   : from_metadata(context, token, error);
    free(path);
    return err;
}
