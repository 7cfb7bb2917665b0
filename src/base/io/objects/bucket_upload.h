/* What the uploads to all clouds share: the checksums of a body, and the parts of a large object. */
#ifndef OTTLA_BASE_IO_OBJECTS_BUCKET_UPLOAD_H
#define OTTLA_BASE_IO_OBJECTS_BUCKET_UPLOAD_H

#include "base/io/objects/bucket.h"
#include "base/io/objects/signature.h"

enum {
    BUCKET_ONE_PUT_MAX = 64 << 20, /* bytes; a larger object is sent in parts */
    BUCKET_PART_BYTES = 16 << 20,  /* at least */
    CHECKSUM_TEXT = 25,            /* an MD5 in base64, and a NUL */
};

static inline const char *object_content_type(const struct object *object) {
    return object->content_type ?: "application/octet-stream";
}

enum { CHECKSUM_SHA256 = 1, CHECKSUM_CRC32C = 2, CHECKSUM_MD5 = 4 };

/* Each is "" unless it was wanted. The MD5 is also "" if OpenSSL does not offer it, as in FIPS mode. */
struct checksums {
    char hash[SIGNATURE_HASH_TEXT];              /* SHA-256, in hexadecimal */
    char crc[CHECKSUM_TEXT], md5[CHECKSUM_TEXT]; /* in base64 */
};

/* Reads the request's body once. wanted: any of the flags. 0, OE_INVALID or OE_CLOSED. */
int bucket_compute_checksums(struct bucket *bucket, const struct bucket_request *request, int wanted,
                             struct checksums *sums, struct strbuf *error);

/* Sends the part with that index, which is len bytes of the object from `at` on. Any thread. */
typedef int part_sender(void *arg, int index, size_t at, size_t len, struct strbuf *error);

int bucket_count_parts(size_t len);
/* Sends all parts of an object of len bytes, several at a time unless the store is a connector's. Returns the
 * first failure, after which no other part is begun. */
int bucket_send_parts(const struct bucket *bucket, size_t len, part_sender *send, void *arg,
                      struct strbuf *error);

#endif
