/* Accounts (cloud.h). No message repeats a value, since any of them may be a secret in the wrong place. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/io/objects/cloud_store.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/split.h"

#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz0123456789"
#define UNRESERVED LOWER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ-._~"
#define AZURE_SUFFIX "core.windows.net"
#define CONNECTION_STRING "AZURE_STORAGE_CONNECTION_STRING"
#define EMULATOR_HOST "STORAGE_EMULATOR_HOST"
#define GCLOUD_ENDPOINT "CLOUDSDK_API_ENDPOINT_OVERRIDES_STORAGE"

enum { AZURE_NAME_MAX = 24, CONTAINER_NAME_MAX = 63, GOOGLE_BUCKET_NAME_MAX = 222 };

static bool consists_of(const char *text, const char *characters, size_t len_max) {
    size_t len = strlen(text);
    return len && len <= len_max && strspn(text, characters) == len;
}

/* ---- URLs ---- */

const char *cloud_scheme(enum cloud cloud) { return cloud == CLOUD_AZURE ? "azure://" : "gs://"; }

const char *cloud_after_scheme(const char *url, enum cloud *cloud) {
    for (enum cloud tried = CLOUD_AZURE; tried <= CLOUD_GOOGLE; tried++) {
        size_t len = strlen(cloud_scheme(tried));
        if (strncasecmp(url, cloud_scheme(tried), len) != 0) continue;
        *cloud = tried;
        return url + len;
    }
    return NULL;
}

bool cloud_is_valid_bucket(enum cloud cloud, const char *bucket) {
    if (cloud == CLOUD_AZURE) return consists_of(bucket, LOWER_CASE "-", CONTAINER_NAME_MAX);
    return *bucket != '.' && consists_of(bucket, LOWER_CASE "-._", GOOGLE_BUCKET_NAME_MAX);
}

char *cloud_reader_url(const struct cloud_account *account, const char *bucket) {
    if (account->cloud == CLOUD_GOOGLE) return xasprintf("gs://%s", bucket);

    /* The national clouds have suffixes of their own. Readers of an emulator's tables are given its endpoint
     * separately. */
    const char *suffix = strstr(account->endpoint, ".blob.core.");
    suffix = suffix ? suffix + strlen(".blob.") : AZURE_SUFFIX;
    return xasprintf("abfss://%s@%s.dfs.%.*s", bucket, account->name, (int)strcspn(suffix, ":/"), suffix);
}

/* ---- checking ---- */

static bool is_valid_endpoint(const char *endpoint) {
    int port;
    char *host = url_host(endpoint, &port);
    bool is_valid = host && consists_of(endpoint, UNRESERVED ":[]/", SIZE_MAX);
    free(host);
    return is_valid;
}

static bool is_base64(const char *text) {
    struct strbuf bytes;
    strbuf_init(&bytes, SIZE_MAX);
    bool is_valid = !base64_decode(text, strlen(text), &bytes) && bytes.len;
    wipe_strbuf(&bytes);
    return is_valid;
}

static bool is_valid_sas(const char *sas) {
    return consists_of(sas, UNRESERVED "%&=:/+,", SIZE_MAX) &&
           (!strncmp(sas, "sig=", 4) || strstr(sas, "&sig="));
}

static const char *check_azure(const struct cloud_account *account, enum account_field *faulty) {
    *faulty = ACCOUNT_NAME;
    if (!account->name || !consists_of(account->name, LOWER_CASE, AZURE_NAME_MAX))
        return "expected the name of a storage account, of lower-case letters and digits";
    *faulty = ACCOUNT_KEY;
    if (account->key && !is_base64(account->key)) return "expected an account key, in base64";
    *faulty = ACCOUNT_SAS;
    if (account->sas && account->key) return "expected an account key or a SAS token, but not both";
    if (account->sas && !is_valid_sas(account->sas)) return "expected a SAS token, such as sv=...&sig=...";
    return NULL;
}

const char *cloud_account_set(struct cloud_account *account, enum cloud cloud,
                              const char *const texts[ACCOUNT_FIELDS], enum account_field *faulty) {
    const char *endpoint = texts[ACCOUNT_ENDPOINT], *name = texts[ACCOUNT_NAME], *sas = texts[ACCOUNT_SAS];
    if (sas && *sas == '?') sas++;
    *account = (struct cloud_account){cloud, .name = name ? xstrdup(name) : NULL,
                                      .key = secret_copy(texts[ACCOUNT_KEY]), .sas = secret_copy(sas)};

    const char *problem = cloud == CLOUD_AZURE ? check_azure(account, faulty) : NULL;
    if (problem) return problem;
    *faulty = ACCOUNT_KEY;
    if (cloud == CLOUD_GOOGLE && account->key && !google_is_service_account_key(account->key))
        return "expected the JSON of a service account's key";
    *faulty = ACCOUNT_ENDPOINT;
    if (endpoint && !is_valid_endpoint(endpoint))
        return "expected http:// or https://, a host, and perhaps a port and a path";

    if (endpoint)
        account->endpoint = xstrndup(endpoint, strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/'));
    else if (cloud == CLOUD_AZURE)
        account->endpoint = xasprintf("https://%s.blob." AZURE_SUFFIX, name);
    else
        account->endpoint = xstrdup("https://storage.googleapis.com");
    return NULL;
}

void cloud_account_free(struct cloud_account *account) {
    free(account->endpoint);
    free(account->name);
    secret_free(account->key);
    secret_free(account->sas);
    *account = (struct cloud_account){0};
}

/* ---- the machine's account ---- */

/* sources: where each text comes from, for the message. */
static int set_from(struct cloud_account *account, enum cloud cloud, const char *const texts[ACCOUNT_FIELDS],
                    const char *const sources[ACCOUNT_FIELDS], struct strbuf *error) {
    enum account_field faulty;
    const char *problem = cloud_account_set(account, cloud, texts, &faulty);
    return problem ? object_fail(error, OE_INVALID, "%s: %s", sources[faulty], problem) : 0;
}

/* "Name=value;Name=value". The names are those of Azure's SDKs, and others are for other services. */
static int read_connection_string(struct cloud_account *account, const char *given, struct strbuf *error) {
    enum { PROTOCOL = ACCOUNT_FIELDS, SUFFIX, NAMES };
    static const char *const names[NAMES] = {
        "BlobEndpoint",  "AccountName", "AccountKey", "SharedAccessSignature", "DefaultEndpointsProtocol",
        "EndpointSuffix"};
    static const char *const sources[ACCOUNT_FIELDS] = {
        "the endpoint in " CONNECTION_STRING, "AccountName in " CONNECTION_STRING,
        "AccountKey in " CONNECTION_STRING, "SharedAccessSignature in " CONNECTION_STRING};
    const char *texts[NAMES] = {[PROTOCOL] = "https", [SUFFIX] = AZURE_SUFFIX};
    char *copy = secret_copy(given), *endpoint = NULL, *name = NULL;

    for (char *rest = copy, *value; (value = strsep(&rest, ";"));) {
        const char *key = str_strip(strsep(&value, "="), " \r\n");
        for (int i = 0; value && i < NAMES; i++)
            if (!strcasecmp(key, names[i])) texts[i] = str_strip(value, " \r\n");
    }

    /* The portal's strings with a SAS name the account only in their endpoints. */
    const char *host = texts[ACCOUNT_ENDPOINT] ? strstr(texts[ACCOUNT_ENDPOINT], "://") : NULL;
    if (!texts[ACCOUNT_NAME] && host && strstr(host, ".blob."))
        texts[ACCOUNT_NAME] = name = xstrndup(host + 3, strcspn(host + 3, "."));
    if (!texts[ACCOUNT_ENDPOINT] && texts[ACCOUNT_NAME])
        texts[ACCOUNT_ENDPOINT] = endpoint =
            xasprintf("%s://%s.blob.%s", texts[PROTOCOL], texts[ACCOUNT_NAME], texts[SUFFIX]);

    int err = set_from(account, CLOUD_AZURE, texts, sources, error);
    free(name);
    free(endpoint);
    secret_free(copy);
    return err;
}

static int read_azure(struct cloud_account *account, struct strbuf *error) {
    const char *connection_string = store_variable(CONNECTION_STRING);
    if (connection_string) return read_connection_string(account, connection_string, error);

    /* The names of Azure's CLI, and those that many libraries use. */
    const char *variables[ACCOUNT_FIELDS] = {"AZURE_STORAGE_SERVICE_ENDPOINT", "AZURE_STORAGE_ACCOUNT",
                                             "AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN"};
    static const char *const others[ACCOUNT_FIELDS] = {
        [ACCOUNT_NAME] = "AZURE_STORAGE_ACCOUNT_NAME", [ACCOUNT_KEY] = "AZURE_STORAGE_ACCOUNT_KEY"};
    const char *texts[ACCOUNT_FIELDS];
    for (int i = 0; i < ACCOUNT_FIELDS; i++) {
        if (others[i] && !store_variable(variables[i]) && store_variable(others[i])) variables[i] = others[i];
        texts[i] = store_variable(variables[i]);
    }

    if (texts[ACCOUNT_NAME]) return set_from(account, CLOUD_AZURE, texts, variables, error);
    return object_fail(
        error, OE_INVALID,
        "azure://CONTAINER/PREFIX needs a storage account: set AZURE_STORAGE_ACCOUNT or " CONNECTION_STRING);
}

/* Google's credentials are files, which google_tokens.c reads. */
static int read_google(struct cloud_account *account, struct strbuf *error) {
    const char *emulator = store_variable(EMULATOR_HOST),
               *given = emulator ?: store_variable(GCLOUD_ENDPOINT);
    char *endpoint =
        given ? xasprintf("%s%s", emulator && !strstr(given, "://") ? "http://" : "", given) : NULL;
    char *api_path = endpoint ? strstr(endpoint, "/storage/v1") : NULL;
    if (api_path) *api_path = 0;

    const char *texts[ACCOUNT_FIELDS] = {endpoint};
    const char *sources[ACCOUNT_FIELDS] = {emulator ? EMULATOR_HOST : GCLOUD_ENDPOINT};
    int err = set_from(account, CLOUD_GOOGLE, texts, sources, error);
    account->is_anonymous = emulator;
    free(endpoint);
    return err;
}

int cloud_account_read(struct cloud_account *account, enum cloud cloud, struct strbuf *error) {
    *account = (struct cloud_account){cloud};
    return cloud == CLOUD_AZURE ? read_azure(account, error) : read_google(account, error);
}
