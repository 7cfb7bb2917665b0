/* One request to S3, signed and repeated. Private to s3.c and s3_upload.c. */
#ifndef OTTLA_BASE_IO_OBJECTS_S3_REQUEST_H
#define OTTLA_BASE_IO_OBJECTS_S3_REQUEST_H

#include "base/container_of.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/s3.h"
#include "base/io/thread.h"

enum { S3_REGION_TEXT = 256, S3_CODE_TEXT = 48, S3_HEADER_TEXT = 256 };

/* Does the server check x-amz-checksum-crc32c? */
enum s3_crc { S3_CRC_UNKNOWN, S3_CRC_CHECKED, S3_CRC_NONE };

struct s3_store {
    struct object_store store;
    struct s3_settings settings; /* but see `region` */
    char *prefix;                /* of all keys: "" or "a/b/" */
    struct http_client *http;
    /* NULL: the store is a connector's. That one borrows its client and the texts of its settings, which have
     * its keys, and stays in the region that it was given. */
    struct credentials *credentials;

    /* What it has learned about the server. */
    atomic_bool refuses_conditions;
    _Atomic enum s3_crc crc;
    struct mutex lock; /* of the region */
    char region[S3_REGION_TEXT];
};

static inline struct s3_store *s3_of(struct object_store *store) {
    return container_of(store, struct s3_store, store);
}

struct s3_request {
    const char *method;
    const char *name;  /* of an object, without the store's prefix; NULL: the bucket */
    const char *query; /* as in signature.h, or NULL */
    const char *content_type, *range;
    bool is_conditional; /* only if the name is free */

    /* The body: len bytes of the object from `at` on. NULL: none. */
    const struct object *body;
    size_t at, len;
    const char *body_hash; /* for x-amz-content-sha256; NULL: it is computed, of a body in memory */
    const char *crc;       /* for x-amz-checksum-crc32c, or NULL */
    bool announces_crc;    /* for the parts of an upload */

    const char *result; /* the element that a 200 must have, or NULL */
    size_t answer_max;  /* bytes; 0: enough for an error */
    void *into;         /* as in struct http_request */
    size_t into_max;
    int work_ms;     /* how long the server may be silent beyond the usual time */
    bool is_parting; /* one short attempt, even after the store was cancelled */
};

struct s3_answer {
    struct http_response http;
    struct strbuf header_lines;
    char code[S3_CODE_TEXT]; /* of an error, such as "NoSuchKey"; or "" */
};

/* 0: the server has answered 2xx. OE_INVALID: the answer, if there is one, says more. OE_CLOSED: as in
 * store.h. The caller frees *answer in any case. */
int s3_ask(struct s3_store *s3, const struct s3_request *request, struct s3_answer *answer,
           struct strbuf *error);
void s3_answer_free(struct s3_answer *answer);
/* Returns `value`, which is "" if there is no such header, or it is too long. */
const char *s3_header(const struct s3_answer *answer, const char *name, char value[S3_HEADER_TEXT]);
/* Overwrites *error with the object's URL, a blank and `what`. Returns err. */
int s3_fail(struct s3_store *s3, const char *name, int err, const char *what, struct strbuf *error);
/* Appends a parameter to a query, unless the value is NULL. */
void s3_add_parameter(struct strbuf *query, const char *name, const char *value);

/* s3_upload.c */
int s3_put(struct object_store *store, const struct object *object, struct strbuf *error);
int s3_clean(struct object_store *store, int64_t before_ms, struct strbuf *error);

#endif
