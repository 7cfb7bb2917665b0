#include "base/io/net/stream.h"

#include "base/err.h"
#include "base/io/fs/file.h"

ssize_t stream_sendfile(struct stream *s, struct file *f, int64_t at, size_t n) {
    uint8_t part[8192];
    if (s->tls) return tls_sendfile(s->tls, f, at, n);

    /* A simulated file has no descriptor. */
    ssize_t sent = file_fd(f) >= 0 ? socket_sendfile(s->fd, file_fd(f), at, n) : OE_UNSUPPORTED;
    if (sent != OE_UNSUPPORTED) return sent;

    int64_t got = file_pread(f, part, n < sizeof part ? n : sizeof part, at);
    return got > 0 ? socket_send(s->fd, part, (size_t)got, (size_t)got < n) : (ssize_t)got;
}
