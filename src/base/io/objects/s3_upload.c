/* An object is one PUT, or above 64 MiB a multipart upload with several parts in flight. A connector has one
 * thread and few rights, so its objects are always one PUT. If-None-Match keeps either from replacing an
 * object; s3_probe.c deals with servers that ignore that header, or refuse it.
 *
 * The server finds any damage on the way, because the signature covers a checksum of each body. Every server
 * knows the signature's own SHA-256, but a bucket with Object Lock does not accept that alone. So each body
 * also carries one of two others:
 *
 *   CRC-32C  is the first choice. SHA-256 can take longer than the transfer, so large bodies go without it
 *            once the server has confirmed that it checks the CRC, by repeating it.
 *   MD5      is slow, but older servers know it too. It is tried after a refusal, and kept if it helps. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/objects/bucket_upload.h"
#include "base/io/objects/s3_request.h"
#include "base/io/objects/signature.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"

#define UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"

enum {
    LARGE_BYTES = 1 << 20,
    JOINED_BYTES_PER_MS = 50 << 10, /* some servers copy the parts at the end, in silence */
    ERROR_MAX = 4096,
};

/* ---- one body ---- */

/* What one try at an object uses, of the features that not every server has. */
struct features {
    bool condition;
    enum s3_checksum checksum;
};

static int compute_checksums(struct s3_store *s3, const struct bucket_request *request, enum s3_checksum kind,
                             bool with_crc, struct checksums *sums, struct strbuf *error) {
    const struct object *object = request->body;
    bool has_hash = object->sha256 && request->len == object->len;
    bool crc_suffices = with_crc && kind == S3_CRC_CONFIRMED && request->len >= LARGE_BYTES;
    int wanted = (has_hash || crc_suffices ? 0 : CHECKSUM_SHA256) | (with_crc ? CHECKSUM_CRC32C : 0) |
                 (kind == S3_MD5 ? CHECKSUM_MD5 : 0);

    int err = bucket_compute_checksums(&s3->bucket, request, wanted, sums, error);
    if (has_hash) signature_hex(object->sha256, sums->hash);
    if (!*sums->hash) snprintf(sums->hash, sizeof sums->hash, "%s", UNSIGNED_PAYLOAD);
    return err;
}

/* The result of a try whose request has been refused. OE_UNSUPPORTED: a try with less may succeed. */
static int judge_refusal(struct s3_store *s3, const struct bucket_request *request, struct features used,
                         const struct store_answer *answer, struct strbuf *error) {
    int status = answer->http.status;
    if (status == 412 || store_answer_has_code(answer, "PreconditionFailed"))
        return bucket_fail(&s3->bucket, request->name, OE_EXISTS, "exists", error);

    /* A server may look at the lock before the condition. That tells a probe nothing about conditions. */
    if (store_answer_is_locked(answer) && !request->is_probe)
        return bucket_fail(&s3->bucket, request->name, OE_EXISTS, "exists", error);

    /* The upload has been cleaned away, or an attempt whose answer was lost has completed it. If the caller
     * then finds no object to compare, it begins again. */
    if (store_answer_has_code(answer, "NoSuchUpload"))
        return bucket_fail(&s3->bucket, request->name, OE_EXISTS, "exists", error);
    if (store_answer_has_code(answer, "ConditionalRequestConflict")) return OE_AGAIN;

    /* Servers do not agree on how to refuse a header, and a bucket's policy may demand a signed payload. */
    bool is_unsigned = request->body_hash && !strcmp(request->body_hash, UNSIGNED_PAYLOAD);
    bool may_be_checksum = status == 400 || status == 501 || (status == 403 && is_unsigned) ||
                           store_answer_has_code(answer, "SignatureDoesNotMatch");
    if (used.checksum != S3_MD5 && may_be_checksum) return OE_UNSUPPORTED;

    bool is_unknown = status == 501 || store_answer_has_code(answer, "NotImplemented");
    return request->is_conditional && is_unknown ? OE_UNSUPPORTED : OE_INVALID;
}

void s3_take_back(struct s3_store *s3, const char *name) {
    struct bucket_request request = {"DELETE", name, .is_probe = true, .is_parting = true};
    struct store_answer answer;
    struct strbuf unused;
    strbuf_init(&unused, STORE_ERROR_ANSWER_MAX);

    bucket_ask(&s3->bucket, &request, &answer, &unused);
    store_answer_free(&answer);
    strbuf_free(&unused);
}

/* bucket_ask for a request that writes. The caller frees *answer. */
static int ask_write(struct s3_store *s3, const struct bucket_request *request, struct features used,
                     struct store_answer *answer, struct strbuf *error) {
    int err = bucket_ask(&s3->bucket, request, answer, error);
    if (err) return err == OE_INVALID ? judge_refusal(s3, request, used, answer, error) : err;

    /* A server that does not know the header stores the object without a word. */
    char applied[STORE_HEADER_TEXT];
    const struct object_encryption *wanted = &s3->settings.encryption;
    if (!request->begins_object || !wanted->algorithm ||
        !strcmp(store_header(answer, "x-amz-server-side-encryption", applied), wanted->algorithm))
        return 0;

    /* If it stayed, the next put would find the same bytes there, and succeed. */
    if (!strcmp(request->method, "PUT") && !request->is_probe) s3_take_back(s3, request->name);
    bucket_fail(&s3->bucket, request->name, 0, "cannot be encrypted", error);
    strbuf_addf(error,
                ": the server does not confirm %s=%s. Use a server that supports it, or remove the setting",
                wanted->algorithm_option, wanted->algorithm);
    return OE_INVALID;
}

/* The caller frees *answer. */
static int send_body(struct s3_store *s3, struct bucket_request request, struct features used, bool with_crc,
                     struct checksums *sums, struct store_answer *answer, struct strbuf *error) {
    *answer = (struct store_answer){0};
    enum s3_checksum kind = used.checksum == S3_MD5 ? S3_MD5 : atomic_load(&s3->checksum);
    int err = compute_checksums(s3, &request, kind, with_crc, sums, error);
    if (err) return err;

    request.body_hash = sums->hash;
    request.crc = *sums->crc ? sums->crc : NULL;
    request.md5 = *sums->md5 ? sums->md5 : NULL;
    err = ask_write(s3, &request, used, answer, error);
    if (err || !with_crc || kind == S3_MD5 || request.len < LARGE_BYTES) return err;

    char repeated[STORE_HEADER_TEXT];
    bool is_checked = !strcmp(store_header(answer, "x-amz-checksum-crc32c", repeated), sums->crc);
    atomic_compare_exchange_strong(&s3->checksum, &kind, is_checked ? S3_CRC_CONFIRMED : S3_CRC_UNCONFIRMED);
    return 0;
}

static int put_whole(struct s3_store *s3, const struct object *object, struct features used, bool is_probe,
                     struct strbuf *error) {
    struct bucket_request request = {"PUT",
                                     object->name,
                                     .content_type = object_content_type(object),
                                     .tags = object->tags,
                                     .is_conditional = used.condition,
                                     .begins_object = true,
                                     .is_probe = is_probe,
                                     .body = object,
                                     .len = object->len};
    struct checksums sums;
    struct store_answer answer;
    int err = send_body(s3, request, used, used.checksum != S3_MD5, &sums, &answer, error);
    store_answer_free(&answer);
    return err;
}

/* ---- in parts ---- */

struct part {
    char etag[STORE_HEADER_TEXT];
    struct checksums sums;
};

struct upload {
    struct s3_store *s3;
    const struct object *object;
    struct features used;
    char *id;
    bool has_crcs; /* the server expects one with each part */
    struct part *parts;
    int parts_n;
};

static int begin_upload(struct upload *upload, struct strbuf *error) {
    const struct object *object = upload->object;
    struct bucket_request request = {"POST",
                                     object->name,
                                     "uploads=",
                                     object_content_type(object),
                                     .body = &(struct object){0},
                                     .tags = object->tags,
                                     .announces_crc = upload->used.checksum != S3_MD5,
                                     .begins_object = true,
                                     .result = "UploadId"};
    struct store_answer answer;
    int err = ask_write(upload->s3, &request, upload->used, &answer, error);

    char algorithm[STORE_HEADER_TEXT];
    upload->has_crcs =
        request.announces_crc && (*store_header(&answer, "x-amz-checksum-algorithm", algorithm) ||
                                  upload->used.checksum == S3_CRC_CONFIRMED);
    if (answer.http.status == 200) upload->id = xml_text(xml_of(&answer.http.body), "UploadId");
    if (!err && !upload->id)
        err =
            bucket_fail(&upload->s3->bucket, object->name, OE_INVALID, "gives an upload no valid id", error);
    store_answer_free(&answer);
    return err;
}

static int send_part(void *arg, int index, size_t at, size_t len, struct strbuf *error) {
    struct upload *upload = arg;
    const struct object *object = upload->object;
    struct part *part = &upload->parts[index];
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    strbuf_addf(&query, "partNumber=%d", index + 1);
    bucket_add_parameter(&query, "uploadId", upload->id);

    struct bucket_request request = {"PUT", object->name, query.s, .body = object, .at = at, .len = len};
    struct store_answer answer;
    int err = send_body(upload->s3, request, upload->used, upload->has_crcs, &part->sums, &answer, error);

    if (!err && (!*store_header(&answer, "etag", part->etag) || strpbrk(part->etag, "<>&")))
        err = bucket_fail(&upload->s3->bucket, object->name, OE_INVALID, "gives a part no valid ETag", error);
    store_answer_free(&answer);
    strbuf_free(&query);
    return err;
}

static int complete_upload(struct upload *upload, struct strbuf *error) {
    const struct object *object = upload->object;
    struct strbuf query, xml;
    strbuf_init(&query, SIZE_MAX);
    bucket_add_parameter(&query, "uploadId", upload->id);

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

    struct bucket_request request = {"POST",
                                     object->name,
                                     query.s,
                                     "application/xml",
                                     .is_conditional = upload->used.condition,
                                     .body = &(struct object){.bytes = xml.s, .len = xml.len},
                                     .len = xml.len,
                                     .result = "CompleteMultipartUploadResult",
                                     .conflict_is_final = true, /* Amazon then wants a new upload */
                                     .work_ms = (int)(object->len / JOINED_BYTES_PER_MS)};
    struct store_answer answer;
    int err = ask_write(upload->s3, &request, upload->used, &answer, error);

    store_answer_free(&answer);
    strbuf_free(&xml);
    strbuf_free(&query);
    return err;
}

static int abort_upload(struct s3_store *s3, const char *name, const char *id, bool is_parting,
                        struct strbuf *error) {
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    bucket_add_parameter(&query, "uploadId", id);

    struct store_answer answer;
    int err =
        bucket_ask(&s3->bucket, &(struct bucket_request){"DELETE", name, query.s, .is_parting = is_parting},
                   &answer, error);
    if (!strcmp(answer.code, "NoSuchUpload")) err = 0;
    store_answer_free(&answer);
    strbuf_free(&query);
    return err;
}

static int put_in_parts(struct s3_store *s3, const struct object *object, struct features used,
                        struct strbuf *error) {
    struct upload upload = {s3, object, used, .parts_n = bucket_count_parts(object->len)};
    int err = begin_upload(&upload, error);
    if (!upload.id) return err;

    upload.parts = xcalloc((size_t)upload.parts_n, sizeof *upload.parts);
    if (!err)
        err = bucket_send_parts(&s3->bucket, object->len, send_part, &upload, error)
                  ?: complete_upload(&upload, error);

    /* If this fails too, s3_clean will find the parts. */
    struct strbuf unused;
    strbuf_init(&unused, ERROR_MAX);
    if (err) abort_upload(s3, object->name, upload.id, true, &unused);
    strbuf_free(&unused);
    free(upload.parts);
    free(upload.id);
    return err;
}

/* ---- a whole object ---- */

static int try_upload(struct s3_store *s3, const struct object *object, struct features used, bool is_probe,
                      struct strbuf *error) {
    if (!s3->bucket.is_connector && object->len > BUCKET_ONE_PUT_MAX)
        return put_in_parts(s3, object, used, error);
    return put_whole(s3, object, used, is_probe, error);
}

/* A feature is given up for later objects only if this one succeeds without it, since the refusal may have
 * had another cause. */
int s3_upload(struct s3_store *s3, const struct object *object, bool is_probe, struct strbuf *error) {
    bool may_have_condition = !object->replaces && atomic_load(&s3->conditions) != S3_CONDITIONS_REFUSED;
    const struct features first = {object->needs_condition || may_have_condition, atomic_load(&s3->checksum)};
    struct features used = first;
    int err;

    /* The order: MD5 in place of the CRC; then no condition, with the first checksum; then with MD5. */
    while ((err = try_upload(s3, object, used, is_probe, error)) == OE_UNSUPPORTED) {
        if (used.checksum != S3_MD5) {
            used.checksum = S3_MD5;
        } else if (object->needs_condition) {
            return OE_INVALID;
        } else {
            ASSERT(used.condition);
            used = (struct features){false, first.checksum};
        }
    }

    if (!err && used.checksum != first.checksum) atomic_store(&s3->checksum, S3_MD5);
    if (!err && used.condition != first.condition) {
        atomic_store(&s3->conditions, S3_CONDITIONS_REFUSED);
        atomic_store(&s3->bucket.store.lacks_conditions, true);
    }
    return err;
}

/* ---- the uploads of killed writers ---- */

/* An upload whose age the server does not report is left alone. */
static int abort_old_uploads(struct s3_store *s3, struct kstr list, int64_t before_ms, object_filter *is_own,
                             struct strbuf *error) {
    size_t prefix_len = strlen(s3->bucket.prefix);
    int err = 0;

    for (struct kstr upload; !err && xml_next(&list, "Upload", &upload);) {
        char *key = xml_text(upload, "Key"), *id = xml_text(upload, "UploadId");
        int64_t begun_ms;
        bool is_ours = key && id && !strncmp(key, s3->bucket.prefix, prefix_len) &&
                       object_name_is_valid(key + prefix_len) && (!is_own || is_own(key + prefix_len));

        if (is_ours && xml_time(upload, "Initiated", &begun_ms) && begun_ms < before_ms)
            err = abort_upload(s3, key + prefix_len, id, false, error);
        free(id);
        free(key);
    }
    return err;
}

int s3_clean(struct object_store *store, int64_t before_ms, object_filter *is_own, struct strbuf *error) {
    struct s3_store *s3 = s3_of(store);
    char *query = NULL, *after_key = NULL, *after_id = NULL;
    int err = 0;

    for (bool has_more = true; !err && has_more;) {
        struct strbuf next;
        strbuf_init(&next, SIZE_MAX);
        bucket_add_parameter(&next, "key-marker", after_key);
        bucket_add_parameter(&next, "prefix", s3->bucket.prefix);
        bucket_add_parameter(&next, "upload-id-marker", after_id);
        bucket_add_parameter(&next, "uploads", "");
        bool is_stuck = query && !strcmp(query, next.s);
        free(query);
        query = next.s;
        if (is_stuck) {
            err = bucket_fail(&s3->bucket, NULL, OE_INVALID,
                              "sent a list of uploads whose next page does not advance", error);
            break;
        }

        struct bucket_request request = {"GET", NULL, query, .result = "ListMultipartUploadsResult",
                                         .answer_max = BUCKET_LIST_MAX};
        struct store_answer answer;
        err = bucket_ask(&s3->bucket, &request, &answer, error);
        struct kstr list = xml_of(&answer.http.body);
        if (!err) err = abort_old_uploads(s3, list, before_ms, is_own, error);

        has_more = kstr_is(xml_find(list, "IsTruncated"), "true");
        free(after_key);
        free(after_id);
        after_key = xml_text(list, "NextKeyMarker");
        after_id = xml_text(list, "NextUploadIdMarker");
        store_answer_free(&answer);
    }
    free(after_id);
    free(after_key);
    free(query);
    return err;
}
