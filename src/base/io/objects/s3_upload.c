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
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/objects/s3_request.h"
#include "base/io/objects/signature.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"

#define UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"

enum {
    LARGE_BYTES = 1 << 20,
    ONE_PUT_MAX = 64 << 20,
    PART_BYTES = 16 << 20, /* at least */
    PARTS_MAX = 10000,
    PARTS_IN_FLIGHT = 4,
    JOINED_BYTES_PER_MS = 50 << 10, /* some servers copy the parts at the end, in silence */
    HASHED_BYTES = 256 << 10,       /* at a time */
    CHECKSUM_TEXT = 25,             /* an MD5 in base64, and a NUL */
    LIST_MAX = 16 << 20,            /* bytes of an answer */
    ERROR_MAX = 4096,
};

/* ---- one body ---- */

/* What one try at an object uses, of the features that not every server has. */
struct features {
    bool condition;
    enum s3_checksum checksum;
};

struct checksums {
    char hash[SIGNATURE_HASH_TEXT];
    char crc[CHECKSUM_TEXT], md5[CHECKSUM_TEXT]; /* "": none */
};

static void print_base64(const uint8_t *bytes, size_t len, char text[CHECKSUM_TEXT]) {
    struct strbuf encoded;
    strbuf_init(&encoded, SIZE_MAX);
    base64_add(&encoded, bytes, len);
    snprintf(text, CHECKSUM_TEXT, "%s", strbuf_str(&encoded));
    strbuf_free(&encoded);
}

/* NULL: OpenSSL does not offer it, as with MD5 in FIPS mode. */
static EVP_MD_CTX *begin_digest(const EVP_MD *kind) {
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    if (!digest) abort();
    if (EVP_DigestInit_ex(digest, kind, NULL)) return digest;

    ERR_clear_error();
    EVP_MD_CTX_free(digest);
    return NULL;
}

/* Frees the digest. Returns the length of its result. */
static size_t end_digest(EVP_MD_CTX *digest, uint8_t result[EVP_MAX_MD_SIZE]) {
    unsigned len;
    if (!EVP_DigestFinal_ex(digest, result, &len)) abort();
    EVP_MD_CTX_free(digest);
    return len;
}

static int compute_checksums(struct s3_store *s3, const struct s3_request *request, enum s3_checksum kind,
                             bool with_crc, struct checksums *sums, struct strbuf *error) {
    const struct object *object = request->body;
    bool has_hash = object->sha256 && request->len == object->len;
    bool crc_suffices = with_crc && kind == S3_CRC_CONFIRMED && request->len >= LARGE_BYTES;
    *sums = (struct checksums){UNSIGNED_PAYLOAD};
    if (has_hash) signature_hex(object->sha256, sums->hash);

    EVP_MD_CTX *hash = NULL, *md5 = kind == S3_MD5 ? begin_digest(EVP_md5()) : NULL;
    if (!has_hash && !crc_suffices && !(hash = begin_digest(EVP_sha256()))) abort();
    char *buffer = object->file ? xmalloc(HASHED_BYTES) : NULL;
    uint32_t crc = 0;
    int err = 0;

    for (size_t done = 0; !err && done < request->len; done += HASHED_BYTES) {
        size_t len = request->len - done < HASHED_BYTES ? request->len - done : HASHED_BYTES;
        const void *bytes;
        err = object_store_check_cancelled(&s3->store, error);
        if (!err) err = object_read(object, request->at + done, len, buffer, &bytes, error);
        if (!err && with_crc) crc = crc32c(crc, bytes, len);
        if (!err && hash && !EVP_DigestUpdate(hash, bytes, len)) abort();
        if (!err && md5 && !EVP_DigestUpdate(md5, bytes, len)) abort();
    }

    uint8_t result[EVP_MAX_MD_SIZE];
    if (hash) {
        end_digest(hash, result);
        signature_hex(result, sums->hash);
    }
    if (md5) print_base64(result, end_digest(md5, result), sums->md5);
    if (with_crc) {
        put_u32(result, crc);
        print_base64(result, sizeof crc, sums->crc);
    }
    free(buffer);
    return err;
}

/* The result of a try whose request has been refused. OE_UNSUPPORTED: a try with less may succeed. */
static int judge_refusal(struct s3_store *s3, const struct s3_request *request, struct features used,
                         const struct aws_answer *answer, struct strbuf *error) {
    int status = answer->http.status;
    if (status == 412 || aws_answer_has_code(answer, "PreconditionFailed"))
        return s3_fail(s3, request->name, OE_EXISTS, "exists", error);

    /* The upload has been cleaned away, or an attempt whose answer was lost has completed it. If the caller
     * then finds no object to compare, it begins again. */
    if (aws_answer_has_code(answer, "NoSuchUpload"))
        return s3_fail(s3, request->name, OE_EXISTS, "exists", error);
    if (aws_answer_has_code(answer, "ConditionalRequestConflict")) return OE_AGAIN;

    /* Servers do not agree on how to refuse a header, and a bucket's policy may demand a signed payload. */
    bool is_unsigned = request->body_hash && !strcmp(request->body_hash, UNSIGNED_PAYLOAD);
    bool may_be_checksum = status == 400 || status == 501 || (status == 403 && is_unsigned) ||
                           aws_answer_has_code(answer, "SignatureDoesNotMatch");
    if (used.checksum != S3_MD5 && may_be_checksum) return OE_UNSUPPORTED;

    bool is_unknown = status == 501 || aws_answer_has_code(answer, "NotImplemented");
    return request->is_conditional && is_unknown ? OE_UNSUPPORTED : OE_INVALID;
}

void s3_take_back(struct s3_store *s3, const char *name) {
    struct s3_request request = {"DELETE", name, .is_probe = true, .is_parting = true};
    struct aws_answer answer;
    struct strbuf unused;
    strbuf_init(&unused, AWS_ERROR_ANSWER_MAX);

    s3_ask(s3, &request, &answer, &unused);
    aws_answer_free(&answer);
    strbuf_free(&unused);
}

/* s3_ask for a request that writes. The caller frees *answer. */
static int ask_write(struct s3_store *s3, const struct s3_request *request, struct features used,
                     struct aws_answer *answer, struct strbuf *error) {
    int err = s3_ask(s3, request, answer, error);
    if (err) return err == OE_INVALID ? judge_refusal(s3, request, used, answer, error) : err;

    /* A server that does not know the header stores the object without a word. */
    char applied[AWS_HEADER_TEXT];
    const struct object_encryption *wanted = &s3->settings.encryption;
    if (!request->begins_object || !wanted->algorithm ||
        !strcmp(aws_header(answer, "x-amz-server-side-encryption", applied), wanted->algorithm))
        return 0;

    /* If it stayed, the next put would find the same bytes there, and succeed. */
    if (!strcmp(request->method, "PUT") && !request->is_probe) s3_take_back(s3, request->name);
    s3_fail(s3, request->name, 0, "cannot be encrypted", error);
    strbuf_addf(error,
                ": the server does not confirm %s=%s. Use a server that supports it, or remove the setting",
                wanted->algorithm_option, wanted->algorithm);
    return OE_INVALID;
}

/* The caller frees *answer. */
static int send_body(struct s3_store *s3, struct s3_request request, struct features used, bool with_crc,
                     struct checksums *sums, struct aws_answer *answer, struct strbuf *error) {
    *answer = (struct aws_answer){0};
    enum s3_checksum kind = used.checksum == S3_MD5 ? S3_MD5 : atomic_load(&s3->checksum);
    int err = compute_checksums(s3, &request, kind, with_crc, sums, error);
    if (err) return err;

    request.body_hash = sums->hash;
    request.crc = *sums->crc ? sums->crc : NULL;
    request.md5 = *sums->md5 ? sums->md5 : NULL;
    err = ask_write(s3, &request, used, answer, error);
    if (err || !with_crc || kind == S3_MD5 || request.len < LARGE_BYTES) return err;

    char repeated[AWS_HEADER_TEXT];
    bool is_checked = !strcmp(aws_header(answer, "x-amz-checksum-crc32c", repeated), sums->crc);
    atomic_compare_exchange_strong(&s3->checksum, &kind, is_checked ? S3_CRC_CONFIRMED : S3_CRC_UNCONFIRMED);
    return 0;
}

static const char *content_type_of(const struct object *object) {
    return object->content_type ?: "application/octet-stream";
}

static int put_whole(struct s3_store *s3, const struct object *object, struct features used, bool is_probe,
                     struct strbuf *error) {
    struct s3_request request = {"PUT",
                                 object->name,
                                 .content_type = content_type_of(object),
                                 .tags = object->tags,
                                 .is_conditional = used.condition,
                                 .begins_object = true,
                                 .is_probe = is_probe,
                                 .body = object,
                                 .len = object->len};
    struct checksums sums;
    struct aws_answer answer;
    int err = send_body(s3, request, used, used.checksum != S3_MD5, &sums, &answer, error);
    aws_answer_free(&answer);
    return err;
}

/* ---- in parts ---- */

struct part {
    char etag[AWS_HEADER_TEXT];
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
                                 .tags = object->tags,
                                 .announces_crc = upload->used.checksum != S3_MD5,
                                 .begins_object = true,
                                 .result = "UploadId"};
    struct aws_answer answer;
    int err = ask_write(upload->s3, &request, upload->used, &answer, error);

    char algorithm[AWS_HEADER_TEXT];
    upload->has_crcs =
        request.announces_crc && (*aws_header(&answer, "x-amz-checksum-algorithm", algorithm) ||
                                  upload->used.checksum == S3_CRC_CONFIRMED);
    if (answer.http.status == 200) upload->id = xml_text(xml_of(&answer.http.body), "UploadId");
    if (!err && !upload->id)
        err = s3_fail(upload->s3, object->name, OE_INVALID, "gives an upload no valid id", error);
    aws_answer_free(&answer);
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
    struct aws_answer answer;
    int err = send_body(upload->s3, request, upload->used, upload->has_crcs, &part->sums, &answer, error);

    if (!err && (!*aws_header(&answer, "etag", part->etag) || strpbrk(part->etag, "<>&")))
        err = s3_fail(upload->s3, object->name, OE_INVALID, "gives a part no valid ETag", error);
    aws_answer_free(&answer);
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
                                 .conflict_is_final = true, /* Amazon then wants a new upload */
                                 .work_ms = (int)(object->len / JOINED_BYTES_PER_MS)};
    struct aws_answer answer;
    int err = ask_write(upload->s3, &request, upload->used, &answer, error);

    aws_answer_free(&answer);
    strbuf_free(&xml);
    strbuf_free(&query);
    return err;
}

static int abort_upload(struct s3_store *s3, const char *name, const char *id, bool is_parting,
                        struct strbuf *error) {
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    s3_add_parameter(&query, "uploadId", id);

    struct aws_answer answer;
    int err =
        s3_ask(s3, &(struct s3_request){"DELETE", name, query.s, .is_parting = is_parting}, &answer, error);
    if (!strcmp(answer.code, "NoSuchUpload")) err = 0;
    aws_answer_free(&answer);
    strbuf_free(&query);
    return err;
}

static int put_in_parts(struct s3_store *s3, const struct object *object, struct features used,
                        struct strbuf *error) {
    struct upload upload = {s3, object, used, .part_bytes = PART_BYTES, .error = error};
    while (object->len > upload.part_bytes * PARTS_MAX) upload.part_bytes *= 2;
    upload.parts_n = (int)((object->len + upload.part_bytes - 1) / upload.part_bytes);

    int err = begin_upload(&upload, error);
    if (!upload.id) return err;

    upload.parts = xcalloc((size_t)upload.parts_n, sizeof *upload.parts);
    if (!err) err = send_all_parts(&upload) ?: complete_upload(&upload, error);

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
    if (!s3->is_connector && object->len > ONE_PUT_MAX) return put_in_parts(s3, object, used, error);
    return put_whole(s3, object, used, is_probe, error);
}

/* A feature is given up for later objects only if this one succeeds without it, since the refusal may have
 * had another cause. */
int s3_upload(struct s3_store *s3, const struct object *object, bool is_probe, struct strbuf *error) {
    const struct features first = {object->needs_condition ||
                                       atomic_load(&s3->conditions) != S3_CONDITIONS_REFUSED,
                                   atomic_load(&s3->checksum)};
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
    if (!err && used.condition != first.condition) atomic_store(&s3->conditions, S3_CONDITIONS_REFUSED);
    return err;
}

/* ---- the uploads of killed writers ---- */

/* An upload whose age the server does not report is left alone. */
static int abort_old_uploads(struct s3_store *s3, struct kstr list, int64_t before_ms, object_filter *is_own,
                             struct strbuf *error) {
    size_t prefix_len = strlen(s3->prefix);
    int err = 0;

    for (struct kstr upload; !err && xml_next(&list, "Upload", &upload);) {
        char *key = xml_text(upload, "Key"), *id = xml_text(upload, "UploadId");
        int64_t begun_ms;
        bool is_ours = key && id && !strncmp(key, s3->prefix, prefix_len) &&
                       object_name_is_valid(key + prefix_len) && (!is_own || is_own(key + prefix_len));

        if (is_ours && xml_time(upload, "Initiated", &begun_ms) &&
            begun_ms - atomic_load(&s3->skew_ms) < before_ms)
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
        struct aws_answer answer;
        err = s3_ask(s3, &request, &answer, error);
        struct kstr list = xml_of(&answer.http.body);
        if (!err) err = abort_old_uploads(s3, list, before_ms, is_own, error);

        has_more = kstr_is(xml_find(list, "IsTruncated"), "true");
        free(after_key);
        free(after_id);
        after_key = xml_text(list, "NextKeyMarker");
        after_id = xml_text(list, "NextUploadIdMarker");
        aws_answer_free(&answer);
    }
    free(after_id);
    free(after_key);
    free(query);
    return err;
}
