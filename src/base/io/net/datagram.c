#include "base/io/net/datagram.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/net/resolve.h"

enum { RESOLVE_MS = 30000 };

/* Without SO_REUSEADDR: with it, a second program could take the port, and the datagrams, unnoticed. */
static int bind_to(const struct sockaddr *address, socklen_t size) {
    int zero = 0, fd = socket(address->sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;

    if (address->sa_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
    if (!bind(fd, address, size)) return fd;

    int cause = errno;
    close(fd);
    errno = cause;
    return -1;
}

/* One socket for both families, or only for IPv4 on a machine without IPv6. */
static int bind_everywhere(int port, const char **why) {
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};

    int fd = bind_to((struct sockaddr *)&six, sizeof six);
    if (fd < 0 && (errno == EAFNOSUPPORT || errno == EADDRNOTAVAIL))
        fd = bind_to((struct sockaddr *)&four, sizeof four);
    if (fd < 0) *why = strerror(errno);
    return fd;
}

static int bind_at(const char *host, int port, const char **why) {
    struct addrinfo *found;
    int failure = resolve_in_time(host, port, RESOLVE_MS, &found);
    if (failure) {
        *why = gai_strerror(failure);
        return -1;
    }

    const struct addrinfo *first = found;
    while (first->ai_family != AF_INET && first->ai_next) first = first->ai_next;
    if (first->ai_family != AF_INET) first = found;

    int fd = bind_to(first->ai_addr, first->ai_addrlen), cause = errno;
    if (fd < 0) *why = strerror(cause);
    freeaddrinfo(found);
    errno = cause; /* for listen_open */
    return fd;
}

int datagram_listen(const char *host, int *port, int buffer_bytes, const char **why) {
    bool everywhere = !host || !*host || !strcmp(host, "0.0.0.0") || !strcmp(host, "::");
    struct socket_peer local;

    int fd = everywhere ? bind_everywhere(*port, why) : bind_at(host, *port, why);
    if (fd < 0) return OE_IO;

    /* The first way ignores net.core.rmem_max, and needs CAP_NET_ADMIN. */
    if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &buffer_bytes, sizeof buffer_bytes))
        socket_buffers(fd, -1, buffer_bytes);
    socket_local(fd, &local);
    *port = local.port;
    return fd;
}

int datagram_receive(int fd, struct datagrams *to) {
    struct sockaddr_storage senders[DATAGRAMS_AT_ONCE];
    struct mmsghdr headers[DATAGRAMS_AT_ONCE];
    struct iovec places[DATAGRAMS_AT_ONCE];

    for (int i = 0; i < DATAGRAMS_AT_ONCE; i++) {
        places[i] = (struct iovec){to->bytes[i], DATAGRAM_MAX};
        headers[i].msg_hdr = (struct msghdr){
            .msg_name = &senders[i], .msg_namelen = sizeof *senders, .msg_iov = &places[i], .msg_iovlen = 1};
    }

    int n = recvmmsg(fd, headers, DATAGRAMS_AT_ONCE, 0, NULL);
    for (int i = 0; i < n; i++) {
        to->len[i] = (int32_t)headers[i].msg_len;
        socket_peer_unpack(&senders[i], &to->sender[i]);
    }
    return n < 0 ? 0 : n;
}

uint32_t datagram_count_dropped(int fd) {
    uint32_t memory[SK_MEMINFO_VARS] = {0};
    socklen_t size = sizeof memory;

    return getsockopt(fd, SOL_SOCKET, SO_MEMINFO, memory, &size) ? 0 : memory[SK_MEMINFO_DROPS];
}
