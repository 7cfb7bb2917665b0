/* The URLs of a bucket and of STS (s3.h). Pure. */
#include <stdlib.h>
#include <string.h>

#include "base/io/net/connect.h"
#include "base/io/objects/s3.h"
#include "base/mem.h"

#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NAME_CHARACTERS LABEL_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._"

enum { BUCKET_NAME_MAX = 255, LABEL_MAX = 63 };

bool s3_is_valid_name(const char *bucket_or_region) {
    size_t len = strlen(bucket_or_region);
    return len && len <= BUCKET_NAME_MAX && *bucket_or_region != '.' &&
           strspn(bucket_or_region, NAME_CHARACTERS) == len;
}

bool s3_is_valid_endpoint(const char *endpoint) {
    int port;
    char *host = url_host(endpoint, &port);
    if (!host) return false;
    free(host);

    const char *authority = strstr(endpoint, "://") + 3;
    const char *rest = authority + strspn(authority, NAME_CHARACTERS ":[]");
    return !*rest || !strcmp(rest, "/");
}

/* A group of regions with its own domains. */
struct aws_partition {
    const char *region_prefix, *domain, *dual_stack_domain;
};

static const struct aws_partition *partition_of(const char *region) {
    static const struct aws_partition partitions[] = {
        {"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
        {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
        {"", "amazonaws.com", "api.aws"},
    };
    const struct aws_partition *partition = partitions;
    while (strncmp(region, partition->region_prefix, strlen(partition->region_prefix)) != 0) partition++;
    return partition;
}

static bool has_numeric_host(const char *endpoint) {
    int port;
    char *host = url_host(endpoint, &port);
    bool is_numeric = !host || connect_is_numeric(host);
    free(host);
    return is_numeric;
}

static bool has_bucket_in_host(const struct s3_settings *settings) {
    /* A wildcard certificate covers only one label, so a name with a dot goes into the path. */
    size_t len = strlen(settings->bucket);
    if (len > LABEL_MAX || strspn(settings->bucket, LABEL_CHARACTERS) != len) return false;

    if (!settings->endpoint) return settings->addressing.style != S3_STYLE_PATH;
    return settings->addressing.style == S3_STYLE_VIRTUAL && !has_numeric_host(settings->endpoint);
}

/* Without a slash at the end. The caller frees it. */
static char *make_server_url(const struct s3_settings *settings) {
    const char *endpoint = settings->endpoint;
    if (endpoint) return xstrndup(endpoint, strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/'));

    return xasprintf("https://s3%s%s.%s.%s", settings->addressing.is_fips ? "-fips" : "",
                     settings->addressing.is_dual_stack ? ".dualstack" : "", settings->region,
                     partition_of(settings->region)->domain);
}

char *s3_bucket_url(const struct s3_settings *settings) {
    char *server = make_server_url(settings);
    const char *host = strstr(server, "://") + 3;
    char *url = has_bucket_in_host(settings)
                    ? xasprintf("%.*s%s.%s", (int)(host - server), server, settings->bucket, host)
                    : xasprintf("%s/%s", server, settings->bucket);
    free(server);
    return url;
}

char *s3_sts_url(const char *endpoint, const char *region, struct s3_addressing addressing) {
    if (endpoint) return xstrdup(endpoint);

    /* In GovCloud, the usual endpoint is the one for FIPS. */
    bool is_fips = addressing.is_fips && (addressing.is_dual_stack || strncmp(region, "us-gov-", 7) != 0);
    const struct aws_partition *partition = partition_of(region);
    return xasprintf("https://sts%s.%s.%s", is_fips ? "-fips" : "", region,
                     addressing.is_dual_stack ? partition->dual_stack_domain : partition->domain);
}
