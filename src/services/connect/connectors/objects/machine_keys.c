#include "services/connect/connectors/objects/machine_keys.h"

#include "base/io/objects/profiles.h"
#include "base/java/regex.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/connect/connectors/output/proxy.h"

#define KEYS "aws.access.key.id and aws.secret.access.key"

bool machine_keys_are_allowed(const struct connect_guards *guards, const char *scheme, const char *bucket,
                              struct kstr prefix) {
    char *path = xasprintf("%s/%.*s/", bucket, prefix.len, prefix.s);
    bool is_found = false;
    for (int32_t i = 0; i < guards->buckets.n; i++) {
        const char *item = connect_name_after(guards->buckets.items[i], scheme);
        const char *rest = item ? connect_name_after(path, item) : NULL;
        is_found |= (item && !strcmp(item, "*")) || (rest && *rest == '/');
    }
    free(path);
    return is_found;
}

/* The region is a part of the host's name, and Amazon's customers have hosts beneath its domain too. */
static bool is_amazon_region(const char *region) {
    static const char pattern[] = "[a-z]{2,4}(-[a-z]+){1,2}-[0-9]{1,2}";
    struct regex *regex;
    if (regex_compile(pattern, sizeof pattern - 1, &regex, NULL)) return false;

    bool matches = regex_matches(regex, region, strlen(region));
    regex_free(regex);
    return matches;
}

/* Compares the bucket's URLs, in which a slash after the endpoint makes no difference. */
static bool is_machine_endpoint(const struct s3_settings *s3, const struct aws_settings *machine) {
    struct s3_settings given = {s3->endpoint, s3->region, s3->bucket, {S3_STYLE_PATH}}, own = given;
    own.endpoint = machine->s3_endpoint;

    char *given_url = s3_bucket_url(&given), *own_url = s3_bucket_url(&own);
    bool is_same = !strcmp(given_url, own_url);
    free(given_url);
    free(own_url);
    return is_same;
}

/* "Authenticated" means any customer of Amazon. */
static bool is_public_acl(const char *acl) {
    return acl && (connect_name_after(acl, "public-") || !strcmp(acl, "authenticated-read"));
}

/* The cause may quote the machine's files, so it goes only to the log. */
static int read_machine(struct aws_settings *machine, struct connect_error *error) {
    struct aws_profiles profiles;
    struct strbuf why;
    strbuf_init(&why, sizeof error->message);
    int err = aws_profiles_load(&profiles, &why);
    if (!err) err = aws_settings_read(machine, &profiles, NULL, &why);

    if (err) {
        LOG_LIMITED(LOG_WARN, "connect", "cannot use this machine's S3 credentials: %s", strbuf_str(&why));
        err = connect_fail(error, OE_INVALID, "The server's own AWS settings are invalid. Its log says why.");
    }
    aws_profiles_free(&profiles);
    strbuf_free(&why);
    return err;
}

int machine_keys_admit(struct object_sink_settings *settings, const struct connect_config *config,
                       const struct connect_guards *guards, struct aws_settings *machine, const char **key,
                       struct connect_error *error) {
    struct s3_settings *s3 = &settings->s3;
    ASSERT(!s3->key_id && !s3->secret_key);

    *key = "aws.access.key.id";
    if (!machine_keys_are_allowed(guards, "", s3->bucket, settings->prefix))
        return connect_fail(
            error, OE_INVALID,
            "S3 needs " KEYS
            ", here or by a config provider. The server's own credentials are used only for the buckets and "
            "prefixes that its operator has listed in ottla.connect.allowed.buckets.");
    if (s3->role.arn)
        return connect_fail(error, OE_INVALID,
                            "A role needs " KEYS
                            ". The server's own credentials assume only the role in its own AWS profile.");
    if (read_machine(machine, error)) return OE_INVALID;

    *key = "ssl.truststore.certificates";
    if (*(connect_config_text(config, *key) ?: ""))
        return connect_fail(error, OE_INVALID,
                            "With the server's own credentials, only the system's authorities are trusted. "
                            "Remove this key, or give " KEYS ".");
    *key = output_proxy_key(config);
    if (*key && machine->s3_endpoint && !url_is_https(machine->s3_endpoint))
        return connect_fail(error, OE_INVALID,
                            "The server's own endpoint has no TLS, so a connector's proxy could read its "
                            "credentials. Remove this key, or give " KEYS ".");
    *key = "s3.acl.canned";
    if (is_public_acl(s3->canned_acl))
        return connect_fail(
            error, OE_INVALID,
            "The server's own credentials cannot make objects public. Remove this key, or give " KEYS ".");
    *key = "s3.region";
    if (!machine->s3_endpoint && !is_amazon_region(s3->region))
        return connect_fail(error, OE_INVALID, "Give a region such as eu-central-1.");
    *key = "store.url";
    if (s3->endpoint && !is_machine_endpoint(s3, machine))
        return connect_fail(error, OE_INVALID,
                            "The server's own credentials are used only at its own endpoint, which is "
                            "AWS_ENDPOINT_URL or else Amazon's. Remove store.url, or give " KEYS ".");

    s3->endpoint = machine->s3_endpoint;
    s3->addressing = machine->addressing;
    return 0;
}
