/* Accepts connections and hands them to the network loops. Counts are in connection_limits.c, rates in
 * connection_rates.c.
 *
 * A connection that is accepted travels to its loop as a letter, and is counted until acceptor_closed is
 * called for it. */
#include "node/server/network/accept/acceptor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/process/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/listeners.h"
#include "node/server/network/accept/acceptors_internal.h"
#include "node/server/network/accept/connection_rates.h"
#include "node/server/network/accept/evict.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/observe/clients/complaints.h"
#include "node/server/observe/clients/experience.h"

enum {
    ACCEPTED_AT_ONCE = 64, /* then the loop's other connections have their turn */
    RETRY_MS = 100,        /* after running out of descriptors */
    REFUSED_MAX = 1024,
};

/* A connection of an address that comes too fast is kept for the time that its client should wait, then
 * closed. If it were closed at once, the client would reconnect at once. */
struct refused {
    struct timer timer;
    struct acceptors *all;
    struct refused *next;
    int fd;
};

/* What travels to the loop that gets the connection. */
struct handover {
    struct mail mail;
    struct net *net;
    struct acceptor *from;
    struct socket_peer peer;
    int fd;
};

const char *acceptor_name(const struct acceptor *a) { return a->name; }
enum api_listener acceptor_kind(const struct acceptor *a) { return a->kind; }
struct tls_listener *acceptor_tls(const struct acceptor *a) {
    return a->tls;
}
const struct sasl_listener *acceptor_sasl(const struct acceptor *a) { return a->sasl; }
bool acceptor_has_ended(const struct acceptor *a) { return atomic_load(&a->ended); }

static struct loop *home(const struct acceptors *a) { return a->node->network->accept_net->loop; }
static int64_t now_of(const struct acceptors *a) { return loop_now(home(a)); }

static bool is_protected(const struct acceptor *l) {
    return connection_limits_protected(l->limits, &l->limit);
}

bool acceptor_yields(const struct acceptor *a, struct connection_limits *limits) {
    return a->limits == limits && !is_protected(a);
}

/* ---- looking at the sockets, and away ---- */

static void watch_sockets_later(struct acceptor *l) {
    loop_timer_set(home(l->all), &l->retry, now_of(l->all) + RETRY_MS);
}

/* Watches all of them, or none. */
static void watch_sockets(struct acceptor *l) {
    int watched = 0;
    while (watched < l->sockets_n && !loop_add(home(l->all), &l->sockets[watched].io, LOOP_READ)) watched++;
    if (watched == l->sockets_n) return;

    while (watched) loop_remove(home(l->all), &l->sockets[--watched].io);
    watch_sockets_later(l);
}

static void look_away(struct acceptor *l) {
    for (int i = 0; i < l->sockets_n; i++) loop_remove(home(l->all), &l->sockets[i].io);
}

static void on_retry(struct timer *t) { watch_sockets(container_of(t, struct acceptor, retry)); }

/* ---- room ---- */

static void on_still_full(struct timer *t) {
    struct acceptor *l = container_of(t, struct acceptor, full);
    experience_note_listener(l->all->node, l->name, "max.connections is reached");
    loop_timer_set(home(l->all), t, now_of(l->all) + SYMPTOM_SLOW_MS);
}

static void wait_for_room(struct acceptor *l) {
    loop_timer_set(home(l->all), &l->full, now_of(l->all) + SYMPTOM_SLOW_MS);
    l->waiting = true;
    l->next_waiting = l->all->waiting;
    l->all->waiting = l;
    atomic_fetch_add(&l->all->waiting_n, 1);
    look_away(l);
}

/* Takes it out of the list at *at. */
static void end_waiting(struct acceptor **at) {
    struct acceptor *l = *at;
    *at = l->next_waiting;
    l->waiting = false;
    loop_timer_cancel(home(l->all), &l->full);
    atomic_fetch_sub(&l->all->waiting_n, 1);
}

/* A connection has closed, or limits have changed: waiting acceptors look again. */
static void on_wake(struct mail *m) {
    struct acceptors *a = container_of(m, struct acceptors, wake);
    atomic_store(&a->wake_posted, false);
    for (struct acceptor **p = &a->waiting, *l; (l = *p);) {
        if (!connection_limits_room(l->limits, &l->limit)) {
            p = &l->next_waiting;
            continue;
        }
        end_waiting(p);
        watch_sockets(l);
    }
}

void acceptors_look_for_room(struct acceptors *a) {
    if (!atomic_load(&a->waiting_n) || atomic_exchange(&a->wake_posted, true)) return;
    a->wake.deliver = on_wake;
    loop_post(home(a), &a->wake);
}

/* Is there room? If not, the acceptor waits. It counts as waiting before it looks a last time, so a
 * connection that closes in between wakes it. */
static bool room(struct acceptor *l) {
    if (connection_limits_room(l->limits, &l->limit)) return true;
    wait_for_room(l);
    LOG_LIMITED(LOG_WARN, "server", "listener %s: max.connections is reached; new connections wait", l->name);
    if (connection_limits_room(l->limits, &l->limit)) acceptors_look_for_room(l->all);
    return false;
}

/* Counts a connection in; false: it is refused. */
static bool enter(struct acceptor *l, const struct socket_peer *peer) {
    int most;
    if (!connection_limits_enter(l->limits, &l->limit, peer->host, &most)) {
        LOG_LIMITED(LOG_INFO, "server",
                    "refused %s:%d: its address has max.connections.per.ip=%d connections", peer->host,
                    peer->port, most);
        complain_of_peer(l->all->node, peer, "too-many-connections",
                         "already has max.connections.per.ip=%d connections", most);
        return false;
    }
    atomic_fetch_add(&l->refs, 1);
    if (l->limit.inter_broker) evict_quiet(l->all->evictor);
    return true;
}

void acceptor_count_login(struct acceptor *a, enum login_outcome o) {
    atomic_fetch_add_explicit(&a->logins[o], 1, memory_order_relaxed);
}

int64_t acceptor_logins(const struct acceptor *a, enum login_outcome o) {
    return atomic_load_explicit(&a->logins[o], memory_order_relaxed);
}

struct listener_traffic *acceptor_traffic(const struct acceptor *a, int loop) {
    return &a->traffic[loop];
}

struct acceptor *acceptor_ref(struct acceptor *l) {
    atomic_fetch_add(&l->refs, 1);
    return l;
}

void acceptor_unref(struct acceptor *l) {
    if (atomic_fetch_sub(&l->refs, 1) != 1) return;
    tls_listener_free(l->tls);
    sasl_listener_free(l->sasl);
    free(l->name);
    free(l->traffic);
    free(l);
}

void acceptor_closed(struct acceptor *from, const struct socket_peer *peer, bool was_evicted) {
    connection_limits_leave(from->limits, &from->limit, peer->host, was_evicted);
    acceptors_look_for_room(from->all);
    acceptor_unref(from);
}

/* ---- handing over ---- */

static void on_handover(struct mail *m) {
    struct handover *h = (struct handover *)m;
    connection_open(h->net, h->from, h->fd, &h->peer);
    free(h);
}

static void hand_over(struct acceptor *from, int fd, const struct socket_peer *peer) {
    struct network *all = from->all->node->network;
    struct net *to =
        from->kind == API_CONTROLLER ? all->accept_net : balance_choose(all, from->all->next_net++);
    socket_buffers(fd, from->all->send_bytes, from->all->receive_bytes);
    if (to == all->accept_net) { /* this loop */
        connection_open(to, from, fd, peer);
        return;
    }
    struct handover *h = xmalloc(sizeof *h);
    *h = (struct handover){.mail.deliver = on_handover, .net = to, .from = from, .peer = *peer, .fd = fd};
    loop_post(h->net->loop, &h->mail);
}

/* ---- how fast ---- */

/* It is out of the list. */
static void end_refused(struct acceptors *a, struct refused *r) {
    a->refused_n--;
    socket_close(r->fd);
    free(r);
}

static void close_refused(struct timer *t) {
    struct refused *r = container_of(t, struct refused, timer);
    struct refused **p = &r->all->refused;
    while (*p != r) p = &(*p)->next;
    *p = r->next;
    end_refused(r->all, r);
}

static void reject_socket(struct acceptors *a, int fd, int32_t ms) {
    if (a->refused_n == REFUSED_MAX) {
        socket_close(fd);
        return;
    }
    struct refused *r = xcalloc(1, sizeof *r);
    *r = (struct refused){.timer.on_due = close_refused, .all = a, .next = a->refused, .fd = fd};
    a->refused = r;
    a->refused_n++;
    loop_timer_set(home(a), &r->timer, now_of(a) + ms);
}

void acceptors_drop_refused(struct acceptors *a) {
    for (struct refused *r = a->refused, *next; r; r = next) {
        next = r->next;
        loop_timer_cancel(home(a), &r->timer);
        end_refused(a, r);
    }
    a->refused = NULL;
}

/* The connection is counted and gets its loop, or is refused. */
static void admit(struct acceptor *l, int fd, const struct socket_peer *peer) {
    int32_t ms = connection_rates_refuse(l->all->rates, l->rate, is_protected(l), peer->host);
    if (ms) {
        LOG_LIMITED(LOG_INFO, "server", "refused %s:%d: its address exceeds its connection_creation_rate",
                    peer->host, peer->port);
        complain_of_peer(l->all->node, peer, "connection_creation_rate",
                         "opens connections faster than its quota allows");
        reject_socket(l->all, fd, ms);
    } else if (enter(l, peer))
        hand_over(l, fd, peer);
    else
        socket_close(fd);
}

/* ---- descriptors ---- */

/* The last descriptors are not for connections. Files of segments are closed first: they can be reopened.
 * False: *fd is still one of the last. */
static bool move_below_reserve(int *fd) {
    while (descriptor_is_reserved(*fd, FOR_CONNECTION)) {
        int lower = descriptor_lower(*fd);
        if (lower == *fd && !fs_close_some(fs_real())) return false;
        *fd = lower;
    }
    return true;
}

/* Without the eviction, one client that leaks connections would lock all others out, and the operator too. */
static void handle_shortage(struct acceptor *l, int err) {
    LOG_LIMITED(LOG_ERROR, "server", "%s: new connections wait, and idle ones are closed", oerr_text(err));
    experience_note_listener(l->all->node, l->name, oerr_text(err));
    evict_for_descriptors(l->all->evictor);
}

/* ---- a connection that must wait ---- */

static void on_slow(struct timer *t) {
    struct acceptor *l = container_of(t, struct acceptor, slow);
    if (!move_below_reserve(&l->slow_fd)) {
        handle_shortage(l, OE_DESCRIPTORS);
        loop_timer_set(home(l->all), t, now_of(l->all) + RETRY_MS);
        return;
    }

    int fd = l->slow_fd;
    l->slow_fd = -1;
    watch_sockets(l);
    admit(l, fd, &l->slow_peer);
}

static void admit_later(struct acceptor *l, int fd, const struct socket_peer *peer, int32_t ms) {
    ASSERT(l->slow_fd < 0);
    l->slow_fd = fd;
    l->slow_peer = *peer;
    look_away(l);
    loop_timer_set(home(l->all), &l->slow, now_of(l->all) + ms);
}

static void report_rate(struct acceptor *l) {
    LOG_LIMITED(LOG_INFO, "server",
                "listener %s: max.connection.creation.rate is reached; new connections wait", l->name);
    experience_note_listener(l->all->node, l->name, "max.connection.creation.rate is reached");
}

/* ---- accepting ---- */

static int accept_next(int listener, struct socket_peer *peer) {
    int fd = socket_accept(listener, peer);
    if (fd == OE_DESCRIPTORS && fs_close_some(fs_real())) fd = socket_accept(listener, peer);
    return fd;
}

/* A client of `localhost` comes from either loopback address by chance. ACLs, quotas and limits that name
 * 127.0.0.1 must hold for it each time, as in Apache Kafka, which listens only there. */
static void unify_loopbacks(const struct acceptor *l, struct socket_peer *peer) {
    bool is_localhost = l->sockets_n > 1;
    if (is_localhost && !strcmp(peer->host, "::1")) snprintf(peer->host, sizeof peer->host, "127.0.0.1");
}

static void on_accept(struct loop_fd *f, uint32_t events) {
    struct acceptor *l = container_of(f, struct acceptor_socket, io)->acceptor;
    for (int i = 0; i < ACCEPTED_AT_ONCE && room(l); i++) {
        struct socket_peer peer;
        int fd = accept_next(f->fd, &peer);
        if (fd == OE_AGAIN) return;
        if (fd == OE_LIMIT ||
            fd == OE_DESCRIPTORS) { /* stays ready until something closes: ignore it for a moment */
            handle_shortage(l, fd);
            look_away(l);
            watch_sockets_later(l);
            return;
        }
        if (fd < 0) continue;

        unify_loopbacks(l, &peer);
        int32_t ms = connection_rates_wait(l->all->rates, l->rate, is_protected(l));
        if (ms) report_rate(l);
        if (ms || !move_below_reserve(&fd)) {
            admit_later(l, fd, &peer, ms);
            return;
        }
        admit(l, fd, &peer);
    }
}

/* ---- life ---- */

static void on_begin(struct mail *m) {
    struct acceptor *l = container_of(m, struct acceptor, begin);
    if (!l->sockets_n || l->accepting) return;
    l->accepting = true;
    watch_sockets(l);
}

void acceptor_begin(struct acceptor *l) { loop_post(home(l->all), &l->begin); }

void acceptor_close(struct acceptor *l) {
    struct acceptors *a = l->all;
    if (!l->sockets_n) return;
    bool looks = l->accepting && !l->waiting && !heap_has(&l->retry.node) && l->slow_fd < 0;
    loop_timer_cancel(home(a), &l->retry);
    loop_timer_cancel(home(a), &l->slow);
    if (l->slow_fd >= 0) socket_close(l->slow_fd);
    l->slow_fd = -1;
    if (looks) look_away(l);
    if (l->waiting) {
        struct acceptor **p = &a->waiting;
        while (*p != l) p = &(*p)->next_waiting;
        end_waiting(p);
    }
    while (l->sockets_n) socket_close(l->sockets[--l->sockets_n].io.fd);
}

struct farewell {
    struct mail mail;
    struct acceptor *from;
    struct net *net;
};

static void on_farewell(struct mail *m) {
    struct farewell *f = (struct farewell *)m;
    net_close_from(f->net, f->from);
    acceptor_unref(f->from);
    free(f);
}

/* Posted after the connections that were already handed over, so that all of them end with the listener. */
static void on_end(struct mail *m) {
    struct acceptor *l = container_of(m, struct acceptor, end);
    struct network *all = l->all->node->network;
    acceptor_close(l);
    atomic_store(&l->ended, true);
    for (int i = 0; i < all->nets_n; i++) {
        struct farewell *f = xmalloc(sizeof *f);
        *f = (struct farewell){.mail.deliver = on_farewell, .from = l, .net = all->nets[i]};
        atomic_fetch_add(&l->refs, 1);
        loop_post(all->nets[i]->loop, &f->mail);
    }
    connection_limits_remove_listener(l->limits);
    acceptor_unref(l);
}

void acceptor_end(struct acceptor *l) { loop_post(home(l->all), &l->end); }

struct acceptor *acceptor_open(struct acceptors *a, const struct listener *l, const struct config *config,
                               int *port, struct strbuf *error) {
    struct tls_listener *tls = NULL;
    struct sasl_listener *sasl = NULL;
    const char *why;
    struct listen_sockets sockets = {0};
    if (!tls_listener_open(config, l, &tls, error) && !sasl_listener_open(config, l, &sasl, error)) {
        if (listen_open(socket_listen, l->host, port, a->backlog, &sockets, &why))
            strbuf_addf(error, "cannot listen on %s:%d: %s. To use another address or port, set `listeners`",
                        l->host, l->port, why);
    }
    if (!sockets.n) {
        tls_listener_free(tls);
        sasl_listener_free(sasl);
        return NULL;
    }
    struct acceptor *n = xcalloc(1, sizeof *n);
    n->sockets_n = sockets.n;
    for (int i = 0; i < sockets.n; i++)
        n->sockets[i] = (struct acceptor_socket){{on_accept, sockets.fd[i]}, n};
    n->begin.deliver = on_begin;
    n->end.deliver = on_end;
    n->retry.on_due = on_retry;
    n->full.on_due = on_still_full;
    n->slow.on_due = on_slow;
    n->slow_fd = -1;
    n->rate = connection_rates_listener(a->rates);
    n->all = a;
    n->tls = tls;
    n->sasl = sasl;
    n->name = xstrdup(l->name);
    n->traffic = xcalloc_lines((size_t)a->node->network->nets_n * sizeof *n->traffic);
    n->kind = l->controller ? API_CONTROLLER : API_BROKER;
    n->early = l->early;
    atomic_init(&n->refs, 1);
    n->limit = (struct listener_limit){.name = n->name, .max = INT32_MAX, .inter_broker = l->inter_broker};
    n->limits = &a->limits[n->kind == API_CONTROLLER];
    connection_limits_add_listener(n->limits);
    connection_limits_set_listener(n->limits, &n->limit, config);
    return n;
}
