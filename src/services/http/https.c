/* One thread with a loop. A tunnel has two sockets, and a buffer for each direction: a side is read again
 * only after the other side has taken the previous bytes, so a slow reader slows down its writer. */
#include "services/http/https.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/http/listeners.h"
#include "base/io/loop.h"
#include "base/io/net/stream.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/host/certificate.h"

enum {
    PIECE = 16 << 10,
    HANDSHAKE_MS = 10000,
    REST_MS = 60000,
    RETRY_MS = 100,        /* after running out of descriptors */
    ACCEPTED_AT_ONCE = 64, /* then the other connections have their turn */
};

struct pipe {
    size_t at, n; /* bytes[at, at + n) are still to be sent */
    bool ended;   /* its source has nothing more */
    uint8_t bytes[PIECE];
};

struct tunnel {
    struct https *https;
    struct tunnel *next, *before;
    struct loop_fd outer, inner; /* inner.fd -1: the handshake is in progress */
    struct stream stream;        /* the stream on the outer side */
    struct timer timeout;
    struct socket_peer peer;
    int listener;
    struct pipe in, out;
    bool listens; /* the loop watches `inner` */
    bool is_evicted;
    bool is_end_reported; /* the HTTP server knows that the client has closed its side */
};

struct listening {
    struct loop_fd event;
    struct timer retry;
    bool is_paused; /* until `retry`; the loop does not watch it */
    struct https *https;
    int listener;
};

struct https {
    struct https_options options;
    struct loop *loop;
    struct thread thread;
    bool runs;
    struct listening listeners[HTTP_LISTENERS];
    int n;
    struct tunnel *tunnels; /* the newest first */
    int tunnels_n;          /* without those that are evicted */
};

/* ---- a connection ---- */

static void end_tunnel(struct tunnel *t) {
    struct https *h = t->https;
    h->tunnels_n -= !t->is_evicted;
    loop_timer_cancel(h->loop, &t->timeout);
    loop_remove(h->loop, &t->outer);
    stream_end(&t->stream);
    socket_close(t->outer.fd);
    if (t->listens) loop_remove(h->loop, &t->inner);
    if (t->inner.fd >= 0) socket_close(t->inner.fd);
    if (t->before)
        t->before->next = t->next;
    else
        h->tunnels = t->next;
    if (t->next) t->next->before = t->before;
    free(t);
}

/* Sends what the pipe has, then reads more, until one side has to be waited for. false: the connection is
 * broken. */
static bool move(struct tunnel *t, struct pipe *p, bool inwards) {
    for (;;) {
        if (p->n) {
            ssize_t n = inwards ? socket_send(t->inner.fd, p->bytes + p->at, p->n, false)
                                : stream_send(&t->stream, p->bytes + p->at, p->n, false);
            if (n == OE_AGAIN) return true;
            if (n <= 0) return false;
            p->at += (size_t)n;
            p->n -= (size_t)n;
            continue;
        }
        if (p->ended) return true;
        ssize_t n =
            inwards ? stream_recv(&t->stream, p->bytes, PIECE) : socket_recv(t->inner.fd, p->bytes, PIECE);
        if (n == OE_AGAIN) return true;
        if (n < 0) return false;
        p->ended = n == 0;
        p->at = 0;
        p->n = (size_t)n;
    }
}

/* The client may close its side and still wait for the answer; the HTTP server is notified. When that has
 * ended, and what it said has left, the connection is over. */
static void run_tunnel(struct tunnel *t) {
    struct loop *l = t->https->loop;
    bool is_well = move(t, &t->in, true) && move(t, &t->out, false);
    if (!is_well || (t->out.ended && !t->out.n)) {
        end_tunnel(t);
        return;
    }
    if (t->in.ended && !t->in.n && !t->is_end_reported) {
        t->is_end_reported = true;
        socket_end_sending(t->inner.fd);
    }
    if (t->out.ended && t->listens) { /* the loop would tell of its end again and again */
        t->listens = false;
        loop_remove(l, &t->inner);
    }
    loop_change(l, &t->outer, (t->in.n || t->in.ended ? 0 : LOOP_READ) | (t->out.n ? LOOP_WRITE : 0));
    if (t->listens) loop_change(l, &t->inner, (t->out.n ? 0 : LOOP_READ) | (t->in.n ? LOOP_WRITE : 0));
}

/* When the HTTP server has closed its end, the client has a while to take the rest. */
static void on_inner(struct loop_fd *f, uint32_t events) {
    struct tunnel *t = container_of(f, struct tunnel, inner);
    struct loop *l = t->https->loop;
    if (events & LOOP_HANGUP) {
        t->listens = false; /* the loop would tell of it again and again */
        loop_remove(l, &t->inner);
        loop_timer_set(l, &t->timeout, loop_now(l) + REST_MS);
    }
    run_tunnel(t);
}

/* The handshake is over: the HTTP server gets the other end of a pair. */
static bool open_inner(struct tunnel *t) {
    struct https *h = t->https;
    int ends[2];
    if (socket_pair(ends)) return false;
    t->inner = (struct loop_fd){on_inner, ends[0]};
    if (loop_add(h->loop, &t->inner, LOOP_READ)) {
        socket_close(ends[0]);
        socket_close(ends[1]);
        t->inner.fd = -1;
        return false;
    }
    t->listens = true;
    return h->options.take(h->options.ctx, t->listener, ends[1], &t->peer);
}

static void shake(struct tunnel *t) {
    int err = tls_handshake(t->stream.tls);
    if (err == OE_AGAIN) {
        loop_change(t->https->loop, &t->outer, tls_waits_to_write(t->stream.tls) ? LOOP_WRITE : LOOP_READ);
        return;
    }
    loop_timer_cancel(t->https->loop, &t->timeout);
    if (err == OE_INVALID)
        LOG_LIMITED(LOG_INFO, "web", "%s: %s", t->peer.host,
                    tls_peer_is_plain(t->stream.tls) ? "speaks HTTP to an HTTPS address"
                                                     : tls_why(t->stream.tls));
    if (err || !open_inner(t))
        end_tunnel(t);
    else
        run_tunnel(t);
}

static void on_outer(struct loop_fd *f, uint32_t events) {
    struct tunnel *t = container_of(f, struct tunnel, outer);
    if (events & LOOP_HANGUP)
        end_tunnel(t);
    else if (t->inner.fd < 0)
        shake(t);
    else
        run_tunnel(t);
}

static void on_timeout(struct timer *timer) { end_tunnel(container_of(timer, struct tunnel, timeout)); }

/* ---- new connections ---- */

/* The HTTP server limits the connections that it has. Beyond them there is room for a quarter as many that
 * are in their handshake, or take the rest of an answer; then the oldest of those gives way. */
static bool make_room(struct https *h) {
    if (h->tunnels_n < h->n * (h->options.places + h->options.places / 4)) return true;

    struct tunnel *oldest = NULL;
    for (struct tunnel *t = h->tunnels; t; t = t->next)
        if (!t->listens && !t->is_evicted) oldest = t;
    if (!oldest) return false;

    /* It ends at its next event, since the loop may have one for it already. */
    oldest->is_evicted = true;
    h->tunnels_n--;
    socket_break(oldest->outer.fd);
    return true;
}

static void begin_tunnel(struct listening *l, int fd, const struct socket_peer *peer) {
    struct https *h = l->https;
    struct tunnel *t = xcalloc(1, sizeof *t);
    struct tls *tls = make_room(h) ? tls_cell_accept(web_certificate_tls(h->options.certificate), fd) : NULL;
    *t = (struct tunnel){.https = h,
                         .outer = {on_outer, fd},
                         .inner = {.fd = -1},
                         .stream = {fd, tls},
                         .timeout.on_due = on_timeout,
                         .peer = *peer,
                         .listener = l->listener};
    if (!tls || loop_add(h->loop, &t->outer, LOOP_READ)) {
        stream_end(&t->stream);
        socket_close(fd);
        free(t);
        return;
    }

    t->next = h->tunnels;
    if (t->next) t->next->before = t;
    h->tunnels = t;
    h->tunnels_n++;
    loop_timer_set(h->loop, &t->timeout, loop_now(h->loop) + HANDSHAKE_MS);
}

static void on_retry(struct timer *timer) {
    struct listening *l = container_of(timer, struct listening, retry);
    struct loop *loop = l->https->loop;
    l->is_paused = loop_add(loop, &l->event, LOOP_READ) != 0;
    if (l->is_paused) loop_timer_set(loop, timer, loop_now(loop) + RETRY_MS);
}

static void on_accept(struct loop_fd *f, uint32_t events) {
    struct listening *l = container_of(f, struct listening, event);
    struct loop *loop = l->https->loop;

    for (int i = 0; i < ACCEPTED_AT_ONCE; i++) {
        struct socket_peer peer;
        int fd = socket_accept(f->fd, &peer);
        if (fd == OE_AGAIN) return;
        if (fd >= 0) begin_tunnel(l, fd, &peer);
        if (fd >= 0 || fd == OE_CLOSED) continue;

        /* The connection stays in the backlog, so the loop would tell of it again and again. */
        LOG_LIMITED(LOG_WARN, "web", "HTTPS connections have to wait: %s", oerr_text(fd));
        l->is_paused = true;
        loop_remove(loop, f);
        loop_timer_set(loop, &l->retry, loop_now(loop) + RETRY_MS);
        return;
    }
}

/* ---- all ---- */

struct https *https_create(const struct https_options *o) {
    struct https *h = xcalloc(1, sizeof *h);
    h->options = *o;
    h->loop = loop_create();
    return h;
}

void https_add(struct https *h, int listener, int fd) {
    struct listening *l = &h->listeners[h->n++];
    *l = (struct listening){{on_accept, fd}, {.on_due = on_retry}, .https = h, .listener = listener};
}

static void *run(void *arg) {
    struct https *h = arg;
    for (int i = 0; i < h->n; i++) loop_add(h->loop, &h->listeners[i].event, LOOP_READ);
    web_certificate_follow(h->options.certificate, h->loop);
    loop_run(h->loop);
    for (struct tunnel *t = h->tunnels, *next; t; t = next) {
        next = t->next;
        end_tunnel(t);
    }
    for (struct listening *l = h->listeners; l < h->listeners + h->n; l++) {
        loop_timer_cancel(h->loop, &l->retry);
        if (!l->is_paused) loop_remove(h->loop, &l->event);
    }
    return NULL;
}

int https_start(struct https *h) {
    int err = thread_start(&h->thread, "https", 0, run, h);
    h->runs = !err;
    return err;
}

void https_free(struct https *h) {
    if (!h) return;
    if (h->runs) {
        loop_stop(h->loop);
        thread_join(&h->thread);
    }
    for (int i = 0; i < h->n; i++) socket_close(h->listeners[i].event.fd);
    loop_destroy(h->loop);
    free(h);
}
