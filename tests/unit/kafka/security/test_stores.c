/* Stores of keys and certificates as keytool and openssl write them (stores/make), each opened with the
 * settings that Apache Kafka takes for it; what is refused, and by which words; and what may take the place
 * of what. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/security/tls_context.h"

static const char *folder;

static char *path(const char *name) {
    static char paths[16][512];
    static int turn;
    char *to = paths[turn++ % 16];
    snprintf(to, sizeof paths[0], "%s/%s", folder, name);
    return to;
}

static char *text(const char *name) {
    uint8_t *bytes;
    size_t n;
    assert_int_equal(fs_read_all(fs_real(), path(name), 1 << 20, &bytes, &n), 0);
    return (char *)bytes;
}

/* Opens one and gives it back, or fails with why. */
static struct keystore *opens(const struct keystore_settings *s, bool keys) {
    struct strbuf why;
    struct keystore *k;
    strbuf_init(&why, 4096);
    int err = keys ? keystore_open_keys(s, &k, &why) : keystore_open_trusted(s, &k, &why);
    if (err) fail_msg("%s: %s", s->location, strbuf_str(&why));
    strbuf_free(&why);
    return k;
}

static void refuses(const struct keystore_settings *s, bool keys, const char *words) {
    struct strbuf why;
    struct keystore *k;
    strbuf_init(&why, 4096);
    int err = keys ? keystore_open_keys(s, &k, &why) : keystore_open_trusted(s, &k, &why);
    if (err != OE_INVALID || !strstr(strbuf_str(&why), words))
        fail_msg("\"%s\" instead of \"%s\"", strbuf_str(&why), words);
    assert_null(k);
    strbuf_free(&why);
}

static void test_every_format_gives_the_key_and_its_chain(void **state) {
    const struct keystore_settings rows[] = {
        {.type = "PEM", .location = path("all.pem")},
        {.type = "PKCS12", .location = path("openssl.p12"), .password = "secret"},
        {.type = "JKS",
         .location = path("java.p12"),
         .password = "secret"}, /* the type that is the default */
        {.type = "JKS", .location = path("java.jks"), .password = "secret", .key_password = "another"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct keystore *k = opens(&rows[i], true);
        assert_non_null(k);
        assert_int_equal(sk_X509_num(k->chain), 2);
        assert_int_equal(X509_check_private_key(sk_X509_value(k->chain, 0), k->key), 1);
        assert_int_equal(X509_check_issued(sk_X509_value(k->chain, 1), sk_X509_value(k->chain, 0)),
                         X509_V_OK);
        keystore_free(k);
    }
}

static void test_stores_of_old_tools_open(void **state) {
    struct keystore_settings s = {.type = "PKCS12", .location = path("legacy.p12"), .password = "secret"};
    keystore_free(opens(&s, true));
}

/* Also on one line, as in a properties file, where line ends are spaces. */
static void test_pem_may_stand_in_the_configuration(void **state) {
    char *chain = text("certificate.pem"), *key = text("key.pem"), *sealed = text("key-encrypted.pem");
    for (int i = 0; i < 2; i++) {
        struct keystore_settings s = {.type = "PEM", .key = key, .certificates = chain};
        keystore_free(opens(&s, true));
        s.key = sealed;
        s.key_password = "another";
        keystore_free(opens(&s, true));
        s.key_password = "wrong";
        refuses(&s, true, "ssl.key.password does not open the private key");
        s.key_password = NULL;
        refuses(&s, true, "ssl.key.password is missing");
        for (char *p = chain; *p; p++) *p = *p == '\n' ? ' ' : *p;
        for (char *p = key; *p; p++) *p = *p == '\n' ? ' ' : *p;
        for (char *p = sealed; *p; p++) *p = *p == '\n' ? ' ' : *p;
    }
    free(chain);
    free(key);
    free(sealed);
}

static void test_every_format_gives_who_is_trusted(void **state) {
    const struct keystore_settings rows[] = {
        {.type = "PEM", .location = path("authority.pem")},
        {.type = "JKS", .location = path("trust.jks"), .password = "secret"},
        {.type = "JKS", .location = path("trust.jks")}, /* not checked, as in Java */
        {.type = "PKCS12", .location = path("trust.p12"), .password = "secret"},
        {.type = "PKCS12", .location = path("openssl-trust.p12"), .password = "secret"},
        {.type = "JKS", .location = path("java.jks"), .password = "secret"}, /* a key's own certificate */
        {.type = "PKCS12", .location = path("java.p12"), .password = "secret"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct keystore *k = opens(&rows[i], false);
        assert_int_equal(sk_X509_num(k->trusted), 1);
        assert_null(k->key);
        keystore_free(k);
    }
}

static void test_nothing_is_nothing(void **state) {
    struct keystore_settings s = {.type = "JKS"};
    assert_null(opens(&s, true));
    assert_null(opens(&s, false));
}

static void test_refusals_name_the_key_of_the_configuration(void **state) {
    static const struct {
        struct keystore_settings s;
        const char *file, *words;
    } rows[] = {
        {{.type = "JKS", .password = "wrong"}, "java.jks", "ssl.keystore.password does not open"},
        {{.type = "JKS", .password = "secret"}, "java.jks", "ssl.keystore.password does not open"},
        {{.type = "JKS", .password = "secret", .key_password = "x"},
         "java.jks",
         "or ssl.key.password does not open"},
        {{.type = "PKCS12", .password = "wrong"}, "java.p12", "ssl.keystore.password does not open"},
        {{.type = "JKS", .password = "x"}, "all.pem", "ssl.keystore.type=JKS, and"},
        {{.type = "JKS"}, "java.jks", "ssl.keystore.password is missing"},
        {{.type = "PEM", .password = "x"}, "all.pem", "ssl.keystore.password does not apply to PEM"},
        {{.type = "PEM"}, "authority.pem", "holds no private key in PEM"},
        {{.type = "PEM"}, "none.pem", "none.pem cannot be read"},
        {{.type = "JKS", .password = "secret"}, "trust.jks", "holds no private key"},
        {{.type = "JKS", .password = "secret"}, "make", "is neither a PKCS12 nor a JKS store"},
        {{.type = "BCFKS", .password = "secret"}, "java.jks", "ssl.keystore.type=BCFKS is not supported"},
        {{.type = "JKS", .password = "secret"},
         NULL,
         "ssl.keystore.password is set without ssl.keystore.location"},
        {{.type = "JKS", .key = "x", .certificates = "x"}, NULL, "ssl.keystore.type=JKS: set it to PEM"},
        {{.type = "PEM", .key = "x"}, NULL, "ssl.keystore.certificate.chain is missing"},
        {{.type = "PEM", .certificates = "x"}, NULL, "ssl.keystore.key is missing"},
        {{.type = "PEM", .key = "x", .certificates = "x"}, "all.pem", "are both set"},
        {{.type = "PEM", .key = "x", .certificates = "x"},
         NULL,
         "ssl.keystore.certificate.chain holds no certificate"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct keystore_settings s = rows[i].s;
        if (rows[i].file) s.location = path(rows[i].file);
        refuses(&s, true, rows[i].words);
    }
}

/* A server and a client with these settings. */
static struct tls_context context(const struct tls_settings *s, const char *words) {
    struct strbuf why;
    struct tls_context c;
    strbuf_init(&why, 4096);
    int err = tls_context_open(s, TLS_SERVER | TLS_CLIENT, &c, &why);
    if (words ? !strstr(strbuf_str(&why), words) : err) fail_msg("\"%s\"", strbuf_str(&why));
    strbuf_free(&why);
    return c;
}

static struct tls_settings usual(void) {
    return (struct tls_settings){.keystore = {.type = "PEM", .location = path("all.pem")},
                                 .truststore = {.type = "PEM", .location = path("authority.pem")},
                                 .client_auth = "required",
                                 .protocols = "TLSv1.2,TLSv1.3"};
}

static void connects(const struct tls_settings *client, const struct tls_settings *server,
                     const char *words) {
    struct strbuf why;
    struct tls_context c = context(client, NULL), s = context(server, NULL);
    strbuf_init(&why, 4096);
    int err = tls_context_try(&c, &s, &why);
    if (words ? !strstr(strbuf_str(&why), words) : err) fail_msg("\"%s\"", strbuf_str(&why));
    strbuf_free(&why);
    tls_context_close(&c);
    tls_context_close(&s);
}

static void test_versions_and_suites_are_those_of_the_settings(void **state) {
    struct tls_settings both = usual(), one = usual(), other = usual();
    connects(&both, &both, NULL);
    one.protocols = "TLSv1.2";
    other.protocols = "TLSv1.3";
    connects(&one, &both, NULL);
    connects(&other, &both, NULL);
    connects(&one, &other, "cannot connect");
    one.ciphers = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, ECDHE-ECDSA-AES128-GCM-SHA256";
    connects(&one, &both, NULL);
    both.ciphers = "TLS_AES_128_GCM_SHA256"; /* a suite of TLS 1.3 only */
    connects(&one, &both, "cannot connect");
    connects(&other, &both, NULL);
    one.ciphers = "TLS_RSA_WITH_NOTHING";
    context(&one, "ssl.cipher.suites: TLS_RSA_WITH_NOTHING is not known");
    one.ciphers = NULL;
    one.protocols = "TLSv1.1";
    context(&one, "ssl.enabled.protocols=TLSv1.1");
    one.protocols = "TLS13";
    context(&one, "TLS13 is not a TLS version");
}

static void test_a_client_without_a_certificate_meets_what_is_asked_of_it(void **state) {
    struct tls_settings without = usual(), server = usual();
    without.keystore = (struct keystore_settings){0};
    struct strbuf why;
    struct tls_context c, s = context(&server, NULL);
    strbuf_init(&why, 4096);
    assert_int_equal(tls_context_open(&without, TLS_CLIENT, &c, &why), 0);
    assert_int_equal(tls_context_try(&c, &s, &why), OE_INVALID);
    assert_non_null(strstr(strbuf_str(&why), "peer did not return a certificate"));
    tls_context_close(&s);
    server.client_auth = "requested";
    s = context(&server, NULL);
    assert_int_equal(tls_context_try(&c, &s, &why), 0);
    tls_context_close(&c);
    tls_context_close(&s);
    strbuf_free(&why);
}

static void test_who_signed_it_is_asked(void **state) {
    struct tls_settings good = usual(), bad = usual();
    bad.truststore.location = path("stranger.pem");
    connects(&bad, &good, "the truststore does not accept the certificate");
    connects(&good, &bad, "the truststore does not accept the certificate");
}

static void test_names_stay_when_a_store_is_replaced(void **state) {
    struct tls_settings old = usual(), next = usual();
    struct strbuf why;
    next.keystore.location = path("stranger.pem");
    struct tls_context now = context(&old, NULL), then = context(&next, NULL);
    strbuf_init(&why, 4096);
    assert_int_equal(tls_context_may_follow(&now, &now, false, false, &why), 0);
    assert_int_equal(tls_context_may_follow(&now, &then, false, true, &why), OE_INVALID);
    assert_string_equal(
        strbuf_str(&why),
        "Keystore DistinguishedName does not match:  existing={alias=kafka, DN=CN=broker, OU=Orders, "
        "O=Example\\, Inc., C=DE}, new={alias=kafka, DN=CN=stranger}");
    strbuf_reset(&why);
    assert_int_equal(tls_context_may_follow(&now, &then, true, false, &why), OE_INVALID);
    assert_string_equal(
        strbuf_str(&why),
        "Keystore SubjectAltNames do not match:  existing={alias=kafka, SAN=[[2, broker], [2, localhost], "
        "[7, 127.0.0.1]]}, new={alias=kafka, SAN=[[2, broker]]}");
    assert_int_equal(tls_context_may_follow(&now, &then, true, true, &why), 0);
    strbuf_free(&why);
    tls_context_close(&now);
    tls_context_close(&then);
}

static char *pem_of(BIO *b) {
    size_t n = BIO_ctrl_pending(b);
    char *pem = calloc(1, n + 1);
    assert_int_equal(BIO_read(b, pem, (int)n), n);
    BIO_free(b);
    return pem;
}

/* A certificate that signs itself and ended a minute ago. */
static void make_expired(char **key_pem, char **certificate_pem) {
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *c = X509_new();
    BIO *k = BIO_new(BIO_s_mem()), *b = BIO_new(BIO_s_mem());
    X509_set_version(c, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(c), 1);
    X509_gmtime_adj(X509_getm_notBefore(c), -3600);
    X509_gmtime_adj(X509_getm_notAfter(c), -60);
    X509_set_pubkey(c, key);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(c), "CN", MBSTRING_ASC, (const uint8_t *)"alice", -1, -1,
                               0);
    X509_set_issuer_name(c, X509_get_subject_name(c));
    assert_true(X509_sign(c, key, EVP_sha256()));
    assert_true(PEM_write_bio_PKCS8PrivateKey(k, key, NULL, NULL, 0, NULL, NULL));
    assert_true(PEM_write_bio_X509(b, c));
    *key_pem = pem_of(k);
    *certificate_pem = pem_of(b);
    X509_free(c);
    EVP_PKEY_free(key);
}

/* Does the server let the client in? *session is what the client comes with, and then what it got. */
static bool gets_in(const struct tls_context *client, const struct tls_context *server,
                    SSL_SESSION **session) {
    SSL *c = SSL_new(client->client), *s = SSL_new(server->server);
    BIO *ends[2];
    char byte;
    assert_true(BIO_new_bio_pair(&ends[0], 64 << 10, &ends[1], 64 << 10));
    SSL_set_bio(c, ends[0], ends[0]);
    SSL_set_bio(s, ends[1], ends[1]);
    if (*session) assert_true(SSL_set_session(c, *session));
    SSL_SESSION_free(*session);
    int is_in = 0;
    for (int i = 0; i < 8 && is_in != 1; i++) {
        SSL_connect(c);
        is_in = SSL_accept(s);
    }
    SSL_read(c, &byte, 1);
    *session = SSL_get1_session(c);
    SSL_set_shutdown(c, SSL_SENT_SHUTDOWN); /* or the session would count as broken off */
    SSL_free(c);
    SSL_free(s);
    return is_in == 1;
}

static void test_a_session_does_not_outlive_its_certificate(void **state) {
    static const char *const versions[] = {"TLSv1.2", "TLSv1.3"};
    struct tls_settings alice = usual(), server = usual();
    char *key, *certificate;
    make_expired(&key, &certificate);
    alice.keystore = (struct keystore_settings){.type = "PEM", .key = key, .certificates = certificate};
    server.truststore = (struct keystore_settings){.type = "PEM", .certificates = certificate};
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++) {
        alice.protocols = versions[i];
        struct tls_context c = context(&alice, NULL), s = context(&server, NULL);
        SSL_SESSION *session = NULL;
        X509_VERIFY_PARAM *judges = SSL_CTX_get0_param(s.server);
        X509_VERIFY_PARAM_set_flags(judges, X509_V_FLAG_NO_CHECK_TIME); /* as if it were an hour ago */
        assert_true(gets_in(&c, &s, &session));
        assert_true(SSL_SESSION_is_resumable(session));
        X509_VERIFY_PARAM_clear_flags(judges, X509_V_FLAG_NO_CHECK_TIME);
        assert_false(gets_in(&c, &s, &session));
        SSL_SESSION_free(session);
        tls_context_close(&c);
        tls_context_close(&s);
    }
    free(key);
    free(certificate);
}

/* Where a private key is kept, OpenSSL also keeps the one that each connection made for its handshake. */
#ifndef ARENA_WATCHED /* under AddressSanitizer, keystore.c does without protected memory */
static void test_protected_memory_lasts_for_many_connections(void **state) {
    enum { CONNECTIONS = 50000, KEY = 48 };
    const struct keystore_settings pem = {.type = "PEM", .location = path("all.pem")};
    struct keystore *k = opens(&pem, true);
    void **keys = calloc(CONNECTIONS, sizeof *keys);
    int n = 0;
    while (n < CONNECTIONS && (keys[n] = OPENSSL_secure_malloc(KEY))) n++;
    assert_int_equal(n, CONNECTIONS);
    assert_true(CRYPTO_secure_allocated(keys[0]));
    while (n) OPENSSL_secure_free(keys[--n]);
    free(keys);
    keystore_free(k);
}
#endif

static void *allocate_first_key(void *barrier) {
    pthread_barrier_wait(barrier);
    secret_protect_private_keys();
    OPENSSL_secure_free(OPENSSL_secure_malloc(64));
    return NULL;
}

/* As several links do when their broker starts. It must come before the tests that open a key. */
static void test_threads_may_open_the_first_keys_at_once(void **state) {
    enum { PROCESSES = 200, THREADS = 4 };
    assert_false(CRYPTO_secure_malloc_initialized());

    for (int i = 0; i < PROCESSES; i++) {
        pid_t child = fork();
        if (child == 0) {
            pthread_t threads[THREADS];
            pthread_barrier_t barrier;
            pthread_barrier_init(&barrier, NULL, THREADS);
            for (int t = 0; t < THREADS; t++) pthread_create(&threads[t], NULL, allocate_first_key, &barrier);
            for (int t = 0; t < THREADS; t++) pthread_join(threads[t], NULL);
            _exit(0);
        }

        int status = -1;
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_int_equal(status, 0);
    }
}

int main(int n, char **arguments) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_threads_may_open_the_first_keys_at_once),
        cmocka_unit_test(test_every_format_gives_the_key_and_its_chain),
        cmocka_unit_test(test_stores_of_old_tools_open),
        cmocka_unit_test(test_pem_may_stand_in_the_configuration),
        cmocka_unit_test(test_every_format_gives_who_is_trusted),
        cmocka_unit_test(test_nothing_is_nothing),
        cmocka_unit_test(test_refusals_name_the_key_of_the_configuration),
        cmocka_unit_test(test_versions_and_suites_are_those_of_the_settings),
        cmocka_unit_test(test_a_client_without_a_certificate_meets_what_is_asked_of_it),
        cmocka_unit_test(test_who_signed_it_is_asked),
        cmocka_unit_test(test_names_stay_when_a_store_is_replaced),
        cmocka_unit_test(test_a_session_does_not_outlive_its_certificate),
#ifndef ARENA_WATCHED
        cmocka_unit_test(test_protected_memory_lasts_for_many_connections),
#endif
    };
    assert_int_equal(n, 2);
    folder = arguments[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
