#include "client/service_copy/secrets.h"

#include <strings.h>

#include "kafka/security/references.h"

static bool has_any(const char *text, const char *const *words) {
    for (; *words; words++)
        if (strcasestr(text, *words)) return true;
    return false;
}

bool setting_sounds_secret(const char *name) {
    static const char *const words[] = {
        "pass",         "pwd",     "secret", "token",       "credential", "jaas",        "auth",
        "user.info",    "api.key", "apikey", "api_key",     "access.key", "private.key", "keyfile",
        "keystore.key", "headers", "keytab", "account.key", "sslkey",     "license",     "connection.string",
        "customer.key", NULL};
    return has_any(name, words);
}

/* abfss://CONTAINER@ACCOUNT has no login. `at` is at its "://", and `end` at its "@". */
static bool names_container(const char *text, const char *at, const char *end) {
    size_t len = strlen("abfss");
    return at >= text + len && !strncmp(at - len, "abfss", len) &&
           !memchr(at + 1, ':', (size_t)(end - at - 1));
}

bool text_holds_password(const char *text) {
    static const char *const words[] = {"password=", "pwd=",        "secret=", "token=", "apikey=",
                                        "api_key=",  "accountkey=", "&sig=",   "?sig=",  NULL};

    for (const char *at = strstr(text, "://"); at; at = strstr(at + 3, "://")) {
        const char *end = at + 3 + strcspn(at + 3, "@/ ");
        if (*end == '@' && !names_container(text, at, end)) return true;
    }
    return has_any(text, words);
}

/* The key within a transformation or a predicate, whose alias is the user's choice. NULL: it is of
 * neither. */
static const char *key_after_alias(const char *name) {
    if (strncmp(name, "transforms.", 11) != 0 && strncmp(name, "predicates.", 11) != 0) return NULL;

    const char *dot = strchr(name + 11, '.');
    return dot ? dot + 1 : NULL;
}

static bool has_secret_name(const char *name) {
    static const char *const harmless[] = {"auth.type",
                                           "aws.access.key.id",
                                           "database.sslkey",
                                           "add.headers",
                                           "add.headers.prefix",
                                           "oauth2.token.url",
                                           "oauth2.token.property",
                                           "oauth2.client.id",
                                           "oauth2.client.auth.mode",
                                           "oauth2.client.scope",
                                           "s3.credentials.provider.class",
                                           "s3.credentials.provider.sts.role.arn",
                                           "s3.credentials.provider.sts.role.external.id",
                                           "s3.credentials.provider.sts.role.session.name",
                                           "headers.format.class",
                                           "iceberg.catalog.oauth2-server-uri",
                                           "oauth2.client.header.separator"};
    const char *own_key = key_after_alias(name), *key = own_key ?: name;
    if (own_key && !strcmp(own_key, "headers")) return false; /* the names of a record's headers */
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        if (!strcmp(key, harmless[i])) return false;

    const char *of_registry = strstr(key, "schema.registry.");
    return setting_sounds_secret(key) || (of_registry && strcmp(of_registry, "schema.registry.url") != 0);
}

bool setting_is_secret(const char *name, const char *value) {
    if (!*value || !strcasecmp(value, "true") || !strcasecmp(value, "false")) return false;
    if (kstr_is(reference_find(value), value)) return false;
    return has_secret_name(name) || text_holds_password(value) || !strcmp(value, SECRET_MASK);
}

bool setting_directs_secrets(const char *name) {
    static const char *const words[] = {"class",        "url",
                                        "uri",          "host",
                                        "port",         "server",
                                        "endpoint",     "proxy",
                                        "bucket",       "region",
                                        "dbname",       "user",
                                        "ssl",          "separator",
                                        "role",         "action.query",
                                        "path.style",   "iceberg.catalog.",
                                        "account.name", "container",
                                        "data.path",    NULL};
    return has_any(name, words);
}
