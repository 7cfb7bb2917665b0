/* Keys and certificates come out of the stores as PEM, and reach librdkafka by files in memory
 * (memfd_create), which no other user can open: it reads whole chains only from files. They stay open for
 * the clients that are created later, until the process ends. */
#include "cli/records/librdkafka_security.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "cli/outside.h"
#include "cli/records/librdkafka_carrier.h"
#include "kafka/config/listeners.h"
#include "kafka/security/jaas_source.h"
#include "kafka/security/tls_context.h"

enum { CIPHERS_MAX = 64 << 10, SENTENCE_MAX = 8 << 10 };

struct securing {
    rd_kafka_conf_t *conf;
    const char *(*get)(const void *from, const char *name);
    const void *from;
    struct strbuf *error;
    struct strbuf own_error; /* why ottla's own client cannot use these settings; empty: it can */
};

bool rdk_secures(const char *name) {
    static const char *const stores[] = {"ssl.keystore.",         "ssl.truststore.",
                                         "ssl.key.password",      "ssl.enabled.protocols",
                                         "ssl.protocol",          "ssl.provider",
                                         "ssl.cipher.suites",     "ssl.endpoint.identification.algorithm",
                                         "ssl.keymanager.",       "ssl.trustmanager.",
                                         "ssl.engine.factory.",   "ssl.secure.random.",
                                         "security.protocol",     "security.providers",
                                         "sasl.jaas.config",      "sasl.mechanism",
                                         "sasl.client.callback.", "sasl.login.",
                                         "sasl.kerberos.ticket."};
    for (size_t i = 0; i < sizeof stores / sizeof *stores; i++)
        if (!strncmp(name, stores[i], strlen(stores[i]))) return strcmp(name, "sasl.mechanisms") != 0;
    return false;
}

static int set(struct securing *s, const char *name, const char *value) {
    char why[300];
    if (!value || rdk()->conf_set(s->conf, name, value, why, sizeof why) == RD_KAFKA_CONF_OK) return 0;
    strbuf_addf(s->error, "%s: %s", name, why);
    return OE_INVALID;
}

/* ---- TLS ---- */

/* Only librdkafka can do without verifying. */
static bool verifies(const struct securing *s) {
    const char *value = s->get(s->from, "enable.ssl.certificate.verification");
    return !value || strcasecmp(value, "false") != 0;
}

/* key NULL: the certificates. */
static int set_pem(struct securing *s, const char *name, EVP_PKEY *key, const STACK_OF(X509) * certificates) {
    char path[40];
    int fd = memfd_create(name, MFD_CLOEXEC);
    FILE *f = fd < 0 ? NULL : fdopen(dup(fd), "w");
    bool ok = f != NULL;
    if (ok && key) ok = PEM_write_PKCS8PrivateKey(f, key, NULL, NULL, 0, NULL, NULL);
    for (int i = 0; ok && !key && i < sk_X509_num(certificates); i++)
        ok = PEM_write_X509(f, sk_X509_value(certificates, i));
    if (f && fclose(f)) ok = false;
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (ok) return set(s, name, path);
    strbuf_addf(s->error, "%s is not supported by librdkafka", name);
    return OE_INVALID;
}

/* librdkafka sets only the suites of TLS 1.2, by OpenSSL's names. */
static int set_ciphers(struct securing *s, const char *names) {
    struct strbuf list;
    char name[128];
    strbuf_init(&list, CIPHERS_MAX);
    for (const char *p = names ? names : ""; *p;) {
        p += strspn(p, ", ");
        size_t n = strcspn(p, ", ");
        snprintf(name, sizeof name, "%.*s", (int)n, p);
        p += n;
        const char *theirs = OPENSSL_cipher_name(name);
        if (n && (strncmp(name, "TLS_", 4) != 0 || strstr(name, "_WITH_")))
            strbuf_addf(&list, "%s%s", list.len ? ":" : "", strcmp(theirs, "(NONE)") != 0 ? theirs : name);
    }
    int err = list.len ? set(s, "ssl.cipher.suites", strbuf_str(&list)) : 0;
    strbuf_free(&list);
    return err;
}

/* librdkafka calls this for each certificate of a broker's chain, with OpenSSL's verdict in *fault. */
static int accept_any_purpose(rd_kafka_t *client, const char *broker, int32_t id, int *fault, int depth,
                              const char *der, size_t n, char *why, size_t why_size, void *opaque) {
    if (*fault == X509_V_ERR_INVALID_PURPOSE) {
        X509 *certificate = d2i_X509(NULL, (const uint8_t **)&der, (long)n);
        if (certificate && tls_allows_any_purpose(certificate, depth == 0)) *fault = X509_V_OK;
        X509_free(certificate);
    }

    if (*fault != X509_V_OK) snprintf(why, why_size, "%s", X509_verify_cert_error_string(*fault));
    return *fault == X509_V_OK;
}

static int set_tls(struct securing *s) {
    struct tls_settings t;
    struct keystore *keys = NULL, *trusted = NULL;
    tls_settings_read(&t, s->get, s->from);
    int err = keystore_open_keys(&t.keystore, &keys, s->error);
    if (!err) err = keystore_open_trusted(&t.truststore, &trusted, s->error);
    if (!err && keys) err = set_pem(s, "ssl.key.location", keys->key, NULL);
    if (!err && keys) err = set_pem(s, "ssl.certificate.location", NULL, keys->chain);
    if (!err && trusted) err = set_pem(s, "ssl.ca.location", NULL, trusted->trusted);
    if (!err) err = set_ciphers(s, t.ciphers);
    if (verifies(s)) rdk()->conf_set_ssl_cert_verify_cb(s->conf, accept_any_purpose);
    if (!err)
        err = set(s, "ssl.endpoint.identification.algorithm",
                  t.identification && *t.identification ? t.identification : "none");
    keystore_free(keys);
    keystore_free(trusted);
    tls_settings_free(&t);
    return err;
}

/* ---- SASL ---- */

/* librdkafka takes only a user and a password from a login module. All other logins are performed by ottla's
 * own client, so if one gets here, that client has rejected its settings. */
static int set_login(struct securing *s, const char *mechanism, const struct jaas *j) {
    const char *class = jaas_class(j), *token = jaas_option(j, class, "tokenauth");
    bool has_password = mechanism && (!strcmp(mechanism, "PLAIN") || !strncmp(mechanism, "SCRAM-", 6));
    if (!has_password || (token && !strcasecmp(token, "true"))) {
        strbuf_adds(s->error, strbuf_str(&s->own_error));
        return OE_INVALID;
    }

    int err = set(s, "sasl.username", jaas_option(j, class, "username"));
    return err ? err : set(s, "sasl.password", jaas_option(j, class, "password"));
}

static int set_sasl(struct securing *s) {
    const char *mechanism = s->get(s->from, "sasl.mechanism"), *text = s->get(s->from, "sasl.jaas.config");
    struct jaas *j = NULL;
    int err = set(s, "sasl.mechanism", mechanism);
    if (!err && (text || !s->get(s->from, "sasl.username")))
        err = jaas_of_client(text, cli_outside(), &j, s->error);
    if (!err && j) err = set_login(s, mechanism, j);
    jaas_free(j);
    return err;
}

/* Does ottla's own client connect instead? */
static bool is_carried(struct securing *s) {
    struct client_security *security = NULL;
    /* What ours cannot do, librdkafka may. */
    client_security_read(&security, s->get, s->from, cli_outside(), &s->own_error);
    if (security && !verifies(s)) security->tls.now.beyond_openssl = false;
    bool is = carrier_is_needed(security);
    if (is)
        carrier_use(s->conf, security);
    else
        client_security_free(security);
    return is;
}

static int set_protocol(struct securing *s, enum security_protocol protocol) {
    bool has_sasl = protocol == PROTOCOL_SASL_PLAINTEXT || protocol == PROTOCOL_SASL_SSL;
    if (protocol != PROTOCOL_PLAINTEXT && is_carried(s)) return 0;

    int err = set(s, "security.protocol", security_protocol_name(protocol));
    if (!err && (protocol == PROTOCOL_SSL || protocol == PROTOCOL_SASL_SSL)) err = set_tls(s);
    if (!err && has_sasl) err = set_sasl(s);
    return err;
}

int rdk_secure(rd_kafka_conf_t *conf, const char *(*get)(const void *from, const char *name),
               const void *from, struct strbuf *error) {
    const char *name = get(from, "security.protocol");
    int protocol = name ? security_protocol_parse(name) : PROTOCOL_PLAINTEXT;
    if (protocol < 0) {
        strbuf_addf(error, "security.protocol=%s is not one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL",
                    name);
        return OE_INVALID;
    }

    struct securing s = {.conf = conf, .get = get, .from = from, .error = error};
    strbuf_init(&s.own_error, SENTENCE_MAX);
    int err = set_protocol(&s, (enum security_protocol)protocol);
    strbuf_free(&s.own_error);
    return err;
}
