/* What the stores of Azure and Google share. Private to this folder. */
#ifndef OTTLA_BASE_IO_OBJECTS_CLOUD_STORE_H
#define OTTLA_BASE_IO_OBJECTS_CLOUD_STORE_H

#include "base/io/objects/bucket.h"
#include "base/io/objects/cloud.h"
#include "base/io/objects/tokens.h"

struct arena;
struct jvalue;

#define CLOUD_STRANGE_ANSWER "sends an answer that is incomplete, or not that of an object store"

struct cloud_store {
    struct bucket bucket;
    const struct cloud_api *api;
    struct cloud_account account;
    char *name;            /* the bucket's */
    struct tokens *tokens; /* NULL: requests carry no bearer token */
};

static inline struct cloud_store *cloud_of(struct object_store *store) {
    return container_of(store, struct cloud_store, bucket.store);
}

/* What differs between the two. */
struct cloud_api {
    struct object_store_ops store_ops;
    struct bucket_ops bucket_ops;
    token_source *fetch_token;

    /* Makes the request and gives it to bucket_send. bearer: for the header Authorization, or NULL. */
    int (*send)(struct cloud_store *cloud, const struct bucket_request *request, const char *bearer,
                struct store_answer *answer, struct strbuf *error);
    /* Is this the status of success? A proxy's or a web server's 200 must not pass for a write. */
    bool (*is_success)(const struct bucket_request *request, const struct store_answer *answer);
    /* Sets the code of a refusal. Returns static advice, or NULL if the request should be repeated. */
    const char *(*read_refusal)(struct store_answer *answer);
};

extern const struct cloud_api azure_api, google_api;

/* For those tables. */
int cloud_attempt(struct bucket *bucket, const struct bucket_request *request, struct store_answer *answer,
                  struct strbuf *error);
int cloud_delete(struct object_store *store, const char *name, struct strbuf *error);
int cloud_clean(struct object_store *store, int64_t before_ms, object_filter *is_own, struct strbuf *error);
void cloud_close(struct object_store *store);

/* A text that no other upload has, of hexadecimal digits. */
enum { CLOUD_NONCE_TEXT = 33 };
void cloud_make_nonce(char nonce[CLOUD_NONCE_TEXT]);

/* ---- azure_request.c ---- */

char *azure_url_of(struct bucket *bucket, const char *name);
/* Azure turns a backslash into a slash, resolves "..", and drops a dot at the end of a part. Such a path
 * could reach an object outside of an allowed prefix, so it is refused with OE_INVALID. is_name: it is an
 * object's, and not the prefix of a list. */
int azure_check_path(struct bucket *bucket, const char *path, bool is_name, struct strbuf *error);
int azure_send(struct cloud_store *cloud, const struct bucket_request *request, const char *bearer,
               struct store_answer *answer, struct strbuf *error);
bool azure_is_success(const struct bucket_request *request, const struct store_answer *answer);
const char *azure_read_refusal(struct store_answer *answer);

/* ---- google.c and google_upload.c ---- */

/* NULL: the body is not JSON. It sets up the arena, which the caller frees. Numbers are read as strings. */
const struct jvalue *google_parse_answer(const struct store_answer *answer, struct arena *arena);
int google_put(struct object_store *store, const struct object *object, struct strbuf *error);

#endif
