/* An attempt ends in one of four ways: with success; with a refusal; with a transient failure, after which
 * it is repeated by the rules of store.c; or with a correction (of the bucket's region, of the clock, of keys
 * that have expired), after which it is repeated at once.
 *
 * A connector's messages have an answer's status and nothing of its body, which its user may not be meant to
 * see. Others have the error's code too. */
#include "base/io/objects/s3_request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/credentials.h"
#include "base/io/objects/signature.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"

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
    ANSWER_MAX = AWS_ERROR_ANSWER_MAX,
    CORRECTIONS_MAX = 3,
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

    if (s3->is_connector) {
        http->connect_ms = s3->settings.timeout_ms;
        http->timeout_ms = s3->settings.timeout_ms + (int)(bytes / CONNECTORS_SLOWEST_BYTES_PER_MS);
        /* A read's limit can be far above its size, so a silent server must not get all of that time. */
        if (!request->len) http->stall_ms = s3->settings.timeout_ms + request->work_ms;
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
static int send_signed(struct s3_store *s3, const struct s3_request *request, const struct login *login,
                       struct aws_answer *answer, struct strbuf *error) {
    const struct object *body = request->body;
    const char *bytes = !body || body->file ? NULL : request->len ? body->bytes + request->at : "";
    char hash[SIGNATURE_HASH_TEXT], time[SIGNATURE_TIME_TEXT];
    if (!request->body_hash) signature_hash(bytes ?: "", request->len, hash);
    signature_time(aws_now_ms() + login->skew_ms, time);

    char *plain_url = make_url(s3, login->region, request->name);
    char *url = request->query ? xasprintf("%s?%s", plain_url, request->query) : xstrdup(plain_url);
    const char *after_scheme = strstr(plain_url, "://") + 3, *path = strchr(after_scheme, '/');
    char *authority = xstrndup(after_scheme, (size_t)(path - after_scheme));

    struct object_encryption encryption = {0};
    if (request->begins_object) encryption = s3->settings.encryption;
    struct file_source file = {{read_file}, request};
    strbuf_init(&file.why, ANSWER_MAX);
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
        .body = bytes,
        .body_len = request->len,
        .source = body && body->file ? &file.source : NULL,
        .header_lines = &answer->header_lines,
        .into = request->into,
        .into_max = request->into_max,
    };
    set_limits(s3, request, &http);

    struct signed_request to_sign = {
        http.method,   path, request->query ?: "", http.headers, request->body_hash ?: hash, time,
        login->region, "s3"};
    char *authorization = signature_add(&to_sign, login->key_id, login->secret_key);
    if (request->is_probe) mark_as_probe(&http);

    int err = http_send(s3->http, &http, &answer->http, error);
    if (err && !answer->http.status && !s3->is_connector && !atomic_load(&s3->store.is_cancelled))
        strbuf_adds(error, "; if this lasts, check the endpoint's scheme, host and port, and the network");
    if (file.why.len) err = object_fail(error, OE_INVALID, "%s", file.why.s);

    strbuf_free(&file.why);
    free(authorization);
    free(authority);
    free(url);
    free(plain_url);
    return err && err != OE_INVALID ? OE_AGAIN : err;
}

/* The caller wipes login->keys. */
static int prepare_login(struct s3_store *s3, struct login *login, struct strbuf *error) {
    read_region(s3, login->region);
    login->skew_ms = atomic_load(&s3->skew_ms);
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
static bool has_final_cause(const struct s3_request *request, const struct aws_answer *answer) {
    return s3_is_locked(answer) || aws_answer_has_code(answer, "PreconditionFailed") ||
           aws_answer_has_code(answer, "NoSuchUpload") ||
           (request->conflict_is_final && aws_answer_has_code(answer, "ConditionalRequestConflict"));
}

/* A server may refuse a request before it has read all of it, and then break the connection. So a refusal
 * counts even if the transfer has failed (err). */
static int judge_refusal(struct s3_store *s3, const struct s3_request *request, struct aws_answer *answer,
                         int err, struct strbuf *error) {
    int status = answer->http.status;
    aws_answer_read_code(answer);
    bool has_lost_code = err && !*answer->code && (status == 400 || status == 404);
    bool is_final = has_final_cause(request, answer) || (!aws_answer_is_transient(answer) && !has_lost_code);

    char what[AWS_CODE_TEXT + 32];
    bool shows_code = !s3->is_connector && *answer->code;
    snprintf(what, sizeof what, "answers %d%s%s", status, shows_code ? " " : "",
             shows_code ? answer->code : "");
    s3_fail(s3, request->name, 0, what, error);
    if (is_final) s3_add_advice(s3, request, answer, error);
    return is_final ? OE_INVALID : OE_AGAIN;
}

/* A server that needs long sends its 200 first, and may then fail. An object's content is not looked at. */
static int judge_success(struct s3_store *s3, const struct s3_request *request, struct aws_answer *answer,
                         struct strbuf *error) {
    if (request->name && !strcmp(request->method, "GET")) return 0;

    struct kstr xml = xml_of(&answer->http.body);
    if (xml_find(xml, "Error").len >= 0) {
        aws_answer_read_code(answer);
        s3_fail(s3, request->name, 0, "answers 200 with an error inside", error);
        if (!s3->is_connector && *answer->code) strbuf_addf(error, ": %s", answer->code);
        return has_final_cause(request, answer) ? OE_INVALID : OE_AGAIN;
    }
    if (request->result && xml_find(xml, request->result).len < 0)
        return s3_fail(s3, request->name, OE_AGAIN, "sends an answer that is incomplete, or not that of S3",
                       error);
    return 0;
}

/* ---- corrections; each returns true if the next attempt will be different ---- */

static bool correct_region(struct s3_store *s3, const struct aws_answer *answer, const struct login *login) {
    if (s3->is_connector) return false;

    char header[AWS_HEADER_TEXT];
    char *in_body = xml_text(xml_of(&answer->http.body), "Region");
    const char *named = *aws_header(answer, "x-amz-bucket-region", header) ? header : in_body;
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

static bool correct_clock(struct s3_store *s3, const struct aws_answer *answer, const struct login *login) {
    int64_t skew_ms = login->skew_ms;
    if (!aws_answer_corrects_skew(answer, &skew_ms)) return false;

    atomic_store(&s3->skew_ms, skew_ms);
    if (s3->credentials) credentials_set_skew(s3->credentials, skew_ms);
    return true;
}

static bool correct_keys(struct s3_store *s3, const struct aws_answer *answer, const struct login *login) {
    static const char *const codes[] = {"ExpiredToken", "ExpiredTokenException", "InvalidAccessKeyId",
                                        "InvalidToken", "InvalidTokenId",        "TokenRefreshRequired"};
    for (size_t i = 0; s3->credentials && i < sizeof codes / sizeof *codes; i++) {
        if (!aws_answer_has_code(answer, codes[i])) continue;
        credentials_discard(s3->credentials, &login->keys);
        return true;
    }
    return false;
}

static bool correct_login(struct s3_store *s3, const struct aws_answer *answer, const struct login *login) {
    int status = answer->http.status;
    if (status / 100 != 3 && status != 400 && status != 401 && status != 403) return false;

    bool is_corrected = correct_region(s3, answer, login);
    is_corrected |= correct_clock(s3, answer, login);
    is_corrected |= correct_keys(s3, answer, login);
    return is_corrected;
}

/* ---- attempts ---- */

/* A server that sends a whole object for a range that begins at 0 has sent that range too. */
static bool has_all_wanted(const struct s3_request *request, const struct aws_answer *answer) {
    return request->into && answer->http.into_len == request->into_max;
}

/* err: the result of sending the request. */
static int judge_answer(struct s3_store *s3, const struct s3_request *request, struct aws_answer *answer,
                        int err, struct strbuf *error) {
    if (err == OE_INVALID || !answer->http.status) return err;
    if (answer->http.status / 100 != 2) return judge_refusal(s3, request, answer, err, error);

    if (!strbuf_ok(&answer->http.body)) return OE_INVALID;
    if (err && !has_all_wanted(request, answer)) return err;
    strbuf_reset(error);
    return judge_success(s3, request, answer, error);
}

static int attempt(struct s3_store *s3, const struct s3_request *request, struct aws_answer *answer,
                   struct strbuf *error) {
    struct login login;
    int err, corrections = 0;

    do {
        aws_answer_free(answer);
        aws_answer_init(answer);
        strbuf_reset(error);

        err = prepare_login(s3, &login, error);
        if (!err)
            err = judge_answer(s3, request, answer, send_signed(s3, request, &login, answer, error), error);
    } while (err && corrections++ < CORRECTIONS_MAX && correct_login(s3, answer, &login));

    explicit_bzero(&login.keys, sizeof login.keys);
    return err;
}

int s3_ask(struct s3_store *s3, const struct s3_request *request, struct aws_answer *answer,
           struct strbuf *error) {
    struct object_attempts attempts = {0};
    *answer = (struct aws_answer){0};
    int err;

    do {
        err = attempt(s3, request, answer, error);
        attempts.least_wait_ms = aws_answer_pause_ms(answer);
        if (request->is_parting) return err == OE_AGAIN ? OE_CLOSED : err;
    } while (object_store_repeats(&s3->store, &attempts, &err, error));
    return err;
}
