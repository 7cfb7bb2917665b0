/* Key and trust stores as people have them: each row of matrix/rows.txt is a handshake whose result Apache
 * Kafka has given. ottla's is the same, unless the row says otherwise. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include <openssl/ssl.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/config/text.h"
#include "kafka/security/tls_context.h"

/* The value of the word name=value in a side's column. */
static char *word(struct arena *a, const char *side, const char *name, const char *otherwise) {
    const char *at = strstr(side, text_format(a, "%s=", name));
    if (!at) return otherwise ? text_copy(a, otherwise) : NULL;
    at += strlen(name) + 1;
    return text_copy_n(a, at, strcspn(at, " "));
}

static struct keystore_settings store(struct arena *a, char *password) {
    const char *file = strsep(&password, ":"), *path = text_format(a, "stores/%s", file);
    if (strstr(file, ".pem") || strstr(file, ".crt"))
        return (struct keystore_settings){.type = "PEM", .location = path, .key_password = password};
    const char *type = strstr(file, ".p12") ? "PKCS12" : text_upper(a, strchr(file, '.') + 1);
    return (struct keystore_settings){.type = type, .location = path, .password = password};
}

/* One end of a connection; NULL: its settings are refused. The context is closed at once, as when a store is
 * replaced during a handshake. */
static SSL *open_end(struct arena *a, const char *side, bool server, const char *protocol,
                     struct strbuf *why) {
    const char *level = word(a, side, "level", NULL);
    struct tls_settings s = {.keystore = store(a, word(a, side, "keys", "node.pem")),
                             .truststore = store(a, word(a, side, "trust", "ca.crt")),
                             .ciphers = level ? text_format(a, "@SECLEVEL=%s", level)
                                              : word(a, side, "ciphers", NULL),
                             .protocols = protocol,
                             .client_auth = "required"};
    struct tls_context c;
    if (tls_context_open(&s, server ? TLS_SERVER : TLS_CLIENT, &c, why)) return NULL;
    SSL *end = SSL_new(server ? c.server : c.client);
    tls_context_close(&c);

    if (!server) SSL_set_tlsext_host_name(end, word(a, side, "host", "localhost"));
    return end;
}

static const char *peer_name(struct arena *a, const SSL *end) {
    char name[64];
    assert_int_equal(SSL_get_verify_result(end), X509_V_OK);
    X509_NAME_get_text_by_NID(X509_get_subject_name(SSL_get0_peer_certificate(end)), NID_commonName, name,
                              sizeof name);
    return text_copy(a, name);
}

static const char *answer(struct arena *a, const char *server_side, const char *client_side,
                          const char *protocol, struct strbuf *why) {
    SSL *server = open_end(a, server_side, true, protocol, why),
        *client = open_end(a, client_side, false, protocol, why);
    bool done = false;
    if (server && client) {
        BIO *ends[2];
        assert_true(BIO_new_bio_pair(&ends[0], 0, &ends[1], 0));
        SSL_set_bio(server, ends[0], ends[0]);
        SSL_set_bio(client, ends[1], ends[1]);
        for (int round = 0; round < 5 && !done; round++) {
            bool connected = SSL_connect(client) == 1;
            done = SSL_accept(server) == 1 && connected;
        }
    }

    const char *names =
        done ? text_format(a, "%s %s", peer_name(a, client), peer_name(a, server)) : "refused";
    SSL_free(server);
    SSL_free(client);
    return names;
}

static bool row_holds(char *line) {
    struct arena a;
    struct strbuf why;
    arena_init(&a, SIZE_MAX);
    strbuf_init(&why, 4096);
    const char *server = text_trim(&a, strsep(&line, "|")), *client = text_trim(&a, strsep(&line, "|"));
    const char *kafka = text_trim(&a, strsep(&line, "|"));
    const char *wanted = line ? text_trim(&a, strsep(&line, ":")) : kafka;

    const char *older = answer(&a, server, client, "TLSv1.2", &why),
               *got = answer(&a, server, client, "TLSv1.3", &why);
    if (strcmp(older, got) != 0) got = text_format(&a, "%s / %s", older, got);
    bool holds = !strcmp(got, wanted);
    if (!holds) print_error("%s | %s: %s instead of %s. %s\n", server, client, got, wanted, strbuf_str(&why));

    strbuf_free(&why);
    arena_free(&a);
    return holds;
}

static void test_stores_work_as_in_apache_kafka(void **state) {
    FILE *rows = fopen("rows.txt", "r");
    char line[512];
    int n = 0, wrong = 0;
    assert_non_null(rows);
    while (fgets(line, sizeof line, rows)) {
        if (*line == '#' || *line == '\n') continue;
        n++;
        wrong += !row_holds(line);
    }
    fclose(rows);
    assert_int_equal(wrong, 0);
    assert_true(n > 100);
}

static void test_a_refusal_names_the_cause(void **state) {
    static const char *const rows[][2] = {
        {"keys=rsa1024.pem", "add @SECLEVEL=1 to ssl.cipher.suites"},
        {"keys=sha1.pem", "@SECLEVEL=0 for SHA-1"},
        {"keys=pbe-md5-des.pem:wrong", "ssl.key.password does not open"},
        {"keys=pbe-sha1-rc4-40.pem:wrong", "ssl.key.password does not open"},
        {"keys=proc-type.pem:secret", "convert it with `openssl pkcs8 -topk8`"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct arena a;
        struct strbuf why;
        arena_init(&a, SIZE_MAX);
        strbuf_init(&why, 4096);
        assert_null(open_end(&a, rows[i][0], true, "TLSv1.3", &why));
        if (!strstr(strbuf_str(&why), rows[i][1])) fail_msg("%s: %s", rows[i][0], strbuf_str(&why));
        strbuf_free(&why);
        arena_free(&a);
    }
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_stores_work_as_in_apache_kafka),
        cmocka_unit_test(test_a_refusal_names_the_cause),
    };
    if (argc != 2 || chdir(argv[1])) return 2;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
