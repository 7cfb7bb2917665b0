/* SSL ⇄ a BIO of our own ⇄ the socket.
 *
 * Out: the BIO takes every byte into `out`, so SSL_write never waits. A send encrypts a piece, gives `out`
 * to the socket, and says how much plain text has left only when all of it is gone: `owed` is what is
 * encrypted and not yet told, and belongs to the bytes with which the caller's next send begins. With
 * `more`, up to HELD bytes stay in `out` for the next send.
 *
 * In: OpenSSL reads as much as its buffer holds. Once the socket gave less than it was asked for, or all that
 * one call may take, it is not asked again within that call: epoll tells when there is more. Messages of TLS
 * itself, such as KeyUpdate, cost much more than their bytes: a peer that sends many at once is left, and so
 * is one that does not take the answers, which leave at once. */
#include "base/io/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/connect.h"
#include "base/io/file.h"
#include "base/io/sim/sim.h"
#include "base/io/socket.h"

enum {
    PIECE_LEAST = 64 << 10, /* of plain text, encrypted and sent at once: what a slow peer makes us hold, */
    PIECE_MOST = 1 << 20,   /* and what one that takes everything gets: each send has its price */
    PART = 64 << 10,        /* of a file, read at once: the caches have it until it is encrypted */
    HELD = 32 << 10,
    READ_AHEAD = 64 << 10,
    HANDSHAKE_MOST = 256 << 10, /* of a peer's bytes in one step */
    UNTAKEN_MOST = 256 << 10,
    MESSAGES_MOST = 32, /* of TLS itself, in one call */
    RECORD = 16 << 10,
    RECORD_COST = 64, /* bytes that a record adds, at most */
};
enum { ALERT = 21, HANDSHAKE = 22 }; /* what a first record is */

struct tls {
    SSL *ssl;
    BIO_METHOD *method; /* each has its own, so that there is none for the whole program */
    int fd;
    size_t most;  /* that the socket is still asked for in this call */
    int messages; /* of TLS itself that came in this call */
    bool more;
    bool heard, plain; /* something has come, and it was no TLS */
    bool left;         /* it was a goodbye */
    bool is_text;
    bool broken;
    uint8_t *out; /* encrypted, [out_at, out_n) has not left */
    size_t out_at, out_n, out_size, owed;
    size_t piece; /* doubles while the socket takes all, and begins again when it does not */
    char why[TLS_WHY];
};

/* ---- between OpenSSL and the socket ---- */

static int bio_write(BIO *b, const char *from, size_t n, size_t *done) {
    struct tls *t = BIO_get_data(b);
    if (t->out_size - t->out_n < n) {
        size_t size = t->out_n + n > 2 * t->out_size ? t->out_n + n : 2 * t->out_size;
        uint8_t *bigger = realloc(t->out, size);
        if (!bigger) return 0;
        t->out = bigger;
        t->out_size = size;
    }
    memcpy(t->out + t->out_n, from, n);
    t->out_n += n;
    *done = n;
    return 1;
}

static int bio_read(BIO *b, char *to, size_t n, size_t *done) {
    struct tls *t = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    ssize_t got = t->most ? socket_recv(t->fd, to, n < t->most ? n : t->most) : OE_AGAIN;
    t->most -= got == (ssize_t)n ? n : t->most;
    if (got > 0 && !t->heard) {
        t->heard = true;
        t->is_text = to[0] >= 'A' && to[0] <= 'z';
        t->left = (uint8_t)to[0] == ALERT;
        t->plain = !t->left && (uint8_t)to[0] != HANDSHAKE;
    }
    if (got == OE_AGAIN) BIO_set_retry_read(b);
    *done = got > 0 ? (size_t)got : 0;
    return got > 0;
}

static long bio_ctrl(BIO *b, int command, long n, void *p) { return command == BIO_CTRL_FLUSH; }

/* ---- out ---- */

/* Gives what is encrypted to the socket. 0: it has left; OE_AGAIN, OE_CLOSED. */
static int flush(struct tls *t, bool more) {
    while (t->out_at < t->out_n) {
        ssize_t sent = socket_send(t->fd, t->out + t->out_at, t->out_n - t->out_at, more);
        if (sent < 0) return (int)sent;
        t->out_at += (size_t)sent;
    }
    free(t->out);
    t->out = NULL;
    t->out_at = t->out_n = t->out_size = 0;
    return 0;
}

/* Room at once for what n bytes become. */
static void make_room(struct tls *t, size_t n) {
    size_t size = t->out_n + n + (n / RECORD + 1) * RECORD_COST;
    if (size <= t->out_size) return;
    uint8_t *bigger = realloc(t->out, size); /* without it bio_write tries again */
    if (!bigger) return;
    t->out = bigger;
    t->out_size = size;
}

/* ---- a connection ---- */

static struct tls *create(SSL_CTX *context, int fd) {
    struct tls *t = calloc(1, sizeof *t);
    if (!t) return NULL;
    t->fd = fd;
    t->piece = PIECE_LEAST;
    t->ssl = SSL_new(context);
    t->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "socket");
    BIO *b = NULL;
    if (t->ssl && t->method) {
        BIO_meth_set_write_ex(t->method, bio_write);
        BIO_meth_set_read_ex(t->method, bio_read);
        BIO_meth_set_ctrl(t->method, bio_ctrl);
        b = BIO_new(t->method);
    }
    if (!b) {
        SSL_free(t->ssl);
        BIO_meth_free(t->method);
        free(t);
        return NULL;
    }
    BIO_set_data(b, t);
    BIO_set_init(b, 1);
    SSL_set_bio(t->ssl, b, b);
    SSL_set_read_ahead(t->ssl, 1);
    SSL_set_mode(t->ssl, SSL_MODE_RELEASE_BUFFERS);
    SSL_set_options(t->ssl, SSL_OP_NO_RENEGOTIATION);
    return t;
}

struct tls *tls_server(SSL_CTX *context, int fd) {
    struct tls *t = create(context, fd);
    if (t) SSL_set_accept_state(t->ssl);
    if (t && simulated())
        SSL_set_num_tickets(t->ssl, 0); /* they have the machine's time, and a run must replay */
    return t;
}

static bool expect_name(SSL *ssl, const char *host) {
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (connect_is_numeric(host)) return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host);
    return SSL_set1_host(ssl, host);
}

struct tls *tls_client(SSL_CTX *context, int fd, const char *host, bool checks_name) {
    struct tls *t = create(context, fd);
    if (!t) return NULL;
    SSL_set_connect_state(t->ssl);
    if ((connect_is_numeric(host) || SSL_set_tlsext_host_name(t->ssl, host)) &&
        (!checks_name || expect_name(t->ssl, host)))
        return t;
    tls_end(t);
    return NULL;
}

/* A server has many clients, and often sees them all at one address. */
static void name_rejected_client(struct tls *t) {
    const X509 *shown = sk_X509_value(SSL_get0_verified_chain(t->ssl), 0);
    char subject[TLS_WHY / 2];
    if (!shown || !X509_NAME_oneline(X509_get_subject_name(shown), subject, sizeof subject)) return;

    size_t len = strlen(t->why);
    snprintf(t->why + len, sizeof t->why - len, "; its subject is %s", subject);
}

/* The peer has been told; so is whoever asks tls_why. */
static int failed(struct tls *t) {
    unsigned long e = ERR_peek_last_error();
    long verified = SSL_get_verify_result(t->ssl);
    const char *reason = ERR_reason_error_string(e);
    t->broken = true;
    if (ERR_GET_REASON(e) == SSL_R_CERTIFICATE_VERIFY_FAILED && verified != X509_V_OK)
        snprintf(t->why, sizeof t->why, "its certificate is not accepted: %s",
                 X509_verify_cert_error_string(verified));
    else
        snprintf(t->why, sizeof t->why, "%s", reason ? reason : "unknown error");
    if (SSL_is_server(t->ssl) && verified != X509_V_OK) name_rejected_client(t);
    flush(t, false);
    return OE_INVALID;
}

static void on_message(int is_sent, int version, int type, const void *message, size_t n, SSL *ssl,
                       void *arg) {
    struct tls *t = arg;
    if (is_sent || type != SSL3_RT_HANDSHAKE || *(const uint8_t *)message == SSL3_MT_NEWSESSION_TICKET)
        return;
    if (++t->messages > MESSAGES_MOST) /* what OpenSSL has read already is not looked at */
        SSL_set_shutdown(ssl, SSL_get_shutdown(ssl) | SSL_RECEIVED_SHUTDOWN);
}

int tls_handshake(struct tls *t) {
    ERR_clear_error();
    t->most = HANDSHAKE_MOST;
    int r = SSL_do_handshake(t->ssl);
    int error = r == 1 ? SSL_ERROR_NONE : SSL_get_error(t->ssl, r);
    if (error == SSL_ERROR_SSL && failed(t)) return t->left ? OE_CLOSED : OE_INVALID;
    if (error == SSL_ERROR_WANT_RETRY_VERIFY) return OE_NOTFOUND;
    if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ) return OE_CLOSED;
    int err = flush(t, false);
    /* A client may have sent its requests and left before the session tickets could reach it. */
    if (err == OE_CLOSED && !error && SSL_is_server(t->ssl)) err = 0;
    if (err || error) return err ? err : OE_AGAIN;
    SSL_set_default_read_buffer_len(t->ssl, READ_AHEAD);
    SSL_set_msg_callback(t->ssl, on_message);
    SSL_set_msg_callback_arg(t->ssl, t);
    t->more = SSL_has_pending(t->ssl);
    return 0;
}

bool tls_waits_to_write(const struct tls *t) { return t->out_n > 0; }

const char *tls_why(const struct tls *t) { return t->why; }

bool tls_peer_is_plain(const struct tls *t) { return t->plain; }

bool tls_peer_sent_text(const struct tls *t) { return t->is_text; }

X509 *tls_peer(const struct tls *t) {
    return SSL_get_verify_result(t->ssl) == X509_V_OK ? SSL_get0_peer_certificate(t->ssl) : NULL;
}

bool tls_is_valid_for(const struct tls *t, const char *host) {
    X509 *own = SSL_get_certificate(t->ssl);
    if (!own) return true;
    if (connect_is_numeric(host)) return X509_check_ip_asc(own, host, 0) != 0;
    return X509_check_host(own, host, 0, 0, NULL) != 0;
}

bool tls_has_expired(const struct tls *t) {
    const X509 *own = SSL_get_certificate(t->ssl);
    return own && X509_cmp_current_time(X509_get0_notAfter(own)) < 0;
}

/* A server without ALPN ignores the names of these protocols. */
static void pad_hello(SSL *ssl, int padding) {
    enum { LETTER = 'x' }; /* also the length in front of each name */
    uint8_t names[32 * (1 + LETTER)];
    ASSERT(padding >= 0 && padding <= (int)sizeof names);

    memset(names, LETTER, sizeof names);
    SSL_set_alpn_protos(ssl, names, (unsigned)(padding - padding % (1 + LETTER)));
}

size_t tls_write_hello(const char *host, int padding, void *to, int size) {
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = context ? SSL_new(context) : NULL;
    int len = 0;

    if (ssl) {
        SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
        if (!connect_is_numeric(host)) SSL_set_tlsext_host_name(ssl, host);
        pad_hello(ssl, padding);
        SSL_connect(ssl);
        len = BIO_read(SSL_get_wbio(ssl), to, size);
    }

    SSL_free(ssl);
    SSL_CTX_free(context);
    return len > 0 ? (size_t)len : 0;
}

void tls_end(struct tls *t) {
    if (!t->broken && !SSL_in_init(t->ssl)) {
        ERR_clear_error();
        SSL_shutdown(t->ssl);
        flush(t, false);
    }
    ERR_clear_error();
    SSL_free(t->ssl);
    BIO_meth_free(t->method);
    free(t->out);
    free(t);
}

/* ---- data ---- */

/* Answers to messages of TLS itself leave after the bytes that were there before. False: the peer sends too
 * many, or does not take the answers. If it has gone, what it has sent can still be read. */
static bool answers_leave(struct tls *t, size_t before) {
    if (t->messages > MESSAGES_MOST) return false;
    if (t->out_n <= before) return true;

    flush(t, false);
    return t->out_n <= UNTAKEN_MOST;
}

ssize_t tls_recv(struct tls *t, void *to, size_t n) {
    size_t got = 0, part, before = t->out_n;
    ERR_clear_error();
    t->most = n + READ_AHEAD;
    t->messages = 0;
    while (got < n && SSL_read_ex(t->ssl, (uint8_t *)to + got, n - got, &part)) got += part;
    int error = got < n ? SSL_get_error(t->ssl, 0) : SSL_ERROR_NONE;
    /* If the stream ended after these bytes, the next call reports it; nothing else would trigger that
     * call. */
    t->more = error == SSL_ERROR_NONE ? SSL_has_pending(t->ssl) : error != SSL_ERROR_WANT_READ;
    if (!answers_leave(t, before)) return OE_CLOSED;
    if (got) return (ssize_t)got;
    if (error == SSL_ERROR_WANT_READ) return OE_AGAIN;
    if (error != SSL_ERROR_SSL) return 0;
    failed(t);
    return OE_CLOSED;
}

bool tls_has_more(const struct tls *t) { return t->more; }

bool tls_peer_gone(struct tls *t) {
    size_t n, before = t->out_n;
    char byte;
    ERR_clear_error();
    t->most = READ_AHEAD;
    t->messages = 0;
    int error = SSL_peek_ex(t->ssl, &byte, 1, &n) ? SSL_ERROR_NONE : SSL_get_error(t->ssl, 0);
    t->more = error != SSL_ERROR_WANT_READ;
    if (error == SSL_ERROR_SSL) failed(t);
    return (t->more && error != SSL_ERROR_NONE) || !answers_leave(t, before);
}

/* Goes on with a piece that the socket has not taken as a whole. The next n bytes of the caller are its
 * beginning. */
static ssize_t go_on(struct tls *t, size_t n, bool more) {
    int err = flush(t, more);
    if (err) return err;
    if (n > t->owed) n = t->owed;
    t->owed -= n;
    return (ssize_t)n;
}

static bool encrypt(struct tls *t, const void *from, size_t n) {
    size_t done;
    ERR_clear_error();
    if (!n || SSL_write_ex(t->ssl, from, n, &done)) return true;
    failed(t);
    return false;
}

/* The first n bytes of the caller are encrypted. */
static ssize_t send_encrypted(struct tls *t, size_t n, bool more) {
    if (more && t->out_n < HELD) return (ssize_t)n;
    int err = flush(t, more);
    if (err == OE_AGAIN) t->owed = n;
    t->piece = err ? PIECE_LEAST : t->piece < PIECE_MOST ? 2 * t->piece : PIECE_MOST;
    return err ? err : (ssize_t)n;
}

ssize_t tls_send(struct tls *t, const void *from, size_t n, bool more) {
    if (t->owed) return go_on(t, n, more);
    if (n > t->piece) n = t->piece;
    make_room(t, n);
    return encrypt(t, from, n) ? send_encrypted(t, n, more) : OE_CLOSED;
}

ssize_t tls_sendfile(struct tls *t, struct file *f, int64_t at, size_t n) {
    size_t done = 0;
    int64_t got = 0;
    if (t->owed) return go_on(t, n, false);
    if (n > t->piece) n = t->piece;
    uint8_t *part = malloc(n < PART ? n : PART);
    if (!part) return OE_NOMEM;
    make_room(t, n);
    while (done < n &&
           (got = file_pread(f, part, n - done < PART ? n - done : PART, at + (int64_t)done)) > 0 &&
           encrypt(t, part, (size_t)got))
        done += (size_t)got;
    free(part);
    if (t->broken) return OE_CLOSED;
    return done ? send_encrypted(t, done, false) : (ssize_t)got;
}
