/* From a URL to a store. A message does not repeat a URL that was refused, since it may hold a password. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/err.h"
#include "base/hex.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/cloud.h"
#include "base/io/objects/folder.h"
#include "base/io/objects/s3.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/mem.h"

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

/* A bucket and a prefix. As in the clouds' tools, the prefix is taken as it is written. */
struct place {
    char *bucket, *prefix;
};

static int open_s3(struct place place, const struct object_store_options *options, struct object_store **out,
                   struct strbuf *error) {
    if (s3_is_valid_name(place.bucket))
        return s3_store_create(place.bucket, place.prefix, options, out, error);
    return object_fail(error, OE_INVALID,
                       "s3://BUCKET/PREFIX needs the name of a bucket, of letters, digits and \"-._\"; "
                       "the endpoint and the keys are not part of it");
}

static int open_cloud(enum cloud cloud, struct place place, const struct object_store_options *options,
                      struct object_store **out, struct strbuf *error) {
    const char *form = cloud == CLOUD_AZURE ? "azure://CONTAINER/PREFIX" : "gs://BUCKET/PREFIX";
    /* A SAS token that was pasted with the URL would become a part of names, and of messages. */
    if (!cloud_is_valid_bucket(cloud, place.bucket) || strchr(place.prefix, '?'))
        return object_fail(error, OE_INVALID,
                           "%s needs the name of a %s, in lower case; the account, the endpoint and the "
                           "credentials are not part of it",
                           form, cloud == CLOUD_AZURE ? "container" : "bucket");
    if (options->endpoint && *options->endpoint)
        return object_fail(error, OE_INVALID, "an endpoint of S3 does not apply to %s: set %s", form,
                           cloud == CLOUD_AZURE ? "AZURE_STORAGE_SERVICE_ENDPOINT" : "STORAGE_EMULATOR_HOST");

    struct cloud_account account;
    int err = cloud_account_read(&account, cloud, error);
    if (!err) *out = cloud_store_create(&account, place.bucket, place.prefix, options);
    cloud_account_free(&account);
    return err;
}

static int open_bucket_url(const struct object_store_options *options, struct object_store **out,
                           struct strbuf *error) {
    const char *rest = strstr(options->url, "://") + 3;
    size_t bucket_len = strcspn(rest, "/"), len = strlen(rest);
    while (len > bucket_len && rest[len - 1] == '/') len--;
    struct place place = {xstrndup(rest, bucket_len),
                          len > bucket_len ? xstrndup(rest + bucket_len + 1, len - bucket_len - 1)
                                           : xstrdup("")};
    enum cloud cloud;
    int err;

    if (*place.prefix && !object_name_is_valid(place.prefix))
        err = object_fail(error, OE_INVALID,
                          "the prefix in the store's URL is too long, has control characters, or has a "
                          "part that is empty or begins with a dot");
    else if (cloud_after_scheme(options->url, &cloud))
        err = open_cloud(cloud, place, options, out, error);
    else
        err = open_s3(place, options, out, error);
    free(place.prefix);
    free(place.bucket);
    return err;
}

static bool is_s3_url(const char *url) { return !strncasecmp(url, "s3://", 5); }

bool object_store_url_is_bucket(const char *url) {
    enum cloud cloud;
    return is_s3_url(url) || cloud_after_scheme(url, &cloud);
}

int object_store_open(const struct object_store_options *options, struct object_store **out,
                      struct strbuf *error) {
    const char *url = options->url;
    strbuf_reset(error);

    const struct object_encryption *encryption = &options->encryption;
    bool is_bucket = object_store_url_is_bucket(url);
    if (!is_s3_url(url) && (encryption->algorithm || encryption->kms_key_id))
        return object_fail(error, OE_INVALID, "%s applies only to s3://BUCKET/PREFIX: %s",
                           encryption->algorithm ? encryption->algorithm_option : encryption->key_option,
                           is_bucket ? "Azure and Google encrypt as the account or the bucket is set up"
                                     : "a directory is not encrypted");
    if (is_bucket) return open_bucket_url(options, out, error);
    if (!strncasecmp(url, "file:", 5)) return open_file_url(url + 5, options->retry_ms, out, error);

    /* "s3:/bucket" is a slip, and should not become a folder on this machine. */
    bool is_slip =
        !strncasecmp(url, "s3:", 3) || !strncasecmp(url, "gs:/", 4) || !strncasecmp(url, "azure:/", 7);
    bool is_path = *url && !strstr(url, "://") && !is_slip;
    if (is_path && options->takes_path) return open_path(url, options->retry_ms, out, error);
    return object_fail(error, OE_INVALID, "the URL of an object store is " OBJECT_STORE_URLS "%s",
                       options->takes_path ? ", or the path of a folder" : "");
}
