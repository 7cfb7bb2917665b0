/* A small object is one request, and any other a resumable upload, whose chunks go one after the other.
 * Either declares the CRC-32C of the whole object, which the server checks before it creates the object.
 *
 * Google ignores If-None-Match on writes. Its condition is that the name's generation is 0, which the XML API
 * spells x-goog-if-generation-match, and the JSON API ifGenerationMatch. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/bucket_upload.h"
#include "base/io/objects/cloud_store.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/secret.h"
#include "base/split.h"

#define IF_ABSENT "ifGenerationMatch=0"
#define JSON_TYPE "application/json; charset=UTF-8"

enum { ONE_REQUEST_MAX = 4 << 20 /* bytes, which are copied */, RANGE_TEXT = 80 };

struct upload {
    struct bucket *bucket;
    const struct object *object;
    struct checksums sums;
    struct json properties;
    char *session; /* the query that names a resumable upload; it is a credential */
};

static void write_properties(struct upload *upload) {
    char *key = xasprintf("%s%s", upload->bucket->prefix, upload->object->name);
    struct json *json = &upload->properties;
    json_init(json);
    json_open(json, '{');
    json_text(json, "name", key);
    json_text(json, "contentType", object_content_type(upload->object));
    json_text(json, "crc32c", upload->sums.crc);
    json_close(json, '}');
    if (!strbuf_ok(&json->out)) abort();
    free(key);
}

/* bucket_ask, with OE_EXISTS. The caller frees *answer. */
static int ask_write(const struct upload *upload, const struct bucket_request *request,
                     struct store_answer *answer, struct strbuf *error) {
    int err = bucket_ask(upload->bucket, request, answer, error), status = answer->http.status;

    /* A session that is gone has expired, or an attempt whose answer was lost has completed it. If the caller
     * then finds no object to compare, it begins again. */
    bool is_session_gone = upload->session && (status == 404 || status == 410);

    /* A policy of the organization also refuses with 412. */
    bool is_taken = status == 412 && (!*answer->code || store_answer_has_code(answer, "conditionNotMet"));
    is_taken |= store_answer_is_locked(answer);
    if (err != OE_INVALID || (!is_taken && !is_session_gone)) return err;
    return bucket_fail(upload->bucket, request->name, OE_EXISTS, "exists", error);
}

/* The last answer describes the new object. Only the right checksum shows that these bytes were stored. */
static int check_created(const struct upload *upload, const struct store_answer *answer,
                         struct strbuf *error) {
    struct arena arena;
    struct kstr crc = jvalue_kstr(jvalue_get(google_parse_answer(answer, &arena), "crc32c"));
    const char *name = upload->object->name;
    int err = 0;

    if (crc.len < 0)
        err = bucket_fail(upload->bucket, name, OE_AGAIN, CLOUD_STRANGE_ANSWER, error);
    else if (!kstr_is(crc, upload->sums.crc))
        err = bucket_fail(
            upload->bucket, name, OE_INVALID,
            "was stored with other bytes than were sent: delete it, and use a server that checks CRC-32C",
            error);
    arena_free(&arena);
    return err;
}

/* ---- in one request ---- */

/* The properties and the content, as multipart/related. */
static int write_body(const struct upload *upload, const char *boundary, struct strbuf *body,
                      struct strbuf *error) {
    const struct object *object = upload->object;
    strbuf_addf(body, "--%s\r\nContent-Type: " JSON_TYPE "\r\n\r\n%s\r\n--%s\r\nContent-Type: %s\r\n\r\n",
                boundary, upload->properties.out.s, boundary, object_content_type(object));

    void *room = strbuf_reserve(body, object->len);
    const void *bytes = room;
    if (room && object_read(object, 0, object->len, room, &bytes, error)) return OE_INVALID;
    if (bytes != room) memcpy(room, bytes, object->len);
    if (room) body->len += object->len;

    strbuf_addf(body, "\r\n--%s--\r\n", boundary);
    return strbuf_ok(body) ? 0
                           : object_fail(error, OE_AGAIN, "there is no memory to upload %s", object->name);
}

static int put_whole(const struct upload *upload, struct strbuf *error) {
    char boundary[CLOUD_NONCE_TEXT];
    cloud_make_nonce(boundary);
    char *type = xasprintf("multipart/related; boundary=%s", boundary);
    struct strbuf body;
    strbuf_init(&body, SIZE_MAX);
    int err = write_body(upload, boundary, &body, error);

    const char *query = upload->object->replaces ? "uploadType=multipart" : IF_ABSENT "&uploadType=multipart";
    struct bucket_request request = {"POST",
                                     upload->object->name,
                                     query,
                                     type,
                                     .body = &(struct object){.bytes = body.s, .len = body.len},
                                     .len = body.len};
    struct store_answer answer = {0};
    if (!err) err = ask_write(upload, &request, &answer, error) ?: check_created(upload, &answer, error);

    store_answer_free(&answer);
    strbuf_free(&body);
    free(type);
    return err;
}

/* ---- in chunks ---- */

/* Only the query of the session's URL is used, so the server cannot send the token to another host. */
static int begin_session(struct upload *upload, struct strbuf *error) {
    const struct strbuf *json = &upload->properties.out;
    struct bucket_request request = {"POST",
                                     upload->object->name,
                                     IF_ABSENT "&uploadType=resumable",
                                     JSON_TYPE,
                                     .body = &(struct object){.bytes = json->s, .len = json->len},
                                     .len = json->len};
    struct store_answer answer;
    int err = ask_write(upload, &request, &answer, error);

    struct kstr query = store_long_header(&answer, "location");
    kstr_take_until(&query, '?');
    query = kstr_take_until(&query, ' ');
    if (!err && !query.len)
        err = bucket_fail(upload->bucket, request.name, OE_AGAIN, CLOUD_STRANGE_ANSWER, error);
    if (!err) upload->session = xstrndup(query.s, (size_t)query.len);
    store_answer_free(&answer);
    return err;
}

/* The server may keep less than a chunk. Its 308 says how much it has in all, as "bytes=0-LAST". */
static size_t read_kept_len(const struct store_answer *answer) {
    struct kstr last = store_long_header(answer, "range");
    kstr_take_until(&last, '-');
    int64_t at;
    return number_parse(last, 0, INT64_MAX - 1, &at) ? 0 : (size_t)at + 1;
}

/* Sends a chunk from *at on, and moves *at past what the server has. A chunk may be sent twice, because the
 * server ignores the bytes that it has already. */
static int send_chunk(const struct upload *upload, size_t *at, struct strbuf *error) {
    const struct object *object = upload->object;
    size_t len = object->len - *at < BUCKET_PART_BYTES ? object->len - *at : BUCKET_PART_BYTES;
    char range[RANGE_TEXT];
    snprintf(range, sizeof range, "bytes %zu-%zu/%zu", *at, *at + len - 1, object->len);

    struct bucket_request request = {
        "PUT",          object->name, upload->session, object_content_type(object),
        .body = object, .at = *at,    .len = len,      .content_range = range};
    struct store_answer answer;
    int err = ask_write(upload, &request, &answer, error);

    size_t kept = answer.http.status == 308 ? read_kept_len(&answer) : object->len;
    if (!err && answer.http.status != 308)
        err = check_created(upload, &answer, error);
    else if (!err && (kept <= *at || kept > *at + len || kept == object->len))
        err = bucket_fail(upload->bucket, object->name, OE_AGAIN, "does not advance its upload", error);

    *at = kept;
    store_answer_free(&answer);
    return err;
}

static int put_in_chunks(struct upload *upload, struct strbuf *error) {
    int err = begin_session(upload, error);
    for (size_t at = 0; !err && at < upload->object->len;) err = send_chunk(upload, &at, error);
    wipe_string(upload->session);
    return err;
}

int google_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    struct upload upload = {bucket_of(store), object};
    struct bucket_request whole = {.body = object, .len = object->len};
    int err = bucket_compute_checksums(upload.bucket, &whole, CHECKSUM_CRC32C, &upload.sums, error);
    if (err) return err;

    write_properties(&upload);
    err = object->len <= ONE_REQUEST_MAX ? put_whole(&upload, error) : put_in_chunks(&upload, error);
    strbuf_free(&upload.properties.out);
    return err;
}
