/* The floor's TLS: OpenSSL and nothing else, with as few calls of the system as there can be. One thread. */
#ifndef OTTLA_BENCH_SEAL_H
#define OTTLA_BENCH_SEAL_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* For all connections. What is encrypted gathers in `out` until the caller has sent it. */
struct seal {
    SSL_CTX *context;
    BIO_METHOD *method;
    uint8_t *out;
    size_t out_n, out_size;
    int fd;       /* the connection that is being read */
    bool drained; /* its socket gave less than it was asked for */
};

/* pem: a file with a private key and its certificate. False: OpenSSL does not take it. */
bool seal_init(struct seal *s, const char *pem);
SSL *seal_accept(struct seal *s);
/* As recv() on a socket that does not block, until n bytes are there or the socket is empty. It shakes hands
 * first, for which something may have to be sent, whatever the result is. */
ssize_t seal_recv(struct seal *s, SSL *ssl, int fd, void *to, size_t n);
void seal_bytes(SSL *ssl, const void *bytes, size_t n);

#endif
