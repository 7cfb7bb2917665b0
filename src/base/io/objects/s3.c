/* The calls of a store as requests to S3 (s3_request.h); s3_probe.c and s3_upload.c have the writing.
 *
 * An object is absent only if the server says NoSuchKey. Any other 404 may come from a missing bucket, or
 * from something that is not S3. The answer to a HEAD has no code, so a GET of one byte asks for a size. */
#include "base/io/objects/s3.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/credentials.h"
#include "base/io/objects/profiles.h"
#include "base/io/objects/s3_request.h"
#include "base/io/objects/trust.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/sort.h"

enum { LIST_MAX = 16 << 20 /* bytes of an answer */, RANGE_TEXT = 64, KMS_KEY_ID_MAX = 2048 };

/* ---- one object ---- */

/* s3_ask, with OE_NOTFOUND. */
static int ask_object(struct s3_store *s3, const struct s3_request *request, struct aws_answer *answer,
                      struct strbuf *error) {
    int err = s3_ask(s3, request, answer, error);
    if (err != OE_INVALID || answer->http.status != 404 || strcmp(answer->code, "NoSuchKey") != 0) return err;
    return s3_fail(s3, request->name, OE_NOTFOUND, "does not exist", error);
}

/* Reads where a successful answer's body begins in the object, and the object's size. false: the answer does
 * not say. */
static bool read_extent(const struct aws_answer *answer, int64_t *at, int64_t *size) {
    char text[AWS_HEADER_TEXT];
    *at = 0;
    if (answer->http.status != 206)
        return !number_parse(kstr_of(aws_header(answer, "content-length", text)), 0, INT64_MAX, size);

    /* "bytes 0-99/1234" */
    const char *dash = strchr(aws_header(answer, "content-range", text), '-'), *slash = strchr(text, '/');
    return dash && slash && !strncmp(text, "bytes ", 6) &&
           !number_parse((struct kstr){text + 6, (int32_t)(dash - text - 6)}, 0, INT64_MAX, at) &&
           !number_parse(kstr_of(slash + 1), 0, INT64_MAX, size);
}

/* *size gets the object's, except that it is -1 if the object ends before the range begins. */
static int ask_range(struct s3_store *s3, const char *name, const struct object_range *range, int64_t *size,
                     struct strbuf *error) {
    char text[RANGE_TEXT];
    int64_t end = range->at + (int64_t)range->len, at;
    snprintf(text, sizeof text, "bytes=%" PRId64 "-%" PRId64, range->at, end - 1);
    struct s3_request request = {"GET", name, .range = text, .into = range->to, .into_max = range->len};
    struct aws_answer answer;
    int err = ask_object(s3, &request, &answer, error);

    if (err == OE_INVALID && answer.http.status == 416) {
        *size = -1;
        err = 0;
    } else if (!err && (!read_extent(&answer, &at, size) || (at != range->at && *size > range->at))) {
        err = s3_fail(s3, name, OE_INVALID, "does not send the range that was asked for", error);
    } else if (!err && *size >= end && answer.http.into_len < range->len) {
        err = s3_fail(s3, name, OE_AGAIN, "sends less than was asked for", error);
    }
    aws_answer_free(&answer);
    return err;
}

static int s3_get(struct object_store *store, const char *name, const struct object_range *range,
                  struct strbuf *error) {
    int64_t size, end = range->at + (int64_t)range->len;
    int err = ask_range(s3_of(store), name, range, &size, error);
    if (err || size >= end) return err;

    char what[RANGE_TEXT];
    snprintf(what, sizeof what, "has fewer than %" PRId64 " bytes", end);
    return s3_fail(s3_of(store), name, OE_SHORT, what, error);
}

static int s3_size(struct object_store *store, const char *name, int64_t *size, struct strbuf *error) {
    char first;
    int err = ask_range(s3_of(store), name, &(struct object_range){0, &first, 1}, size, error);
    if (!err && *size < 0) *size = 0;
    return err;
}

static int s3_get_all(struct object_store *store, const char *name, struct strbuf *content,
                      struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    size_t limit = content->limit < SIZE_MAX / 2 ? content->limit : SIZE_MAX / 2;
    struct aws_answer answer;
    int err = ask_object(s3, &(struct s3_request){"GET", name, .answer_max = limit}, &answer, error);

    char text[AWS_HEADER_TEXT];
    struct strbuf *body = &answer.http.body;
    bool has_end =
        *aws_header(&answer, "content-length", text) || *aws_header(&answer, "transfer-encoding", text);
    if (answer.http.status == 200 && (!strbuf_ok(body) || body->len > limit))
        err = s3_fail(s3, name, OE_LIMIT, "is larger than expected", error);
    else if (!err && (answer.http.status != 200 || !has_end))
        err = s3_fail(s3, name, OE_INVALID, "does not say whether it has sent all of the object", error);

    strbuf_reset(content);
    if (!err && body->s) {
        free(content->s);
        *content = (struct strbuf){body->s, body->len, body->cap, content->limit};
        body->s = NULL;
    }
    aws_answer_free(&answer);
    return err;
}

/* For a connector, which may lack the right to decrypt. It puts the object next, and that reports a missing
 * bucket. */
static int ask_head(struct s3_store *s3, const char *name, struct strbuf *error) {
    struct aws_answer answer;
    int err = s3_ask(s3, &(struct s3_request){"HEAD", name}, &answer, error);
    if (err == OE_INVALID && answer.http.status == 404) err = OE_NOTFOUND;

    /* Only the code distinguishes throttling and expired keys from other refusals. */
    int64_t size;
    if (err == OE_INVALID && answer.http.status) err = s3_size(&s3->store, name, &size, error);
    aws_answer_free(&answer);
    return err;
}

static int s3_check_free(struct object_store *store, const char *name, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    int64_t size;
    int err = s3->is_connector ? ask_head(s3, name, error) : s3_size(store, name, &size, error);

    if (!err) return s3_fail(s3, name, OE_EXISTS, "exists", error);
    return err == OE_NOTFOUND ? 0 : err;
}

static int s3_delete(struct object_store *store, const char *name, struct strbuf *error) {
    struct aws_answer answer;
    int err = ask_object(s3_of(store), &(struct s3_request){"DELETE", name}, &answer, error);

    char marker[AWS_HEADER_TEXT];
    if (!err && !strcmp(aws_header(&answer, "x-amz-delete-marker", marker), "true"))
        atomic_store(&store->keeps_versions, true);
    aws_answer_free(&answer);
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- lists ---- */

/* key_prefix: with the store's. max_keys: as text, or NULL. The caller frees *answer. */
static int ask_list(struct s3_store *s3, const struct object_page *page, const char *key_prefix,
                    const char *max_keys, struct aws_answer *answer, struct strbuf *error) {
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    s3_add_parameter(&query, "continuation-token", page->token);
    s3_add_parameter(&query, "delimiter", page->depth == OBJECT_LIST_LEVEL ? "/" : NULL);
    s3_add_parameter(&query, "list-type", "2");
    s3_add_parameter(&query, "max-keys", max_keys);
    s3_add_parameter(&query, "prefix", key_prefix);

    struct s3_request request = {"GET", NULL, query.s, .result = "ListBucketResult", .answer_max = LIST_MAX};
    int err = s3_ask(s3, &request, answer, error);
    strbuf_free(&query);
    return err;
}

/* false: an entry cannot be read. It must not just be left out, or its object would seem to be absent. */
static bool add_entries(const struct s3_store *s3, struct object_page *page, const char *key_prefix,
                        struct kstr list, bool are_folders) {
    bool is_valid = true;

    for (struct kstr item; is_valid && xml_next(&list, are_folders ? "CommonPrefixes" : "Contents", &item);) {
        struct object_entry entry = {.is_folder = are_folders};
        char *key = xml_text(item, are_folders ? "Prefix" : "Key");
        is_valid = key && !strncmp(key, key_prefix, strlen(key_prefix));
        if (is_valid && !are_folders)
            is_valid = !number_parse(xml_find(item, "Size"), 0, INT64_MAX, &entry.size) &&
                       xml_time(item, "LastModified", &entry.modified_ms);

        if (is_valid) {
            entry.name = xstrdup(key + strlen(s3->prefix));
            vec_push(&page->entries, entry);
        }
        free(key);
    }
    return is_valid;
}

/* A page may have any size, also none, and still not be the last. */
static int s3_list(struct object_store *store, struct object_page *page, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    char *key_prefix = xasprintf("%s%s", s3->prefix, page->prefix);
    struct aws_answer answer;
    int err = ask_list(s3, page, key_prefix, NULL, &answer, error);
    if (err) goto out;

    struct kstr list = xml_of(&answer.http.body);
    bool is_valid =
        add_entries(s3, page, key_prefix, list, false) && add_entries(s3, page, key_prefix, list, true);
    sort_by(page->entries.at, page->entries.n, name);

    if (kstr_is(xml_find(list, "IsTruncated"), "true")) {
        const char *next = page->next_token = xml_text(list, "NextContinuationToken");
        is_valid &= next && *next && (!page->token || strcmp(next, page->token) != 0);
    }
    if (!is_valid) err = s3_fail(s3, NULL, OE_INVALID, "sends a list that is not valid", error);
out:
    aws_answer_free(&answer);
    free(key_prefix);
    return err;
}

/* ---- the store ---- */

/* By a list, because the rights of a user may end at the prefix. */
static int s3_prepare(struct object_store *store, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    struct aws_answer answer;
    int err = ask_list(s3, &(struct object_page){0}, s3->prefix, "1", &answer, error);
    aws_answer_free(&answer);
    return err;
}

static void s3_close(struct object_store *store) {
    struct s3_store *s3 = s3_of(store);
    credentials_free(s3->credentials);
    if (!s3->is_connector) {
        http_client_free(s3->http);
        aws_settings_free(&s3->aws);
        free((char *)s3->settings.bucket);
        free((char *)s3->settings.encryption.algorithm);
        free((char *)s3->settings.encryption.kms_key_id);
    }
    mutex_destroy(&s3->lock);
    free(s3->prefix);
    free(s3);
}

static const struct object_store_ops s3_ops = {
    s3_prepare, s3_check_free, s3_put, s3_delete, s3_clean, s3_get, s3_get_all, s3_size, s3_list, s3_close,
};

int s3_check_encryption(const struct object_encryption *encryption, struct strbuf *error) {
    const char *algorithm = encryption->algorithm, *key = encryption->kms_key_id;
    bool uses_kms = !algorithm || !strcmp(algorithm, "aws:kms") || !strcmp(algorithm, "aws:kms:dsse");
    if (!uses_kms && strcmp(algorithm, "AES256") != 0)
        return object_fail(error, OE_INVALID, "%s: expected AES256, aws:kms or aws:kms:dsse",
                           encryption->algorithm_option);
    if (!key) return 0;
    if (!uses_kms)
        return object_fail(error, OE_INVALID, "%s needs %s=aws:kms: AES256 takes no key",
                           encryption->key_option, encryption->algorithm_option);

    size_t len = 0;
    while (key[len] > ' ' && key[len] <= '~') len++;
    if (len && !key[len] && len <= KMS_KEY_ID_MAX) return 0;
    return object_fail(error, OE_INVALID, "%s: expected the ID, alias or ARN of a KMS key",
                       encryption->key_option);
}

/* NULL: the bucket's default applies. */
static const char *algorithm_of(const struct object_encryption *encryption) {
    return encryption->algorithm ?: encryption->kms_key_id ? "aws:kms" : NULL;
}

static struct s3_store *make_store(const struct s3_settings *settings, const char *prefix,
                                   struct http_client *http) {
    struct s3_store *s3 = xmalloc(sizeof *s3);
    *s3 = (struct s3_store){{&s3_ops}, *settings, xasprintf("%s%s", prefix, *prefix ? "/" : ""), http};
    mutex_init(&s3->lock);
    snprintf(s3->region, sizeof s3->region, "%s", settings->region);
    return s3;
}

struct object_store *s3_store_open(const struct s3_settings *settings, struct http_client *http,
                                   struct http_client *sts_http, struct object_retry *retry) {
    struct s3_store *s3 = make_store(settings, "", http);
    s3->is_connector = true;
    s3->store.retry = retry;
    s3->settings.encryption.algorithm = algorithm_of(&settings->encryption);
    s3->credentials = settings->credentials;
    if (settings->role.arn) s3->credentials = credentials_create_for_role(&s3->settings, sts_http);
    return &s3->store;
}

/* The caller frees *aws, unless there is an error. */
static int read_aws_settings(struct aws_settings *aws, const char *endpoint, struct strbuf *error) {
    struct aws_profiles profiles;
    *aws = (struct aws_settings){0};
    int err = aws_profiles_load(&profiles, error);
    if (!err) err = aws_settings_read(aws, &profiles, endpoint && *endpoint ? endpoint : NULL, error);

    if (err) aws_settings_free(aws);
    aws_profiles_free(&profiles);
    return err;
}

int s3_store_create(const char *bucket, const char *prefix, const struct object_store_options *options,
                    struct object_store **out, struct strbuf *error) {
    struct aws_settings aws;
    int err =
        s3_check_encryption(&options->encryption, error) ?: read_aws_settings(&aws, options->endpoint, error);
    if (err) return err;

    struct s3_settings settings = {aws.s3_endpoint, aws.region, xstrdup(bucket), aws.addressing,
                                   options->encryption};
    const char *algorithm = algorithm_of(&options->encryption), *key = options->encryption.kms_key_id;
    settings.encryption.algorithm = algorithm ? xstrdup(algorithm) : NULL;
    settings.encryption.kms_key_id = key ? xstrdup(key) : NULL;

    struct s3_store *s3 = make_store(&settings, prefix, trusting_client_create(NULL, aws.ca_bundle));
    s3->aws = aws;
    s3->store.retry_ms = options->retry_ms;
    s3->credentials = credentials_create(&s3->aws, options->trusts_home, &s3->store.is_cancelled);
    *out = &s3->store;
    return 0;
}
