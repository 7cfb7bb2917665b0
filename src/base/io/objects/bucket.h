/* What the stores that speak HTTP share: S3, Azure and Google. A *bucket* is also a container of Azure.
 * Private to this folder.
 *
 * A connector's messages have an answer's status and nothing of its body, which its user may not be meant to
 * see. Others have the error's code too. No message has a URL's query. */
#ifndef OTTLA_BASE_IO_OBJECTS_BUCKET_H
#define OTTLA_BASE_IO_OBJECTS_BUCKET_H

#include "base/container_of.h"
#include "base/io/objects/answer.h"
#include "base/io/objects/backend.h"

enum { BUCKET_LIST_MAX = 16 << 20 }; /* bytes of an answer */

struct bucket {
    struct object_store store;
    const struct bucket_ops *ops;
    char *prefix; /* what all keys begin with: "" or "a/b/" */
    struct http_client *http;

    bool is_connector;       /* the store then has one thread, and borrows its client */
    int timeout_ms;          /* a connector's, per request; one with a large body gets more time */
    _Atomic int64_t skew_ms; /* as in answer.h */
};

static inline struct bucket *bucket_of(struct object_store *store) {
    return container_of(store, struct bucket, store);
}

struct bucket_request {
    const char *method;
    const char *name;  /* the object's name, without the store's prefix; NULL: the bucket */
    const char *query; /* from bucket_add_parameter, in the order of the names; or NULL */
    const char *content_type, *range;
    bool is_conditional; /* only if the name is free */
    bool begins_object;  /* so it carries the object's properties */

    /* The body: len bytes of the object from `at` on. NULL: none. */
    const struct object *body;
    size_t at, len;
    const char *md5; /* for Content-MD5, or NULL */

    const char *result; /* the XML element that a 200 must have, or NULL */
    size_t answer_max;  /* bytes; 0: enough for an error */
    void *into;         /* as in struct http_request */
    size_t into_max;
    int work_ms;     /* how long the server may be silent beyond the usual time */
    bool is_parting; /* one short attempt, even after the store was cancelled */

    const char *object_type; /* only for Azure: the content type of the object that a list of blocks makes */
    const char *content_range; /* only for Google: the place of a chunk */
    bool is_about_bucket;      /* only for Google: about its properties, and not its objects */

    /* Only for S3. */
    const char *tags;       /* as in struct object */
    const char *body_hash;  /* for x-amz-content-sha256; NULL: it is computed, of a body in memory */
    const char *crc;        /* for x-amz-checksum-crc32c, or NULL */
    bool announces_crc;     /* for the parts of an upload */
    bool is_probe;          /* its User-Agent says so, for whoever reads the server's log */
    bool conflict_is_final; /* it is not repeated after ConditionalRequestConflict */
};

/* What differs between the clouds. */
struct bucket_ops {
    /* For messages: the URL of an object, or with NULL that of the bucket. The caller frees it. */
    char *(*url_of)(struct bucket *bucket, const char *name);
    /* Signs the request, sends it and judges the answer, with which it replaces *answer. 0, OE_AGAIN or
     * OE_INVALID. */
    int (*attempt)(struct bucket *bucket, const struct bucket_request *request, struct store_answer *answer,
                   struct strbuf *error);
    /* After a 404, which *error describes. OE_NOTFOUND only if the bucket is there, and lacks the object. */
    int (*judge_missing)(struct bucket *bucket, const char *name, const struct store_answer *answer,
                         struct strbuf *error);
};

/* ---- bucket.c ---- */

/* Repeats attempts by the rules of store.c. 0: the server has done it. OE_INVALID: the answer, if there is
 * one, says more. OE_CLOSED: as in store.h. The caller frees *answer in any case. */
int bucket_ask(struct bucket *bucket, const struct bucket_request *request, struct store_answer *answer,
               struct strbuf *error);
/* For an attempt. *http has the URL, the method and the headers; this adds the body and the limits. 0 for a
 * complete answer of any status, or OE_AGAIN or OE_INVALID. */
int bucket_send(struct bucket *bucket, const struct bucket_request *request, struct http_request *http,
                struct store_answer *answer, struct strbuf *error);

/* Overwrites *error with the object's URL, a blank and `what`. Returns err. */
int bucket_fail(struct bucket *bucket, const char *name, int err, const char *what, struct strbuf *error);
/* Overwrites *error with "URL answers 403 AccessDenied". */
void bucket_describe_refusal(struct bucket *bucket, const char *name, const struct store_answer *answer,
                             struct strbuf *error);
/* Appends a parameter to a query or a form, unless the value is NULL. */
void bucket_add_parameter(struct strbuf *query, const char *name, const char *value);

/* ---- bucket_read.c ---- */

/* bucket_ask, with OE_NOTFOUND. */
int bucket_ask_object(struct bucket *bucket, const struct bucket_request *request,
                      struct store_answer *answer, struct strbuf *error);

/* For struct object_store_ops. */
int bucket_check_free(struct object_store *store, const char *name, struct strbuf *error);
int bucket_get(struct object_store *store, const char *name, const struct object_range *range,
               struct strbuf *error);
int bucket_get_all(struct object_store *store, const char *name, struct strbuf *content,
                   struct strbuf *error);
int bucket_size(struct object_store *store, const char *name, int64_t *size, struct strbuf *error);

/* Adds the entry under its key, which has the store's prefix. false: the key is NULL, or was not asked
 * for. */
bool bucket_add_entry(const struct bucket *bucket, struct object_page *page, const char *key,
                      struct object_entry entry);
/* Checks that the next token, if there is one, advances. is_valid false: an entry could not be read. That
 * fails the list, because the entry's object would otherwise seem to be absent. 0 or OE_INVALID. */
int bucket_check_page(struct bucket *bucket, const char *token, const char *next, bool is_valid,
                      struct strbuf *error);

#endif
