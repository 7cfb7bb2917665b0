/* Before: server/network/connection. After: io/stream. */
#include "node/server/network/outbox.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/fs/memory_file.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/writer.h"
#include "node/server/network/accept/acceptor.h"
#include "node/server/network/connection.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"

enum { PIECE = 1 << 20, SMALL_SLICE = 8 << 10, GATHERED = 64 << 10 };
enum { ENCRYPTED_ON_LOOP = 256 << 10, NS_PER_BYTE = 1 };

struct outpiece {
    struct outpiece *next;
    struct file *file; /* NULL: the piece is in `bytes` */
    int64_t at;
    size_t left, sent;
    bool is_old;
    uint8_t bytes[];
};

void outbox_init(struct outbox *o, struct connection *c) {
    *o = (struct outbox){.connection = c, .last = &o->first};
}

static void push(struct outbox *o, struct outpiece *p) {
    p->next = NULL;
    *o->last = p;
    o->last = &p->next;
}

static int push_bytes(struct outbox *o, const uint8_t *bytes, size_t n) {
    if (!n) return 0;
    struct outpiece *p = malloc(sizeof *p + n);
    if (!p) return OE_NOMEM;
    *p = (struct outpiece){.left = n};
    net_hold(o->connection->net, (int64_t)n);
    memcpy(p->bytes, bytes, n);
    push(o, p);
    return 0;
}

static void pop(struct outbox *o) {
    struct outpiece *p = o->first;
    o->first = p->next;
    if (!o->first) o->last = &o->first;
    if (p->file)
        file_unref(p->file);
    else
        net_hold(o->connection->net, -(int64_t)(p->left + p->sent));
    free(p);
}

void outbox_free(struct outbox *o) {
    o->needs_job = false;
    while (o->first) pop(o);
}

size_t outbox_held(const struct outbox *o) {
    size_t held = 0;
    for (const struct outpiece *p = o->first; p; p = p->next)
        if (!p->file) held += p->left + p->sent;
    return held;
}

/* ---- to the socket ---- */

static int report_short_file(void) {
    LOG_LIMITED(LOG_ERROR, "server", "a segment file is shorter than its log; connection closed");
    return OE_CORRUPT;
}

static ssize_t count_sent(const struct outbox *o, ssize_t sent) {
    struct listener_traffic *traffic = o->connection->traffic;
    if (sent <= 0) return sent;

    o->connection->bytes_out += sent;
    counter_add(&o->connection->net->traffic, sent);
    if (traffic) counter_add(&traffic->n[TRAFFIC_BYTES_OUT], sent);
    return sent;
}

/* Sends at most so many bytes of the piece. Returns how many it has, OE_AGAIN if the socket is full, or an
 * error. */
static ssize_t send_piece(struct stream *to, struct outpiece *p, size_t most) {
    ssize_t sent;
    if (p->file)
        sent = stream_sendfile(to, p->file, p->at, p->left < most ? p->left : most) ?: report_short_file();
    else
        sent = stream_send(to, p->bytes + p->sent, p->left, p->next != NULL);
    if (sent < 0) return sent;

    p->at += sent;
    p->sent += (size_t)sent;
    p->left -= (size_t)sent;
    return sent;
}

int outbox_send(struct outbox *o) {
    while (o->first && !o->first->file) {
        ssize_t sent = count_sent(o, send_piece(&o->connection->stream, o->first, SIZE_MAX));
        if (sent <= 0) return sent == OE_AGAIN ? 0 : (int)sent;
        if (!o->first->left) pop(o);
    }
    o->needs_job = o->first != NULL;
    return 0;
}

/* ---- from files ---- */

/* One turn. It ends before a file of another disk. */
struct send_job {
    struct disk_job job; /* first */
    struct outbox *outbox;
    struct logdir *dir;
    size_t sent;
    int err;
};

static bool is_in_turn(const struct outpiece *p, const struct logdir *dir, size_t sent) {
    return p && (!p->file || (p->file->disk == dir && sent < PIECE));
}

static void send_turn(struct disk_job *j) {
    struct send_job *job = (struct send_job *)j;
    struct stream *to = &job->outbox->connection->stream;

    for (struct outpiece *p = job->outbox->first; is_in_turn(p, job->dir, job->sent);) {
        ssize_t sent = send_piece(to, p, PIECE - job->sent);
        if (sent < 0 && sent != OE_AGAIN) job->err = (int)sent;
        if (sent <= 0) return;

        job->sent += (size_t)sent;
        if (!p->left) p = p->next;
    }
}

static void on_turn_sent(struct disk_job *j) {
    struct send_job job = *(struct send_job *)j;
    struct outbox *o = job.outbox;
    struct net *n = o->connection->net;
    free(j);

    connection_resume(o->connection);
    count_sent(o, (ssize_t)job.sent);
    while (o->first && !o->first->left) pop(o);
    connection_end_sending(o->connection, job.err);
    net_burst_end(n);
}

void outbox_submit_job(struct outbox *o) {
    struct connection *c = o->connection;
    ASSERT(o->needs_job && o->first->file);
    o->needs_job = false;

    struct logdir *dir = o->first->file->disk;
    size_t bytes = 0;
    bool has_old = false;
    for (const struct outpiece *p = o->first; is_in_turn(p, dir, bytes); p = p->next) {
        bytes += p->left;
        has_old |= p->is_old;
    }
    if (bytes > PIECE) bytes = PIECE;

    struct send_job *job = xmalloc(sizeof *job);
    *job = (struct send_job){{.work = send_turn, .done = on_turn_sent, .only_reads = true}, o, dir};
    connection_pause(c);
    if (!dir || has_old || (c->stream.tls && bytes > ENCRYPTED_ON_LOOP))
        disk_job_submit(c->net->node, c->net->loop, &job->job, dir);
    else
        disk_job_submit_short(c->net->node, c->net->loop, &job->job, dir, (int64_t)bytes * NS_PER_BYTE);
}

/* ---- new answers ---- */

/* Sends what the socket accepts at once, and queues the rest as a piece. */
static int put_bytes(struct outbox *o, const uint8_t *bytes, size_t n, bool more) {
    while (n && !o->first) {
        ssize_t sent = count_sent(o, stream_send(&o->connection->stream, bytes, n, more));
        if (sent == OE_AGAIN) break;
        if (sent < 0) return (int)sent;
        bytes += sent;
        n -= (size_t)sent;
    }
    return push_bytes(o, bytes, n);
}

static int put_file(struct outbox *o, const struct splice *s) {
    size_t n = (size_t)s->len;
    if (!n) return 0;

    /* What the socket does not take is copied, so a client that stops reading cannot pin the remote reader's
     * cache, and its memory is counted. */
    const uint8_t *in_memory = memory_file_bytes(s->file);
    if (in_memory) return put_bytes(o, in_memory + s->pos, n, false);

    struct outpiece *p = xmalloc(sizeof *p);
    *p = (struct outpiece){.file = file_ref(s->file), .at = s->pos, .left = n, .is_old = s->old};
    if (!o->first) o->needs_job = true;
    push(o, p);
    return 0;
}

/* ---- gathering ---- */

/* Small parts of the answers, which leave together. */
struct gathered {
    size_t n;
    size_t copied; /* bytes of slices, in all */
    uint8_t bytes[GATHERED];
};

static int put_gathered(struct outbox *o, struct gathered *g, bool more) {
    size_t n = g->n;
    g->n = 0;
    return put_bytes(o, g->bytes, n, more);
}

/* more: a slice follows. */
static int gather_bytes(struct outbox *o, struct gathered *g, const uint8_t *bytes, size_t n, bool more) {
    if (n > sizeof g->bytes - g->n) {
        int err = put_gathered(o, g, true);
        return err ? err : put_bytes(o, bytes, n, more);
    }

    memcpy(g->bytes + g->n, bytes, n);
    g->n += n;
    return 0;
}

/* TLS copies every slice anyway. While the socket is full, a slice stays in its file, where it takes no
 * memory. */
static bool is_worth_copying(const struct outbox *o, const struct gathered *g, const struct splice *s) {
    bool encrypts = o->connection->stream.tls;
    size_t largest = encrypts ? GATHERED : SMALL_SLICE, in_all = encrypts ? ENCRYPTED_ON_LOOP : PIECE;
    return (size_t)s->len <= largest && !s->old && !o->first && g->copied + (size_t)s->len <= in_all;
}

/* OE_AGAIN: the page cache does not have it. */
static int gather_slice(struct outbox *o, struct gathered *g, const struct splice *s) {
    size_t n = (size_t)s->len;
    g->copied += n;

    const uint8_t *in_memory = memory_file_bytes(s->file);
    int err = n > sizeof g->bytes - g->n ? put_gathered(o, g, true) : 0;
    if (err || in_memory) return err ?: gather_bytes(o, g, in_memory + s->pos, n, false);

    this_thread.hurries = true;
    int64_t got = file_pread(s->file, g->bytes + g->n, n, s->pos);
    this_thread.hurries = false;
    if (got < 0) return (int)got;
    if (got < s->len) return OE_AGAIN; /* the job finds out whether the file is too short */

    g->n += n;
    return 0;
}

static int put_spliced(struct outbox *o, const struct writer *w) {
    struct gathered g;
    size_t at = 0;
    g.n = g.copied = 0;

    for (const struct splice *s = w->splices; s < w->splices + w->splices_n; at = s++->at) {
        int err = gather_bytes(o, &g, w->buf + at, s->at - at, true);
        if (!err) err = is_worth_copying(o, &g, s) ? gather_slice(o, &g, s) : OE_AGAIN;
        if (err == OE_AGAIN) err = put_gathered(o, &g, true) ?: put_file(o, s);
        if (err) return err;
    }

    int err = gather_bytes(o, &g, w->buf + at, writer_len(w) - at, false);
    return err ? err : put_gathered(o, &g, false);
}

int outbox_put(struct outbox *o, const struct writer *w) {
    return w->splices_n ? put_spliced(o, w) : put_bytes(o, w->buf, writer_len(w), false);
}
