/* An attempt ends in one of four ways: with success; with a refusal; with a passing failure, after which it
 * is repeated by the rules of store.c; or with a lesson (the bucket's region, keys that have expired), after
 * which it is repeated at once.
 *
 * A connector's messages have an answer's status and nothing of its body, which its user may not be meant to
 * see. Others have the error's code too. */
#include "base/io/objects/s3_request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/objects/credentials.h"
#include "base/io/objects/signature.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum {
    STALL_MS = 20000,
    CONNECT_MS = 20000,
    /* A server that sends a byte now and then must not hold a request forever either. */
    TIMEOUT_MS = 5 * 60000,
    TIMEOUT_MAX_MS = 24 * 3600000,
    SLOWEST_BYTES_PER_MS = 10,
    CONNECTORS_SLOWEST_BYTES_PER_MS = 100,
    PARTING_MS = 5000,
    CANCELLED_PARTING_MS = 250,
    ANSWER_MAX = 64 << 10,
    LESSONS_MAX = 2,
};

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
        url_add_encoded(&url, s3->prefix, strlen(s3->prefix), "/");
        url_add_encoded(&url, name, strlen(name), "/");
    }
    if (!strbuf_ok(&url)) abort();

    free(bucket_url);
    return url.s;
}

int s3_fail(struct s3_store *s3, const char *name, int err, const char *what, struct strbuf *error) {
    char region[S3_REGION_TEXT];
    read_region(s3, region);
    char *url = make_url(s3, region, name);
    object_fail(error, err, "%s %s", url, what);
    free(url);
    return err;
}

void s3_add_parameter(struct strbuf *query, const char *name, const char *value) {
    if (!value) return;

    strbuf_addf(query, "%s%s=", query->len ? "&" : "", name);
    url_add_encoded(query, value, strlen(value), "");
    if (!strbuf_ok(query)) abort();
}

/* ---- sending ---- */

struct file_source {
    struct http_source source;
    const struct s3_request *request;
    struct strbuf why; /* not empty: the file has failed */
};

static bool read_file(struct http_source *source, size_t at, void *to, size_t len) {
    struct file_source *file = container_of(source, struct file_source, source);
    const void *bytes;
    return !object_read(file->request->body, file->request->at + at, len, to, &bytes, &file->why);
}

static void set_limits(struct s3_store *s3, const struct s3_request *request, struct http_request *http) {
    size_t bytes = request->len + request->into_max + request->answer_max;
    http->response_max = request->answer_max > ANSWER_MAX ? request->answer_max : ANSWER_MAX;
    http->is_cancelled = &s3->store.is_cancelled;

    if (!s3->credentials) {
        http->connect_ms = s3->settings.timeout_ms;
        http->timeout_ms = s3->settings.timeout_ms + (int)(bytes / CONNECTORS_SLOWEST_BYTES_PER_MS);
    } else if (request->is_parting) {
        bool is_cancelled = atomic_load(&s3->store.is_cancelled);
        http->timeout_ms = is_cancelled ? CANCELLED_PARTING_MS : PARTING_MS;
        if (is_cancelled) http->is_cancelled = NULL;
    } else {
        size_t transfer_ms = bytes / SLOWEST_BYTES_PER_MS;
        http->connect_ms = CONNECT_MS;
        http->stall_ms = STALL_MS + request->work_ms;
        http->timeout_ms = TIMEOUT_MS + request->work_ms +
                           (transfer_ms < TIMEOUT_MAX_MS ? (int)transfer_ms : TIMEOUT_MAX_MS);
    }
}

/* login: settings with the keys and the region. 0, OE_AGAIN or OE_INVALID. */
static int send_signed(struct s3_store *s3, const struct s3_request *request, const struct s3_settings *login,
                       struct s3_answer *answer, struct strbuf *error) {
    const struct object *body = request->body;
    const char *bytes = !body || body->file ? NULL : request->len ? body->bytes + request->at : "";
    char hash[SIGNATURE_HASH_TEXT], time[SIGNATURE_TIME_TEXT];
    if (!request->body_hash) signature_hash(bytes ?: "", request->len, hash);
    signature_time(aws_now_ms(), time);

    char *plain_url = make_url(s3, login->region, request->name);
    char *url = request->query ? xasprintf("%s?%s", plain_url, request->query) : xstrdup(plain_url);
    const char *after_scheme = strstr(plain_url, "://") + 3, *path = strchr(after_scheme, '/');
    char *authority = xstrndup(after_scheme, (size_t)(path - after_scheme));

    struct file_source file = {{read_file}, request};
    strbuf_init(&file.why, ANSWER_MAX);
    struct http_request http = {
        .url = url,
        .method = request->method,
        .headers = {{"content-type", request->content_type},
                    {"host", authority},
                    {"if-none-match", request->is_conditional ? "*" : NULL},
                    {"range", request->range},
                    {"x-amz-checksum-algorithm", request->announces_crc ? "CRC32C" : NULL},
                    {"x-amz-checksum-crc32c", request->crc},
                    {"x-amz-content-sha256", request->body_hash ?: hash},
                    {"x-amz-date", time},
                    {"x-amz-security-token", login->session_token}},
        .body = bytes,
        .body_len = request->len,
        .source = body && body->file ? &file.source : NULL,
        .header_lines = &answer->header_lines,
        .into = request->into,
        .into_max = request->into_max,
    };
    set_limits(s3, request, &http);

    struct signed_request to_sign = {
        http.method, path,         request->query ?: "", http.headers, request->body_hash ?: hash,
        time,        login->region};
    char *authorization = signature_authorization(&to_sign, login->key_id, login->secret_key);
    struct http_header *header = http.headers;
    while (header->name) header++;
    *header = (struct http_header){"authorization", authorization};

    int err = http_send(s3->http, &http, &answer->http, error);
    if (err && !answer->http.status && s3->credentials && !atomic_load(&s3->store.is_cancelled))
        strbuf_adds(error, "; if this lasts, check the endpoint's scheme, host and port, and the network");
    if (file.why.len) err = object_fail(error, OE_INVALID, "%s", file.why.s);

    strbuf_free(&file.why);
    free(authorization);
    free(authority);
    free(url);
    free(plain_url);
    return err && err != OE_INVALID ? OE_AGAIN : err;
}

static int send_once(struct s3_store *s3, const struct s3_request *request, const char *region,
                     struct s3_answer *answer, struct strbuf *error) {
    struct s3_settings login = s3->settings;
    login.region = region;
    if (!s3->credentials) return send_signed(s3, request, &login, answer, error);

    struct access_keys keys;
    int err = credentials_get(s3->credentials, region, &keys, error);
    login.key_id = keys.id;
    login.secret_key = keys.secret;
    login.session_token = *keys.token ? keys.token : NULL;

    if (!err) err = send_signed(s3, request, &login, answer, error);
    explicit_bzero(&keys, sizeof keys);
    return err;
}

/* ---- answers ---- */

void s3_answer_free(struct s3_answer *answer) {
    strbuf_free(&answer->http.body); /* without wiping what may be a large object */
    strbuf_free(&answer->header_lines);
}

const char *s3_header(const struct s3_answer *answer, const char *name, char value[S3_HEADER_TEXT]) {
    size_t name_len = strlen(name);
    *value = 0;

    for (const char *line = strbuf_str(&answer->header_lines); (line = strchr(line, '\n'));) {
        line++;
        if (strncasecmp(line, name, name_len) != 0 || line[name_len] != ':') continue;

        const char *text = line + name_len + 1 + strspn(line + name_len + 1, " \t");
        size_t len = strcspn(text, "\r\n");
        if (len < S3_HEADER_TEXT) snprintf(value, S3_HEADER_TEXT, "%.*s", (int)len, text);
    }
    return value;
}

static void read_code(struct s3_answer *answer) {
    char *code = xml_text(xml_find(xml_of(&answer->http.body), "Error"), "Code");
    if (code && !code[strspn(code, LETTERS_AND_DIGITS)])
        snprintf(answer->code, sizeof answer->code, "%s", code);
    free(code);
}

static bool has_code(const struct s3_answer *answer, const char *code) { return !strcmp(answer->code, code); }

/* 409: another write of the name is under way. Amazon answers 400 to an upload that has stalled, or that was
 * damaged on its way. */
static bool is_passing(const struct s3_answer *answer) {
    int status = answer->http.status;
    if (status == 400)
        return has_code(answer, "RequestTimeout") || has_code(answer, "IncompleteBody") ||
               has_code(answer, "BadDigest") || has_code(answer, "XAmzContentSHA256Mismatch") ||
               has_code(answer, "XAmzContentChecksumMismatch");
    return status == 408 || status == 409 || status == 429 || (status >= 500 && status != 501);
}

static const char *advice_for(const struct s3_store *s3, const struct s3_answer *answer) {
    if (s3->credentials && has_code(answer, "RequestTimeTooSkewed")) return "set this machine's clock";

    switch (answer->http.status) {
    case 301:
    case 307: return "the bucket is in another region";
    case 400: return "check the region, and whether the session token has expired";
    case 401:
    case 403:
        if (s3->credentials) return "check the keys, and their rights to this bucket and prefix";
        return "check the keys, their rights to s3:PutObject, s3:GetObject and s3:ListBucket, and this "
               "machine's clock";
    case 404:
        if (!s3->credentials || has_code(answer, "NoSuchBucket")) return "create the bucket";
        return "check that this is the address of S3, and that the bucket exists";
    default: return "check that this is the address of S3";
    }
}

/* A server may refuse a request before it has read all of it, and then break the connection. So a refusal
 * counts even if the transfer has failed (err). */
static int judge_refusal(struct s3_store *s3, const struct s3_request *request, struct s3_answer *answer,
                         int err, struct strbuf *error) {
    int status = answer->http.status;
    read_code(answer);
    bool has_lost_code = err && !*answer->code && (status == 400 || status == 404);
    bool is_final = !is_passing(answer) && !has_lost_code;

    char what[S3_CODE_TEXT + 32];
    bool shows_code = s3->credentials && *answer->code;
    snprintf(what, sizeof what, "answers %d%s%s", status, shows_code ? " " : "",
             shows_code ? answer->code : "");
    s3_fail(s3, request->name, 0, what, error);
    if (is_final) strbuf_addf(error, ": %s", advice_for(s3, answer));
    return is_final ? OE_INVALID : OE_AGAIN;
}

/* A server that needs long sends its 200 first, and may then fail. An object's content is not looked at. */
static int judge_success(struct s3_store *s3, const struct s3_request *request, struct s3_answer *answer,
                         struct strbuf *error) {
    if (request->name && !strcmp(request->method, "GET")) return 0;

    struct kstr xml = xml_of(&answer->http.body);
    if (xml_find(xml, "Error").len >= 0) {
        read_code(answer);
        bool is_final = has_code(answer, "PreconditionFailed") || has_code(answer, "NoSuchUpload");
        s3_fail(s3, request->name, 0, "answers 200 with an error inside", error);
        if (s3->credentials && *answer->code) strbuf_addf(error, ": %s", answer->code);
        return is_final ? OE_INVALID : OE_AGAIN;
    }
    if (request->result && xml_find(xml, request->result).len < 0)
        return s3_fail(s3, request->name, OE_AGAIN, "sends an answer that is incomplete, or not that of S3",
                       error);
    return 0;
}

/* After a refusal of a request for that region. true: the next one will be different. */
static bool learn(struct s3_store *s3, const struct s3_answer *answer, const char *region) {
    int status = answer->http.status;
    if (!s3->credentials || !(status == 301 || status == 307 || status == 400 || status == 403)) return false;

    char header[S3_HEADER_TEXT];
    char *in_body = xml_text(xml_of(&answer->http.body), "Region");
    const char *told = *s3_header(answer, "x-amz-bucket-region", header) ? header : in_body;
    bool has_moved = told && s3_is_valid_name(told) && !strchr(told, '.') && strcmp(told, region) != 0;
    if (has_moved) {
        mutex_lock(&s3->lock);
        snprintf(s3->region, sizeof s3->region, "%s", told);
        mutex_unlock(&s3->lock);
    }
    free(in_body);

    bool has_expired = has_code(answer, "ExpiredToken") || has_code(answer, "TokenRefreshRequired") ||
                       has_code(answer, "InvalidToken") || has_code(answer, "InvalidAccessKeyId");
    if (has_expired) credentials_doubt(s3->credentials);
    return has_moved || has_expired;
}

/* A server that sends a whole object for a range that begins at 0 has sent that range too. */
static bool has_all_wanted(const struct s3_request *request, const struct s3_answer *answer) {
    return request->into && answer->http.into_len == request->into_max;
}

static int attempt(struct s3_store *s3, const struct s3_request *request, struct s3_answer *answer,
                   struct strbuf *error) {
    for (int lessons = 0;; lessons++) {
        char region[S3_REGION_TEXT];
        read_region(s3, region);
        s3_answer_free(answer);
        *answer = (struct s3_answer){0};
        strbuf_init(&answer->header_lines, ANSWER_MAX);
        strbuf_reset(error);

        int err = send_once(s3, request, region, answer, error), status = answer->http.status;
        if (err == OE_INVALID || !status) return err;
        if (status / 100 != 2) {
            err = judge_refusal(s3, request, answer, err, error);
            if (err == OE_INVALID && lessons < LESSONS_MAX && learn(s3, answer, region)) continue;
            return err;
        }

        if (!strbuf_ok(&answer->http.body)) return OE_INVALID;
        if (err && !has_all_wanted(request, answer)) return err;
        strbuf_reset(error);
        return judge_success(s3, request, answer, error);
    }
}

int s3_ask(struct s3_store *s3, const struct s3_request *request, struct s3_answer *answer,
           struct strbuf *error) {
    struct object_attempts attempts = {0};
    *answer = (struct s3_answer){0};
    int err;

    do {
        err = attempt(s3, request, answer, error);
        attempts.least_wait_ms = answer->http.retry_after_ms;
        if (request->is_parting) return err == OE_AGAIN ? OE_CLOSED : err;
    } while (object_store_repeats(&s3->store, &attempts, &err, error));
    return err;
}
