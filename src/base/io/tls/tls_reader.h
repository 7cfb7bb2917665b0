/* The incoming half of a TLS connection; only tls.c uses it. It reads ahead from the socket, and either
 * passes the bytes to OpenSSL, or decrypts the records of TLS 1.3 straight into the caller's memory.
 *
 * All reading happens in a turn, between tls_reader_begin and tls_reader_end. Once the socket has given less
 * than was asked for, or the turn's allowance, it is not asked again: epoll reports when there is more. */
#ifndef OTTLA_BASE_IO_TLS_TLS_READER_H
#define OTTLA_BASE_IO_TLS_TLS_READER_H

#include "base/io/tls/tls_key.h"

/* A message such as KeyUpdate costs much more than its bytes, so a turn accepts only this many. */
enum { TLS_MESSAGES_MAX = 32 };

enum tls_input {
    TLS_INPUT_OPEN,
    TLS_INPUT_ENDED,   /* by close_notify, or by the socket */
    TLS_INPUT_ALERTED, /* the peer has sent `alert` */
    TLS_INPUT_REFUSED, /* the peer has broken the protocol, and should be sent `alert` */
};

struct tls_reader {
    int fd;
    bool is_client;
    struct tls_key key;
    enum tls_input state; /* never returns to TLS_INPUT_OPEN */
    uint8_t alert;
    bool wants_key_update; /* the peer has asked for one; tls.c clears this */

    size_t allowance; /* bytes that this turn may still take from the socket */
    int messages;     /* of TLS itself, in this turn */

    uint8_t *buffer; /* [at, end) is still encrypted; NULL while the connection is idle */
    size_t at, end;
    const uint8_t *plain; /* data before `at` that was decrypted in place, and is not delivered yet */
    size_t plain_len;

    uint8_t message[5]; /* the start of a handshake message, which may span records */
    size_t message_len, ticket_left;
};

/* wanted: about how many bytes the caller will take in this turn. */
void tls_reader_begin(struct tls_reader *reader, size_t wanted);
void tls_reader_end(struct tls_reader *reader);
void tls_reader_free(struct tls_reader *reader);

/* Both return the number of bytes; if that is 0, `state` says whether more can come. */
size_t tls_reader_take_encrypted(struct tls_reader *reader, void *to, size_t n);
/* Needs a started key. May overwrite all n bytes, even if it returns fewer. */
size_t tls_reader_decrypt(struct tls_reader *reader, uint8_t *to, size_t n);
/* Would tls_reader_decrypt return data? */
bool tls_reader_peek(struct tls_reader *reader);
bool tls_reader_has_bytes(const struct tls_reader *reader);

#endif
