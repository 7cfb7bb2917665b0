/* No message repeats an endpoint, which may hold a password. */
#include "base/io/objects/aws_settings.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/profiles.h"
#include "base/mem.h"

struct sources {
    const struct aws_profiles *profiles;
    const char *profile;
};

static const char *find_value(const struct sources *sources, const char *variable, const char *key) {
    return store_variable(variable) ?: aws_profile_value(sources->profiles, sources->profile, key);
}

static bool is_true(const char *value) { return value && !strcasecmp(value, "true"); }

/* A key beneath the profile's "s3 =", or NULL. */
static const char *find_s3_value(const struct sources *sources, const char *key) {
    const struct aws_entry *entry =
        aws_profiles_find(sources->profiles, AWS_PROFILE_SECTION, sources->profile, "s3", key);
    return entry ? entry->value : NULL;
}

/* variable and service: the names of one service in the environment, and in a `services` section. */
static const char *find_endpoint(const struct sources *sources, const char *variable, const char *service) {
    if (is_true(
            find_value(sources, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls")))
        return NULL;

    const char *from_environment = store_variable(variable) ?: store_variable("AWS_ENDPOINT_URL");
    if (from_environment) return from_environment;

    const char *section = aws_profile_value(sources->profiles, sources->profile, "services");
    const struct aws_entry *entry =
        section ? aws_profiles_find(sources->profiles, AWS_SERVICES_SECTION, section, service, "endpoint_url")
                : NULL;
    return entry ? entry->value : aws_profile_value(sources->profiles, sources->profile, "endpoint_url");
}

static int read_addressing(struct s3_addressing *addressing, const struct sources *sources,
                           struct strbuf *error) {
    const char *dual_stack = find_value(sources, "AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint");
    addressing->is_dual_stack = is_true(dual_stack ?: find_s3_value(sources, "use_dualstack_endpoint"));
    addressing->is_fips = is_true(find_value(sources, "AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint"));

    const char *style = find_s3_value(sources, "addressing_style") ?: "auto";
    if (!strcasecmp(style, "path"))
        addressing->style = S3_STYLE_PATH;
    else if (!strcasecmp(style, "virtual"))
        addressing->style = S3_STYLE_VIRTUAL;
    else if (strcasecmp(style, "auto") != 0)
        return object_fail(error, OE_INVALID,
                           "addressing_style in the AWS profile %s: expected path, virtual or auto",
                           sources->profile);
    return 0;
}

static char *copy_or_null(const char *text) { return text ? xstrdup(text) : NULL; }

int aws_settings_read(struct aws_settings *settings, const struct aws_profiles *profiles,
                      const char *s3_endpoint, struct strbuf *error) {
    struct sources sources = {profiles, aws_selected_profile() ?: "default"};
    const char *region = store_variable("AWS_REGION") ?: find_value(&sources, "AWS_DEFAULT_REGION", "region");
    *settings = (struct aws_settings){
        .region = xstrdup(region ?: "us-east-1"),
        .s3_endpoint = copy_or_null(s3_endpoint ?: find_endpoint(&sources, "AWS_ENDPOINT_URL_S3", "s3")),
        .sts_endpoint = copy_or_null(find_endpoint(&sources, "AWS_ENDPOINT_URL_STS", "sts")),
        .ca_bundle = copy_or_null(find_value(&sources, "AWS_CA_BUNDLE", "ca_bundle")),
    };

    /* Without the section, requests would go to Amazon instead of the server that was meant. */
    const char *services = aws_profile_value(profiles, sources.profile, "services");
    if (services && !aws_profiles_has_section(profiles, AWS_SERVICES_SECTION, services))
        return object_fail(error, OE_INVALID,
                           "the AWS profile %s has services = %s, but the config file has no [services %s]",
                           sources.profile, services, services);

    if (settings->s3_endpoint && !s3_is_valid_endpoint(settings->s3_endpoint))
        return object_fail(error, OE_INVALID,
                           "the S3 endpoint%s must be http:// or https://, a host and an optional port, with "
                           "no path and no login",
                           s3_endpoint ? "" : " in AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the AWS profile");
    if (!s3_is_valid_name(settings->region))
        return object_fail(error, OE_INVALID,
                           "AWS_REGION, or the AWS profile's region, is not the name of a region, such as "
                           "eu-north-1");
    return read_addressing(&settings->addressing, &sources, error);
}

void aws_settings_free(struct aws_settings *settings) {
    free(settings->region);
    free(settings->s3_endpoint);
    free(settings->sts_endpoint);
    free(settings->ca_bundle);
}
