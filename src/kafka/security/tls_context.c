#include "kafka/security/tls_context.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/tls/tls.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/text.h"
#include "kafka/security/jvm.h"
#include "kafka/security/revocation.h"
#include "kafka/security/tls_parts.h"

/* ---- settings ---- */

static const struct {
    enum cfg_id id;
    size_t at; /* in struct tls_settings */
} fields[] = {
#define FIELD(id, member)                                                                                    \
    { id, offsetof(struct tls_settings, member) }
    FIELD(CFG_SSL_KEYSTORE_TYPE, keystore.type),
    FIELD(CFG_SSL_KEYSTORE_LOCATION, keystore.location),
    FIELD(CFG_SSL_KEYSTORE_PASSWORD, keystore.password),
    FIELD(CFG_SSL_KEY_PASSWORD, keystore.key_password),
    FIELD(CFG_SSL_KEYSTORE_KEY, keystore.key),
    FIELD(CFG_SSL_KEYSTORE_CERTIFICATE_CHAIN, keystore.certificates),
    FIELD(CFG_SSL_TRUSTSTORE_TYPE, truststore.type),
    FIELD(CFG_SSL_TRUSTSTORE_LOCATION, truststore.location),
    FIELD(CFG_SSL_TRUSTSTORE_PASSWORD, truststore.password),
    FIELD(CFG_SSL_TRUSTSTORE_CERTIFICATES, truststore.certificates),
    FIELD(CFG_SSL_ENABLED_PROTOCOLS, protocols),
    FIELD(CFG_SSL_CIPHER_SUITES, ciphers),
    FIELD(CFG_SSL_CLIENT_AUTH, client_auth),
    FIELD(CFG_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM, identification),
#undef FIELD
};

/* Fills in a store that the settings do not name from the JVM's options; property:
 * "javax.net.ssl.keyStore". */
static void take_jvm_store(struct tls_settings *s, struct keystore_settings *store, const char *property) {
    if (store->location || store->certificates) return;
    const char *location = jvm_property(&s->memory, property);
    if (!location || !*location || !strcmp(location, "NONE")) return;

    const char *type = jvm_property(&s->memory, text_format(&s->memory, "%sType", property));
    const char *password = jvm_property(&s->memory, text_format(&s->memory, "%sPassword", property));
    *store = (struct keystore_settings){
        .type = type ? type : "PKCS12", .location = location, .password = password, .jvm_property = property};
}

void tls_settings_read(struct tls_settings *s, const char *(*get)(const void *from, const char *name),
                       const void *from) {
    *s = (struct tls_settings){0};
    secret_arena_init(&s->memory);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        const struct config_def *def = config_def(fields[i].id);
        const char *value = get(from, def->name);
        if (!value) value = def->fallback;
        *(const char **)((char *)s + fields[i].at) =
            value ? text_trim(&s->memory, text_copy(&s->memory, value)) : NULL;
    }

    const char *lists = get(from, "ssl.crl.location");
    s->revocation_file = lists && *lists ? text_copy(&s->memory, lists) : NULL;
    s->checks_revocation = jvm_flag("com.sun.net.ssl.checkRevocation");
    s->asks_distribution_points = jvm_flag("com.sun.security.enableCRLDP");
    take_jvm_store(s, &s->truststore, "javax.net.ssl.trustStore");
}

void tls_settings_of_https(struct tls_settings *s, const char *(*get)(const void *from, const char *name),
                           const void *from) {
    tls_settings_read(s, get, from);
    take_jvm_store(s, &s->keystore, "javax.net.ssl.keyStore");
}

struct listener_values {
    const struct config *config;
    const char *listener;
};

static const char *of_listener(const void *from, const char *name) {
    const struct listener_values *v = from;
    int id = config_find(name);
    return id < 0 ? NULL : config_for_listener(v->config, v->listener, NULL, (enum cfg_id)id);
}

void tls_settings_of_listener(struct tls_settings *s, const struct config *c, const char *listener,
                              bool sasl) {
    struct listener_values v = {c, listener};
    tls_settings_read(s, of_listener, &v);
    const char *own =
        text_format(&s->memory, "listener.name.%s.ssl.client.auth", text_lower(&s->memory, listener));
    if (sasl && !config_raw(c, own)) s->client_auth = "none";
}

void tls_settings_free(struct tls_settings *s) { secret_arena_free(&s->memory); }

/* ---- a context ---- */

static int refuse(struct strbuf *error, const char *text, const char *value) {
    strbuf_addf(error, text, value);
    ERR_clear_error();
    return OE_INVALID;
}

static int set_protocols(SSL_CTX *c, const char *text, struct strbuf *error) {
    struct arena scratch;
    uint64_t off = SSL_OP_NO_TLSv1_2 | SSL_OP_NO_TLSv1_3;
    int err = 0;
    arena_init(&scratch, SIZE_MAX);
    struct config_list names = text_list(&scratch, text);
    for (int32_t i = 0; i < names.n && !err; i++) {
        if (!strcmp(names.items[i], "TLSv1.2"))
            off &= ~(uint64_t)SSL_OP_NO_TLSv1_2;
        else if (!strcmp(names.items[i], "TLSv1.3"))
            off &= ~(uint64_t)SSL_OP_NO_TLSv1_3;
        else if (strncmp(names.items[i], "TLSv1", 5) != 0 && strncmp(names.items[i], "SSLv", 4) != 0)
            err = refuse(error, "ssl.enabled.protocols: %s is not a TLS version; use TLSv1.2,TLSv1.3",
                         names.items[i]);
    }
    if (!names.n) off = 0;
    if (!err && off == (SSL_OP_NO_TLSv1_2 | SSL_OP_NO_TLSv1_3))
        err = refuse(error,
                     "ssl.enabled.protocols=%s: versions before TLSv1.2 are not safe; use TLSv1.2,TLSv1.3",
                     text);
    arena_free(&scratch);
    SSL_CTX_set_options(c, off);
    if (!err && !SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION)) err = OE_INVALID;
    return err;
}

#define SECURITY_LEVEL "@SECLEVEL="

/* An item @SECLEVEL=n among the suites sets the least strength of keys and signatures, as in OpenSSL. */
static bool take_security_level(SSL_CTX *c, const char *item) {
    enum { LEVEL_MAX = 5 };
    int64_t level;
    size_t n = strlen(SECURITY_LEVEL);
    if (strncmp(item, SECURITY_LEVEL, n) != 0 || !text_integer(item + n, 0, LEVEL_MAX, &level)) return false;
    SSL_CTX_set_security_level(c, (int)level);
    return true;
}

/* The names of TLS 1.3's suites are one list, those of older versions another, which OpenSSL names in its
 * own way. */
static int set_ciphers(SSL_CTX *c, const char *text, struct strbuf *error) {
    struct arena scratch;
    struct strbuf old, new;
    int err = 0;
    arena_init(&scratch, SIZE_MAX);
    strbuf_init(&old, 64 << 10);
    strbuf_init(&new, 64 << 10);
    struct config_list names = text_list(&scratch, text);
    for (int32_t i = 0; i < names.n && !err; i++) {
        if (take_security_level(c, names.items[i])) continue;
        const char *name = names.items[i], *theirs = OPENSSL_cipher_name(name);
        bool is_new = !strncmp(name, "TLS_", 4) && !strstr(name, "_WITH_");
        if (!strcmp(theirs, "(NONE)")) theirs = name;
        struct strbuf *to = is_new ? &new : &old;
        strbuf_addf(to, "%s%s", to->len ? ":" : "", theirs);
        SSL_CTX *trial = SSL_CTX_new(TLS_method());
        if (!(is_new ? SSL_CTX_set_ciphersuites(trial, name) : SSL_CTX_set_cipher_list(trial, theirs)))
            err = refuse(
                error, "ssl.cipher.suites: %s is not known; `openssl ciphers -stdname` lists the valid names",
                name);
        SSL_CTX_free(trial);
    }
    if (!err && (old.len || new.len)) {
        SSL_CTX_set_ciphersuites(c, strbuf_str(&new));
        if (old.len)
            SSL_CTX_set_cipher_list(c, strbuf_str(&old));
        else
            SSL_CTX_set_options(c, SSL_OP_NO_TLSv1_2);
        if (!new.len) SSL_CTX_set_options(c, SSL_OP_NO_TLSv1_3);
    }
    strbuf_free(&old);
    strbuf_free(&new);
    arena_free(&scratch);
    return err;
}

int tls_set_algorithms(SSL_CTX *side, const char *protocols, const char *ciphers, struct strbuf *error) {
    int err = protocols ? set_protocols(side, protocols, error) : 0;
    if (!err && ciphers) err = set_ciphers(side, ciphers, error);
    return err;
}

/* OpenSSL frees a store's lookups with the context, so one that looks nothing up can own the data. The usual
 * way, an index of ex_data, would be a global. */
struct kept {
    X509_LOOKUP_METHOD *method;
    void *data;
    void (*release)(void *data);
};

static void release_kept(X509_LOOKUP *lookup) {
    struct kept *kept = X509_LOOKUP_get_method_data(lookup);
    kept->release(kept->data);
    X509_LOOKUP_meth_free(kept->method);
    free(kept);
}

void tls_keep_with(SSL_CTX *side, void *data, void (*release)(void *data)) {
    struct kept *kept = xmalloc(sizeof *kept);
    *kept = (struct kept){X509_LOOKUP_meth_new("kept"), data, release};
    X509_LOOKUP *lookup =
        kept->method ? X509_STORE_add_lookup(SSL_CTX_get_cert_store(side), kept->method) : NULL;
    if (!lookup) abort();
    X509_LOOKUP_meth_set_free(kept->method, release_kept);
    X509_LOOKUP_set_method_data(lookup, kept);
}

/* Apache Kafka takes an unknown word behind a listener's prefix for `none`, and lets everybody in. */
static int set_client_auth(SSL_CTX *c, const char *how, struct strbuf *error) {
    if (!how || !strcasecmp(how, "none")) return 0;
    bool required = !strcasecmp(how, "required");
    if (!required && strcasecmp(how, "requested") != 0)
        return refuse(error, "ssl.client.auth=%s: expected required, requested or none", how);
    SSL_CTX_set_verify(c, SSL_VERIFY_PEER | (required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), NULL);
    return 0;
}

/* A session counts as long as the certificate that the client began it with; OpenSSL does not look again. */
static SSL_TICKET_RETURN judge_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key, size_t key_n,
                                      SSL_TICKET_STATUS status, void *arg) {
    (void)ssl, (void)key, (void)key_n, (void)arg;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    const X509 *shown = SSL_SESSION_get0_peer(session);
    if (shown && X509_cmp_current_time(X509_get0_notAfter(shown)) <= 0) return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

/* What both sides have. */
static int open_side(const struct tls_settings *s, struct tls_context *c, bool server, SSL_CTX **out,
                     struct strbuf *error) {
    static const uint8_t name[] = "ottla"; /* sessions of clients with certificates need one */
    SSL_CTX *side = *out = SSL_CTX_new(server ? TLS_server_method() : TLS_client_method());
    if (!side) abort();

    int err = tls_set_algorithms(side, s->protocols, s->ciphers, error);
    if (!err && c->keys) err = tls_keys_install(side, c->keys, error);
    if (!err && server) err = set_client_auth(side, s->client_auth, error);
    if (err) return err;
    if (server) {
        SSL_CTX_set_dh_auto(side, 1);
        SSL_CTX_set_options(side, SSL_OP_CIPHER_SERVER_PREFERENCE);
        SSL_CTX_set_num_tickets(side, 1);
        SSL_CTX_set_session_ticket_cb(side, NULL, judge_ticket, NULL);
        SSL_CTX_set_session_cache_mode(side, SSL_SESS_CACHE_OFF); /* clients keep them, in tickets */
        SSL_CTX_set_session_id_context(side, name, sizeof name - 1);
    } else {
        SSL_CTX_set_verify(side, SSL_VERIFY_PEER, NULL);
    }
    c->beyond_openssl |= (c->keys && c->keys->next) || (s->ciphers && strstr(s->ciphers, SECURITY_LEVEL));
    return SSL_CTX_get_verify_mode(side) == SSL_VERIFY_NONE ? 0
                                                            : tls_trust_install(side, server, s, c, error);
}

static void digest_value(EVP_MD_CTX *d, const char *value, bool is_file) {
    struct fs_stat st = {0};
    if (value && is_file && fs_stat(fs_real(), value, &st)) st.mtime_ms = -1;
    EVP_DigestUpdate(d, value ? value : "-", value ? strlen(value) + 1 : 1);
    EVP_DigestUpdate(d, &st.mtime_ms, sizeof st.mtime_ms);
}

void tls_settings_digest(const struct tls_settings *s, uint8_t digest[32]) {
    EVP_MD_CTX *d = EVP_MD_CTX_new();
    if (!d || !EVP_DigestInit_ex(d, EVP_sha256(), NULL)) abort();
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        const char *value = *(const char *const *)((const char *)s + fields[i].at);
        digest_value(d, value, value == s->keystore.location || value == s->truststore.location);
    }
    digest_value(d, s->revocation_file, true);
    EVP_DigestFinal_ex(d, digest, NULL);
    EVP_MD_CTX_free(d);
}

int tls_context_open(const struct tls_settings *s, unsigned sides, struct tls_context *c,
                     struct strbuf *error) {
    *c = (struct tls_context){.checks_names = !s->identification || *s->identification};
    tls_settings_digest(s, c->made_from); /* before the files are read: a change in between is seen later */
    if (s->checks_revocation && s->asks_distribution_points)
        c->points = s->points ? revocation_ref(s->points) : revocation_create();

    int err = keystore_open_keys(&s->keystore, &c->keys, error);
    if (!err) err = keystore_open_trusted(&s->truststore, &c->trusted, error);
    if (!err && sides & TLS_SERVER && !c->keys)
        err = refuse(error, "ssl.keystore.location is missing: %s",
                     "a listener with TLS needs a certificate and its key");
    if (!err && sides & TLS_SERVER) err = open_side(s, c, true, &c->server, error);
    if (!err && sides & TLS_CLIENT) err = open_side(s, c, false, &c->client, error);
    if (err) tls_context_close(c);
    return err;
}

void tls_context_close(struct tls_context *c) {
    SSL_CTX_free(c->server);
    SSL_CTX_free(c->client);
    keystore_free(c->keys);
    keystore_free(c->trusted);
    revocation_unref(c->points);
    *c = (struct tls_context){0};
}

/* ---- the newest ---- */

void tls_cell_init(struct tls_cell *cell, struct tls_context *c) {
    mutex_init(&cell->lock);
    cell->now = *c;
    *c = (struct tls_context){0};
}

void tls_cell_set(struct tls_cell *cell, struct tls_context *next) {
    mutex_lock(&cell->lock);
    struct tls_context old = cell->now;
    cell->now = *next;
    mutex_unlock(&cell->lock);
    *next = (struct tls_context){0};
    tls_context_close(&old);
}

void tls_cell_free(struct tls_cell *cell) {
    tls_context_close(&cell->now);
    mutex_destroy(&cell->lock);
}

bool tls_cell_end(struct tls_cell *cell, char day[AUTHORITY_DATE], int *days_left) {
    mutex_lock(&cell->lock);
    const X509 *x = NULL;
    for (const struct keystore *k = cell->now.keys; k; k = k->next) {
        const X509 *own = sk_X509_value(k->chain, 0);
        int left = authority_days_left(own);
        if (!x || authority_days_left(x) < 0 || (left >= 0 && left < authority_days_left(x))) x = own;
    }
    if (x) {
        authority_end(x, day);
        *days_left = authority_days_left(x);
    }
    mutex_unlock(&cell->lock);
    return x != NULL;
}

struct tls *tls_cell_accept(struct tls_cell *cell, int fd) {
    mutex_lock(&cell->lock);
    struct tls *t = tls_server(cell->now.server, fd);
    mutex_unlock(&cell->lock);
    return t;
}

struct tls *tls_cell_connect(struct tls_cell *cell, int fd, const char *host) {
    mutex_lock(&cell->lock);
    struct tls *t = tls_client(cell->now.client, fd, host, cell->now.checks_names);
    mutex_unlock(&cell->lock);
    return t;
}
