/* libcurl makes a context of OpenSSL's for each connection, and cannot be given one. So the settings are
 * opened once, as for any client, and each of libcurl's contexts borrows from the result. */
#include "kafka/security/https.h"

#include <openssl/x509v3.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/net/connect.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "kafka/security/jaas.h"
#include "kafka/security/tls_parts.h"

struct https {
    struct http_tls hooks;
    struct tls_context context;
    char *protocols, *ciphers; /* as in struct tls_settings */
};

static bool expect_name(SSL_CTX *side, const char *host) {
    X509_VERIFY_PARAM *expected = SSL_CTX_get0_param(side);
    X509_VERIFY_PARAM_set_hostflags(expected, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);

    if (connect_is_numeric(host)) return X509_VERIFY_PARAM_set1_ip_asc(expected, host);
    return X509_VERIFY_PARAM_set1_host(expected, host, 0);
}

static bool configure_connection(const struct http_tls *hooks, SSL_CTX *side, const char *host) {
    const struct https *https = container_of(hooks, struct https, hooks);
    const struct tls_context *context = &https->context;

    struct strbuf unused; /* https_enable has reported what is wrong with them */
    strbuf_init(&unused, 0);
    int err = tls_set_algorithms(side, https->protocols, https->ciphers, &unused);
    strbuf_free(&unused);

    SSL_CTX_set_options(side, SSL_OP_NO_RENEGOTIATION);
    if (context->keys) tls_keys_borrow(side, context->keys);
    return !err && tls_trust_borrow(side, context->client) &&
           (!context->checks_names || expect_name(side, host));
}

static void https_free(struct http_tls *hooks) {
    struct https *https = container_of(hooks, struct https, hooks);
    tls_context_close(&https->context);
    free(https->protocols);
    free(https->ciphers);
    free(https);
}

int https_enable(struct http_client *client, const struct tls_settings *settings, struct strbuf *error) {
    struct tls_context context;
    int err = tls_context_open(settings, TLS_CLIENT, &context, error);
    if (err) return err;

    struct https *https = xmalloc(sizeof *https);
    *https = (struct https){.hooks = {configure_connection, https_free},
                            .context = context,
                            .protocols = settings->protocols ? xstrdup(settings->protocols) : NULL,
                            .ciphers = settings->ciphers ? xstrdup(settings->ciphers) : NULL};
    http_client_set_tls(client, &https->hooks);
    return 0;
}

/* By Kafka's name, or by Strimzi's. */
static const char *module_option(const void *jaas, const char *name) {
    if (!jaas) return NULL;

    char *strimzis = xasprintf("oauth.%s", name);
    bool is_of_strimzi = str_begins_with(name, "ssl.truststore.") || str_begins_with(name, "ssl.endpoint.");
    const char *value = jaas_option(jaas, NULL, name);
    if (!value && is_of_strimzi) value = jaas_option(jaas, NULL, strimzis);
    free(strimzis);
    return value;
}

int https_enable_for_provider(struct http_client *client, const struct jaas *jaas, struct strbuf *error) {
    struct tls_settings settings;
    tls_settings_of_https(&settings, module_option, jaas);
    int err = https_enable(client, &settings, error);
    tls_settings_free(&settings);
    return err;
}
