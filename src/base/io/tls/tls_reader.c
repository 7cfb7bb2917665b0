/* A record is checked in this order: its outer type, its length, its tag, its length without the padding, its
 * inner type, its content. So only the header is interpreted before the record is known to be authentic. The
 * first failure is final.
 *
 * A socket that ends without close_notify is an ordinary end. The protocols above give the length of each
 * message, so they notice a truncation themselves.
 *
 * After the handshake a peer may send data, alerts and KeyUpdate. A server may also send session tickets,
 * which are skipped, because ottla's clients resume no sessions. They do not offer post-handshake
 * authentication either, and TLS 1.3 has no renegotiation. */
#include "base/io/tls/tls_reader.h"

#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/net/socket.h"

enum { RECORD_MAX = TLS_HEADER + TLS_BODY_MAX, READ_AHEAD = 4 * (TLS_CONTENT_MAX + TLS_OVERHEAD) };

static void refuse(struct tls_reader *reader, uint8_t alert) {
    reader->state = TLS_INPUT_REFUSED;
    reader->alert = alert;
}

/* ---- the buffer ---- */

void tls_reader_begin(struct tls_reader *reader, size_t wanted) {
    reader->allowance = wanted + READ_AHEAD;
    reader->messages = 0;
}

bool tls_reader_has_bytes(const struct tls_reader *reader) {
    return reader->plain_len || reader->at < reader->end;
}

void tls_reader_end(struct tls_reader *reader) {
    reader->allowance = 0;
    if (tls_reader_has_bytes(reader)) return;
    free(reader->buffer);
    reader->buffer = NULL;
    reader->at = reader->end = 0;
}

void tls_reader_free(struct tls_reader *reader) {
    tls_key_free(&reader->key);
    free(reader->buffer);
}

/* Are n bytes buffered? If not, asks the socket once. */
static bool fill(struct tls_reader *reader, size_t n) {
    ASSERT(n <= RECORD_MAX && !reader->plain_len);
    size_t have = reader->end - reader->at;
    if (have >= n) return true;
    if (!reader->allowance) return false;

    if (!reader->buffer) reader->buffer = malloc(READ_AHEAD);
    if (!reader->buffer) {
        refuse(reader, SSL_AD_INTERNAL_ERROR);
        return false;
    }
    memmove(reader->buffer, reader->buffer + reader->at, have);
    reader->at = 0;
    reader->end = have;

    size_t room = READ_AHEAD - have, asked = room < reader->allowance ? room : reader->allowance;
    ssize_t got = socket_recv(reader->fd, reader->buffer + have, asked);
    reader->allowance = got == (ssize_t)asked ? reader->allowance - asked : 0;
    if (got > 0)
        reader->end += (size_t)got;
    else if (got != OE_AGAIN)
        reader->state = TLS_INPUT_ENDED;
    return reader->end >= n;
}

size_t tls_reader_take_encrypted(struct tls_reader *reader, void *to, size_t n) {
    ASSERT(!reader->key.cipher);
    if (!fill(reader, 1)) return 0;

    if (n > reader->end - reader->at) n = reader->end - reader->at;
    memcpy(to, reader->buffer + reader->at, n);
    reader->at += n;
    return n;
}

/* ---- messages of TLS itself ---- */

static void handle_alert(struct tls_reader *reader, const uint8_t *content, size_t n) {
    if (n != 2) {
        refuse(reader, SSL_AD_DECODE_ERROR);
    } else if (content[1] == SSL_AD_CLOSE_NOTIFY) {
        reader->state = TLS_INPUT_ENDED;
    } else if (content[1] != SSL_AD_USER_CANCELLED) { /* Java sends that one before close_notify */
        reader->state = TLS_INPUT_ALERTED;
        reader->alert = content[1];
    }
}

/* A message's type and length have arrived. Afterwards only a KeyUpdate is still being collected. */
static void handle_message_header(struct tls_reader *reader) {
    const uint8_t *header = reader->message;
    size_t length = (size_t)header[1] << 16 | (size_t)header[2] << 8 | header[3];
    bool is_ticket = header[0] == SSL3_MT_NEWSESSION_TICKET && reader->is_client;

    if (!is_ticket && header[0] != SSL3_MT_KEY_UPDATE) {
        refuse(reader, SSL_AD_UNEXPECTED_MESSAGE);
    } else if (is_ticket ? length == 0 : length != 1) {
        refuse(reader, SSL_AD_DECODE_ERROR);
    } else if (is_ticket) {
        reader->ticket_left = length;
        reader->message_len = 0;
    }
}

/* A key may change only at the end of a record. */
static void handle_key_update(struct tls_reader *reader, bool ends_record) {
    uint8_t request = reader->message[SSL3_HM_HEADER_LENGTH];
    reader->message_len = 0;

    if (!ends_record || ++reader->messages > TLS_MESSAGES_MAX)
        refuse(reader, SSL_AD_UNEXPECTED_MESSAGE);
    else if (request > SSL_KEY_UPDATE_REQUESTED)
        refuse(reader, SSL_AD_ILLEGAL_PARAMETER);
    else if (!tls_key_update(&reader->key))
        refuse(reader, SSL_AD_INTERNAL_ERROR);
    else if (request == SSL_KEY_UPDATE_REQUESTED)
        reader->wants_key_update = true;
}

static void handle_handshake(struct tls_reader *reader, const uint8_t *content, size_t n) {
    for (size_t i = 0; i < n && reader->state == TLS_INPUT_OPEN; i++) {
        if (reader->ticket_left) {
            reader->ticket_left--;
            continue;
        }
        reader->message[reader->message_len++] = content[i];
        if (reader->message_len == SSL3_HM_HEADER_LENGTH)
            handle_message_header(reader);
        else if (reader->message_len == sizeof reader->message)
            handle_key_update(reader, i + 1 == n);
    }
}

/* ---- records ---- */

/* Buffers the next record. Returns the number of bytes between its header and its tag; 0: there is none
 * now. */
static size_t buffer_record(struct tls_reader *reader) {
    if (reader->state != TLS_INPUT_OPEN || !fill(reader, TLS_HEADER)) return 0;
    const uint8_t *header = reader->buffer + reader->at;
    size_t size = TLS_HEADER + ((size_t)header[3] << 8 | header[4]);

    if (header[0] != TLS_DATA)
        refuse(reader, SSL_AD_UNEXPECTED_MESSAGE);
    else if (size > RECORD_MAX)
        refuse(reader, SSL_AD_RECORD_OVERFLOW);
    else if (size < TLS_OVERHEAD)
        refuse(reader, SSL_AD_BAD_RECORD_MAC);
    else if (fill(reader, size))
        return size - TLS_HEADER - TLS_TAG;
    return 0;
}

/* Decrypts the n bytes that buffer_record has found. Returns how many bytes of data that puts at `to`. */
static size_t open_record(struct tls_reader *reader, size_t n, uint8_t *to) {
    uint8_t *record = reader->buffer + reader->at;
    reader->at += TLS_HEADER + n + TLS_TAG;
    ASSERT(reader->at <= reader->end);
    if (!tls_key_open(&reader->key, record, n, to)) {
        refuse(reader, SSL_AD_BAD_RECORD_MAC);
        return 0;
    }

    size_t len = n - 1;
    while (len && !to[len]) len--; /* padding */
    uint8_t type = to[len];
    bool within_message = reader->message_len || reader->ticket_left;

    if (len > TLS_CONTENT_MAX)
        refuse(reader, SSL_AD_RECORD_OVERFLOW);
    else if (type == TLS_DATA && !within_message)
        return len;
    else if (type == TLS_ALERT && len && !within_message)
        handle_alert(reader, to, len);
    else if (type == TLS_HANDSHAKE && len)
        handle_handshake(reader, to, len);
    else
        refuse(reader, SSL_AD_UNEXPECTED_MESSAGE);
    return 0;
}

static void open_in_place(struct tls_reader *reader, size_t n) {
    uint8_t *body = reader->buffer + reader->at + TLS_HEADER;
    reader->plain = body;
    reader->plain_len = open_record(reader, n, body);
}

static size_t take_plain(struct tls_reader *reader, uint8_t *to, size_t n) {
    if (n > reader->plain_len) n = reader->plain_len;
    if (!n) return 0;

    memcpy(to, reader->plain, n);
    reader->plain += n;
    reader->plain_len -= n;
    return n;
}

size_t tls_reader_decrypt(struct tls_reader *reader, uint8_t *to, size_t n) {
    size_t got = take_plain(reader, to, n);
    for (size_t size; got < n && (size = buffer_record(reader));) {
        if (size <= n - got) {
            got += open_record(reader, size, to + got);
        } else {
            open_in_place(reader, size);
            got += take_plain(reader, to + got, n - got);
        }
    }
    return got;
}

bool tls_reader_peek(struct tls_reader *reader) {
    for (size_t size; !reader->plain_len && (size = buffer_record(reader));) open_in_place(reader, size);
    return reader->plain_len > 0;
}
