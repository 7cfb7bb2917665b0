#include "services/sql/wire/server.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

#include "base/container_of.h"
#include "base/hashmap.h"
#include "base/host_port.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/net/listen.h"
#include "base/io/process/machine.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/sql.h"
#include "services/host/certificate.h"
#include "services/host/stored_keys.h"
#include "services/sql/libraries/confinement.h"
#include "services/sql/libraries/libraries.h"
#include "services/sql/wire/recheck.h"
#include "services/sql/wire/startup.h"

enum {
    LISTENERS_MAX = 8,
    HOST_MAX = 256,
    BACKLOG = 512,
    BIND_ATTEMPTS = 100,
    BIND_PAUSE_MS = 50,
    ACCEPTED_AT_ONCE = 64, /* then the connections have their turn */
    RETRY_MS = 100,        /* after running out of descriptors */
    /* Beyond so many newcomers one gives way, so that silent ones cannot keep all others out. */
    NEWCOMERS_MAX = 256,
    /* One that has given way may still wait for the cluster. */
    THREADS_MAX = NEWCOMERS_MAX + 64,
    STACK_BYTES = 512 << 10,
};

struct listener_socket {
    struct sql_server *server;
    char host[HOST_MAX];
    int port;
    bool is_secure;
    struct loop_fd event;
    struct timer retry; /* while it is set, the loop does not watch the socket */
};

/* A newcomer with its thread. The loop touches only the last paragraph until the mail has come. */
struct greeting {
    struct sql_server *server;
    struct sql_newcomer newcomer;
    struct thread thread;
    struct mail done;
    int err;

    uint64_t address; /* a hash of it */
    bool is_evicted;
};

struct sql_server {
    struct sql_server_options options;
    struct sql_settings settings;
    bool is_open_to_all; /* ottla.rest.open.to.all */
    struct sql_authority authority;
    atomic_int checks;                   /* the authority's */
    struct web_certificate *certificate; /* NULL: no listener needs one */
    struct listener_socket listeners[LISTENERS_MAX * LISTEN_SOCKETS];
    int listeners_n;
    char addresses[LISTENERS_MAX][HOST_MAX + 64];
    int addresses_n;

    struct loop *loop;
    struct thread thread;
    bool is_running;
    struct mail stop;

    /* Without a listener, the first sql_server_connect starts the loop. */
    struct mutex lock; /* protects that start, and each call's `is_done` */
    struct cond answered;

    /* The loop's. */
    VEC(struct greeting *) greetings; /* the oldest first */
    struct sql_connections connections;
    struct sql_rechecks rechecks;
    bool is_stopping;
};

static void stop_if_done(struct sql_server *server) {
    bool is_busy = server->greetings.n || server->connections.open.n || server->rechecks.running.n;
    if (server->is_stopping && !is_busy) loop_stop(server->loop);
}

static int add_connection(struct sql_server *server, const struct sql_channel *channel,
                          const struct sql_client *client, struct sql_error *error) {
    struct sql_setup setup = {.bootstrap = server->options.bootstrap, .settings = server->options.settings};
    if (sql_connections_add(&server->connections, channel, &setup, client, error)) return OE_INVALID;

    if (client->user->login) sql_rechecks_schedule(&server->rechecks);
    return 0;
}

/* ---- newcomers ---- */

static void free_greeting(struct greeting *greeting, bool closes_socket) {
    struct sql_newcomer *newcomer = &greeting->newcomer;
    if (closes_socket) {
        stream_end(&newcomer->channel.stream);
        socket_close(newcomer->channel.stream.fd);
    }

    if (newcomer->login.secret) explicit_bzero(newcomer->login.secret, strlen(newcomer->login.secret));
    web_user_release(newcomer->authority.users, newcomer->held);
    sql_channel_free(&newcomer->channel);
    arena_free(&newcomer->memory);
    free(greeting);
}

/* True: a connection has taken over the socket. */
static bool serve_newcomer(struct sql_server *server, struct sql_newcomer *newcomer) {
    if (newcomer->startup.kind == SQL_STARTUP_CANCEL) {
        sql_connections_cancel(&server->connections, newcomer->startup.key);
        return false;
    }

    struct sql_client client = {&newcomer->user, &newcomer->login, newcomer->peer, newcomer->startup_body};
    struct sql_error error;
    if (!add_connection(server, &newcomer->channel, &client, &error)) return true;

    sql_newcomer_refuse(newcomer, &error);
    return false;
}

static void on_greeted(struct mail *mail) {
    struct greeting *greeting = container_of(mail, struct greeting, done);
    struct sql_server *server = greeting->server;
    thread_join(&greeting->thread);

    int place = 0;
    while (server->greetings.at[place] != greeting) place++;
    vec_remove(&server->greetings, place);

    bool is_taken = !greeting->err && !greeting->is_evicted && serve_newcomer(server, &greeting->newcomer);
    free_greeting(greeting, !is_taken);
    stop_if_done(server);
}

static void *run_greeting(void *arg) {
    struct greeting *greeting = arg;
    greeting->err = sql_newcomer_greet(&greeting->newcomer);
    loop_post(greeting->server->loop, &greeting->done);
    return NULL;
}

/* Its thread sees its client leave. */
static void evict_newcomer(struct greeting *greeting) {
    if (!greeting->is_evicted) socket_break(greeting->newcomer.channel.stream.fd);
    greeting->is_evicted = true;
}

/* After a newcomer has been added. The one that gives way is the oldest from the address that has the most,
 * so a flood from one machine does not interrupt the logins from others. */
static void make_room(struct sql_server *server) {
    uint64_t addresses[THREADS_MAX];
    struct greeting *waiting[THREADS_MAX];
    int n = 0;
    vec_each (greeting, &server->greetings) {
        if ((*greeting)->is_evicted) continue;
        addresses[n] = (*greeting)->address;
        waiting[n++] = *greeting;
    }
    if (n <= NEWCOMERS_MAX) return;

    int chosen = 0;
    for (int i = 0, most = 0; i < n - most; i++) {
        int from_there = 0;
        for (int later = i; later < n; later++) from_there += addresses[later] == addresses[i];
        if (from_there <= most) continue;
        most = from_there;
        chosen = i;
    }
    evict_newcomer(waiting[chosen]);
}

static void begin_greeting(struct listener_socket *listener, int fd, const struct socket_peer *peer) {
    struct sql_server *server = listener->server;
    struct greeting *greeting = xcalloc(1, sizeof *greeting);
    greeting->server = server;
    greeting->done.deliver = on_greeted;
    greeting->address = hash_bytes(peer->host, strlen(peer->host), 0);

    struct sql_newcomer *newcomer = &greeting->newcomer;
    sql_channel_init(&newcomer->channel, fd);
    newcomer->channel.deadline_ms = loop_now(server->loop) + server->settings.login_ms;
    newcomer->peer = *peer;
    newcomer->tls = listener->is_secure ? web_certificate_tls(server->certificate) : NULL;
    newcomer->authority = server->authority;
    arena_init(&newcomer->memory, SIZE_MAX); /* it reads a few short messages */

    if (thread_start(&greeting->thread, "sql-login", STACK_BYTES, run_greeting, greeting)) {
        LOG_LIMITED(LOG_WARN, "sql", "a connection is refused: cannot start a thread");
        free_greeting(greeting, true);
        return;
    }
    vec_push(&server->greetings, greeting);
    make_room(server);
}

/* ---- accepting ---- */

static void watch_listener(struct timer *retry) {
    struct listener_socket *listener = container_of(retry, struct listener_socket, retry);
    struct loop *loop = listener->server->loop;
    if (loop_add(loop, &listener->event, LOOP_READ)) loop_timer_set(loop, retry, loop_now(loop) + RETRY_MS);
}

static void on_accept(struct loop_fd *event, uint32_t events) {
    struct listener_socket *listener = container_of(event, struct listener_socket, event);
    struct sql_server *server = listener->server;

    for (int i = 0; i < ACCEPTED_AT_ONCE; i++) {
        struct socket_peer peer;
        int fd = server->greetings.n < THREADS_MAX ? socket_accept(event->fd, &peer) : OE_LIMIT;
        if (fd == OE_AGAIN) return;
        if (fd >= 0) begin_greeting(listener, fd, &peer);
        if (fd >= 0 || fd == OE_CLOSED) continue;

        /* The connection stays in the backlog, so the loop would tell of it again and again. */
        LOG_LIMITED(LOG_WARN, "sql", "connections have to wait: %s", oerr_text(fd));
        loop_remove(server->loop, event);
        loop_timer_set(server->loop, &listener->retry, loop_now(server->loop) + RETRY_MS);
        return;
    }
}

static void on_closed(struct sql_connections *connections) {
    stop_if_done(container_of(connections, struct sql_server, connections));
}

static void on_rechecked(struct sql_rechecks *rechecks) {
    stop_if_done(container_of(rechecks, struct sql_server, rechecks));
}

static void on_stop(struct mail *mail) {
    struct sql_server *server = container_of(mail, struct sql_server, stop);
    server->is_stopping = true;

    for (int i = 0; i < server->listeners_n; i++) {
        loop_timer_cancel(server->loop, &server->listeners[i].retry);
        loop_remove(server->loop, &server->listeners[i].event);
    }
    vec_each (greeting, &server->greetings) evict_newcomer(*greeting);
    sql_rechecks_stop(&server->rechecks);
    sql_connections_shut_down(&server->connections);
    stop_if_done(server);
}

static void *run_loop(void *arg) {
    struct sql_server *server = arg;
    for (int i = 0; i < server->listeners_n; i++) watch_listener(&server->listeners[i].retry);
    if (server->certificate) web_certificate_follow(server->certificate, server->loop);

    loop_run(server->loop);
    return NULL;
}

/* ---- the listeners ---- */

static bool has_prefix(const char *text, size_t n, const char *prefix) {
    return n > strlen(prefix) && !strncasecmp(text, prefix, strlen(prefix));
}

static int parse_listener(const char *text, size_t n, struct listener_socket *out, struct strbuf *error) {
    struct host_port at;
    out->is_secure = has_prefix(text, n, "SSL://");
    bool has_scheme = out->is_secure || has_prefix(text, n, "PLAINTEXT://");
    if (!has_scheme || !host_port_parse(text, n, &at) || at.port > UINT16_MAX || at.host_len >= HOST_MAX) {
        strbuf_addf(error, CONFIG_SQL_LISTENERS ": %.*s is not PLAINTEXT://host:port or SSL://host:port",
                    (int)n, text);
        return OE_INVALID;
    }

    snprintf(out->host, sizeof out->host, "%.*s", (int)at.host_len, at.host);
    out->port = at.port;
    return 0;
}

/* Returns how many, or OE_INVALID. */
static int parse_listeners(const char *list, struct listener_socket out[LISTENERS_MAX],
                           struct strbuf *error) {
    int n = 0;
    for (const char *at = list; *(at += strspn(at, ", ")); at += strcspn(at, ", ")) {
        if (n == LISTENERS_MAX) {
            strbuf_addf(error, CONFIG_SQL_LISTENERS ": more than %d listeners", LISTENERS_MAX);
            return OE_INVALID;
        }
        if (parse_listener(at, strcspn(at, ", "), &out[n++], error)) return OE_INVALID;
    }
    return n;
}

static int prepare_listener(struct sql_server *server, const struct listener_socket *listener,
                            struct strbuf *error) {
    const struct sql_server_options *options = &server->options;

    bool may_be_public = server->is_open_to_all || web_users_log_in(server->authority.users);
    if (!may_be_public && !connect_is_loopback(listener->host)) {
        strbuf_addf(error,
                    "SQL users do not log in, so anyone who can reach %s:%d could read and write all topics; "
                    "listen on 127.0.0.1, or %s",
                    listener->host, listener->port, web_settings_how_to_open(options->is_supervised));
        return OE_INVALID;
    }

    if (!listener->is_secure || server->certificate) return 0;
    return web_certificate_open(options->certificate, options->from, &server->certificate, error);
}

/* The web process of a node that was killed keeps its port for a moment, while it stops. */
static int listen_when_free(const struct sql_server *server, const char *host, int *port,
                            struct listen_sockets *sockets, const char **why) {
    int attempts = server->options.is_supervised ? BIND_ATTEMPTS : 1;

    for (int attempt = 1;; attempt++) {
        int err = listen_open(socket_listen, host, port, BACKLOG, sockets, why);
        if (!err || attempt == attempts || !strstr(*why, strerror(EADDRINUSE))) return err;

        if (attempt == 1) LOG_INFO("sql", "waiting for %s:%d to become free", host, *port);
        clock_sleep_ms(BIND_PAUSE_MS);
    }
}

static void bind_listener(struct sql_server *server, const struct listener_socket *wanted) {
    const char *why;
    struct listen_sockets sockets;
    int port = wanted->port;
    if (listen_when_free(server, wanted->host, &port, &sockets, &why)) {
        LOG_ERROR("sql", "cannot listen on %s:%d (" CONFIG_SQL_LISTENERS "): %s; continuing without it",
                  wanted->host, wanted->port, why);
        return;
    }

    for (int i = 0; i < sockets.n; i++)
        server->listeners[server->listeners_n++] =
            (struct listener_socket){.server = server,
                                     .is_secure = wanted->is_secure,
                                     .event = {on_accept, sockets.fd[i]},
                                     .retry.on_due = watch_listener};

    bool is_everywhere = !*wanted->host || !strcmp(wanted->host, "0.0.0.0") || !strcmp(wanted->host, "::");
    const char *host = is_everywhere ? "localhost" : wanted->host;
    bool is_six = strchr(host, ':');
    snprintf(server->addresses[server->addresses_n++], sizeof *server->addresses,
             "postgresql://%s%s%s:%d/ottla%s", is_six ? "[" : "", host, is_six ? "]" : "", port,
             wanted->is_secure ? "?sslmode=require" : "");
}

static int open_listeners(struct sql_server *server, struct strbuf *error) {
    struct listener_socket wanted[LISTENERS_MAX] = {0};
    int n = parse_listeners(server->options.listeners, wanted, error);
    if (n < 0) return n;

    for (int i = 0; i < n; i++)
        if (prepare_listener(server, &wanted[i], error)) return OE_INVALID;
    for (int i = 0; i < n; i++) bind_listener(server, &wanted[i]);
    return 0;
}

const char *sql_server_address(const struct sql_server *server, int i) {
    return i < server->addresses_n ? server->addresses[i] : NULL;
}

/* ---- opening and closing ---- */

static int start_loop(struct sql_server *server, struct strbuf *error) {
    if (!server->loop) server->loop = loop_create();
    server->stop.deliver = on_stop;
    sql_confinement_warn();

    /* If nobody logs in, there is no other user to keep places for. */
    const struct sql_settings *settings = &server->settings;
    int64_t percent = web_users_log_in(server->authority.users) ? settings->share_percent : 100;
    server->options.figures->limit_bytes = settings->total_bytes;
    server->connections = (struct sql_connections){.loop = server->loop,
                                                   .settings = settings,
                                                   .users = server->authority.users,
                                                   .figures = server->options.figures,
                                                   .command = server->options.command,
                                                   .places = {settings->connections_max, percent},
                                                   .admission.places = {settings->statements_max, percent},
                                                   .on_closed = on_closed};
    server->rechecks = (struct sql_rechecks){&server->connections, on_rechecked};

    server->is_running = !thread_start(&server->thread, "sql", 0, run_loop, server);
    if (server->is_running) return 0;
    if (error) strbuf_adds(error, "cannot start a thread for SQL");
    return OE_LIMIT;
}

int sql_server_open(const struct sql_server_options *options, struct service_host *host,
                    struct sql_server **out, struct strbuf *error) {
    struct sql_server *server = xcalloc(1, sizeof *server);
    server->options = *options;
    server->is_open_to_all = host->settings.is_open_to_all;
    mutex_init(&server->lock);
    cond_init(&server->answered);
    server->authority = (struct sql_authority){.users = host->users, .checks = &server->checks};
    if (options->keys_fd >= 0) server->authority.keys = stored_keys_create(options->keys_fd);

    int err =
        sql_settings_read(&server->settings, &options->settings, machine_memory(), machine_cores(), error);
    if (!err && options->listeners) err = open_listeners(server, error);
    if (!err && options->listeners) err = start_loop(server, error);

    struct sql_error missing;
    if (!err && options->listeners && sql_libraries_check(&missing)) LOG_WARN("sql", "%s", missing.message);

    *out = err ? NULL : server;
    if (err) sql_server_close(server);
    return err;
}

void sql_server_close(struct sql_server *server) {
    if (!server) return;
    if (server->is_running) {
        loop_post(server->loop, &server->stop);
        thread_join(&server->thread);
    }

    for (int i = 0; i < server->listeners_n; i++) socket_close(server->listeners[i].event.fd);
    sql_rechecks_free(&server->rechecks);
    if (server->loop) loop_destroy(server->loop);
    web_certificate_free(server->certificate);
    stored_keys_free(server->authority.keys);
    vec_free(&server->greetings);
    vec_free(&server->connections.open);
    cond_destroy(&server->answered);
    mutex_destroy(&server->lock);
    free(server);
}

/* ---- calls from other threads ---- */

/* It lives on the stack of its caller, who waits for the result. */
struct call {
    struct sql_server *server;
    int (*run)(const struct call *call);
    struct mail mail;
    int result;
    bool is_done;

    /* Each `run` has some of these. */
    const struct sql_client *client;
    struct sql_error *error;
    const struct sql_user *user;
    struct sql_activity **found;
    uint32_t process_id;
};

static void on_call(struct mail *mail) {
    struct call *call = container_of(mail, struct call, mail);
    struct sql_server *server = call->server;
    call->result = call->run(call);

    mutex_lock(&server->lock);
    call->is_done = true;
    cond_broadcast(&server->answered);
    mutex_unlock(&server->lock);
}

/* Returns the result of `run`, or 0 if there is no loop, and so no connection. */
static int call_loop(struct call call) {
    struct sql_server *server = call.server;
    call.mail.deliver = on_call;

    mutex_lock(&server->lock);
    if (server->is_running) loop_post(server->loop, &call.mail);
    while (server->is_running && !call.is_done) cond_wait(&server->answered, &server->lock);
    mutex_unlock(&server->lock);
    return call.result;
}

static int run_connect(const struct call *call) {
    struct sql_server *server = call->server;
    int ends[2];
    if (socket_pair(ends)) return sql_fail(call->error, "53000", "too many open files");

    struct sql_channel channel = {.stream = {ends[1]}};
    if (!add_connection(server, &channel, call->client, call->error)) return ends[0];

    socket_close(ends[0]);
    socket_close(ends[1]);
    return OE_INVALID;
}

int sql_server_connect(struct sql_server *server, const struct sql_client *client, struct sql_error *error) {
    mutex_lock(&server->lock);
    int err = server->is_running ? 0 : start_loop(server, NULL);
    mutex_unlock(&server->lock);

    if (err) return sql_fail(error, "53000", "could not start a thread");
    return call_loop((struct call){server, run_connect, .client = client, .error = error});
}

static int run_list(const struct call *call) {
    return sql_connections_list(&call->server->connections, call->user, call->found);
}

int sql_server_list(struct sql_server *server, const struct sql_user *user, struct sql_activity **out) {
    *out = NULL;
    return call_loop((struct call){server, run_list, .user = user, .found = out});
}

static int run_cancel(const struct call *call) {
    return sql_connections_cancel_statement(&call->server->connections, call->user, call->process_id);
}

bool sql_server_cancel(struct sql_server *server, const struct sql_user *user, uint32_t process_id) {
    return call_loop((struct call){server, run_cancel, .user = user, .process_id = process_id});
}
