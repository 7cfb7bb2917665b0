/* The keys for S3, from where Amazon's tools take them. The first source that is set up counts, and if it
 * fails no later one is tried, since that would be another identity:
 *
 *   1. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
 *   2. the profile AWS_PROFILE, or "default", in ~/.aws/credentials and ~/.aws/config
 *   3. a web identity: AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN
 *   4. the container's endpoint: AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI
 *   5. the instance's metadata service (IMDSv2), unless AWS_EC2_METADATA_DISABLED is true
 *
 * Keys that expire are renewed five minutes early, by the call that needs them. Any thread; calls block. */
#ifndef OTTLA_BASE_IO_OBJECTS_CREDENTIALS_H
#define OTTLA_BASE_IO_OBJECTS_CREDENTIALS_H

#include <stdatomic.h>

#include "base/strbuf.h"

struct credentials;

/* Printable ASCII without blanks. Wipe it after use. */
struct access_keys {
    char id[256], secret[256];
    char token[8192];   /* "": none */
    int64_t expires_ms; /* since 1970; INT64_MAX: never */
};

/* The value of a variable of the environment; NULL also if it is empty. */
const char *aws_variable(const char *name);
/* The time of day by which AWS judges signatures: a test that moves the clock does not move this. */
int64_t aws_now_ms(void);

/* It asks nobody yet. It borrows the flag, which ends its requests. */
struct credentials *credentials_create(const atomic_bool *is_cancelled);
void credentials_free(struct credentials *credentials); /* NULL is allowed */

/* 0, or with a line in *error OE_AGAIN (the source is away) or OE_INVALID. region: for STS. */
int credentials_get(struct credentials *credentials, const char *region, struct access_keys *keys,
                    struct strbuf *error);
/* S3 has refused the keys: the next call asks their source again. */
void credentials_doubt(struct credentials *credentials);

/* Source 5 alone, at that address: "http://host". */
int credentials_ask_instance(struct credentials *credentials, const char *endpoint, struct access_keys *keys,
                             struct strbuf *error);

#endif
