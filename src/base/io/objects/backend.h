/* What a folder and a bucket implement for store.c, and what it does for them. Private to this folder. */
#ifndef OTTLA_BASE_IO_OBJECTS_BACKEND_H
#define OTTLA_BASE_IO_OBJECTS_BACKEND_H

#include <stdatomic.h>

#include "base/io/objects/lifecycle.h"
#include "base/io/objects/store.h"
#include "base/vec.h"

struct object_store {
    const struct object_store_ops *ops;
    struct object_retry *retry; /* NULL: retry_ms decides */
    int retry_ms;
    atomic_bool is_cancelled;
    atomic_bool keeps_versions;   /* a delete has only hidden its object */
    atomic_bool lacks_conditions; /* the server has shown that a put can replace an object */

    _Atomic int64_t clock_base_ms; /* the store's time minus clock_mono_ms; 0: not known */

    /* For object_store_stalled_ms. A backend whose requests time out leaves them at 0. */
    atomic_int puts_running;
    _Atomic int64_t advanced_ms; /* monotonic */
};

struct object_range {
    int64_t at;
    void *to;
    size_t len; /* not 0 */
};

struct object_page {
    const char *prefix;
    enum object_depth depth;
    const char *token;                /* from the page before, or NULL */
    VEC(struct object_entry) entries; /* it owns their names */
    char *next_token;                 /* owned; NULL: this is the last page */
};

/* Frees its entries and its next token. */
void object_page_empty(struct object_page *page);

/* The names are valid, and *error is empty. The results are those of store.h, or OE_AGAIN: the whole call may
 * succeed if it is repeated. */
struct object_store_ops {
    int (*prepare)(struct object_store *store, struct strbuf *error);
    int (*check_free)(struct object_store *store, const char *name, struct strbuf *error);
    /* OE_EXISTS: whatever the bytes are. */
    int (*put)(struct object_store *store, const struct object *object, struct strbuf *error);
    /* OE_EXISTS: a lock protects it. */
    int (*delete)(struct object_store *store, const char *name, struct strbuf *error);
    int (*clean)(struct object_store *store, int64_t before_ms, object_filter *is_own, struct strbuf *error);
    int (*get)(struct object_store *store, const char *name, const struct object_range *range,
               struct strbuf *error);
    int (*get_all)(struct object_store *store, const char *name, struct strbuf *content,
                   struct strbuf *error);
    int (*size)(struct object_store *store, const char *name, int64_t *size, struct strbuf *error);
    int (*list)(struct object_store *store, struct object_page *page, struct strbuf *error);
    void (*close)(struct object_store *store);
    enum lifecycle_harm (*ask_harm)(struct object_store *store); /* NULL: it cannot know */
};

/* Overwrites *error with the line, and returns err. */
int object_fail(struct strbuf *error, int err, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* A variable of the environment. NULL also if it is empty. */
const char *store_variable(const char *name);
/* 0, or OE_CLOSED. */
int object_store_check_cancelled(struct object_store *store, struct strbuf *error);

/* The retry state of one request; all zero at first. */
struct object_attempts {
    int failures;
    int64_t give_up_ms; /* monotonic */
    int least_wait_ms;  /* what the store has asked for, with the last failure */
};

/* After an attempt with the result *err. If that is OE_AGAIN, it pauses, empties *error and returns true, or
 * it gives up and makes *err OE_CLOSED. */
bool object_store_repeats(struct object_store *store, struct object_attempts *attempts, int *err,
                          struct strbuf *error);

/* Gives len bytes of the object's content from `at` on: where they are in memory, or else in the buffer. 0,
 * or OE_INVALID. */
int object_read(const struct object *object, size_t at, size_t len, void *buffer, const void **bytes,
                struct strbuf *error);

#endif
