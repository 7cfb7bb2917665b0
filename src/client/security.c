#include "client/security.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/net/http_client.h"
#include "base/io/net/resolve.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "client/bearer.h"
#include "kafka/config/config.h"
#include "kafka/config/text.h"
#include "kafka/security/allowed.h"
#include "kafka/security/jaas_source.h"
#include "kafka/security/jvm.h"
#include "kafka/security/kerberos.h"
#include "kafka/security/strimzi.h"

enum { SENTENCE_MAX = 8 << 10, RESOLVE_MS = 10000 };

static bool has_sasl(enum security_protocol p) {
    return p == PROTOCOL_SASL_PLAINTEXT || p == PROTOCOL_SASL_SSL;
}

static int set_mechanism(struct client_security *s, const char *key, const char *name, struct strbuf *error) {
    s->mechanism = sasl_mechanism(kstr_of(name));
    if (s->mechanism) return 0;
    strbuf_addf(
        error,
        "%s=%s is not supported; the choices are GSSAPI, OAUTHBEARER, PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512",
        key, name);
    return OE_INVALID;
}

/* As in Java, each comes from the first login module that has it: one for Kerberos may stand before that. */
static void set_credentials(struct client_security *s) {
    if (!s->jaas) return;

    const char *token = jaas_option(s->jaas, NULL, "tokenauth");
    s->who = (struct sasl_credentials){.user = jaas_option(s->jaas, NULL, "username"),
                                       .password = jaas_option(s->jaas, NULL, "password"),
                                       .token = token && !strcasecmp(token, "true")};
}

static int create(struct client_security **out, enum security_protocol protocol,
                  const struct tls_settings *settings, struct strbuf *error) {
    struct client_security *s = xcalloc(1, sizeof *s);
    struct tls_context tls = {0};
    s->protocol = protocol;
    int err = client_security_has_tls(s) ? tls_context_open(settings, TLS_CLIENT, &tls, error) : 0;
    tls_cell_init(&s->tls, &tls);
    if (err) client_security_free(s);
    *out = err ? NULL : s;
    return err;
}

static int undo(struct client_security **out, int err) {
    client_security_free(*out);
    *out = NULL;
    return err;
}

static int read_bearer(struct client_security *s, const char *(*get)(const void *from, const char *name),
                       const void *from, bool node, struct strbuf *error) {
    return bearer_read(&s->bearer, get, from, s->jaas, node, error);
}

typedef const char *getter(const void *from, const char *name);

/* Sets up the mechanisms that log in without a password; OE_NOTFOUND: this is not one of them. */
static int read_others(struct client_security *s, getter *get, const void *from, bool node,
                       struct strbuf *error) {
    if (s->mechanism == &sasl_oauthbearer) return read_bearer(s, get, from, node, error);
    if (s->mechanism != &sasl_gssapi) return OE_NOTFOUND;
    int err = kerberos_open_user(s->jaas, get(from, "sasl.kerberos.service.name"), &s->kerberos, error);
    s->who.kerberos = s->kerberos;
    return err;
}

/* sasl.jaas.config, as Java's clients have it, or sasl.username and sasl.password, as librdkafka's. */
static int read_login(struct client_security *s, const char *(*get)(const void *from, const char *name),
                      const void *from, const struct config_outside *outside, struct strbuf *error) {
    const char *name = get(from, "sasl.mechanism"), *module = get(from, "sasl.jaas.config");
    if (!name) name = get(from, "sasl.mechanisms");
    int err = set_mechanism(s, "sasl.mechanism", name ? name : "GSSAPI", error);
    if (!err && (module || !get(from, "sasl.username")))
        err = jaas_of_client(module, outside, &s->jaas, error);
    if (strimzi_is_handler(get(from, "sasl.login.callback.handler.class")))
        strimzi_take_environment(s->jaas, outside);
    if (!err) err = read_others(s, get, from, false, error);
    if (err != OE_NOTFOUND) return err;
    set_credentials(s);
    if (!s->who.user) s->who.user = s->user = secret_copy(get(from, "sasl.username"));
    if (!s->who.password) s->who.password = s->password = secret_copy(get(from, "sasl.password"));
    s->who.has_keys = get(from, SCRAM_KEYS_GIVEN) != NULL;
    if (s->who.user && s->who.password) return 0;
    strbuf_adds(error, "the user name is missing: set sasl.jaas.config, or sasl.username and sasl.password");
    return OE_INVALID;
}

/* A node refuses to start with such options; a command only says so, because they may be meant for other
 * programs in the same shell. */
static void warn_of_jvm_options(void) {
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    if (jvm_check(&why)) LOG_LIMITED(LOG_WARN, "client", "%s", strbuf_str(&why));
    strbuf_free(&why);
}

int client_security_read(struct client_security **out, const char *(*get)(const void *from, const char *name),
                         const void *from, const struct config_outside *outside, struct strbuf *error) {
    return client_security_read_sharing(out, get, from, outside, NULL, error);
}

int client_security_read_sharing(struct client_security **out, getter *get, const void *from,
                                 const struct config_outside *outside, struct revocation *points,
                                 struct strbuf *error) {
    const char *name = get(from, "security.protocol");
    int protocol = name ? security_protocol_parse(name) : PROTOCOL_PLAINTEXT;
    struct tls_settings tls;
    *out = NULL;
    if (protocol < 0) {
        strbuf_addf(error, "security.protocol=%s is not one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL",
                    name);
        return OE_INVALID;
    }
    if (protocol == PROTOCOL_PLAINTEXT) return 0;
    if (outside) warn_of_jvm_options();
    tls_settings_read(&tls, get, from);
    tls.points = points;
    int err = create(out, (enum security_protocol)protocol, &tls, error);
    tls_settings_free(&tls);
    if (!err && has_sasl((enum security_protocol)protocol)) err = read_login(*out, get, from, outside, error);
    return err ? undo(out, err) : 0;
}

struct listener_values {
    const struct config *config;
    const char *listener, *mechanism;
};

static const char *of_listener(const void *from, const char *name) {
    const struct listener_values *v = from;
    if (config_find(name) < 0) return NULL; /* a setting that only clients have */
    return config_for_listener(v->config, v->listener, v->mechanism, (enum cfg_id)config_find(name));
}

/* The node's own credentials are in the login module that also lists the users. */
static int log_in_as_node(struct client_security *s, const struct config *c, const char *listener,
                          struct strbuf *error) {
    const char *controllers = config_listeners(c)->controller_name;
    enum cfg_id id = controllers && !strcmp(listener, controllers) ? CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL
                                                                   : CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL;
    const char *name = config_string(c, id);
    int err = set_mechanism(s, config_def(id)->name, name, error);
    if (!err) err = jaas_of_listener(c, listener, name, &s->jaas, error);
    struct listener_values values = {c, listener, name};
    if (!err) err = read_others(s, of_listener, &values, true, error);
    if (err != OE_NOTFOUND) return err;
    set_credentials(s);
    if (s->who.user && s->who.password) return 0;
    strbuf_addf(error,
                "this node cannot log in to other nodes on listener %s: username=\"…\" and password=\"…\" "
                "are missing in its sasl.jaas.config for %s",
                listener, name);
    return OE_INVALID;
}

int client_security_of_listener(struct client_security **out, const struct config *c, const char *listener,
                                enum security_protocol protocol, struct strbuf *error) {
    struct tls_settings tls;
    *out = NULL;
    if (protocol == PROTOCOL_PLAINTEXT) return 0;
    tls_settings_of_listener(&tls, c, listener, protocol == PROTOCOL_SASL_SSL);
    int err = create(out, protocol, &tls, error);
    tls_settings_free(&tls);
    if (!err && has_sasl(protocol)) err = log_in_as_node(*out, c, listener, error);
    return err ? undo(out, err) : 0;
}

/* Takes over the settings. */
static void renew(struct client_security *s, struct tls_settings *settings, const char *whose,
                  const char *name) {
    struct tls_context next;
    struct strbuf why;
    uint8_t digest[sizeof s->refused];
    tls_settings_digest(settings, digest);
    if (memcmp(digest, s->tls.now.made_from, sizeof digest) != 0 &&
        memcmp(digest, s->refused, sizeof digest) != 0) {
        strbuf_init(&why, SENTENCE_MAX);
        settings->points = s->tls.now.points;
        if (tls_context_open(settings, TLS_CLIENT, &next, &why)) {
            memcpy(s->refused, digest, sizeof digest);
            LOG_ERROR("server", "%s%s keep using the previous key and trust stores: %s", whose, name,
                      strbuf_str(&why));
        } else {
            tls_cell_set(&s->tls, &next);
        }
        strbuf_free(&why);
    }
    tls_settings_free(settings);
}

void client_security_follow(struct client_security *s, const struct config *c, const char *listener) {
    struct tls_settings settings;
    if (!client_security_has_tls(s)) return;
    tls_settings_of_listener(&settings, c, listener, s->protocol == PROTOCOL_SASL_SSL);
    renew(s, &settings, "connections to listeners ", listener);
}

void client_security_reload(struct client_security *s, getter *get, const void *from, const char *whose) {
    struct tls_settings settings;
    if (!client_security_has_tls(s)) return;
    tls_settings_read(&settings, get, from);
    renew(s, &settings, whose, "");
}

struct host_limits {
    struct allowed_hosts allowed;
    const char *refusal;
    struct arena arena;
    struct host_limits *next;

    /* Used only in the first entry of the list, for connections to the identity provider. */
    struct http_guard guard;
    struct resolved provider;
};

static const char *find_refusal(const struct host_limits *limits, const char *host, const char *address,
                                int port) {
    for (; limits; limits = limits->next)
        if (allowed_hosts_judge(&limits->allowed, host, address, port) != HOST_ALLOWED)
            return limits->refusal;
    return NULL;
}

static int resolve_provider(struct http_guard *guard, const char *host, int port,
                            const char *addresses[HTTP_ADDRESSES], const char **why) {
    struct host_limits *limits = container_of(guard, struct host_limits, guard);

    /* A URL has its IPv6 address in brackets. */
    char name[RESOLVE_NAME];
    const char *start = host + (*host == '[');
    snprintf(name, sizeof name, "%.*s", (int)strcspn(start, "]"), start);
    *why = "its host name cannot be resolved";
    if (resolve_addresses(name, RESOLVE_MS, &limits->provider)) return OE_NOTFOUND;

    int n = 0;
    for (int i = 0; i < limits->provider.n && n < HTTP_ADDRESSES; i++) {
        *why = find_refusal(limits, name, limits->provider.at[i], port);
        if (!*why) addresses[n++] = limits->provider.at[i];
    }
    return n ? n : OE_INVALID;
}

int client_security_limit_hosts(struct client_security *s, const char *key, const char *list,
                                struct strbuf *error) {
    struct host_limits *limits = xcalloc(1, sizeof *limits);
    arena_init(&limits->arena, SIZE_MAX);
    limits->refusal = text_format(&limits->arena, "this host is not listed in %s", key);
    limits->next = s->hosts;
    s->hosts = limits;

    limits->guard.resolve = resolve_provider;
    if (s->bearer) bearer_set_guard(s->bearer, &limits->guard);
    return allowed_hosts_parse(&limits->allowed, key, list, &limits->arena, error);
}

const char *client_security_bars_host(const struct client_security *s, const char *host, const char *address,
                                      int port) {
    return s ? find_refusal(s->hosts, host, address, port) : NULL;
}

void client_security_free(struct client_security *s) {
    if (!s) return;

    for (struct host_limits *limits; (limits = s->hosts);) {
        s->hosts = limits->next;
        arena_free(&limits->arena);
        free(limits);
    }
    bearer_free(s->bearer);
    kerberos_free(s->kerberos);
    jaas_free(s->jaas);
    secret_free(s->user);
    secret_free(s->password);
    tls_cell_free(&s->tls);
    free(s);
}
