/* Settings → the rules on which go together → a file's or a text's bytes → its content → what was asked for.
 */
#include "kafka/security/keystore.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdarg.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/java/jstring.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/security/jks.h"
#include "kafka/security/pem.h"
#include "kafka/security/pkcs8.h"

enum { FILE_MAX = 16 << 20 };

/* One store in the making. */
struct opening {
    const struct keystore_settings *s;
    bool keys;        /* a key store */
    const char *kind; /* "keystore", "truststore": a part of its keys' names */
    struct keystore_content c;
    struct strbuf *error;
};

static int refuse(struct opening *o, const char *format, ...) __attribute__((format(printf, 2, 3)));

static int refuse(struct opening *o, const char *format, ...) {
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (o->s->jvm_property)
        strbuf_addf(o->error, "-D%s, which stands in for ssl.%s.…: ", o->s->jvm_property, o->kind);
    strbuf_adds(o->error, text);
    ERR_clear_error();
    return OE_INVALID;
}

static bool has_pem_type(const struct opening *o) { return o->s->type && !strcmp(o->s->type, "PEM"); }

/* ---- content ---- */

struct keystore *keystore_content_add(struct keystore_content *c, const char *alias, EVP_PKEY *key) {
    struct keystore **last = &c->keys;
    int n = 0;
    for (; *last; last = &(*last)->next) n++;
    if (n == KEYSTORE_KEYS_MAX) {
        EVP_PKEY_free(key);
        return NULL;
    }

    *last = xcalloc(1, sizeof **last);
    **last = (struct keystore){.alias = alias ? xstrdup(alias) : NULL, .key = key, .refs = 1};
    return *last;
}

static void content_free(struct keystore_content *c) {
    keystore_free(c->keys);
    sk_X509_pop_free(c->chain, X509_free);
    sk_X509_pop_free(c->trusted, X509_free);
}

void keystore_content_reset(struct keystore_content *c) {
    content_free(c);
    *c = (struct keystore_content){.chain = sk_X509_new_null(), .trusted = sk_X509_new_null()};
}

/* ---- PEM ---- */

static int decrypt_pem_key(struct opening *o, const char *name, const struct pem_block *b, EVP_PKEY **key) {
    if (!o->s->key_password)
        return refuse(o, "ssl.key.password is missing, and the private key of %s is encrypted", name);

    const uint8_t *p = b->der;
    X509_SIG *encrypted = d2i_X509_SIG(NULL, &p, (long)b->n);
    int err = encrypted ? pkcs8_decrypt(encrypted, o->s->key_password, key) : OE_MALFORMED;
    X509_SIG_free(encrypted);
    if (err == OE_INVALID) return refuse(o, "ssl.key.password does not open the private key of %s", name);
    if (err)
        return refuse(o,
                      "%s: the encryption of its private key is not supported; convert it with `openssl "
                      "pkcs8 -topk8 -v2 aes256`",
                      name);
    return 0;
}

static int take_pem_key(struct opening *o, const char *name, const struct pem_block *b) {
    if (o->c.keys) return refuse(o, "%s holds more than one private key; keep only this node's key", name);

    const uint8_t *p = b->der;
    EVP_PKEY *key = NULL;
    int err = 0;
    if (!strcmp(b->name, "ENCRYPTED PRIVATE KEY"))
        err = decrypt_pem_key(o, name, b, &key);
    else if (!(key = d2i_AutoPrivateKey(NULL, &p, (long)b->n)))
        err = refuse(o, "%s: its private key cannot be read; convert it with `openssl pkcs8 -topk8`", name);
    if (!err) keystore_content_add(&o->c, NULL, key);
    return err;
}

/* The keys or the certificates of a text; others are passed over. */
static int take_pem(struct opening *o, const char *name, const char *text, bool keys) {
    const char *whole = text;
    struct pem_block b;
    int err, found = 0;
    while (!(err = pem_next(&text, &b))) {
        const uint8_t *p = b.der;
        bool is_key = str_ends_with(b.name, "PRIVATE KEY");
        if (is_key && keys) {
            err = take_pem_key(o, name, &b);
            found++;
        } else if (str_ends_with(b.name, "CERTIFICATE") && !keys) {
            X509 *one = d2i_X509_AUX(NULL, &p, (long)b.n);
            if (!one || !sk_X509_push(o->c.chain, one))
                err = refuse(o, "%s: certificate %d cannot be read", name, found + 1);
            found++;
        }
        OPENSSL_clear_free(b.der, b.n);
        if (err) return err;
    }
    if (err == OE_MALFORMED && strstr(whole, "Proc-Type: 4,ENCRYPTED"))
        return refuse(o,
                      "%s: its private key is encrypted in OpenSSL's old format; convert it with `openssl "
                      "pkcs8 -topk8`",
                      name);
    if (err == OE_MALFORMED) return refuse(o, "%s: the PEM block after %d others is broken", name, found);
    if (!found) return refuse(o, "%s holds no %s in PEM", name, keys ? "private key" : "certificate");
    return 0;
}

/* ---- JKS ---- */

static int add_jks_certificates(const struct jks_entry *e, int32_t n, STACK_OF(X509) * to) {
    for (int32_t i = 0; i < n; i++) {
        const uint8_t *p = e->certificates[i].p;
        X509 *one = d2i_X509(NULL, &p, e->certificates[i].len);
        if (!one || !sk_X509_push(to, one)) return OE_MALFORMED;
    }
    return 0;
}

static int take_jks_entry(struct opening *o, const struct jks_entry *e) {
    /* In a trust store, a key's own certificate is trusted, not those above it. */
    if (!e->key.p || !o->keys) return add_jks_certificates(e, e->n ? 1 : 0, o->c.trusted);

    uint8_t *der;
    size_t n;
    int err = jks_unlock(e->key, o->s->key_password ? o->s->key_password : o->s->password, &der, &n);
    if (err) return o->c.keys ? 0 : err; /* a further key may have a password of its own */
    const uint8_t *p = der;
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &p, (long)n);
    OPENSSL_clear_free(der, n);
    if (!key) return o->c.keys ? 0 : OE_MALFORMED;

    struct keystore *k = keystore_content_add(&o->c, e->alias, key);
    if (!k) return 0;
    k->chain = sk_X509_new_null();
    return add_jks_certificates(e, e->n, k->chain);
}

static int take_jks(struct opening *o, const uint8_t *bytes, size_t n) {
    struct arena a;
    struct jks_entry *first;
    arena_init(&a, FILE_MAX);
    int err = jks_read(bytes, n, o->s->password, &a, &first);
    for (const struct jks_entry *e = first; e && !err; e = e->next) err = take_jks_entry(o, e);
    arena_free(&a);
    return err;
}

/* ---- a file ---- */

static int take_store(struct opening *o, const uint8_t *bytes, size_t n) {
    const char *key_password = o->s->key_password ? o->s->key_password : o->s->password;
    bool is_pem = memmem(bytes, n, "-----BEGIN ", 11) != NULL;
    int err = is_pem             ? 0
              : jks_is(bytes, n) ? take_jks(o, bytes, n)
                                 : pkcs12_read(bytes, n, o->s->password, key_password, &o->c);
    const char *at = o->s->location, *kind = o->kind;
    if (is_pem) return refuse(o, "ssl.%s.type=%s, and %s is a PEM file: set it to PEM", kind, o->s->type, at);
    if (err == OE_INVALID)
        return refuse(o, "ssl.%s.password%s does not open %s", kind,
                      o->s->key_password ? " or ssl.key.password" : "", at);
    if (err == OE_UNSUPPORTED)
        return refuse(o,
                      "ssl.%s.location=%s is protected by an unsupported algorithm: convert it with keytool "
                      "-importkeystore",
                      kind, at);
    if (err) return refuse(o, "ssl.%s.location=%s is neither a PKCS12 nor a JKS store", kind, at);
    return 0;
}

/* The keys or the certificates of a PEM file in the directory that the location names. */
static int take_pem_in_directory(struct opening *o, const char *file, bool keys) {
    uint8_t *bytes;
    size_t n;
    char name[512];
    snprintf(name, sizeof name, "%s in ssl.keystore.location=%s", file, o->s->location);

    char *path = xasprintf("%s/%s", o->s->location, file);
    int err = fs_read_all(fs_real(), path, FILE_MAX, &bytes, &n);
    free(path);
    if (err) return refuse(o, "%s cannot be read: %s", name, oerr_text(err));

    charset_normalize((char **)&bytes, &n);
    err = take_pem(o, name, (const char *)bytes, keys);
    OPENSSL_cleanse(bytes, n);
    free(bytes);
    return err;
}

/* Kubernetes mounts a TLS secret as a directory. It renews the files by a rename, which changes the
 * directory's time, so tls_settings_digest notices. */
static bool is_mounted_secret(const struct opening *o) {
    struct fs_stat st;
    return has_pem_type(o) && !fs_stat(fs_real(), o->s->location, &st) && st.is_dir;
}

static int take_file(struct opening *o) {
    uint8_t *bytes;
    size_t n;
    char name[512];
    snprintf(name, sizeof name, "ssl.%s.location=%s", o->kind, o->s->location);
    int err = fs_read_all(fs_real(), o->s->location, FILE_MAX, &bytes, &n);
    if (err) return refuse(o, "%s cannot be read: %s", name, oerr_text(err));
    if (!has_pem_type(o)) {
        err = take_store(o, bytes, n);
    } else {
        charset_normalize((char **)&bytes, &n);
        err = take_pem(o, name, (const char *)bytes, false);
        if (!err && o->keys) err = take_pem(o, name, (const char *)bytes, true);
    }
    OPENSSL_cleanse(bytes, n);
    free(bytes);
    return err;
}

/* ---- which settings go together ---- */

static int check_type(struct opening *o) {
    const char *type = o->s->type;
    if (!type || has_pem_type(o) || !strcasecmp(type, "JKS") || !strcasecmp(type, "PKCS12") ||
        !strcasecmp(type, "JCEKS"))
        return 0;
    return refuse(o, "ssl.%s.type=%s is not supported: use PEM, PKCS12, JKS or JCEKS", o->kind, type);
}

static int check_text(struct opening *o, const char *name) {
    const struct keystore_settings *s = o->s;
    if (!has_pem_type(o))
        return refuse(o, "%s is PEM, and ssl.%s.type=%s: set it to PEM", name, o->kind,
                      s->type ? s->type : "JKS");
    if (s->location) return refuse(o, "%s and ssl.%s.location are both set: remove one", name, o->kind);
    if (s->password)
        return refuse(o, "ssl.%s.password does not apply to PEM: remove it%s", o->kind,
                      s->key ? " (a key's password is ssl.key.password)" : "");
    return 0;
}

static int check_file(struct opening *o) {
    const struct keystore_settings *s = o->s;
    if (s->password && !s->location)
        return refuse(o, "ssl.%s.password is set without ssl.%s.location", o->kind, o->kind);
    if (has_pem_type(o) && s->password && s->location)
        return refuse(o, "ssl.%s.password does not apply to PEM: remove it%s", o->kind,
                      o->keys ? " (a key's password is ssl.key.password)" : "");
    if (o->keys && s->location && !s->password && !has_pem_type(o))
        return refuse(o, "ssl.keystore.password is missing, and ssl.keystore.location=%s needs it",
                      s->location);
    return 0;
}

/* ---- what was asked for ---- */

static struct opening begin(const struct keystore_settings *s, bool keys, struct strbuf *error) {
    struct opening o = {.s = s, .keys = keys, .kind = keys ? "keystore" : "truststore", .error = error};
    keystore_content_reset(&o.c);
    return o;
}

/* The key's own certificate, or NULL. A renewed one may have the same key, so its alias decides. */
static X509 *find_own(const struct keystore *k, const STACK_OF(X509) * certificates) {
    X509 *first = NULL;
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        X509 *one = sk_X509_value(certificates, i);
        if (!X509_check_private_key(one, k->key)) continue;
        const char *alias = (const char *)X509_alias_get0(one, NULL);
        if (alias && k->alias && !strcmp(alias, k->alias)) return one;
        if (!first) first = one;
    }
    return first;
}

static X509 *find_issuer(X509 *of, const STACK_OF(X509) * certificates) {
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        X509 *one = sk_X509_value(certificates, i);
        if (X509_check_issued(one, of) == X509_V_OK && X509_verify(of, X509_get0_pubkey(one)) > 0) return one;
    }
    return NULL;
}

/* Gives the key its chain: its own certificate, then each one's issuer. A store's only key also gets the
 * certificates that are left, such as cross-signed ones. false: no certificate belongs to the key.
 *
 * JKS stores each key's chain. PKCS #12 does not, and Java looks for issuers in all of its entries, also in
 * the trusted ones that `keytool -importcert` adds (PKCS12KeyStore.findIssuer). */
static bool build_chain(struct keystore *k, const struct keystore_content *c) {
    enum { ONCE = X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP };
    STACK_OF(X509) *given = k->chain, *certificates = given ? given : c->chain;
    k->chain = sk_X509_new_null();

    X509 *one = find_own(k, certificates);
    for (int n = 0; one && n == sk_X509_num(k->chain); n++) { /* ends at one that is there already */
        X509_add_cert(k->chain, one, ONCE);
        X509 *issuer = find_issuer(one, certificates);
        one = issuer || given ? issuer : find_issuer(one, c->trusted);
    }

    bool found = sk_X509_num(k->chain) > 0;
    if (found && (given || !c->keys->next)) X509_add_certs(k->chain, certificates, ONCE);
    sk_X509_pop_free(given, X509_free);
    return found;
}

/* Java keeps the keys in a HashMap by their aliases in lower case, and takes the first that fits. */
static uint32_t java_bucket(const struct keystore *k, uint32_t buckets) {
    char *alias = xstrdup(k->alias ? k->alias : "");
    for (char *p = alias; *p; p++) *p = (char)tolower((uint8_t)*p);
    uint32_t hash = (uint32_t)jstring_hash(alias, strlen(alias));
    free(alias);
    return (hash ^ hash >> 16) & (buckets - 1);
}

/* Takes the keys that have a certificate out of the content, in Java's order. NULL: none has. */
static struct keystore *take_keys(struct keystore_content *c) {
    uint32_t n = 0, buckets = 16;
    for (struct keystore *k = c->keys; k; k = k->next) n += build_chain(k, c);
    while (n > buckets / 4 * 3) buckets *= 2;

    struct keystore *sorted = NULL;
    while (c->keys) {
        struct keystore *k = c->keys, **at = &sorted;
        c->keys = k->next;
        k->next = NULL;
        if (!sk_X509_num(k->chain)) {
            keystore_free(k);
            continue;
        }
        while (*at && java_bucket(*at, buckets) <= java_bucket(k, buckets)) at = &(*at)->next;
        k->next = *at;
        *at = k;
    }
    return sorted;
}

int keystore_open_keys(const struct keystore_settings *s, struct keystore **out, struct strbuf *error) {
    static const char key[] = "ssl.keystore.key", chain[] = "ssl.keystore.certificate.chain";
    struct opening o = begin(s, true, error);
    *out = NULL;
    if (s->key || s->location) secret_protect_private_keys();
    int err = check_type(&o);
    if (!err && s->key && !s->certificates) err = refuse(&o, "%s is set, and %s is missing", key, chain);
    if (!err && !s->key && s->certificates) err = refuse(&o, "%s is set, and %s is missing", chain, key);
    if (!err) err = s->key ? check_text(&o, key) : check_file(&o);
    if (!err && s->key) {
        err = take_pem(&o, chain, s->certificates, false);
        if (!err) err = take_pem(&o, key, s->key, true);
    } else if (!err && s->location && is_mounted_secret(&o)) {
        err = take_pem_in_directory(&o, "tls.crt", false);
        if (!err) err = take_pem_in_directory(&o, "tls.key", true);
    } else if (!err && s->location) {
        err = take_file(&o);
    }
    bool any = s->key || s->location;
    const char *name = s->key ? chain : s->location;
    if (!err && any && !o.c.keys) err = refuse(&o, "ssl.keystore.location=%s holds no private key", name);
    if (!err && any && !(*out = take_keys(&o.c)))
        err = refuse(&o, "%s: no certificate belongs to the private key", name);
    content_free(&o.c);
    ERR_clear_error();
    return err;
}

/* As Java: the certificates that are marked so, and a key's own. Other tools mark none, and then a store
 * without a key is one of trusted certificates. */
static int trust(struct opening *o, struct keystore **out) {
    struct keystore_content *c = &o->c;
    if (!c->keys && !sk_X509_num(c->trusted)) X509_add_certs(c->trusted, c->chain, X509_ADD_FLAG_UP_REF);
    for (const struct keystore *k = c->keys; k; k = k->next) {
        X509 *own = find_own(k, c->chain);
        if (own) X509_add_cert(c->trusted, own, X509_ADD_FLAG_UP_REF);
    }

    if (sk_X509_num(c->trusted)) {
        *out = xcalloc(1, sizeof **out);
        **out = (struct keystore){.trusted = c->trusted, .refs = 1};
        c->trusted = NULL;
        return 0;
    }
    return refuse(o, "ssl.truststore.location=%s holds no certificate%s", o->s->location,
                  o->s->password ? "" : " that can be read without ssl.truststore.password");
}

int keystore_open_trusted(const struct keystore_settings *s, struct keystore **out, struct strbuf *error) {
    static const char text[] = "ssl.truststore.certificates";
    struct opening o = begin(s, false, error);
    bool any = s->certificates || s->location;
    *out = NULL;
    int err = check_type(&o);
    if (!err) err = s->certificates ? check_text(&o, text) : check_file(&o);
    if (!err && s->certificates)
        err = take_pem(&o, text, s->certificates, false);
    else if (!err && s->location)
        err = take_file(&o);
    if (!err && any) err = trust(&o, out);
    content_free(&o.c);
    ERR_clear_error();
    return err;
}

struct keystore *keystore_ref(struct keystore *k) {
    atomic_fetch_add(&k->refs, 1);
    return k;
}

void keystore_free(struct keystore *k) {
    if (!k || atomic_fetch_sub(&k->refs, 1) != 1) return;
    keystore_free(k->next);
    free(k->alias);
    EVP_PKEY_free(k->key);
    sk_X509_pop_free(k->chain, X509_free);
    sk_X509_pop_free(k->trusted, X509_free);
    free(k);
}
