/* The network of a simulation: TCP between its hosts, as the two ends see it. Bytes of a connection arrive in
 * order or not at all; connections overtake each other.
 *
 * What happens to a connection:
 *   - each piece takes time to arrive; a lost one is sent again after 200 ms, then 400 ms, and so on
 *   - while one direction between two hosts is blocked, what is sent that way waits
 *   - a process that ends closes its sockets: its peers see the end of the stream, or a reset if it had left
 *     data unread
 *   - a machine without power is silent; once it is up again, it resets connections that it does not know
 *   - a sender must wait when the other side does not read
 *
 * socket.c, connect.c and loop.c call this instead of the operating system, and their headers hold the
 * contracts of these calls. Tests use it to cause faults. */
#ifndef OTTLA_BASE_IO_SIM_SIM_NET_H
#define OTTLA_BASE_IO_SIM_SIM_NET_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/types.h>

#include "base/io/net/socket.h"

struct sim;
struct sim_host;

/* ---- fault injection ---- */

struct sim_net_settings {
    int64_t delay_ns;  /* the delay of one piece is at least a tenth of this, rarely ten times as much */
    int loss_per_1000; /* pieces that get lost the first time */
    int odd_per_1000;  /* calls that do only part of what they could */
};
void sim_net_set(struct sim *s, const struct sim_net_settings *settings);
/* Blocks what `from` sends to `to`, or lets it through again. */
void sim_net_block(struct sim_host *from, struct sim_host *to, bool blocked);
void sim_net_heal(struct sim *s);
/* From now on, a send that `picks` chooses waits as if its way were blocked, and so does all that follows on
 * its connection. Only NULL lets them through again. */
void sim_net_hold(struct sim *s, bool (*picks)(const uint8_t *bytes, size_t n));
/* Resets one of the open connections; false: there is none. */
bool sim_net_reset_one(struct sim *s);

/* ---- for socket.c, connect.c ---- */

int sim_listen(int *port, int backlog, const char **why);
int sim_accept(int listener, struct socket_peer *peer);
ssize_t sim_recv(int fd, void *to, size_t n);
bool sim_peer_gone(int fd);
bool sim_peer_ended(int fd);
ssize_t sim_send(int fd, const void *from, size_t n);
void sim_close(int fd);
void sim_drop(int fd);
bool sim_resolve(const char *host, char address[48]);
/* Connects without waiting: the socket becomes writable when it succeeds, and hangs up when it fails. */
int sim_connect_begin(const char *host, int port, const char **why);
int sim_connect_end(int fd, const char **why);
int sim_connect(const char *host, int port, int timeout_ms, const char **why);
int sim_connect_wait(int fd, bool to_write, int timeout_ms);

/* ---- for loop.c: the descriptors that a loop waits for ---- */

struct sim_poll;
struct sim_poll *sim_poll_create(void);
void sim_poll_destroy(struct sim_poll *p);
/* As epoll_ctl: op is EPOLL_CTL_ADD, _MOD, _DEL. */
int sim_poll_control(struct sim_poll *p, int op, int fd, const struct epoll_event *e);
int sim_poll_wait(struct sim_poll *p, struct epoll_event *events, int most, int timeout_ms);
void sim_poll_wake(struct sim_poll *p);

#endif
