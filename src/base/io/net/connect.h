/* Connecting to a TCP port: a blocking function for the command line, and a function in two halves for event
 * loops. */
#ifndef OTTLA_BASE_IO_NET_CONNECT_H
#define OTTLA_BASE_IO_NET_CONNECT_H

#include <stdbool.h>

/* Tries each address of the host until one answers. Returns a non-blocking descriptor for
 * base/io/net/socket.h, or OE_TIMEOUT, OE_NOTFOUND (no such host, or no name server answers), OE_CLOSED
 * (refused, unreachable) with `why` set to a static text. Blocks for at most timeout_ms. */
int connect_to(const char *host, int port, int timeout_ms, const char **why);
/* Probes a port. 0: it accepts connections; OE_CLOSED: the host refuses them; OE_NOTFOUND: no answer in time,
 * or no route. Blocks like connect_to. */
int connect_try(const char *host, int port, int timeout_ms);
/* The first half: a descriptor that becomes writable when the attempt has ended, or OE_CLOSED with `why`,
 * OE_NOTFOUND when host is not a numeric address. */
int connect_begin(const char *host, int port, const char **why);
/* The second half: 0, or OE_CLOSED with `why`. */
int connect_end(int fd, const char **why);
bool connect_is_numeric(const char *host);
/* Is it `localhost`, or an address that only this machine reaches? Asks no name server. */
bool connect_is_loopback(const char *host);
/* Waits until the socket is writable, or readable. 0, OE_TIMEOUT, OE_CLOSED. */
int connect_wait(int fd, bool to_write, int timeout_ms);
/* The numeric text of one of a host's addresses, IPv4 before IPv6, as socket_peer.host shows it: the first
 * for turn 0, the next for turn 1, and round again. 0 or OE_NOTFOUND. May ask a name server. */
enum { CONNECT_ADDRESS = 48 };
int connect_address(const char *host, unsigned turn, char text[CONNECT_ADDRESS]);
/* The name of a numeric address, or host itself if it is not numeric or has no name. May ask a name
 * server. */
enum { CONNECT_NAME = 256 };
void connect_name(const char *host, char text[CONNECT_NAME]);

#endif
