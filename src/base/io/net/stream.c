#include "base/io/net/stream.h"

#include "base/io/fs/file.h"

ssize_t stream_sendfile(struct stream *s, struct file *f, int64_t at, size_t n) {
    uint8_t part[8192];
    if (s->tls) return tls_sendfile(s->tls, f, at, n);
    if (file_fd(f) >= 0) return socket_sendfile(s->fd, file_fd(f), at, n);
    int64_t got = file_pread(f, part, n < sizeof part ? n : sizeof part, at); /* simulated: no descriptor */
    return got > 0 ? socket_send(s->fd, part, (size_t)got, true) : (ssize_t)got;
}
