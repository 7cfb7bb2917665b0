/* Two ends of a TLS connection, over a pair of sockets. What is sent arrives, however the sockets cut it.
 * Bytes that epoll cannot see are reported. A peer that is not trusted, or speaks no TLS, is recognized. */
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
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

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/net/stream.h"
#include "base/io/tls/tls.c"

enum { MUCH = 3 << 20 };
/* In bytes: what a TLS 1.3 record adds to its content (header, type and tag), and a KeyUpdate's record. */
enum { OVERHEAD = 5 + 1 + 16, KEY_UPDATE = OVERHEAD + 5 };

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

/* Runs the handshake, and returns the result of each side. */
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
        for (ssize_t i = 0; i < k; i++)
            if (got[i] != byte_at(came + (size_t)i)) fail();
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

static void test_a_send_is_repeated_from_another_buffer(void **state) {
    enum { SIZE = 2 * PIECE_MIN };
    struct ends e;
    uint8_t got[1000];
    open_ends(&e);
    socket_buffers(e.server.fd, 4096, -1);

    int retries = 0;
    for (size_t sent = 0, came = 0; came < SIZE;) {
        if (sent < SIZE) {
            size_t n = smaller(SIZE - sent, retries % 2 ? 5000 : SIZE); /* a retry may also be shorter */
            uint8_t *copy = malloc(n);
            for (size_t i = 0; i < n; i++) copy[i] = byte_at(sent + i);
            ssize_t result = stream_send(&e.server, copy, n, false);
            memset(copy, 0, n);
            free(copy);

            assert_true(result == OE_AGAIN || (result > 0 && (size_t)result <= n));
            retries += result == OE_AGAIN;
            if (result > 0) sent += (size_t)result;
        }

        ssize_t n = stream_recv(&e.client, got, sizeof got);
        assert_true(n > 0 || n == OE_AGAIN);
        for (ssize_t i = 0; i < n; i++)
            if (got[i] != byte_at(came++)) fail();
    }
    assert_true(retries > 0);
    end(&e);
    free_contexts(&e);
}

static void test_an_idle_connection_holds_no_buffers(void **state) {
    struct ends e;
    char got[64];
    open_ends(&e);
    assert_int_equal(stream_send(&e.client, "ask", 3, false), 3);
    assert_int_equal(stream_recv(&e.server, got, sizeof got), 3);
    assert_int_equal(stream_send(&e.server, "answer", 6, false), 6);

    assert_null(e.server.tls->in);
    assert_null(e.server.tls->out);
    end(&e);
    free_contexts(&e);
}

static void test_a_peer_that_stops_sending_gets_its_answer(void **state) {
    for (int sends_close_notify = 0; sends_close_notify < 2; sends_close_notify++) {
        struct ends e;
        char got[64];
        open_ends(&e);
        assert_int_equal(stream_send(&e.client, "ask", 3, false), 3);
        if (sends_close_notify) assert_true(SSL_shutdown(e.client.tls->ssl) >= 0);
        assert_int_equal(flush(e.client.tls, false), 0);
        socket_end_sending(e.client.fd);

        assert_false(stream_peer_gone(&e.server));
        assert_true(stream_has_more(&e.server));
        assert_int_equal(stream_recv(&e.server, got, sizeof got), 3);
        assert_true(stream_peer_gone(&e.server));
        assert_int_equal(stream_recv(&e.server, got, sizeof got), 0);

        assert_int_equal(stream_send(&e.server, "answer", 6, false), 6);
        assert_int_equal(stream_recv(&e.client, got, sizeof got), 6);
        end(&e);
        free_contexts(&e);
    }
}

static void test_requests_are_read_after_a_send_has_failed(void **state) {
    struct ends e;
    char got[64];
    open_ends(&e);
    assert_int_equal(stream_send(&e.client, "ask", 3, false), 3);
    socket_break(e.client.fd);

    assert_int_equal(stream_send(&e.server, "answer", 6, false), OE_CLOSED);
    assert_int_equal(stream_recv(&e.server, got, sizeof got), 3);
    assert_int_equal(stream_recv(&e.server, got, sizeof got), 0);
    end(&e);
    free_contexts(&e);
}

struct call {
    struct stream *stream;
    ssize_t got;
};

static void *receive_after_a_foreign_error(void *arg) {
    struct call *call = arg;
    char byte;
    ERR_raise(ERR_LIB_SSL, SSL_R_BAD_LENGTH); /* as another user of OpenSSL may leave it */
    call->got = stream_recv(call->stream, &byte, 1);
    return NULL;
}

static ssize_t receive_on_a_new_thread(struct stream *stream) {
    struct call call = {.stream = stream};
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, receive_after_a_foreign_error, &call), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    return call.got;
}

static void test_threads_take_turns(void **state) {
    struct ends e;
    open_ends(&e);
    assert_int_equal(receive_on_a_new_thread(&e.server), OE_AGAIN);

    assert_int_equal(stream_send(&e.client, "ab", 2, false), 2);
    for (int i = 0; i < 2; i++) assert_int_equal(receive_on_a_new_thread(&e.server), 1);
    assert_int_equal(receive_on_a_new_thread(&e.server), OE_AGAIN);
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

/* A client that is plain OpenSSL, so that a test can do what ottla's own client does not. */
struct odd_client {
    struct ends e;
    SSL *ssl;
    int fd;
};

#define AES_128 "TLS_AES_128_GCM_SHA256"
#define AES_256 "TLS_AES_256_GCM_SHA384"
#define CHACHA "TLS_CHACHA20_POLY1305_SHA256"

static void odd_client_prepare(struct odd_client *c, const char *suite) {
    make_contexts(&c->e, true);
    assert_true(SSL_CTX_set_ciphersuites(c->e.client_context, suite));
}

static void odd_client_connect(struct odd_client *c, const int pair[2]) {
    int server = OE_AGAIN;
    char byte;
    c->e.server = (struct stream){.fd = pair[0], .tls = tls_server(c->e.server_context, pair[0])};
    c->fd = pair[1];
    c->ssl = SSL_new(c->e.client_context);
    SSL_set_fd(c->ssl, c->fd);
    while (server == OE_AGAIN) {
        int result = SSL_connect(c->ssl);
        assert_true(result == 1 || SSL_want_read(c->ssl));
        server = tls_handshake(c->e.server.tls);
    }
    assert_int_equal(server, 0);
    assert_int_equal(SSL_read(c->ssl, &byte, 1), -1); /* session tickets */
}

static void odd_client_start(struct odd_client *c) {
    int pair[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    odd_client_connect(c, pair);
}

static void odd_client_open(struct odd_client *c, const char *suite) {
    odd_client_prepare(c, suite);
    odd_client_start(c);
}

static void odd_client_close(struct odd_client *c) {
    SSL_free(c->ssl);
    stream_end(&c->e.server);
    close(c->e.server.fd);
    close(c->fd);
    free_contexts(&c->e);
}

static size_t waiting_at(int fd) {
    int n;
    assert_int_equal(ioctl(fd, FIONREAD, &n), 0);
    return (size_t)n;
}

/* Waits for data. 0: the connection has ended. */
static int client_read(struct odd_client *c, void *to, int n) {
    int got;
    ERR_clear_error();
    while ((got = SSL_read(c->ssl, to, n)) <= 0 && SSL_get_error(c->ssl, got) == SSL_ERROR_WANT_READ)
        poll(&(struct pollfd){.fd = c->fd, .events = POLLIN}, 1, -1);
    return got > 0 ? got : 0;
}

static void send_to_server(struct odd_client *c) {
    char got[64];
    ssize_t n;
    assert_int_equal(SSL_write(c->ssl, "ask", 3), 3);
    while ((n = stream_recv(&c->e.server, got, sizeof got)) == OE_AGAIN) continue;
    assert_int_equal(n, 3);
    assert_memory_equal(got, "ask", 3);
}

/* ---- key updates ---- */

/* The client asks n times for new keys, and then sends `data`. All of it arrives at once. */
static void request_keys(struct odd_client *c, int n, const char *data) {
    BIO *burst = BIO_new(BIO_s_mem());
    SSL_set0_wbio(c->ssl, burst);
    for (int i = 0; i < n; i++) {
        assert_true(SSL_key_update(c->ssl, SSL_KEY_UPDATE_REQUESTED));
        assert_int_equal(SSL_do_handshake(c->ssl), 1);
    }
    if (*data) assert_int_equal(SSL_write(c->ssl, data, (int)strlen(data)), strlen(data));

    char *bytes;
    long len = BIO_get_mem_data(burst, &bytes);
    assert_int_equal(write(c->fd, bytes, (size_t)len), len);
    SSL_set_wfd(c->ssl, c->fd);
}

static void expect_answer(struct odd_client *c) {
    char got[64];
    assert_int_equal(stream_send(&c->e.server, "new", 3, false), 3);
    assert_int_equal(client_read(c, got, sizeof got), 3);
    assert_memory_equal(got, "new", 3);
}

/* Java sends such bursts (JDK-8329548). */
static void test_a_burst_of_key_updates(void **state) {
    static const char *const suites[] = {AES_128, AES_256, CHACHA};
    for (size_t i = 0; i < sizeof suites / sizeof *suites; i++) {
        struct odd_client c = {0};
        char got[64];
        odd_client_open(&c, suites[i]);

        request_keys(&c, 200, "ask");
        assert_int_equal(stream_recv(&c.e.server, got, sizeof got), 3);
        expect_answer(&c);
        odd_client_close(&c);
    }
}

static void test_a_server_that_cannot_yield_ends_a_flood(void **state) {
    struct odd_client c = {0};
    char got[64];
    odd_client_open(&c, AES_128);

    request_keys(&c, 2 * MESSAGES_WITHOUT_YIELDING, "ask");
    assert_int_equal(stream_recv(&c.e.server, got, sizeof got), OE_CLOSED);
    assert_int_equal(c.e.server.tls->messages, MESSAGES_WITHOUT_YIELDING + 1);
    odd_client_close(&c);
}

static void test_a_burst_of_key_updates_yields_to_others(void **state) {
    enum { TURNS = 10 };
    struct odd_client c = {0};
    char got[64];
    odd_client_open(&c, AES_128);
    tls_allow_yielding(c.e.server.tls);

    request_keys(&c, TURNS * MESSAGES_PER_TURN, "ask");
    for (int i = 0; i < TURNS; i++) {
        if (i % 2)
            assert_false(stream_peer_gone(&c.e.server));
        else
            assert_int_equal(stream_recv(&c.e.server, got, sizeof got), OE_AGAIN);
        assert_true(stream_has_more(&c.e.server));
    }
    assert_int_equal(stream_recv(&c.e.server, got, sizeof got), 3);
    assert_false(stream_has_more(&c.e.server));
    expect_answer(&c);
    odd_client_close(&c);
}

static void test_key_updates_while_a_large_piece_waits(void **state) {
    struct odd_client c = {0};
    uint8_t *bytes = calloc(1, PIECE_MAX), got[RECORD_DATA_MAX];
    odd_client_open(&c, AES_128);
    socket_buffers(c.e.server.fd, 32 << 10, -1);
    c.e.server.tls->piece = PIECE_MAX;
    assert_int_equal(stream_send(&c.e.server, bytes, PIECE_MAX, false), OE_AGAIN);

    request_keys(&c, 100, "ask");
    assert_int_equal(stream_recv(&c.e.server, got, sizeof got), 3);

    ssize_t sent = OE_AGAIN;
    for (int came = 0; came < PIECE_MAX || sent == OE_AGAIN;) {
        int n = SSL_read(c.ssl, got, sizeof got);
        assert_true(n > 0 || SSL_want_read(c.ssl));
        if (n > 0) came += n;
        if (sent == OE_AGAIN) sent = stream_send(&c.e.server, bytes, PIECE_MAX, false);
    }
    assert_int_equal(sent, PIECE_MAX);
    expect_answer(&c);
    free(bytes);
    odd_client_close(&c);
}

static void test_unread_replies_are_limited(void **state) {
    enum { BURST = 200 };
    struct odd_client c = {0};
    char byte;
    odd_client_open(&c, AES_128);
    socket_buffers(c.e.server.fd, 4096, -1);

    int requests = 0;
    do {
        assert_true(requests < 2 * REPLIES_MAX / KEY_UPDATE);
        request_keys(&c, BURST, "");
        requests += BURST;
    } while (stream_recv(&c.e.server, &byte, 1) == OE_AGAIN);

    assert_true(requests > REPLIES_MAX / KEY_UPDATE);
    assert_non_null(strstr(tls_why(c.e.server.tls), "does not read the replies"));
    odd_client_close(&c);
}

static void test_a_worn_key_is_changed(void **state) {
    struct odd_client c = {0};
    char got[64];
    odd_client_open(&c, AES_128);
    c.e.server.tls->key_use = KEY_USE_MAX - 1;

    for (int i = 0; i < 3; i++) {
        size_t key_update = i == 1 ? KEY_UPDATE : 0;
        assert_int_equal(stream_send(&c.e.server, "new", 3, false), 3);
        assert_int_equal(waiting_at(c.fd), key_update + 3 + OVERHEAD);
        assert_int_equal(client_read(&c, got, sizeof got), 3);
    }
    send_to_server(&c);
    odd_client_close(&c);
}

/* ---- records that are cut or damaged ---- */

/* Takes the client's next record out of the socket, before the server sees it. */
static size_t capture_record(struct odd_client *c, uint8_t record[256]) {
    assert_int_equal(SSL_write(c->ssl, "a\0\0", 3), 3);
    ssize_t n = read(c->e.server.fd, record, 256);
    assert_in_range(n, OVERHEAD, 255);
    return (size_t)n;
}

static void test_padded_records_arrive_byte_by_byte(void **state) {
    struct odd_client c = {0};
    uint8_t record[256], got[64];
    odd_client_prepare(&c, AES_256);
    assert_true(SSL_CTX_set_block_padding(c.e.client_context, 32));
    odd_client_start(&c);

    for (size_t room = 3; room < sizeof got; room++) {
        size_t n = capture_record(&c, record);
        got[room] = '!';
        for (size_t i = 0; i < n; i++) {
            assert_int_equal(write(c.fd, record + i, 1), 1);
            assert_int_equal(stream_recv(&c.e.server, got, room), i + 1 < n ? OE_AGAIN : 3);
            assert_false(stream_has_more(&c.e.server));
        }
        assert_memory_equal(got, "a\0\0", 3);
        assert_int_equal(got[room], '!');
    }
    odd_client_close(&c);
}

/* Reads as a loop does: only while the socket has bytes, or the stream says that it has more. */
static void test_no_data_stays_hidden(void **state) {
    enum { RECORDS = 300 };
    static uint8_t data[RECORD_DATA_MAX], got[3 * RECORD_DATA_MAX];
    unsigned seed = 1;
    struct odd_client c = {0};
    odd_client_open(&c, AES_128);
    tls_allow_yielding(c.e.server.tls);
    BIO *records = BIO_new(BIO_s_mem());
    SSL_set0_wbio(c.ssl, records);

    size_t total = 0, came = 0;
    for (int i = 0; i < RECORDS; i++) {
        int n = 1 + rand_r(&seed) % (i % 4 ? 100 : RECORD_DATA_MAX);
        for (int k = 0; k < n; k++) data[k] = byte_at(total++);
        if (i % 3 == 0) assert_true(SSL_key_update(c.ssl, SSL_KEY_UPDATE_NOT_REQUESTED));
        assert_int_equal(SSL_write(c.ssl, data, n), n);
    }

    for (int n; (n = BIO_read(records, got, 1 + rand_r(&seed) % (int)sizeof got)) > 0;) {
        assert_int_equal(write(c.fd, got, (size_t)n), n);
        while (waiting_at(c.e.server.fd) || stream_has_more(&c.e.server)) {
            ssize_t len = stream_recv(&c.e.server, got, 1 + (size_t)rand_r(&seed) % RECORD_DATA_MAX);
            assert_true(len > 0 || len == OE_AGAIN);
            for (ssize_t k = 0; k < len; k++)
                if (got[k] != byte_at(came++)) fail();
        }
        assert_int_equal(stream_recv(&c.e.server, got, 1), OE_AGAIN);
    }
    assert_int_equal(came, total);
    odd_client_close(&c);
}

static void test_a_repeated_record_ends_the_connection(void **state) {
    struct odd_client c = {0};
    uint8_t record[256], got[64];
    odd_client_open(&c, AES_256);
    size_t n = capture_record(&c, record);
    for (int i = 0; i < 2; i++) assert_int_equal(write(c.fd, record, n), n);

    assert_int_equal(stream_recv(&c.e.server, got, sizeof got), 3); /* what came before it still counts */
    assert_true(stream_has_more(&c.e.server));
    assert_int_equal(stream_recv(&c.e.server, got, sizeof got), OE_CLOSED);
    assert_int_equal(stream_send(&c.e.server, "more", 4, false), OE_CLOSED);

    assert_int_equal(client_read(&c, got, 1), 0);
    assert_int_equal(ERR_GET_REASON(ERR_get_error()), SSL_AD_REASON_OFFSET + SSL_AD_BAD_RECORD_MAC);
    odd_client_close(&c);
}

/* In TLS 1.3 a client's handshake is over before the server has judged its certificate. */
static void test_a_late_alert_is_named(void **state) {
    struct ends e;
    int server, client;
    char byte;
    make_contexts(&e, true);
    SSL_CTX_set_verify(e.server_context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    connect_ends(&e, "broker", true);
    shake(&e, &server, &client);

    assert_int_equal(client, 0);
    assert_int_equal(tls_recv(e.client.tls, &byte, 1), OE_CLOSED);
    assert_non_null(strstr(tls_why(e.client.tls), "alert certificate required"));
    end(&e);
    free_contexts(&e);
}

/* ---- files ---- */

enum { FILE_BYTES = 500001, SOCKET_BYTES = 64 << 10 };

/* Connects by TCP, with buffers that a file does not fit into. */
static void odd_client_start_on_tcp(struct odd_client *c) {
    int port = 0, pair[2], one = 1;
    const char *why;
    int listener = socket_listen("127.0.0.1", &port, 1, &why);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    pair[1] = socket(AF_INET, SOCK_STREAM, 0);
    socket_buffers(pair[1], 0, SOCKET_BYTES);
    assert_int_equal(setsockopt(pair[1], IPPROTO_TCP, TCP_NODELAY, &one, sizeof one), 0);
    assert_int_equal(connect(pair[1], (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(fcntl(pair[1], F_SETFL, O_NONBLOCK), 0);

    while ((pair[0] = socket_accept(listener, &(struct socket_peer){0})) == OE_AGAIN) continue;
    close(listener);
    socket_buffers(pair[0], SOCKET_BYTES, 0);
    odd_client_connect(c, pair);
}

static struct file *make_file(size_t n) {
    char path[] = "/tmp/test_tls.XXXXXX";
    FILE *out = fdopen(mkstemp(path), "w");
    for (size_t i = 0; i < n; i++) putc(byte_at(i), out);
    assert_int_equal(fclose(out), 0);

    struct file *f;
    assert_int_equal(fs_open(fs_real(), path, FS_READ, &f), 0);
    unlink(path);
    return f;
}

/* Like a response: a head from memory, and the rest from the file. The client reads only if the socket is
 * full. */
static void send_file_to_client(struct odd_client *c, struct file *f) {
    uint8_t got[RECORD_DATA_MAX], head = byte_at(0);
    assert_int_equal(stream_send(&c->e.server, &head, 1, true), 1);

    for (size_t sent = 1, came = 0; came < FILE_BYTES;) {
        ssize_t n = OE_AGAIN;
        if (sent < FILE_BYTES) n = stream_sendfile(&c->e.server, f, (int64_t)sent, FILE_BYTES - sent);
        if (n > 0) {
            sent += (size_t)n;
            continue;
        }
        assert_int_equal(n, OE_AGAIN);

        int len = SSL_read(c->ssl, got, sizeof got);
        assert_true(len > 0 || SSL_get_error(c->ssl, len) == SSL_ERROR_WANT_READ);
        for (int i = 0; i < len; i++)
            if (got[i] != byte_at(came++)) fail();
        if (len <= 0) poll(&(struct pollfd){.fd = c->fd, .events = POLLIN}, 1, 1);
    }
}

static void test_files_reach_every_kind_of_client(void **state) {
    static const struct {
        const char *suite;
        int version;
        uint8_t tickets, fragment_length;
    } cases[] = {
        {AES_128, TLS1_3_VERSION, 0, 0},
        {AES_256, TLS1_3_VERSION, 3, 0},
        {AES_256, TLS1_3_VERSION, 1, TLSEXT_max_fragment_length_1024},
        {AES_256, TLS1_2_VERSION, 1, 0},
        {CHACHA, TLS1_3_VERSION, 1, 0},
    };
    struct file *f = make_file(FILE_BYTES);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct odd_client c = {0};
        odd_client_prepare(&c, cases[i].suite);
        assert_true(SSL_CTX_set_max_proto_version(c.e.client_context, cases[i].version));
        assert_true(SSL_CTX_set_tlsext_max_fragment_length(c.e.client_context, cases[i].fragment_length));
        assert_true(SSL_CTX_set_num_tickets(c.e.server_context, cases[i].tickets));
        odd_client_start_on_tcp(&c);

        for (int k = 0; k < 2; k++) {
            send_file_to_client(&c, f);
            send_to_server(&c);
        }

        char byte;
        stream_end(&c.e.server);
        socket_end_sending(c.e.server.fd);
        assert_int_equal(client_read(&c, &byte, 1), 0);
        assert_int_equal(SSL_get_error(c.ssl, 0), SSL_ERROR_ZERO_RETURN); /* close_notify */
        odd_client_close(&c);
    }
    file_unref(f);
}

static void test_a_key_update_between_files(void **state) {
    struct odd_client c = {0};
    struct file *f = make_file(FILE_BYTES);
    odd_client_prepare(&c, AES_256);
    odd_client_start_on_tcp(&c);

    for (int i = 0; i < 3; i++) {
        assert_true(SSL_key_update(c.ssl, i % 2 ? SSL_KEY_UPDATE_NOT_REQUESTED : SSL_KEY_UPDATE_REQUESTED));
        send_to_server(&c);
        send_file_to_client(&c, f);
    }
    file_unref(f);
    odd_client_close(&c);
}

static void test_a_truncated_file_ends_early(void **state) {
    struct odd_client c = {0};
    struct file *f = make_file(1000);
    odd_client_prepare(&c, AES_256);
    odd_client_start_on_tcp(&c);

    assert_int_equal(stream_sendfile(&c.e.server, f, 0, FILE_BYTES), 1000);
    assert_int_equal(stream_sendfile(&c.e.server, f, 1000, FILE_BYTES - 1000), 0);
    file_unref(f);
    odd_client_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_much_arrives_over_a_small_socket),
        cmocka_unit_test(test_what_was_read_ahead_is_told),
        cmocka_unit_test(test_parts_of_an_answer_leave_together),
        cmocka_unit_test(test_a_send_is_repeated_from_another_buffer),
        cmocka_unit_test(test_an_idle_connection_holds_no_buffers),
        cmocka_unit_test(test_a_peer_that_stops_sending_gets_its_answer),
        cmocka_unit_test(test_requests_are_read_after_a_send_has_failed),
        cmocka_unit_test(test_threads_take_turns),
        cmocka_unit_test(test_a_name_is_checked),
        cmocka_unit_test(test_who_is_not_trusted_gets_nothing),
        cmocka_unit_test(test_a_plain_peer_is_recognized),
        cmocka_unit_test(test_who_only_says_goodbye_has_gone),
        cmocka_unit_test(test_a_burst_of_key_updates),
        cmocka_unit_test(test_a_server_that_cannot_yield_ends_a_flood),
        cmocka_unit_test(test_a_burst_of_key_updates_yields_to_others),
        cmocka_unit_test(test_key_updates_while_a_large_piece_waits),
        cmocka_unit_test(test_unread_replies_are_limited),
        cmocka_unit_test(test_a_worn_key_is_changed),
        cmocka_unit_test(test_padded_records_arrive_byte_by_byte),
        cmocka_unit_test(test_no_data_stays_hidden),
        cmocka_unit_test(test_a_repeated_record_ends_the_connection),
        cmocka_unit_test(test_a_late_alert_is_named),
        cmocka_unit_test(test_files_reach_every_kind_of_client),
        cmocka_unit_test(test_a_key_update_between_files),
        cmocka_unit_test(test_a_truncated_file_ends_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
