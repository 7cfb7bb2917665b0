/* What a folder and a bucket implement for store.c. Only this folder includes it. */
#ifndef OTTLA_BASE_IO_OBJECTS_BACKEND_H
#define OTTLA_BASE_IO_OBJECTS_BACKEND_H

#include "base/io/objects/store.h"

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

#endif
