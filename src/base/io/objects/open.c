/* From a URL to a store. A message does not repeat a URL that was refused, since it may hold a password. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/err.h"
#include "base/hex.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/folder.h"
#include "base/io/objects/s3.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/mem.h"

#define FORMS "file:///DIR or s3://BUCKET/PREFIX"

static int open_folder(const char *path, int retry_ms, struct object_store **out, struct strbuf *error) {
    if (!path[strspn(path, "/")])
        return object_fail(error, OE_INVALID, "the root of the file system cannot be a store: name a folder");

    *out = folder_store_create(simulated() ? sim_shared_fs() : fs_real(), path, retry_ms);
    return 0;
}

static int open_path(const char *path, int retry_ms, struct object_store **out, struct strbuf *error) {
    if (*path == '/') return open_folder(path, retry_ms, out, error);

    char *current = simulated() ? xstrdup("") : getcwd(NULL, 0);
    if (!current) return object_fail(error, OE_INVALID, "the current folder is gone: give an absolute path");

    char *absolute = xasprintf("%s/%s", strcmp(current, "/") ? current : "", path);
    int err = open_folder(absolute, retry_ms, out, error);
    free(absolute);
    free(current);
    return err;
}

/* rest: what follows "file:". A "%" that begins no escape stands for itself. */
static int open_file_url(const char *rest, int retry_ms, struct object_store **out, struct strbuf *error) {
    if (!strncmp(rest, "//", 2)) rest += strncasecmp(rest, "//localhost/", 12) ? 2 : 11;
    if (*rest != '/')
        return object_fail(error, OE_INVALID,
                           "the URL of a directory needs three slashes and an absolute path: file:///DIR");

    char *path = xstrdup(rest), *to = path;
    for (; *rest; rest++) {
        int byte = *rest == '%' ? hex_read(rest + 1, 2) : -1;
        *to++ = byte > 0 ? (char)byte : *rest;
        if (byte > 0) rest += 2;
    }
    *to = 0;

    int err = open_folder(path, retry_ms, out, error);
    free(path);
    return err;
}

/* rest: what follows "s3://". As in Amazon's tools, the prefix is taken as it is written. */
static int open_s3_url(const char *rest, const struct object_store_options *options,
                       struct object_store **out, struct strbuf *error) {
    size_t bucket_len = strcspn(rest, "/"), len = strlen(rest);
    while (len > bucket_len && rest[len - 1] == '/') len--;
    char *bucket = xstrndup(rest, bucket_len);
    char *prefix = len > bucket_len ? xstrndup(rest + bucket_len + 1, len - bucket_len - 1) : xstrdup("");
    int err;

    if (!s3_is_valid_name(bucket))
        err = object_fail(error, OE_INVALID,
                          "s3://BUCKET/PREFIX needs the name of a bucket, of letters, digits and \"-._\"; "
                          "the endpoint and the keys are not part of it");
    else if (*prefix && !object_name_is_valid(prefix))
        err = object_fail(error, OE_INVALID,
                          "the prefix in s3://BUCKET/PREFIX is too long, has control characters, or has a "
                          "part that is empty or begins with a dot");
    else
        err = s3_store_create(bucket, prefix, options, out, error);
    free(prefix);
    free(bucket);
    return err;
}

int object_store_open(const struct object_store_options *options, struct object_store **out,
                      struct strbuf *error) {
    const char *url = options->url;
    strbuf_reset(error);

    if (!strncasecmp(url, "s3://", 5)) return open_s3_url(url + 5, options, out, error);

    const struct object_encryption *encryption = &options->encryption;
    if (encryption->algorithm || encryption->kms_key_id)
        return object_fail(error, OE_INVALID,
                           "%s applies only to s3://BUCKET/PREFIX: a directory is not encrypted",
                           encryption->algorithm ? encryption->algorithm_option : encryption->key_option);
    if (!strncasecmp(url, "file:", 5)) return open_file_url(url + 5, options->retry_ms, out, error);

    /* "s3:/bucket" is a slip, and should not become a folder on this machine. */
    bool is_path = *url && !strstr(url, "://") && strncasecmp(url, "s3:", 3) != 0;
    if (is_path && options->takes_path) return open_path(url, options->retry_ms, out, error);
    return object_fail(error, OE_INVALID, "the URL of an object store is " FORMS "%s",
                       options->takes_path ? ", or the path of a folder" : "");
}
