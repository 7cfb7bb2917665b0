#include "base/io/net/socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/dry_run.h"
#include "base/io/net/resolve.h"
#include "base/io/process/descriptors.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_net.h"

enum { RESOLVE_MS = 30000 };

static int listen_on(const struct sockaddr *address, socklen_t size, int backlog) {
    int one = 1, zero = 0;
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (address->sa_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
    if (dry_run) setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof one);
    if (bind(fd, address, size) == 0 && (dry_run || listen(fd, backlog) == 0)) return fd;
    int saved = errno;
    close(fd);
    errno = saved;
    return -1;
}

/* One socket for both families, or only for IPv4 on a machine without IPv6. */
static int listen_everywhere(int port, int backlog) {
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    int fd = listen_on((struct sockaddr *)&six, sizeof six, backlog);
    if (fd >= 0 || (errno != EAFNOSUPPORT && errno != EADDRNOTAVAIL)) return fd;
    return listen_on((struct sockaddr *)&four, sizeof four, backlog);
}

/* Listens at the first address of the name, IPv4 before IPv6, because Java's clients look there. */
static int listen_at(const char *host, int port, int backlog, const char **why) {
    struct addrinfo *found;
    int e = resolve_in_time(host, port, RESOLVE_MS, &found);
    if (e) {
        *why = gai_strerror(e);
        return -1;
    }
    const struct addrinfo *first = found;
    while (first && first->ai_family != AF_INET) first = first->ai_next;
    if (!first) first = found;
    int fd = listen_on(first->ai_addr, first->ai_addrlen, backlog), cause = errno;
    if (fd < 0) *why = strerror(cause);
    freeaddrinfo(found);
    errno = cause; /* for listen_open */
    return fd;
}

static int bound_port(int fd) {
    struct sockaddr_storage s = {0};
    socklen_t n = sizeof s;
    if (getsockname(fd, (struct sockaddr *)&s, &n)) return 0;
    return ntohs(s.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&s)->sin6_port
                                         : ((struct sockaddr_in *)&s)->sin_port);
}

int socket_listen(const char *host, int *port, int backlog, const char **why) {
    bool everywhere = !host || !*host || !strcmp(host, "0.0.0.0") || !strcmp(host, "::");
    *why = NULL;
    if (simulated()) return sim_listen(port, backlog, why);

    int fd = -1, wanted = dry_run ? 0 : *port;
    if (dry_run && !dry_run_claim_port(everywhere ? "" : host, *port))
        errno = EADDRINUSE;
    else
        fd = everywhere ? listen_everywhere(wanted, backlog) : listen_at(host, wanted, backlog, why);
    if (fd < 0) {
        if (!*why) *why = strerror(errno);
        return OE_IO;
    }
    if (!dry_run) *port = bound_port(fd);
    return fd;
}

static void describe(const struct sockaddr_storage *s, struct socket_peer *peer) {
    const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)s;
    const struct sockaddr_in *four = (const struct sockaddr_in *)s;
    if (s->ss_family == AF_INET6) {
        inet_ntop(AF_INET6, &six->sin6_addr, peer->host, sizeof peer->host);
        if (IN6_IS_ADDR_V4MAPPED(&six->sin6_addr))
            memmove(peer->host, peer->host + 7, strlen(peer->host + 7) + 1);
        peer->port = ntohs(six->sin6_port);
    } else {
        inet_ntop(AF_INET, &four->sin_addr, peer->host, sizeof peer->host);
        peer->port = ntohs(four->sin_port);
    }
}

int socket_accept(int listener, struct socket_peer *peer) {
    struct sockaddr_storage s;
    socklen_t n = sizeof s;
    if (simulated()) return sim_accept(listener, peer);
    int one = 1, fd = accept4(listener, (struct sockaddr *)&s, &n, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno == EAGAIN) return OE_AGAIN;
        if (descriptors_are_out(errno)) return OE_DESCRIPTORS;
        return errno == ENOBUFS || errno == ENOMEM ? OE_LIMIT : OE_CLOSED;
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
    describe(&s, peer);
    return fd;
}

void socket_local(int fd, struct socket_peer *local) {
    struct sockaddr_storage s = {0};
    socklen_t n = sizeof s;
    *local = (struct socket_peer){0};
    if (!simulated() && !getsockname(fd, (struct sockaddr *)&s, &n)) describe(&s, local);
}

unsigned socket_peer_pack(const struct socket_peer *peer, void *to) {
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)peer->port)};
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons((uint16_t)peer->port)};
    bool is_six = inet_pton(AF_INET6, peer->host, &six.sin6_addr) == 1;
    if (!is_six && inet_pton(AF_INET, peer->host, &four.sin_addr) != 1) return 0;
    unsigned n = is_six ? sizeof six : sizeof four;
    memcpy(to, is_six ? (const void *)&six : (const void *)&four, n);
    return n;
}

void socket_peer_unpack(const void *address, struct socket_peer *peer) { describe(address, peer); }

static ssize_t result(ssize_t n) {
    if (n >= 0) return n;
    return errno == EAGAIN || errno == EINTR ? OE_AGAIN : OE_CLOSED;
}

ssize_t socket_recv(int fd, void *to, size_t n) {
    if (simulated()) return sim_recv(fd, to, n);
    return result(recv(fd, to, n, 0));
}

bool socket_peer_gone(int fd) {
    char byte;
    if (simulated()) return sim_peer_gone(fd);
    ssize_t n = recv(fd, &byte, 1, MSG_PEEK);
    return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
}

bool socket_peer_ended(int fd) {
    struct pollfd p = {.fd = fd, .events = POLLRDHUP};
    if (simulated()) return sim_peer_ended(fd);
    return poll(&p, 1, 0) > 0;
}

int socket_pair(int ends[2]) {
    if (simulated()) return OE_LIMIT;
    return socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) ? OE_LIMIT : 0;
}

int socket_duplicate(int fd) {
    int copy = simulated() ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return copy < 0 ? OE_LIMIT : copy;
}

void socket_end_sending(int fd) {
    if (!simulated()) shutdown(fd, SHUT_WR);
}

void socket_break(int fd) {
    if (!simulated()) shutdown(fd, SHUT_RDWR);
}

ssize_t socket_send(int fd, const void *from, size_t n, bool more) {
    if (simulated()) return sim_send(fd, from, n);
    return result(send(fd, from, n, MSG_NOSIGNAL | (more ? MSG_MORE : 0)));
}

ssize_t socket_sendfile(int fd, int file, int64_t at, size_t n) {
    off_t offset = at;
    ssize_t sent = sendfile(fd, file, &offset, n);
    bool is_unsupported = sent < 0 && (errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP);
    return is_unsupported ? OE_UNSUPPORTED : result(sent);
}

void socket_buffers(int fd, int send_bytes, int receive_bytes) {
    if (simulated()) return;
    if (send_bytes > 0) setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &send_bytes, sizeof send_bytes);
    if (receive_bytes > 0) setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &receive_bytes, sizeof receive_bytes);
}

void socket_close(int fd) {
    if (simulated())
        sim_close(fd);
    else
        close(fd);
}

void socket_drop(int fd) {
    struct linger none = {.l_onoff = 1, .l_linger = 0};
    if (simulated()) {
        sim_drop(fd);
        return;
    }
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof none);
    close(fd);
}

size_t socket_address_bytes(const char *text, uint8_t bytes[16]) {
    if (inet_pton(AF_INET, text, bytes) == 1) return 4;
    return inet_pton(AF_INET6, text, bytes) == 1 ? 16 : 0;
}

bool socket_address_text(const uint8_t *bytes, size_t n, char text[48]) {
    return (n == 4 || n == 16) && inet_ntop(n == 4 ? AF_INET : AF_INET6, bytes, text, 48);
}

const char *socket_address_java(const char *text, char to[48]) {
    struct in6_addr a;
    unsigned g[8];
    if (!strchr(text, ':') || inet_pton(AF_INET6, text, &a) != 1) return text;
    for (int i = 0; i < 8; i++) g[i] = (unsigned)a.s6_addr[2 * i] << 8 | a.s6_addr[2 * i + 1];
    snprintf(to, 48, "%x:%x:%x:%x:%x:%x:%x:%x", g[0], g[1], g[2], g[3], g[4], g[5], g[6], g[7]);
    return to;
}
