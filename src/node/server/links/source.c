#include "node/server/links/source.h"

#include <string.h>

#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/fs/file.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "base/vec.h"
#include "client/security.h"
#include "kafka/config/config.h"
#include "kafka/config/properties.h"
#include "kafka/config/text.h"
#include "kafka/security/jaas.h"
#include "kafka/security/references.h"
#include "node/server/node.h"

#define ALLOWED_LOCATIONS "ottla.links.allowed.locations"
#define JAAS "sasl.jaas.config"

enum { SENTENCE_MAX = 1 << 10 };

/* A link's properties, with their references resolved. */
struct source {
    const struct node *node;
    struct properties given;
    struct arena secrets;
    const struct references *references;
    VEC(struct kstr) used; /* those that were resolved */
};

/* ---- the login module ---- */

/* The parser's own sentence may quote the text, which has a password. login NULL: *jaas is NULL. */
static int parse_login(const char *login, struct jaas **jaas, struct strbuf *error) {
    struct strbuf unshown;
    strbuf_init(&unshown, SENTENCE_MAX);
    *jaas = NULL;
    int err = login ? jaas_parse(login, jaas, &unshown) : 0;
    strbuf_free(&unshown);

    if (err) strbuf_adds(error, JAAS " is not of the form: CLASS required NAME=\"VALUE\" ...;");
    return err ? OE_INVALID : 0;
}

/* ---- files and URLs ---- */

/* Keys that name a file or URL, among the properties or among the options of their login module. */
static const char *const locating_keys[] = {
    "keyTab",
    "oauth.access.token.location",
    "oauth.ssl.truststore.location",
    "oauth.token.endpoint.uri",
    "sasl.oauthbearer.assertion.file",
    "sasl.oauthbearer.assertion.private.key.file",
    "sasl.oauthbearer.assertion.template.file",
    "sasl.oauthbearer.token.endpoint.url",
    "ssl.crl.location",
    "ssl.keystore.location",
    "ssl.truststore.location",
    "ticketCache",
};

/* An entry allows itself and, if it ends with a slash, all below it. */
static bool is_allowed(struct config_list allowed, const char *location) {
    bool may_escape = strstr(location, "..") || strchr(location, '%');

    for (int32_t i = 0; i < allowed.n; i++) {
        const char *entry = allowed.items[i];
        size_t len = strlen(entry);
        if (!strcmp(location, entry)) return true;
        if (len && entry[len - 1] == '/' && !may_escape && !strncmp(location, entry, len)) return true;
    }
    return false;
}

static int check_location(struct config_list allowed, const char *key, const char *location,
                          struct strbuf *error) {
    if (!location || !*location || is_allowed(allowed, location)) return 0;

    strbuf_addf(
        error,
        "%s names a file or URL that links may not use: list it in " ALLOWED_LOCATIONS
        " of every broker, or give keys and certificates as text, such as ssl.truststore.certificates",
        key);
    return OE_INVALID;
}

static int check_locations(const struct node *n, struct properties *given, struct strbuf *error) {
    /* Only the configuration of the start counts: the dynamic one is not the operator's alone. */
    const char *listed = config_layer_get(config_layer(n->config, SOURCE_STATIC), ALLOWED_LOCATIONS);
    struct config_list allowed = text_list(&given->arena, listed ? listed : "");

    struct jaas *jaas;
    int err = parse_login(properties_get(given, JAAS), &jaas, error);

    for (size_t i = 0; !err && i < sizeof locating_keys / sizeof *locating_keys; i++) {
        const char *key = locating_keys[i];
        err = check_location(allowed, key, properties_get(given, key), error);
        if (!err && jaas) err = check_location(allowed, key, jaas_option(jaas, NULL, key), error);
    }

    if (!err && jaas && jaas_option(jaas, NULL, "useTicketCache") && !jaas_option(jaas, NULL, "keyTab") &&
        !jaas_option(jaas, NULL, "ticketCache")) {
        strbuf_adds(error,
                    "a link may not log in with the broker's own tickets: name a keyTab or ticketCache");
        err = OE_INVALID;
    }
    jaas_free(jaas);
    return err ? OE_INVALID : 0;
}

/* ---- references ---- */

/* Names of users and clients are no secrets: servers log them, and quote them in their refusals. */
static const char *const secret_keys[] = {
    JAAS,
    "sasl.oauthbearer.assertion.private.key.passphrase",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.password",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.password",
    "ssl.truststore.certificates",
    "ssl.truststore.password",
};

static const char *const secret_options[] = {"clientSecret", "oauth.client.secret", "password"};

static int count_references(const char *text) {
    int n = 0;
    for (struct kstr found; text && (found = reference_find(text)).len > 0; text = found.s + found.len) n++;
    return n;
}

static int check_key_takes_references(const char *key, struct strbuf *error) {
    for (size_t i = 0; i < sizeof secret_keys / sizeof *secret_keys; i++)
        if (!strcmp(key, secret_keys[i])) return 0;

    strbuf_addf(error, "%.100s cannot have a reference: only passwords, keys and certificates can", key);
    return OE_INVALID;
}

/* Errors quote other options, such as a Kerberos principal. */
static int check_login_takes_references(const char *login, struct strbuf *error) {
    struct jaas *jaas;
    if (parse_login(login, &jaas, error)) return OE_INVALID;

    int allowed = 0;
    for (size_t i = 0; i < sizeof secret_options / sizeof *secret_options; i++)
        allowed += count_references(jaas_option(jaas, NULL, secret_options[i]));
    jaas_free(jaas);

    /* With a backslash, an option could spell a reference that is not one in the text. */
    if (allowed == count_references(login) && !strchr(login, '\\')) return 0;

    strbuf_adds(error, JAAS
                " can be one reference, or have them in password, clientSecret and oauth.client.secret if it "
                "has no backslash");
    return OE_INVALID;
}

/* For a place between quotes in a login module. */
static const char *escape(struct arena *a, const char *value) {
    char *escaped = text_alloc(a, 2 * strlen(value) + 1), *to = escaped;
    for (; *value; value++) {
        if (strchr("\\\"'\r\n", *value)) *to++ = '\\';
        *to = *value;
        if (*value == '\n') *to = 'n';
        if (*value == '\r') *to = 'r';
        to++;
    }
    *to = 0;
    return escaped;
}

static int resolve_property(struct source *source, struct property *property, struct strbuf *error) {
    struct arena *a = &source->secrets;
    const char *done = "", *rest = property->value;
    bool is_in_quotes = !strcmp(property->name, JAAS) && !kstr_is(reference_find(rest), rest);
    if (check_key_takes_references(property->name, error)) return OE_INVALID;
    if (is_in_quotes && check_login_takes_references(rest, error)) return OE_INVALID;

    for (struct kstr found; (found = reference_find(rest)).len > 0; rest = found.s + found.len) {
        const char *value;
        if (source->used.n == REFERENCES_MAX) {
            strbuf_addf(error, "a link can have at most %d references", REFERENCES_MAX);
            return OE_INVALID;
        }
        if (reference_resolve(source->references, found, a, &value, error)) return OE_INVALID;
        vec_push(&source->used, found);

        /* A file usually ends with a line feed. */
        value = text_trim(a, value);
        done = text_format(a, "%s%.*s%s", done, (int)(found.s - rest), rest,
                           is_in_quotes ? escape(a, value) : value);
    }
    property->value = text_format(a, "%s%s", done, rest);
    return 0;
}

static int resolve_properties(struct source *source, struct strbuf *error) {
    /* Only the configuration of the start counts: the dynamic one is not the operator's alone. */
    const struct config *config = source->node->config;
    struct config_layer settings = config_layer(config, SOURCE_STATIC);
    secret_arena_init(&source->secrets);
    int err = references_parse(&settings, "ottla.links.", config_outside(config), &source->secrets,
                               &source->references, error);

    for (int32_t i = 0; !err && i < source->given.n; i++)
        if (count_references(source->given.items[i].value))
            err = resolve_property(source, &source->given.items[i], error);
    return err;
}

static int limit_hosts(struct source *source, struct client_security *security, struct strbuf *error) {
    vec_each (reference, &source->used) {
        const char *key;
        const char *hosts =
            reference_parameter(source->references, *reference, "allowed.hosts", &source->secrets, &key);
        if (!hosts) {
            strbuf_addf(error, "%s must be set: it limits where links may send the provider's secrets", key);
            return OE_INVALID;
        }
        if (client_security_limit_hosts(security, key, hosts, error)) return OE_INVALID;
    }
    return 0;
}

/* ---- all ---- */

/* Call close_source in any case. */
static int open_source(struct source *source, const struct node *n, const char *properties,
                       struct strbuf *error) {
    *source = (struct source){.node = n};
    int err =
        properties_parse(&source->given, properties, strlen(properties), "the link's properties", error);
    properties_trim(&source->given);
    if (!err && properties_get(&source->given, LINK_HAS_REFERENCES)) err = resolve_properties(source, error);
    return err ? err : check_locations(n, &source->given, error);
}

static void close_source(struct source *source) {
    vec_free(&source->used);
    secret_arena_free(&source->secrets);
    properties_free(&source->given);
}

static const char *get_property(const void *from, const char *name) { return properties_get(from, name); }

int link_source_security(const struct node *n, const char *properties, struct client_security **security,
                         struct strbuf *error) {
    struct source source;
    *security = NULL;
    int err = open_source(&source, n, properties, error);

    /* Without `outside`, the broker's own login in KAFKA_OPTS is not looked for. */
    if (!err) err = client_security_read(security, get_property, &source.given, NULL, error);
    if (!err && *security) err = limit_hosts(&source, *security, error);
    close_source(&source);

    if (err) {
        client_security_free(*security);
        *security = NULL;
    }
    return err ? OE_INVALID : 0;
}

static bool add_file(uint64_t *digest, const char *path) {
    struct fs_stat status;
    if (!path || !*path) return true;
    if (fs_stat(fs_real(), path, &status)) return false;

    const uint64_t marks[] = {(uint64_t)status.size, (uint64_t)status.mtime_ms, status.inode};
    *digest = hash_bytes(marks, sizeof marks, *digest);
    return true;
}

bool link_source_digest(const struct node *n, const char *properties, uint64_t *digest) {
    uint64_t sum = hash_bytes(properties, strlen(properties), n->seed);
    struct source source;
    struct strbuf unshown;
    strbuf_init(&unshown, SENTENCE_MAX);

    bool is_read = !open_source(&source, n, properties, &unshown) &&
                   add_file(&sum, properties_get(&source.given, "ssl.keystore.location")) &&
                   add_file(&sum, properties_get(&source.given, "ssl.truststore.location"));
    for (int32_t i = 0; is_read && i < source.given.n; i++)
        sum = hash_bytes(source.given.items[i].value, strlen(source.given.items[i].value) + 1, sum);
    if (is_read) *digest = sum;

    close_source(&source);
    strbuf_free(&unshown);
    return is_read;
}

/* ---- what is stored ---- */

static bool is_stored_secret(const char *value, bool has_references) {
    return value && *value && !(has_references && count_references(value));
}

static bool login_has_stored_secret(const char *login, bool has_references) {
    struct jaas *jaas;
    struct strbuf unshown;
    strbuf_init(&unshown, SENTENCE_MAX);
    int err = parse_login(login, &jaas, &unshown);
    strbuf_free(&unshown);
    if (err || !jaas) return false; /* there is none, or it is one reference */

    bool has_secret = false;
    for (size_t i = 0; i < sizeof secret_options / sizeof *secret_options; i++)
        has_secret |= is_stored_secret(jaas_option(jaas, NULL, secret_options[i]), has_references);
    jaas_free(jaas);
    return has_secret;
}

const char *link_source_stored_secret(const char *properties) {
    struct properties given = {0};
    struct strbuf unshown;
    strbuf_init(&unshown, SENTENCE_MAX);
    int err = properties_parse(&given, properties, strlen(properties), "the link's properties", &unshown);
    strbuf_free(&unshown);

    const char *found = NULL;
    bool has_references = !err && properties_get(&given, LINK_HAS_REFERENCES);
    for (size_t i = 0; !err && !found && i < sizeof secret_keys / sizeof *secret_keys; i++) {
        const char *key = secret_keys[i], *value = properties_get(&given, key);
        bool is_public = strstr(key, "certificate") || strstr(key, "truststore");
        bool is_stored = !strcmp(key, JAAS) ? login_has_stored_secret(value, has_references)
                                            : is_stored_secret(value, has_references);
        if (is_stored && !is_public) found = key;
    }
    properties_free(&given);
    return found;
}
