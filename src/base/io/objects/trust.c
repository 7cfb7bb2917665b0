#include "base/io/objects/trust.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/net/connect.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"

struct trust {
    struct http_tls hooks;
    const char *bundle;
    struct mutex lock;       /* guards the fields below */
    X509_STORE *authorities; /* NULL: not read yet */
};

static X509_STORE *read_authorities(const char *bundle) {
    static const char *const files[] = {"/etc/ssl/certs/ca-certificates.crt",
                                        "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                                        "/etc/ssl/cert.pem"};
    X509_STORE *authorities = X509_STORE_new();
    if (!authorities) abort();

    if (!bundle) {
        X509_STORE_set_default_paths(authorities);
        for (size_t i = 0; i < sizeof files / sizeof *files; i++)
            if (X509_STORE_load_file(authorities, files[i])) break;
    } else if (!X509_STORE_load_file(authorities, bundle)) {
        LOG_LIMITED(LOG_ERROR, "objects", "AWS_CA_BUNDLE or ca_bundle: no certificate can be read from %s",
                    bundle);
        X509_STORE_free(authorities);
        authorities = NULL;
    }
    ERR_clear_error();
    return authorities;
}

static bool configure_connection(const struct http_tls *hooks, SSL_CTX *context, const char *host) {
    struct trust *trust = container_of(hooks, struct trust, hooks);
    mutex_lock(&trust->lock);
    if (!trust->authorities) trust->authorities = read_authorities(trust->bundle);
    X509_STORE *authorities = trust->authorities;
    mutex_unlock(&trust->lock);
    if (!authorities || !SSL_CTX_set1_verify_cert_store(context, authorities)) return false;

    X509_VERIFY_PARAM *expected = SSL_CTX_get0_param(context);
    X509_VERIFY_PARAM_set_hostflags(expected, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    if (connect_is_numeric(host)) return X509_VERIFY_PARAM_set1_ip_asc(expected, host);
    return X509_VERIFY_PARAM_set1_host(expected, host, 0);
}

static void trust_free(struct http_tls *hooks) {
    struct trust *trust = container_of(hooks, struct trust, hooks);
    X509_STORE_free(trust->authorities);
    mutex_destroy(&trust->lock);
    free(trust);
}

struct http_client *trusting_client_create(http_proxy_rule *proxy_rule, const char *bundle) {
    struct trust *trust = xmalloc(sizeof *trust);
    *trust = (struct trust){{configure_connection, trust_free}, bundle};
    mutex_init(&trust->lock);

    struct http_client *client = http_client_create(proxy_rule);
    http_client_set_tls(client, &trust->hooks);
    return client;
}
