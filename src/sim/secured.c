#include "sim/secured.h"

#define OPENSSL_SUPPRESS_DEPRECATED /* a random number generator of one's own */
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "client/security.h"
#include "sim/cluster.h"

enum { SENTENCE_MAX = 4096 };

static int draw(unsigned char *to, int n) {
    for (int i = 0; i < n; i++) to[i] = (unsigned char)sim_draw(sim_running);
    return 1;
}

static int always(void) { return 1; }

/* A certificate that signs itself and names every member, also those of a link's second cluster. */
static X509 *make_certificate(const struct cluster *c, EVP_PKEY *key) {
    char names[2 * CLUSTER_MEMBERS * (CLUSTER_NAME + 8)];
    int n = 0;
    X509V3_CTX v3;
    X509 *x = X509_new();
    for (int i = 0; i < c->members_n; i++)
        n += snprintf(names + n, sizeof names - (size_t)n, "%sDNS:%s", i ? "," : "", c->members[i].name);
    for (int i = 0; c->linked && i < CLUSTER_MEMBERS; i++)
        n += snprintf(names + n, sizeof names - (size_t)n, ",DNS:k2-%d", i + 1);
    X509_set_version(x, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(x), 1);
    ASN1_TIME_set_string(X509_getm_notBefore(x), "20200101000000Z"); /* OpenSSL asks the machine's clock */
    ASN1_TIME_set_string(X509_getm_notAfter(x), "99991231235959Z");
    X509_set_pubkey(x, key);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC, (const uint8_t *)c->name, -1, -1,
                               0);
    X509_set_issuer_name(x, X509_get_subject_name(x));
    X509V3_set_ctx(&v3, x, x, NULL, NULL, 0);
    X509_EXTENSION *hosts = X509V3_EXT_conf_nid(NULL, &v3, NID_subject_alt_name, names);
    X509_add_ext(x, hosts, -1);
    X509_EXTENSION_free(hosts);
    ASSERT(X509_sign(x, key, EVP_sha256()));
    return x;
}

static void override(struct secured *s, const char *key, const char *value, size_t n) {
    ASSERT(s->n < SECURED_OVERRIDES);
    s->overrides[s->n++] = xasprintf("%s=%.*s", key, (int)n, value);
}

static void ask_for_certificates(struct secured *s) {
    override(s, "listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:SSL", INT_MAX);
    override(s, "ssl.client.auth", "required", INT_MAX);
}

/* Nodes and clients are users of the listeners' login modules. */
static void ask_for_logins(struct secured *s) {
    static const char users[] =
        "org.apache.kafka.common.security.plain.PlainLoginModule required "
        "username=\"node\" password=\"node\" user_node=\"node\" user_client=\"client\";";
    override(s, "listener.security.protocol.map", "PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL", INT_MAX);
    override(s, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256", INT_MAX);
    override(s, "sasl.mechanism.inter.broker.protocol", "PLAIN", INT_MAX);
    override(s, "sasl.mechanism.controller.protocol", "PLAIN", INT_MAX);
    override(s, "listener.name.plaintext.plain.sasl.jaas.config", users, INT_MAX);
    override(s, "listener.name.controller.plain.sasl.jaas.config", users, INT_MAX);
    override(s, "connections.max.reauth.ms", "8000", INT_MAX);
    override(s, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", INT_MAX);
    override(s, "super.users", "User:node", INT_MAX);
    override(s, "allow.everyone.if.no.acl.found", "true", INT_MAX);
}

static void override_pem(struct secured *s, const char *key, BIO *pem) {
    char *text;
    long n = BIO_get_mem_data(pem, &text);
    override(s, key, text, (size_t)n);
}

static const char *get(const void *from, const char *name) {
    const struct secured *s = from;
    size_t n = strlen(name);
    if (!strcmp(name, "security.protocol")) return s->asks_for_login ? "SASL_SSL" : "SSL";
    if (!strcmp(name, "sasl.mechanism")) return "PLAIN";
    if (!strcmp(name, "sasl.username") || !strcmp(name, "sasl.password")) return "client";
    for (int i = 0; i < s->n; i++)
        if (!strncmp(s->overrides[i], name, n) && s->overrides[i][n] == '=') return s->overrides[i] + n + 1;
    return NULL;
}

static const char *get_for_guest(const void *from, const char *name) {
    return strcmp(name, "sasl.mechanism") ? get(from, name) : "SCRAM-SHA-256";
}

void secured_init(struct cluster *c) {
    static const RAND_METHOD from_the_seed = {.bytes = draw, .pseudorand = draw, .status = always};
    struct secured *s = &c->secured;
    if (c->linked && c != c->linked->home) {
        *s = c->linked->home->secured;
        s->is_borrowed = true;
        return;
    }

    RAND_set_rand_method(&from_the_seed);
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *x = make_certificate(c, key);
    BIO *private = BIO_new(BIO_s_mem()), *public = BIO_new(BIO_s_mem());
    PEM_write_bio_PKCS8PrivateKey(private, key, NULL, NULL, 0, NULL, NULL);
    PEM_write_bio_X509(public, x);
    s->asks_for_login = sim_draw(sim_running) % 2;
    override(s, "inter.broker.listener.name", "PLAINTEXT", INT_MAX);
    if (s->asks_for_login)
        ask_for_logins(s);
    else
        ask_for_certificates(s);
    override(s, "ssl.keystore.type", "PEM", INT_MAX);
    override(s, "ssl.truststore.type", "PEM", INT_MAX);
    override_pem(s, "ssl.keystore.key", private);
    override_pem(s, "ssl.keystore.certificate.chain", public);
    override_pem(s, "ssl.truststore.certificates", public);
    BIO_free(private);
    BIO_free(public);
    X509_free(x);
    EVP_PKEY_free(key);
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int err = client_security_read(&s->client, get, s, NULL, &error);
    if (!err && s->asks_for_login) err = client_security_read(&s->guest, get_for_guest, s, NULL, &error);
    ASSERT(!err);
    strbuf_free(&error);
}

const char *secured_client_setting(const struct secured *s, const char *name) { return get(s, name); }

void secured_free(struct secured *s) {
    if (s->is_borrowed) return;

    client_security_free(s->client);
    client_security_free(s->guest);
    for (int i = 0; i < s->n; i++) free(s->overrides[i]);
}
