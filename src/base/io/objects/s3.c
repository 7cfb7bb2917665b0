/* The calls of a store as requests to S3 (s3_request.h); s3_probe.c and s3_upload.c have the writing.
 *
 * An object is absent only if the server says NoSuchKey. Any other 404 may come from a missing bucket, or
 * from something that is not S3. */
#include "base/io/objects/s3.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/credentials.h"
#include "base/io/objects/lifecycle.h"
#include "base/io/objects/profiles.h"
#include "base/io/objects/s3_request.h"
#include "base/io/objects/trust.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/sort.h"

enum { KMS_KEY_ID_MAX = 2048 };

/* ---- one object ---- */

static int s3_judge_missing(struct bucket *bucket, const char *name, const struct store_answer *answer,
                            struct strbuf *error) {
    return store_answer_has_code(answer, "NoSuchKey") ? OE_NOTFOUND : OE_INVALID;
}

/* For a connector, which may lack the right to decrypt. It puts the object next, and that reports a missing
 * bucket. */
static int ask_head(struct s3_store *s3, const char *name, struct strbuf *error) {
    struct store_answer answer;
    int err = bucket_ask(&s3->bucket, &(struct bucket_request){"HEAD", name}, &answer, error);
    if (err == OE_INVALID && answer.http.status == 404) err = OE_NOTFOUND;

    /* Only the code distinguishes throttling and expired keys from other refusals. */
    int64_t size;
    if (err == OE_INVALID && answer.http.status) err = bucket_size(&s3->bucket.store, name, &size, error);
    store_answer_free(&answer);
    return err;
}

static int s3_check_free(struct object_store *store, const char *name, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    if (!s3->bucket.is_connector) return bucket_check_free(store, name, error);

    int err = ask_head(s3, name, error);
    if (!err) return bucket_fail(&s3->bucket, name, OE_EXISTS, "exists", error);
    return err == OE_NOTFOUND ? 0 : err;
}

static int s3_delete(struct object_store *store, const char *name, struct strbuf *error) {
    struct store_answer answer;
    int err = bucket_ask_object(bucket_of(store), &(struct bucket_request){"DELETE", name}, &answer, error);

    char marker[STORE_HEADER_TEXT];
    if (!err && !strcmp(store_header(&answer, "x-amz-delete-marker", marker), "true"))
        atomic_store(&store->keeps_versions, true);
    if (err == OE_INVALID && store_answer_is_locked(&answer)) err = OE_EXISTS;
    store_answer_free(&answer);
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- lists ---- */

/* key_prefix: with the store's. max_keys: as text, or NULL. The caller frees *answer. */
static int ask_list(struct s3_store *s3, const struct object_page *page, const char *key_prefix,
                    const char *max_keys, struct store_answer *answer, struct strbuf *error) {
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    bucket_add_parameter(&query, "continuation-token", page->token);
    bucket_add_parameter(&query, "delimiter", page->depth == OBJECT_LIST_LEVEL ? "/" : NULL);
    bucket_add_parameter(&query, "list-type", "2");
    bucket_add_parameter(&query, "max-keys", max_keys);
    bucket_add_parameter(&query, "prefix", key_prefix);

    struct bucket_request request = {"GET", NULL, query.s, .result = "ListBucketResult",
                                     .answer_max = BUCKET_LIST_MAX};
    int err = bucket_ask(&s3->bucket, &request, answer, error);
    strbuf_free(&query);
    return err;
}

/* false: an entry cannot be read. */
static bool add_entries(const struct s3_store *s3, struct object_page *page, struct kstr list,
                        bool are_folders) {
    bool is_valid = true;

    for (struct kstr item; is_valid && xml_next(&list, are_folders ? "CommonPrefixes" : "Contents", &item);) {
        struct object_entry entry = {.is_folder = are_folders};
        char *key = xml_text(item, are_folders ? "Prefix" : "Key");
        if (!are_folders)
            is_valid = !number_parse(xml_find(item, "Size"), 0, INT64_MAX, &entry.size) &&
                       xml_time(item, "LastModified", &entry.modified_ms);

        is_valid = is_valid && bucket_add_entry(&s3->bucket, page, key, entry);
        free(key);
    }
    return is_valid;
}

/* A page may have any size, also none, and still not be the last. */
static int s3_list(struct object_store *store, struct object_page *page, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    char *key_prefix = xasprintf("%s%s", s3->bucket.prefix, page->prefix);
    struct store_answer answer;
    int err = ask_list(s3, page, key_prefix, NULL, &answer, error);
    if (err) goto out;

    struct kstr list = xml_of(&answer.http.body);
    bool is_valid = add_entries(s3, page, list, false) && add_entries(s3, page, list, true);
    if (kstr_is(xml_find(list, "IsTruncated"), "true"))
        page->next_token = xml_text(list, "NextContinuationToken") ?: xstrdup("");
    err = bucket_check_page(&s3->bucket, page->token, page->next_token, is_valid, error);
    sort_by(page->entries.at, page->entries.n, name);
out:
    store_answer_free(&answer);
    free(key_prefix);
    return err;
}

/* ---- the store ---- */

/* By a list, because the rights of a user may end at the prefix. */
static int s3_prepare(struct object_store *store, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    struct store_answer answer;
    int err = ask_list(s3, &(struct object_page){0}, s3->bucket.prefix, "1", &answer, error);
    store_answer_free(&answer);
    return err;
}

static void s3_close(struct object_store *store) {
    struct s3_store *s3 = s3_of(store);
    credentials_free(s3->credentials);
    if (!s3->bucket.is_connector) {
        http_client_free(s3->bucket.http);
        aws_settings_free(&s3->aws);
        free((char *)s3->settings.bucket);
        free((char *)s3->settings.encryption.algorithm);
        free((char *)s3->settings.encryption.kms_key_id);
    }
    mutex_destroy(&s3->lock);
    free(s3->bucket.prefix);
    free(s3);
}

static const struct object_store_ops s3_ops = {
    s3_prepare,     s3_check_free, s3_put,  s3_delete, s3_clean,    bucket_get,
    bucket_get_all, bucket_size,   s3_list, s3_close,  s3_ask_harm,
};

static const struct bucket_ops s3_bucket_ops = {s3_url_of, s3_attempt, s3_judge_missing};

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
    *s3 = (struct s3_store){{{&s3_ops}, &s3_bucket_ops, xasprintf("%s%s", prefix, *prefix ? "/" : ""), http},
                            *settings};
    mutex_init(&s3->lock);
    snprintf(s3->region, sizeof s3->region, "%s", settings->region);
    return s3;
}

struct object_store *s3_store_open(const struct s3_settings *settings, struct http_client *http,
                                   struct http_client *sts_http, struct object_retry *retry) {
    struct s3_store *s3 = make_store(settings, "", http);
    s3->bucket.is_connector = true;
    s3->bucket.timeout_ms = settings->timeout_ms;
    s3->bucket.store.retry = retry;
    s3->settings.encryption.algorithm = algorithm_of(&settings->encryption);
    s3->credentials = settings->credentials;
    if (settings->role.arn) s3->credentials = credentials_create_for_role(&s3->settings, sts_http);
    return &s3->bucket.store;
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
    s3->bucket.store.retry_ms = options->retry_ms;
    s3->credentials = credentials_create(&s3->aws, options->trusts_home, &s3->bucket.store.is_cancelled);
    *out = &s3->bucket.store;
    return 0;
}
