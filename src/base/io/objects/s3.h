/* Objects in a bucket of S3, or of a server with its API. */
#ifndef OTTLA_BASE_IO_OBJECTS_S3_H
#define OTTLA_BASE_IO_OBJECTS_S3_H

#include "base/io/net/http_client.h"
#include "base/io/objects/store.h"

struct credentials;

/* Where a URL has the bucket's name. */
enum s3_style {
    S3_STYLE_AUTO, /* in the host at Amazon, and in the path at any other endpoint */
    S3_STYLE_PATH,
    S3_STYLE_VIRTUAL, /* in the host, where that is possible */
};

struct s3_addressing {
    enum s3_style style;
    bool is_fips, is_dual_stack; /* which of Amazon's endpoints */
};

/* A role to assume with STS. All texts but the ARN may be NULL. */
struct s3_role {
    const char *arn, *session_name, *external_id;
    const char *duration_seconds; /* in decimal */
};

/* For a connector. The store looks nowhere else for credentials. The texts outlive it. */
struct s3_settings {
    const char *endpoint; /* "http://host:9000"; NULL: Amazon's, for the region */
    const char *region, *bucket;
    struct s3_addressing addressing;
    struct object_encryption encryption;
    int timeout_ms; /* per request; one with a large body gets more time */

    const char *key_id, *secret_key;
    const char *session_token; /* or NULL */
    struct s3_role role;       /* if it has an ARN, the keys serve only to assume it */
    const char *sts_endpoint;  /* NULL: Amazon's, for the region */
    /* In the place of keys and role, or NULL. The store takes them over. */
    struct credentials *credentials;

    const char *canned_acl; /* the ACL that new objects get, or NULL */
};

/* Letters, digits and "-._" only, because these become parts of a URL. */
bool s3_is_valid_name(const char *bucket_or_region);
/* "http://" or "https://", a host, perhaps a port, and nothing else. */
bool s3_is_valid_endpoint(const char *endpoint);
/* 0, or OE_INVALID with a line that names the option. */
int s3_check_encryption(const struct object_encryption *encryption, struct strbuf *error);
/* Where the bucket's objects are, without a slash at the end. The caller frees it. */
char *s3_bucket_url(const struct s3_settings *settings);
/* Where roles are assumed: the endpoint, or if that is NULL Amazon's. The caller frees it. */
char *s3_sts_url(const char *endpoint, const char *region, struct s3_addressing addressing);

/* The settings are valid. It borrows the clients, and sends nothing yet. sts_http: NULL without a role. */
struct object_store *s3_store_open(const struct s3_settings *settings, struct http_client *http,
                                   struct http_client *sts_http, struct object_retry *retry);
/* For object_store_open: the rest of the settings, and the credentials, come from the environment and the
 * profile. The prefix is "" or a valid name. */
int s3_store_create(const char *bucket, const char *prefix, const struct object_store_options *options,
                    struct object_store **out, struct strbuf *error);

#endif
