/* One interface for a socket with or without TLS. Results are those of base/io/net/socket.h: bytes > 0, 0
 * (the peer has closed), OE_AGAIN (wait for the loop's event: LOOP_READ after stream_recv, LOOP_WRITE after a
 * send), OE_CLOSED.
 *
 * TLS adds two rules for callers:
 * 1. After OE_AGAIN the bytes may already be encrypted. The next send must begin with the same bytes, though
 *    not at the same address. They count as sent when the socket has taken them.
 * 2. Records are read ahead of what was asked for, and epoll knows nothing of these bytes: before it waits
 *    for LOOP_READ, a caller asks stream_has_more and reads again.
 *
 * One thread at a time. The descriptor belongs to the caller, who closes it after stream_end. */
#ifndef OTTLA_BASE_IO_NET_STREAM_H
#define OTTLA_BASE_IO_NET_STREAM_H

#include "base/io/net/socket.h"
#include "base/io/tls/tls.h"

struct file;

struct stream {
    int fd;
    struct tls *tls; /* NULL: plain; else its handshake is over (tls_handshake) */
};

static inline ssize_t stream_recv(struct stream *s, void *to, size_t n) {
    return s->tls ? tls_recv(s->tls, to, n) : socket_recv(s->fd, to, n);
}
/* more: more bytes of the same answer follow at once; they may leave together. */
static inline ssize_t stream_send(struct stream *s, const void *from, size_t n, bool more) {
    return s->tls ? tls_send(s->tls, from, n, more) : socket_send(s->fd, from, n, more);
}
/* Sends from a file in the page cache; 0: the file has ended early. After OE_AGAIN, pass the same `at`. */
ssize_t stream_sendfile(struct stream *s, struct file *f, int64_t at, size_t n);
/* May stream_recv have buffered bytes that the loop will not report? */
static inline bool stream_has_more(const struct stream *s) { return s->tls && tls_has_more(s->tls); }
/* Has the peer ended the connection, with nothing left to read? */
static inline bool stream_peer_gone(struct stream *s) {
    return s->tls ? tls_peer_gone(s->tls) : socket_peer_gone(s->fd);
}
/* Sends close_notify if the socket accepts it, and frees what TLS holds. Call it before socket_close. */
static inline void stream_end(struct stream *s) {
    if (s->tls) tls_end(s->tls);
    s->tls = NULL;
}

#endif
