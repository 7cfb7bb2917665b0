/* One thread with a loop. A tunnel has two sockets, and a buffer for each direction: a side is read again
 * only after the other side has taken the previous bytes, so a slow reader slows down its writer. */
#include "web/https.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/loop.h"
#include "io/stream.h"
#include "io/thread.h"
#include "security/tls_context.h"

enum {
    LISTENERS = 8,
    PIECE = 16 << 10,
    FOLLOW_MS = 5000,
    HANDSHAKE_MS = 10000,
    REST_MS = 60000,
    SENTENCE = 8 << 10
};

struct pipe {
    size_t at, n; /* bytes[at, at + n) are still to be sent */
    bool ended;   /* its source has nothing more */
    uint8_t bytes[PIECE];
};

struct tunnel {
    struct https *https;
    struct tunnel *next, *before;
    struct loop_fd outer, inner; /* inner.fd -1: the handshake goes on */
    struct stream stream;        /* of the outer side */
    struct timer patience;
    struct socket_peer peer;
    int listener;
    struct pipe in, out;
    bool listens; /* the loop watches `inner` */
    bool told;    /* the HTTP server knows that the client has closed its side */
};

struct listening {
    struct loop_fd event;
    struct https *https;
    int listener;
};

struct https {
    struct https_options options;
    struct tls_cell tls;
    struct loop *loop;
    struct thread thread;
    bool runs;
    struct listening listeners[LISTENERS];
    int n;
    struct tunnel *tunnels;
    struct timer follow;
};

/* ---- a connection ---- */

static void end_tunnel(struct tunnel *t) {
    struct https *h = t->https;
    loop_timer_cancel(h->loop, &t->patience);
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

/* The client may close its side and still wait for the answer; the HTTP server is told. When that has ended,
 * and what it said has left, the connection is over. */
static void run_tunnel(struct tunnel *t) {
    struct loop *l = t->https->loop;
    bool is_well = move(t, &t->in, true) && move(t, &t->out, false);
    if (!is_well || (t->out.ended && !t->out.n)) {
        end_tunnel(t);
        return;
    }
    if (t->in.ended && !t->in.n && !t->told) {
        t->told = true;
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
    struct tunnel *t = (struct tunnel *)((char *)f - offsetof(struct tunnel, inner));
    struct loop *l = t->https->loop;
    if (events & LOOP_HANGUP) {
        t->listens = false; /* the loop would tell of it again and again */
        loop_remove(l, &t->inner);
        loop_timer_set(l, &t->patience, loop_now(l) + REST_MS);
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
    loop_timer_cancel(t->https->loop, &t->patience);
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
    struct tunnel *t = (struct tunnel *)((char *)f - offsetof(struct tunnel, outer));
    if (events & LOOP_HANGUP)
        end_tunnel(t);
    else if (t->inner.fd < 0)
        shake(t);
    else
        run_tunnel(t);
}

static void on_patience(struct timer *timer) {
    end_tunnel((struct tunnel *)((char *)timer - offsetof(struct tunnel, patience)));
}

static void on_accept(struct loop_fd *f, uint32_t events) {
    struct listening *l = (struct listening *)((char *)f - offsetof(struct listening, event));
    struct https *h = l->https;
    struct socket_peer peer;
    int fd;
    while ((fd = socket_accept(f->fd, &peer)) >= 0 || fd == OE_CLOSED) {
        if (fd < 0) continue;
        struct tunnel *t = xcalloc(1, sizeof *t);
        struct tls *tls = tls_cell_accept(&h->tls, fd);
        *t = (struct tunnel){.https = h,
                             .outer = {on_outer, fd},
                             .inner = {.fd = -1},
                             .stream = {fd, tls},
                             .patience.on_due = on_patience,
                             .peer = peer,
                             .listener = l->listener};
        if (!tls || loop_add(h->loop, &t->outer, LOOP_READ)) {
            stream_end(&t->stream);
            socket_close(fd);
            free(t);
            continue;
        }
        t->next = h->tunnels;
        if (t->next) t->next->before = t;
        h->tunnels = t;
        loop_timer_set(h->loop, &t->patience, loop_now(h->loop) + HANDSHAKE_MS);
    }
}

/* ---- the certificate ---- */

static int open_context(struct https *h, const uint8_t *but, struct tls_context *c, struct strbuf *error) {
    struct tls_settings s;
    uint8_t digest[32];
    int err = OE_EXISTS;
    tls_settings_read(&s, h->options.get, h->options.from);
    tls_settings_digest(&s, digest);
    if (!but || memcmp(digest, but, sizeof digest) != 0) err = tls_context_open(&s, TLS_SERVER, c, error);
    tls_settings_free(&s);
    return err;
}

/* A file that was replaced counts; one that cannot be used does not, and the old one stays. */
static void on_follow(struct timer *timer) {
    struct https *h = (struct https *)((char *)timer - offsetof(struct https, follow));
    struct tls_context next;
    struct strbuf why;
    strbuf_init(&why, SENTENCE);
    int err = open_context(h, h->tls.now.made_from, &next, &why);
    if (!err) tls_cell_set(&h->tls, &next);
    if (err && err != OE_EXISTS)
        LOG_LIMITED(LOG_WARN, "web", "the old certificate stays: %s", strbuf_str(&why));
    strbuf_free(&why);
    loop_timer_set(h->loop, timer, loop_now(h->loop) + FOLLOW_MS);
}

/* ---- all ---- */

int https_create(const struct https_options *o, struct https **out, struct strbuf *error) {
    struct https *h = xcalloc(1, sizeof *h);
    struct tls_context c;
    h->options = *o;
    h->follow.on_due = on_follow;
    int err = open_context(h, NULL, &c, error);
    *out = err ? NULL : h;
    if (err) {
        free(h);
        return err;
    }
    tls_cell_init(&h->tls, &c);
    h->loop = loop_create();
    return 0;
}

void https_add(struct https *h, int listener, int fd) {
    struct listening *l = &h->listeners[h->n++];
    *l = (struct listening){{on_accept, fd}, h, listener};
}

static void *run(void *arg) {
    struct https *h = arg;
    for (int i = 0; i < h->n; i++) loop_add(h->loop, &h->listeners[i].event, LOOP_READ);
    loop_timer_set(h->loop, &h->follow, clock_mono_ms() + FOLLOW_MS);
    loop_run(h->loop);
    for (struct tunnel *t = h->tunnels, *next; t; t = next) {
        next = t->next;
        end_tunnel(t);
    }
    for (int i = 0; i < h->n; i++) loop_remove(h->loop, &h->listeners[i].event);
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
    tls_cell_free(&h->tls);
    free(h);
}
