/* An object is one signed PUT. The signature covers the hash of the body, so the server finds any damage on
 * the way. If-None-Match keeps it from replacing an object; some servers ignore that header, or refuse it.
 *
 * Messages have an answer's status and nothing of its body, which a user may not be meant to see. */
#include "base/io/objects/s3.h"

#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/signature.h"
#include "base/mem.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

enum { BUCKET_NAME_MAX = 255, SLOWEST_BYTES_PER_MS = 100, ANSWER_MAX = 64 << 10 };

struct s3_store {
    struct object_store store;
    struct s3_settings settings;
    struct http_client *http;
    char *url;       /* of the bucket */
    char *authority; /* its host and port */
    size_t path_at;  /* where the path begins in it */
    bool refuses_conditions;
};

/* ---- addresses ---- */

bool s3_is_valid_name(const char *bucket_or_region) {
    size_t len = strlen(bucket_or_region);
    return len && len <= BUCKET_NAME_MAX && *bucket_or_region != '.' &&
           strspn(bucket_or_region, NAME_CHARACTERS) == len;
}

bool s3_is_valid_endpoint(const char *endpoint) {
    int port;
    char *host = url_host(endpoint, &port);
    if (!host) return false;
    free(host);

    const char *authority = strstr(endpoint, "://") + 3;
    const char *rest = authority + strspn(authority, NAME_CHARACTERS ":[]");
    return !*rest || !strcmp(rest, "/");
}

char *s3_bucket_url(const struct s3_settings *settings) {
    const char *endpoint = settings->endpoint, *bucket = settings->bucket, *region = settings->region;
    if (endpoint)
        return xasprintf("%s%s%s", endpoint, endpoint[strlen(endpoint) - 1] == '/' ? "" : "/", bucket);

    /* Amazon's certificate covers only one label before "s3". */
    const char *domain = strncmp(region, "cn-", 3) ? "amazonaws.com" : "amazonaws.com.cn";
    if (strchr(bucket, '.')) return xasprintf("https://s3.%s.%s/%s", region, domain, bucket);
    return xasprintf("https://%s.s3.%s.%s", bucket, region, domain);
}

/* ---- requests ---- */

static int send_signed(struct s3_store *s3, const char *method, const char *url, const struct object *object,
                       struct http_response *response, struct strbuf *error) {
    const struct s3_settings *settings = &s3->settings;
    bool is_put = !strcmp(method, "PUT");
    char body_hash[SIGNATURE_HASH_TEXT], time[SIGNATURE_TIME_TEXT];
    signature_hash(is_put ? object->bytes : "", is_put ? object->len : 0, body_hash);
    signature_time(clock_wall_ms(), time);

    struct http_request request = {
        .url = url,
        .method = method,
        .headers = {{"content-type", is_put ? object->content_type : NULL},
                    {"host", s3->authority},
                    {"if-none-match", is_put && !s3->refuses_conditions ? "*" : NULL},
                    {"x-amz-content-sha256", body_hash},
                    {"x-amz-date", time},
                    {"x-amz-security-token", settings->session_token}},
        .body = is_put ? object->bytes : NULL,
        .body_len = is_put ? object->len : 0,
        .timeout_ms = settings->timeout_ms + (int)(object->len / SLOWEST_BYTES_PER_MS),
        .connect_ms = settings->timeout_ms,
        .response_max = ANSWER_MAX + (is_put ? 0 : object->len),
    };
    struct signed_request to_sign = {request.method, url + s3->path_at, request.headers, body_hash,
                                     time,           settings->region};
    char *authorization = signature_authorization(&to_sign, settings->key_id, settings->secret_key);

    struct http_header *header = request.headers;
    while (header->name) header++;
    *header = (struct http_header){"authorization", authorization};

    int err = http_send(s3->http, &request, response, error);
    free(authorization);
    return err;
}

/* 409: another write of the name is under way. Amazon answers an upload that has stalled with 400. */
static bool is_passing(const struct http_response *response) {
    int status = response->status;
    if (status == 400) return strstr(strbuf_str(&response->body), "<Code>RequestTimeout</Code>");
    return status == 408 || status == 409 || status == 429 || (status >= 500 && status != 501);
}

static const char *advice_for(int status) {
    switch (status) {
    case 301:
    case 307: return "the bucket is in another region";
    case 400: return "check the region, and whether the session token has expired";
    case 401:
    case 403:
        return "check the keys, their rights to s3:PutObject, s3:GetObject and s3:ListBucket, and this "
               "machine's clock";
    case 404: return "create the bucket";
    default: return "check that this is the address of S3";
    }
}

/* 0: the server has answered 200. Otherwise *error has a line, and the result is that for a status that the
 * caller does not expect. The caller frees *response. */
static int ask(struct s3_store *s3, const char *method, const struct object *object,
               struct http_response *response, struct strbuf *error) {
    struct strbuf url;
    strbuf_init(&url, SIZE_MAX);
    strbuf_addf(&url, "%s/", s3->url);
    url_add_encoded(&url, object->name, strlen(object->name), "/");
    if (!strbuf_ok(&url)) abort();

    strbuf_reset(error);
    int err = send_signed(s3, method, url.s, object, response, error);
    if (err && err != OE_INVALID) err = OE_AGAIN;

    /* A server may refuse a request before it has read all of it, and then break the connection. */
    if (response->status && response->status != 200) {
        err = is_passing(response) ? OE_AGAIN : OE_INVALID;
        strbuf_reset(error);
        strbuf_addf(error, "%s answers %d", url.s, response->status);
        if (err == OE_INVALID) strbuf_addf(error, ": %s", advice_for(response->status));
    }
    strbuf_free(&url);
    return err;
}

static int fail_exists(const struct s3_store *s3, const struct object *object, struct strbuf *error) {
    strbuf_reset(error);
    strbuf_addf(error, "%s/%s exists", s3->url, object->name);
    return OE_EXISTS;
}

/* ---- the store ---- */

static int s3_check_free(struct object_store *store, const char *name, struct strbuf *error) {
    const struct object *object = &(struct object){name};
    struct s3_store *s3 = container_of(store, struct s3_store, store);
    struct http_response response;
    int err = ask(s3, "HEAD", object, &response, error);

    if (response.status == 200) err = fail_exists(s3, object, error);
    if (response.status == 404) err = 0;
    http_response_free(&response);
    return err;
}

static int s3_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    struct s3_store *s3 = container_of(store, struct s3_store, store);
    struct http_response response;
    int err = ask(s3, "PUT", object, &response, error), status = response.status;
    http_response_free(&response);

    if (status == 501 && !s3->refuses_conditions) {
        s3->refuses_conditions = true;
        return OE_AGAIN;
    }
    return status == 412 ? fail_exists(s3, object, error) : err;
}

static int s3_size(struct object_store *store, const char *name, int64_t *size, struct strbuf *error) {
    return OE_EXISTS;
}

int s3_store_create(const char *bucket, const char *prefix, const struct object_store_options *options,
                    struct object_store **out, struct strbuf *error) {
    return object_fail(error, OE_INVALID, "s3:// is not supported");
}

static void s3_close(struct object_store *store) {
    struct s3_store *s3 = container_of(store, struct s3_store, store);
    free(s3->authority);
    free(s3->url);
    free(s3);
}

static const struct object_store_ops s3_ops = {
    .check_free = s3_check_free, .put = s3_put, .size = s3_size, .close = s3_close};

struct object_store *s3_store_open(const struct s3_settings *settings, struct http_client *http,
                                   struct object_retry *retry) {
    struct s3_store *s3 = xmalloc(sizeof *s3);
    *s3 = (struct s3_store){{&s3_ops, retry}, *settings, http, s3_bucket_url(settings)};

    const char *authority = strstr(s3->url, "://") + 3;
    size_t len = strcspn(authority, "/");
    s3->authority = xstrndup(authority, len);
    s3->path_at = (size_t)(authority - s3->url) + len;
    return &s3->store;
}
