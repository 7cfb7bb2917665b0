/* The child is this program as `ottla web --kept`. Its settings go to it as a file without a name, which no
 * other user can open; its standard input is a socket that ends with this process, however that ends. */
#include "cli/run/web_supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/io/net/resolve.h"
#include "base/io/process/program.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics/web.h"
#include "base/prefix.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "cli/run/web_keys.h"
#include "client/fetch/near_replica.h"
#include "kafka/config/alerts.h"
#include "kafka/config/config.h"
#include "kafka/config/own.h"
#include "kafka/config/rest.h"
#include "kafka/config/sql.h"
#include "kafka/security/jaas_source.h"
#include "node/server/node.h"

enum {
    SETTINGS_MAX = 1 << 20,
    PAUSE_FIRST_MS = 1000,
    PAUSE_MOST_MS = 60000,
    STOP_MS = 3000,
    NAME_MS = 1000,
};

struct web_supervisor {
    struct thread thread;
    struct node *node;
    bool gives_keys, takes_512; /* web_keys.h */
    struct web_figures *figures;
    int figures_fd;

    struct mutex lock; /* guards all fields below */
    struct cond changed;
    char *listeners, *settings;
    pid_t child; /* 0: none runs */
    bool stopping;
    enum { FIRST_STARTS, FIRST_SERVES, FIRST_HAS_FAILED } first; /* child */
    struct web_addresses addresses;
};

/* ---- settings ---- */

/* Unlike properties_write, it keeps bytes that are not UTF-8, as a password may have. */
static void add_escaped(struct strbuf *b, const char *text) {
    for (const char *p = text; *p; p++) {
        if (strchr("\\\n\r\t\f =:#\"'", *p)) strbuf_adds(b, "\\");
        strbuf_add(b, *p == '\n' ? "n" : *p == '\r' ? "r" : p, 1);
    }
}

static void add_setting(struct strbuf *b, const char *name, const char *value) {
    if (!value) return;
    add_escaped(b, name);
    strbuf_adds(b, "=");
    add_escaped(b, value);
    strbuf_adds(b, "\n");
}

/* The listener that clients use: not the one between the brokers, if there is another. */
static const struct listener *listener_for_clients(const struct config *c) {
    const struct listeners *all = config_listeners(c);
    const struct listener *found = NULL;
    for (int32_t i = 0; i < all->n; i++) {
        const struct listener *l = &all->items[i];
        if (!l->controller && (!found || (found->inter_broker && !l->inter_broker))) found = l;
    }
    return found;
}

static bool has_mechanism(const struct config *c, const struct listener *l, const char *name) {
    const char *enabled = config_for_listener(c, l->name, NULL, CFG_SASL_ENABLED_MECHANISMS);
    bool has_sasl = l->protocol == PROTOCOL_SASL_PLAINTEXT || l->protocol == PROTOCOL_SASL_SSL;
    return has_sasl && enabled && strstr(enabled, name);
}

/* The first mechanism that users with passwords can use. Without one, the console must not ask for them. */
static const char *password_mechanism(const struct config *c, const struct listener *l) {
    static const char *const known[] = {"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (has_mechanism(c, l, known[i])) return known[i];
    return has_mechanism(c, l, "OAUTHBEARER") ? "OAUTHBEARER" : known[0];
}

static void add_address(struct strbuf *b, const char *name, const struct listener *l, const char *own_name) {
    const char *host = *l->advertised_host ? l->advertised_host : own_name;
    strbuf_addf(b, strchr(host, ':') ? "%s=[%s]:%d\n" : "%s=%s:%d\n", name, host, l->advertised_port);
}

#define ALERTS_CLIENT CONFIG_ALERTS "client."

static void add_under(struct strbuf *b, const char *prefix, const char *name, const char *value) {
    if (value) strbuf_adds(b, prefix);
    add_setting(b, name, value);
}

/* The login may be in a JAAS file, in a section that no client looks at. */
static void add_node_module(struct strbuf *b, const char *prefix, const struct config *c,
                            const char *listener, const char *how) {
    struct jaas *jaas;
    struct strbuf error, module;
    strbuf_init(&error, SETTINGS_MAX);
    strbuf_init(&module, SETTINGS_MAX);
    if (!jaas_of_listener(c, listener, how, &jaas, &error) && jaas) {
        jaas_write_login(jaas, &module);
        add_under(b, prefix, "sasl.jaas.config", strbuf_str(&module));
        explicit_bzero(module.s, module.cap);
        jaas_free(jaas);
    }
    strbuf_free(&module);
    strbuf_free(&error);
}

/* Alerts and the registry connect as this node does to other brokers. */
static void add_node_login(struct strbuf *b, const char *prefix, const struct config *c) {
    const struct listener *l = listeners_find(config_listeners(c), config_listeners(c)->inter_broker_name);
    const char *how = config_string(c, CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL);
    if (!l) return;
    bool has_tls = l->protocol == PROTOCOL_SSL || l->protocol == PROTOCOL_SASL_SSL;
    bool has_sasl = l->protocol == PROTOCOL_SASL_PLAINTEXT || l->protocol == PROTOCOL_SASL_SSL;
    char own_name[RESOLVE_NAME] = "127.0.0.1";
    if (!*l->advertised_host && (has_tls || has_sasl))
        resolve_own_name(own_name, NAME_MS); /* as in its certificate */
    strbuf_adds(b, prefix);
    add_address(b, "bootstrap.servers", l, own_name);
    add_under(b, prefix, "security.protocol", security_protocol_name(l->protocol));
    for (enum cfg_id id = 0; id < CFG_COUNT; id++) {
        const char *key = config_def(id)->name;
        bool is_sasl = has_sasl && !strncmp(key, "sasl.", 5) && id != CFG_SASL_JAAS_CONFIG;
        if (is_sasl || (has_tls && !strncmp(key, "ssl.", 4)))
            add_under(b, prefix, key, config_for_listener(c, l->name, is_sasl ? how : NULL, id));
    }
    if (has_sasl) add_under(b, prefix, "sasl.mechanism", how);
    if (has_sasl) add_node_module(b, prefix, c, l->name, how);
}

/* Only from the file and the command line: a client that may alter configurations must not be able to name a
 * program. SQL also gets its misspelt keys, and then stays off instead of running without a limit. */
void web_settings_pass_on(struct strbuf *out, const struct config *c) {
    struct config_layer fixed = config_layer(c, SOURCE_STATIC);
    for (const struct config_pair *p = fixed.pairs; p < fixed.pairs + fixed.n; p++)
        if (own_is_for_web(p->name) || config_sql_name(p->name)) add_setting(out, p->name, p->value);
}

/* Unless the operator has given that service a login of its own. */
static void lend_node_login(struct strbuf *b, const char *prefix, const struct config *c) {
    struct config_layer fixed = config_layer(c, SOURCE_STATIC);
    for (const struct config_pair *p = fixed.pairs; p < fixed.pairs + fixed.n; p++)
        if (kstr_begins_with(kstr_of(p->name), prefix) && !own_is_unread_client_key(p->name)) return;
    add_node_login(b, prefix, c);
}

static char *settings_of(const struct config *c, const struct listener *l, bool gives_keys) {
    static const enum cfg_id trust[] = {CFG_SSL_TRUSTSTORE_TYPE, CFG_SSL_TRUSTSTORE_LOCATION,
                                        CFG_SSL_TRUSTSTORE_PASSWORD, CFG_SSL_TRUSTSTORE_CERTIFICATES};
    static const enum cfg_id own[] = {CFG_SSL_KEYSTORE_TYPE,     CFG_SSL_KEYSTORE_LOCATION,
                                      CFG_SSL_KEYSTORE_PASSWORD, CFG_SSL_KEY_PASSWORD,
                                      CFG_SSL_KEYSTORE_KEY,      CFG_SSL_KEYSTORE_CERTIFICATE_CHAIN};
    struct strbuf b;
    strbuf_init(&b, SETTINGS_MAX);
    add_address(&b, "bootstrap.servers", l, "127.0.0.1");
    add_setting(&b, "security.protocol", security_protocol_name(l->protocol));
    if (l->protocol == PROTOCOL_SSL || l->protocol == PROTOCOL_SASL_SSL)
        for (size_t i = 0; i < sizeof trust / sizeof *trust; i++)
            add_setting(&b, config_def(trust[i])->name, config_for_listener(c, l->name, NULL, trust[i]));
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
        char name[128];
        snprintf(name, sizeof name, "https.%s", config_def(own[i])->name);
        add_setting(&b, name, config_for_listener(c, l->name, NULL, own[i]));
    }
    if (l->protocol == PROTOCOL_SASL_PLAINTEXT || l->protocol == PROTOCOL_SASL_SSL)
        add_setting(&b, "sasl.mechanism", password_mechanism(c, l));
    add_setting(&b, CLIENT_RACK_KEY, config_client_rack(c));
    if (gives_keys) add_setting(&b, WEB_KEYS_GIVEN, "true");
    lend_node_login(&b, ALERTS_CLIENT, c);
    lend_node_login(&b, CONFIG_SCHEMAS_CLIENT, c);
    web_settings_pass_on(&b, c);
    return strbuf_detach(&b);
}

/* ---- the child ---- */

/* With the lock. keys: the child's end of that socket, or -1. *life gets the end of the socket that must stay
 * open. 0 or an errno. */
static int start_child(struct web_supervisor *s, int keys, int *life) {
    char *listen = *s->listeners ? "--listen" : NULL;
    char *argv[] = {"ottla", "web", "--kept", "--config-file", "/dev/fd/3", listen, s->listeners, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    sigset_t none;
    int settings = program_input(s->settings), ends[2] = {-1, -1};
    if (settings < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends)) {
        if (settings >= 0) close(settings);
        return errno;
    }
    sigemptyset(&none);
    posix_spawnattr_init(&how);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setpgroup(&how, 0); /* Ctrl-C in a terminal is for the server, which then ends it */
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP);
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, ends[0], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&files, settings, WEB_SETTINGS_FD);
    posix_spawn_file_actions_adddup2(&files, s->figures_fd, WEB_FIGURES_FD);
    if (keys >= 0) posix_spawn_file_actions_adddup2(&files, keys, WEB_KEYS_FD);
    int err = posix_spawn(&s->child, "/proc/self/exe", &files, &how, argv, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    close(settings);
    close(ends[0]);
    *life = ends[1];
    if (err) {
        s->child = 0;
        close(ends[1]);
    }
    return err;
}

/* The node's end blocks. The child's lies beyond the numbers that it is given its descriptors under. 0 or an
 * errno. */
static int open_keys_socket(int *own, int *childs) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends)) return errno;

    *own = ends[0];
    *childs = fcntl(ends[1], F_DUPFD_CLOEXEC, WEB_KEYS_FD + 1);
    int err = *childs < 0 ? errno : 0;
    close(ends[1]);
    return err;
}

/* Returns when it has ended. */
static void wait_for_child(struct web_supervisor *s, pid_t child) {
    int status = 0;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) {}
    mutex_lock(&s->lock);
    s->child = 0;
    cond_broadcast(&s->changed);
    if (!s->stopping)
        web_figures_note_exit(s->figures, WIFSIGNALED(status) ? WTERMSIG(status) : 0,
                              WIFSIGNALED(status) ? 0 : WEXITSTATUS(status), clock_mono_ms());

    char failure[WEB_FAILURE_MAX];
    web_figures_failure(s->figures, failure);
    if (!s->stopping)
        LOG_WARN("web", "the console process exited (%s %d); restarting it%s%s",
                 WIFSIGNALED(status) ? "signal" : "status",
                 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status),
                 *failure ? ". It could not start: " : "", failure);
    mutex_unlock(&s->lock);
}

/* Returns when the child serves, or has ended. */
static void wait_for_addresses(struct web_supervisor *s, int life) {
    struct web_addresses received;
    ssize_t got;
    while ((got = recv(life, &received, sizeof received, 0)) < 0 && errno == EINTR) {}
    received.http[sizeof received.http - 1] = received.sql[sizeof received.sql - 1] = 0;

    mutex_lock(&s->lock);
    if (s->first == FIRST_STARTS && got == sizeof received) {
        s->first = FIRST_SERVES;
        s->addresses = received;
        cond_broadcast(&s->changed);
    }
    mutex_unlock(&s->lock);
}

/* With the lock, which it lets go while the child runs. 0, or an errno: it has not started. */
static int run_child(struct web_supervisor *s) {
    int keys = -1, childs_keys = -1, life = -1;
    int err = s->gives_keys ? open_keys_socket(&keys, &childs_keys) : 0;
    if (!err) err = start_child(s, childs_keys, &life);
    if (childs_keys >= 0) close(childs_keys);
    if (err) {
        if (keys >= 0) close(keys);
        return err;
    }

    pid_t child = s->child;
    web_figures_note_start(s->figures, child, clock_mono_ms());
    mutex_unlock(&s->lock);
    wait_for_addresses(s, life);
    if (keys >= 0) {
        web_keys_serve(s->node, keys, s->takes_512);
        close(keys);
    }
    wait_for_child(s, child);
    close(life);
    mutex_lock(&s->lock);
    return 0;
}

static void *supervise(void *arg) {
    struct web_supervisor *s = arg;
    int pause = PAUSE_FIRST_MS;
    mutex_lock(&s->lock);
    while (!s->stopping) {
        int64_t began = clock_mono_ms();
        int err = run_child(s);
        if (err) LOG_ERROR("web", "the console cannot be started: %s", strerror(err));
        if (s->first == FIRST_STARTS) s->first = FIRST_HAS_FAILED;
        cond_broadcast(&s->changed);

        int64_t now = clock_mono_ms();
        if (now - began > PAUSE_MOST_MS) pause = PAUSE_FIRST_MS; /* it had run well */
        while (!s->stopping && cond_wait_until(&s->changed, &s->lock, (now + pause) * 1000000)) {}
        pause = pause * 2 < PAUSE_MOST_MS ? pause * 2 : PAUSE_MOST_MS;
    }
    mutex_unlock(&s->lock);
    return NULL;
}

/* ---- the server's side ---- */

static bool has_sql_listeners(const struct config *c) {
    const char *sql = config_raw(c, CONFIG_SQL_LISTENERS);
    return sql && *sql;
}

/* The nodes of a cluster often share one file, and only some have a console. So this is no error. */
void web_settings_warn_of_idle(const struct config *c, const char *exception) {
    struct config_layer fixed = config_layer(c, SOURCE_STATIC);
    if (*config_web_listeners(c)) return;

    for (const struct config_pair *p = fixed.pairs; p < fixed.pairs + fixed.n; p++) {
        /* SQL shares the console's keys for logins and access. */
        bool is_for_sql = config_sql_name(p->name) || config_rest_name(p->name);
        if (own_is_for_web(p->name) && *p->value && !(is_for_sql && has_sql_listeners(c)))
            LOG_WARN("web", "%s has no effect without ottla.web.listeners%s", p->name, exception);
    }
}

/* The file is sealed, since the node would crash if the child made it shorter. Its descriptor lies beyond the
 * numbers that the child is given its descriptors under. It stays mapped, because the node reads it to its
 * end. */
static bool share_figures(struct web_supervisor *s) {
    int fd = memfd_create("ottla-web-figures", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fd < 0) return false;

    bool is_sealed =
        !ftruncate(fd, sizeof *s->figures) && !fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_SEAL);
    s->figures =
        is_sealed ? mmap(NULL, sizeof *s->figures, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) : MAP_FAILED;
    s->figures_fd = s->figures == MAP_FAILED ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, WEB_KEYS_FD + 1);
    close(fd);
    if (s->figures_fd < 0) return false;

    s->figures->started_ms = clock_mono_ms();
    s->node->web = s->figures;
    return true;
}

struct web_supervisor *web_supervisor_start(struct node *node) {
    const struct config *c = node->config;
    const char *listeners = config_web_listeners(c);
    const struct listener *l = listener_for_clients(c);
    bool has_sql = has_sql_listeners(c);
    if (!*listeners && !has_sql) return NULL;
    if (!l) {
        LOG_ERROR("web", "%s has no effect on a node that is only a controller",
                  *listeners ? "ottla.web.listeners" : CONFIG_SQL_LISTENERS);
        return NULL;
    }

    struct web_supervisor *s = xcalloc(1, sizeof *s);
    s->node = node;
    if (!share_figures(s)) {
        LOG_ERROR("web", "the console cannot be started: %s", strerror(errno));
        free(s);
        return NULL;
    }
    s->gives_keys = has_sql && has_mechanism(c, l, "SCRAM-SHA-256");
    s->takes_512 = has_mechanism(c, l, "SCRAM-SHA-512");
    s->listeners = xstrdup(listeners);
    s->settings = settings_of(c, l, s->gives_keys);
    mutex_init(&s->lock);
    cond_init(&s->changed);
    if (!thread_start(&s->thread, "web-supervisor", 0, supervise, s)) return s;
    LOG_ERROR("web", "the console cannot be started: cannot start a thread");
    close(s->figures_fd);
    free(s->listeners);
    free(s->settings);
    free(s);
    return NULL;
}

bool web_supervisor_wait(struct web_supervisor *s, struct web_addresses *out) {
    mutex_lock(&s->lock);
    while (s->first == FIRST_STARTS) cond_wait(&s->changed, &s->lock);
    bool serves = s->first == FIRST_SERVES;
    *out = s->addresses;
    mutex_unlock(&s->lock);
    return serves;
}

void web_supervisor_stop(struct web_supervisor *s) {
    if (!s) return;
    mutex_lock(&s->lock);
    s->stopping = true;
    cond_broadcast(&s->changed);
    int64_t end = clock_mono_ns() + STOP_MS * INT64_C(1000000);
    if (s->child) kill(s->child, SIGTERM);
    while (s->child && cond_wait_until(&s->changed, &s->lock, end)) {}
    if (s->child) kill(s->child, SIGKILL);
    mutex_unlock(&s->lock);
    thread_join(&s->thread);
    s->node->web = NULL;
    close(s->figures_fd);
    cond_destroy(&s->changed);
    mutex_destroy(&s->lock);
    wipe_string(s->settings);
    free(s->listeners);
    free(s);
}
