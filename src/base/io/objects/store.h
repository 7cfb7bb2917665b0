/* A place for objects: named bytes that appear whole or not at all, and are never replaced. It is a folder
 * (folder.h) or a bucket of S3 (s3.h). A store has one thread, and its calls block. */
#ifndef OTTLA_BASE_IO_OBJECTS_STORE_H
#define OTTLA_BASE_IO_OBJECTS_STORE_H

#include "base/strbuf.h"

enum {
    OBJECT_NAME_MAX = 1024,       /* bytes, as in S3 */
    OBJECT_SIZE_MAX = 1024 << 20, /* what one request carries */
};

struct object {
    const char *name;
    const char *content_type;
    const char *bytes;
    size_t len;
};

/* Embedded in the user of a store, which outlives it. */
struct object_retry {
    /* The store is away or full. Pauses for at least least_ms. true: try again; false: give up. */
    bool (*wait)(struct object_retry *retry, const char *cause, int least_ms);
};

struct object_store {
    const struct object_store_ops *ops;
    struct object_retry *retry;
};

/* One attempt. OE_AGAIN: another may succeed, at the earliest after *wait_ms. */
typedef int object_attempt(struct object_store *store, const struct object *object, int *wait_ms,
                           struct strbuf *error);

struct object_store_ops {
    object_attempt *check_free, *put;
    void (*close)(struct object_store *store);
};

/* Is it the same name in every store? Its parts between slashes are UTF-8 without control characters, are not
 * empty, and do not begin with a dot. */
bool object_name_is_valid(const char *name);

/* These two return 0, or else have one line in *error:
 *
 *   OE_EXISTS   See each. The object that is there is durable.
 *   OE_INVALID  The store refuses the request, or the name.
 *   OE_CLOSED   The retry has given up. After a put, the object may be there or not. */

/* OE_EXISTS: there is an object of this name. */
int object_store_check_free(struct object_store *store, const char *name, struct strbuf *error);
/* When it returns 0, these bytes are durable under the name. OE_EXISTS: the name has other bytes, which stay.
 * Not every store can promise that, so check that the name is free first. */
int object_store_put(struct object_store *store, const struct object *object, struct strbuf *error);
/* NULL is allowed. */
void object_store_close(struct object_store *store);

#endif
