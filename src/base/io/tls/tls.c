/* OpenSSL frames, encrypts and decrypts every record. This file only puts a buffer on each side of it, so
 * that many records cost one system call:
 *
 *     socket → `in` → bio_read → OpenSSL → tls_recv
 *     tls_send → OpenSSL → bio_write → `out` → socket
 *
 * Both buffers are freed whenever they are empty. OpenSSL's own read-ahead stays off, because it moves the
 * whole rest of its buffer for every record.
 *
 * Reading happens in turns: one call of tls_handshake, tls_recv or tls_peer_gone. A turn stops asking the
 * socket after a short read, or when its allowance is used up. epoll then reports what is left.
 *
 * A send encrypts one piece into `out` and passes it to the socket. The caller's bytes count as sent only
 * when the whole piece has left. So OpenSSL never has to repeat a write, and the caller's buffer may move.
 *
 * 1. OpenSSL never sees an error or the end of the socket. So a peer that has stopped sending still gets its
 *    responses, and the requests of a peer that has stopped receiving can still be read.
 * 2. A socket that ends without close_notify is an ordinary end. The protocols above give the length of each
 *    message, so they notice a truncation themselves.
 * 3. After a failure of TLS, nothing more is encrypted or decrypted.
 * 4. With TLS 1.3, the sending key changes after KEY_USE_MAX bytes. OpenSSL 3.0 does not do that by itself.
 *
 * Kernel TLS (SSL_OP_ENABLE_KTLS) stays off. Linux cannot change a socket's key before 6.14, and no test
 * shows that OpenSSL changes it on a newer kernel. */
#include "base/io/tls/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/ahead.h"
#include "base/io/clock_correction.h"
#include "base/io/fs/file.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/sim/sim.h"
#include "base/time/date.h"

/* All sizes are in bytes. */
enum {
    RECORD_DATA_MAX = SSL3_RT_MAX_PLAIN_LENGTH,
    RECORD_COST = 64, /* more than a record adds to its data with any AEAD cipher */
    READ_AHEAD = 4 * (RECORD_DATA_MAX + RECORD_COST),
    HANDSHAKE_TURN = 256 << 10, /* what one step of the handshake may read */
    PIECE_MIN = 64 << 10,       /* the piece for a slow peer, for which the piece stays in memory */
    PIECE_MAX = 1 << 20,        /* the piece for a peer that takes everything at once */
    FILE_PART = 64 << 10,       /* one read from a file: it stays in the CPU's cache until it is encrypted */
    HELD_MAX = 32 << 10,        /* what a send with `more` may leave in `out` */
    REPLIES_MAX = 256 << 10,    /* unsent replies to key updates, which take 27 bytes each */
};
/* A key update costs much more CPU time than data of its size. See tls_allow_yielding. */
enum { MESSAGES_PER_TURN = 32, MESSAGES_WITHOUT_YIELDING = 256 };
/* AES-GCM keeps its safety margin for 2^24.5 full records, or 2^38.5 bytes (RFC 8446, section 5.5). AES-CCM
 * keeps it for 2^23 records, or 2^37 bytes (RFC 9147, section 4.5.3). */
#define KEY_USE_MAX (UINT64_C(1) << 36)

struct tls {
    SSL *ssl;
    BIO_METHOD *method; /* one for each connection, so that the program needs no global one */
    int fd;
    bool broken; /* TLS has failed, and `why` has the reason */

    uint8_t *in; /* [in_at, in_n) has come from the socket, and OpenSSL has not taken it yet */
    size_t in_at, in_n;
    size_t allowance; /* bytes that this turn may still take from the socket */
    int messages;     /* handshake messages, such as key updates, that this turn has received */
    bool may_yield;
    bool input_ended; /* the socket has ended, or the peer has sent close_notify */
    int first_byte;   /* the peer's first byte; -1: nothing has arrived */

    uint8_t *out; /* [out_at, out_n) is encrypted, and the socket has not taken it yet */
    size_t out_at, out_n, out_size;
    size_t owed;      /* the caller's bytes that are encrypted, but not yet reported as sent */
    size_t replies;   /* bytes that OpenSSL has added to `out` while reading, since it was last empty */
    size_t piece;     /* the most that one send encrypts; doubles until the socket is full, then restarts */
    uint64_t key_use; /* bytes sent under the current key, plus RECORD_COST for each write */

    char why[TLS_WHY];
    enum tls_rejection rejection;
};

static size_t smaller(size_t a, size_t b) { return a < b ? a : b; }

static void break_connection(struct tls *t, const char *why) {
    t->broken = true;
    snprintf(t->why, sizeof t->why, "%s", why);
}

/* ---- from the socket to OpenSSL ---- */

/* wanted: about how many bytes the caller will take in this turn. */
static void begin_turn(struct tls *t, size_t wanted) {
    t->allowance = wanted + READ_AHEAD;
    t->messages = 0;
}

static void end_turn(struct tls *t) {
    t->allowance = 0;
    if (t->in_at < t->in_n) return;

    free(t->in);
    t->in = NULL;
    t->in_at = t->in_n = 0;
}

/* Would the peer hold up a thread that others need? Yielding works only between records, and with TLS 1.2 one
 * record can hold thousands of requests to renegotiate. With TLS 1.3, each key update ends its record. */
static bool is_flooded(const struct tls *t) {
    if (SSL_version(t->ssl) < TLS1_3_VERSION) return t->messages >= MESSAGES_PER_TURN;
    return SSL_is_server(t->ssl) && !t->may_yield && t->messages > MESSAGES_WITHOUT_YIELDING;
}

/* OpenSSL calls this for each message after the handshake. */
static void count_message(int is_sent, int version, int type, const void *message, size_t n, SSL *ssl,
                          void *arg) {
    struct tls *t = arg;
    if (is_sent || type != SSL3_RT_HANDSHAKE) return;

    t->messages++;
    if (!is_flooded(t)) return;

    break_connection(t, "it sends too many handshake messages");
    SSL_set_shutdown(ssl, SSL_get_shutdown(ssl) | SSL_RECEIVED_SHUTDOWN); /* OpenSSL stops reading */
}

/* Refills the empty buffer, if this turn may still ask the socket. Returns false if it stays empty. */
static bool read_ahead(struct tls *t) {
    ASSERT(t->in_at == t->in_n);
    if (!t->allowance || t->input_ended) return false;

    if (!t->in) t->in = malloc(READ_AHEAD);
    if (!t->in) {
        break_connection(t, "out of memory");
        t->input_ended = true;
        return false;
    }

    size_t asked = smaller(READ_AHEAD, t->allowance);
    ssize_t got = socket_recv(t->fd, t->in, asked);
    t->allowance = got == (ssize_t)asked ? t->allowance - asked : 0;
    if (got <= 0) {
        t->input_ended = got != OE_AGAIN;
        return false;
    }

    t->in_at = 0;
    t->in_n = (size_t)got;
    if (t->first_byte < 0) t->first_byte = t->in[0];
    return true;
}

static int bio_read(BIO *b, char *to, size_t n, size_t *done) {
    struct tls *t = BIO_get_data(b);
    bool yields = t->may_yield && t->messages >= MESSAGES_PER_TURN;
    BIO_clear_retry_flags(b);
    if (yields || (t->in_at == t->in_n && !read_ahead(t))) {
        BIO_set_retry_read(b); /* even at the end of the socket: invariant 1 */
        return 0;
    }

    *done = smaller(n, t->in_n - t->in_at);
    memcpy(to, t->in + t->in_at, *done);
    t->in_at += *done;
    return 1;
}

/* ---- from OpenSSL to the socket ---- */

static bool reserve_out(struct tls *t, size_t n) {
    if (t->out_size - t->out_n >= n) return true;
    size_t size = t->out_n + n > 2 * t->out_size ? t->out_n + n : 2 * t->out_size;
    uint8_t *bigger = realloc(t->out, size);
    if (!bigger) return false;

    t->out = bigger;
    t->out_size = size;
    return true;
}

/* Takes every byte, so OpenSSL never waits to write. */
static int bio_write(BIO *b, const char *from, size_t n, size_t *done) {
    struct tls *t = BIO_get_data(b);
    if (!reserve_out(t, n)) return 0;

    memcpy(t->out + t->out_n, from, n);
    t->out_n += n;
    *done = n;
    return 1;
}

static long bio_ctrl(BIO *b, int command, long n, void *p) { return command == BIO_CTRL_FLUSH; }

/* Passes `out` to the socket. Returns 0 if all of it has left, otherwise OE_AGAIN or OE_CLOSED. */
static int flush(struct tls *t, bool more) {
    while (t->out_at < t->out_n) {
        ssize_t sent = socket_send(t->fd, t->out + t->out_at, t->out_n - t->out_at, more);
        if (sent < 0) return (int)sent;
        t->out_at += (size_t)sent;
    }

    free(t->out);
    t->out = NULL;
    t->out_at = t->out_n = t->out_size = t->replies = 0;
    return 0;
}

/* ---- failures ---- */

/* SSL_get_error looks at the thread's error queue, which all of the thread's connections share. So the queue
 * must be empty before each call. Clearing it costs much more than checking it. */
static void clear_errors(void) {
    if (ERR_peek_error()) ERR_clear_error();
}

/* A server has many clients, and often sees them all at one address. */
static void name_rejected_client(struct tls *t) {
    const X509 *shown = sk_X509_value(SSL_get0_verified_chain(t->ssl), 0);
    char subject[TLS_WHY / 2];
    if (!shown || !X509_NAME_oneline(X509_get_subject_name(shown), subject, sizeof subject)) return;

    size_t len = strlen(t->why);
    snprintf(t->why + len, sizeof t->why - len, "; its subject is %s", subject);
}

static enum tls_rejection rejection_of(int reason, long verified) {
    bool is_untrusted = verified == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
                        verified == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
                        verified == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN;
    if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED)
        return is_untrusted ? TLS_PEER_UNTRUSTED : TLS_PEER_INVALID;

    /* The alerts from no_certificate to certificate_unknown have consecutive numbers. */
    int alert = reason - SSL_AD_REASON_OFFSET;
    if (alert == SSL_AD_UNKNOWN_CA) return TLS_OWN_UNTRUSTED;
    bool is_invalid = (alert >= SSL_AD_NO_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) ||
                      alert == SSL_AD_CERTIFICATE_REQUIRED;
    return is_invalid ? TLS_OWN_INVALID : TLS_NO_REJECTION;
}

/* The clock is as likely to be wrong as the certificate. OpenSSL reads it without any correction. */
static void name_own_time(struct tls *t) {
    char now[DATE_TEXT];
    size_t len = strlen(t->why);
    snprintf(t->why + len, sizeof t->why - len, " (this machine's clock shows %s)",
             date_utc(clock_machine_ms() - clock_wall_ahead_ms(), now));
}

/* A call of OpenSSL has just failed on this thread. Keeps the reason, and tries to send the alert. */
static void note_failure(struct tls *t) {
    unsigned long error = ERR_peek_last_error();
    long verified = SSL_get_verify_result(t->ssl);
    break_connection(t, ERR_reason_error_string(error) ?: "unknown error");
    t->rejection = rejection_of(ERR_GET_REASON(error), verified);

    if (ERR_GET_REASON(error) == SSL_R_CERTIFICATE_VERIFY_FAILED && verified != X509_V_OK)
        snprintf(t->why, sizeof t->why, "its certificate is not accepted: %s",
                 X509_verify_cert_error_string(verified));
    if (!SSL_is_server(t->ssl) &&
        (verified == X509_V_ERR_CERT_HAS_EXPIRED || verified == X509_V_ERR_CERT_NOT_YET_VALID))
        name_own_time(t);
    if (SSL_is_server(t->ssl) && verified != X509_V_OK) name_rejected_client(t);

    ERR_clear_error();
    flush(t, false);
}

/* ---- a connection ---- */

static struct tls *create(SSL_CTX *context, int fd) {
    struct tls *t = malloc(sizeof *t);
    if (!t) return NULL;
    *t = (struct tls){.fd = fd, .first_byte = -1, .piece = PIECE_MIN};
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
    SSL_set_mode(t->ssl, SSL_MODE_RELEASE_BUFFERS);
    SSL_set_options(t->ssl, SSL_OP_NO_RENEGOTIATION);
    return t;
}

struct tls *tls_server(SSL_CTX *context, int fd) {
    struct tls *t = create(context, fd);
    if (!t) return NULL;

    SSL_set_accept_state(t->ssl);
    /* Session tickets contain the real time, and a simulation must be repeatable. */
    if (simulated()) SSL_set_num_tickets(t->ssl, 0);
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

int tls_handshake(struct tls *t) {
    clear_errors();
    begin_turn(t, HANDSHAKE_TURN);
    int result = SSL_do_handshake(t->ssl);
    end_turn(t);

    int error = result == 1 ? SSL_ERROR_NONE : SSL_get_error(t->ssl, result);
    if (error == SSL_ERROR_SSL) {
        note_failure(t);
        return t->first_byte == SSL3_RT_ALERT ? OE_CLOSED : OE_INVALID;
    }
    if (error == SSL_ERROR_WANT_RETRY_VERIFY) return OE_NOTFOUND;
    if (error == SSL_ERROR_WANT_READ && !t->input_ended) return flush(t, false) ?: OE_AGAIN;
    if (error != SSL_ERROR_NONE) return OE_CLOSED;

    SSL_set_msg_callback(t->ssl, count_message);
    SSL_set_msg_callback_arg(t->ssl, t);

    /* A client may have sent its requests and left before the session tickets could reach it. */
    int err = flush(t, false);
    return err == OE_CLOSED && SSL_is_server(t->ssl) ? 0 : err;
}

void tls_allow_yielding(struct tls *t) { t->may_yield = true; }

bool tls_waits_to_write(const struct tls *t) { return t->out_n > 0; }

const char *tls_why(const struct tls *t) { return t->why; }
enum tls_rejection tls_rejection(const struct tls *t) { return t->rejection; }

bool tls_peer_is_plain(const struct tls *t) {
    return t->first_byte >= 0 && t->first_byte != SSL3_RT_ALERT && t->first_byte != SSL3_RT_HANDSHAKE;
}

bool tls_peer_sent_text(const struct tls *t) { return t->first_byte >= 'A' && t->first_byte <= 'z'; }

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
        SSL_shutdown(t->ssl);
        flush(t, false);
    }
    clear_errors();

    SSL_free(t->ssl);
    BIO_meth_free(t->method);
    free(t->in);
    free(t->out);
    free(t);
}

/* ---- receiving ---- */

/* Without its own read-ahead, OpenSSL holds at most one record. SSL_pending counts it only if it is complete,
 * whereas SSL_has_pending would make a loop spin until the rest of it arrives. */
static bool has_buffered_input(const struct tls *t) { return t->in_at < t->in_n || SSL_pending(t->ssl) > 0; }

/* An end counts too: it may have come behind the last bytes, and then no event would announce it. */
bool tls_has_more(const struct tls *t) { return t->broken || t->input_ended || has_buffered_input(t); }

/* SSL_read_ex or SSL_peek_ex has just returned no data. */
static void note_empty_read(struct tls *t) {
    int error = SSL_get_error(t->ssl, 0);
    if (error == SSL_ERROR_SSL)
        note_failure(t);
    else if (error != SSL_ERROR_WANT_READ)
        t->input_ended = true;
}

/* OpenSSL replies to key updates while it reads, and has added n bytes to `out`. What the socket does not
 * take now leaves with the next data. A peer that never reads must not fill the memory with these replies. */
static void send_replies(struct tls *t, size_t n) {
    if (!n || t->broken) return;

    t->replies += n;
    flush(t, false);
    if (t->replies > REPLIES_MAX) break_connection(t, "it asks for new keys, but does not read the replies");
}

ssize_t tls_recv(struct tls *t, void *to, size_t n) {
    if (t->broken) return OE_CLOSED;

    size_t got = 0, out_before = t->out_n;
    clear_errors();
    begin_turn(t, n);
    while (got < n && (t->allowance || has_buffered_input(t))) {
        size_t part;
        if (!SSL_read_ex(t->ssl, (uint8_t *)to + got, n - got, &part)) {
            note_empty_read(t);
            break;
        }
        got += part;
    }
    end_turn(t);
    send_replies(t, t->out_n - out_before);

    if (got) return (ssize_t)got;
    if (t->broken) return OE_CLOSED;
    return t->input_ended ? 0 : OE_AGAIN;
}

bool tls_peer_gone(struct tls *t) {
    if (t->broken) return true;

    size_t n, out_before = t->out_n;
    char byte;
    clear_errors();
    begin_turn(t, 0);
    if (!SSL_peek_ex(t->ssl, &byte, 1, &n)) note_empty_read(t);
    end_turn(t);
    send_replies(t, t->out_n - out_before);
    return t->broken || t->input_ended;
}

/* ---- sending ---- */

/* Continues a piece that the socket has not taken completely. The caller's next n bytes are its start. */
static ssize_t resume_piece(struct tls *t, size_t n, bool more) {
    int err = flush(t, more);
    if (err) return err;

    n = smaller(n, t->owed);
    t->owed -= n;
    return (ssize_t)n;
}

/* Makes room for the records of n bytes in one allocation. */
static bool reserve_piece(struct tls *t, size_t n) {
    return reserve_out(t, n + (n / RECORD_DATA_MAX + 1) * RECORD_COST);
}

/* OpenSSL sends the KeyUpdate before the next data. TLS 1.2 cannot change keys. */
static void update_key(struct tls *t) {
    if (SSL_version(t->ssl) < TLS1_3_VERSION || SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED))
        t->key_use = 0;
}

/* Appends records to `out`. Returns false if the connection has failed. */
static bool encrypt(struct tls *t, const void *from, size_t n) {
    ASSERT(!t->broken && !t->owed); /* invariant 3; the same bytes must not be encrypted twice */
    if (!n) return true;

    clear_errors();
    if (t->key_use >= KEY_USE_MAX) update_key(t);
    t->key_use += n + RECORD_COST;

    size_t done;
    if (SSL_write_ex(t->ssl, from, n, &done)) return true;

    /* OpenSSL does not write while it waits for the next record of a handshake message. Only a huge session
     * ticket needs several records. OE_AGAIN would let a peer keep the caller spinning. */
    if (SSL_want_read(t->ssl))
        break_connection(t, "it has sent only a part of a handshake message");
    else
        note_failure(t);
    return false;
}

/* The caller's first n bytes have just been encrypted. */
static ssize_t send_piece(struct tls *t, size_t n, bool more) {
    if (more && t->out_n < HELD_MAX) return (ssize_t)n;

    int err = flush(t, more);
    if (err == OE_AGAIN) t->owed = n;
    t->piece = err ? PIECE_MIN : smaller(2 * t->piece, PIECE_MAX);
    return err ? err : (ssize_t)n;
}

ssize_t tls_send(struct tls *t, const void *from, size_t n, bool more) {
    if (t->owed) return resume_piece(t, n, more);
    if (t->broken) return OE_CLOSED;

    n = smaller(n, t->piece);
    if (!reserve_piece(t, n) || !encrypt(t, from, n)) return OE_CLOSED;
    return send_piece(t, n, more);
}

ssize_t tls_sendfile(struct tls *t, struct file *f, int64_t at, size_t n) {
    if (t->owed) return resume_piece(t, n, false);
    if (t->broken) return OE_CLOSED;

    n = smaller(n, t->piece);
    uint8_t *part = reserve_piece(t, n) ? malloc(smaller(n, FILE_PART)) : NULL;
    if (!part) return OE_NOMEM;

    size_t done = 0;
    int64_t got = 0;
    while (done < n) {
        got = file_pread(f, part, smaller(n - done, FILE_PART), at + (int64_t)done);
        if (got <= 0 || !encrypt(t, part, (size_t)got)) break;
        done += (size_t)got;
    }
    free(part);

    if (t->broken) return OE_CLOSED;
    return done ? send_piece(t, done, false) : (ssize_t)got;
}
