#include "base/io/objects/bucket_upload.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum {
    PARTS_MAX = 10000,
    PARTS_IN_FLIGHT = 4,
    HASHED_BYTES = 256 << 10, /* at a time */
    ERROR_MAX = 4096,
};

/* ---- checksums ---- */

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

int bucket_compute_checksums(struct bucket *bucket, const struct bucket_request *request, int wanted,
                             struct checksums *sums, struct strbuf *error) {
    const struct object *object = request->body;
    *sums = (struct checksums){0};

    EVP_MD_CTX *hash = NULL, *md5 = wanted & CHECKSUM_MD5 ? begin_digest(EVP_md5()) : NULL;
    if (wanted & CHECKSUM_SHA256 && !(hash = begin_digest(EVP_sha256()))) abort();
    char *buffer = object->file ? xmalloc(HASHED_BYTES) : NULL;
    uint32_t crc = 0;
    int err = 0;

    for (size_t done = 0; !err && done < request->len; done += HASHED_BYTES) {
        size_t len = request->len - done < HASHED_BYTES ? request->len - done : HASHED_BYTES;
        const void *bytes;
        err = object_store_check_cancelled(&bucket->store, error);
        if (!err) err = object_read(object, request->at + done, len, buffer, &bytes, error);
        if (!err && wanted & CHECKSUM_CRC32C) crc = crc32c(crc, bytes, len);
        if (!err && hash && !EVP_DigestUpdate(hash, bytes, len)) abort();
        if (!err && md5 && !EVP_DigestUpdate(md5, bytes, len)) abort();
    }

    uint8_t result[EVP_MAX_MD_SIZE];
    if (hash) {
        end_digest(hash, result);
        signature_hex(result, sums->hash);
    }
    if (md5) print_base64(result, end_digest(md5, result), sums->md5);
    if (wanted & CHECKSUM_CRC32C) {
        put_u32(result, crc);
        print_base64(result, sizeof crc, sums->crc);
    }
    free(buffer);
    return err;
}

/* ---- parts ---- */

struct parts {
    size_t len;
    part_sender *send;
    void *arg;

    atomic_int next;
    atomic_int err;       /* the first failure */
    struct strbuf *error; /* for the thread that has set `err` */
};

static size_t part_bytes_of(size_t len) {
    size_t bytes = BUCKET_PART_BYTES;
    while (len > bytes * PARTS_MAX) bytes *= 2;
    return bytes;
}

int bucket_count_parts(size_t len) { return (int)((len + part_bytes_of(len) - 1) / part_bytes_of(len)); }

/* Runs on several threads. */
static void *send_parts(void *arg) {
    struct parts *parts = arg;
    size_t part_bytes = part_bytes_of(parts->len);
    struct strbuf why;
    strbuf_init(&why, ERROR_MAX);

    while (!atomic_load(&parts->err)) {
        int index = atomic_fetch_add(&parts->next, 1), none = 0;
        size_t at = (size_t)index * part_bytes;
        if (at >= parts->len) break;

        size_t left = parts->len - at;
        int err = parts->send(parts->arg, index, at, left < part_bytes ? left : part_bytes, &why);
        if (err && atomic_compare_exchange_strong(&parts->err, &none, err))
            object_fail(parts->error, err, "%s", strbuf_str(&why));
    }
    strbuf_free(&why);
    return NULL;
}

int bucket_send_parts(const struct bucket *bucket, size_t len, part_sender *send, void *arg,
                      struct strbuf *error) {
    struct parts parts = {len, send, arg, .error = error};
    struct thread threads[PARTS_IN_FLIGHT - 1];
    int started = 0;
    while (!bucket->is_connector && started < PARTS_IN_FLIGHT - 1 &&
           !thread_start(&threads[started], "store-upload", 0, send_parts, &parts))
        started++;

    send_parts(&parts);
    while (started) thread_join(&threads[--started]);
    return atomic_load(&parts.err);
}
