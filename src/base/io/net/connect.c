#include "base/io/net/connect.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/dry_run.h"
#include "base/io/net/resolve.h"
#include "base/io/net/socket.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_net.h"

enum { ADDRESSES_MAX = 64 }; /* per host */

int connect_wait(int fd, bool to_write, int timeout_ms) {
    if (simulated()) return sim_connect_wait(fd, to_write, timeout_ms);
    int64_t deadline = clock_mono_ms() + timeout_ms;
    for (;;) {
        int64_t left = deadline - clock_mono_ms();
        struct pollfd p = {.fd = fd, .events = to_write ? POLLOUT : POLLIN};
        int n = poll(&p, 1, left < 0 ? 0 : (int)left);
        if (n > 0) return 0; /* even after an error: the next send or receive reports it */
        if (n < 0 && errno != EINTR) return OE_CLOSED;
        if (n == 0) return OE_TIMEOUT;
    }
}

/* A socket that is connecting to the address; -1 with errno set. */
static int begin(const struct addrinfo *a) {
    int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    if (connect(fd, a->ai_addr, a->ai_addrlen) == 0 || errno == EINPROGRESS) return fd;
    int saved = errno;
    close(fd);
    errno = saved;
    return -1;
}

/* The outcome of the attempt: 0 or an errno. */
static int ended(int fd) {
    int one = 1, saved = 0;
    socklen_t size = sizeof saved;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &saved, &size)) saved = errno;
    if (saved) return saved;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
    return 0;
}

static int connect_one(const struct addrinfo *a, int timeout_ms) {
    int fd = begin(a);
    if (fd < 0) return -1;
    int saved = connect_wait(fd, true, timeout_ms) ? ETIMEDOUT : ended(fd);
    if (!saved) return fd;
    close(fd);
    errno = saved;
    return -1;
}

int connect_begin(const char *host, int port, const char **why) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST}, *found;
    char service[16];
    if (simulated()) return sim_connect_begin(host, port, why);
    snprintf(service, sizeof service, "%d", port);
    int e = getaddrinfo(host, service, &hints, &found);
    if (e) {
        *why = gai_strerror(e);
        return OE_NOTFOUND;
    }
    int fd = begin(found);
    if (fd < 0) *why = strerror(errno);
    freeaddrinfo(found);
    return fd < 0 ? OE_CLOSED : fd;
}

int connect_end(int fd, const char **why) {
    if (simulated()) return sim_connect_end(fd, why);
    int saved = ended(fd);
    if (saved) *why = strerror(saved);
    return saved ? OE_CLOSED : 0;
}

bool connect_is_numeric(const char *host) {
    struct in6_addr any;
    return inet_pton(AF_INET, host, &any) == 1 || inet_pton(AF_INET6, host, &any) == 1;
}

bool connect_is_loopback(const char *host) {
    if (!connect_is_numeric(host)) return !strcasecmp(host, "localhost");
    return !strncmp(host, "127.", 4) || !strcmp(host, "::1");
}

/* Returns 0 with *fd set, ETIMEDOUT if any address was silent, or the errno of the last one. */
static int try_all(const struct addrinfo *found, int64_t deadline, int *fd) {
    bool silent = false;
    *fd = -1;
    errno = ETIMEDOUT;
    for (const struct addrinfo *a = found; a && *fd < 0; a = a->ai_next) {
        int64_t left = deadline - clock_mono_ms();

        /* One name may stand for all brokers, and a dead machine must not use up the time of the others. */
        if (left > 0) *fd = connect_one(a, (int)(a->ai_next ? (left + 1) / 2 : left));
        silent |= *fd < 0 && errno == ETIMEDOUT;
    }
    return *fd >= 0 ? 0 : silent ? ETIMEDOUT : errno;
}

int connect_to(const char *host, int port, int timeout_ms, const char **why) {
    struct addrinfo *found;
    int fd;
    if (simulated()) return sim_connect(host, port, timeout_ms, why);
    int64_t deadline = clock_mono_ms() + timeout_ms;
    int e = resolve_in_time(host, port, timeout_ms, &found);
    if (e) {
        *why = e == EAI_AGAIN ? "no name server answers" : gai_strerror(e);
        return OE_NOTFOUND;
    }
    int failed = try_all(found, deadline, &fd);
    freeaddrinfo(found);
    if (!failed) return fd;
    *why = strerror(failed);
    return failed == ETIMEDOUT ? OE_TIMEOUT : OE_CLOSED;
}

int connect_try(const char *host, int port, int timeout_ms) {
    struct addrinfo *found;
    const char *why;
    int fd, failed;
    if (simulated()) {
        fd = sim_connect(host, port, timeout_ms, &why);
        if (fd >= 0) socket_close(fd);
        return fd >= 0 ? 0 : fd == OE_CLOSED ? OE_CLOSED : OE_NOTFOUND;
    }
    int64_t deadline = clock_mono_ms() + timeout_ms;
    if (resolve_in_time(host, port, timeout_ms, &found)) return OE_NOTFOUND;
    failed = try_all(found, deadline, &fd);
    freeaddrinfo(found);
    if (!failed) close(fd);
    return !failed ? 0 : failed == ECONNREFUSED ? OE_CLOSED : OE_NOTFOUND;
}

static const void *address_in(const struct addrinfo *a) {
    if (a->ai_family == AF_INET) return &((struct sockaddr_in *)a->ai_addr)->sin_addr;
    return &((struct sockaddr_in6 *)a->ai_addr)->sin6_addr;
}

int connect_address(const char *host, unsigned turn, char text[CONNECT_ADDRESS]) {
    static const int families[] = {AF_INET, AF_INET6};
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM}, *found;
    const struct addrinfo *all[ADDRESSES_MAX], *one = NULL;
    unsigned n = 0;
    if (simulated()) return sim_resolve(host, text) ? 0 : OE_NOTFOUND;
    if (getaddrinfo(dry_run_host(host), NULL, &hints, &found)) return OE_NOTFOUND;
    for (int i = 0; i < 2; i++)
        for (const struct addrinfo *a = found; a && n < ADDRESSES_MAX; a = a->ai_next)
            if (a->ai_family == families[i]) all[n++] = a;
    if (n) one = all[turn % n];
    const char *done = one ? inet_ntop(one->ai_family, address_in(one), text, CONNECT_ADDRESS) : NULL;
    freeaddrinfo(found);
    return done ? 0 : OE_NOTFOUND;
}

void connect_name(const char *host, char text[CONNECT_NAME]) {
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM}, *a;
    snprintf(text, CONNECT_NAME, "%s", host);
    if (simulated() || getaddrinfo(host, NULL, &hints, &a)) return;
    if (getnameinfo(a->ai_addr, a->ai_addrlen, text, CONNECT_NAME, NULL, 0, NI_NAMEREQD))
        snprintf(text, CONNECT_NAME, "%s", host);
    freeaddrinfo(a);
}
