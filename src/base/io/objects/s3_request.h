/* One request to S3, signed and repeated. Private to the files s3*.c. */
#ifndef OTTLA_BASE_IO_OBJECTS_S3_REQUEST_H
#define OTTLA_BASE_IO_OBJECTS_S3_REQUEST_H

#include "base/io/objects/aws_answer.h"
#include "base/io/objects/aws_settings.h"
#include "base/io/objects/bucket.h"
#include "base/io/thread.h"

enum { S3_REGION_TEXT = 256 };

/* The checksum that a body carries: see s3_upload.c. */
enum s3_checksum { S3_CRC_UNCONFIRMED, S3_CRC_CONFIRMED, S3_MD5 };
/* What the server does with If-None-Match: see s3_probe.c. */
enum s3_conditions {
    S3_CONDITIONS_UNKNOWN,
    S3_CONDITIONS_OBEYED,
    S3_CONDITIONS_IGNORED,
    S3_CONDITIONS_REFUSED
};

struct s3_store {
    struct bucket bucket;
    struct s3_settings settings;     /* but see `region` */
    struct credentials *credentials; /* NULL: the settings' keys sign the requests */
    /* A connector's store borrows the texts of its settings, and stays in the region that it
     * was given. Any other owns them, most of them in `aws`. */
    struct aws_settings aws;

    /* What it has learned about the server. */
    _Atomic enum s3_checksum checksum;
    _Atomic enum s3_conditions conditions;
    atomic_bool has_passed_probe;
    struct mutex lock; /* guards the region */
    char region[S3_REGION_TEXT];
};

static inline struct s3_store *s3_of(struct object_store *store) {
    return container_of(store, struct s3_store, bucket.store);
}

/* ---- s3_request.c: for struct bucket_ops ---- */

char *s3_url_of(struct bucket *bucket, const char *name);
int s3_attempt(struct bucket *bucket, const struct bucket_request *request, struct store_answer *answer,
               struct strbuf *error);

/* ---- s3_advice.c ---- */

/* Appends what the user can do about a final refusal. */
void s3_add_advice(const struct s3_store *s3, const struct bucket_request *request,
                   const struct store_answer *answer, struct strbuf *error);

/* ---- s3_upload.c ---- */

/* OE_EXISTS: the server has refused to replace an object. OE_AGAIN: the upload must begin again. */
int s3_upload(struct s3_store *s3, const struct object *object, bool is_probe, struct strbuf *error);
/* Deletes the object of a put that is about to fail. One try, since the user may lack the right. */
void s3_take_back(struct s3_store *s3, const char *name);
int s3_clean(struct object_store *store, int64_t before_ms, object_filter *is_own, struct strbuf *error);

/* ---- s3_probe.c ---- */

/* An upload, with the checks that the server needs. */
int s3_put(struct object_store *store, const struct object *object, struct strbuf *error);

#endif
