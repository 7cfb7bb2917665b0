#include "node/server/links/source.h"

#include <string.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "client/security.h"
#include "kafka/config/properties.h"
#include "kafka/config/text.h"
#include "kafka/security/jaas.h"
#include "node/server/node.h"

#define ALLOWED_LOCATIONS "ottla.links.allowed.locations"

/* Keys that name a file or URL, among the properties or among the options of their login module. */
static const char *const locating_keys[] = {
    "keyTab",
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

    /* The parser's own sentence may quote the text, which has a password. */
    const char *login = properties_get(given, "sasl.jaas.config");
    struct jaas *jaas = NULL;
    struct strbuf unshown;
    strbuf_init(&unshown, 1 << 10);
    int err = login ? jaas_parse(login, &jaas, &unshown) : 0;
    strbuf_free(&unshown);
    if (err) strbuf_adds(error, "sasl.jaas.config is not of the form: CLASS required NAME=\"VALUE\" ...;");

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

static const char *get_property(const void *from, const char *name) { return properties_get(from, name); }

int link_source_security(const struct node *n, const char *properties, struct client_security **security,
                         struct strbuf *error) {
    struct properties given;
    *security = NULL;

    int err = properties_parse(&given, properties, strlen(properties), "the link's properties", error);
    if (!err) err = check_locations(n, &given, error);

    /* Without `outside`, the broker's own login in KAFKA_OPTS is not looked for. */
    if (!err) err = client_security_read(security, get_property, &given, NULL, error);
    properties_free(&given);
    return err ? OE_INVALID : 0;
}
