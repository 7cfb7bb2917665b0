/* The header Ottla-Door has the sender's id, its kind and its purpose, in hexadecimal. It grants nothing. */
#include "services/rest/v2/forward.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/http_client.h"
#include "base/io/net/socket.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/http/login.h"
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
    WARNING_MAX = 4096,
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
    struct http_call *call; /* NULL: none */
    struct http_response response;
    struct strbuf warning; /* the answer's Ottla-Warning */
};

static void hang_up(struct forward *f) {
    http_call_end(f->call);
    f->call = NULL;
    http_response_free(&f->response);
    strbuf_free(&f->warning);
}

/* ---- asking ---- */

static void write_url(const struct forward *f, struct web_request *q, struct strbuf *url) {
    const char *host = strstr(f->url, "://") + 3;
    strbuf_add(url, f->url, (size_t)(host - f->url) + strcspn(host, "/?#"));

    if (f->asked == FORWARD_REQUEST) {
        const struct target *t = &q->target;
        for (int i = 0; i < t->parts_n; i++) strbuf_adds(url, v3_path(q, "/%S", &t->parts[i]));
        for (int i = 0; i < t->query_n; i++)
            strbuf_adds(url, v3_path(q, "%s%S=%S", i ? "&" : "?", &t->query[i].name, &t->query[i].value));
    } else {
        struct kstr group = kstr_of(f->group), name = kstr_of(f->name);
        strbuf_adds(url, v3_path(q, "/consumers/%S/instances/%S/subscription", &group, &name));
    }
}

/* Begins to ask the peer at f->url. */
static void ask_peer(struct forward *f, struct web_request *q, enum forward_purpose purpose) {
    f->asked = purpose;
    strbuf_init(&f->warning, WARNING_MAX);

    struct strbuf url, authorization;
    strbuf_init(&url, REQUEST_MAX);
    strbuf_init(&authorization, REQUEST_MAX);
    write_url(f, q, &url);
    web_user_add_authorization(q->user, &authorization);
    char *sender = xasprintf("%" PRIx64 " %" PRIx64 " %x", web_peers_own_id(f->peers),
                             web_peers_kind(f->peers), (unsigned)purpose);

    struct http_request request = {.url = strbuf_ok(&url) ? url.s : "",
                                   .headers = {{"Host", "localhost"},
                                               {"Ottla-Door", sender},
                                               {"Accept", q->accept},
                                               {"Content-Type", q->content_type},
                                               {"Authorization", authorization.s}},
                                   .timeout_ms = QUESTION_MS,
                                   .connect_ms = QUESTION_MS,
                                   .response_max = ANSWER_MAX,
                                   .length_header = "Ottla-Length",
                                   .kept_header = "Ottla-Warning",
                                   .kept_value = &f->warning};
    if (purpose == FORWARD_REQUEST) {
        request.method = web_method_name(q->method);
        request.body = q->body.s;
        request.body_len = (size_t)q->body.len;
        request.timeout_ms = REQUEST_MS;
    }
    f->call = http_call_begin(web_peers_http(f->peers, f->url), &request, &f->response);

    if (authorization.s) explicit_bzero(authorization.s, authorization.len);
    strbuf_free(&authorization);
    strbuf_free(&url);
    free(sender);
}

/* As http_call_step. */
static int step_call(struct forward *f, struct wait *wait) {
    struct strbuf why;
    strbuf_init(&why, SIZE_MAX / 2);
    int err = http_call_step(f->call, wait, &why);

    if (err == OE_CLOSED && !f->response.was_sent)
        LOG_LIMITED(LOG_WARN, "web", "another REST server: %s", strbuf_str(&why));
    strbuf_free(&why);
    return err;
}

/* The call stays open for the receipt. */
static void copy_answer(struct forward *f, struct web_request *q) {
    struct http_response *response = &f->response;
    bool is_kafkas = !strncmp(response->content_type, "application/vnd.kafka.", 22);

    q->type = is_kafkas ? response->content_type : "application/json";
    q->status = response->status;
    strbuf_add(&q->json.out, response->body.s, response->body.len);
    strbuf_free(&response->body);
    if (f->warning.len) web_add_header(q, "Ottla-Warning", strbuf_str(&f->warning));
}

/* err: the result of the call, which has ended. FORWARD_NOWHERE: continue. */
static enum forward_result on_call_over(struct forward *f, struct web_request *q, int err) {
    int status = err ? 0 : f->response.status;
    bool is_miss = status == FORWARD_MISS || status == 401 || status >= 600;
    if (f->asked == FORWARD_REQUEST && !err && !is_miss) {
        copy_answer(f, q);
        return FORWARD_ANSWERED;
    }
    hang_up(f);

    /* A peer that refuses the connection has ended, and its instances with it. */
    if (err == OE_NOTFOUND) return FORWARD_NOWHERE;
    if (f->asked == FORWARD_REQUEST && f->response.was_sent) {
        web_peers_remember(f->peers, f->key, NULL);
        return is_miss ? FORWARD_NOWHERE : FORWARD_UNSURE; /* it may have been done */
    }

    f->is_unsure |= err || status == 429 || (status >= 500 && !is_miss);
    if (status != 204) return FORWARD_NOWHERE;

    web_peers_remember(f->peers, f->key, f->url);
    if (f->purpose == FORWARD_CLAIM) return FORWARD_FOUND;
    ask_peer(f, q, FORWARD_REQUEST);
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
    struct web_peers *peers = instances_peers(q->services->instances);
    char owner[WEB_OWNER];
    web_user_owner(q->users, q->user, owner);
    uint64_t key = hash_bytes(name, strlen(name), hash_bytes(group, strlen(group), web_peers_own_id(peers)));
    *f = (struct forward){.peers = peers,
                          .purpose = purpose,
                          .group = group,
                          .name = name,
                          .key = hash_bytes(owner, strlen(owner), key),
                          .began_ms = clock_mono_ms()};

    if (purpose == FORWARD_REQUEST && web_peers_recall(peers, f->key, f->url))
        ask_peer(f, q, FORWARD_REQUEST);
    return f;
}

enum forward_result forward_step(struct forward *f, struct web_request *q,
                                 void (*again)(struct web_request *q)) {
    for (;;) {
        if (f->call) {
            struct wait wait;
            int err = step_call(f, &wait);
            if (err == OE_AGAIN) {
                if (wait.ms > GLANCE_MS) wait.ms = GLANCE_MS;
                q->holds = f->response.body.cap;
                web_pause(q, again, &wait);
                return FORWARD_WAITS;
            }

            q->holds = 0;
            enum forward_result result = on_call_over(f, q, err);
            if (result != FORWARD_NOWHERE) return result;
        } else if (!has_list(f)) {
            web_pause(q, again, &(struct wait){PAUSE_MS});
            return FORWARD_WAITS;
        } else if (f->next < f->list->n && *f->name) {
            memcpy(f->url, f->list->urls[f->next++], WEB_PEER_URL);
            ask_peer(f, q, f->purpose == FORWARD_CLAIM ? FORWARD_CLAIM : FORWARD_FIND);
        } else {
            return f->is_unsure ? FORWARD_UNSURE : FORWARD_NOWHERE;
        }
    }
}

void forward_end(struct forward *f, bool is_delivered) {
    if (!f) return;
    if (is_delivered && f->call) http_call_acknowledge(f->call, receipt);
    hang_up(f);
    free(f->list);
    free(f);
}

/* ---- being asked ---- */

enum forward_purpose forward_sender(const struct web_request *q, bool *yields) {
    const struct web_peers *peers = instances_peers(q->services->instances);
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
