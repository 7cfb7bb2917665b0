/* Preloaded into the clients, so that they connect from 127.0.0.2. A limit on their address then spares the
 * operator and the nodes. librdkafka has no setting for this. */
#define _GNU_SOURCE
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int socket(int domain, int type, int protocol) {
    int fd = (int)syscall(SYS_socket, domain, type, protocol);
    if (fd < 0 || domain != AF_INET) return fd;

    struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1)};
    if (bind(fd, (struct sockaddr *)&source, sizeof source)) {
        close(fd);
        return -1;
    }
    return fd;
}
