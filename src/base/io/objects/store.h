/* A place for objects: named bytes that appear whole or not at all. It is a folder (folder.h) or a bucket of
 * S3 (s3.h). A store has one thread, and its calls block. */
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

enum object_put_mode { OBJECT_REPLACE, OBJECT_ONLY_IF_ABSENT };

/* Embedded in the user of a store, which outlives it. */
struct object_retry {
    /* The store is away or full. Pauses for at least least_ms. true: try again; false: give up. */
    bool (*wait)(struct object_retry *retry, const char *cause, int least_ms);
};

struct object_store {
    const struct object_store_ops *ops;
    struct object_retry *retry;
};

struct object_store_ops {
    /* One attempt. OE_AGAIN: another may succeed, at the earliest after *wait_ms. */
    int (*put)(struct object_store *store, const struct object *object, enum object_put_mode mode,
               int *wait_ms, struct strbuf *error);
    void (*close)(struct object_store *store);
};

/* Is it the same name in every store? Its parts between slashes are UTF-8 without control characters, are not
 * empty, and do not begin with a dot. */
bool object_name_is_valid(const char *name);

/* When it returns 0, the object is durable. Otherwise *error has one line:
 *
 *   OE_EXISTS   With OBJECT_ONLY_IF_ABSENT. It may be this very object, if an answer was lost.
 *   OE_INVALID  The store refuses it, or its name.
 *   OE_CLOSED   The retry has given up. The object may be there or not. */
int object_store_put(struct object_store *store, const struct object *object, enum object_put_mode mode,
                     struct strbuf *error);
/* NULL is allowed. */
void object_store_close(struct object_store *store);

#endif
