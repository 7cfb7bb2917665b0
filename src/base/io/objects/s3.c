/* An object is one signed PUT. The signature covers the hash of the body, so the server finds any damage on
 * the way. Messages have an answer's status and nothing of its body, which a user may not be meant to see. */
#include "base/io/objects/s3.h"

#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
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

static int send_put(struct s3_store *s3, const char *url, const struct object *object,
                    enum object_put_mode mode, struct http_response *response, struct strbuf *error) {
    const struct s3_settings *settings = &s3->settings;
    char body_hash[SIGNATURE_HASH_TEXT], time[SIGNATURE_TIME_TEXT];
    signature_hash(object->bytes, object->len, body_hash);
    signature_time(clock_wall_ms(), time);

    struct http_request request = {
        .url = url,
        .method = "PUT",
        .headers = {{"content-type", object->content_type},
                    {"host", s3->authority},
                    {"if-none-match", mode == OBJECT_ONLY_IF_ABSENT ? "*" : NULL},
                    {"x-amz-content-sha256", body_hash},
                    {"x-amz-date", time},
                    {"x-amz-security-token", settings->session_token}},
        .body = object->bytes,
        .body_len = object->len,
        .timeout_ms = settings->timeout_ms + (int)(object->len / SLOWEST_BYTES_PER_MS),
        .connect_ms = settings->timeout_ms,
        .response_max = ANSWER_MAX,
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
    case 403: return "check the keys, their right to s3:PutObject, and this machine's clock";
    case 404: return "create the bucket";
    default: return "check that this is the address of S3";
    }
}

static int judge_answer(const struct http_response *response, const char *url, enum object_put_mode mode,
                        struct strbuf *error) {
    if (response->status == 200) return 0;

    strbuf_addf(error, "%s answers %d", url, response->status);
    if (response->status == 412 && mode == OBJECT_ONLY_IF_ABSENT) return OE_EXISTS;
    if (is_passing(response)) return OE_AGAIN;
    strbuf_addf(error, ": %s", advice_for(response->status));
    return OE_INVALID;
}

static int s3_put(struct object_store *store, const struct object *object, enum object_put_mode mode,
                  int *wait_ms, struct strbuf *error) {
    struct s3_store *s3 = container_of(store, struct s3_store, store);
    struct strbuf url;
    strbuf_init(&url, SIZE_MAX);
    strbuf_addf(&url, "%s/", s3->url);
    url_add_encoded(&url, object->name, strlen(object->name), "/");
    if (!strbuf_ok(&url)) abort();

    /* A server may refuse a request before it has read all of it, and then break the connection. */
    struct http_response response;
    int err = send_put(s3, url.s, object, mode, &response, error);
    if (response.status) {
        strbuf_reset(error);
        err = judge_answer(&response, url.s, mode, error);
    } else if (err != OE_INVALID) {
        err = OE_AGAIN;
    }

    *wait_ms = response.retry_after_ms;
    http_response_free(&response);
    strbuf_free(&url);
    return err;
}

static void s3_close(struct object_store *store) {
    struct s3_store *s3 = container_of(store, struct s3_store, store);
    free(s3->authority);
    free(s3->url);
    free(s3);
}

static const struct object_store_ops s3_ops = {s3_put, s3_close};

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
