#include "services/http/exchange.h"

#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/http/framing.h"
#include "base/io/clock.h"
#include "base/io/socket.h"
#include "base/mem.h"
#include "services/http/lenient.h"
#include "services/http/route.h"
#include "services/registry/service.h"

enum {
    BODY_MAX = 1 << 20,
    LARGE_BODY_MAX = 64 << 20,
    DROPPED_MAX = 2 * LARGE_BODY_MAX, /* of a body that was refused */
    ANSWER_MAX = 256 << 20,
    MEMORY_MAX = 1 << 30, /* of a request's arena: what the cluster has answered */
    PIECE = 32 << 10,
    SHORT = 16 << 10,
    SLOWEST_BODY = 1 << 10, /* bytes a second */
    WHY_MAX = 2000,
    CALL_MS = 15000,
    PAUSE_MS = 250,
    WORKERS = 32,
};

enum state { NEW, LOGIN, BODY, REFUSED, WORKING, ANSWERING, DUPLEX };

struct exchange {
    struct web_request q; /* first: a request can be cast to its exchange */
    struct exchanges *all;
    struct lobby *lobby;
    struct MHD_Connection *connection;
    struct http_framing framing;
    const struct route *route;
    enum state state;
    struct job job;
    struct waiter waiter;
    struct holder holder;
    struct duplex *duplex;
    struct strbuf body;
    size_t received;  /* of the body, kept or not */
    int64_t began_ms; /* when its first bytes came, or it was refused */
    struct socket_peer peer;
    int fd;
    size_t sent; /* of the piece in q.json */
    bool ended;  /* there is no other one */
    bool broken; /* there was no memory for the piece */
    int bad_target;
    bool by_console; /* its script asks, and shows a login of its own */
    bool is_head;    /* the answer is sent without its body */
    bool crowded;    /* there was no room for the body */
};

static void on_due(struct waiter *w, bool at_end);

/* ---- before the body ---- */

void *exchange_begin(void *arg, const char *uri, struct MHD_Connection *c) {
    struct exchange *x = xcalloc(1, sizeof *x);
    struct exchange_way *way = arg;
    x->all = way->all;
    x->lobby = &way->lobby;
    x->q.account = body_account_of_everybody(&x->all->bodies);
    x->q.secure = way->secure;
    x->q.budget = &x->all->budget;
    x->connection = c;
    x->fd = -1;
    x->waiter.due = on_due;
    arena_init(&x->q.admin.arena, MEMORY_MAX);
    x->q.admin.fail = web_fail;
    x->q.admin.timeout_ms = CALL_MS;
    json_init(&x->q.json);
    x->q.json.out.limit = ANSWER_MAX;
    x->q.status = 200;
    x->q.type = "application/json";
    strbuf_init(&x->body, BODY_MAX);
    x->bad_target = target_parse(&x->q.target, uri, &x->q.admin.arena);
    return x;
}

static const char *header(struct exchange *x, const char *name) {
    return x->all->library.lookup_connection_value(x->connection, MHD_HEADER_KIND, name);
}

static void read_headers(struct exchange *x) {
    const union MHD_ConnectionInfo *info =
        x->all->library.get_connection_info(x->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    if (info) x->fd = info->connect_fd;
    x->q.host = header(x, "Host");
    x->q.cookie = header(x, "Cookie");
    x->q.authorization = header(x, "Authorization");
    x->q.accept = header(x, "Accept");
    x->q.forwarded_by = header(x, "Ottla-Door");
    x->q.fd = x->fd;
    x->q.instances = x->all->instances;
    x->by_console = header(x, "X-Requested-With") != NULL;
    info = x->all->library.get_connection_info(x->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    if (info) socket_peer_unpack(info->client_addr, &x->peer);
    x->q.client = x->peer.host;
    x->q.users = x->all->users;
    x->q.alerts = x->all->alerts;
    x->q.registry = x->all->registry;
    x->q.content_type = header(x, "Content-Type");
}

static void say_methods(struct exchange *x, unsigned methods) {
    const char *text = "";
    for (int m = 0; m < WEB_METHODS; m++)
        if (methods & 1u << m)
            text = arena_printf(&x->q.admin.arena, "%s%s%s", text, *text ? ", " : "",
                                web_method_name((enum web_method)m));
    web_refuse(&x->q, 405, 0, "this address supports %s", text);
    web_add_header(&x->q, "Allow", text);
}

static bool has_value(struct exchange *x, const char *name, const char *value) {
    const char *found = header(x, name);
    return found && !strcasecmp(found, value);
}

static bool has_header(const struct web_request *q, const char *name) {
    for (int i = 0; i < WEB_HEADERS && q->headers[i].name; i++)
        if (!strcmp(q->headers[i].name, name)) return true;
    return false;
}

/* false: it comes from a page of another site, and is refused. */
static bool admit_page(struct exchange *x) {
    struct guard_request r = {.host = x->q.host,
                              .origin = header(x, "Origin"),
                              .referer = header(x, "Referer"),
                              .fetch_site = header(x, "Sec-Fetch-Site"),
                              .fetch_destination = header(x, "Sec-Fetch-Dest"),
                              .user_agent = header(x, "User-Agent"),
                              .language = header(x, "Accept-Language"),
                              .requested_with = header(x, "X-Requested-With")};
    const char *why = guard_refuses_page(&r, x->q.method, x->route->flags & ROUTE_CONSUMES);
    if (why) web_refuse(&x->q, 403, 0, "%s", why);
    return !why;
}

static void refuse_length(struct exchange *x) {
    web_refuse(&x->q, 413, 0, "the body has more than %zu bytes", x->body.limit);
}

/* false: the body that it announces is too long, and is refused. */
static bool admit_length(struct exchange *x) {
    if (x->route->flags & ROUTE_LARGE) x->body.limit = LARGE_BODY_MAX;
    if (x->route->flags & ROUTE_OPEN) x->q.account = body_account_of_stranger(&x->all->bodies);
    if (x->framing.length > x->body.limit) refuse_length(x);
    return x->framing.length <= x->body.limit;
}

/* Finds the route. false: the answer is there already. */
static bool admit(struct exchange *x, const char *method) {
    struct web_request *q = &x->q;
    unsigned methods = 0;
    int m = web_method_parse(method);
    x->is_head = !strcmp(method, "HEAD");
    q->method = m < 0 ? WEB_METHODS : (enum web_method)m; /* no route has that one */
    const char *why = guard_refuses_host(&x->all->guard, q->host);
    if (x->framing.wrong)
        web_refuse(q, 400, 0, "%s", x->framing.wrong);
    else if (x->bad_target)
        web_refuse(q, 400, 0, "the address cannot be read");
    else if (why)
        web_refuse(q, 403, 0, "%s", why);
    else if (file_answer(q, header(x, "Accept-Encoding"), header(x, "If-None-Match")))
        return false;
    else
        x->route = route_find(q, &methods);
    if (x->route) {
        bool is_own_api = !strncmp(x->route->path, "/api/", strlen("/api/"));
        q->is_lenient = !is_own_api && !has_value(x, "X-Requested-With", "console");
        return admit_page(x) && admit_length(x);
    }
    if (q->status == 200 && methods)
        say_methods(x, methods);
    else if (q->status == 200)
        web_refuse(q, 404, 0, "there is nothing at this address");
    return false;
}

/* ---- logins ---- */

static bool has_session(const struct exchange *x) {
    return !x->q.authorization || !web_users_log_in(x->q.users);
}

static struct web_user *user_of_session(const struct exchange *x, enum web_proof proof) {
    char token[WEB_TOKEN];
    return web_users_by_session(x->q.users, web_session_cookie(x->q.cookie, x->q.host, token), proof);
}

static void refuse_login(struct exchange *x, const char *why) {
    web_refuse(&x->q, 401, 40101, "%s", why);
    /* a browser would ask with a window of its own, before the console can */
    if (!x->by_console) web_add_header(&x->q, "WWW-Authenticate", "Basic realm=\"Kafka\"");
}

/* Sets q.user. false: the answer is there already, unless the proof is WEB_PROOF_AT_ONCE. */
static bool identify(struct exchange *x, enum web_proof proof) {
    struct web_request *q = &x->q;
    struct strbuf why;
    int err = OE_INVALID;
    strbuf_init(&why, WHY_MAX);

    if (has_session(x))
        q->user = user_of_session(x, proof);
    else
        err = web_users_by_authorization(q->users, q->authorization, &(struct web_caller){q->client, proof},
                                         &q->user, &why);

    bool is_refused = !q->user && proof != WEB_PROOF_AT_ONCE;
    if (is_refused && err == OE_INVALID)
        refuse_login(x, why.len ? strbuf_str(&why) : "log in first");
    else if (is_refused)
        web_refuse(q, err == OE_LIMIT ? 429 : 502, 0, "%s", strbuf_str(&why));
    strbuf_free(&why);
    return q->user != NULL;
}

static void forget_user(struct exchange *x) {
    web_user_release(x->q.users, x->q.user);
    x->q.user = NULL;
}

/* Checks the login before the body is read, like identify. The user is looked up again when the body is
 * complete, which may be much later. */
static bool admit_body(struct exchange *x, enum web_proof proof) {
    char owner[WEB_OWNER];
    if (!identify(x, proof)) return false;

    if (*web_user_owner(x->q.users, x->q.user, owner))
        x->q.account = body_account_of_user(&x->all->bodies, hash_bytes(owner, strlen(owner), 0));
    forget_user(x);
    return true;
}

/* Before each further turn of a request. false: it is refused. */
static bool confirm_login(struct exchange *x) {
    if (!web_user_confirm(x->q.users, x->q.user, WEB_PROOF_RECENT)) return true;
    refuse_login(x, "the cluster no longer accepts this login");
    return false;
}

/* Before each further piece of an answer, which may have no end. */
static bool is_still_logged_in(struct exchange *x) {
    if (!has_session(x)) return !web_user_confirm(x->q.users, x->q.user, WEB_PROOF_RECENT);

    struct web_user *user = user_of_session(x, WEB_PROOF_RECENT);
    web_user_release(x->q.users, user);
    return user != NULL;
}

/* ---- on a worker ---- */

static void answer(struct exchange *x) {
    struct web_request *q = &x->q;
    q->body = lenient_utf8((struct kstr){strbuf_str(&x->body), (int32_t)x->body.len}, &q->admin.arena);
    if (x->crowded || !strbuf_ok(&x->body)) {
        web_refuse(q, 503, 0, "the server is busy; try again");
        return;
    }
    if (x->route->flags & ROUTE_OPEN) {
        x->route->answer(q);
        return;
    }
    if (!identify(x, x->route->flags & ROUTE_ACCESS ? WEB_PROOF_FRESH : WEB_PROOF_RECENT)) return;
    q->admin.client = web_user_client(x->all->users, q->user);
    x->route->answer(q);
}

/* A request that waits keeps no client of the cluster. */
static void return_client(struct exchange *x) {
    if (x->q.admin.client) web_user_return(x->all->users, x->q.user, x->q.admin.client);
    x->q.admin.client = NULL;
}

/* After a wait, of which there may be very many: it gets a client, and an arena for this turn alone. */
static struct arena begin_turn(struct exchange *x) {
    struct arena lasting = x->q.admin.arena;
    arena_init(&x->q.admin.arena, MEMORY_MAX);
    x->q.admin.client = web_user_client(x->all->users, x->q.user);
    return lasting;
}

static void end_turn(struct exchange *x, const struct arena *lasting) {
    arena_free(&x->q.admin.arena);
    x->q.admin.arena = *lasting;
    return_client(x);
}

static void answer_again(struct exchange *x) {
    void (*again)(struct web_request * q) = x->q.again;
    if (socket_peer_ended(x->fd)) {
        web_refuse(&x->q, 400, 0, "the client has closed the connection");
        return;
    }
    if (!confirm_login(x)) return;
    struct arena lasting = begin_turn(x);
    x->q.again = NULL;
    again(&x->q);
    end_turn(x, &lasting);
}

/* Says what the answer holds while it waits for its reader. */
static void hold(struct exchange *x) {
    holders_note(&x->all->holders, &x->holder, x->fd, x->q.json.out.cap + x->q.admin.arena.used + x->q.holds);
}

static void refuse_at_end(struct exchange *x) { web_refuse(&x->q, 503, 0, "the server is stopping"); }

/* false: the request pauses, and is no longer this worker's. */
static bool make_answer(struct exchange *x) {
    struct web_request *q = &x->q;
    if (q->again)
        answer_again(x);
    else
        answer(x);
    if (q->again) {
        return_client(x);
        hold(x);
        if (waiting_add(x->all->waiting, &x->waiter, &q->wait)) return false;
        refuse_at_end(x);
    }
    if (!strbuf_ok(&q->json.out) && !q->more)
        web_refuse(q, 507, 0, "the answer has more than %d MiB; ask for less", ANSWER_MAX >> 20);
    return true;
}

static void work(struct job *j) {
    struct exchange *x = container_of(j, struct exchange, job);
    if (x->state == LOGIN) {
        admit_body(x, WEB_PROOF_RECENT);
    } else if (x->state == WORKING) {
        if (!make_answer(x)) return;
        x->ended = !x->q.more;
    } else if (!is_still_logged_in(x)) {
        x->broken = true; /* the status has been sent, so only a break tells that the answer is not whole */
    } else {
        x->q.pauses = false;
        x->q.json.comma = false;
        x->ended = socket_peer_ended(x->fd) || !x->q.more(&x->q);
        x->broken = !strbuf_ok(&x->q.json.out);
    }
    hold(x);
    x->all->library.resume_connection(x->connection);
}

/* false: the web process closes. */
static bool submit(struct exchange *x) {
    mutex_lock(&x->all->gate);
    bool is_open = !x->all->closing;
    if (is_open) {
        x->all->library.suspend_connection(x->connection);
        /* long answers do not keep short ones waiting */
        x->job = (struct job){.work = work, .lane = x->state == ANSWERING ? &x->all->workers : NULL};
        if (x->q.pauses)
            waiting_add(x->all->waiting, &x->waiter, x->q.wait.ms ? &x->q.wait : &(struct wait){PAUSE_MS});
        else
            workers_submit(x->all->workers, &x->job);
    }
    mutex_unlock(&x->all->gate);
    return is_open;
}

/* Its pause is over, or there is no more time for the answer. */
static void on_due(struct waiter *w, bool at_end) {
    struct exchange *x = container_of(w, struct exchange, waiter);
    x->job.lane = &x->all->workers;
    if (at_end) {
        if (x->state == WORKING) refuse_at_end(x);
        x->ended = true;
        x->all->library.resume_connection(x->connection);
    } else {
        workers_submit(x->all->workers, &x->job);
    }
}

static void release(struct web_request *q) {
    struct exchange *x = (struct exchange *)q;
    if (q->done) q->done(q);
    return_client(x);
    web_user_release(x->all->users, q->user);
    body_account_hold(&x->q.account, 0);
    web_forget_body(q);
    strbuf_free(&x->body);
    strbuf_free(&q->json.out);
    arena_free(&q->admin.arena);
    free(x);
}

/* ---- streams ---- */

static bool take_turn(struct web_request *q, bool first) {
    struct exchange *x = (struct exchange *)q;
    if (first) {
        answer(x);
        return_client(x);
        return q->more != NULL;
    }
    if (!confirm_login(x)) return false;
    struct arena lasting = begin_turn(x);
    bool goes_on = q->more(q);
    end_turn(x, &lasting);
    return goes_on;
}

static void suspend(struct web_request *q) {
    struct exchange *x = (struct exchange *)q;
    x->all->library.suspend_connection(x->connection);
}

static void resume(struct web_request *q) {
    struct exchange *x = (struct exchange *)q;
    x->all->library.resume_connection(x->connection);
}

/* A body of a stated length is answered at its end: proxies stop sending one when the answer begins. */
static bool is_stream(struct exchange *x, const char *version) {
    return x->route->flags & ROUTE_STREAM && !strcmp(version, MHD_HTTP_VERSION_1_1) && x->framing.is_chunked;
}

/* false: the answer is there already. */
static bool begin_stream(struct exchange *x) {
    x->state = DUPLEX;
    x->duplex = duplex_begin(x->all->duplexes, &x->q, x->fd, has_value(x, "Expect", "100-continue"));
    if (!x->duplex) web_refuse(&x->q, 503, 0, "the server is busy; try again");
    return x->duplex != NULL;
}

/* ---- all ---- */

int exchanges_open(struct exchanges *all) {
    all->workers = workers_create(WORKERS);
    all->duplexes = duplexes_create(&(struct duplexes_options){.workers = all->workers,
                                                               .holders = &all->holders,
                                                               .unread_max = LARGE_BODY_MAX,
                                                               .idle_ms = all->settings.idle_ms,
                                                               .turn = take_turn,
                                                               .suspend = suspend,
                                                               .resume = resume,
                                                               .release = release});
    all->waiting = waiting_create();
    return all->waiting ? 0 : OE_LIMIT;
}

void exchanges_close(struct exchanges *all) {
    mutex_lock(&all->gate);
    all->closing = true;
    mutex_unlock(&all->gate);
    if (all->duplexes) duplexes_close(all->duplexes);
    waiting_close(all->waiting);
    if (all->workers) workers_destroy(all->workers); /* resumes what is suspended */
}

/* ---- the answer ---- */

static ssize_t read_piece(void *arg, uint64_t at, char *to, size_t room) {
    struct exchange *x = arg;
    size_t left = x->q.json.out.len - x->sent, n = left < room ? left : room;
    if (x->broken) return MHD_CONTENT_READER_END_WITH_ERROR;
    if (n) {
        memcpy(to, x->q.json.out.s + x->sent, n);
        x->sent += n;
        hold(x);
        return (ssize_t)n;
    }
    strbuf_free(&x->q.json.out);
    x->sent = 0;
    holders_note(&x->all->holders, &x->holder, x->fd, 0); /* now the reader waits for the web process */
    if (x->ended) return MHD_CONTENT_READER_END_OF_STREAM;
    return submit(x) ? 0 : MHD_CONTENT_READER_END_WITH_ERROR;
}

static enum MHD_Result send_answer(struct exchange *x) {
    const struct microhttpd *l = &x->all->library;
    struct web_request *q = &x->q;
    size_t len = q->json.out.len;
    /* a short answer leaves with its header, in one system call */
    struct MHD_Response *r =
        x->ended && len <= SHORT
            ? l->create_response_from_buffer(len, q->json.out.s, MHD_RESPMEM_PERSISTENT)
            : l->create_response_from_callback(x->ended ? len : MHD_SIZE_UNKNOWN, PIECE, read_piece, x, NULL);
    if (!r) return MHD_NO;
    x->state = ANSWERING;
    l->add_response_header(r, "Content-Type", q->type);
    for (const struct web_header *h = guard_headers; h->name; h++)
        if (!has_header(q, h->name)) l->add_response_header(r, h->name, h->value);
    if (x->framing.is_last) l->add_response_header(r, "Connection", "close");
    for (int i = 0; i < WEB_HEADERS && q->headers[i].name; i++)
        l->add_response_header(r, q->headers[i].name, q->headers[i].value);
    enum MHD_Result result = l->queue_response(x->connection, (unsigned)q->status, r);
    l->destroy_response(r);
    return result;
}

/* A schema by id is asked for too often for a trip to a worker. false: it needs one. */
static bool answer_at_once(struct exchange *x) {
    if (x->route->answer != sr_by_id || x->received) return false;
    x->ended = identify(x, WEB_PROOF_AT_ONCE) && registry_by_id_at_once(&x->q);
    if (!x->ended) forget_user(x);
    return x->ended;
}

/* ---- the body ---- */

static void drop_body(struct exchange *x) {
    body_account_hold(&x->q.account, 0);
    strbuf_free(&x->body);
}

static void take_body(struct exchange *x, const char *bytes, size_t n) {
    if (x->crowded) return;
    strbuf_add(&x->body, bytes, n);
    x->crowded = !body_account_hold(&x->q.account, x->body.cap);
    if (x->crowded) drop_body(x);
}

/* The HTTP server would either wait for the body's end, which may never come, or close the connection, and
 * many clients read only when they have sent all. So this goes straight to the socket. */
static void refuse_early(struct exchange *x) {
    struct web_request *q = &x->q;
    struct strbuf text;
    strbuf_init(&text, SHORT);
    strbuf_addf(&text, "HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Type: %s\r\nContent-Length: %zu\r\n",
                q->status, x->all->library.get_reason_phrase_for((unsigned)q->status), q->type,
                q->json.out.len);
    guard_write_headers(q, &text);
    strbuf_addf(&text, "\r\n%s", x->is_head ? "" : strbuf_str(&q->json.out));
    socket_send(x->fd, text.s, text.len, false);
    strbuf_free(&text);

    /* The end of this socket would close an HTTPS connection in both directions. */
    if (!q->secure) socket_end_sending(x->fd);
    drop_body(x);
    x->state = REFUSED;
    x->began_ms = clock_mono_ms();
    lobby_return(x->lobby, x->connection);
}

/* Sends the answer that the header alone has got. */
static enum MHD_Result answer_header(struct exchange *x) {
    bool sends_body = http_has_body(&x->framing) && !has_value(x, "Expect", "100-continue");
    if (x->q.status >= 400 && sends_body && !x->framing.wrong && x->framing.length <= DROPPED_MAX) {
        refuse_early(x);
        return MHD_YES;
    }
    x->ended = true;
    return send_answer(x);
}

/* From now on the HTTP server asks for the body. A request without a login may still lose its place. */
static enum MHD_Result await_body(struct exchange *x, const char *version) {
    if (!(x->route->flags & ROUTE_OPEN)) lobby_leave(x->lobby, x->connection);
    x->state = BODY;
    return !is_stream(x, version) || begin_stream(x) ? MHD_YES : answer_header(x);
}

static enum MHD_Result on_header(struct exchange *x, const char *method, const char *version) {
    read_headers(x);
    x->framing = http_framing_of(&x->all->library, x->connection, version);
    if (!admit(x, method)) return answer_header(x);
    if (!http_has_body(&x->framing) || x->route->flags & ROUTE_OPEN) return await_body(x, version);
    if (admit_body(x, WEB_PROOF_AT_ONCE)) return await_body(x, version);
    x->state = LOGIN;
    return submit(x) ? MHD_YES : MHD_NO;
}

/* false: the connection is to be closed. */
static bool on_body(struct exchange *x, const char *bytes, size_t n) {
    int64_t now = clock_mono_ms(), idle_ms = x->all->settings.idle_ms;
    if (!x->began_ms) x->began_ms = now;
    x->received += n;
    if (x->state == REFUSED) return now - x->began_ms <= idle_ms && x->received <= DROPPED_MAX;

    bool is_late = now - x->began_ms > idle_ms + (int64_t)(x->received / SLOWEST_BODY) * 1000;
    if (x->received > x->body.limit)
        refuse_length(x);
    else if (is_late)
        web_refuse(&x->q, 408, 0, "the body arrives too slowly");
    else
        take_body(x, bytes, n);
    if (x->q.status != 200) refuse_early(x);
    return !is_late;
}

enum MHD_Result exchange_step(void *arg, struct MHD_Connection *c, const char *url, const char *method,
                              const char *version, const char *body, size_t *body_n, void **state) {
    struct exchange *x = *state;
    size_t n = *body_n;
    *body_n = 0;
    switch (x->state) {
    case NEW: return on_header(x, method, version);
    case LOGIN: return x->q.status == 200 ? await_body(x, version) : answer_header(x);
    case BODY:
    case REFUSED:
        if (n) return on_body(x, body, n) ? MHD_YES : MHD_NO;
        if (x->state == REFUSED) return MHD_NO;
        if (answer_at_once(x)) return send_answer(x);
        lobby_leave(x->lobby, c);
        x->state = WORKING;
        return submit(x) ? MHD_YES : MHD_NO;
    case DUPLEX: {
        enum duplex_verdict verdict = duplex_step(x->duplex, body, n);
        if (verdict != DUPLEX_ANSWER) return verdict == DUPLEX_GO_ON ? MHD_YES : MHD_NO;
        x->ended = true;
        return send_answer(x);
    }
    default: return send_answer(x);
    }
}

void exchange_end(void *arg, struct MHD_Connection *c, void **state, enum MHD_RequestTerminationCode why) {
    struct exchange *x = *state;
    if (!x) return;
    lobby_return(x->lobby, c);
    holders_note(&x->all->holders, &x->holder, x->fd, 0);
    if (x->duplex) {
        duplex_end(x->duplex);
    } else {
        x->q.is_delivered = why == MHD_REQUEST_TERMINATED_COMPLETED_OK && !x->is_head;
        release(&x->q);
    }
    *state = NULL;
}
