/* A non-blocking UDP socket that only receives. Not for a simulation. Close it with socket_close. */
#ifndef OTTLA_BASE_IO_NET_DATAGRAM_H
#define OTTLA_BASE_IO_NET_DATAGRAM_H

#include "base/io/net/socket.h"

enum { DATAGRAM_MAX = 65536, DATAGRAMS_AT_ONCE = 16 };

struct datagrams {
    struct socket_peer sender[DATAGRAMS_AT_ONCE];
    int32_t len[DATAGRAMS_AT_ONCE];
    char bytes[DATAGRAMS_AT_ONCE][DATAGRAM_MAX];
};

/* The host and the port are as for socket_listen. The socket's buffer gets that many bytes, or as many as the
 * system allows. Returns a descriptor, or OE_IO with the reason in `why` (a static text). */
int datagram_listen(const char *host, int *port, int buffer_bytes, const char **why);
/* Returns how many it has received; 0: none is waiting. */
int datagram_receive(int fd, struct datagrams *to);
/* How many the kernel has dropped, mostly because the buffer was full. It wraps around. Any thread. */
uint32_t datagram_count_dropped(int fd);

#endif
