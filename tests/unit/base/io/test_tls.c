/* Two ends of a TLS connection on one thread, over a pair of sockets: what is sent arrives, whatever the
 * sockets take at a time; what epoll does not tell of is told; and who is not trusted, or speaks no TLS, is
 * known. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>
#include <cmocka.h>

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/err.h"
#include "base/io/file.h"
#include "base/io/stream.h"

enum { MUCH = 3 << 20 };

struct ends {
    SSL_CTX *server_context, *client_context;
    struct stream server, client;
};

/* A certificate that signs itself and is one for "broker" and 127.0.0.1. */
static X509 *certificate(EVP_PKEY *key) {
    X509 *c = X509_new();
    X509V3_CTX v3;
    ASN1_INTEGER_set(X509_get_serialNumber(c), 1);
    X509_set_version(c, X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(c), -3600);
    X509_gmtime_adj(X509_getm_notAfter(c), 3600);
    X509_set_pubkey(c, key);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(c), "CN", MBSTRING_ASC, (const uint8_t *)"broker", -1,
                               -1, 0);
    X509_set_issuer_name(c, X509_get_subject_name(c));
    X509V3_set_ctx(&v3, c, c, NULL, NULL, 0);
    X509_EXTENSION *names = X509V3_EXT_conf_nid(NULL, &v3, NID_subject_alt_name, "DNS:broker,IP:127.0.0.1");
    assert_true(X509_add_ext(c, names, -1));
    X509_EXTENSION_free(names);
    assert_true(X509_sign(c, key, EVP_sha256()));
    return c;
}

static void make_contexts(struct ends *e, bool trusts) {
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *own = certificate(key);
    e->server_context = SSL_CTX_new(TLS_server_method());
    e->client_context = SSL_CTX_new(TLS_client_method());
    assert_true(SSL_CTX_use_certificate(e->server_context, own));
    assert_true(SSL_CTX_use_PrivateKey(e->server_context, key));
    SSL_CTX_set_verify(e->client_context, SSL_VERIFY_PEER, NULL);
    if (trusts) assert_true(X509_STORE_add_cert(SSL_CTX_get_cert_store(e->client_context), own));
    X509_free(own);
    EVP_PKEY_free(key);
}

static void connect_ends(struct ends *e, const char *host, bool checks_name) {
    int pair[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    e->server = (struct stream){.fd = pair[0], .tls = tls_server(e->server_context, pair[0])};
    e->client =
        (struct stream){.fd = pair[1], .tls = tls_client(e->client_context, pair[1], host, checks_name)};
    assert_non_null(e->server.tls);
    assert_non_null(e->client.tls);
}

/* What each side has come to. */
static void shake(struct ends *e, int *server, int *client) {
    *server = *client = OE_AGAIN;
    for (int i = 0; i < 20 && (*server == OE_AGAIN || *client == OE_AGAIN); i++) {
        if (*client == OE_AGAIN) *client = tls_handshake(e->client.tls);
        if (*server == OE_AGAIN) *server = tls_handshake(e->server.tls);
    }
}

static void end(struct ends *e) {
    stream_end(&e->server);
    stream_end(&e->client);
    close(e->server.fd);
    close(e->client.fd);
}

static void free_contexts(struct ends *e) {
    SSL_CTX_free(e->server_context);
    SSL_CTX_free(e->client_context);
}

static void open_ends(struct ends *e) {
    int server, client;
    make_contexts(e, true);
    connect_ends(e, "broker", true);
    shake(e, &server, &client);
    assert_int_equal(server, 0);
    assert_int_equal(client, 0);
}

static uint8_t byte_at(size_t i) { return (uint8_t)(i * 2654435761U >> 16); }

/* Sends all of it while the other end reads parts of odd sizes; in turns, as both wait for each other. */
static void transfer(struct ends *e, const uint8_t *bytes, struct file *f, size_t n) {
    uint8_t *got = malloc(70001);
    size_t sent = 0, came = 0;
    while (came < n) {
        while (sent < n) {
            ssize_t k = f ? stream_sendfile(&e->server, f, (int64_t)sent, n - sent)
                          : stream_send(&e->server, bytes + sent, n - sent, sent % 2);
            if (k == OE_AGAIN) break;
            assert_true(k > 0);
            sent += (size_t)k;
        }
        ssize_t k = stream_recv(&e->client, got, came % 3 ? 70001 : 333);
        assert_true(k > 0 || k == OE_AGAIN);
        for (ssize_t i = 0; i < k; i++) assert_int_equal(got[i], byte_at(came + (size_t)i));
        if (k > 0) came += (size_t)k;
    }
    assert_int_equal(sent, n);
    free(got);
}

static void test_much_arrives_over_a_small_socket(void **state) {
    struct ends e;
    uint8_t *bytes = malloc(MUCH);
    for (size_t i = 0; i < MUCH; i++) bytes[i] = byte_at(i);
    open_ends(&e);
    transfer(&e, bytes, NULL, MUCH);
    char path[] = "/tmp/test_tls.XXXXXX";
    int fd = mkstemp(path);
    assert_int_equal(write(fd, bytes, MUCH), MUCH);
    close(fd);
    struct file *f;
    assert_int_equal(fs_open(fs_real(), path, FS_READ, &f), 0);
    unlink(path);
    transfer(&e, NULL, f, MUCH);
    file_unref(f);
    free(bytes);
    end(&e);
    free_contexts(&e);
}

static void test_what_was_read_ahead_is_told(void **state) {
    struct ends e;
    char got[64];
    open_ends(&e);
    assert_int_equal(stream_recv(&e.client, got, sizeof got), OE_AGAIN); /* session tickets */
    assert_false(stream_has_more(&e.client));
    assert_int_equal(stream_send(&e.server, "first", 5, false), 5);
    assert_int_equal(stream_send(&e.server, "second", 6, false), 6);
    assert_int_equal(stream_recv(&e.client, got, 3), 3);
    assert_true(stream_has_more(&e.client));
    assert_int_equal(stream_recv(&e.client, got, sizeof got), 8);
    assert_memory_equal(got, "stsecond", 8);
    assert_false(stream_has_more(&e.client));
    /* The end comes with the last bytes; the socket stays open. */
    assert_int_equal(stream_send(&e.server, "last", 4, false), 4);
    stream_end(&e.server);
    assert_int_equal(stream_recv(&e.client, got, sizeof got), 4);
    assert_true(stream_has_more(&e.client));
    assert_int_equal(stream_recv(&e.client, got, sizeof got), 0);
    end(&e);
    free_contexts(&e);
}

static void test_parts_of_an_answer_leave_together(void **state) {
    struct ends e;
    char got[64];
    open_ends(&e);
    assert_int_equal(stream_send(&e.server, "head", 4, true), 4);
    while (stream_recv(&e.client, got, sizeof got) > 0) fail();
    assert_int_equal(stream_send(&e.server, "body", 4, false), 4);
    assert_int_equal(stream_recv(&e.client, got, sizeof got), 8);
    end(&e);
    free_contexts(&e);
}

static void test_a_name_is_checked(void **state) {
    static const struct {
        const char *host;
        bool checks, good;
    } cases[] = {{"broker", true, true},
                 {"127.0.0.1", true, true},
                 {"other", true, false},
                 {"127.0.0.2", true, false},
                 {"other", false, true}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct ends e;
        int server, client;
        make_contexts(&e, true);
        connect_ends(&e, cases[i].host, cases[i].checks);
        shake(&e, &server, &client);
        assert_int_equal(client, cases[i].good ? 0 : OE_INVALID);
        assert_int_equal(server, cases[i].good ? 0 : OE_INVALID);
        if (!cases[i].good) assert_non_null(strstr(tls_why(e.client.tls), "mismatch"));
        end(&e);
        free_contexts(&e);
    }
}

static void test_who_is_not_trusted_gets_nothing(void **state) {
    struct ends e;
    int server, client;
    make_contexts(&e, false);
    connect_ends(&e, "broker", true);
    shake(&e, &server, &client);
    assert_int_equal(client, OE_INVALID);
    assert_int_equal(server, OE_INVALID);
    assert_string_equal(tls_why(e.client.tls), "its certificate is not accepted: self-signed certificate");
    assert_null(tls_peer(e.client.tls));
    end(&e);
    free_contexts(&e);
}

static void test_a_plain_peer_is_recognized(void **state) {
    static const char request[] = {0, 0, 0, 20, 0, 18, 0, 4};
    struct ends e;
    make_contexts(&e, true);
    connect_ends(&e, "broker", true);
    assert_int_equal(tls_handshake(e.server.tls), OE_AGAIN);
    assert_false(tls_peer_is_plain(e.server.tls));
    assert_int_equal(write(e.client.fd, request, sizeof request), sizeof request);
    assert_int_equal(tls_handshake(e.server.tls), OE_INVALID);
    assert_true(tls_peer_is_plain(e.server.tls));
    end(&e);
    free_contexts(&e);
}

static void test_who_only_says_goodbye_has_gone(void **state) {
    static const char goodbye[] = {21, 3, 3, 0, 2, 1, 0};
    struct ends e;
    make_contexts(&e, true);
    connect_ends(&e, "broker", true);
    assert_int_equal(write(e.client.fd, goodbye, sizeof goodbye), sizeof goodbye);
    assert_int_equal(tls_handshake(e.server.tls), OE_CLOSED);
    assert_false(tls_peer_is_plain(e.server.tls));
    end(&e);
    free_contexts(&e);
}

/* A client of which the test has OpenSSL's side, so that it can do what no client does. */
struct odd_client {
    struct ends e;
    SSL *ssl;
    int fd;
};

static void odd_client_open(struct odd_client *c) {
    int pair[2], server = OE_AGAIN;
    char byte;
    make_contexts(&c->e, true);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    c->e.server = (struct stream){.fd = pair[0], .tls = tls_server(c->e.server_context, pair[0])};
    c->fd = pair[1];
    c->ssl = SSL_new(c->e.client_context);
    SSL_set_fd(c->ssl, c->fd);
    for (int i = 0; i < 20 && server == OE_AGAIN; i++) {
        SSL_connect(c->ssl);
        server = tls_handshake(c->e.server.tls);
    }
    assert_int_equal(server, 0);
    assert_int_equal(SSL_read(c->ssl, &byte, 1), -1); /* session tickets */
}

static void odd_client_close(struct odd_client *c) {
    SSL_free(c->ssl);
    stream_end(&c->e.server);
    close(c->e.server.fd);
    close(c->fd);
    free_contexts(&c->e);
}

/* New keys are wished for n times, and each wish wants an answer. What the server's end makes of it. */
static ssize_t wish(struct odd_client *c, int n) {
    char byte;
    for (int i = 0; i < n; i++) {
        assert_true(SSL_key_update(c->ssl, SSL_KEY_UPDATE_REQUESTED));
        assert_int_equal(SSL_do_handshake(c->ssl), 1);
    }
    return stream_recv(&c->e.server, &byte, 1);
}

static size_t waiting_at(int fd) {
    int n;
    assert_int_equal(ioctl(fd, FIONREAD, &n), 0);
    return (size_t)n;
}

static void test_who_wishes_for_many_keys_is_left(void **state) {
    struct odd_client c = {0};
    odd_client_open(&c);
    assert_int_equal(wish(&c, 10), OE_AGAIN);
    assert_true(waiting_at(c.fd) > 0); /* answers */
    assert_int_equal(wish(&c, 100), OE_CLOSED);
    odd_client_close(&c);
}

static void test_who_takes_no_answers_is_left(void **state) {
    struct odd_client c = {0};
    ssize_t got = OE_AGAIN;
    odd_client_open(&c);
    for (int i = 0; i < 2000 && got == OE_AGAIN; i++) got = wish(&c, 20);
    assert_int_equal(got, OE_CLOSED);
    odd_client_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_much_arrives_over_a_small_socket),
        cmocka_unit_test(test_what_was_read_ahead_is_told),
        cmocka_unit_test(test_parts_of_an_answer_leave_together),
        cmocka_unit_test(test_a_name_is_checked),
        cmocka_unit_test(test_who_is_not_trusted_gets_nothing),
        cmocka_unit_test(test_a_plain_peer_is_recognized),
        cmocka_unit_test(test_who_only_says_goodbye_has_gone),
        cmocka_unit_test(test_who_wishes_for_many_keys_is_left),
        cmocka_unit_test(test_who_takes_no_answers_is_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
