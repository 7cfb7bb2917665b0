/* One side of a TLS connection over a socket that never blocks: OpenSSL, whose bytes go through
 * base/io/net/socket.h, so that it runs in the simulator, too. kafka/security/tls_context.h makes the
 * contexts. Between two calls no thread is bound to a connection: its handshake may run on a worker, what
 * follows on a loop. One thread at a time.
 *
 * What is sent is encrypted in pieces of several records, and each piece leaves in one send. An idle
 * connection holds no buffers. */
#ifndef OTTLA_BASE_IO_TLS_TLS_H
#define OTTLA_BASE_IO_TLS_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct file;
struct ssl_ctx_st; /* OpenSSL's SSL_CTX, */
struct x509_st;    /* and X509 */
struct tls;

enum { TLS_WHY = 256 };

/* Call once, before a context's first connection. Its connections can then take their keys from OpenSSL,
 * which saves copies, and which kernel TLS needs. */
void tls_prepare_context(struct ssl_ctx_st *context);
/* The server's side of an accepted connection. The context is counted; NULL: no memory. */
struct tls *tls_server(struct ssl_ctx_st *context, int fd);
/* The client's. host goes to the server (SNI) when it is a name; checks_name: the server's certificate must
 * be valid for it. */
struct tls *tls_client(struct ssl_ctx_st *context, int fd, const char *host, bool checks_name);
/* A step of the handshake: uses the processor for up to some milliseconds, never waits. 0: it is over;
 * OE_AGAIN: call again after the event of tls_waits_to_write; OE_CLOSED: the peer has gone; OE_INVALID: it
 * failed, tls_why says why, and the peer was told. It may wait for a revocation list, though; a client under
 * this_thread.hurries gets OE_NOTFOUND instead, and calls again a little later. */
int tls_handshake(struct tls *t);
/* After the handshake: lets the kernel take over the encryption when tls_sendfile has much to send.
 * All files that are sent must then have a descriptor. */
void tls_allow_kernel(struct tls *t);
bool tls_is_in_kernel(const struct tls *t);
/* After OE_AGAIN of tls_handshake: for room to send, rather than for bytes. */
bool tls_waits_to_write(const struct tls *t);
/* Why the handshake or the connection has failed, for a human; "" if the peer just left. */
const char *tls_why(const struct tls *t);
/* Did the peer begin with something that is not TLS? A peer that begins with an alert has merely left. */
bool tls_peer_is_plain(const struct tls *t);
/* Did it begin with a letter, as HTTP and SSH do? */
bool tls_peer_sent_text(const struct tls *t);
/* The certificate that the peer presented and that was verified; NULL: none. Borrowed. */
struct x509_st *tls_peer(const struct tls *t);
/* Would a client that checks names accept this side's certificate for that host? True if there is none. */
bool tls_is_valid_for(const struct tls *t, const char *host);
bool tls_has_expired(const struct tls *t); /* this side's certificate */
/* Writes the first message of a client, longer by about `padding` bytes. Any server of TLS answers it.
 * Returns its size; 0: no memory. */
size_t tls_write_hello(const char *host, int padding, void *to, int size);

/* As base/io/net/stream.h has them. */
ssize_t tls_recv(struct tls *t, void *to, size_t n);
ssize_t tls_send(struct tls *t, const void *from, size_t n, bool more);
ssize_t tls_sendfile(struct tls *t, struct file *f, int64_t at, size_t n);
bool tls_has_more(const struct tls *t);
bool tls_peer_gone(struct tls *t);
void tls_end(struct tls *t);

#endif
