#include "services/http/exchange.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/hashmap.h"
#include "base/http/framing.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "client/admin/pool.h"
#include "services/http/clusters.h"
#include "services/http/iceberg.h"
#include "services/http/lenient.h"
#include "services/http/login.h"
#include "services/http/proxy.h"

enum {
    BODY_MAX = 1 << 20,
    LARGE_BODY_MAX = 64 << 20,
    DROPPED_MAX = 2 * LARGE_BODY_MAX, /* the most bytes of a refused body that are read and discarded */
    ANSWER_MAX = 256 << 20,
    MEMORY_MAX = 1 << 30, /* limits a request's arena, which holds the cluster's answers */
    SEND_BUFFER = 32 << 10,
    SHORT_ANSWER = 16 << 10,
    SLOWEST_BODY = 1 << 10, /* bytes a second */
    CALL_MS = 15000,
    PAUSE_MS = 250,
    LONG_QUEUED_MS = 5000,
};

enum state { NEW, LOGIN, BODY, REFUSED, WORKING, ANSWERING, DUPLEX };

struct exchange {
    struct web_request q;
    enum state state;
    struct exchanges *all;
    struct lobby *lobby;
    struct MHD_Connection *connection;
    struct socket_peer peer;
    int64_t arrived_ns, answered_ns; /* when its header came, and when its answer began; 0: not yet */
    size_t counted_bytes;            /* in the figures */

    /* the header */
    bool has_bad_target, path_ends_with_slash, is_http_1_0;
    bool is_head; /* the answer is sent without its body */
    struct http_framing framing;
    struct web_url host, base; /* q.host and q.base */
    struct proxy_headers proxy;
    bool has_unknown_name; /* proxy.host is not one of the server's names */
    const struct route *route;

    /* the body */
    struct strbuf body;
    size_t received;      /* bytes, kept or not */
    int64_t began_ms;     /* when its first bytes came, or it was refused */
    bool is_body_dropped; /* there was no room for it */
    struct duplex *duplex;

    /* the answer, whose current piece is in q.json */
    struct job job;
    int64_t queued_ns; /* when the job was */
    struct waiter waiter;
    struct holder holder;
    size_t sent; /* bytes of the piece */
    bool is_last_piece;
    bool is_broken; /* it cannot be completed */

    uint64_t path_hash; /* for the refusals */
};

static struct exchange *exchange_of(struct web_request *q) { return container_of(q, struct exchange, q); }

static void suspend_connection(struct web_request *q) {
    struct exchange *x = exchange_of(q);
    x->all->library.suspend_connection(x->connection);
}

static void resume_connection(struct web_request *q) {
    struct exchange *x = exchange_of(q);
    x->all->library.resume_connection(x->connection);
}

static void reject_as_busy(struct exchange *x) { web_refuse(&x->q, 503, 0, "the server is busy; try again"); }

static void reject_as_stopping(struct exchange *x) { web_refuse(&x->q, 503, 0, "the server is stopping"); }

static void reject_long_body(struct exchange *x) {
    bool follows_memory = x->body.limit == x->all->large_body_max && x->body.limit < LARGE_BODY_MAX;
    web_refuse(&x->q, 413, 0, "the body has more than %zu bytes%s", x->body.limit,
               follows_memory ? ", a sixteenth of " CONFIG_REST "memory.bytes" : "");
}

/* ---- its tenant, and the figures ---- */

static struct service_figures *figures_of(const struct exchange *x) {
    return &x->q.service_host->figures->services[x->q.service];
}

static void count_memory(struct exchange *x, size_t bytes) {
    figures_of(x)->request_bytes += (int64_t)bytes - (int64_t)x->counted_bytes;
    x->counted_bytes = bytes;
}

static void count_request(struct exchange *x) {
    struct service_figures *figures = figures_of(x);
    if (!x->arrived_ns) return;

    figures->active--;
    figures->requests++;
    if (x->q.status >= 500)
        service_figures_note_error(figures, clock_mono_ms());
    else if (x->q.status >= 400)
        figures->client_errors++;

    if (!x->answered_ns || x->duplex) return;
    mutex_lock(&x->all->lock);
    histogram_record(&figures->times, x->answered_ns - x->arrived_ns);
    mutex_unlock(&x->all->lock);
}

/* Refusals are explained by what was done to a subject of that name, so only one cluster's are kept. */
static void count_refusal(struct exchange *x) {
    if (x->q.service_host->cluster_name) return;

    int32_t code = refusal_code_of(&x->q), cause = refusal_cause_of(&x->q);
    if (!code && !cause) return;

    mutex_lock(&x->all->lock);
    if (cause) refusals_note_cause(&x->all->refusals, &x->q, cause);
    if (code) refusals_note(&x->all->refusals, &x->q, x->path_hash, code, figures_of(x));
    mutex_unlock(&x->all->lock);
}

static void leave_tenant(struct exchange *x) {
    if (x->q.tenant) x->q.tenant->requests--;
    tenant_release(&x->all->host->tenants, x->q.tenant);
    x->holder.tenant = x->q.tenant = NULL;
}

static void reject_as_too_many(struct exchange *x, const char *why) {
    web_refuse(&x->q, 429, 0, "this %s has too many requests in progress%s; try again when some have ended",
               x->q.tenant->is_user ? "user" : "address", why);
    web_add_header(&x->q, "Retry-After", "1");
}

/* Users of two clusters are two tenants, even if they have the same name. */
static struct tenant *hold_tenant(struct exchange *x) {
    struct web_request *q = &x->q;
    const char *cluster = q->service_host->cluster_name;
    char owner[WEB_OWNER] = "", in_cluster[WEB_OWNER + WEB_CLUSTER_NAME_MAX + 8];
    if (q->user) web_user_owner(q->users, q->user, owner);
    if (!cluster || !*owner) return tenant_hold(&x->all->host->tenants, owner, q->client);

    snprintf(in_cluster, sizeof in_cluster, "in %s %s", cluster, owner);
    return tenant_hold(&x->all->host->tenants, in_cluster, q->client);
}

/* The request becomes one of its user, or of its address if it has none. It holds no memory yet. Forgets the
 * user, which is looked up again when the route is called. false: an error answer is set. */
static bool join_tenant(struct exchange *x) {
    struct web_request *q = &x->q;
    leave_tenant(x);
    x->holder.tenant = q->tenant = hold_tenant(x);
    web_forget_user(q);

    int quarters = q->service == SERVICE_REGISTRY ? 3 : 2;
    if (++q->tenant->requests > x->lobby->places * quarters / 4) {
        reject_as_too_many(x, "");
        leave_tenant(x);
        return false;
    }

    if (!(x->route->flags & ROUTE_OPEN)) q->account = body_account_of_tenant(&x->all->bodies, q->tenant);
    return true;
}

/* The same without asking the cluster. */
static bool join_remembered_tenant(struct exchange *x) {
    if (!(x->route->flags & ROUTE_OPEN)) web_identify(&x->q, WEB_PROOF_NONE);
    return join_tenant(x);
}

static bool awaits_login(const struct exchange *x) {
    return !x->q.tenant->is_user && web_users_log_in(x->q.users) && !(x->route->flags & ROUTE_OPEN);
}

/* The registry's requests are short, and need little. A deletion frees something. */
static bool check_strain(struct exchange *x) {
    if (x->q.service == SERVICE_REGISTRY || x->q.method == WEB_DELETE) return true;
    if (!service_host_is_strained_by(x->all->host, x->q.tenant)) return true;

    reject_as_too_many(x, ", and the server is short of memory or file descriptors");
    return false;
}

/* A request may have waited long for its turn. Some clients close their side as soon as they have sent it, so
 * that alone does not show that they have given up. */
static bool check_still_wanted(struct exchange *x) {
    mutex_lock(&x->all->lock);
    bool is_stopping = x->all->draining;
    mutex_unlock(&x->all->lock);

    if (is_stopping)
        reject_as_stopping(x);
    else if (clock_mono_ns() - x->queued_ns > LONG_QUEUED_MS * INT64_C(1000000) && socket_peer_ended(x->q.fd))
        web_refuse(&x->q, 400, 0, "the client has closed the connection");
    return x->q.status == 200;
}

/* Each cluster has its own workers, so one that does not answer delays no other. */
static void queue_job(struct exchange *x, enum tenant_work work) {
    struct service_host *host = x->q.service_host;
    x->queued_ns = clock_mono_ns();
    x->job.lane = tenant_lane(x->q.tenant, x->q.service, work);
    workers_submit(x->q.service == SERVICE_REGISTRY ? host->registry_workers : host->workers, &x->job);
}

/* ---- the header: is the request allowed at all? ---- */

static const char *header(struct exchange *x, const char *name) {
    return x->all->library.lookup_connection_value(x->connection, MHD_HEADER_KIND, name);
}

static bool header_is(struct exchange *x, const char *name, const char *value) {
    const char *found = header(x, name);
    return found && !strcasecmp(found, value);
}

static enum MHD_Result note_proxy_header(void *arg, enum MHD_ValueKind kind, const char *name,
                                         const char *value) {
    proxy_note_header(arg, name, value ? value : "");
    return MHD_YES;
}

static void find_client(struct exchange *x) {
    x->proxy.settings = &x->q.settings->proxy;
    x->all->library.get_connection_values(x->connection, MHD_HEADER_KIND, note_proxy_header, &x->proxy);
    x->q.client = proxy_visitor(&x->proxy, x->peer.host);

    bool is_ignored = x->proxy.has_address && !proxy_is_trusted(x->proxy.settings, x->peer.host);
    if (is_ignored && !atomic_exchange(&x->all->has_warned_of_proxy, true))
        LOG_WARN("web",
                 "%s sends the header %s, which is ignored. If that is your proxy, add it to " CONFIG_REST
                 "trusted.proxies: until then, its visitors share one limit on failed logins, and the audit "
                 "log cannot tell their addresses",
                 x->peer.host, x->proxy.settings->address_header);
}

/* A listener's address does not show these two, because a proxy may publish it, or end TLS before it. */
static void warn_of_exposure(struct exchange *x) {
    const struct web_request *q = &x->q;
    if (!q->users) return;

    bool logs_in = web_users_log_in(q->users), is_proxied = x->proxy.has_address || x->proxy.host.len > 0;
    if (!logs_in && is_proxied && !atomic_exchange(&x->all->has_warned_of_open_proxy, true))
        LOG_WARN("web",
                 "no login is required, so anyone whom the proxy at %s lets in has all the rights of this "
                 "process; `ottla secure` gives a cluster logins",
                 x->peer.host);

    bool is_https = q->secure || x->base.is_https || (q->origin && str_begins_with(q->origin, "https:"));
    bool may_have_password = logs_in && (q->authorization || q->method == WEB_POST);
    if (may_have_password && !is_https && !connect_is_loopback(q->client) &&
        !atomic_exchange(&x->all->has_warned_of_plain_login, true))
        LOG_WARN(
            "web",
            "%s logs in over plain HTTP, so anyone who can read that traffic gets its password. Serve HTTPS "
            "with --certificate, or let your proxy end TLS and send X-Forwarded-Proto",
            q->client);
}

/* After x->host was read. */
static void find_base(struct exchange *x) {
    struct web_url asked;
    bool has_host = web_url_parse_authority(x->proxy.host, &asked);
    x->has_unknown_name = has_host && !guard_knows_name(&x->all->guard, asked.name);
    if (x->has_unknown_name && !atomic_exchange(&x->all->has_warned_of_name, true))
        LOG_WARN("web", "%s forwards requests for %s, which is ignored: %s", x->peer.host, asked.name,
                 x->all->guard.unknown_name);

    x->base = x->host;
    x->base.is_https = x->q.secure;
    proxy_find_public_url(&x->proxy, has_host && !x->has_unknown_name, &x->base);

    /* A proxy that names the prefix has taken it off the path already. */
    if (!x->proxy.prefix.len) target_drop_prefix(&x->q.target, x->base.path);
}

static void read_header(struct exchange *x, const char *method, const char *version) {
    const struct microhttpd *library = &x->all->library;
    struct web_request *q = &x->q;

    const union MHD_ConnectionInfo *info =
        library->get_connection_info(x->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    if (info) q->fd = info->connect_fd;
    info = library->get_connection_info(x->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    if (info) socket_peer_unpack(info->client_addr, &x->peer);
    find_client(x);

    q->method = web_method_parse(method);
    x->is_head = !strcmp(method, "HEAD");
    x->is_http_1_0 = !strcmp(version, MHD_HTTP_VERSION_1_0);
    x->framing = http_framing_of(library, x->connection, version);

    q->origin = header(x, "Origin");
    q->page_path = header(x, "Ottla-Path");
    q->cookie = header(x, "Cookie");
    q->authorization = header(x, "Authorization");
    q->accept = header(x, "Accept");
    q->content_type = header(x, "Content-Type");
    q->forwarded_by = header(x, "Ottla-Door");
    q->by_script = header(x, "X-Requested-With") != NULL;
    q->by_browser = header_is(x, "X-Requested-With", "console") ||
                    guard_is_browser(header(x, "User-Agent"), header(x, "Accept-Language"));
}

/* Each check_* and find_route returns false if it has set an error answer. */

static bool check_syntax_and_host(struct exchange *x) {
    const struct guard *guard = &x->all->guard;
    const char *host = header(x, "Host");

    if (x->framing.wrong)
        web_refuse(&x->q, 400, 0, "%s", x->framing.wrong);
    else if (x->has_bad_target)
        web_refuse(&x->q, 400, 0, "the address cannot be read");
    else if (!host)
        web_refuse(&x->q, 403, 0, "the header Host is missing");
    else if (!web_url_parse_authority(kstr_of(host), &x->host) || !guard_knows_name(guard, x->host.name))
        web_refuse(&x->q, 403, 0, "%s", guard->unknown_name);
    return x->q.status == 200;
}

static void reject_method(struct web_request *q, unsigned methods) {
    const char *allowed = "";
    for (enum web_method m = WEB_GET; m < WEB_METHODS; m++)
        if (methods & 1u << m)
            allowed =
                arena_printf(&q->admin.arena, "%s%s%s", allowed, *allowed ? ", " : "", web_method_name(m));

    web_refuse(q, 405, 0, "this address supports %s", allowed);
    web_add_header(q, "Allow", allowed);
}

static bool find_route(struct exchange *x) {
    unsigned methods;
    x->route = route_find(&x->all->site, &x->q, &methods);
    if (x->route) {
        x->q.service = x->route->service;
        return web_cluster_has_route(&x->q, x->route);
    }

    if (web_is_for_iceberg(&x->q) && x->q.method != WEB_GET)
        web_refuse(&x->q, 403, 0,
                   "This catalog is read-only. To change tables, give their sink an "
                   "outside catalog with iceberg.catalog.uri.");
    else if (methods)
        reject_method(&x->q, methods);
    else
        web_refuse(&x->q, 404, 0, "there is nothing at this address");
    return false;
}

/* Does it come from a page of another site? */
static bool check_origin(struct exchange *x) {
    struct guard_request r = {.host = x->q.host,
                              .base = x->q.base,
                              .has_unknown_name = x->has_unknown_name,
                              .is_http_1_0 = x->is_http_1_0,
                              .origin = x->q.origin,
                              .referer = header(x, "Referer"),
                              .fetch_site = header(x, "Sec-Fetch-Site"),
                              .fetch_destination = header(x, "Sec-Fetch-Dest"),
                              .user_agent = header(x, "User-Agent"),
                              .language = header(x, "Accept-Language"),
                              .requested_with = header(x, "X-Requested-With")};

    const char *why = guard_refuses_page(&x->all->guard, &r, x->q.method, x->route->flags & ROUTE_CONSUMES);
    if (why) web_refuse(&x->q, 403, 0, "%s", why);

    if (x->proxy.host.len <= 0 && guard_is_blind_to_proxy(&x->all->guard, &r) &&
        !atomic_exchange(&x->all->has_warned_of_rebinding, true))
        LOG_WARN(
            "web",
            "the proxy at %s replaces the header Host, and nobody logs in here, so a page on another site "
            "could read through it (DNS rebinding). Let the proxy keep Host or send X-Forwarded-Host, or use "
            "HTTPS",
            x->peer.host);
    return !why;
}

static bool check_announced_length(struct exchange *x) {
    if (x->framing.length <= x->body.limit) return true;
    reject_long_body(x);
    return false;
}

/* Finds the route, and applies its rules. false: the answer is there already, as a file or an error. */
static bool admit_header(struct exchange *x) {
    struct web_request *q = &x->q;

    if (!check_syntax_and_host(x)) return false;
    find_base(x);
    if (!web_choose_cluster(q, &x->base, x->path_ends_with_slash)) return false;
    if (x->all->site.answer_file(q, header(x, "Accept-Encoding"), header(x, "If-None-Match"))) return false;
    if (!find_route(x)) return false;
    warn_of_exposure(x);
    if (route_makes_changes(x->route) && !web_may_change(q)) return false;

    /* pyiceberg sends this when it has been given no login. */
    if (web_is_for_iceberg(q) && header_is(x, "Authorization", "Bearer None")) q->authorization = NULL;

    bool is_own_api = !strncmp(x->route->path, "/api/", strlen("/api/"));
    q->is_lenient = !is_own_api && !header_is(x, "X-Requested-With", "console");
    if (x->route->flags & ROUTE_LARGE) x->body.limit = x->all->large_body_max;

    return check_origin(x) && check_announced_length(x);
}

/* Checks the login, before a body is read, and makes the request one of that user. */
static bool log_in(struct exchange *x) { return web_identify(&x->q, WEB_PROOF_RECENT) && join_tenant(x); }

/* ---- on a worker: calling the route ---- */

/* The console's views probe. Programs that use the REST APIs are clients like any other. */
static void take_client(struct web_request *q) {
    bool is_of_console = q->by_script || (q->target.parts_n > 0 && kstr_is(q->target.parts[0], "api"));

    q->admin.client = client_pool_take(web_user_pool(q->user, q->service));
    client_set_probing(q->admin.client, is_of_console && q->method == WEB_GET);

    /* For the audit log, since the cluster sees only this process. Consumers' commits are no changes. */
    if (!web_is_for_consumers(q)) client_set_origin(q->admin.client, q->client);
}

/* The first call of the route, with the whole body or, for a stream, without one. */
static void call_route(struct exchange *x) {
    struct web_request *q = &x->q;

    q->body = lenient_utf8((struct kstr){strbuf_str(&x->body), (int32_t)x->body.len}, &q->admin.arena);
    if (x->is_body_dropped || !strbuf_ok(&x->body)) {
        reject_as_busy(x);
        return;
    }
    if (!check_still_wanted(x) || !check_strain(x)) return;

    if (!(x->route->flags & ROUTE_OPEN)) {
        if (!web_identify(q, x->route->flags & ROUTE_ACCESS ? WEB_PROOF_FRESH : WEB_PROOF_RECENT)) return;
        take_client(q);
    }
    x->route->answer(q);
}

/* A request that waits keeps no client of the cluster. */
static void return_client(struct web_request *q) {
    if (!q->admin.client) return;

    web_user_return(q->users, q->user, q->service, q->admin.client);
    q->admin.client = NULL;
}

/* A turn is a further call of the route after a wait. There may be very many, so each has an arena of its
 * own. Returns the request's arena, for end_turn. */
static struct arena begin_turn(struct web_request *q) {
    struct arena of_request = q->admin.arena;

    arena_init(&q->admin.arena, MEMORY_MAX);
    take_client(q);
    return of_request;
}

static void end_turn(struct web_request *q, const struct arena *of_request) {
    arena_free(&q->admin.arena);
    q->admin.arena = *of_request;
    return_client(q);
}

/* Resumes after web_pause. */
static void call_route_again(struct web_request *q) {
    if (socket_peer_ended(q->fd)) {
        web_refuse(q, 400, 0, "the client has closed the connection");
        return;
    }
    if (!web_confirm_login(q)) return;

    typeof(q->again) again = q->again;
    struct arena of_request = begin_turn(q);
    q->again = NULL;
    again(q);
    end_turn(q, &of_request);
}

/* Reports the memory that the answer holds while it waits for its reader. */
static void note_held_memory(struct exchange *x) {
    const struct web_request *q = &x->q;
    size_t bytes = q->json.out.cap + q->admin.arena.used + q->holds;
    holders_note(&x->all->holders, &x->holder, q->fd, bytes);
    count_memory(x, bytes + x->body.cap);
}

/* Makes the answer, or its first piece. false: the request pauses, and this worker must not touch it
 * again. */
static bool make_answer(struct exchange *x) {
    struct web_request *q = &x->q;

    if (q->again)
        call_route_again(q);
    else
        call_route(x);

    if (q->again) {
        return_client(q);
        note_held_memory(x);
        if (waiting_add(q->service_host->waiting, &x->waiter, &q->wait)) return false;
        reject_as_stopping(x);
    }

    if (!strbuf_ok(&q->json.out) && !q->more)
        web_refuse(q, 507, 0, "the response exceeds %d MiB; request less data", ANSWER_MAX >> 20);
    if (x->is_head && q->status == 200 && web_is_for_iceberg(q)) {
        q->status = 204;
        strbuf_reset(&q->json.out);
    }
    x->is_last_piece = !q->more;
    return true;
}

static void make_next_piece(struct exchange *x) {
    struct web_request *q = &x->q;

    /* The status has been sent, so only a broken connection can show that the answer is incomplete. */
    if (!web_is_still_logged_in(q)) {
        x->is_broken = true;
        return;
    }

    q->pauses = false;
    q->json.comma = false;
    x->is_last_piece = socket_peer_ended(q->fd) || !q->more(q);
    x->is_broken = !strbuf_ok(&q->json.out);
}

static void run_job(struct job *job) {
    struct exchange *x = container_of(job, struct exchange, job);
    log_set_cluster(x->q.service_host->cluster_name);

    if (x->state == LOGIN) {
        log_in(x);
    } else if (x->state == WORKING && awaits_login(x)) {
        if (log_in(x)) {
            queue_job(x, TENANT_REQUESTS);
            return;
        }
        x->is_last_piece = true;
    } else if (x->state == WORKING) {
        if (!make_answer(x)) return;
    } else {
        make_next_piece(x);
    }

    note_held_memory(x);
    resume_connection(&x->q);
}

/* Suspends the connection, and gives the request to a worker: at once, or after the pause that it has asked
 * for. false: the server is stopping. */
static bool submit_to_worker(struct exchange *x) {
    struct service_host *host = x->q.service_host;

    mutex_lock(&x->all->lock);
    bool is_open = !x->all->draining;
    if (is_open) {
        suspend_connection(&x->q);
        x->job = (struct job){.work = run_job};
        if (x->q.pauses)
            waiting_add(host->waiting, &x->waiter, x->q.wait.ms ? &x->q.wait : &(struct wait){PAUSE_MS});
        else
            queue_job(x, x->state == ANSWERING ? TENANT_TURNS : TENANT_REQUESTS);
    }
    mutex_unlock(&x->all->lock);
    return is_open;
}

/* On the host's thread for waiting. */
static void on_pause_over(struct waiter *waiter, bool is_stopping) {
    struct exchange *x = container_of(waiter, struct exchange, waiter);

    if (is_stopping) {
        if (x->state == WORKING) reject_as_stopping(x);
        x->is_last_piece = true;
        resume_connection(&x->q);
        return;
    }

    queue_job(x, TENANT_TURNS);
}

/* ---- sending the answer ---- */

/* libmicrohttpd wants more bytes of a long answer. */
static ssize_t copy_from_piece(void *arg, uint64_t at, char *to, size_t room) {
    struct exchange *x = arg;
    struct strbuf *piece = &x->q.json.out;
    if (x->is_broken) return MHD_CONTENT_READER_END_WITH_ERROR;

    size_t left = piece->len - x->sent, n = left < room ? left : room;
    if (n) {
        memcpy(to, piece->s + x->sent, n);
        x->sent += n;
        note_held_memory(x);
        return (ssize_t)n;
    }

    /* The piece is sent. From now on the reader waits for us, so it must not be dropped for being slow. */
    strbuf_free(piece);
    x->sent = 0;
    holders_note(&x->all->holders, &x->holder, x->q.fd, 0);

    if (x->is_last_piece) return MHD_CONTENT_READER_END_OF_STREAM;
    return submit_to_worker(x) ? 0 : MHD_CONTENT_READER_END_WITH_ERROR;
}

static struct MHD_Response *create_response(struct exchange *x) {
    const struct microhttpd *library = &x->all->library;
    struct strbuf *piece = &x->q.json.out;

    /* A short answer leaves with its header, in one system call. */
    if (x->is_last_piece && piece->len <= SHORT_ANSWER)
        return library->create_response_from_buffer(piece->len, piece->s, MHD_RESPMEM_PERSISTENT);

    uint64_t length = x->is_last_piece ? piece->len : MHD_SIZE_UNKNOWN;
    return library->create_response_from_callback(length, SEND_BUFFER, copy_from_piece, x, NULL);
}

static bool answer_has_header(const struct web_request *q, const char *name) {
    for (int i = 0; i < WEB_HEADERS && q->headers[i].name; i++)
        if (!strcmp(q->headers[i].name, name)) return true;
    return false;
}

static enum MHD_Result send_answer(struct exchange *x) {
    const struct microhttpd *library = &x->all->library;
    struct web_request *q = &x->q;

    count_refusal(x);
    struct MHD_Response *response = create_response(x);
    if (!response) return MHD_NO;
    x->state = ANSWERING;
    x->answered_ns = clock_mono_ns();

    library->add_response_header(response, "Content-Type", q->type);
    for (const struct web_header *h = guard_headers; h->name; h++)
        if (!answer_has_header(q, h->name)) library->add_response_header(response, h->name, h->value);
    if (!x->is_last_piece) library->add_response_header(response, PROXY_BUFFERING, "no");
    if (x->framing.is_last) library->add_response_header(response, "Connection", "close");
    for (int i = 0; i < WEB_HEADERS && q->headers[i].name; i++)
        library->add_response_header(response, q->headers[i].name, q->headers[i].value);

    enum MHD_Result result = library->queue_response(x->connection, (unsigned)q->status, response);
    library->destroy_response(response);
    return result;
}

/* Sends an answer that has only this piece. */
static enum MHD_Result send_whole_answer(struct exchange *x) {
    x->is_last_piece = true;
    return send_answer(x);
}

static void drop_body(struct exchange *x) {
    body_account_hold(&x->q.account, 0);
    strbuf_free(&x->body);
}

/* Sends an error while the body is still coming. libmicrohttpd would either wait for the body's end, which
 * may never come, or close the connection, and many clients read only when they have sent all. So this
 * goes straight to the socket. */
static void send_early_error(struct exchange *x) {
    struct web_request *q = &x->q;
    const char *reason = x->all->library.get_reason_phrase_for((unsigned)q->status);

    struct strbuf text;
    strbuf_init(&text, SHORT_ANSWER);
    strbuf_addf(&text, "HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Type: %s\r\nContent-Length: %zu\r\n",
                q->status, reason, q->type, q->json.out.len);
    guard_write_headers(q, &text);
    strbuf_addf(&text, "\r\n%s", x->is_head ? "" : strbuf_str(&q->json.out));
    socket_send(q->fd, text.s, text.len, false);
    strbuf_free(&text);

    /* The end of this socket would close an HTTPS connection in both directions. */
    if (!q->secure) socket_end_sending(q->fd);

    drop_body(x);
    x->state = REFUSED;
    x->began_ms = clock_mono_ms();
    lobby_return(x->lobby, x->connection);
}

/* Sends the answer of a request that has not got past its header. */
static enum MHD_Result answer_header(struct exchange *x) {
    bool sends_body = http_has_body(&x->framing) && !header_is(x, "Expect", "100-continue");
    bool can_drop_body = !x->framing.wrong && x->framing.length <= DROPPED_MAX;

    if (x->q.status >= 400 && sends_body && can_drop_body) {
        send_early_error(x);
        return MHD_YES;
    }
    return send_whole_answer(x);
}

/* ---- streams ---- */

/* A body of a stated length is answered at its end: proxies stop sending one when the answer begins. */
static bool is_stream(struct exchange *x, const char *version) {
    return x->route->flags & ROUTE_STREAM && !strcmp(version, MHD_HTTP_VERSION_1_1) && x->framing.is_chunked;
}

static enum MHD_Result begin_stream(struct exchange *x) {
    x->state = DUPLEX;
    x->queued_ns = clock_mono_ns();
    x->duplex = duplex_begin(x->all->duplexes, &x->q, x->q.fd, header_is(x, "Expect", "100-continue"));
    if (x->duplex) return MHD_YES;

    reject_as_busy(x);
    return answer_header(x);
}

/* The `turn` of duplex.h, on a worker. */
static bool run_stream_turn(struct web_request *q, bool is_first) {
    if (is_first) {
        call_route(exchange_of(q));
        return_client(q);
        return q->more != NULL;
    }
    if (!web_confirm_login(q)) return false;

    struct arena of_request = begin_turn(q);
    bool goes_on = q->more(q);
    end_turn(q, &of_request);
    return goes_on;
}

static enum MHD_Result on_stream_bytes(struct exchange *x, const char *bytes, size_t n) {
    enum duplex_verdict verdict = duplex_step(x->duplex, bytes, n);

    if (verdict == DUPLEX_ANSWER) return send_whole_answer(x);
    return verdict == DUPLEX_GO_ON ? MHD_YES : MHD_NO;
}

/* ---- on a listener's thread; MHD_NO closes the connection ---- */

/* From now on libmicrohttpd delivers the body. */
static enum MHD_Result await_body(struct exchange *x, const char *version) {
    /* A request without a login stays in the lobby, where it may still lose its place. */
    if (!(x->route->flags & ROUTE_OPEN)) lobby_leave(x->lobby, x->connection);

    if (is_stream(x, version)) return begin_stream(x);
    x->state = BODY;
    return MHD_YES;
}

static enum MHD_Result on_header(struct exchange *x, const char *method, const char *version) {
    read_header(x, method, version);
    x->arrived_ns = clock_mono_ns();
    bool is_admitted = admit_header(x);
    figures_of(x)->active++;
    if (!is_admitted) return answer_header(x);
    if (!http_has_body(&x->framing)) return await_body(x, version);

    bool may_send = (x->route->flags & ROUTE_OPEN) || web_identify(&x->q, WEB_PROOF_AT_ONCE);
    if (!(may_send ? join_tenant(x) : join_remembered_tenant(x))) return answer_header(x);
    if (may_send) return await_body(x, version);

    /* The login is not known to be good. Asking the cluster blocks, so a worker does it. */
    x->state = LOGIN;
    return submit_to_worker(x) ? MHD_YES : MHD_NO;
}

static void append_to_body(struct exchange *x, const char *bytes, size_t n) {
    if (x->is_body_dropped) return;

    strbuf_add(&x->body, bytes, n);
    x->is_body_dropped = !body_account_hold(&x->q.account, x->body.cap);
    if (x->is_body_dropped) drop_body(x);
    count_memory(x, x->body.cap);
}

static enum MHD_Result on_body_bytes(struct exchange *x, const char *bytes, size_t n) {
    int64_t now = clock_mono_ms();
    if (!x->began_ms) x->began_ms = now;
    x->received += n;

    int64_t allowed_ms = x->all->host->settings.idle_ms + (int64_t)(x->received / SLOWEST_BODY) * 1000;
    bool is_late = now - x->began_ms > allowed_ms;
    if (x->received > x->body.limit)
        reject_long_body(x);
    else if (is_late)
        web_refuse(&x->q, 408, 0, "the body arrives too slowly");
    else
        append_to_body(x, bytes, n);

    if (x->q.status != 200) send_early_error(x);
    return is_late ? MHD_NO : MHD_YES;
}

/* The rest of a refused body is read and dropped, within limits, so that its client gets to read the
 * error. */
static enum MHD_Result on_refused_bytes(struct exchange *x, size_t n) {
    x->received += n;

    bool is_late = clock_mono_ms() - x->began_ms > x->all->host->settings.idle_ms;
    return !n || is_late || x->received > DROPPED_MAX ? MHD_NO : MHD_YES;
}

/* Some routes are asked for too often for a trip to a worker. false: this request needs one. */
static bool answer_at_once(struct exchange *x) {
    if (!(x->route->flags & ROUTE_AT_ONCE) || x->received) return false;
    if (web_identify(&x->q, WEB_PROOF_AT_ONCE) && x->all->site.answer_at_once(&x->q)) return true;

    web_forget_user(&x->q);
    return false;
}

static enum MHD_Result on_body_end(struct exchange *x) {
    if (answer_at_once(x) || (!x->q.tenant && !join_remembered_tenant(x))) return send_whole_answer(x);

    lobby_leave(x->lobby, x->connection);
    x->state = WORKING;
    return submit_to_worker(x) ? MHD_YES : MHD_NO;
}

void *exchange_begin(void *arg, const char *uri, struct MHD_Connection *c) {
    struct exchange_listener *listener = arg;
    struct exchanges *all = listener->all;
    struct exchange *x = xcalloc(1, sizeof *x);
    struct web_request *q = &x->q;

    x->all = all;
    x->lobby = &listener->lobby;
    x->connection = c;
    x->waiter.due = on_pause_over;
    strbuf_init(&x->body, BODY_MAX);

    q->fd = -1;
    q->secure = listener->secure;
    q->host = &x->host;
    q->base = &x->base;
    q->account = body_account_of_stranger(&all->bodies);
    q->site = &all->site;
    q->budget = &all->host->budget;
    web_enter_cluster(q, &all->site.clusters[0]);

    arena_init(&q->body_arena, MEMORY_MAX);
    arena_init(&q->admin.arena, MEMORY_MAX);
    q->admin.fail = web_fail;
    q->admin.timeout_ms = CALL_MS;

    q->status = 200;
    q->type = "application/json";
    json_init(&q->json);
    q->json.out.limit = ANSWER_MAX;

    size_t path_len = strcspn(uri, "?");
    x->path_hash = hash_bytes(uri, path_len, 0);
    x->path_ends_with_slash = path_len && uri[path_len - 1] == '/';
    x->has_bad_target = target_parse(&q->target, uri, &q->admin.arena) != 0;
    return x;
}

enum MHD_Result exchange_step(void *arg, struct MHD_Connection *c, const char *url, const char *method,
                              const char *version, const char *body, size_t *body_n, void **state) {
    struct exchange *x = *state;
    size_t n = *body_n;
    *body_n = 0; /* all of it is consumed */

    switch (x->state) {
    case NEW: return on_header(x, method, version);
    case LOGIN: return x->q.status == 200 ? await_body(x, version) : answer_header(x);
    case BODY: return n ? on_body_bytes(x, body, n) : on_body_end(x);
    case REFUSED: return on_refused_bytes(x, n);
    case DUPLEX: return on_stream_bytes(x, body, n);
    default: return send_answer(x); /* a worker has made it */
    }
}

static void free_exchange(struct web_request *q) {
    struct exchange *x = exchange_of(q);

    if (q->done) q->done(q);
    return_client(q);
    web_forget_user(q);

    drop_body(x);
    web_forget_body(q);
    count_memory(x, 0);
    count_request(x);
    leave_tenant(x);
    strbuf_free(&q->json.out);
    arena_free(&q->admin.arena);
    free(x);
}

void exchange_end(void *arg, struct MHD_Connection *c, void **state, enum MHD_RequestTerminationCode why) {
    struct exchange *x = *state;
    if (!x) return;
    *state = NULL;

    lobby_return(x->lobby, c);
    holders_note(&x->all->holders, &x->holder, x->q.fd, 0);

    /* A worker may still have a stream, so duplex.c frees it later. */
    if (x->duplex) {
        duplex_end(x->duplex);
        return;
    }
    x->q.is_delivered = why == MHD_REQUEST_TERMINATED_COMPLETED_OK && !x->is_head;
    free_exchange(&x->q);
}

/* ---- all requests ---- */

void exchanges_init(struct exchanges *all, struct service_host *host) {
    all->host = host;
    mutex_init(&all->lock);
    mutex_init(&all->holders.lock);
}

void exchanges_start(struct exchanges *all, const struct web_site *site) {
    /* A body's buffer may be twice its size, and a user has half of the memory for bodies. */
    int64_t memory_bytes = all->host->settings.memory_bytes;
    all->bodies.limit = memory_bytes / HOST_BODIES_PART;
    all->large_body_max =
        (size_t)(all->bodies.limit / 4 < LARGE_BODY_MAX ? all->bodies.limit / 4 : LARGE_BODY_MAX);
    all->holders.limit = (size_t)memory_bytes / HOST_UNREAD_PART;

    all->site = *site;
    all->duplexes = duplexes_create(&(struct duplexes_options){.workers = all->host->workers,
                                                               .holders = &all->holders,
                                                               .unread_max = all->large_body_max,
                                                               .idle_ms = all->host->settings.idle_ms,
                                                               .turn = run_stream_turn,
                                                               .suspend = suspend_connection,
                                                               .resume = resume_connection,
                                                               .release = free_exchange});
}

void exchanges_drain(struct exchanges *all) {
    mutex_lock(&all->lock);
    all->draining = true;
    mutex_unlock(&all->lock);

    if (all->duplexes) duplexes_close(all->duplexes);
}

void exchanges_free(struct exchanges *all) {
    duplexes_free(all->duplexes);
    mutex_destroy(&all->holders.lock);
    mutex_destroy(&all->lock);
}
