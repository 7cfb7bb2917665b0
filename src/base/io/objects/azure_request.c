/* One request to Azure Blob Storage: its URL, its signature, and what its answer means. */
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/hex.h"
#include "base/io/objects/cloud_store.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/split.h"

#define API_VERSION "2021-08-06"

enum { HTTP_DATE_TEXT = 40 };

char *azure_url_of(struct bucket *bucket, const char *name) {
    const struct cloud_store *cloud = cloud_of(&bucket->store);
    struct strbuf url;
    strbuf_init(&url, SIZE_MAX);
    strbuf_addf(&url, "%s/%s", cloud->account.endpoint, cloud->name);
    if (name) {
        strbuf_adds(&url, "/");
        url_add_encoded(&url, bucket->prefix, strlen(bucket->prefix), "/");
        url_add_encoded(&url, name, strlen(name), "/");
    }
    if (!strbuf_ok(&url)) abort();
    return url.s;
}

static bool would_be_renamed(const char *path) { return strchr(path, '\\') || strstr(path, "./"); }

int azure_check_path(struct bucket *bucket, const char *path, bool is_name, struct strbuf *error) {
    bool ends_with_dot = is_name && *path && path[strlen(path) - 1] == '.';
    if (!ends_with_dot && !would_be_renamed(bucket->prefix) && !would_be_renamed(path)) return 0;

    return bucket_fail(
        bucket, path, OE_INVALID,
        "cannot be used: Azure changes a name that has a backslash, or a part that ends with a dot", error);
}

/* ---- Shared Key ---- */

/* Appends "\nname:value" for each parameter, with the value decoded. */
static void add_canonical_query(struct strbuf *text, const char *query) {
    for (struct kstr rest = kstr_of(query); rest.len > 0;) {
        struct kstr value = kstr_take_until(&rest, '&'), name = kstr_take_until(&value, '=');
        strbuf_addf(text, "\n%.*s:", name.len, name.s);

        for (int i = 0; i < value.len; i++) {
            bool is_escape = value.s[i] == '%';
            char byte = is_escape ? (char)hex_read(value.s + i + 1, 2) : value.s[i];
            strbuf_add(text, &byte, 1);
            if (is_escape) i += 2;
        }
    }
}

/* Returns the value of Authorization, which the caller frees. The headers of Azure's own are sorted. */
static char *sign(const struct cloud_account *account, const struct bucket_request *request, const char *url,
                  const struct http_header *headers) {
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX);

    /* The empty lines are the standard headers that no request has. */
    strbuf_addf(&text, "%s\n\n\n", request->method);
    if (request->len) strbuf_addf(&text, "%zu", request->len);
    strbuf_addf(&text, "\n%s\n%s\n\n\n\n%s\n\n\n", request->md5 ?: "", request->content_type ?: "",
                request->is_conditional ? "*" : "");

    for (const struct http_header *header = headers; header->name; header++)
        if (header->value && !strncmp(header->name, "x-ms-", 5))
            strbuf_addf(&text, "%s:%s\n", header->name, header->value);
    strbuf_addf(&text, "/%s%s", account->name, strchr(strstr(url, "://") + 3, '/'));
    add_canonical_query(&text, request->query);

    struct strbuf key, value;
    uint8_t digest[SHA256_DIGEST_LENGTH];
    strbuf_init(&key, SIZE_MAX);
    if (base64_decode(account->key, strlen(account->key), &key) || !strbuf_ok(&text) ||
        !HMAC(EVP_sha256(), key.s, (int)key.len, (const uint8_t *)text.s, text.len, digest, NULL))
        abort();
    wipe_strbuf(&key);
    strbuf_free(&text);

    strbuf_init(&value, SIZE_MAX);
    strbuf_addf(&value, "SharedKey %s:", account->name);
    base64_add(&value, digest, sizeof digest);
    return value.s;
}

/* ---- sending ---- */

/* The program never sets a locale, so the names are English. */
static void print_http_date(int64_t ms, char text[HTTP_DATE_TEXT]) {
    struct tm parts;
    strftime(text, HTTP_DATE_TEXT, "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&(time_t){ms / 1000}, &parts));
}

int azure_send(struct cloud_store *cloud, const struct bucket_request *request, const char *bearer,
               struct store_answer *answer, struct strbuf *error) {
    if (request->name && azure_check_path(&cloud->bucket, request->name, true, error)) return OE_INVALID;

    const struct cloud_account *account = &cloud->account;
    char date[HTTP_DATE_TEXT];
    print_http_date(store_now_ms() + atomic_load(&cloud->bucket.skew_ms), date);

    const char *query = request->query, *sas = account->sas;
    char *plain_url = azure_url_of(&cloud->bucket, request->name);
    char *url = xasprintf("%s%s%s%s%s", plain_url, query || sas ? "?" : "", query ?: "",
                          query && sas ? "&" : "", sas ?: "");

    struct http_request http = {.url = url,
                                .method = request->method,
                                .headers = {{"authorization", bearer},
                                            {"content-md5", request->md5},
                                            {"content-type", request->content_type},
                                            {"if-none-match", request->is_conditional ? "*" : NULL},
                                            {"x-ms-blob-content-type", request->object_type},
                                            {"x-ms-blob-type", request->begins_object ? "BlockBlob" : NULL},
                                            {"x-ms-date", date},
                                            {"x-ms-range", request->range},
                                            {"x-ms-version", API_VERSION}}};
    char *signature = account->key ? sign(account, request, plain_url, http.headers) : NULL;
    if (signature) http.headers[0].value = signature;

    int err = bucket_send(&cloud->bucket, request, &http, answer, error);
    free(signature);
    wipe_string(url);
    free(plain_url);
    return err;
}

/* ---- answers ---- */

bool azure_is_success(const struct bucket_request *request, const struct store_answer *answer) {
    int status = answer->http.status;
    if (!strcmp(request->method, "PUT")) return status == 201;
    if (!strcmp(request->method, "DELETE")) return status == 202;
    if (request->result)
        return status == 200 && xml_find(xml_of(&answer->http.body), request->result).len >= 0;
    return status == 200 || status == 206;
}

const char *azure_read_refusal(struct store_answer *answer) {
    static const struct {
        const char *code, *advice;
    } known[] = {
        {"Md5Mismatch", NULL}, /* the body was damaged on its way */
        {"ContainerNotFound", "create the container"},
        {"AuthenticationFailed",
         "check the account's name and its key, or whether the SAS token has expired"},
        {"AuthorizationFailure", "check that the account's firewall admits this machine"},
        {"AuthorizationPermissionMismatch",
         "an identity needs the role Storage Blob Data Contributor, and a SAS token the permissions racwdl"},
        {"KeyBasedAuthenticationNotPermitted",
         "the account does not allow keys: use a workload or managed identity"},
        {"BlobArchived",
         "the object is archived, and ottla cannot read it there: rehydrate it, and exclude this "
         "prefix from rules that archive objects"},
        {"BlobImmutableDueToPolicy", "an immutability policy protects the object until its retention period "
                                     "ends: keep data for longer than the container locks it"},
        {"BlobImmutableDueToLegalHold", "a legal hold protects the object"},
        {"SnapshotsPresent", "delete the object's snapshots first"},
    };
    char code[STORE_HEADER_TEXT];
    store_answer_set_code(answer, store_header(answer, "x-ms-error-code", code));

    if (store_answer_has_transient_status(answer)) return NULL;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (store_answer_has_code(answer, known[i].code)) return known[i].advice;
    if (answer->http.status == 401 || answer->http.status == 403)
        return "check the credentials, and their rights to this container";
    return "check that this is the address of Azure Blob Storage";
}
