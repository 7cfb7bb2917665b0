/* An object is one PUT, or above 64 MiB a multipart upload with several parts in flight. A connector has one
 * thread and few rights, so its objects are always one PUT. If-None-Match keeps either from replacing an
 * object; some servers ignore that header, or refuse it.
 *
 * The server finds any damage on the way, because the signature covers a checksum of each body. Every server
 * knows SHA-256, but that can take longer than the transfer. So large bodies carry a CRC-32C too, and once
 * the server has shown that it checks this, by repeating it in its answer, they carry nothing else. */
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/objects/s3_request.h"
#include "base/io/objects/signature.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"

enum {
    CRC_FROM_BYTES = 1 << 20,
    ONE_PUT_MAX = 64 << 20,
    PART_BYTES = 16 << 20, /* at least */
    PARTS_MAX = 10000,
    PARTS_IN_FLIGHT = 4,
    JOINED_BYTES_PER_MS = 50 << 10, /* some servers copy the parts at the end, in silence */
    HASHED_BYTES = 256 << 10,       /* at a time */
    CRC_TEXT = 9,
    LIST_MAX = 16 << 20, /* bytes of an answer */
    ERROR_MAX = 4096,
};

/* ---- one body ---- */

struct checksums {
    char hash[SIGNATURE_HASH_TEXT];
    char crc[CRC_TEXT]; /* "": none */
};

static void print_crc(uint32_t crc, char text[CRC_TEXT]) {
    const uint8_t bytes[] = {(uint8_t)(crc >> 24), (uint8_t)(crc >> 16), (uint8_t)(crc >> 8), (uint8_t)crc};
    struct strbuf encoded;
    strbuf_init(&encoded, SIZE_MAX);
    base64_add(&encoded, bytes, sizeof bytes);
    snprintf(text, CRC_TEXT, "%s", strbuf_str(&encoded));
    strbuf_free(&encoded);
}

static int compute_checksums(struct s3_store *s3, const struct s3_request *request, bool with_crc,
                             struct checksums *sums, struct strbuf *error) {
    const struct object *object = request->body;
    *sums = (struct checksums){"UNSIGNED-PAYLOAD"};
    if (!with_crc && object->sha256 && request->len == object->len) {
        signature_hex(object->sha256, sums->hash);
        return 0;
    }

    bool with_hash = !with_crc || atomic_load(&s3->crc) != S3_CRC_CHECKED;
    EVP_MD_CTX *hash = with_hash ? EVP_MD_CTX_new() : NULL;
    if (with_hash && (!hash || !EVP_DigestInit_ex(hash, EVP_sha256(), NULL))) abort();
    char *buffer = object->file ? xmalloc(HASHED_BYTES) : NULL;
    uint32_t crc = 0;
    int err = 0;

    for (size_t done = 0; !err && done < request->len; done += HASHED_BYTES) {
        size_t len = request->len - done < HASHED_BYTES ? request->len - done : HASHED_BYTES;
        const void *bytes;
        err = object_store_check_cancelled(&s3->store, error);
        if (!err) err = object_read(object, request->at + done, len, buffer, &bytes, error);
        if (!err && with_crc) crc = crc32c(crc, bytes, len);
        if (!err && with_hash && !EVP_DigestUpdate(hash, bytes, len)) abort();
    }

    uint8_t digest[EVP_MAX_MD_SIZE];
    if (with_hash && !EVP_DigestFinal_ex(hash, digest, NULL)) abort();
    if (with_hash) signature_hex(digest, sums->hash);
    if (with_crc) print_crc(crc, sums->crc);
    EVP_MD_CTX_free(hash);
    free(buffer);
    return err;
}

/* The caller frees *answer. */
static int send_body(struct s3_store *s3, struct s3_request request, bool with_crc, struct checksums *sums,
                     struct s3_answer *answer, struct strbuf *error) {
    *answer = (struct s3_answer){0};
    int err = compute_checksums(s3, &request, with_crc, sums, error);
    if (err) return err;

    request.body_hash = sums->hash;
    request.crc = with_crc ? sums->crc : NULL;
    err = s3_ask(s3, &request, answer, error);
    if (err || !with_crc) return err;

    char repeated[S3_HEADER_TEXT];
    bool is_checked = !strcmp(s3_header(answer, "x-amz-checksum-crc32c", repeated), sums->crc);
    atomic_store(&s3->crc, is_checked ? S3_CRC_CHECKED : S3_CRC_NONE);
    return 0;
}

/* What one try at an object uses, of the features that not every server has. */
struct features {
    bool condition, crc;
};

/* The result of a try whose request has been refused. OE_UNSUPPORTED: the next one will use less. */
static int judge_refusal(struct s3_store *s3, const struct object *object, struct features used,
                         const struct s3_answer *answer, struct strbuf *error) {
    int status = answer->http.status;
    if (status == 412 || !strcmp(answer->code, "PreconditionFailed"))
        return s3_fail(s3, object->name, OE_EXISTS, "exists", error);

    /* The upload has been cleaned away, or an attempt whose answer was lost has completed it. If the caller
     * then finds no object to compare, it begins again. */
    if (!strcmp(answer->code, "NoSuchUpload")) return s3_fail(s3, object->name, OE_EXISTS, "exists", error);

    if (used.crc && (status == 400 || status == 501) && atomic_load(&s3->crc) != S3_CRC_CHECKED) {
        atomic_store(&s3->crc, S3_CRC_NONE);
        return OE_UNSUPPORTED;
    }
    if (used.condition && status == 501) {
        atomic_store(&s3->refuses_conditions, true);
        return OE_UNSUPPORTED;
    }
    return OE_INVALID;
}

static const char *content_type_of(const struct object *object) {
    return object->content_type ?: "application/octet-stream";
}

static int put_whole(struct s3_store *s3, const struct object *object, struct features used,
                     struct strbuf *error) {
    struct s3_request request = {"PUT",
                                 object->name,
                                 .content_type = content_type_of(object),
                                 .is_conditional = used.condition,
                                 .body = object,
                                 .len = object->len};
    struct checksums sums;
    struct s3_answer answer;
    used.crc &= !object->sha256 && object->len >= CRC_FROM_BYTES;

    int err = send_body(s3, request, used.crc, &sums, &answer, error);
    if (err == OE_INVALID) err = judge_refusal(s3, object, used, &answer, error);
    s3_answer_free(&answer);
    return err;
}

/* ---- in parts ---- */

struct part {
    char etag[S3_HEADER_TEXT];
    struct checksums sums;
};

struct upload {
    struct s3_store *s3;
    const struct object *object;
    struct features used;
    char *id;
    bool has_crcs; /* the server expects one with each part */
    size_t part_bytes;
    struct part *parts;
    int parts_n;

    atomic_int next_part;
    atomic_int err;       /* the first failure */
    struct strbuf *error; /* for the thread that has set `err` */
};

static int begin_upload(struct upload *upload, struct strbuf *error) {
    const struct object *object = upload->object;
    struct s3_request request = {"POST",
                                 object->name,
                                 "uploads=",
                                 content_type_of(object),
                                 .body = &(struct object){0},
                                 .announces_crc = upload->used.crc,
                                 .result = "UploadId"};
    struct s3_answer answer;
    int err = s3_ask(upload->s3, &request, &answer, error);
    if (err == OE_INVALID) err = judge_refusal(upload->s3, object, upload->used, &answer, error);

    char algorithm[S3_HEADER_TEXT];
    upload->has_crcs = upload->used.crc && (*s3_header(&answer, "x-amz-checksum-algorithm", algorithm) ||
                                            atomic_load(&upload->s3->crc) == S3_CRC_CHECKED);
    if (!err && !(upload->id = xml_text(xml_of(&answer.http.body), "UploadId")))
        err = s3_fail(upload->s3, object->name, OE_INVALID, "gives an upload no valid id", error);
    s3_answer_free(&answer);
    return err;
}

static int send_part(struct upload *upload, int index, struct strbuf *error) {
    const struct object *object = upload->object;
    struct part *part = &upload->parts[index];
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    strbuf_addf(&query, "partNumber=%d", index + 1);
    s3_add_parameter(&query, "uploadId", upload->id);

    size_t at = (size_t)index * upload->part_bytes, left = object->len - at;
    struct s3_request request = {"PUT",    object->name,
                                 query.s,  .body = object,
                                 .at = at, .len = left < upload->part_bytes ? left : upload->part_bytes};
    struct s3_answer answer;
    int err = send_body(upload->s3, request, upload->has_crcs, &part->sums, &answer, error);
    if (err == OE_INVALID) err = judge_refusal(upload->s3, object, upload->used, &answer, error);

    if (!err && (!*s3_header(&answer, "etag", part->etag) || strpbrk(part->etag, "<>&")))
        err = s3_fail(upload->s3, object->name, OE_INVALID, "gives a part no valid ETag", error);
    s3_answer_free(&answer);
    strbuf_free(&query);
    return err;
}

/* Runs on several threads. */
static void *send_parts(void *arg) {
    struct upload *upload = arg;
    struct strbuf why;
    strbuf_init(&why, ERROR_MAX);

    while (!atomic_load(&upload->err)) {
        int index = atomic_fetch_add(&upload->next_part, 1), none = 0;
        if (index >= upload->parts_n) break;

        int err = send_part(upload, index, &why);
        if (err && atomic_compare_exchange_strong(&upload->err, &none, err))
            object_fail(upload->error, err, "%s", strbuf_str(&why));
    }
    strbuf_free(&why);
    return NULL;
}

static int send_all_parts(struct upload *upload) {
    struct thread threads[PARTS_IN_FLIGHT - 1];
    int started = 0;
    while (started < PARTS_IN_FLIGHT - 1 &&
           !thread_start(&threads[started], "s3-upload", 0, send_parts, upload))
        started++;

    send_parts(upload);
    while (started) thread_join(&threads[--started]);
    return atomic_load(&upload->err);
}

static int complete_upload(struct upload *upload, struct strbuf *error) {
    const struct object *object = upload->object;
    struct strbuf query, xml;
    strbuf_init(&query, SIZE_MAX);
    s3_add_parameter(&query, "uploadId", upload->id);

    strbuf_init(&xml, SIZE_MAX);
    strbuf_adds(&xml, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (int i = 0; i < upload->parts_n; i++) {
        const struct part *part = &upload->parts[i];
        strbuf_addf(&xml, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag>", i + 1, part->etag);
        if (upload->has_crcs) strbuf_addf(&xml, "<ChecksumCRC32C>%s</ChecksumCRC32C>", part->sums.crc);
        strbuf_adds(&xml, "</Part>");
    }
    strbuf_adds(&xml, "</CompleteMultipartUpload>");
    if (!strbuf_ok(&xml)) abort();

    struct s3_request request = {"POST",
                                 object->name,
                                 query.s,
                                 "application/xml",
                                 .is_conditional = upload->used.condition,
                                 .body = &(struct object){.bytes = xml.s, .len = xml.len},
                                 .len = xml.len,
                                 .result = "CompleteMultipartUploadResult",
                                 .work_ms = (int)(object->len / JOINED_BYTES_PER_MS)};
    struct s3_answer answer;
    int err = s3_ask(upload->s3, &request, &answer, error);
    if (err == OE_INVALID) err = judge_refusal(upload->s3, object, upload->used, &answer, error);

    s3_answer_free(&answer);
    strbuf_free(&xml);
    strbuf_free(&query);
    return err;
}

static int abort_upload(struct s3_store *s3, const char *name, const char *id, bool is_parting,
                        struct strbuf *error) {
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    s3_add_parameter(&query, "uploadId", id);

    struct s3_answer answer;
    int err =
        s3_ask(s3, &(struct s3_request){"DELETE", name, query.s, .is_parting = is_parting}, &answer, error);
    if (!strcmp(answer.code, "NoSuchUpload")) err = 0;
    s3_answer_free(&answer);
    strbuf_free(&query);
    return err;
}

static int put_in_parts(struct s3_store *s3, const struct object *object, struct features used,
                        struct strbuf *error) {
    struct upload upload = {s3, object, used, .part_bytes = PART_BYTES, .error = error};
    while (object->len > upload.part_bytes * PARTS_MAX) upload.part_bytes *= 2;
    upload.parts_n = (int)((object->len + upload.part_bytes - 1) / upload.part_bytes);

    int err = begin_upload(&upload, error);
    if (err) return err;

    upload.parts = xcalloc((size_t)upload.parts_n, sizeof *upload.parts);
    err = send_all_parts(&upload) ?: complete_upload(&upload, error);

    /* If this fails too, s3_clean will find the parts. */
    struct strbuf unused;
    strbuf_init(&unused, ERROR_MAX);
    if (err) abort_upload(s3, object->name, upload.id, true, &unused);
    strbuf_free(&unused);
    free(upload.parts);
    free(upload.id);
    return err;
}

int s3_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    bool has_parts = s3->credentials && object->len > ONE_PUT_MAX;
    int err;

    do {
        struct features used = {!atomic_load(&s3->refuses_conditions), atomic_load(&s3->crc) != S3_CRC_NONE};
        err = has_parts ? put_in_parts(s3, object, used, error) : put_whole(s3, object, used, error);
    } while (err == OE_UNSUPPORTED);
    return err;
}

/* ---- the uploads of killed writers ---- */

/* One whose age the server does not tell is left alone. */
static int abort_old_uploads(struct s3_store *s3, struct kstr list, int64_t before_ms, struct strbuf *error) {
    size_t prefix_len = strlen(s3->prefix);
    int err = 0;

    for (struct kstr upload; !err && xml_next(&list, "Upload", &upload);) {
        char *key = xml_text(upload, "Key"), *id = xml_text(upload, "UploadId");
        int64_t begun_ms;
        bool is_ours =
            key && id && !strncmp(key, s3->prefix, prefix_len) && object_name_is_valid(key + prefix_len);

        if (is_ours && xml_time(upload, "Initiated", &begun_ms) && begun_ms < before_ms)
            err = abort_upload(s3, key + prefix_len, id, false, error);
        free(id);
        free(key);
    }
    return err;
}

int s3_clean(struct object_store *store, int64_t before_ms, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    char *query = NULL, *after_key = NULL, *after_id = NULL;
    int err = 0;

    for (bool has_more = true; !err && has_more;) {
        struct strbuf next;
        strbuf_init(&next, SIZE_MAX);
        s3_add_parameter(&next, "key-marker", after_key);
        s3_add_parameter(&next, "prefix", s3->prefix);
        s3_add_parameter(&next, "upload-id-marker", after_id);
        s3_add_parameter(&next, "uploads", "");
        bool is_stuck = query && !strcmp(query, next.s);
        free(query);
        query = next.s;
        if (is_stuck) {
            err = s3_fail(s3, NULL, OE_INVALID, "sent a list of uploads whose next page does not advance",
                          error);
            break;
        }

        struct s3_request request = {"GET", NULL, query, .result = "ListMultipartUploadsResult",
                                     .answer_max = LIST_MAX};
        struct s3_answer answer;
        err = s3_ask(s3, &request, &answer, error);
        struct kstr list = xml_of(&answer.http.body);
        if (!err) err = abort_old_uploads(s3, list, before_ms, error);

        has_more = kstr_is(xml_find(list, "IsTruncated"), "true");
        free(after_key);
        free(after_id);
        after_key = xml_text(list, "NextKeyMarker");
        after_id = xml_text(list, "NextUploadIdMarker");
        s3_answer_free(&answer);
    }
    free(after_id);
    free(after_key);
    free(query);
    return err;
}
