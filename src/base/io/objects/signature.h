/* AWS Signature Version 4, for requests to S3 and STS. Pure. */
#ifndef OTTLA_BASE_IO_OBJECTS_SIGNATURE_H
#define OTTLA_BASE_IO_OBJECTS_SIGNATURE_H

#include "base/io/net/http_client.h"

enum { SIGNATURE_HASH_TEXT = 65, SIGNATURE_TIME_TEXT = 17 }; /* with their NULs */

struct signed_request {
    const char *method;
    const char *path;  /* encoded, as it is sent */
    const char *query; /* likewise, without "?": sorted, and each name with "=". Or "". */
    /* Those to be signed: in lower case, sorted, and without blanks around their values. Only those with a
     * value count, and a NULL name ends them. */
    struct http_header *headers;
    const char *body_hash; /* as in x-amz-content-sha256 */
    const char *time;      /* as in x-amz-date */
    const char *region;
    const char *service; /* "s3" or "sts" */
};

void signature_hex(const uint8_t digest[32], char text[SIGNATURE_HASH_TEXT]);
/* SHA-256 in hexadecimal. */
void signature_hash(const void *bytes, size_t n, char text[SIGNATURE_HASH_TEXT]);
/* "20260131T120000Z" */
void signature_time(int64_t wall_ms, char text[SIGNATURE_TIME_TEXT]);
/* Appends the header Authorization to the request's, which have room for it. Returns its value, which the
 * caller frees after the request has been sent. */
char *signature_add(const struct signed_request *request, const char *key_id, const char *secret_key);

#endif
