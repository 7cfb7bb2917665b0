/* Linux's kernel TLS, for sending only. Once a socket has a key, the kernel encrypts all that send() and
 * sendfile() give it. There is no way back. Any thread. */
#ifndef OTTLA_BASE_IO_TLS_TLS_KERNEL_H
#define OTTLA_BASE_IO_TLS_TLS_KERNEL_H

#include "base/io/tls/tls_key.h"

/* Is the module `tls` loaded? With CAP_NET_ADMIN this call loads it, so a loop must not make it. */
bool tls_kernel_is_available(void);
/* False: the kernel has refused, and the socket still sends bytes as they are. */
bool tls_kernel_start(int fd, const struct tls_key *key);
/* False: the socket keeps its old key, as always before Linux 6.14. */
bool tls_kernel_set_key(int fd, const struct tls_key *key);
/* Sends an alert or a handshake message. 0, OE_AGAIN (nothing was sent) or OE_CLOSED. The last send must have
 * been complete, and without `more`: if the kernel cannot push out an open record first, some versions send
 * the message as data. */
int tls_kernel_send_message(int fd, enum tls_content type, const void *message, size_t n);

#endif
