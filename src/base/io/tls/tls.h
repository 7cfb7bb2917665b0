/* One side of a TLS connection over a non-blocking socket. OpenSSL does all of TLS. Its bytes pass through
 * base/io/net/socket.h, so it also runs in the simulator. kafka/security/tls_context.h creates the contexts.
 *
 * One thread at a time, but each call may come from another thread: the handshake may run on a worker, and
 * the rest on a loop. An idle connection holds no buffers. */
#ifndef OTTLA_BASE_IO_TLS_TLS_H
#define OTTLA_BASE_IO_TLS_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct file;
struct ssl_ctx_st; /* OpenSSL's SSL_CTX */
struct x509_st;    /* OpenSSL's X509 */
struct tls;

enum { TLS_WHY = 256 };

/* Whose certificate was rejected. UNTRUSTED: its authority is unknown. INVALID: for any other reason. */
enum tls_rejection {
    TLS_NO_REJECTION,
    TLS_PEER_UNTRUSTED,
    TLS_PEER_INVALID,
    TLS_OWN_UNTRUSTED,
    TLS_OWN_INVALID
};

/* The server's side of an accepted connection. It holds a reference to the context. NULL: no memory. */
struct tls *tls_server(struct ssl_ctx_st *context, int fd);
/* The client's side. If host is a name, it is sent to the server (SNI). checks_name: the server's certificate
 * must be valid for host. */
struct tls *tls_client(struct ssl_ctx_st *context, int fd, const char *host, bool checks_name);
/* One step of the handshake. It takes up to some milliseconds of CPU time, and never waits for the socket.
 *
 *     0            The handshake is complete.
 *     OE_AGAIN     Call again after the event that tls_waits_to_write names.
 *     OE_CLOSED    The peer has left.
 *     OE_INVALID   It has failed. tls_why has the reason, and the peer has been sent an alert.
 *     OE_NOTFOUND  A revocation list is being fetched; call again a little later. Only a client under
 *                  this_thread.hurries gets this. For all others, the step waits for the list. */
int tls_handshake(struct tls *t);
/* Call after the handshake, on a loop that many peers share. tls_recv then works off a long burst of key
 * updates over several calls. So it may return OE_AGAIN while tls_has_more is true, and the caller must check
 * for that. */
void tls_allow_yielding(struct tls *t);
/* After OE_AGAIN from tls_handshake: does it wait for room to send, rather than for bytes to read? */
bool tls_waits_to_write(const struct tls *t);
/* Why the handshake or the connection has failed, for a human; "" if the peer just left. */
const char *tls_why(const struct tls *t);
enum tls_rejection tls_rejection(const struct tls *t); /* after OE_INVALID */
/* Did the peer begin with something that is not TLS? A peer that begins with an alert has merely left. */
bool tls_peer_is_plain(const struct tls *t);
/* Did it begin with a letter, as HTTP and SSH do? */
bool tls_peer_sent_text(const struct tls *t);
/* The certificate that the peer presented and that was verified; NULL: none. Borrowed. */
struct x509_st *tls_peer(const struct tls *t);
/* Would a client that checks names accept this side's certificate for that host? True if there is none. */
bool tls_is_valid_for(const struct tls *t, const char *host);
bool tls_has_expired(const struct tls *t); /* this side's certificate */
/* Writes the first message of a client, longer by about `padding` bytes. Any TLS server answers it.
 * Returns its size; 0: no memory. */
size_t tls_write_hello(const char *host, int padding, void *to, int size);

/* base/io/net/stream.h describes these. */
ssize_t tls_recv(struct tls *t, void *to, size_t n);
ssize_t tls_send(struct tls *t, const void *from, size_t n, bool more);
ssize_t tls_sendfile(struct tls *t, struct file *f, int64_t at, size_t n);
bool tls_has_more(const struct tls *t);
bool tls_peer_gone(struct tls *t);
void tls_end(struct tls *t);

#endif
