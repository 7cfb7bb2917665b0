/* An attempt ends in one of four ways: with success; with a refusal; with a transient failure, after which
 * it is repeated by the rules of store.c; or with a correction (of the bucket's region, of the clock, of keys
 * that have expired), after which it is repeated at once. */
#include "base/io/objects/s3_request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/credentials.h"
#include "base/io/objects/signature.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"

enum { CORRECTIONS_MAX = 3 };

/* ---- addresses ---- */

static void read_region(struct s3_store *s3, char region[S3_REGION_TEXT]) {
    mutex_lock(&s3->lock);
    memcpy(region, s3->region, S3_REGION_TEXT);
    mutex_unlock(&s3->lock);
}

/* The caller frees it. */
static char *make_url(const struct s3_store *s3, const char *region, const char *name) {
    struct s3_settings settings = s3->settings;
    settings.region = region;
    char *bucket_url = s3_bucket_url(&settings);

    struct strbuf url;
    strbuf_init(&url, SIZE_MAX);
    strbuf_adds(&url, bucket_url);
    if (name || !strchr(strstr(bucket_url, "://") + 3, '/')) strbuf_adds(&url, "/");
    if (name) {
        url_add_encoded(&url, s3->bucket.prefix, strlen(s3->bucket.prefix), "/");
        url_add_encoded(&url, name, strlen(name), "/");
    }
    if (!strbuf_ok(&url)) abort();

    free(bucket_url);
    return url.s;
}

char *s3_url_of(struct bucket *bucket, const char *name) {
    struct s3_store *s3 = s3_of(&bucket->store);
    char region[S3_REGION_TEXT];
    read_region(s3, region);
    return make_url(s3, region, name);
}

/* ---- sending ---- */

/* After signing, because proxies may change this header. */
static void mark_as_probe(struct http_request *http) {
    struct http_header *last = http->headers;
    while (last->name) last++;
    *last = (struct http_header){"User-Agent", "ottla/" OTTLA_VERSION " (probe)"};
}

/* What an attempt is signed with. An answer may show that any of it is wrong. */
struct login {
    char region[S3_REGION_TEXT];
    int64_t skew_ms;
    const char *key_id, *secret_key, *session_token;
    struct access_keys keys; /* has these texts, if they are from s3->credentials */
};

/* 0, OE_AGAIN or OE_INVALID. */
static int send_signed(struct s3_store *s3, const struct bucket_request *request, const struct login *login,
                       struct store_answer *answer, struct strbuf *error) {
    const struct object *body = request->body;
    const char *bytes = !body || body->file ? NULL : request->len ? body->bytes + request->at : "";
    char hash[SIGNATURE_HASH_TEXT], time[SIGNATURE_TIME_TEXT];
    if (!request->body_hash) signature_hash(bytes ?: "", request->len, hash);
    signature_time(store_now_ms() + login->skew_ms, time);

    char *plain_url = make_url(s3, login->region, request->name);
    char *url = request->query ? xasprintf("%s?%s", plain_url, request->query) : xstrdup(plain_url);
    const char *after_scheme = strstr(plain_url, "://") + 3, *path = strchr(after_scheme, '/');
    char *authority = xstrndup(after_scheme, (size_t)(path - after_scheme));

    struct object_encryption encryption = {0};
    if (request->begins_object) encryption = s3->settings.encryption;
    struct http_request http = {
        .url = url,
        .method = request->method,
        .headers = {{"content-md5", request->md5},
                    {"content-type", request->content_type},
                    {"host", authority},
                    {"if-none-match", request->is_conditional ? "*" : NULL},
                    {"range", request->range},
                    {"x-amz-acl", request->begins_object ? s3->settings.canned_acl : NULL},
                    {"x-amz-checksum-algorithm", request->announces_crc ? "CRC32C" : NULL},
                    {"x-amz-checksum-crc32c", request->crc},
                    {"x-amz-content-sha256", request->body_hash ?: hash},
                    {"x-amz-date", time},
                    {"x-amz-security-token", login->session_token},
                    {"x-amz-server-side-encryption", encryption.algorithm},
                    {"x-amz-server-side-encryption-aws-kms-key-id", encryption.kms_key_id},
                    {"x-amz-tagging", request->tags}},
    };

    struct signed_request to_sign = {
        http.method,   path, request->query ?: "", http.headers, request->body_hash ?: hash, time,
        login->region, "s3"};
    char *authorization = signature_add(&to_sign, login->key_id, login->secret_key);
    if (request->is_probe) mark_as_probe(&http);

    int err = bucket_send(&s3->bucket, request, &http, answer, error);
    free(authorization);
    free(authority);
    free(url);
    free(plain_url);
    return err;
}

/* The caller wipes login->keys. */
static int prepare_login(struct s3_store *s3, struct login *login, struct strbuf *error) {
    read_region(s3, login->region);
    login->skew_ms = atomic_load(&s3->bucket.skew_ms);
    if (!s3->credentials) {
        login->key_id = s3->settings.key_id;
        login->secret_key = s3->settings.secret_key;
        login->session_token = s3->settings.session_token;
        return 0;
    }

    int err = credentials_get(s3->credentials, &login->keys, error);
    login->key_id = login->keys.id;
    login->secret_key = login->keys.secret;
    login->session_token = *login->keys.token ? login->keys.token : NULL;
    return err;
}

/* ---- answers ---- */

/* Is repeating the request useless, whatever the status says? The error's code must have been read. */
static bool has_final_cause(const struct bucket_request *request, const struct store_answer *answer) {
    return store_answer_is_locked(answer) || store_answer_has_code(answer, "PreconditionFailed") ||
           store_answer_has_code(answer, "NoSuchUpload") ||
           (request->conflict_is_final && store_answer_has_code(answer, "ConditionalRequestConflict"));
}

/* A server may refuse a request before it has read all of it, and then break the connection. So a refusal
 * counts even if the transfer has failed (err). */
static int judge_refusal(struct s3_store *s3, const struct bucket_request *request,
                         struct store_answer *answer, int err, struct strbuf *error) {
    int status = answer->http.status;
    aws_answer_read_code(answer);
    bool has_lost_code = err && !*answer->code && (status == 400 || status == 404);
    bool is_final = has_final_cause(request, answer) || (!aws_answer_is_transient(answer) && !has_lost_code);

    bucket_describe_refusal(&s3->bucket, request->name, answer, error);
    if (is_final) s3_add_advice(s3, request, answer, error);
    return is_final ? OE_INVALID : OE_AGAIN;
}

/* A server that needs long sends its 200 first, and may then fail. An object's content is not looked at. */
static int judge_success(struct s3_store *s3, const struct bucket_request *request,
                         struct store_answer *answer, struct strbuf *error) {
    if (request->name && !strcmp(request->method, "GET")) return 0;

    struct kstr xml = xml_of(&answer->http.body);
    if (xml_find(xml, "Error").len >= 0) {
        aws_answer_read_code(answer);
        bucket_fail(&s3->bucket, request->name, 0, "answers 200 with an error inside", error);
        if (!s3->bucket.is_connector && *answer->code) strbuf_addf(error, ": %s", answer->code);
        return has_final_cause(request, answer) ? OE_INVALID : OE_AGAIN;
    }
    if (request->result && xml_find(xml, request->result).len < 0)
        return bucket_fail(&s3->bucket, request->name, OE_AGAIN,
                           "sends an answer that is incomplete, or not that of S3", error);
    return 0;
}

/* ---- corrections; each returns true if the next attempt will be different ---- */

static bool correct_region(struct s3_store *s3, const struct store_answer *answer,
                           const struct login *login) {
    if (s3->bucket.is_connector) return false;

    char header[STORE_HEADER_TEXT];
    char *in_body = xml_text(xml_of(&answer->http.body), "Region");
    const char *named = *store_header(answer, "x-amz-bucket-region", header) ? header : in_body;
    bool has_moved =
        named && s3_is_valid_name(named) && !strchr(named, '.') && strcmp(named, login->region) != 0;
    if (has_moved) {
        mutex_lock(&s3->lock);
        snprintf(s3->region, sizeof s3->region, "%s", named);
        mutex_unlock(&s3->lock);
    }
    free(in_body);
    return has_moved;
}

static bool correct_clock(struct s3_store *s3, const struct store_answer *answer, const struct login *login) {
    int64_t skew_ms = login->skew_ms;
    if (!store_answer_corrects_skew(answer, &skew_ms)) return false;

    atomic_store(&s3->bucket.skew_ms, skew_ms);
    if (s3->credentials) credentials_set_skew(s3->credentials, skew_ms);
    return true;
}

static bool correct_keys(struct s3_store *s3, const struct store_answer *answer, const struct login *login) {
    static const char *const codes[] = {"ExpiredToken", "ExpiredTokenException", "InvalidAccessKeyId",
                                        "InvalidToken", "InvalidTokenId",        "TokenRefreshRequired"};
    for (size_t i = 0; s3->credentials && i < sizeof codes / sizeof *codes; i++) {
        if (!store_answer_has_code(answer, codes[i])) continue;
        credentials_discard(s3->credentials, &login->keys);
        return true;
    }
    return false;
}

static bool correct_login(struct s3_store *s3, const struct store_answer *answer, const struct login *login) {
    int status = answer->http.status;
    if (status / 100 != 3 && status != 400 && status != 401 && status != 403) return false;

    bool is_corrected = correct_region(s3, answer, login);
    is_corrected |= correct_clock(s3, answer, login);
    is_corrected |= correct_keys(s3, answer, login);
    return is_corrected;
}

/* ---- attempts ---- */

/* err: the result of sending the request. */
static int judge_answer(struct s3_store *s3, const struct bucket_request *request,
                        struct store_answer *answer, int err, struct strbuf *error) {
    if (err == OE_INVALID || !answer->http.status) return err;
    if (answer->http.status / 100 != 2) return judge_refusal(s3, request, answer, err, error);
    return err ?: judge_success(s3, request, answer, error);
}

int s3_attempt(struct bucket *bucket, const struct bucket_request *request, struct store_answer *answer,
               struct strbuf *error) {
    struct s3_store *s3 = s3_of(&bucket->store);
    struct login login;
    int err, corrections = 0;

    do {
        store_answer_free(answer);
        store_answer_init(answer);
        strbuf_reset(error);

        err = prepare_login(s3, &login, error);
        if (!err)
            err = judge_answer(s3, request, answer, send_signed(s3, request, &login, answer, error), error);
    } while (err && corrections++ < CORRECTIONS_MAX && correct_login(s3, answer, &login));

    explicit_bzero(&login.keys, sizeof login.keys);
    return err;
}
