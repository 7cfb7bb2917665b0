/* A place for objects: named bytes that appear whole or not at all, and are replaced only on request. It is
 * a folder (folder.h), a bucket of S3 (s3.h), or one of Azure or Google (cloud.h). Calls block, so they are
 * not for loops. Any number of threads may use a store at once, unless it has an object_retry.
 *
 * A call returns 0, or one of these with one line in *error, which it overwrites:
 *
 *   OE_NOTFOUND  The store is there, and has no such object. A missing bucket, a folder that is missing or
 *                not mounted, and a lack of rights are never reported in this way.
 *   OE_EXISTS    See each call. The object that is there is durable.
 *   OE_SHORT     The object ends before the range does.
 *   OE_INVALID   The store refuses the request, or the name. It is not worth repeating at once.
 *   OE_CLOSED    The store has stayed away or full for too long, or the call was cancelled.
 *
 * After a put or a delete has failed, the object may be there or not. */
#ifndef OTTLA_BASE_IO_OBJECTS_STORE_H
#define OTTLA_BASE_IO_OBJECTS_STORE_H

#include "base/strbuf.h"

struct file;
struct object_store;

enum {
    OBJECT_NAME_MAX = 1024,       /* bytes, as in S3 */
    OBJECT_ALIGNMENT = 4096,      /* bytes */
    OBJECT_SIZE_MAX = 1024 << 20, /* for those who build an object in memory; a store has no such limit */
};

/* Is it the same name in every store? Its parts between slashes are UTF-8 without control characters, are not
 * empty, and do not begin with a dot. */
bool object_name_is_valid(const char *name);

/* ---- opening ---- */

#define OBJECT_STORE_URLS "file:///DIR, s3://BUCKET/PREFIX, azure://CONTAINER/PREFIX or gs://BUCKET/PREFIX"

/* Has it the scheme of a cloud? Any other store is a folder. */
bool object_store_url_is_bucket(const char *url);

/* Server-side encryption of the objects that are written to S3. Reading needs none of this. */
struct object_encryption {
    const char
        *algorithm; /* AES256, aws:kms or aws:kms:dsse. NULL: aws:kms with a key, else the bucket's default */
    const char *kms_key_id;                    /* or NULL */
    const char *algorithm_option, *key_option; /* static: the user's names for these two, for messages */
};

struct object_store_options {
    const char *url;      /* one of OBJECT_STORE_URLS; names are relative to it */
    bool takes_path;      /* for commands: a text without "://" is the path of a folder */
    const char *endpoint; /* the S3 endpoint. NULL or "": as in aws_settings.h */
    struct object_encryption encryption;
    bool trusts_home; /* for commands: a profile in ~/.aws may run a program (credential_process.h) */
    /* A request that fails for a passing reason is repeated, with growing pauses, until so much time has gone
     * by since its first failure. 0: it is not repeated. */
    int retry_ms;
};

/* Checks the options and copies them. It reads only AWS's profiles, sends nothing and starts no thread, so a
 * store is cheap. 0, or OE_INVALID. In a simulation, a folder is on the disk that all hosts share. */
int object_store_open(const struct object_store_options *options, struct object_store **out,
                      struct strbuf *error);
/* Before the first write to a store that may be new: makes its folder, or checks that its bucket is there.
 * No other call makes the folder, or writes to an empty one, since that is what an unmounted disk looks like.
 * So do not call this if the store is known to have objects. */
int object_store_prepare(struct object_store *store, struct strbuf *error);
/* From any thread: calls end with OE_CLOSED within about 250 ms, and so do all later ones. Only a file system
 * that hangs can hold one up. */
void object_store_cancel(struct object_store *store);
/* After all calls have returned. NULL is allowed. */
void object_store_close(struct object_store *store);

/* For a store that is opened by folder.h, s3.h or cloud.h: its user decides about each repetition. Embedded
 * in that user, which outlives the store. */
struct object_retry {
    /* The store is unreachable or full. Pauses for at least least_ms. true: try again; false: give up. */
    bool (*wait)(struct object_retry *retry, const char *cause, int least_ms);
};

/* ---- writing ---- */

struct object {
    const char *name;
    const char *content_type; /* NULL: application/octet-stream */
    const char *bytes;
    size_t len;

    /* In the place of `bytes`: len bytes of this file from file_at on, which must not change meanwhile. They
     * take a few MiB of memory at most, however many they are. */
    struct file *file;
    int64_t file_at;

    const uint8_t *sha256; /* the content's hash, if the caller has it anyway: it saves S3 a pass. Or NULL. */
    /* A folder writes it past the page cache, which saves most of the kernel's work. `bytes` must be a
     * multiple of OBJECT_ALIGNMENT. */
    bool is_direct;
    const char *tags;     /* for S3, encoded like a URL's query; or NULL */
    bool needs_condition; /* if S3 refuses If-None-Match, the put fails instead of going without it */
    bool replaces;        /* only for a small object in a connector's bucket: the put has no condition */
};

/* OE_EXISTS: there is an object of this name. */
int object_store_check_free(struct object_store *store, const char *name, struct strbuf *error);
/* Puts it only if it is absent. When it returns 0, these bytes are durable under the name. OE_EXISTS: the
 * name has other bytes, which stay. On a server without conditional writes (s3_probe.c), two puts of one name
 * that overlap in time may both succeed, and a store with an object_retry must check first that the name is
 * free. OE_INVALID also if the object's file cannot be read. With `replaces`, OE_EXISTS means that a lock
 * protects the other bytes. */
int object_store_put(struct object_store *store, const struct object *object, struct strbuf *error);
/* 0 also if there is no such object. */
int object_store_delete(struct object_store *store, const char *name, struct strbuf *error);
/* The same for a caller that can try again later. OE_EXISTS: a retention policy, an immutability policy or a
 * hold protects the object, as any bucket may do for a while. */
int object_store_delete_unless_locked(struct object_store *store, const char *name, struct strbuf *error);
/* NULL, or a static sentence for the user: the deletes so far have freed no space, and what to do about
 * it. */
const char *object_store_delete_warning(struct object_store *store);
/* The same, once a put has shown that the server has no conditional writes. */
const char *object_store_put_warning(struct object_store *store);
/* The same if a lifecycle rule deletes or archives the store's objects. It asks the bucket once, for some
 * seconds at most. NULL also if the rules cannot be read. */
const char *object_store_lifecycle_warning(struct object_store *store);
/* For how long puts have been under way without any of them advancing; 0 if there are none. A write to a
 * folder can hang forever without an error. Any thread; does not block. */
int64_t object_store_stalled_ms(const struct object_store *store);
typedef bool object_filter(const char *name);
/* Removes what killed writers have left, which no list shows but which takes space: unfinished uploads from
 * before that time, in ms since 1970 by the store's clock. It may break a put that began before then and
 * still runs. Other programs upload into buckets too, so there it takes only names that is_own accepts; NULL
 * accepts all. */
int object_store_clean(struct object_store *store, int64_t before_ms, object_filter *is_own,
                       struct strbuf *error);

/* ---- reading ---- */

/* The time by the store's own clock, as its last answer has shown it, in ms since 1970. It may be a second
 * early. false: the store is a folder, or has not answered with its time. Any thread; does not block. */
bool object_store_now(const struct object_store *store, int64_t *now_ms);

/* Reads exactly len bytes from the position `at` on. After an error the contents of `to` are undefined. */
int object_store_get(struct object_store *store, const char *name, int64_t at, void *to, size_t len,
                     struct strbuf *error);
/* Reads a whole object with one request, and overwrites *content. OE_LIMIT: it exceeds content->limit. */
int object_store_get_all(struct object_store *store, const char *name, struct strbuf *content,
                         struct strbuf *error);
int object_store_size(struct object_store *store, const char *name, int64_t *size, struct strbuf *error);

struct object_entry {
    const char *name;          /* whole, not only what follows the prefix */
    int64_t size, modified_ms; /* by the store's clock, since 1970; both are 0 for a folder */
    bool is_folder;            /* its name ends with a slash. It may turn out to be empty. */
};

enum object_depth {
    OBJECT_LIST_ALL,
    OBJECT_LIST_LEVEL, /* names with a slash after the prefix are shown only up to it, as one folder */
};

/* The entry is valid during the call. It may use the store, and delete the object. A result other than 0 ends
 * the list, and is returned as it is. */
typedef int object_visitor(void *arg, const struct object_entry *entry);

/* Visits the objects whose names begin with the prefix, which may be "", in the order of strcmp. It reads
 * them page by page, so some may have been visited before an error. Names that are not valid are left out. */
int object_store_list(struct object_store *store, const char *prefix, enum object_depth depth,
                      object_visitor *visit, void *arg, struct strbuf *error);

#endif
