/* A connection has two ends. An end holds the bytes that have arrived for it, and the pieces that it has sent
 * and that have not arrived yet; the first of these has an event for its arrival. A process uses an end
 * through a socket. When the socket is closed, the end lives on until its last piece has arrived.
 *
 * Invariants:
 *  1. the pieces of an end arrive in order; only the arrival time of the first one counts.
 *  2. an end is dead if its machine has lost power since it was created (`boot`): it sends nothing and, once
 *     the machine is up, resets a peer that sends to it.
 *  3. a socket belongs to one host, whose tasks alone may use it. */
#include "base/io/sim/sim_net.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/sim/sim_core.h"
#include "base/mem.h"
#include "base/vec.h"

enum {
    FD_FIRST = 1000000,
    PORT_FIRST = 40000,
    RETRY_NS = 200000000,
    RETRIES = 12, /* after this many, the sender gives up the connection */
    WINDOW_LEAST = 8 << 10,
    WINDOW_SPREAD = 504 << 10,
    HOSTS_MAX = 128,
};

enum piece_kind { PIECE_SYN, PIECE_SYN_ACK, PIECE_DATA, PIECE_FIN, PIECE_RESET };

struct piece {
    struct piece *next;
    enum piece_kind kind;
    bool picked; /* by sim_net_hold */
    int64_t at;
    size_t n;
    uint8_t bytes[];
};

struct end {
    struct sim_event arrival; /* must be first; for the first piece of `out` */
    struct conn *conn;
    struct sim_socket *socket; /* NULL: closed, or not accepted yet */
    struct sim_host *host;
    int boot, tries;
    uint8_t *in;
    size_t in_from, in_to, in_cap;
    bool connected, fin_in, reset;
    struct piece *out, **out_last;
    size_t flying; /* bytes sent that have not arrived */
    int64_t last_at;
};

struct conn {
    struct conn *next, *before;
    struct end ends[2]; /* the one that connected, the one that accepted */
    int port, client_port;
    size_t window;
};

struct sim_socket {
    int fd;
    struct sim_host *host;
    struct end *end; /* NULL: it listens */
    int port, backlog, waiting_n;
    struct sim_socket **accept; /* room for `backlog` of them */
    struct sim_poll *poll;
    struct sim_socket *poll_next, *ready_next;
    bool ready; /* is on the poll's list `ready` */
    uint32_t interest;
    void *data;
    struct sim_queue waiting;
};

struct sim_poll {
    struct sim_socket *sockets;
    struct sim_socket *ready; /* sockets that may be ready: all that are, and some that were */
    struct sim_queue waiting;
    bool woken;
};

struct sim_net {
    struct sim_net_settings settings;
    VEC(struct sim_socket *) sockets;
    int next_port;
    struct conn *conns;
    int conns_n;
    bool blocked[HOSTS_MAX][HOSTS_MAX];
    bool (*picks)(const uint8_t *bytes, size_t n); /* the filter given to sim_net_hold */
};

static struct sim_net *net_of(const struct sim_host *h) { return h->sim->net; }
static struct end *other(struct end *e) { return &e->conn->ends[e == e->conn->ends]; }
static size_t unread(const struct end *e) { return e->in_to - e->in_from; }
static void schedule(struct end *e);

/* ---- what a socket can do ---- */

static size_t room(const struct end *e) {
    const struct end *to = other((struct end *)e);
    size_t used = e->flying + unread(to);
    return used < e->conn->window ? e->conn->window - used : 0;
}

static uint32_t state_of(const struct sim_socket *k) {
    const struct end *e = k->end;
    if (!e) return k->waiting_n ? EPOLLIN : 0;
    if (e->reset) return EPOLLIN | EPOLLOUT | EPOLLERR | EPOLLHUP;
    uint32_t state = 0;
    if (unread(e) || e->fin_in) state |= EPOLLIN;
    if (e->connected && room(e)) state |= EPOLLOUT;
    return state;
}

static uint32_t events_of(const struct sim_socket *k) {
    return state_of(k) & (k->interest | EPOLLERR | EPOLLHUP);
}

/* Call this when what the socket can do may have changed. */
static void notify_poll(struct sim_socket *k) {
    struct sim_poll *p = k->poll;
    if (!p || !events_of(k)) return;
    if (!k->ready) {
        k->ready = true;
        k->ready_next = p->ready;
        p->ready = k;
    }
    sim_wake_all(&p->waiting);
}

static void notify(struct sim_socket *k) {
    if (!k) return;
    sim_wake_all(&k->waiting);
    notify_poll(k);
}

/* ---- sockets ---- */

static struct sim_socket *new_socket(struct sim_host *h, struct end *e) {
    struct sim_socket *k = xcalloc(1, sizeof *k);
    k->fd = -1;
    k->host = h;
    k->end = e;
    if (e) e->socket = k;
    return k;
}

/* The smallest free number, as in the kernel: so code that uses a descriptor after closing it soon hits
 * another one's, and the bug shows. */
static int give_fd(struct sim_socket *k) {
    struct sim_net *n = net_of(k->host);
    int at = 0;
    while (at < n->sockets.n && n->sockets.at[at]) at++;
    if (at == n->sockets.n) vec_push(&n->sockets, NULL);
    n->sockets.at[at] = k;
    k->host->sockets++;
    return k->fd = FD_FIRST + at;
}

static struct sim_socket *socket_of(int fd) {
    struct sim_host *h = sim_current_host();
    const struct sim_net *n = net_of(h);
    ASSERT(fd >= FD_FIRST && fd < FD_FIRST + n->sockets.n);
    struct sim_socket *k = n->sockets.at[fd - FD_FIRST];
    ASSERT(k && k->host == h); /* neither closed nor of another host */
    return k;
}

static void leave_poll(struct sim_socket *k) {
    if (!k->poll) return;
    struct sim_socket **at = &k->poll->sockets;
    while (*at != k) at = &(*at)->poll_next;
    *at = k->poll_next;
    for (at = &k->poll->ready; k->ready && *at != k;) at = &(*at)->ready_next;
    if (k->ready) *at = k->ready_next;
    k->ready = false;
    k->poll = NULL;
}

/* ---- pieces ---- */

static int64_t delay(struct sim *s) {
    int64_t most = s->net->settings.delay_ns;
    int64_t ns = most / 10 + (int64_t)random_below(&s->random, (uint64_t)(most - most / 10) + 1);
    if (!random_below(&s->random, 100)) ns *= 10;
    for (int64_t again = RETRY_NS; again < 20 * (int64_t)RETRY_NS &&
                                   (int)random_below(&s->random, 1000) < s->net->settings.loss_per_1000;
         again *= 2)
        ns += again;
    return ns;
}

static void drop_pieces(struct end *e) {
    sim_event_cancel(e->host->sim, &e->arrival);
    for (struct piece *p = e->out, *next; p; p = next) {
        next = p->next;
        free(p);
    }
    e->out = NULL;
    e->out_last = &e->out;
    e->flying = 0;
}

static void send_piece(struct end *e, enum piece_kind kind, const void *bytes, size_t n) {
    struct sim *s = e->host->sim;
    if (e->boot != e->host->boot) return;
    struct piece *p = xmalloc(sizeof *p + n);
    *p = (struct piece){.kind = kind, .n = n, .at = s->now + delay(s)};
    p->at += e->host->slowness.link_ns + (other(e)->host ? other(e)->host->slowness.link_ns : 0);
    if (n) memcpy(p->bytes, bytes, n);
    p->picked = n && s->net->picks && s->net->picks(p->bytes, n);
    if (p->at < e->last_at) p->at = e->last_at;
    e->last_at = p->at;
    *e->out_last = p;
    e->out_last = &p->next;
    e->flying += n;
    schedule(e);
}

static void send_reset(struct end *e) {
    drop_pieces(e);
    send_piece(e, PIECE_RESET, NULL, 0);
}

static void free_conn(struct conn *c) {
    struct sim_net *n = net_of(c->ends[0].host);
    for (int i = 0; i < 2; i++) {
        drop_pieces(&c->ends[i]);
        free(c->ends[i].in);
    }
    if (c->before)
        c->before->next = c->next;
    else
        n->conns = c->next;
    if (c->next) c->next->before = c->before;
    n->conns_n--;
    free(c);
}

static void free_if_over(struct conn *c) {
    const struct end *a = &c->ends[0], *b = &c->ends[1];
    if (!a->socket && !b->socket && !a->out && !b->out) free_conn(c);
}

static void be_reset(struct end *e) {
    e->reset = true;
    drop_pieces(e);
    notify(e->socket);
}

static struct sim_socket *listener(const struct sim_host *h, int port) {
    const struct sim_net *n = net_of(h);
    for (int i = 0; i < n->sockets.n; i++) {
        struct sim_socket *k = n->sockets.at[i];
        if (k && k->host == h && !k->end && k->port == port) return k;
    }
    return NULL;
}

/* A connection request arrives. false: it cannot be accepted now, so it is sent again. */
static bool arrive_syn(struct end *to) {
    struct sim_socket *l = listener(to->host, to->conn->port);
    to->boot = to->host->boot;
    if (!l) {
        send_reset(to);
        return true;
    }
    if (l->waiting_n == l->backlog) return false;
    l->accept[l->waiting_n++] = new_socket(to->host, to);
    to->connected = true;
    send_piece(to, PIECE_SYN_ACK, NULL, 0);
    notify(l);
    return true;
}

static void arrive_data(struct end *to, const struct piece *p) {
    if (to->in_from == to->in_to) to->in_from = to->in_to = 0;
    if (to->in_to + p->n > to->in_cap) {
        if (unread(to)) memmove(to->in, to->in + to->in_from, unread(to));
        to->in_to -= to->in_from;
        to->in_from = 0;
        if (to->in_to + p->n > to->in_cap) {
            to->in_cap = to->in_to + p->n;
            to->in = xrealloc(to->in, to->in_cap);
        }
    }
    memcpy(to->in + to->in_to, p->bytes, p->n);
    to->in_to += p->n;
}

/* false: it must be sent again. */
static bool arrive(struct end *from, const struct piece *p) {
    struct end *to = other(from);
    if (p->kind == PIECE_SYN) return arrive_syn(to);
    if (p->kind == PIECE_RESET) {
        if (to->boot == to->host->boot) be_reset(to);
        return true;
    }
    if (to->boot != to->host->boot || (p->kind == PIECE_DATA && (!to->socket || to->reset))) {
        to->boot = to->host->boot; /* even a machine that does not know the connection answers */
        send_reset(to);
        return true;
    }
    if (p->kind == PIECE_SYN_ACK) to->connected = true;
    if (p->kind == PIECE_FIN) to->fin_in = true;
    if (p->kind == PIECE_DATA) arrive_data(to, p);
    notify(to->socket);
    return true;
}

/* The piece was not received: sends it again later, or gives up. */
static void send_again(struct end *e) {
    struct sim *s = e->host->sim;
    if (e->out->kind == PIECE_RESET || ++e->tries > RETRIES) {
        if (e->out->kind == PIECE_RESET)
            drop_pieces(e);
        else
            be_reset(e);
        free_if_over(e->conn);
        return;
    }
    int64_t wait = (int64_t)RETRY_NS << (e->tries < 6 ? e->tries - 1 : 5);
    e->out->at = s->now + wait + (int64_t)random_below(&s->random, RETRY_NS / 4);
    schedule(e);
}

static void on_arrival(struct sim_event *event) {
    struct end *e = (struct end *)event;
    struct conn *c = e->conn;
    struct sim_host *to = other(e)->host;
    struct piece *p = e->out;
    if (e->boot != e->host->boot) { /* the sender has lost power, and with it the pieces that it had sent */
        drop_pieces(e);
        free_if_over(c);
        return;
    }
    sim_note(to->sim, (uint64_t)p->kind << 32 ^ p->n);
    if (!to->up || net_of(to)->blocked[e->host->id][to->id] || (p->picked && net_of(to)->picks)) {
        send_again(e);
        return;
    }
    e->out = p->next;
    if (!e->out) e->out_last = &e->out;
    e->flying -= p->n;
    if (!arrive(e, p)) {
        p->next = e->out;
        e->out = p;
        if (!p->next) e->out_last = &p->next;
        e->flying += p->n;
        send_again(e);
        return;
    }
    e->tries = 0;
    free(p);
    if (e->out) schedule(e);
    free_if_over(c);
}

static void schedule(struct end *e) {
    struct sim *s = e->host->sim;
    if (!e->out || heap_has(&e->arrival.node)) return;
    sim_event_set(s, &e->arrival, e->out->at > s->now ? e->out->at : s->now);
}

/* ---- ends of sockets ---- */

static void close_socket(struct sim_socket *k, bool silently) {
    struct sim_net *n = net_of(k->host);
    struct end *e = k->end;
    leave_poll(k);
    sim_wake_all(&k->waiting);
    for (int i = 0; i < k->waiting_n; i++) close_socket(k->accept[i], silently);
    if (k->fd >= 0) {
        n->sockets.at[k->fd - FD_FIRST] = NULL;
        k->host->sockets--;
    }
    free(k->accept);
    free(k);
    if (!e) return;
    bool all_read = !unread(e);
    e->socket = NULL;
    e->in_from = e->in_to = 0;
    if (silently)
        drop_pieces(e);
    else if (!e->reset && (!all_read || !e->connected))
        send_reset(e);
    else if (!e->reset)
        send_piece(e, PIECE_FIN, NULL, 0);
    free_if_over(e->conn);
}

void sim_net_ended(struct sim_host *h, bool off) {
    struct sim_net *n = net_of(h);
    for (int i = 0; i < n->sockets.n; i++)
        if (n->sockets.at[i] && n->sockets.at[i]->host == h) close_socket(n->sockets.at[i], off);
    ASSERT(h->sockets == 0);
}

/* ---- what a process asks for ---- */

int sim_listen(int *port, int backlog, const char **why) {
    struct sim_host *h = sim_current_host();
    struct sim_net *n = net_of(h);
    if (*port && listener(h, *port)) {
        *why = "address in use";
        return OE_IO;
    }
    struct sim_socket *k = new_socket(h, NULL);
    if (!*port) *port = n->next_port++;
    k->port = *port;
    k->backlog = backlog > 0 ? backlog : 1;
    k->accept = xcalloc((size_t)k->backlog, sizeof(struct sim_socket *));
    return give_fd(k);
}

int sim_accept(int fd, struct socket_peer *peer) {
    struct sim_socket *l = socket_of(fd);
    ASSERT(!l->end);
    int in_use;
    if (!l->waiting_n) return OE_AGAIN;
    if (sim_descriptors(&in_use) <= in_use) return OE_DESCRIPTORS;
    struct sim_socket *k = l->accept[0];
    memmove(l->accept, l->accept + 1, (size_t)--l->waiting_n * sizeof(struct sim_socket *));
    snprintf(peer->host, sizeof peer->host, "%s", other(k->end)->host->address);
    peer->port = k->end->conn->client_port;
    return give_fd(k);
}

static size_t odd(struct sim *s, size_t n) {
    if (n > 1 && (int)random_below(&s->random, 1000) < s->net->settings.odd_per_1000)
        return 1 + random_below(&s->random, n);
    return n;
}

ssize_t sim_recv(int fd, void *to, size_t n) {
    struct sim_socket *k = socket_of(fd);
    struct end *e = k->end;
    if (e->reset) return OE_CLOSED;
    if (!unread(e)) return e->fin_in ? 0 : OE_AGAIN;
    if (n > unread(e)) n = unread(e);
    n = odd(k->host->sim, n);
    memcpy(to, e->in + e->in_from, n);
    e->in_from += n;
    notify(other(e)->socket);
    return (ssize_t)n;
}

bool sim_peer_gone(int fd) {
    const struct end *e = socket_of(fd)->end;
    return e->reset || (e->fin_in && !unread(e));
}

bool sim_peer_ended(int fd) {
    const struct end *e = socket_of(fd)->end;
    return e->reset || e->fin_in;
}

ssize_t sim_send(int fd, const void *from, size_t n) {
    struct sim_socket *k = socket_of(fd);
    struct end *e = k->end;
    if (e->reset) return OE_CLOSED;
    size_t most = e->connected ? room(e) : 0;
    if (!most) return OE_AGAIN;
    if (n > most) n = most;
    n = odd(k->host->sim, n);
    send_piece(e, PIECE_DATA, from, n);
    return (ssize_t)n;
}

void sim_close(int fd) { close_socket(socket_of(fd), false); }

void sim_drop(int fd) {
    struct sim_socket *k = socket_of(fd);
    struct end *e = k->end;
    if (e && !e->reset) send_reset(e);
    if (e) e->reset = true;
    close_socket(k, false);
}

static struct sim_host *find_host(const char *name) {
    struct sim_host *own = sim_current_host();
    if (!strcmp(name, "localhost") || !strcmp(name, "127.0.0.1")) return own;
    for (struct sim_host *h = own->sim->hosts; h; h = h->next)
        if (!strcmp(h->name, name) || !strcmp(h->address, name)) return h;
    return NULL;
}

bool sim_resolve(const char *name, char address[48]) {
    const struct sim_host *h = find_host(name);
    if (h && address) snprintf(address, 48, "%s", h->address);
    return h != NULL;
}

int sim_connect_begin(const char *name, int port, const char **why) {
    struct sim_host *h = sim_current_host(), *to = find_host(name);
    struct sim_net *n = net_of(h);
    if (!to) {
        *why = "no such host";
        return OE_NOTFOUND;
    }
    int in_use;
    if (sim_descriptors(&in_use) <= in_use) {
        *why = oerr_text(OE_DESCRIPTORS);
        return OE_CLOSED;
    }
    struct conn *c = xcalloc(1, sizeof *c);
    c->next = n->conns;
    if (c->next) c->next->before = c;
    n->conns = c;
    n->conns_n++;
    c->port = port;
    c->client_port = n->next_port++;
    c->window = WINDOW_LEAST + random_below(&h->sim->random, WINDOW_SPREAD);
    for (int i = 0; i < 2; i++) {
        struct end *e = &c->ends[i];
        e->arrival.happen = on_arrival;
        e->conn = c;
        e->host = i ? to : h;
        e->boot = e->host->boot;
        e->out_last = &e->out;
    }
    struct sim_socket *k = new_socket(h, &c->ends[0]);
    send_piece(&c->ends[0], PIECE_SYN, NULL, 0);
    return give_fd(k);
}

int sim_connect_end(int fd, const char **why) {
    const struct end *e = socket_of(fd)->end;
    if (!e->reset && e->connected) return 0;
    *why = "connection refused";
    return OE_CLOSED;
}

int sim_connect_wait(int fd, bool to_write, int timeout_ms) {
    struct sim_socket *k = socket_of(fd);
    uint32_t wanted = (to_write ? EPOLLOUT : EPOLLIN) | EPOLLERR | EPOLLHUP;
    int64_t until = sim_mono_ns() + (int64_t)timeout_ms * 1000000;
    while (!(state_of(k) & wanted))
        if (!sim_wait(&k->waiting, until)) return OE_TIMEOUT;
    return 0;
}

int sim_connect(const char *host, int port, int timeout_ms, const char **why) {
    int fd = sim_connect_begin(host, port, why);
    if (fd < 0) return fd;
    int err = sim_connect_wait(fd, true, timeout_ms);
    if (err) *why = "connection timed out";
    if (!err) err = sim_connect_end(fd, why);
    if (!err) return fd;
    sim_close(fd);
    return err;
}

/* ---- waiting for many ---- */

struct sim_poll *sim_poll_create(void) {
    return xcalloc(1, sizeof(struct sim_poll));
}

void sim_poll_destroy(struct sim_poll *p) {
    while (p->sockets) leave_poll(p->sockets);
    free(p);
}

int sim_poll_control(struct sim_poll *p, int op, int fd, const struct epoll_event *e) {
    struct sim_socket *k = socket_of(fd);
    if (op == EPOLL_CTL_ADD) {
        ASSERT(!k->poll);
        k->poll = p;
        k->poll_next = p->sockets;
        p->sockets = k;
    }
    if (op == EPOLL_CTL_DEL) {
        if (k->poll == p) leave_poll(k);
        return 0;
    }
    ASSERT(k->poll == p);
    k->interest = e->events;
    k->data = e->data.ptr;
    notify_poll(k); /* perhaps the loop of another task polls it */
    return 0;
}

static int gather(struct sim_poll *p, struct epoll_event *events, int most) {
    int n = 0;
    for (struct sim_socket **at = &p->ready, *k; (k = *at) && n < most;) {
        uint32_t now = events_of(k);
        if (now) {
            events[n++] = (struct epoll_event){.events = now, .data.ptr = k->data};
            at = &k->ready_next;
        } else {
            k->ready = false;
            *at = k->ready_next;
        }
    }
    return n;
}

int sim_poll_wait(struct sim_poll *p, struct epoll_event *events, int most, int timeout_ms) {
    int64_t until = timeout_ms < 0 ? INT64_MAX : sim_mono_ns() + (int64_t)timeout_ms * 1000000;
    sim_yield();
    for (bool in_time = true;;) {
        int n = gather(p, events, most);
        if (n || p->woken || !in_time || !timeout_ms) {
            p->woken = false;
            return n;
        }
        in_time = sim_wait(&p->waiting, until);
    }
}

void sim_poll_wake(struct sim_poll *p) {
    p->woken = true;
    sim_wake_all(&p->waiting);
    sim_may_yield();
}

/* ---- torments ---- */

void sim_net_init(struct sim *s) {
    s->net = xcalloc(1, sizeof *s->net);
    s->net->next_port = PORT_FIRST;
    s->net->settings = (struct sim_net_settings){.delay_ns = 1000000};
}

void sim_net_free(struct sim *s) {
    for (struct conn *c = s->net->conns, *next; c; c = next) {
        next = c->next;
        free_conn(c);
    }
    vec_free(&s->net->sockets);
    free(s->net);
}

void sim_net_set(struct sim *s, const struct sim_net_settings *settings) { s->net->settings = *settings; }

void sim_net_block(struct sim_host *from, struct sim_host *to, bool blocked) {
    ASSERT(from->id < HOSTS_MAX && to->id < HOSTS_MAX);
    sim_note(from->sim, 5 + (uint64_t)blocked);
    net_of(from)->blocked[from->id][to->id] = blocked;
}

void sim_net_hold(struct sim *s, bool (*picks)(const uint8_t *bytes, size_t n)) { s->net->picks = picks; }

void sim_net_heal(struct sim *s) { memset(s->net->blocked, 0, sizeof s->net->blocked); }

bool sim_net_reset_one(struct sim *s) {
    struct sim_net *n = s->net;
    if (!n->conns_n) return false;
    struct conn *c = n->conns;
    for (uint64_t at = random_below(&s->random, (uint64_t)n->conns_n); at; at--) c = c->next;
    sim_note(s, 7);
    be_reset(&c->ends[0]);
    be_reset(&c->ends[1]);
    free_if_over(c);
    return true;
}
