/* Reading objects and lists, which is the same in every cloud. The answer to a HEAD has no error code, so a
 * GET of one byte asks for a size. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/bucket.h"
#include "base/mem.h"
#include "base/number.h"

enum { RANGE_TEXT = 64 };

/* ---- one object ---- */

int bucket_ask_object(struct bucket *bucket, const struct bucket_request *request,
                      struct store_answer *answer, struct strbuf *error) {
    int err = bucket_ask(bucket, request, answer, error);
    if (err != OE_INVALID || answer->http.status != 404) return err;

    err = bucket->ops->judge_missing(bucket, request->name, answer, error);
    return err == OE_NOTFOUND ? bucket_fail(bucket, request->name, err, "does not exist", error) : err;
}

/* Reads where a successful answer's body begins in the object, and the object's size. false: the answer does
 * not say. */
static bool read_extent(const struct store_answer *answer, int64_t *at, int64_t *size) {
    char text[STORE_HEADER_TEXT];
    *at = 0;
    if (answer->http.status != 206)
        return !number_parse(kstr_of(store_header(answer, "content-length", text)), 0, INT64_MAX, size);

    /* "bytes 0-99/1234" */
    const char *dash = strchr(store_header(answer, "content-range", text), '-'), *slash = strchr(text, '/');
    return dash && slash && !strncmp(text, "bytes ", 6) &&
           !number_parse((struct kstr){text + 6, (int32_t)(dash - text - 6)}, 0, INT64_MAX, at) &&
           !number_parse(kstr_of(slash + 1), 0, INT64_MAX, size);
}

/* *size gets the object's, except that it is -1 if the object ends before the range begins. */
static int ask_range(struct bucket *bucket, const char *name, const struct object_range *range, int64_t *size,
                     struct strbuf *error) {
    char text[RANGE_TEXT];
    int64_t end = range->at + (int64_t)range->len, at;
    snprintf(text, sizeof text, "bytes=%" PRId64 "-%" PRId64, range->at, end - 1);
    struct bucket_request request = {"GET", name, .range = text, .into = range->to, .into_max = range->len};
    struct store_answer answer;
    int err = bucket_ask_object(bucket, &request, &answer, error);

    if (err == OE_INVALID && answer.http.status == 416) {
        *size = -1;
        err = 0;
    } else if (!err && (!read_extent(&answer, &at, size) || (at != range->at && *size > range->at))) {
        err = bucket_fail(bucket, name, OE_INVALID, "does not send the range that was asked for", error);
    } else if (!err && *size >= end && answer.http.into_len < range->len) {
        err = bucket_fail(bucket, name, OE_AGAIN, "sends less than was asked for", error);
    }
    store_answer_free(&answer);
    return err;
}

int bucket_get(struct object_store *store, const char *name, const struct object_range *range,
               struct strbuf *error) {
    int64_t size, end = range->at + (int64_t)range->len;
    int err = ask_range(bucket_of(store), name, range, &size, error);
    if (err || size >= end) return err;

    char what[RANGE_TEXT];
    snprintf(what, sizeof what, "has fewer than %" PRId64 " bytes", end);
    return bucket_fail(bucket_of(store), name, OE_SHORT, what, error);
}

int bucket_size(struct object_store *store, const char *name, int64_t *size, struct strbuf *error) {
    char first;
    int err = ask_range(bucket_of(store), name, &(struct object_range){0, &first, 1}, size, error);
    if (!err && *size < 0) *size = 0;
    return err;
}

int bucket_get_all(struct object_store *store, const char *name, struct strbuf *content,
                   struct strbuf *error) {
    struct bucket *bucket = bucket_of(store);
    size_t limit = content->limit < SIZE_MAX / 2 ? content->limit : SIZE_MAX / 2;
    struct store_answer answer;
    int err =
        bucket_ask_object(bucket, &(struct bucket_request){"GET", name, .answer_max = limit}, &answer, error);

    char text[STORE_HEADER_TEXT];
    struct strbuf *body = &answer.http.body;
    bool has_end =
        *store_header(&answer, "content-length", text) || *store_header(&answer, "transfer-encoding", text);
    if (answer.http.status == 200 && (!strbuf_ok(body) || body->len > limit))
        err = bucket_fail(bucket, name, OE_LIMIT, "is larger than expected", error);
    else if (!err && (answer.http.status != 200 || !has_end))
        err = bucket_fail(bucket, name, OE_INVALID, "does not say whether it has sent all of the object",
                          error);

    strbuf_reset(content);
    if (!err && body->s) {
        free(content->s);
        *content = (struct strbuf){body->s, body->len, body->cap, content->limit};
        body->s = NULL;
    }
    store_answer_free(&answer);
    return err;
}

int bucket_check_free(struct object_store *store, const char *name, struct strbuf *error) {
    int64_t size;
    int err = bucket_size(store, name, &size, error);
    if (!err) return bucket_fail(bucket_of(store), name, OE_EXISTS, "exists", error);
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- lists ---- */

bool bucket_add_entry(const struct bucket *bucket, struct object_page *page, const char *key,
                      struct object_entry entry) {
    size_t prefix_len = strlen(bucket->prefix);
    if (!key || strncmp(key, bucket->prefix, prefix_len) != 0 ||
        strncmp(key + prefix_len, page->prefix, strlen(page->prefix)) != 0)
        return false;

    entry.name = xstrdup(key + prefix_len);
    vec_push(&page->entries, entry);
    return true;
}

int bucket_check_page(struct bucket *bucket, const char *token, const char *next, bool is_valid,
                      struct strbuf *error) {
    bool is_stuck = next && (!*next || (token && !strcmp(next, token)));
    if (is_valid && !is_stuck) return 0;
    return bucket_fail(bucket, NULL, OE_INVALID, "sends a list that is not valid", error);
}
