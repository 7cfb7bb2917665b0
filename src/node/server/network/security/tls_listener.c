#include "node/server/network/security/tls_listener.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/text.h"
#include "kafka/security/subject.h"

enum { SENTENCE_MAX = 8 << 10 };

static unsigned sides(const struct tls_listener *l) {
    return l->inter_broker ? TLS_SERVER | TLS_CLIENT : TLS_SERVER;
}

/* Opens a context with these settings. An inter-broker listener must be able to connect to itself. */
static int open_context(const struct tls_listener *l, const struct tls_settings *s, struct tls_context *c,
                        struct strbuf *error) {
    int err = tls_context_open(s, sides(l), c, error);
    if (!err && l->inter_broker) err = tls_context_try(c, c, error);
    if (err) tls_context_close(c);
    return err;
}

/* The same for a replacement: during the change, old and new settings must accept each other too. */
static int open_next(const struct tls_listener *l, const struct config *config, struct tls_settings *s,
                     struct tls_context *c, struct strbuf *error) {
    const struct tls_context *now = &l->cell.now;
    s->points = now->points;
    int err = tls_context_open(s, sides(l), c, error);
    if (!err)
        err = tls_context_may_follow(now, c, config_bool(config, CFG_SSL_ALLOW_DN_CHANGES),
                                     config_bool(config, CFG_SSL_ALLOW_SAN_CHANGES), error);
    if (!err && l->inter_broker) err = tls_context_try(now, c, error);
    if (!err && l->inter_broker) err = tls_context_try(c, now, error);
    if (err) tls_context_close(c);
    return err;
}

int tls_listener_open(const struct config *c, const struct listener *of, struct tls_listener **out,
                      struct strbuf *error) {
    struct tls_settings s;
    struct tls_context context = {0};
    *out = NULL;
    if (of->protocol != PROTOCOL_SSL && of->protocol != PROTOCOL_SASL_SSL) return 0;
    struct tls_listener *l = xcalloc(1, sizeof *l);
    l->name = xstrdup(of->name);
    l->sasl = of->protocol == PROTOCOL_SASL_SSL;
    l->inter_broker = of->inter_broker;
    tls_settings_of_listener(&s, c, of->name, l->sasl);
    if (l->sasl && strcmp(config_string(c, CFG_SSL_CLIENT_AUTH), "none") != 0)
        LOG_WARN("server",
                 "ssl.client.auth does not apply to listener %s, because it uses SASL; set "
                 "listener.name.%s.ssl.client.auth to apply it there",
                 of->name, text_lower(&s.memory, of->name));
    strbuf_addf(error, "listener %s: ", of->name);
    int err = subject_rules_parse(config_for_listener(c, of->name, NULL, CFG_SSL_PRINCIPAL_MAPPING_RULES),
                                  &l->rules, error);
    if (!err) err = open_context(l, &s, &context, error);
    if (!err && strcasecmp(s.client_auth, "none") != 0 && !context.trusted)
        LOG_WARN("server",
                 "listener %s has no trust store, so it accepts a client certificate from any public CA. Set "
                 "ssl.truststore.location",
                 of->name);
    tls_settings_free(&s);
    tls_cell_init(&l->cell, &context);
    if (err)
        tls_listener_free(l);
    else
        strbuf_reset(error);
    *out = err ? NULL : l;
    return err;
}

void tls_listener_free(struct tls_listener *l) {
    if (!l) return;
    tls_cell_free(&l->cell);
    subject_rules_free(l->rules);
    free(l->name);
    free(l);
}

void tls_listener_follow(struct tls_listener *l, const struct config *c) {
    struct tls_settings s;
    struct tls_context next;
    struct strbuf why;
    uint8_t digest[sizeof l->refused];
    tls_settings_of_listener(&s, c, l->name, l->sasl);
    tls_settings_digest(&s, digest);
    bool changed = memcmp(digest, l->cell.now.made_from, sizeof digest) != 0;
    if (changed && memcmp(digest, l->refused, sizeof digest) != 0) {
        strbuf_init(&why, SENTENCE_MAX);
        if (open_next(l, c, &s, &next, &why)) {
            memcpy(l->refused, digest, sizeof digest);
            LOG_ERROR("server", "listener %s keeps its certificate; the new one is refused: %s", l->name,
                      strbuf_str(&why));
        } else {
            tls_cell_set(&l->cell, &next);
            LOG_INFO("server", "listener %s has loaded new key and trust stores", l->name);
        }
        strbuf_free(&why);
    }
    tls_settings_free(&s);
}

int tls_listener_check(const struct tls_listener *l, const struct config *next, struct strbuf *error) {
    struct tls_settings s;
    struct tls_context context;
    uint8_t digest[sizeof l->refused];
    tls_settings_of_listener(&s, next, l->name, l->sasl);
    tls_settings_digest(&s, digest);
    int err = 0;
    if (memcmp(digest, l->cell.now.made_from, sizeof digest) != 0) {
        err = open_next(l, next, &s, &context, error);
        if (!err) tls_context_close(&context);
    }
    tls_settings_free(&s);
    return err;
}
