/* Non-blocking TCP sockets. Functions that move bytes return how many (> 0), 0 when the peer has closed
 * (recv), or an error: OE_AGAIN (wait for the loop's event) or OE_CLOSED (the connection is broken). */
#ifndef OTTLA_BASE_IO_NET_SOCKET_H
#define OTTLA_BASE_IO_NET_SOCKET_H

#include <stdint.h>
#include <stddef.h>
#include <stdbool.h>
#include <sys/types.h>
#include <sys/uio.h>

enum { SOCKET_NAME = 64 }; /* characters of an address's text */

struct socket_peer {
    char host[48]; /* numeric */
    int port;
};

/* Listens as Java's sockets do. port 0: any free one; *port gets it. Without a host ("" or NULL) it listens
 * at 0.0.0.0 and :: for both families, otherwise at the first address of the name, IPv4 before IPv6. Returns
 * a descriptor, or OE_IO after one log line, with the reason in `why` (a static text). */
int socket_listen(const char *host, int *port, int backlog, const char **why);
/* A descriptor, or OE_AGAIN, or OE_LIMIT (the remaining descriptors are reserved for files), or OE_CLOSED
 * (only this connection failed: continue). */
int socket_accept(int listener, struct socket_peer *peer);
/* This end of a connection; all zero if that is not known, as in a simulation. */
void socket_local(int fd, struct socket_peer *local);
/* For other libraries: a peer as a struct sockaddr, and back. `to` has SOCKET_ADDRESS bytes; returns how many
 * are used, 0 if the host is not an address. */
enum { SOCKET_ADDRESS = 128 };
unsigned socket_peer_pack(const struct socket_peer *peer, void *to);
void socket_peer_unpack(const void *address, struct socket_peer *peer);
ssize_t socket_recv(int fd, void *to, size_t n);
/* Has the peer closed, with nothing left to read? */
bool socket_peer_gone(int fd);
/* Has the peer closed, even if something is left to read? */
bool socket_peer_ended(int fd);
/* more: more bytes of the same answer follow at once. */
ssize_t socket_send(int fd, const void *from, size_t n, bool more);
/* Sends from a file, through the page cache; 0: the file ends too early. OE_UNSUPPORTED: its file system
 * cannot do that. */
ssize_t socket_sendfile(int fd, int file, int64_t at, size_t n);
void socket_buffers(int fd, int send_bytes, int receive_bytes); /* -1: the system's default */
/* Two connected sockets of this process, which do not block. 0 or OE_LIMIT. */
int socket_pair(int ends[2]);
/* Another descriptor of the same connection, or OE_LIMIT. */
int socket_duplicate(int fd);
/* The peer reads an end after what was sent; it may still send. */
void socket_end_sending(int fd);
/* Ends both directions, so that the thread that owns the socket sees a hang-up and closes it. */
void socket_break(int fd);
void socket_close(int fd);
/* Closes the socket and drops what the peer has not received yet. Otherwise the system would continue
 * sending, for minutes if the peer cannot be reached. */
void socket_drop(int fd);

/* Converts an address's text to its 4 or 16 bytes (returns how many; 0: not an address), and back (false:
 * neither 4 nor 16). */
size_t socket_address_bytes(const char *text, uint8_t bytes[16]);
bool socket_address_text(const uint8_t *bytes, size_t n, char text[48]);
/* An address's text as InetAddress.getHostAddress has it, "0:0:0:0:0:0:0:1": itself, or in `to`. */
const char *socket_address_java(const char *text, char to[48]);

#endif
