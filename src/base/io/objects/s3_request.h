/* One request to S3, signed and repeated. Private to the files s3*.c. */
#ifndef OTTLA_BASE_IO_OBJECTS_S3_REQUEST_H
#define OTTLA_BASE_IO_OBJECTS_S3_REQUEST_H

#include "base/container_of.h"
#include "base/io/objects/aws_answer.h"
#include "base/io/objects/aws_settings.h"
#include "base/io/objects/backend.h"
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
    struct object_store store;
    struct s3_settings settings; /* but see `region` */
    char *prefix;                /* what all keys begin with: "" or "a/b/" */
    struct http_client *http;
    struct credentials *credentials; /* NULL: the settings' keys sign the requests */
    /* A connector's store borrows its client and the texts of its settings, and stays in the region that it
     * was given. Any other owns them, most of them in `aws`. */
    bool is_connector;
    struct aws_settings aws;

    /* What it has learned about the server. */
    _Atomic enum s3_checksum checksum;
    _Atomic enum s3_conditions conditions;
    atomic_bool has_passed_probe;
    _Atomic int64_t skew_ms; /* as in aws_answer.h */
    struct mutex lock;       /* guards the region */
    char region[S3_REGION_TEXT];
};

static inline struct s3_store *s3_of(struct object_store *store) {
    return container_of(store, struct s3_store, store);
}

struct s3_request {
    const char *method;
    const char *name;  /* the object's name, without the store's prefix; NULL: the bucket */
    const char *query; /* as in signature.h, or NULL */
    const char *content_type, *range;
    const char *tags;    /* as in struct object */
    bool is_conditional; /* only if the name is free */
    bool begins_object;  /* so it says how the object is to be encrypted */
    bool is_probe;       /* its User-Agent says so, for whoever reads the server's log */

    /* The body: len bytes of the object from `at` on. NULL: none. */
    const struct object *body;
    size_t at, len;
    const char *body_hash; /* for x-amz-content-sha256; NULL: it is computed, of a body in memory */
    const char *crc, *md5; /* for x-amz-checksum-crc32c and Content-MD5, or NULL */
    bool announces_crc;    /* for the parts of an upload */

    const char *result; /* the element that a 200 must have, or NULL */
    size_t answer_max;  /* bytes; 0: enough for an error */
    void *into;         /* as in struct http_request */
    size_t into_max;
    int work_ms;            /* how long the server may be silent beyond the usual time */
    bool conflict_is_final; /* it is not repeated after ConditionalRequestConflict */
    bool is_parting;        /* one short attempt, even after the store was cancelled */
};

/* 0: the server has answered 2xx. OE_INVALID: the answer, if there is one, says more. OE_CLOSED: as in
 * store.h. The caller frees *answer in any case. */
int s3_ask(struct s3_store *s3, const struct s3_request *request, struct aws_answer *answer,
           struct strbuf *error);
/* Overwrites *error with the object's URL, a blank and `what`. Returns err. */
int s3_fail(struct s3_store *s3, const char *name, int err, const char *what, struct strbuf *error);
/* Appends a parameter to a query, unless the value is NULL. */
void s3_add_parameter(struct strbuf *query, const char *name, const char *value);

/* ---- s3_advice.c ---- */

/* Does the error's code name Object Lock, or the server's own kind of retention? */
bool s3_is_locked(const struct aws_answer *answer);
/* Appends what the user can do about a final refusal. */
void s3_add_advice(const struct s3_store *s3, const struct s3_request *request,
                   const struct aws_answer *answer, struct strbuf *error);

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
