#include "node/server/network/security/sasl_listener.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/net/connect.h"
#include "base/java/jstring.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/text.h"
#include "kafka/security/jaas_source.h"
#include "kafka/security/jwks_source.h"
#include "kafka/security/jwt.h"
#include "kafka/security/kerberos.h"
#include "kafka/security/sasl.h"
#include "kafka/security/strimzi.h"
#include "node/cluster/log/takeover.h"
#include "node/server/network/security/token_keys.h"

enum { BUCKETS = 16 };

/* The reference keeps the names in a HashSet and lists them in that order. */
static uint32_t bucket(const char *name) {
    uint32_t h = (uint32_t)jstring_hash(name, strlen(name));
    return (h ^ h >> 16) % BUCKETS;
}

static void order(const char **names, int32_t n) {
    for (int32_t i = 1; i < n; i++)
        for (int32_t k = i; k > 0 && bucket(names[k - 1]) > bucket(names[k]); k--) {
            const char *other = names[k];
            names[k] = names[k - 1];
            names[k - 1] = other;
        }
}

/* A number with or without the prefixes of listener and mechanism. The configuration has checked only those
 * without. */
static int read_number(const struct config *c, struct sasl_listener *l, const char *mechanism, enum cfg_id id,
                       int64_t *n, struct strbuf *error) {
    struct config_value v;
    int err = config_value_parse(config_def(id), config_for_listener(c, l->name, mechanism, id), &l->memory,
                                 &v, error);
    if (!err) *n = v.i;
    return err;
}

/* ---- tokens ---- */

/* A copy in the listener's memory, without blanks around it; NULL: it is not set, or blank. */
static const char *trimmed_copy(struct sasl_listener *l, const char *text) {
    const char *kept = text ? text_trim(&l->memory, text) : NULL;
    return kept && *kept ? kept : NULL;
}

static const char *keep_or(struct sasl_listener *l, const char *text, const char *fallback) {
    const char *kept = trimmed_copy(l, text);
    return kept ? kept : fallback;
}

/* Scopes are separated by blanks, in an option; the rest of the reference's lists by commas. */
static struct config_list keep_words(struct sasl_listener *l, const char *text) {
    char *list = text ? text_copy(&l->memory, text) : NULL;
    for (char *p = list; p && *p; p++)
        if (*p == ' ') *p = ',';
    return list ? text_list(&l->memory, list) : (struct config_list){0};
}

/* Any client can claim any name: for tests, as in the reference. */
static void take_unsigned(struct sasl_listener *l, const struct jaas *jaas, struct jwt_rules *r) {
    const char *skew = jaas_option(jaas, NULL, "unsecuredValidatorAllowableClockSkewMs");
    r->is_unsigned = true;
    r->subject_claim = keep_or(l, jaas_option(jaas, NULL, "unsecuredValidatorPrincipalClaimName"), "sub");
    r->scope_claim = keep_or(l, jaas_option(jaas, NULL, "unsecuredValidatorScopeClaimName"), "scope");
    r->scopes = keep_words(l, trimmed_copy(l, jaas_option(jaas, NULL, "unsecuredValidatorRequiredScope")));
    r->skew_ms = skew ? strtoll(skew, NULL, 10) : 0;
    LOG_WARN("server",
             "listener %s accepts unsigned OAUTHBEARER tokens: any client can log in as any user. Set "
             "sasl.oauthbearer.jwks.endpoint.url",
             l->name);
}

/* For a claim whose expected value is not set. Apache Kafka 4.4 starts only if `waiver` is true. ottla
 * refuses only if it is set to false, so that a configuration from before 4.4 keeps working. */
static int read_waiver(const struct config *c, struct sasl_listener *l, enum cfg_id waiver,
                       enum cfg_id expected, bool *is_waived, struct strbuf *error) {
    const struct config_def *def = config_def(waiver);
    const char *text = config_for_listener(c, l->name, "OAUTHBEARER", waiver);
    struct config_value value;
    if (config_value_parse(def, text, &l->memory, &value, error)) return OE_INVALID;

    *is_waived = value.b;
    if (value.b) return 0;

    bool is_default = text == def->fallback;
    if (is_default) {
        LOG_WARN("config", "listener %s may accept tokens that are meant for others: set %s, or %s=true",
                 l->name, config_def(expected)->name, def->name);
        return 0;
    }
    strbuf_addf(error, "%s=false needs %s", def->name, config_def(expected)->name);
    return OE_INVALID;
}

static int read_waivers(const struct config *c, struct sasl_listener *l, struct jwt_rules *rules,
                        struct strbuf *error) {
    bool any_issuer;
    int err = 0;
    if (!rules->audiences.n)
        err = read_waiver(c, l, CFG_SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE,
                          CFG_SASL_OAUTHBEARER_EXPECTED_AUDIENCE, &rules->any_audience, error);
    if (!err && !rules->issuer)
        err = read_waiver(c, l, CFG_SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER,
                          CFG_SASL_OAUTHBEARER_EXPECTED_ISSUER, &any_issuer, error);
    return err;
}

/* The key of a setting for one mechanism of the listener. */
static const char *key_of(struct sasl_listener *l, const char *mechanism, enum cfg_id id) {
    struct arena *a = &l->memory;
    return text_lower(a, text_format(a, "listener.name.%s.%s.%s", l->name, mechanism, config_def(id)->name));
}

/* A client that may alter the configuration can set a login module. But only the operator may choose which
 * files and addresses the node reads (kafka/config/dynamic.c). */
static int check_module_is_static(const struct config *c, struct sasl_listener *l, struct strbuf *error) {
    const char *key = key_of(l, sasl_oauthbearer.name, CFG_SASL_JAAS_CONFIG);
    if (!config_layer_get(config_layer(c, SOURCE_BROKER), key)) return 0;

    strbuf_addf(error, "%s was set at run time, but Strimzi's options must be in the node's file", key);
    return OE_INVALID;
}

static int read_token_settings(const struct config *c, struct sasl_listener *l, struct jwt_rules *r,
                               struct jwks_options *keys, struct strbuf *error) {
    const char *name = sasl_oauthbearer.name;
#define VALUE(id) config_for_listener(c, l->name, name, CFG_SASL_OAUTHBEARER_##id)
    keys->url = trimmed_copy(l, VALUE(JWKS_ENDPOINT_URL));
    r->subject_claim = keep_or(l, VALUE(SUB_CLAIM_NAME), "sub");
    r->scope_claim = keep_or(l, VALUE(SCOPE_CLAIM_NAME), "scope");
    r->issuer = trimmed_copy(l, VALUE(EXPECTED_ISSUER));
    r->audiences = text_list(&l->memory, VALUE(EXPECTED_AUDIENCE));
#undef VALUE

    int64_t skew_s = 0;
    int err = read_number(c, l, name, CFG_SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS, &skew_s, error);
    r->skew_ms = skew_s * 1000;
    if (err) return err;
    return read_number(c, l, name, CFG_SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS, &keys->refresh_ms, error);
}

/* For a listener without the keys of an identity provider. handler may be NULL. */
static int take_keyless(struct sasl_listener *l, struct sasl_way *w, const char *handler,
                        struct strbuf *error) {
    bool checks_signatures = handler && !strstr(handler, "OAuthBearerUnsecuredValidatorCallbackHandler");
    if (w->jaas && !checks_signatures) {
        *w->tokens = (struct jwt_rules){0};
        take_unsigned(l, w->jaas, w->tokens);
        return 0;
    }

    strbuf_addf(
        error,
        "%s needs sasl.oauthbearer.jwks.endpoint.url, the address of the identity provider's public keys",
        checks_signatures ? handler : "OAUTHBEARER");
    return OE_INVALID;
}

/* Does the name of an option begin with the prefix? jaas may be NULL. */
static bool has_options(const struct jaas *jaas, const char *prefix) {
    const char *name;
    for (int i = 0; jaas && (name = jaas_option_at(jaas, i)); i++)
        if (str_begins_with(name, prefix)) return true;
    return false;
}

/* Where Kafka's own setting names the keys, Strimzi's rules need both its handler and its options: Kafka's
 * validator ignores the options, and the handler alone says nothing about tokens. */
static bool follows_strimzi(const char *handler, const struct jaas *jaas, bool has_kafkas_keys) {
    if (has_kafkas_keys) return strimzi_is_handler(handler) && has_options(jaas, "oauth.");
    return strimzi_is_handler(handler) || strimzi_verifies(jaas);
}

static int take_tokens(const struct config *c, struct sasl_listener *l, struct sasl_way *w,
                       struct strbuf *error) {
    struct jwks_options keys = {0};
    w->tokens = text_alloc(&l->memory, sizeof *w->tokens);
    *w->tokens = (struct jwt_rules){0};
    int err = read_token_settings(c, l, w->tokens, &keys, error);
    if (err) return err;

    const char *handler = trimmed_copy(
        l, config_for_listener(c, l->name, sasl_oauthbearer.name, CFG_SASL_SERVER_CALLBACK_HANDLER_CLASS));
    if (follows_strimzi(handler, w->jaas, keys.url != NULL)) {
        err = strimzi_read_listener(w->jaas, &l->memory, w->tokens, &keys, error);
        if (!err && strimzi_verifies(w->jaas)) err = check_module_is_static(c, l, error);
    } else if (keys.url) {
        if (strimzi_verifies(w->jaas))
            LOG_WARN(
                "config",
                "listener %s checks tokens by the sasl.oauthbearer.* settings. Its oauth.* options have no "
                "effect, because Strimzi's handler class is not named",
                l->name);
        err = read_waivers(c, l, w->tokens, error);
    } else {
        return take_keyless(l, w, handler, error);
    }
    return err ? err : jwks_source_open(&keys, w->jaas, &w->keys, error);
}

/* ---- plug-ins ---- */

/* The key that names a Java class which decides who may log in, and which ottla lacks; or NULL. */
static const char *find_login_plugin(const struct config *c, struct sasl_listener *l, const char *mechanism) {
    const char *key = key_of(l, mechanism, CFG_SASL_SERVER_CALLBACK_HANDLER_CLASS);
    if (config_names_plugin(key, config_raw(c, key) ?: "")) return key;
    if (strcmp(mechanism, sasl_oauthbearer.name) != 0) return NULL;

    enum cfg_id validator = CFG_SASL_OAUTHBEARER_JWT_VALIDATOR_CLASS;
    key = config_def(validator)->name;
    return config_names_plugin(key, config_for_listener(c, l->name, mechanism, validator) ?: "") ? key : NULL;
}

/* Without such a class, other people can log in than with Apache Kafka. But an upgrade must not stop a node
 * that has been serving its users, so there the configuration's warning is enough. */
static int check_plugins(const struct config *c, struct sasl_listener *l, const struct sasl_way *w,
                         struct strbuf *error) {
    const char *key = find_login_plugin(c, l, sasl_mechanism_name(w->mechanism));
    bool has_users = w->mechanism != &sasl_plain || has_options(w->jaas, "user_");
    if (!key || (has_users && takeover_is_done(fs_real(), config_node(c)))) return 0;

    strbuf_addf(error,
                "%s names a Java class that ottla does not have, so %s. Move its users to SCRAM, OAUTHBEARER "
                "or the user_NAME options of PLAIN, and remove the setting",
                key, has_users ? "it would not decide who may log in" : "nobody could log in");
    return OE_INVALID;
}

/* ---- all mechanisms ---- */

static int open_way(const struct config *c, struct sasl_listener *l, const char *name, struct sasl_way *w,
                    struct strbuf *error) {
    w->mechanism = sasl_mechanism(kstr_of(name));
    if (!w->mechanism) {
        strbuf_addf(error,
                    "sasl.enabled.mechanisms: %s is not supported; the choices are GSSAPI, OAUTHBEARER, "
                    "PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512",
                    name);
        return OE_INVALID;
    }
    int err = read_number(c, l, name, CFG_CONNECTIONS_MAX_REAUTH_MS, &w->lifetime_ms, error);
    if (!err) err = jaas_of_listener(c, l->name, name, &w->jaas, error);
    if (!err && w->mechanism == &sasl_oauthbearer) err = take_tokens(c, l, w, error);
    if (!err && w->mechanism == &sasl_gssapi)
        err = kerberos_open(
            w->jaas,
            text_list(&l->memory,
                      config_for_listener(c, l->name, name, CFG_SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES)),
            &w->kerberos, error);
    if (!err) err = check_plugins(c, l, w, error);
    if (err || w->jaas || w->mechanism != &sasl_plain) return err;

    strbuf_addf(error,
                "nobody could log in with %s: name its users in "
                "listener.name.%s.plain.sasl.jaas.config=org.apache.kafka.common.security.plain."
                "PlainLoginModule required user_NAME=\"PASSWORD\";",
                name, text_lower(&l->memory, l->name));
    return OE_INVALID;
}

static void warn_if_readable(const struct listener *of, const struct sasl_mechanism *mechanism) {
    bool sends_secret = mechanism == &sasl_plain || mechanism == &sasl_oauthbearer;
    if (sends_secret && of->protocol == PROTOCOL_SASL_PLAINTEXT && !connect_is_loopback(of->host))
        LOG_WARN(
            "server",
            "listener %s offers %s without TLS: anyone who can read that traffic can log in. Use SASL_SSL",
            of->name, sasl_mechanism_name(mechanism));
}

int sasl_listener_open(const struct config *c, const struct listener *of, struct sasl_listener **out,
                       struct strbuf *error) {
    *out = NULL;
    if (of->protocol != PROTOCOL_SASL_PLAINTEXT && of->protocol != PROTOCOL_SASL_SSL) return 0;
    struct sasl_listener *l = xcalloc(1, sizeof *l);
    arena_init(&l->memory, SIZE_MAX);
    struct config_list names =
        text_list(&l->memory, config_for_listener(c, of->name, NULL, CFG_SASL_ENABLED_MECHANISMS));
    order((const char **)(uintptr_t)names.items, names.n);
    l->name = text_copy(&l->memory, of->name);
    l->ways = xcalloc((size_t)names.n + 1, sizeof *l->ways);
    l->names = xcalloc((size_t)names.n + 1, sizeof *l->names);
    l->tokens = token_keys_create(config_string(c, CFG_DELEGATION_TOKEN_SECRET_KEY), (uintptr_t)l);
    l->delay_ms = (int32_t)config_int(c, CFG_CONNECTION_FAILED_AUTHENTICATION_DELAY_MS);
    strbuf_addf(error, "listener %s: ", of->name);
    int64_t max_bytes = 0;
    int err =
        names.n ? read_number(c, l, NULL, CFG_SASL_SERVER_MAX_RECEIVE_SIZE, &max_bytes, error) : OE_INVALID;
    if (!names.n) strbuf_adds(error, "sasl.enabled.mechanisms is empty");
    l->max_bytes = (int32_t)max_bytes;
    for (; !err && l->n < names.n; l->n++) {
        struct sasl_way *w = &l->ways[l->n];
        err = open_way(c, l, names.items[l->n], w, error);
        if (!err) l->names[l->n] = kstr_of(sasl_mechanism_name(w->mechanism));
        if (!err) warn_if_readable(of, w->mechanism);
    }
    if (err)
        sasl_listener_free(l);
    else
        strbuf_reset(error);
    *out = err ? NULL : l;
    return err;
}

void sasl_listener_free(struct sasl_listener *l) {
    if (!l) return;
    for (struct sasl_way *w = l->ways; w->mechanism; w++) {
        jaas_free(w->jaas);
        jwks_source_unref(w->keys);
        kerberos_free(w->kerberos);
    }
    token_keys_free(l->tokens);
    free(l->ways);
    free(l->names);
    arena_free(&l->memory);
    free(l);
}

const struct sasl_way *sasl_listener_way(const struct sasl_listener *l, struct kstr mechanism) {
    for (int32_t i = 0; i < l->n; i++)
        if (kstr_equal(l->names[i], mechanism)) return &l->ways[i];
    return NULL;
}
