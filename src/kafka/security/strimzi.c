#include "kafka/security/strimzi.h"

#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/prefix.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/config/jvm_options.h"
#include "kafka/config/outside.h"
#include "kafka/config/text.h"
#include "kafka/security/jaas.h"
#include "kafka/security/jwks_source.h"
#include "kafka/security/jwt.h"

#define PREFIX "oauth."
#define EXTENSION PREFIX "sasl.extension."

/* The options of strimzi-kafka-oauth, without PREFIX and separated by spaces. */
#define FOLLOWED                                                                                             \
    "jwks.endpoint.uri jwks.refresh.seconds jwks.expiry.seconds jwks.refresh.min.pause.seconds "             \
    "valid.issuer.uri check.issuer check.audience check.access.token.type validation.skip.type.check "       \
    "username.claim username.prefix fallback.username.claim fallback.username.prefix "                       \
    "force.jsonpath.username.extraction token.endpoint.uri client.id client.secret scope audience "          \
    "client.credentials.grant.type access.token access.token.location "                                      \
    "ssl.truststore.location ssl.truststore.certificates ssl.truststore.password ssl.truststore.type "       \
    "ssl.endpoint.identification.algorithm "
/* These tune the library, or serve introspection or an authorizer, both of which are refused. */
#define IDLE                                                                                                 \
    "config.id enable.metrics fail.fast connect.timeout.seconds read.timeout.seconds http.retries "          \
    "http.retry.pause.millis include.accept.header ssl.secure.random.implementation jwks.ignore.key.use "    \
    "crypto.provider.bouncycastle crypto.provider.bouncycastle.position max.token.expiry.seconds "           \
    "access.token.is.jwt tokens.not.jwt valid.token.type userinfo.endpoint.uri client.assertion.type "       \
    "introspection.token.param.name groups.claim groups.claim.delimiter "
#define NOT_FOR_LISTENERS                                                                                    \
    "introspection.endpoint.uri custom.claim.check server.bearer.token server.bearer.token.location "
#define NOT_FOR_CLIENTS                                                                                      \
    "refresh.token refresh.token.location password.grant.username password.grant.password "                  \
    "client.assertion client.assertion.location "

static const char known[] = FOLLOWED IDLE NOT_FOR_LISTENERS NOT_FOR_CLIENTS;

/* ---- options ---- */

static bool is_listed(const char *list, const char *option) {
    if (!str_begins_with(option, PREFIX)) return false;

    for (size_t n; (n = strcspn(list, " ")); list += n + 1)
        if (kstr_is((struct kstr){list, (int32_t)n}, option + strlen(PREFIX))) return true;
    return false;
}

static const char *option(const struct jaas *jaas, const char *name) {
    return jaas ? jaas_option(jaas, NULL, name) : NULL;
}

bool strimzi_is_handler(const char *class) {
    return class && str_begins_with(class, "io.strimzi.kafka.oauth.");
}

void strimzi_take_environment(struct jaas *jaas, const struct config_outside *outside) {
    if (!jaas || !outside) return;

    struct arena a;
    secret_arena_init(&a);
    const struct jvm_option *properties = jvm_options_read(outside, &a).first;
    for (const char *word = known; *word; word = strchr(word, ' ') + 1) {
        const char *name = text_format(&a, PREFIX "%.*s", (int)strcspn(word, " "), word);
        char *variable = text_upper(&a, name);
        for (char *dot; (dot = strchr(variable, '.'));) *dot = '_';

        const char *value = outside->environment(variable) ?: outside->environment(name);
        for (const struct jvm_option *property = properties; property; property = property->next)
            if (!strcmp(property->name, name)) value = property->value;
        if (value) jaas_set_option(jaas, name, value);
    }
    secret_arena_free(&a);
}

/* *value stays if the option is not set. */
static int read_flag(const struct jaas *jaas, const char *name, bool *value, struct strbuf *error) {
    static const char *const words[] = {"false", "true", "no", "yes", "n", "y", "0", "1"};
    const char *text = option(jaas, name);
    if (!text) return 0;

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (strcasecmp(text, words[i]) != 0) continue;
        *value = i % 2;
        return 0;
    }
    strbuf_addf(error, "%s: expected true or false", name);
    return OE_INVALID;
}

static int read_seconds(const struct jaas *jaas, const char *name, int64_t seconds, int64_t *ms,
                        struct strbuf *error) {
    const char *text = option(jaas, name);
    if (text && !text_integer(text, 0, INT32_MAX, &seconds)) {
        strbuf_addf(error, "%s: expected a number of seconds", name);
        return OE_INVALID;
    }
    *ms = seconds * 1000;
    return 0;
}

/* ---- a listener ---- */

bool strimzi_verifies(const struct jaas *jaas) {
    return option(jaas, PREFIX "jwks.endpoint.uri") || option(jaas, PREFIX "introspection.endpoint.uri");
}

/* An unknown option may be one of a later release, which restricts logins. */
static int check_listener_options(const struct jaas *jaas, struct strbuf *error) {
    const char *name;
    for (int i = 0; jaas && (name = jaas_option_at(jaas, i)); i++) {
        bool is_unknown =
            str_begins_with(name, PREFIX) && !is_listed(known, name) && !str_begins_with(name, EXTENSION);
        if (!is_unknown && !is_listed(NOT_FOR_LISTENERS, name)) continue;

        strbuf_addf(error,
                    "%s is not supported, and may decide who can log in. ottla checks a token's signature "
                    "with the public keys at oauth.jwks.endpoint.uri, and its issuer, audience and type",
                    name);
        return OE_INVALID;
    }
    return 0;
}

/* kind: "" or "fallback.". *name stays if the option is not set. */
static int read_name(const struct jaas *jaas, struct arena *a, const char *kind, struct jwt_name *name,
                     struct strbuf *error) {
    const char *key = text_format(a, PREFIX "%susername.claim", kind);
    const char *claim = text_trim(a, option(jaas, key) ?: "");
    const char *prefix = option(jaas, text_format(a, PREFIX "%susername.prefix", kind));
    if (!*claim && prefix) {
        strbuf_addf(error, PREFIX "%susername.prefix needs %s", kind, key);
        return OE_INVALID;
    }

    bool is_path = false;
    if (read_flag(jaas, PREFIX "force.jsonpath.username.extraction", &is_path, error)) return OE_INVALID;
    if (*claim && (is_path || *claim == '[')) {
        strbuf_addf(error, "%s: JsonPath is not supported; name a claim at the top of the token", key);
        return OE_INVALID;
    }
    if (*claim) *name = (struct jwt_name){claim, prefix};
    return 0;
}

static int read_expected_claims(const struct jaas *jaas, struct arena *a, struct jwt_rules *rules,
                                struct strbuf *error) {
    bool checks_issuer = true, checks_audience = false, checks_type = true, skips_type = false;
    if (read_flag(jaas, PREFIX "check.issuer", &checks_issuer, error) ||
        read_flag(jaas, PREFIX "check.audience", &checks_audience, error) ||
        read_flag(jaas, PREFIX "check.access.token.type", &checks_type, error) ||
        read_flag(jaas, PREFIX "validation.skip.type.check", &skips_type, error))
        return OE_INVALID;
    rules->needs_bearer_type = checks_type && !skips_type;

    rules->issuer = option(jaas, PREFIX "valid.issuer.uri") ?: rules->issuer;
    if (checks_issuer && !rules->issuer) {
        strbuf_adds(error, "set oauth.valid.issuer.uri, or oauth.check.issuer=\"false\"");
        return OE_INVALID;
    }

    if (checks_audience) {
        const char **audience = text_alloc(a, sizeof *audience);
        *audience = option(jaas, PREFIX "client.id");
        rules->audiences = (struct config_list){audience, 1};
        if (!*audience) {
            strbuf_adds(error, "oauth.check.audience needs oauth.client.id, which is the expected audience");
            return OE_INVALID;
        }
    }
    rules->any_audience = !rules->audiences.n;
    return 0;
}

int strimzi_read_listener(const struct jaas *jaas, struct arena *a, struct jwt_rules *rules,
                          struct jwks_options *keys, struct strbuf *error) {
    if (check_listener_options(jaas, error)) return OE_INVALID;

    /* The library ignores sasl.oauthbearer.sub.claim.name. It counts only together with Kafka's own keys. */
    rules->names[0].claim = keys->url ? rules->subject_claim : "sub";

    keys->url = option(jaas, PREFIX "jwks.endpoint.uri") ?: keys->url;
    if (!keys->url) {
        strbuf_adds(error, "Strimzi's handler needs the option oauth.jwks.endpoint.uri, the address of the "
                           "identity provider's public keys");
        return OE_INVALID;
    }
    if (read_seconds(jaas, PREFIX "jwks.refresh.seconds", 300, &keys->refresh_ms, error) ||
        read_seconds(jaas, PREFIX "jwks.expiry.seconds", 360, &keys->expiry_ms, error) ||
        read_seconds(jaas, PREFIX "jwks.refresh.min.pause.seconds", 1, &keys->pause_ms, error))
        return OE_INVALID;
    if (keys->expiry_ms <= keys->refresh_ms) {
        strbuf_adds(error, "oauth.jwks.expiry.seconds must be greater than oauth.jwks.refresh.seconds");
        return OE_INVALID;
    }

    rules->is_strimzis = true;
    if (read_name(jaas, a, "", &rules->names[0], error) ||
        read_name(jaas, a, "fallback.", &rules->names[1], error))
        return OE_INVALID;
    return read_expected_claims(jaas, a, rules, error);
}

/* ---- a client ---- */

int strimzi_check_client(const struct jaas *jaas, struct strbuf *error) {
    const char *name;
    for (int i = 0; (name = jaas_option_at(jaas, i)); i++) {
        bool is_other_grant = !strcmp(name, PREFIX "client.credentials.grant.type") &&
                              strcmp(option(jaas, name), "client_credentials") != 0;
        if (!is_other_grant && !is_listed(NOT_FOR_CLIENTS, name) && !str_begins_with(name, EXTENSION))
            continue;

        strbuf_addf(error, "%s is not supported: use oauth.client.secret or oauth.access.token.location",
                    name);
        return OE_INVALID;
    }
    return 0;
}
