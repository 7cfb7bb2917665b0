/* ottla's own TLS 1.3 records, after the handshake. The harness is a peer that has the keys, so the input
 * gets past the authentication tag. Input: a byte of flags, then steps (enum step). The linker gives both
 * socket calls to this file, so the input also decides how reads and writes are cut.
 *
 *  1. ottla delivers exactly the data before the first record that ends the connection, and never leaves any
 *     in its buffer without saying so.
 *  2. It ends the connection as RFC 8446 says, with the right alert. `judge_record` has these rules.
 *  3. All that it sends is authentic and in order. It answers a KeyUpdate, and is silent after an alert. */
#include "base/io/tls/tls.c"

#include <openssl/evp.h>

#include "base/strbuf.h"
#include "fuzz.h"

enum { IS_CLIENT = 1, HAS_AES_256 = 2, HAS_WORN_KEY = 4 };

/* The arguments follow each step. The numbers in brackets are their bytes. */
enum step {
    STEP_RECORD,  /* length (1), and that much plaintext: content, type and padding */
    STEP_LONG,    /* a record given by its type (1), and the lengths of its content (2) and padding (2) */
    STEP_RAW,     /* length (1), and that many bytes, which are not encrypted */
    STEP_DAMAGED, /* a record in which one bit (1) is changed */
    STEP_RECV,    /* bytes that arrive (2), and room for tls_recv (2) */
    STEP_PEEK,    /* bytes that arrive (2) before tls_peer_gone */
    STEP_SEND,    /* bytes to send (2), room in the socket (2), and `more` (1) */
    STEPS,
};

/* How the connection ends. Other values are the alert that ottla must send. */
enum { STAYS_OPEN = -1, CLOSED = -2, ALERTED = -3, FORGED = -4 };

enum { PERIOD = 251, LENGTH_MOST = UINT16_MAX, TRAFFIC_MOST = 256 << 10 };

static struct connection {
    const uint8_t *input, *input_end;
    struct tls *tls;

    struct tls_key to_ottla, from_ottla;
    struct strbuf inbound, outbound; /* both encrypted */
    size_t arrived, taken;           /* how many bytes of `inbound` have arrived, and were taken */
    size_t room;                     /* for outbound */
    bool has_ended;                  /* nothing more arrives */

    struct strbuf message; /* the handshake bytes that make no whole message yet */
    struct strbuf data;    /* what ottla must deliver */
    int outcome, updates, requests;

    size_t delivered, sent;
    ssize_t status; /* the result of tls_recv; OE_AGAIN until the end */
} the;

/* Byte i of the data that ottla sends is pattern[i % PERIOD]. */
static uint8_t pattern[PERIOD + LENGTH_MOST + 1];

static size_t smaller(size_t a, size_t b) { return a < b ? a : b; }

static size_t take_number(int bytes) {
    size_t number = 0;
    while (bytes--) number = number << 8 | (the.input < the.input_end ? *the.input++ : 0);
    return number;
}

static const uint8_t *take_bytes(size_t *n) {
    *n = take_number(1);
    *n = smaller(*n, (size_t)(the.input_end - the.input));
    the.input += *n;
    return the.input - *n;
}

/* ---- the socket ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker demands these names */
ssize_t __wrap_socket_recv(int fd, void *to, size_t n);
ssize_t __wrap_socket_send(int fd, const void *from, size_t n, bool more);

ssize_t __wrap_socket_recv(int fd, void *to, size_t n) {
    ASSERT(n > 0);
    n = smaller(n, the.arrived - the.taken);
    if (!n) return the.has_ended ? 0 : OE_AGAIN;

    memcpy(to, the.inbound.s + the.taken, n);
    the.taken += n;
    return (ssize_t)n;
}

ssize_t __wrap_socket_send(int fd, const void *from, size_t n, bool more) {
    n = smaller(n, the.room);
    if (!n) return OE_AGAIN;

    strbuf_add(&the.outbound, from, n);
    the.room -= n;
    return (ssize_t)n;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---- what the peer's records mean ---- */

static int judge_messages(void) {
    enum { HEADER = SSL3_HM_HEADER_LENGTH };
    while (the.message.len >= HEADER) {
        uint8_t *m = (uint8_t *)the.message.s;
        size_t size = HEADER + ((size_t)m[1] << 16 | (size_t)m[2] << 8 | m[3]);
        bool is_update = m[0] == SSL3_MT_KEY_UPDATE;
        bool is_ticket = m[0] == SSL3_MT_NEWSESSION_TICKET && the.tls->reader.is_client;
        if (!is_update && !is_ticket) return SSL_AD_UNEXPECTED_MESSAGE;
        if (size == HEADER || (is_update && size != HEADER + 1)) return SSL_AD_DECODE_ERROR;
        if (size > the.message.len) break;

        if (is_update) {
            if (size < the.message.len) return SSL_AD_UNEXPECTED_MESSAGE;
            if (m[HEADER] > 1) return SSL_AD_ILLEGAL_PARAMETER;
            ASSERT(tls_key_update(&the.to_ottla));
            the.requests += m[HEADER];
            the.updates++;
        }
        the.message.len -= size;
        memmove(m, m + size, the.message.len);
    }
    return STAYS_OPEN;
}

static int judge_record(const uint8_t *plain, size_t n) {
    if (n + TLS_TAG > (1 << 14) + 256) return SSL_AD_RECORD_OVERFLOW;
    if (!n) return SSL_AD_BAD_RECORD_MAC;
    while (n && !plain[n - 1]) n--;
    if (!n) return SSL_AD_UNEXPECTED_MESSAGE;

    uint8_t type = plain[--n];
    if (n > 1 << 14) return SSL_AD_RECORD_OVERFLOW;
    if (type == TLS_HANDSHAKE && n) {
        strbuf_add(&the.message, plain, n);
        return judge_messages();
    }
    if (the.message.len) return SSL_AD_UNEXPECTED_MESSAGE;
    if (type == TLS_DATA) {
        strbuf_add(&the.data, plain, n);
        return STAYS_OPEN;
    }

    if (type != TLS_ALERT || !n) return SSL_AD_UNEXPECTED_MESSAGE;
    if (n != 2) return SSL_AD_DECODE_ERROR;
    if (plain[1] == SSL_AD_USER_CANCELLED) return STAYS_OPEN;
    return plain[1] == SSL_AD_CLOSE_NOTIFY ? CLOSED : ALERTED;
}

/* ---- the peer sends ---- */

/* Unlike tls_key_seal, this encrypts any plaintext. Returns the record. */
static uint8_t *encrypt_record(const uint8_t *plain, size_t n) {
    struct tls_key *key = &the.to_ottla;
    uint8_t *record = strbuf_reserve(&the.inbound, TLS_HEADER + n + TLS_TAG), *body = record + TLS_HEADER;
    const uint8_t header[] = {TLS_DATA, 3, 3, (uint8_t)((n + TLS_TAG) >> 8), (uint8_t)(n + TLS_TAG)};
    memcpy(record, header, sizeof header);
    the.inbound.len += TLS_HEADER + n + TLS_TAG;

    uint8_t nonce[TLS_NONCE];
    uint64_t sequence = key->sequence++;
    for (int i = TLS_NONCE - 1; i >= 0; i--, sequence >>= 8) nonce[i] = key->iv[i] ^ (uint8_t)sequence;

    int done;
    ASSERT(EVP_EncryptInit_ex(key->cipher, NULL, NULL, NULL, nonce));
    ASSERT(EVP_EncryptUpdate(key->cipher, NULL, &done, header, sizeof header));
    ASSERT(EVP_EncryptUpdate(key->cipher, body, &done, plain, (int)n));
    ASSERT(EVP_EncryptFinal_ex(key->cipher, body + n, &done));
    ASSERT(EVP_CIPHER_CTX_ctrl(key->cipher, EVP_CTRL_AEAD_GET_TAG, TLS_TAG, body + n) > 0);
    return record;
}

static void put_record(const uint8_t *plain, size_t n) {
    if (the.updates == TLS_MESSAGES_MAX) return; /* whether more are accepted depends on how they arrive */
    encrypt_record(plain, n);
    if (the.outcome == STAYS_OPEN) the.outcome = judge_record(plain, n);
}

static void put_long_record(void) {
    enum { PART_MOST = 17000 };
    static uint8_t plain[2 * PART_MOST];
    uint8_t type = (uint8_t)take_number(1);
    size_t content = take_number(2) % PART_MOST;
    size_t padding = take_number(2) % PART_MOST;

    memcpy(plain, pattern + the.data.len % PERIOD, content);
    plain[content] = type;
    memset(plain + content + 1, 0, padding);
    put_record(plain, content + 1 + padding);
}

static void put_raw_bytes(const uint8_t *bytes, size_t n) {
    strbuf_add(&the.inbound, bytes, n);
    if (n && the.outcome == STAYS_OPEN) the.outcome = FORGED;
}

static void put_damaged_record(size_t bit) {
    const uint8_t plain[256 / 8 - TLS_HEADER - TLS_TAG] = {'x', TLS_DATA};
    encrypt_record(plain, sizeof plain)[bit / 8] ^= (uint8_t)(1 << bit % 8);
    if (the.outcome == STAYS_OPEN) the.outcome = FORGED;
}

/* ---- ottla receives and sends ---- */

static void let_arrive(size_t n) { the.arrived += smaller(n, the.inbound.len - the.arrived); }

static void receive(size_t room) {
    uint8_t *to = malloc(room); /* exactly this size, for AddressSanitizer */
    ssize_t got = tls_recv(the.tls, to, room);
    ASSERT(the.status == OE_AGAIN || got == the.status); /* an end is final */

    if (got > 0) {
        ASSERT((size_t)got <= smaller(room, the.data.len - the.delivered));
        ASSERT(!memcmp(to, the.data.s + the.delivered, (size_t)got));
        the.delivered += (size_t)got;
    } else {
        the.status = got;
    }
    free(to);
}

static void peek(void) {
    if (tls_peer_gone(the.tls)) ASSERT(the.outcome != STAYS_OPEN && the.delivered == the.data.len);
}

static void send_data(size_t n, bool more) {
    ssize_t sent = tls_send(the.tls, pattern + the.sent % PERIOD, n, more);
    if (sent > 0) the.sent += (size_t)sent;
    ASSERT(sent != 0 && sent <= (ssize_t)n);
    ASSERT(sent > 0 || sent == OE_AGAIN || (the.outcome != STAYS_OPEN && the.outcome != CLOSED));
}

static void run_step(void) {
    const uint8_t *bytes;
    size_t n;
    switch ((enum step)(take_number(1) % STEPS)) {
    case STEP_RECORD:
        bytes = take_bytes(&n);
        put_record(bytes, n);
        break;
    case STEP_LONG: put_long_record(); break;
    case STEP_RAW:
        bytes = take_bytes(&n);
        put_raw_bytes(bytes, n);
        break;
    case STEP_DAMAGED: put_damaged_record(take_number(1)); break;
    case STEP_RECV:
        let_arrive(take_number(2));
        receive(take_number(2) ?: 1);
        break;
    case STEP_PEEK:
        let_arrive(take_number(2));
        peek();
        break;
    case STEP_SEND:
        n = take_number(2) ?: 1;
        the.room = take_number(2);
        send_data(n, take_number(1) & 1);
        break;
    case STEPS: break;
    }
}

/* ---- the end ---- */

/* Reads as a loop does: only while the socket has bytes, or ottla says that it has more. */
static void check_received(void) {
    let_arrive(SIZE_MAX);
    while (the.status == OE_AGAIN && (the.taken < the.arrived || tls_has_more(the.tls))) receive(20000);

    ASSERT(the.delivered == the.data.len);
    if (the.outcome == FORGED)
        ASSERT(the.status != 0); /* a forged length may still wait for its bytes */
    else if (the.outcome == STAYS_OPEN)
        ASSERT(the.status == OE_AGAIN);
    else
        ASSERT(the.status == (the.outcome == CLOSED ? 0 : OE_CLOSED));

    /* The socket ends, perhaps within a record or a message. */
    the.has_ended = true;
    receive(1);
    ASSERT(the.status != OE_AGAIN);
}

struct reply {
    size_t data;
    int updates, alert; /* -1: no alert */
};

static struct reply decrypt_reply(void) {
    struct reply reply = {.alert = -1};
    for (size_t at = 0; at < the.outbound.len;) {
        uint8_t *record = (uint8_t *)the.outbound.s + at, *plain = record + TLS_HEADER;
        ASSERT(reply.alert < 0 && at + TLS_OVERHEAD < the.outbound.len);
        size_t n = ((size_t)record[3] << 8 | record[4]) - TLS_TAG - 1;
        at += n + TLS_OVERHEAD;
        ASSERT(n <= TLS_CONTENT_MAX && at <= the.outbound.len);
        ASSERT(tls_key_open(&the.from_ottla, record, n + 1, plain));

        if (plain[n] == TLS_DATA) {
            ASSERT(!memcmp(plain, pattern + reply.data % PERIOD, n));
            reply.data += n;
        } else if (plain[n] == TLS_HANDSHAKE) {
            ASSERT(n == 5 && !memcmp(plain, (uint8_t[]){SSL3_MT_KEY_UPDATE, 0, 0, 1, 0}, n));
            ASSERT(tls_key_update(&the.from_ottla));
            reply.updates++;
        } else {
            ASSERT(plain[n] == TLS_ALERT && n == 2);
            reply.alert = plain[1];
        }
    }
    return reply;
}

static void end_and_check_sent(bool has_worn_key) {
    bool is_broken = the.status == OE_CLOSED;
    the.room = SIZE_MAX;
    while (the.tls->owed) send_data(LENGTH_MOST, false);
    for (int i = 0; i < 2; i++) send_data(1, false); /* the second one finds a worn key used up */
    ASSERT(!flush(the.tls, false));                  /* an alert that has found the socket full */
    tls_end(the.tls);

    struct reply reply = decrypt_reply();
    ASSERT(reply.data == the.sent && reply.updates <= the.requests + has_worn_key);
    if (!is_broken) {
        ASSERT(reply.alert == SSL_AD_CLOSE_NOTIFY);
        ASSERT(reply.updates || !(the.requests || has_worn_key));
    } else if (the.outcome == FORGED) {
        ASSERT(reply.alert > 0);
    } else {
        ASSERT(reply.alert == (the.outcome == ALERTED ? -1 : the.outcome));
    }
}

static void start_key(struct tls_key *key, size_t flags, int secret) {
    key->secret_len = flags & HAS_AES_256 ? 48 : 32;
    memset(key->secret, secret, key->secret_len);
    ASSERT(tls_key_start(key));
}

/* What a handshake would leave. */
static void begin_connection(size_t flags) {
    struct tls *t = the.tls = calloc(1, sizeof *t);
    *t = (struct tls){.fd = -1, .path = PATH_DIRECT, .piece = PIECE_LEAST};
    t->reader = (struct tls_reader){.fd = -1, .is_client = flags & IS_CLIENT};
    t->key_use = flags & HAS_WORN_KEY ? KEY_USE_MOST - 1 : 0;

    start_key(&t->reader.key, flags, 1);
    start_key(&the.to_ottla, flags, 1);
    start_key(&t->key, flags, 2);
    start_key(&the.from_ottla, flags, 2);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct strbuf *buffers[] = {&the.inbound, &the.outbound, &the.message, &the.data};
    if (!pattern[1])
        for (size_t i = 0; i < sizeof pattern; i++) pattern[i] = (uint8_t)(i % PERIOD);
    the = (struct connection){
        .input = data, .input_end = data + size, .outcome = STAYS_OPEN, .status = OE_AGAIN};
    for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++) strbuf_init(buffers[i], SIZE_MAX / 2);

    size_t flags = take_number(1);
    begin_connection(flags);
    while (the.input < the.input_end && the.inbound.len + the.sent < TRAFFIC_MOST) run_step();
    check_received();
    end_and_check_sent(flags & HAS_WORN_KEY);

    tls_key_free(&the.to_ottla);
    tls_key_free(&the.from_ottla);
    for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++) strbuf_free(buffers[i]);
    return 0;
}
