/* Objects in a bucket of S3, or of a server with its API. */
#ifndef OTTLA_BASE_IO_OBJECTS_S3_H
#define OTTLA_BASE_IO_OBJECTS_S3_H

#include "base/io/http_client.h"
#include "base/io/objects/store.h"

/* For a connector. The store looks nowhere else for credentials. The texts outlive it. */
struct s3_settings {
    const char *endpoint; /* "http://host:9000"; NULL: Amazon's, for the region */
    const char *region, *bucket;
    const char *key_id, *secret_key;
    const char *session_token; /* or NULL */
    int timeout_ms;            /* of a request, which gets more for a large body */
};

/* Letters, digits and "-._" only, because these become parts of a URL. */
bool s3_is_valid_name(const char *bucket_or_region);
/* "http://" or "https://", a host, perhaps a port, and nothing else. */
bool s3_is_valid_endpoint(const char *endpoint);
/* Where the bucket's objects are, without a slash at the end. The caller frees it. */
char *s3_bucket_url(const struct s3_settings *settings);

/* The settings are valid. It borrows the client, and sends nothing yet. */
struct object_store *s3_store_open(const struct s3_settings *settings, struct http_client *http,
                                   struct object_retry *retry);
/* For object_store_open: the rest of the settings, and the credentials, come from the environment. The prefix
 * is "" or a valid name. */
int s3_store_create(const char *bucket, const char *prefix, const struct object_store_options *options,
                    struct object_store **out, struct strbuf *error);

#endif
