/* Not every server with S3's API does what store.h promises. So the first small object that a store writes
 * is also used to test the server:
 *
 *   the test                                   if the server fails it
 *   a range of the object is read              the put fails: tiered segments could not be read again
 *   the object is looked for in a list         the put fails: a prune would miss a new restore point
 *   the same bytes are written again, with     every put first checks that its name is free, as it does
 *   If-None-Match, which must be refused       until the test has been made
 *
 * That needs no object of its own and no right to delete. To all other clients, the second write looks like
 * the repetition of a request whose answer was lost. A put that fails the test tries to remove its object.
 *
 * A connector's store is not tested: it may lack the right to read, and checks what it needs itself. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/s3_request.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"

enum { PROBED_MIN = 3, PROBED_MAX = 64 << 10 }; /* bytes of the object */
enum { RANGE_MAX = 64, RANGE_TEXT = 32 };

static bool is_absent(const struct store_answer *answer) {
    return answer->http.status == 404 && store_answer_has_code(answer, "NoSuchKey");
}

/* Without s3:ListBucket, access to a missing object is denied. A user who may not read any object fails the
 * test of ranges. Only an object that exists has a KMS key. */
static bool seems_absent(const struct store_answer *answer) {
    return answer->http.status == 403 && (!*answer->code || store_answer_has_code(answer, "AccessDenied")) &&
           !aws_answer_mentions(answer, "kms:");
}

/* 0, or OE_EXISTS, or the error of the request. */
static int check_name_is_free(struct s3_store *s3, const char *name, struct strbuf *error) {
    char first;
    struct bucket_request request = {"GET",          name,         .range = "bytes=0-0", .is_probe = true,
                                     .into = &first, .into_max = 1};
    struct store_answer answer;
    int err = bucket_ask(&s3->bucket, &request, &answer, error);

    if (!err || answer.http.status == 416)
        err = bucket_fail(&s3->bucket, name, OE_EXISTS, "exists", error);
    else if (err == OE_INVALID && (is_absent(&answer) || seems_absent(&answer)))
        err = 0;
    store_answer_free(&answer);
    return err;
}

static int probe_range(struct s3_store *s3, const struct object *object, struct strbuf *error) {
    char range[RANGE_TEXT], stored[RANGE_MAX], buffer[RANGE_MAX];
    size_t len =
        object->len - 2 < RANGE_MAX ? object->len - 2 : RANGE_MAX; /* without the first and last byte */
    const void *expected;
    int err = object_read(object, 1, len, buffer, &expected, error);
    if (err) return err;

    snprintf(range, sizeof range, "bytes=1-%zu", len);
    struct bucket_request request = {"GET",          object->name,   .range = range, .is_probe = true,
                                     .into = stored, .into_max = len};
    struct store_answer answer;
    err = bucket_ask(&s3->bucket, &request, &answer, error);

    if (err == OE_INVALID && is_absent(&answer))
        bucket_fail(&s3->bucket, object->name, err,
                    "cannot be read just after it was written: use a server with strong read-after-write "
                    "consistency",
                    error);
    else if (!err &&
             (answer.http.status != 206 || answer.http.into_len != len || memcmp(stored, expected, len) != 0))
        err =
            bucket_fail(&s3->bucket, object->name, OE_INVALID,
                        "does not send the range that was asked for: use a server, and a proxy, that support "
                        "the Range header",
                        error);
    store_answer_free(&answer);
    return err;
}

static int probe_list(struct s3_store *s3, const char *name, struct strbuf *error) {
    char *key = xasprintf("%s%s", s3->bucket.prefix, name);
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    bucket_add_parameter(&query, "list-type", "2");
    bucket_add_parameter(&query, "max-keys", "1");
    bucket_add_parameter(&query, "prefix", key);

    struct bucket_request request = {"GET", NULL, query.s, .is_probe = true, .result = "ListBucketResult"};
    struct store_answer answer;
    int err = bucket_ask(&s3->bucket, &request, &answer, error);

    /* An empty page that is not the last proves nothing, and a user who may not list relies on no list. */
    struct kstr list = xml_of(&answer.http.body);
    bool is_empty = xml_find(list, "Contents").len < 0 && !kstr_is(xml_find(list, "IsTruncated"), "true");
    if (!err && is_empty)
        err =
            bucket_fail(&s3->bucket, name, OE_INVALID,
                        "is not listed just after it was written: use a server with strong list-after-write "
                        "consistency",
                        error);
    else if (err == OE_INVALID && answer.http.status == 403)
        err = 0;

    store_answer_free(&answer);
    strbuf_free(&query);
    free(key);
    return err;
}

static int probe_conditions(struct s3_store *s3, const struct object *object, struct strbuf *error) {
    if (atomic_load(&s3->conditions) != S3_CONDITIONS_UNKNOWN) return 0;

    /* A server that forbids the write, for example because of a retention policy, has not shown whether it
     * obeys the condition. */
    int err = s3_upload(s3, object, true, error);
    if (err && err != OE_EXISTS && err != OE_INVALID) return err;
    if (!err) atomic_store(&s3->bucket.store.lacks_conditions, true);

    enum s3_conditions unknown = S3_CONDITIONS_UNKNOWN;
    atomic_compare_exchange_strong(&s3->conditions, &unknown,
                                   err == OE_EXISTS ? S3_CONDITIONS_OBEYED : S3_CONDITIONS_IGNORED);
    return 0;
}

/* Several threads may do this at once, each with its own object. */
static int probe_server(struct s3_store *s3, const struct object *object, struct strbuf *error) {
    int err = probe_range(s3, object, error);
    if (!err) err = probe_list(s3, object->name, error);
    if (!err) err = probe_conditions(s3, object, error);
    if (!err) atomic_store(&s3->has_passed_probe, true);
    if (err == OE_INVALID) s3_take_back(s3, object->name);
    return err;
}

int s3_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    if (s3->bucket.is_connector) return s3_upload(s3, object, false, error);

    int err = 0;
    if (atomic_load(&s3->conditions) != S3_CONDITIONS_OBEYED)
        err = check_name_is_free(s3, object->name, error);
    if (!err) err = s3_upload(s3, object, false, error);

    bool suits_probe = object->len >= PROBED_MIN && object->len <= PROBED_MAX;
    if (!err && suits_probe && !atomic_load(&s3->has_passed_probe)) err = probe_server(s3, object, error);
    if (!err) strbuf_reset(error);
    return err;
}
