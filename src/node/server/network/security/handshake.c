/* States: watched by the loop → with a worker → watched again, or over. If the connection closes while a
 * worker has its socket, the socket and the handshake are freed when the worker's mail comes back.
 *
 * The first message of a client on this machine waits for LOCAL_PAUSE_MS. Otherwise the answer can arrive
 * before the client has returned from the call that sent it, and librdkafka then reports a certificate that
 * it does not trust as a broken connection (its own test 0097). Clients have not said their names yet, so
 * this is not in quirks.c. */
#include "node/server/network/security/handshake.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/net/connect.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/security/subject.h"
#include "node/cluster/image/image.h"
#include "node/server/network/accept/acceptor.h"
#include "node/server/network/connection.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/security/principal.h"
#include "node/server/network/security/tls_listener.h"
#include "node/server/node.h"
#include "node/server/observe/clients/complaints.h"

enum { NAME_MAX_BYTES = 32 << 10, LOCAL_PAUSE_MS = 4 };

struct handshake {
    struct loop_fd io;
    struct job job;
    struct timer pause;
    struct connection *connection; /* NULL: it has closed */
    struct tls_listener *listener;
    struct tls *tls; /* NULL until the first byte arrives */
    int err;
    bool computes; /* a worker has the socket, and the loop does not watch it */
};

static void compute(struct job *j) { /* worker */
    struct handshake *h = container_of(j, struct handshake, job);
    h->err = tls_handshake(h->tls);
}

/* Returns false unless the client has rejected this broker's certificate, and the broker can see a reason. A
 * wrong name alone is no symptom, because many clients do not check names. */
static bool complain_of_own_certificate(const struct handshake *h) {
    const char *why = tls_why(h->tls), *name = h->listener->name;
    if (tls_rejection(h->tls) != TLS_OWN_INVALID) return false;

    struct node *node = h->connection->net->node;
    struct image *image = node_image(node);
    const struct broker *self = image ? image_broker(image, node->id) : NULL;
    const struct endpoint *advertised = self ? broker_endpoint(self, name) : NULL;
    bool lacks_name = advertised && !tls_is_valid_for(h->tls, advertised->host);
    bool is_bad = lacks_name || tls_has_expired(h->tls);

    if (is_bad)
        complain_of_peer(node, &h->connection->peer, "bad-certificate",
                         "failed the TLS handshake on listener %s: %s; the broker's certificate %s%s", name,
                         why, lacks_name ? "is not valid for its advertised host name " : "has expired",
                         lacks_name ? advertised->host : "");
    image_unref(image);
    return is_bad;
}

static void say_failed(const struct handshake *h) {
    const struct socket_peer *peer = &h->connection->peer;
    const char *name = h->listener->name;
    struct measures *m = h->connection->net->measures;
    struct node *n = h->connection->net->node;
    const char *protocol = h->listener->sasl ? "SASL_SSL" : "SSL";
    if (h->err != OE_INVALID) return;
    if (m) counter_add(&m->refused[0], 1);
    acceptor_count_login(h->connection->acceptor, LOGIN_REFUSED);
    if (tls_peer_sent_text(h->tls)) {
        LOG_LIMITED(LOG_INFO, "server",
                    "%s:%d sent text, such as HTTP, to listener %s, which speaks TLS; closed", peer->host,
                    peer->port, name);
        complain_of_peer(n, peer, "not-kafka", "sent text, such as HTTP, to listener %s, which speaks TLS",
                         name);
    } else if (tls_peer_is_plain(h->tls)) {
        LOG_LIMITED(
            LOG_WARN, "server",
            "%s:%d does not speak TLS, and listener %s does: its client needs security.protocol=%s; closed",
            peer->host, peer->port, name, protocol);
        complain_of_peer(n, peer, "wrong-protocol",
                         "does not speak TLS, and listener %s does: it needs security.protocol=%s", name,
                         protocol);
    } else {
        LOG_LIMITED(LOG_INFO, "server",
                    "Failed authentication with %s:%d on listener %s (SSL handshake failed: %s)", peer->host,
                    peer->port, name, tls_why(h->tls));
        if (complain_of_own_certificate(h)) return;
        complain_of_handshake(n, peer, name, h->tls);
    }
}

/* Derives the client's principal from its certificate. Returns false if no mapping rule matches. */
static bool name_client(struct connection *c, const struct tls_listener *l) {
    struct x509_st *shown = l->sasl ? NULL : tls_peer(c->stream.tls);
    struct strbuf subject, user;
    if (!shown) return true;
    strbuf_init(&subject, NAME_MAX_BYTES);
    strbuf_init(&user, NAME_MAX_BYTES);
    subject_text(shown, &subject);
    bool found =
        strbuf_ok(&subject) && subject_user(l->rules, strbuf_str(&subject), &user) && strbuf_ok(&user);
    if (found)
        c->who = identity_new(strbuf_str(&user), user.len, false);
    else
        LOG_LIMITED(LOG_INFO, "server",
                    "Failed authentication with %s:%d on listener %s (ssl.principal.mapping.rules has no "
                    "rule for %s)",
                    c->peer.host, c->peer.port, l->name, strbuf_str(&subject));
    if (!found)
        complain_of_peer(
            c->net->node, &c->peer, "login-failed",
            "has a certificate for %s, which no ssl.principal.mapping.rules of listener %s match",
            strbuf_str(&subject), l->name);
    strbuf_free(&subject);
    strbuf_free(&user);
    return found;
}

static void watch(struct handshake *h, uint32_t events) {
    if (loop_add(h->connection->net->loop, &h->io, events)) connection_close(h->connection, "epoll failed");
}

static void finish(struct handshake *h) {
    struct connection *c = h->connection;
    tls_allow_yielding(h->tls);
    c->stream.tls = h->tls;
    c->handshake = NULL;
    bool known = name_client(c, h->listener);
    net_count_handshake(c->net);
    free(h);
    if (known)
        connection_ready(c);
    else
        connection_close(c, NULL);
}

static void computed(struct mail *m) {
    struct handshake *h = container_of(m, struct handshake, job.mail);
    h->computes = false;
    if (!h->connection) {
        tls_end(h->tls);
        socket_close(h->io.fd);
        free(h);
    } else if (h->err == OE_AGAIN) {
        watch(h, tls_waits_to_write(h->tls) ? LOOP_WRITE : LOOP_READ);
    } else if (h->err) {
        say_failed(h);
        connection_close(h->connection, NULL);
    } else {
        finish(h);
    }
}

static void on_pause_over(struct timer *t) { watch(container_of(t, struct handshake, pause), LOOP_READ); }

static void on_events(struct loop_fd *f, uint32_t events) {
    struct handshake *h = container_of(f, struct handshake, io);
    struct net *n = h->connection->net;
    bool first = !h->tls;
    if (first) h->tls = tls_cell_accept(&h->listener->cell, f->fd);
    if (!h->tls) {
        connection_close(h->connection, "no memory for TLS");
        return;
    }
    loop_remove(n->loop, f);
    if (first && connect_is_loopback(h->connection->peer.host)) {
        h->pause.on_due = on_pause_over;
        loop_timer_set(n->loop, &h->pause, loop_now(n->loop) + LOCAL_PAUSE_MS);
        return;
    }
    h->computes = true;
    /* A lane of its own, because it may wait for a revocation list. */
    h->job =
        (struct job){.work = compute, .reply_to = n->loop, .mail.deliver = computed, .lane = h->listener};
    workers_submit(n->node->network->handshake_workers, &h->job);
}

void handshake_begin(struct connection *c, struct tls_listener *l) {
    struct handshake *h = c->handshake = xcalloc(1, sizeof *h);
    *h = (struct handshake){
        .io = {.on_events = on_events, .fd = c->stream.fd, .yields = true}, .connection = c, .listener = l};
    watch(h, LOOP_READ);
}

bool handshake_abandon(struct connection *c) {
    struct handshake *h = c->handshake;
    c->handshake = NULL;
    if (h->computes) {
        h->connection = NULL;
        return true;
    }
    loop_timer_cancel(c->net->loop, &h->pause);
    loop_remove(c->net->loop, &h->io);
    if (h->tls) tls_end(h->tls);
    free(h);
    return false;
}
