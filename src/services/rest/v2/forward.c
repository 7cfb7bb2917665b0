/* Each question has a connection of its own, and is HTTP/1.0, so that no answer comes in chunks. The header
 * Ottla-Door has the sender's id, its kind and its purpose, in hexadecimal. It grants nothing. */
#include "services/rest/v2/forward.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/stream.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/security/web.h"
#include "services/rest/routes.h"
#include "services/rest/v2/instance.h"
#include "services/rest/v2/peers.h"
#include "services/rest/v2/v2.h"
#include "services/rest/v3/v3.h"

enum {
    QUESTION_MS = 3000,
    REQUEST_MS = POLL_MAX_MS + 30000,
    ANNOUNCE_MS = 10000, /* for this process to become known */
    RECEIPT_MS = 60000,
    PAUSE_MS = 20,
    GLANCE_MS = 250, /* a client that has gone is noticed within this time */
    REQUEST_MAX = 2 << 20,
    ANSWER_MAX = 256 << 20,
    PIECE = 64 << 10,
    SENTENCE = 1000,
};

static const char receipt = 'y';

struct forward {
    struct web_peers *peers;
    enum forward_purpose purpose;
    const char *group, *name;
    uint64_t key;
    int64_t began_ms;
    struct web_peer_list *list; /* NULL: not asked for yet */
    int next;
    bool is_unsure;

    /* the question that is out */
    char url[WEB_PEER_URL];
    enum forward_purpose asked;
    struct stream stream; /* fd -1: none */
    int64_t until_ms;
    struct strbuf in;
    char type[64];
    bool awaits_receipt; /* the peer does */
};

static void hang_up(struct forward *f) {
    stream_end(&f->stream);
    if (f->stream.fd >= 0) socket_close(f->stream.fd);
    f->stream.fd = -1;
    strbuf_free(&f->in);
    strbuf_init(&f->in, ANSWER_MAX);
}

/* ---- asking ---- */

static void add_header(struct strbuf *out, const char *name, const char *value) {
    if (value) strbuf_addf(out, "%s: %.*s\r\n", name, (int)strcspn(value, "\r\n"), value);
}

static void write_request(const struct forward *f, struct web_request *q, struct strbuf *out) {
    const struct target *t = &q->target;
    struct kstr group = kstr_of(f->group), name = kstr_of(f->name),
                body = f->asked == FORWARD_REQUEST ? q->body : KSTR("");
    if (f->asked == FORWARD_REQUEST) {
        strbuf_addf(out, "%s ", web_method_name(q->method));
        for (int i = 0; i < t->parts_n; i++) strbuf_adds(out, v3_path(q, "/%S", &t->parts[i]));
        for (int i = 0; i < t->query_n; i++)
            strbuf_adds(out, v3_path(q, "%s%S=%S", i ? "&" : "?", &t->query[i].name, &t->query[i].value));
    } else {
        strbuf_adds(out, v3_path(q, "GET /consumers/%S/instances/%S/subscription", &group, &name));
    }
    strbuf_addf(out,
                " HTTP/1.0\r\nHost: localhost\r\nOttla-Door: %" PRIx64 " %" PRIx64
                " %x\r\nContent-Length: %d\r\n",
                web_peers_own_id(f->peers), web_peers_kind(f->peers), (unsigned)f->asked, body.len);
    add_header(out, "Accept", q->accept);
    add_header(out, "Content-Type", q->content_type);
    web_user_add_authorization(q->user, out);
    strbuf_adds(out, "\r\n");
    strbuf_add(out, body.s, (size_t)body.len);
}

/* Asks the peer at f->url. One that refuses the connection has ended, and its instances with it. */
static void ask(struct forward *f, struct web_request *q, enum forward_purpose purpose) {
    struct web_question question = {.url = f->url, .timeout_ms = QUESTION_MS};
    struct strbuf request, why;
    if (!strncasecmp(f->url, "https", 5)) question.tls = web_peers_tls(f->peers);
    f->asked = purpose;
    strbuf_init(&request, REQUEST_MAX);
    strbuf_init(&why, SENTENCE);
    write_request(f, q, &request);
    int err = web_send(&question, &request, &f->stream, &why);
    if (err && err != OE_NOTFOUND) {
        LOG_LIMITED(LOG_WARN, "web", "another REST server: %s", strbuf_str(&why));
        f->is_unsure = true;
    }
    f->until_ms = clock_mono_ms() + (purpose == FORWARD_REQUEST ? REQUEST_MS : QUESTION_MS);
    if (request.s) explicit_bzero(request.s, request.len);
    strbuf_free(&request);
    strbuf_free(&why);
}

/* The status of a complete answer, whose header then ends with a NUL; 0: more is to come. */
static int parse(struct forward *f, struct kstr *body) {
    char *head = f->in.s, *end = f->in.len ? strstr(head, "\r\n\r\n") : NULL;
    if (!end) return 0;
    *end = 0;
    const char *length = web_header_value(head, "content-length:");
    if (!length) length = web_header_value(head, "ottla-length:");
    size_t n = length ? strtoull(length, NULL, 10) : 0, there = (size_t)(head + f->in.len - end) - 4;
    long status = strncmp(head, "HTTP/1.", 7) ? 0 : strtol(head + strcspn(head, " "), NULL, 10);
    *body = (struct kstr){end + 4, (int32_t)(n < there ? n : there)};
    if (there >= n) return status >= 200 && status < 600 ? (int)status : FORWARD_MISS;
    *end = '\r';
    return 0;
}

/* The answer's status; 0: it has not come yet; -1: it will not. */
static int hear(struct forward *f, struct kstr *body) {
    ssize_t n;
    do {
        char *room = strbuf_reserve(&f->in, PIECE);
        n = room ? stream_recv(&f->stream, room, PIECE) : OE_LIMIT;
        if (n > 0) f->in.len += (size_t)n;
        if (room) f->in.s[f->in.len] = 0;
    } while (n > 0);
    int status = parse(f, body);
    return status || (n == OE_AGAIN && clock_mono_ms() < f->until_ms) ? status : -1;
}

static void take_answer(struct forward *f, struct web_request *q, int status, struct kstr body) {
    const char *type = web_header_value(f->in.s, "content-type:");
    snprintf(f->type, sizeof f->type, "%.*s", type ? (int)strcspn(type, "\r\n") : 0, type ? type : "");
    q->type = strncmp(f->type, "application/vnd.kafka.", 22) ? "application/json" : f->type;
    q->status = status;
    f->awaits_receipt = web_header_value(f->in.s, "ottla-length:") != NULL;
    strbuf_add(&q->json.out, body.s, (size_t)body.len);
    strbuf_free(&f->in);
}

/* FORWARD_NOWHERE: go on. */
static enum forward_result on_answer(struct forward *f, struct web_request *q) {
    struct kstr body;
    int status = hear(f, &body);
    if (!status) return FORWARD_WAITS;
    bool is_miss = status == FORWARD_MISS || status == 401;
    if (f->asked == FORWARD_REQUEST && status > 0 && !is_miss) {
        take_answer(f, q, status, body);
        return FORWARD_ANSWERED;
    }
    hang_up(f);
    if (f->asked == FORWARD_REQUEST) web_peers_remember(f->peers, f->key, NULL);
    if (f->asked == FORWARD_REQUEST)
        return is_miss ? FORWARD_NOWHERE : FORWARD_UNSURE; /* it may have been done */
    f->is_unsure |= status < 0 || status == 429 || status >= 500;
    if (status != 204) return FORWARD_NOWHERE;
    web_peers_remember(f->peers, f->key, f->url);
    if (f->purpose == FORWARD_CLAIM) return FORWARD_FOUND;
    ask(f, q, FORWARD_REQUEST);
    return FORWARD_NOWHERE;
}

/* A web process must be known before it claims a name, or two could claim it and miss each other. */
static bool has_list(struct forward *f) {
    if (f->list) return true;
    f->list = xcalloc(1, sizeof *f->list);
    if (f->purpose == FORWARD_CLAIM) web_peers_announce(f->peers);
    f->is_unsure |= !web_peers_ask(f->peers, f->list);
    if (f->purpose != FORWARD_CLAIM || f->list->has_self || clock_mono_ms() - f->began_ms > ANNOUNCE_MS)
        return true;
    free(f->list);
    f->list = NULL;
    return false;
}

struct forward *forward_begin(struct web_request *q, enum forward_purpose purpose, const char *group,
                              const char *name) {
    struct forward *f = xcalloc(1, sizeof *f);
    struct web_peers *peers = instances_peers(q->instances);
    char owner[WEB_OWNER];
    web_user_owner(q->users, q->user, owner);
    uint64_t key = hash_bytes(name, strlen(name), hash_bytes(group, strlen(group), web_peers_own_id(peers)));
    *f = (struct forward){.peers = peers,
                          .purpose = purpose,
                          .group = group,
                          .name = name,
                          .key = hash_bytes(owner, strlen(owner), key),
                          .began_ms = clock_mono_ms(),
                          .stream.fd = -1};
    strbuf_init(&f->in, ANSWER_MAX);
    if (purpose == FORWARD_REQUEST && web_peers_recall(peers, f->key, f->url)) ask(f, q, FORWARD_REQUEST);
    return f;
}

enum forward_result forward_step(struct forward *f, struct web_request *q,
                                 void (*again)(struct web_request *q)) {
    for (;;) {
        if (f->stream.fd >= 0) {
            enum forward_result result = on_answer(f, q);
            q->holds = f->in.cap;
            if (result == FORWARD_WAITS) web_pause(q, again, &(struct wait){GLANCE_MS, &f->stream.fd, 1});
            if (result != FORWARD_NOWHERE) return result;
        } else if (!has_list(f)) {
            web_pause(q, again, &(struct wait){PAUSE_MS});
            return FORWARD_WAITS;
        } else if (f->next < f->list->n && *f->name) {
            memcpy(f->url, f->list->urls[f->next++], WEB_PEER_URL);
            ask(f, q, f->purpose == FORWARD_CLAIM ? FORWARD_CLAIM : FORWARD_FIND);
        } else {
            return f->is_unsure ? FORWARD_UNSURE : FORWARD_NOWHERE;
        }
    }
}

void forward_end(struct forward *f, bool is_delivered) {
    if (!f) return;
    if (is_delivered && f->stream.fd >= 0 && f->awaits_receipt) stream_send(&f->stream, &receipt, 1, false);
    hang_up(f);
    free(f->list);
    free(f);
}

/* ---- being asked ---- */

enum forward_purpose forward_sender(const struct web_request *q, bool *yields) {
    const struct web_peers *peers = instances_peers(q->instances);
    char *rest;
    uint64_t id = strtoull(q->forwarded_by, &rest, 16), kind = strtoull(rest, &rest, 16),
             purpose = strtoull(rest, NULL, 16);
    *yields = id < web_peers_own_id(peers);
    if (id == web_peers_own_id(peers) || kind != web_peers_kind(peers) || purpose > FORWARD_CLAIM)
        return FORWARD_FOREIGN;
    return (enum forward_purpose)purpose;
}

static bool wait_for_receipt(struct web_request *q) {
    if (q->wait.fds) return false; /* it has waited */
    q->pauses = true;
    q->wait = (struct wait){RECEIPT_MS, &q->fd, 1};
    return true;
}

void forward_await_receipt(struct web_request *q, char length[FORWARD_LENGTH]) {
    snprintf(length, FORWARD_LENGTH, "%zu", q->json.out.len);
    web_add_header(q, "Ottla-Length", length);
    q->more = wait_for_receipt;
    q->wait = (struct wait){0};
}

bool forward_has_receipt(const struct web_request *q) {
    char byte;
    return socket_recv(q->fd, &byte, 1) == 1 && byte == receipt;
}
