/* The bytes of a request go round:
 *
 *   HTTP server -> inbox -> unread -> the route's turn, on a worker -> out -> socket
 *
 * The loop's thread decides everything, in `advance`; the others only leave something and send it mail. One
 * turn runs at a time, and takes all that has arrived during the one before, so a fast sender gets large
 * batches. While `out` is full no turn begins, and while the inbox is full the connection is suspended: a
 * client that does not read is slowed down, and then disconnected.
 *
 * One clock limits all waiting for the client. It starts over when the route has taken something, and when
 * the client has. */
#include "services/http/duplex.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "services/http/guard.h"
#include "services/http/proxy.h"

enum {
    INBOX_FULL = 128 << 10,
    OUT_FULL = 32 << 20, /* generous, since some clients send their whole body before they read */
    KEPT = 4 << 10,      /* a larger buffer is freed when it is empty */
    FIRST_BYTE_MS = 250, /* some clients send nothing until they have the answer's header */
};

struct duplexes {
    struct duplexes_options o;
    struct mutex lock; /* protects `closing`, `loop`, and the shared members of each duplex */
    struct loop *loop;
    struct thread thread;
    struct mail last;
    bool closing;
    struct duplex *first; /* the loop's */
};

struct duplex {
    struct duplexes *all;
    struct web_request *q;
    bool expects;
    bool is_resumed; /* the HTTP server's: it has called again after duplex_begin */

    /* shared */
    struct strbuf inbox;
    bool body_ended, is_suspended, has_mail, is_gone;
    enum duplex_verdict verdict;
    struct mail mail;

    /* the worker's during a turn, like the request */
    struct strbuf unread;
    bool goes_on;
    struct job job;

    /* the loop's */
    struct duplex *next, **link;
    struct loop_fd socket; /* its own descriptor, since the HTTP server may close the other at any time */
    struct timer timeout;
    struct holder holder;
    struct strbuf out;
    size_t sent; /* bytes of `out` that have been sent */
    size_t held; /* as last reported to o.holders */
    int64_t since_ms;
    int status;
    bool is_checked, is_working, is_watched;
    bool is_refused;  /* by the first turn, before anything of the body was read */
    bool has_heard;   /* something of the body has come */
    bool has_header;  /* the answer has begun, so `out` holds chunks */
    bool is_finished; /* nothing more is added to the answer */
    bool has_last;    /* its last chunk is in `out` */
    bool is_broken;
};

static void advance(struct duplex *d);

/* ---- the answer ---- */

static void add_chunk(struct strbuf *out, const struct strbuf *text) {
    if (!text->len) return;
    strbuf_addf(out, "%zx\r\n", text->len);
    strbuf_add(out, text->s, text->len);
    strbuf_adds(out, "\r\n");
}

static void begin_answer(struct duplex *d) {
    const struct web_request *q = d->q;
    struct strbuf text = d->out;
    strbuf_init(&d->out, text.limit);
    strbuf_addf(&d->out,
                "HTTP/1.1 %d %s\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n"
                "Content-Type: application/json\r\n" PROXY_BUFFERING ": no\r\n",
                d->status, d->status == 200 ? "OK" : "Error");
    guard_write_headers(q, &d->out);
    strbuf_adds(&d->out, "\r\n");
    add_chunk(&d->out, &text);
    strbuf_free(&text);
    d->has_header = true;
}

/* Moves what the request has to say into `out`. A refusal sets the status only if nothing came before it. */
static void take_answer(struct duplex *d) {
    struct web_request *q = d->q;
    if (q->status != 200) strbuf_adds(&q->json.out, "\r\n");
    d->is_broken |= !strbuf_ok(&q->json.out);
    if (d->sent > d->out.len / 2) {
        d->out.len -= d->sent;
        memmove(d->out.s, d->out.s + d->sent, d->out.len);
        d->sent = 0;
    }
    if (!d->has_header && !d->out.len) d->status = q->status;
    if (d->has_header)
        add_chunk(&d->out, &q->json.out);
    else
        strbuf_add(&d->out, strbuf_str(&q->json.out), q->json.out.len);
    strbuf_free(&q->json.out);
    q->status = 200;
}

static void end_with_error(struct duplex *d, int status, const char *why) {
    web_refuse(d->q, status, 0, "%s", why);
    take_answer(d);
    d->is_finished = true;
}

static void flush(struct duplex *d) {
    size_t before = d->sent;
    if (d->is_finished && !d->has_last) strbuf_adds(&d->out, "0\r\n\r\n");
    d->has_last = d->is_finished;
    d->is_broken |= !strbuf_ok(&d->out);
    while (!d->is_broken && d->sent < d->out.len) {
        ssize_t n = socket_send(d->socket.fd, d->out.s + d->sent, d->out.len - d->sent, false);
        if (n == OE_AGAIN) break;
        d->is_broken = n <= 0;
        if (n > 0) d->sent += (size_t)n;
    }
    bool has_moved = d->sent > before;
    if (has_moved) d->since_ms = loop_now(d->all->loop);
    if (d->sent == d->out.len) {
        d->sent = d->out.len = 0;
        if (d->out.cap > KEPT) strbuf_free(&d->out);
    }
    if (has_moved || d->held != d->out.cap)
        holders_note(d->all->o.holders, &d->holder, d->socket.fd, d->held = d->out.cap);
}

/* ---- turns ---- */

static void work(struct job *j) {
    struct duplex *d = container_of(j, struct duplex, job);
    d->q->body = (struct kstr){strbuf_str(&d->unread), (int32_t)d->unread.len};
    d->q->taken = 0;
    d->goes_on = d->all->o.turn(d->q, !d->is_checked);
}

/* false: there is no room for it. */
static bool count_unread(struct duplex *d) { return body_account_hold(&d->q->account, d->unread.cap); }

static void on_worked(struct mail *m) {
    struct duplex *d = container_of(m, struct duplex, job.mail);
    size_t taken = d->goes_on ? d->q->taken : d->unread.len;
    if (taken || !d->is_checked) d->since_ms = loop_now(d->all->loop);
    if (taken) memmove(d->unread.s, d->unread.s + taken, (d->unread.len -= taken) + 1);
    if (!d->unread.len && d->unread.cap > KEPT) strbuf_free(&d->unread);
    count_unread(d);
    d->is_working = false;
    d->is_refused = !d->is_checked && !d->goes_on;
    d->is_checked = true;
    d->is_finished = !d->goes_on || !d->q->body_goes_on;
    take_answer(d);
    if (d->unread.len > d->all->o.unread_max) end_with_error(d, 413, "a record is too large");
    advance(d);
}

static void begin_turn(struct duplex *d, const struct strbuf *news, bool body_ended) {
    strbuf_add(&d->unread, strbuf_str(news), news->len);
    if (!count_unread(d) || !strbuf_ok(news) || !strbuf_ok(&d->unread)) {
        end_with_error(d, 503, "the server is busy; try again");
        return;
    }
    d->q->body_goes_on = !body_ended;
    d->is_working = true;
    d->job = (struct job){.work = work,
                          .reply_to = d->all->loop,
                          .mail.deliver = on_worked,
                          .lane = tenant_lane(d->q->tenant, d->q->service, TENANT_TURNS)};
    workers_submit(d->all->o.workers, &d->job);
}

/* ---- decisions ---- */

/* With the lock. */
static void resume(struct duplex *d, enum duplex_verdict verdict) {
    d->verdict = verdict;
    if (d->is_suspended) d->all->o.resume(d->q);
    d->is_suspended = false;
}

static void watch(struct duplex *d, bool wanted) {
    if (wanted && !d->is_watched && loop_add(d->all->loop, &d->socket, LOOP_WRITE)) return;
    if (!wanted && d->is_watched) loop_remove(d->all->loop, &d->socket);
    d->is_watched = wanted;
}

static void destroy(struct duplex *d) {
    watch(d, false);
    loop_timer_cancel(d->all->loop, &d->timeout);
    holders_note(d->all->o.holders, &d->holder, d->socket.fd, 0);
    socket_close(d->socket.fd);
    *d->link = d->next;
    if (d->next) d->next->link = d->link;
    strbuf_free(&d->inbox);
    strbuf_free(&d->unread);
    strbuf_free(&d->out);
    count_unread(d);
    d->all->o.release(d->q);
    free(d);
}

/* Nothing has been sent, so the HTTP server can send it all. */
static void hand_back(struct duplex *d) {
    d->q->json.out = d->out;
    d->q->status = d->status;
    strbuf_init(&d->out, 0);
}

/* Begins a turn if one is due, and sends what there is. */
static enum duplex_verdict move(struct duplex *d) {
    struct strbuf news = {0};
    bool has_room = !d->is_working && d->out.len - d->sent < OUT_FULL;
    mutex_lock(&d->all->lock);
    bool body_ended = d->body_ended;
    if (has_room ||
        d->is_finished) { /* the rest of a refused body is dropped: closing would lose the answer */
        news = d->inbox;
        strbuf_init(&d->inbox, news.limit);
    }
    mutex_unlock(&d->all->lock);
    bool is_unsent = d->expects && d->is_refused; /* the client keeps its body */
    d->has_heard |= news.len > 0;
    if (!d->has_header && !d->is_working && !body_ended && !is_unsent && d->out.len) begin_answer(d);
    if (has_room && !d->is_finished && (!d->is_checked || news.len || body_ended))
        begin_turn(d, &news, body_ended);
    strbuf_free(&news);
    if (!d->has_header && d->is_finished && (body_ended || is_unsent)) {
        hand_back(d);
        return DUPLEX_ANSWER;
    }
    if (!d->has_header && d->is_finished) begin_answer(d);
    if (d->has_header) flush(d);
    return d->is_broken || (d->has_last && !d->out.len && body_ended) ? DUPLEX_CLOSE : DUPLEX_GO_ON;
}

static void advance(struct duplex *d) {
    struct duplexes *all = d->all;
    mutex_lock(&all->lock);
    bool is_over = d->is_gone && !d->has_mail, goes_on = !d->is_gone && d->verdict == DUPLEX_GO_ON;
    d->is_broken |= all->closing;
    mutex_unlock(&all->lock);
    if (is_over && !d->is_working) {
        destroy(d);
        return;
    }
    enum duplex_verdict verdict = goes_on && !d->is_broken ? move(d) : DUPLEX_CLOSE;
    bool waits = verdict == DUPLEX_GO_ON;
    watch(d, waits && d->has_header && d->out.len);
    if (waits && !d->is_working) {
        bool is_silent = !d->has_heard && !d->has_header && !d->expects;
        loop_timer_set(all->loop, &d->timeout, d->since_ms + (is_silent ? FIRST_BYTE_MS : all->o.idle_ms));
    } else {
        loop_timer_cancel(all->loop, &d->timeout);
    }
    if (!goes_on) return;
    if (d->is_broken) socket_break(d->socket.fd);
    mutex_lock(&all->lock);
    if (!waits || (d->is_checked && !d->body_ended && d->inbox.len < INBOX_FULL)) resume(d, verdict);
    mutex_unlock(&all->lock);
}

static void on_writable(struct loop_fd *f, uint32_t events) {
    advance(container_of(f, struct duplex, socket));
}

static void on_timeout(struct timer *t) {
    struct duplex *d = container_of(t, struct duplex, timeout);
    if (!d->has_heard && !d->has_header && !d->expects)
        begin_answer(d);
    else if (d->is_finished || d->out.len)
        d->is_broken = true;
    else
        end_with_error(d, 408, "no complete record has arrived for too long (ottla.rest.idle.timeout.ms)");
    advance(d);
}

static void on_mail(struct mail *m) {
    struct duplex *d = container_of(m, struct duplex, mail);
    if (!d->link) {
        d->link = &d->all->first;
        d->next = *d->link;
        if (d->next) d->next->link = &d->next;
        *d->link = d;
    }
    mutex_lock(&d->all->lock);
    d->has_mail = false;
    mutex_unlock(&d->all->lock);
    advance(d);
}

/* ---- on the HTTP server's thread; the first two with the lock ---- */

static void tell(struct duplex *d) {
    if (!d->has_mail) loop_post(d->all->loop, &d->mail);
    d->has_mail = true;
}

/* The HTTP server keeps calling with the chunks that it has read already. */
static void suspend(struct duplex *d) {
    if (!d->is_suspended) d->all->o.suspend(d->q);
    d->is_suspended = true;
}

static void *run(void *loop) {
    loop_run(loop);
    return NULL;
}

/* With the lock. */
static bool has_thread(struct duplexes *all) {
    if (all->loop) return true;
    all->loop = loop_create();
    if (!thread_start(&all->thread, "web-streams", 0, run, all->loop)) return true;
    loop_destroy(all->loop);
    all->loop = NULL;
    return false;
}

struct duplex *duplex_begin(struct duplexes *all, struct web_request *q, int fd, bool expects) {
    struct duplex *d = NULL;
    mutex_lock(&all->lock);
    int own = !all->closing && has_thread(all) ? socket_duplicate(fd) : OE_LIMIT;
    if (own >= 0) {
        d = xcalloc(1, sizeof *d);
        *d = (struct duplex){.all = all,
                             .q = q,
                             .holder.tenant = q->tenant,
                             .expects = expects,
                             .mail.deliver = on_mail,
                             .socket = {on_writable, own},
                             .timeout.on_due = on_timeout,
                             .status = 200};
        strbuf_init(&d->inbox, all->o.unread_max);
        strbuf_init(&d->unread, 2 * all->o.unread_max);
        strbuf_init(&d->out, q->json.out.limit);
        suspend(d);
        tell(d);
    }
    mutex_unlock(&all->lock);
    return d;
}

enum duplex_verdict duplex_step(struct duplex *d, const char *bytes, size_t n) {
    mutex_lock(&d->all->lock);
    enum duplex_verdict verdict = d->all->closing ? DUPLEX_CLOSE : d->verdict;
    if (verdict == DUPLEX_GO_ON && (n || d->is_resumed)) {
        if (n) strbuf_add(&d->inbox, bytes, n);
        d->body_ended = !n;
        if (d->body_ended || d->inbox.len >= INBOX_FULL) suspend(d);
        tell(d);
    } else if (d->is_suspended) { /* a suspended connection cannot be closed */
        verdict = DUPLEX_GO_ON;
    }
    d->is_resumed = true;
    mutex_unlock(&d->all->lock);
    return verdict;
}

void duplex_end(struct duplex *d) {
    struct duplexes *all = d->all;
    mutex_lock(&all->lock);
    d->is_gone = true;
    d->is_suspended = false;
    tell(d);
    mutex_unlock(&all->lock);
}

/* ---- all ---- */

struct duplexes *duplexes_create(const struct duplexes_options *o) {
    struct duplexes *all = xcalloc(1, sizeof *all);
    all->o = *o;
    mutex_init(&all->lock);
    return all;
}

static void on_last(struct mail *m) {
    struct duplexes *all = container_of(m, struct duplexes, last);
    for (struct duplex *d = all->first, *next; d; d = next) {
        next = d->next;
        advance(d);
    }
    loop_stop(all->loop);
}

void duplexes_close(struct duplexes *all) {
    mutex_lock(&all->lock);
    all->closing = true;
    mutex_unlock(&all->lock);
    if (!all->loop) return;
    all->last.deliver = on_last;
    loop_post(all->loop, &all->last);
    thread_join(&all->thread);
}

void duplexes_free(struct duplexes *all) {
    if (!all) return;
    if (all->loop) {
        while (loop_deliver(all->loop)) {}
        loop_destroy(all->loop);
    }
    mutex_destroy(&all->lock);
    free(all);
}
