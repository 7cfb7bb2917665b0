/* OpenSSL does the handshake, through a BIO of our own. After it, records take one of three paths:
 *
 *     PATH_OPENSSL   SSL_read and SSL_write, which each copy the data twice. For TLS 1.2, for ciphers other
 *                    than AES-GCM, and for a peer that has asked for short records (max_fragment_length).
 *     PATH_DIRECT    The cipher works directly on the caller's memory (tls_key.h, tls_reader.h).
 *     PATH_KERNEL    The same for receiving, but the kernel encrypts, so files leave by sendfile().
 *
 * 1. A connection only moves down this list, and the sequence number moves with it. The earlier owner of the
 *    key never encrypts again, because it would repeat a nonce.
 * 2. The kernel takes over only while `out` is empty, because it would encrypt those bytes again.
 * 3. Nothing is encrypted after a failure, except its alert.
 * 4. With TLS 1.3, the key for sending changes before it is worn (KEY_USE_MOST), on every path.
 *
 * The kernel takes over at the first large part of a file. So producers never depend on it, which matters
 * because older kernels cannot change the key: the connection then closes, and a fetch is safe to repeat.
 *
 * On the other paths a send encrypts a piece into `out`, gives that to the socket, and says how much plain
 * text has left only when all of it is gone: `owed` is what is encrypted and not yet reported, and belongs to
 * the bytes with which the caller's next send begins. With `more`, up to HELD bytes stay in `out` for the
 * next send. */
#include "base/io/tls/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/sim/sim.h"
#include "base/io/tls/tls_kernel.h"
#include "base/io/tls/tls_reader.h"
#include "base/log.h"

enum {
    PIECE_LEAST = 64 << 10, /* of plain text, encrypted and sent at once: what a slow peer makes us hold, */
    PIECE_MOST = 1 << 20,   /* and what one that takes everything gets: each send has its price */
    PART = 64 << 10,        /* of a file, read at once: the caches have it until it is encrypted */
    HELD = 32 << 10,
    KERNEL_LEAST = 32 << 10,    /* bytes of a file in one send that make the kernel take over */
    HANDSHAKE_MOST = 256 << 10, /* of a peer's bytes in one step */
    UNTAKEN_MOST = 256 << 10,
    RECORD_COST = 64, /* bytes that a record adds, at most */
};
/* AES-GCM keeps its safety margin for 2^24.5 full records, or 2^38.5 bytes (RFC 8446, section 5.5). AES-CCM
 * keeps it for 2^23 records, or 2^37 bytes (RFC 9147, section 4.5.3), and is always left to OpenSSL. */
#define KEY_USE_MOST (UINT64_C(1) << 38)
#define KEY_USE_MOST_BY_OPENSSL (UINT64_C(1) << 36)

enum path { PATH_OPENSSL, PATH_DIRECT, PATH_KERNEL };

struct tls {
    SSL *ssl;
    BIO_METHOD *method; /* each has its own, so that there is none for the whole program */
    int fd;
    enum path path;
    struct tls_reader reader;
    struct tls_key key;       /* for sending */
    uint64_t key_use;         /* bytes sent under that key, and RECORD_COST for each send */
    bool may_offer_to_kernel; /* it is allowed, and the kernel has not been asked yet */
    bool kernel_has_open_record;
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

static bool reserve_out(struct tls *t, size_t n) {
    if (t->out_size - t->out_n >= n) return true;
    size_t size = t->out_n + n > 2 * t->out_size ? t->out_n + n : 2 * t->out_size;
    uint8_t *bigger = realloc(t->out, size);
    if (!bigger) return false;

    t->out = bigger;
    t->out_size = size;
    return true;
}

/* Takes every byte, so SSL_write never waits. */
static int bio_write(BIO *b, const char *from, size_t n, size_t *done) {
    struct tls *t = BIO_get_data(b);
    ASSERT(t->path == PATH_OPENSSL); /* invariant 1 */
    if (!reserve_out(t, n)) return 0;

    memcpy(t->out + t->out_n, from, n);
    t->out_n += n;
    *done = n;
    return 1;
}

static int bio_read(BIO *b, char *to, size_t n, size_t *done) {
    struct tls *t = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    *done = tls_reader_take_encrypted(&t->reader, to, n);
    if (*done && !t->heard) {
        t->heard = true;
        t->is_text = to[0] >= 'A' && to[0] <= 'z';
        t->left = (uint8_t)to[0] == TLS_ALERT;
        t->plain = !t->left && (uint8_t)to[0] != TLS_HANDSHAKE;
    }
    if (!*done && t->reader.state == TLS_INPUT_OPEN) BIO_set_retry_read(b);
    return *done > 0;
}

static long bio_ctrl(BIO *b, int command, long n, void *p) { return command == BIO_CTRL_FLUSH; }

/* ---- out ---- */

/* Gives what is encrypted to the socket. 0: it has left; OE_AGAIN, OE_CLOSED. */
static int flush(struct tls *t, bool more) {
    ASSERT(t->path != PATH_KERNEL || !t->out_n); /* invariant 2 */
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
static bool make_room(struct tls *t, size_t n) {
    return reserve_out(t, n + (n / TLS_CONTENT_MAX + 1) * RECORD_COST);
}

static int break_connection(struct tls *t, const char *why) {
    t->broken = true;
    snprintf(t->why, sizeof t->why, "%s", why);
    return OE_CLOSED;
}

/* Appends records to `out`. 0 or OE_CLOSED. */
static int seal(struct tls *t, enum tls_content type, const uint8_t *from, size_t n) {
    ASSERT(t->path == PATH_DIRECT && !t->broken); /* invariants 1 and 3 */
    for (size_t part; n; from += part, n -= part) {
        part = n < TLS_CONTENT_MAX ? n : TLS_CONTENT_MAX;
        if (!reserve_out(t, part + TLS_OVERHEAD) ||
            !tls_key_seal(&t->key, type, from, part, t->out + t->out_n))
            return break_connection(t, "cannot encrypt: out of memory");
        t->out_n += part + TLS_OVERHEAD;
    }
    return 0;
}

/* A message of TLS itself. 0, OE_AGAIN or OE_CLOSED. */
static int put_message(struct tls *t, enum tls_content type, const uint8_t *message, size_t n) {
    if (t->path == PATH_DIRECT) return seal(t, type, message, n);
    ASSERT(t->path == PATH_KERNEL && !t->broken && !t->kernel_has_open_record);
    return tls_kernel_send_message(t->fd, type, message, n);
}

/* The connection is ending, so nobody waits for the socket to take the alert. */
static void send_alert(struct tls *t, uint8_t level, uint8_t description) {
    const uint8_t alert[] = {level, description};
    if (t->broken || t->kernel_has_open_record) return;
    if (!put_message(t, TLS_ALERT, alert, sizeof alert)) flush(t, false);
}

/* ---- taking the keys from OpenSSL ---- */

/* line: a label, the client's random number and a secret, as in an SSLKEYLOGFILE. */
static void on_secret(const SSL *ssl, const char *line) {
    static const char client[] = "CLIENT_TRAFFIC_SECRET_0 ", server[] = "SERVER_TRAFFIC_SECRET_0 ";
    struct tls *t = SSL_get_app_data(ssl);
    bool is_clients = !strncmp(line, client, strlen(client));
    if (!t || (!is_clients && strncmp(line, server, strlen(server)) != 0)) return;

    struct tls_key *key = is_clients == t->reader.is_client ? &t->key : &t->reader.key;
    if (!OPENSSL_hexstr2buf_ex(key->secret, sizeof key->secret, &key->secret_len, strrchr(line, ' ') + 1,
                               '\0'))
        key->secret_len = 0;
}

void tls_prepare_context(SSL_CTX *context) { SSL_CTX_set_keylog_callback(context, on_secret); }

/* The records after our Finished, which hold session tickets, already use the key for data. */
static void count_sent_records(int is_sent, int version, int type, const void *message, size_t n, SSL *ssl,
                               void *arg) {
    struct tls *t = SSL_get_app_data(ssl);
    if (!is_sent) return;
    if (type == SSL3_RT_HEADER) t->key.sequence++;
    if (type == SSL3_RT_HANDSHAKE && *(const uint8_t *)message == SSL3_MT_FINISHED) t->key.sequence = 0;
}

static void count_received_messages(int is_sent, int version, int type, const void *message, size_t n,
                                    SSL *ssl, void *arg) {
    struct tls *t = SSL_get_app_data(ssl);
    if (is_sent || type != SSL3_RT_HANDSHAKE || *(const uint8_t *)message == SSL3_MT_NEWSESSION_TICKET)
        return;
    if (++t->reader.messages > TLS_MESSAGES_MAX) /* what has been read already is not looked at */
        SSL_set_shutdown(ssl, SSL_get_shutdown(ssl) | SSL_RECEIVED_SHUTDOWN);
}

static bool suits_direct_path(const SSL *ssl) {
    uint32_t suite = SSL_CIPHER_get_id(SSL_get_current_cipher(ssl));
    uint8_t limit = SSL_SESSION_get_max_fragment_length(SSL_get_session(ssl));
    bool has_short_records =
        limit >= TLSEXT_max_fragment_length_512 && limit <= TLSEXT_max_fragment_length_4096;
    return (suite == TLS1_3_CK_AES_128_GCM_SHA256 || suite == TLS1_3_CK_AES_256_GCM_SHA384) &&
           !has_short_records && !SSL_has_pending(ssl);
}

/* The handshake is over. */
static void choose_path(struct tls *t) {
    if (suits_direct_path(t->ssl) && tls_key_start(&t->key) && tls_key_start(&t->reader.key)) {
        t->path = PATH_DIRECT;
        SSL_free_buffers(t->ssl);
    } else {
        tls_key_free(&t->key);
        tls_key_free(&t->reader.key);
        SSL_set_msg_callback(t->ssl, count_received_messages);
    }
}

/* ---- a connection ---- */

static struct tls *create(SSL_CTX *context, int fd) {
    struct tls *t = calloc(1, sizeof *t);
    if (!t) return NULL;
    t->fd = t->reader.fd = fd;
    t->piece = PIECE_LEAST;
    t->ssl = SSL_new(context);
    t->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "socket");
    BIO *b = NULL;
    if (t->ssl && t->method && SSL_set_app_data(t->ssl, t)) {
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
    SSL_set_msg_callback(t->ssl, count_sent_records);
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
    t->reader.is_client = true;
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

static bool has_buffered_input(const struct tls *t) {
    return tls_reader_has_bytes(&t->reader) || (t->path == PATH_OPENSSL && SSL_has_pending(t->ssl));
}

int tls_handshake(struct tls *t) {
    if (t->path != PATH_OPENSSL) return 0;

    ERR_clear_error();
    tls_reader_begin(&t->reader, HANDSHAKE_MOST);
    int r = SSL_do_handshake(t->ssl);
    tls_reader_end(&t->reader);

    int error = r == 1 ? SSL_ERROR_NONE : SSL_get_error(t->ssl, r);
    if (error == SSL_ERROR_SSL && failed(t)) return t->left ? OE_CLOSED : OE_INVALID;
    if (error == SSL_ERROR_WANT_RETRY_VERIFY) return OE_NOTFOUND;
    if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ) return OE_CLOSED;
    int err = flush(t, false);
    /* A client may have sent its requests and left before the session tickets could reach it. */
    if (err == OE_CLOSED && !error && SSL_is_server(t->ssl)) err = 0;
    if (err || error) return err ? err : OE_AGAIN;

    choose_path(t);
    t->more = has_buffered_input(t);
    return 0;
}

void tls_allow_kernel(struct tls *t) { t->may_offer_to_kernel = t->path == PATH_DIRECT; }

bool tls_is_in_kernel(const struct tls *t) { return t->path == PATH_KERNEL; }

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
    if (t->path != PATH_OPENSSL) {
        send_alert(t, SSL3_AL_WARNING, SSL_AD_CLOSE_NOTIFY);
    } else if (!t->broken && !SSL_in_init(t->ssl)) {
        ERR_clear_error();
        SSL_shutdown(t->ssl);
        flush(t, false);
    }
    ERR_clear_error();
    SSL_free(t->ssl);
    BIO_meth_free(t->method);
    tls_reader_free(&t->reader);
    tls_key_free(&t->key);
    free(t->out);
    free(t);
}

/* ---- receiving ---- */

/* Answers to messages of TLS itself leave after the bytes that were there before. False: the peer sends too
 * many, or does not take the answers. If it has gone, what it has sent can still be read. */
static bool answers_leave(struct tls *t, size_t before) {
    if (t->reader.messages > TLS_MESSAGES_MAX) return false;
    if (t->out_n <= before) return true;

    flush(t, false);
    return t->out_n <= UNTAKEN_MOST;
}

static ssize_t recv_by_openssl(struct tls *t, uint8_t *to, size_t n) {
    size_t got = 0, part, before = t->out_n;
    ERR_clear_error();
    while (got < n && SSL_read_ex(t->ssl, to + got, n - got, &part)) got += part;
    int error = got < n ? SSL_get_error(t->ssl, 0) : SSL_ERROR_NONE;
    /* If the stream ended after these bytes, the next call reports it; nothing else would trigger that
     * call. */
    t->more = error == SSL_ERROR_NONE ? has_buffered_input(t) : error != SSL_ERROR_WANT_READ;
    if (!answers_leave(t, before)) return OE_CLOSED;
    if (got) return (ssize_t)got;
    if (error == SSL_ERROR_WANT_READ) return OE_AGAIN;
    if (error != SSL_ERROR_SSL) return 0;
    failed(t);
    return OE_CLOSED;
}

/* The result of tls_recv when the reader has no data. Alerts have OpenSSL's names on every path. */
static int handle_input_state(struct tls *t) {
    const struct tls_reader *reader = &t->reader;
    if (reader->state == TLS_INPUT_OPEN) return OE_AGAIN;
    if (reader->state == TLS_INPUT_ENDED) return 0;

    if (reader->state == TLS_INPUT_REFUSED) {
        send_alert(t, SSL3_AL_FATAL, reader->alert);
        return break_connection(t, SSL_alert_desc_string_long(reader->alert));
    }
    const char *name =
        ERR_reason_error_string(ERR_PACK(ERR_LIB_SSL, 0, SSL_AD_REASON_OFFSET + reader->alert));
    return break_connection(t, name ? name : "unknown alert");
}

static ssize_t recv_directly(struct tls *t, uint8_t *to, size_t n) {
    size_t got = tls_reader_decrypt(&t->reader, to, n);
    int status = handle_input_state(t);
    t->more = status != OE_AGAIN || (got == n && has_buffered_input(t));
    return got ? (ssize_t)got : status;
}

ssize_t tls_recv(struct tls *t, void *to, size_t n) {
    tls_reader_begin(&t->reader, n);
    ssize_t got = t->path == PATH_OPENSSL ? recv_by_openssl(t, to, n) : recv_directly(t, to, n);
    tls_reader_end(&t->reader);
    return got;
}

bool tls_has_more(const struct tls *t) { return t->more; }

static bool find_end_by_openssl(struct tls *t) {
    size_t n, before = t->out_n;
    char byte;
    ERR_clear_error();
    int error = SSL_peek_ex(t->ssl, &byte, 1, &n) ? SSL_ERROR_NONE : SSL_get_error(t->ssl, 0);
    t->more = error != SSL_ERROR_WANT_READ;
    if (error == SSL_ERROR_SSL) failed(t);
    return (t->more && error != SSL_ERROR_NONE) || !answers_leave(t, before);
}

static bool find_end_directly(struct tls *t) {
    bool has_data = tls_reader_peek(&t->reader);
    bool is_gone = !has_data && handle_input_state(t) != OE_AGAIN;
    t->more = has_data || is_gone;
    return is_gone;
}

bool tls_peer_gone(struct tls *t) {
    tls_reader_begin(&t->reader, 0);
    bool is_gone = t->path == PATH_OPENSSL ? find_end_by_openssl(t) : find_end_directly(t);
    tls_reader_end(&t->reader);
    return is_gone;
}

/* ---- sending ---- */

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
    t->key_use += n + RECORD_COST;
    if (t->path == PATH_DIRECT) return !seal(t, TLS_DATA, from, n);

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

/* OpenSSL sends the KeyUpdate before the next data. It refuses in the middle of a message from the peer, and
 * is then asked again. TLS 1.2 cannot change keys. */
static void update_key_by_openssl(struct tls *t) {
    if (SSL_version(t->ssl) < TLS1_3_VERSION || SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED))
        t->key_use = 0;
}

/* One KeyUpdate answers all requests since the last data (RFC 8446, section 4.6.3), so answers cannot pile
 * up. */
static int update_key_directly(struct tls *t) {
    static const uint8_t update[] = {SSL3_MT_KEY_UPDATE, 0, 0, 1, SSL_KEY_UPDATE_NOT_REQUESTED};
    int err = put_message(t, TLS_HANDSHAKE, update, sizeof update);
    if (err) return err;

    t->key_use = 0;
    t->reader.wants_key_update = false;
    if (!tls_key_update(&t->key)) return break_connection(t, "cannot change the key: out of memory");
    if (t->path != PATH_KERNEL || tls_kernel_set_key(t->fd, &t->key)) return 0;

    /* No close_notify follows: under the old key, the peer would take it for a forgery. */
    LOG_LIMITED(LOG_INFO, "tls",
                "a connection needs a new TLS key, which kernel TLS cannot set before Linux 6.14; "
                "it is closed, and its client will reconnect");
    return break_connection(t, "the kernel cannot change the key");
}

/* Comes before any new data is encrypted. 0, OE_AGAIN or OE_CLOSED. */
static int prepare_send(struct tls *t) {
    if (t->broken) return OE_CLOSED;
    uint64_t most = t->path == PATH_OPENSSL ? KEY_USE_MOST_BY_OPENSSL : KEY_USE_MOST;
    bool needs_new_key = t->reader.wants_key_update || t->key_use >= most;
    if (!needs_new_key || t->kernel_has_open_record) return 0;

    if (t->path != PATH_OPENSSL) return update_key_directly(t);
    update_key_by_openssl(t);
    return 0;
}

/* If the kernel refuses, the connection stays on its path. 0, OE_AGAIN or OE_CLOSED. */
static int offer_to_kernel(struct tls *t) {
    ASSERT(t->path == PATH_DIRECT && !t->owed);
    int err = flush(t, true);
    if (err) return err;

    if (tls_kernel_start(t->fd, &t->key)) t->path = PATH_KERNEL;
    t->may_offer_to_kernel = false;
    return 0;
}

static ssize_t note_kernel_send(struct tls *t, ssize_t sent, size_t n, bool more) {
    if (sent <= 0) return sent;
    t->key_use += (uint64_t)sent + RECORD_COST;
    t->kernel_has_open_record = more || (size_t)sent < n;
    return sent;
}

ssize_t tls_send(struct tls *t, const void *from, size_t n, bool more) {
    if (t->owed) return go_on(t, n, more);
    int err = prepare_send(t);
    if (err) return err;
    if (t->path == PATH_KERNEL) return note_kernel_send(t, socket_send(t->fd, from, n, more), n, more);

    if (n > t->piece) n = t->piece;
    return make_room(t, n) && encrypt(t, from, n) ? send_encrypted(t, n, more) : OE_CLOSED;
}

static ssize_t read_and_send(struct tls *t, struct file *f, int64_t at, size_t n) {
    size_t done = 0;
    int64_t got = 0;
    if (n > t->piece) n = t->piece;
    uint8_t *part = make_room(t, n) ? malloc(n < PART ? n : PART) : NULL;
    if (!part) return OE_NOMEM;

    while (done < n &&
           (got = file_pread(f, part, n - done < PART ? n - done : PART, at + (int64_t)done)) > 0 &&
           encrypt(t, part, (size_t)got))
        done += (size_t)got;
    free(part);
    if (t->broken) return OE_CLOSED;
    return done ? send_encrypted(t, done, false) : (ssize_t)got;
}

ssize_t tls_sendfile(struct tls *t, struct file *f, int64_t at, size_t n) {
    if (t->owed) return go_on(t, n, false);
    int err = prepare_send(t);
    if (!err && t->may_offer_to_kernel && n >= KERNEL_LEAST) err = offer_to_kernel(t);
    if (err) return err;

    if (t->path != PATH_KERNEL) return read_and_send(t, f, at, n);
    ASSERT(file_fd(f) >= 0);
    return note_kernel_send(t, socket_sendfile(t->fd, file_fd(f), at, n), n, false);
}
