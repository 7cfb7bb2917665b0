/* One node runs in this process. The nodes of a cluster are processes that this one forks: it gives commands
 * to them as the test gives them to it, and waits for their answers. That process has no threads, so it can
 * fork again at any time.
 *
 * A node of a cluster has to know the ports of all before the first one listens. So this process binds them
 * itself and never listens: the system then gives them to nobody who wants a free one, but the node may bind
 * them, too (SO_REUSEADDR), also after it was killed. */
#include "cli/run/test_server.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/ahead.h"
#include "base/io/clock.h"
#include "base/io/fs/ephemeral_dir.h"
#include "base/io/fs/file.h"
#include "base/io/net/listen.h"
#include "base/io/net/socket.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/random.h"
#include "cli/input.h"
#include "cli/output.h"
#include "cli/run/server.h"
#include "cli/run/test_clear.h"
#include "cli/run/test_registry.h"
#include "cli/run/web_supervisor.h"
#include "kafka/config/own.h"
#include "kafka/config/properties.h"
#include "node/cluster/image/image.h"
#include "node/cluster/log/format.h"
#include "node/server/lifecycle/advance.h"
#include "node/server/node.h"

enum { LINE = 8192, ADDRESS = 300, OWN_SETTINGS = 16 };

enum port { PORT_BROKER, PORT_HTTP, PORT_CONTROLLER, PORTS };

struct member {
    int id, ports[PORTS];
    char address[ADDRESS];
    pid_t pid;    /* 0: it does not run */
    int to, from; /* in a cluster: the pipes to and from the member's process */
};

struct test {
    char folder[EPHEMERAL_PATH];
    char **settings; /* the user's, "key=value" */
    int settings_n;
    struct member members[TEST_NODES];
    int n;
    struct test_registry registry;
    struct web_addresses web; /* where a single node's own web process listens */
};

struct input {
    char text[LINE];
    size_t n;
    bool ended;
};

/* ---- settings ---- */

/* Is the name that of the setting, which is "name = value"? */
static bool is_named(const char *setting, const char *name) {
    size_t n = strlen(name);
    setting += strspn(setting, " \t");
    return !strncmp(setting, name, n) && strchr("= \t", setting[n]);
}

static bool has_setting(const struct test *t, const char *name) {
    for (int i = 0; i < t->settings_n; i++)
        if (is_named(t->settings[i], name)) return true;
    return false;
}

static int check_settings(const struct test *t) {
    static const char *const real[] = {"broker.id",
                                       "node.id",
                                       "process.roles",
                                       "log.dir",
                                       "log.dirs",
                                       "metadata.log.dir",
                                       "controller.quorum.voters",
                                       "controller.quorum.bootstrap.servers",
                                       "controller.listener.names"};
    static const char *const single[] = {"listeners", "advertised.listeners", "ottla.http.listeners",
                                         "ottla.web.listeners", "ottla.sql.listeners"};
    for (size_t i = 0; i < sizeof real / sizeof *real; i++)
        if (has_setting(t, real[i]))
            return cli_wrong_usage("--test: %s applies only to nodes of a real cluster; remove it", real[i]);
    for (size_t i = 0; t->n > 1 && i < sizeof single / sizeof *single; i++)
        if (has_setting(t, single[i]))
            return cli_wrong_usage("--test: the nodes of a cluster choose their own ports; remove %s",
                                   single[i]);
    return 0;
}

static int read_settings(struct test *t, const char *file, const char *const *overrides, int n) {
    struct properties p = {0};
    int status = file ? input_settings(file, &p) : 0;
    t->settings = xcalloc((size_t)p.n + (size_t)n + 1, sizeof *t->settings);
    for (int32_t i = 0; i < p.n; i++)
        t->settings[t->settings_n++] = xasprintf("%s=%s", p.items[i].name, p.items[i].value);
    for (int i = 0; i < n; i++) t->settings[t->settings_n++] = xstrdup(overrides[i]);
    if (file) properties_free(&p);
    return status ? status : check_settings(t);
}

/* The defaults of a node without a file hold for a single one; these make a cluster of it. */
static int cluster_settings(const struct test *t, const struct member *m, char *v[]) {
    char voters[TEST_NODES * 32] = "";
    int n = 0, copies = t->n < 3 ? t->n : 3;
    for (int i = 0; i < t->n; i++)
        snprintf(voters + strlen(voters), sizeof voters - strlen(voters), "%s%d@127.0.0.1:%d", i ? "," : "",
                 t->members[i].id, t->members[i].ports[PORT_CONTROLLER]);
    v[n++] = xasprintf("node.id=%d", m->id);
    v[n++] = xasprintf("controller.quorum.voters=%s", voters);
    v[n++] = xasprintf("listeners=PLAINTEXT://localhost:%d,CONTROLLER://127.0.0.1:%d", m->ports[PORT_BROKER],
                       m->ports[PORT_CONTROLLER]);
    v[n++] = xasprintf("default.replication.factor=%d", copies);
    v[n++] = xasprintf("offsets.topic.replication.factor=%d", copies);
    v[n++] = xasprintf("transaction.state.log.replication.factor=%d", copies);
    v[n++] = xasprintf("transaction.state.log.min.isr=%d", copies < 2 ? 1 : 2);
    v[n++] = xasprintf("share.coordinator.state.topic.replication.factor=%d", copies);
    v[n++] = xasprintf("share.coordinator.state.topic.min.isr=%d", copies < 2 ? 1 : 2);
    return n;
}

/* A node only warns of some keys, so that an upgrade does not stop it. A test should fail instead. */
static bool has_wrong_key(const struct config *c) {
    struct config_layer fixed = config_layer(c, SOURCE_STATIC);
    struct strbuf error;
    strbuf_init(&error, 8 << 10);

    int err = 0;
    for (int32_t i = 0; !err && i < fixed.n; i++)
        err = own_check(fixed.pairs[i].name, config_raw(c, fixed.pairs[i].name), OWN_IN_NODE, &error);
    if (err) cli_fail("%s", strbuf_str(&error));
    strbuf_free(&error);
    return err != 0;
}

static struct config *configure(const struct test *t, const struct member *m) {
    char **v = xcalloc((size_t)t->settings_n + OWN_SETTINGS, sizeof *v);
    int n = 0;
    v[n++] = xasprintf("log.dirs=%s/%d", t->folder, m->id);
    v[n++] = xasprintf("ottla.http.listeners=HTTP://localhost:%d", m->ports[PORT_HTTP]);
    if (t->n > 1)
        n += cluster_settings(t, m, v + n);
    else
        v[n++] = xasprintf("listeners=PLAINTEXT://localhost:%d", m->ports[PORT_BROKER]);
    if (!has_setting(t, "listeners")) v[n++] = xasprintf("advertised.listeners=PLAINTEXT://%s", m->address);
    int own = n;
    for (int i = 0; i < t->settings_n; i++) v[n++] = t->settings[i];
    struct config *c = input_config(NULL, (const char *const *)v, n);
    for (int i = 0; i < own; i++) free(v[i]);
    free(v);
    if (!c || !has_wrong_key(c)) return c;

    config_unref(c);
    return NULL;
}

/* ---- places ---- */

/* A listen_binder that does not listen. */
static int bind_only(const char *host, int *port, int queue_size, const char **why) {
    struct socket_peer at = {.port = *port};
    struct sockaddr_storage address;
    snprintf(at.host, sizeof at.host, "%s", host);
    socklen_t size = socket_peer_pack(&at, &address);

    int one = 1, fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) ||
        bind(fd, (struct sockaddr *)&address, size)) {
        int cause = errno;
        *why = strerror(cause);
        if (fd >= 0) close(fd);
        errno = cause;
        return OE_IO;
    }

    socket_local(fd, &at);
    *port = at.port;
    return fd;
}

/* Chooses a port, and holds it until the process ends. */
static int hold_port(int *port) {
    struct listen_sockets held;
    const char *why;
    *port = 0;
    if (listen_open(bind_only, "localhost", port, 0, &held, &why))
        return cli_fail("there is no free port: %s", why);
    return 0;
}

static int make_places(struct test *t) {
    int status = 0;
    if (ephemeral_dir_make(t->folder))
        return cli_fail("there is no room for a test's data: %s", strerror(errno));
    for (int i = 0; !status && i < t->n; i++) {
        struct member *m = &t->members[i];
        m->id = i + 1;
        for (int p = 0; !status && p < PORTS; p++) status = hold_port(&m->ports[p]);
        snprintf(m->address, sizeof m->address, "127.0.0.1:%d", m->ports[PORT_BROKER]);
    }
    return status ? status : hold_port(&t->registry.port);
}

/* As `ottla storage format` does. A single node formats its own. */
static int format(const struct test *t) {
    struct random random;
    char id[UUID_TEXT];
    int err = 0;
    random_seed(&random, clock_entropy());
    struct uuid cluster = uuid_random(&random);
    uuid_format(&cluster, id);
    for (int i = 0; !err && i < t->n; i++) {
        char *why = NULL, *dir = xasprintf("%s/%d", t->folder, t->members[i].id);
        const char *dirs[] = {dir};
        struct format_options o = {.fs = fs_real(),
                                   .cluster_id = id,
                                   .node_id = t->members[i].id,
                                   .dirs = dirs,
                                   .dirs_n = 1,
                                   .metadata_dir = dir,
                                   .now_ms = clock_wall_ms(),
                                   .random = &random};
        err = format_run(&o, &why);
        if (err) cli_fail("%s", why ? why : "formatting failed");
        free(why);
        free(dir);
    }
    return err ? CLI_FAILED : 0;
}

/* ---- what is said ---- */

static void print_line(struct json *j) {
    json_print(j);
    fflush(stdout);
}

static void say_number(const char *what, int64_t number) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_int(&j, what, number);
    json_close(&j, '}');
    print_line(&j);
}

static void say_text(const char *what, const char *text) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_text(&j, what, text);
    json_close(&j, '}');
    print_line(&j);
}

static void say_error(const char *why) { say_text("error", why); }

static char *bootstrap_of(const struct test *t) {
    struct strbuf b;
    strbuf_init(&b, TEST_NODES * ADDRESS);
    for (int i = 0; i < t->n; i++) strbuf_addf(&b, "%s%s", i ? "," : "", t->members[i].address);
    return strbuf_detach(&b);
}

static void add_http(struct json *j, const struct test *t, const struct member *m) {
    char http[ADDRESS];
    snprintf(http, sizeof http, "http://127.0.0.1:%d", m->ports[PORT_HTTP]);
    json_text(j, "http", has_setting(t, "ottla.http.listeners") ? NULL : http);
}

static void say_serves(const struct test *t) {
    struct json j;
    char *bootstrap = bootstrap_of(t);
    json_init(&j);
    json_open(&j, '{');
    json_text(&j, "bootstrap", bootstrap);
    add_http(&j, t, t->members);
    if (*t->web.http) json_text(&j, "web", t->web.http);
    if (*t->web.sql) json_text(&j, "sql", t->web.sql);
    json_int(&j, "pid", getpid());
    json_text(&j, "data", t->folder);
    json_open_member(&j, "nodes", '[');
    for (const struct member *m = t->members; m < t->members + t->n; m++) {
        json_open(&j, '{');
        json_int(&j, "id", m->id);
        json_int(&j, "pid", m->pid);
        json_text(&j, "bootstrap", m->address);
        add_http(&j, t, m);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
    print_line(&j);
    free(bootstrap);
}

/* ---- commands ---- */

/* Does the test's process end it? A file, or /dev/null, has ended from the beginning. */
static bool follows_input(void) {
    struct stat st;
    return isatty(STDIN_FILENO) ||
           (!fstat(STDIN_FILENO, &st) && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)));
}

static void read_input(struct input *in) {
    ssize_t n = read(STDIN_FILENO, in->text + in->n, sizeof in->text - 1 - in->n);
    if (n > 0) in->n += (size_t)n;
    in->ended = n == 0 || (n < 0 && errno != EINTR) || in->n == sizeof in->text - 1;
}

/* Takes the next line; false: there is no whole one. */
static bool take_line(struct input *in, char line[LINE]) {
    const char *end = memchr(in->text, '\n', in->n);
    if (!end) return false;
    size_t n = (size_t)(end - in->text);
    memcpy(line, in->text, n);
    line[n] = 0;
    if (n && line[n - 1] == '\r') line[n - 1] = 0;
    in->n -= n + 1;
    memmove(in->text, end + 1, in->n);
    return true;
}

/* The number of "word number"; -1: it is something else. */
static int64_t number_of(const char *line, const char *word) {
    size_t n = strlen(word);
    char *end;
    if (strncmp(line, word, n) != 0 || line[n] != ' ' || line[n + 1] < '0' || line[n + 1] > '9') return -1;
    errno = 0;
    long long v = strtoll(line + n + 1, &end, 10);
    return errno || *end || v > INT64_C(1) << 50 ? -1 : v;
}

/* An exit status; after a failure the test has been notified. */
static int start_registry(struct test *t) {
    char *bootstrap = bootstrap_of(t);
    struct config *config = configure(t, t->members);
    int err = config ? test_registry_start(&t->registry, bootstrap, config) : OE_INVALID;
    config_unref(config);
    free(bootstrap);

    if (err) say_error("the schema registry failed to start; see standard error");
    return err ? CLI_FAILED : 0;
}

/* Does the bootstrap address need TLS or a login? A cluster's nodes are other processes, so this goes by the
 * settings. */
static bool is_secured(const struct test *t) {
    struct config *config = configure(t, t->members);
    if (!config) return false;

    const struct listeners *all = config_listeners(config);
    int32_t first = 0;
    while (first < all->n && all->items[first].controller) first++;
    bool needs_security = first < all->n && all->items[first].protocol != PROTOCOL_PLAINTEXT;

    config_unref(config);
    return needs_security;
}

static void say_registry(struct test *t) {
    if (!t->registry.pid && is_secured(t)) {
        say_error("the registry needs PLAINTEXT on the first listener; or set ottla.web.listeners, and use "
                  "that address");
        return;
    }

    char url[ADDRESS];
    snprintf(url, sizeof url, "http://127.0.0.1:%d", t->registry.port);
    if (!start_registry(t)) say_text("registry", url);
}

static int32_t longest_session_ms(const struct config *config) {
    static const enum cfg_id limits[] = {
        CFG_GROUP_MAX_SESSION_TIMEOUT_MS, CFG_GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS,
        CFG_GROUP_SHARE_MAX_SESSION_TIMEOUT_MS, CFG_GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS};

    int64_t longest_ms = 0;
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
        if (config_int(config, limits[i]) > longest_ms) longest_ms = config_int(config, limits[i]);
    return (int32_t)longest_ms;
}

/* skip_time and its argument: as in struct test_clear. */
static void clear(struct test *t, void (*skip_time)(void *arg, int64_t ms), void *arg) {
    struct config *config = configure(t, t->members);
    ASSERT(config); /* the nodes have started with it */
    char *bootstrap = bootstrap_of(t);
    struct test_clear options = {
        .bootstrap = bootstrap,
        .transaction_timeout_ms = (int32_t)config_int(config, CFG_TRANSACTION_MAX_TIMEOUT_MS),
        .session_timeout_ms = longest_session_ms(config),
        .has_web_process = has_setting(t, "ottla.web.listeners") || has_setting(t, "ottla.sql.listeners"),
        .skip_time = skip_time,
        .arg = arg,
    };

    /* The registry's process has schemas, REST consumers and connectors in its memory. */
    bool had_registry = t->registry.pid != 0;
    test_registry_stop(&t->registry);

    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_open_member(&j, "deleted", '[');
    char *error = test_clear(&options, &j);
    json_close(&j, ']');
    json_close(&j, '}');

    bool has_answered = had_registry && start_registry(t);
    if (error && !has_answered) say_error(error);
    if (error || has_answered)
        strbuf_free(&j.out);
    else
        print_line(&j);

    free(error);
    free(bootstrap);
    config_unref(config);
}

/* ---- one node, in this process ---- */

static void skip_time_of_node(void *node, int64_t ms) {
    node_advance(node, ms);
    clock_return();
}

static void obey(struct test *t, const struct served *s, const char *line) {
    int64_t ms = number_of(line, "advance");
    if (ms >= 0) {
        node_advance(s->node, ms);
        say_number("advanced_ms", ms);
    } else if (!strcmp(line, "return")) { /* sent by the process that leads a cluster */
        clock_return();
        say_number("advanced_ms", 0);
    } else if (!strcmp(line, "clear")) {
        clock_return();
        clear(t, skip_time_of_node, s->node);
    } else if (!strcmp(line, "registry")) {
        say_registry(t);
    } else
        say_error("the commands are `advance MS`, `clear` and `registry`, and for the nodes of a cluster "
                  "`stop`, `kill` and `start` with an ID");
}

/* It is unfenced, and knows that the others are. */
static void wait_until_serving(struct node *n, int nodes) {
    for (int unfenced = 0; unfenced < nodes;) {
        struct image *i = node_image(n);
        unfenced = 0;
        for (int32_t k = 0; k < image_brokers_n(i); k++) unfenced += !image_broker_at(i, k)->fenced;
        image_unref(i);
        if (unfenced < nodes) clock_sleep_ms(1);
    }
}

/* Where clients reach it, if the user has chosen listeners. */
static void find_address(const struct node *n, struct member *m) {
    for (int i = 0; i < n->endpoints_n; i++) {
        const struct node_endpoint *e = &n->endpoints[i];
        if (e->controller) continue;
        snprintf(m->address, sizeof m->address, strchr(e->host, ':') ? "[%s]:%d" : "%s:%d", e->host, e->port);
        return;
    }
}

/* *web NULL: none is configured. A test wants a wrong setting at once, and not a process that keeps
 * trying. */
static int start_web(struct test *t, struct node *node, struct web_supervisor **web) {
    web_settings_warn_of_idle(node->config, ", except on the process that `registry` starts");
    *web = web_supervisor_start(node);
    if (!*web || web_supervisor_wait(*web, &t->web)) return 0;

    log_drain();
    return cli_fail("the web process failed to start; its reason is above");
}

/* Until its input ends or a signal comes. A signal stops it as it stops any node; else nobody is left who
 * could want that. running: how many nodes of the cluster run, with this one. */
static int run_node(struct test *t, struct member *m, int running) {
    char line[LINE];
    struct served s = {.prefix = t->n > 1 ? xasprintf("[%d] ", m->id) : ""};
    struct input in = {.n = 0};
    sigset_t signals;
    server_block_signals(&signals);
    struct pollfd wait[] = {{.fd = follows_input() ? STDIN_FILENO : -1, .events = POLLIN},
                            {.fd = signalfd(-1, &signals, SFD_CLOEXEC), .events = POLLIN}};
    struct config *config = configure(t, m);
    if (!config || server_start(config, has_setting(t, "ottla.http.listeners"), &s)) return CLI_FAILED;
    wait_until_serving(s.node, running);

    struct web_supervisor *web;
    if (start_web(t, s.node, &web)) {
        web_supervisor_stop(web);
        server_stop(&s);
        return CLI_FAILED;
    }

    m->pid = getpid();
    if (t->n == 1) {
        find_address(s.node, m);
        say_serves(t);
    } else
        say_number("started", m->id);
    while (!in.ended) {
        if (poll(wait, 2, -1) < 0) continue;
        if (wait[1].revents) {
            test_registry_stop(&t->registry);
            web_supervisor_stop(web);
            server_stop(&s);
            return CLI_DONE;
        }
        read_input(&in);
        while (take_line(&in, line)) obey(t, &s, line);
    }
    test_registry_stop(&t->registry);
    web_supervisor_stop(web); /* so that the next test finds its port free */
    LOG_INFO("server", "the test has ended");
    log_drain();
    _exit(CLI_DONE);
}

/* ---- a cluster, by processes ---- */

static int running(const struct test *t) {
    int n = 0;
    for (int i = 0; i < t->n; i++) n += t->members[i].pid != 0;
    return n;
}

static void forget(struct member *m) {
    close(m->to);
    close(m->from);
    waitpid(m->pid, NULL, 0);
    m->pid = 0;
}

/* Reads the one line with which a node answers; false: it has ended. */
static bool read_answer(struct member *m, char answer[LINE]) {
    size_t n = 0;
    for (ssize_t k; !n || answer[n - 1] != '\n'; n += (size_t)k) {
        k = read(m->from, answer + n, LINE - 1 - n);
        if (k < 0 && errno == EINTR)
            k = 0;
        else if (k <= 0) {
            forget(m);
            return false;
        }
    }
    answer[n] = 0;
    return true;
}

/* Becomes the node. What belongs to the others must be closed, or they would not see the end of this
 * process. */
static _Noreturn void be_node(struct test *t, struct member *m, int in, int out, int running_n) {
    for (int i = 0; i < t->n; i++) {
        if (!t->members[i].pid) continue;
        close(t->members[i].to);
        close(t->members[i].from);
    }
    if (t->registry.pid) close(t->registry.input);
    t->registry.pid = 0;

    setpgid(0, 0); /* Ctrl-C ends this process, and so the node */
    dup2(in, STDIN_FILENO);
    dup2(out, STDOUT_FILENO);
    close(in);
    close(out);
    exit(run_node(t, m, running_n));
}

static int start_node(struct test *t, struct member *m, int running_n) {
    int to[2], from[2];
    if (pipe(to) || pipe(from)) return cli_fail("no pipe: %s", strerror(errno));
    fflush(NULL);
    pid_t pid = fork();
    if (pid < 0) return cli_fail("no process: %s", strerror(errno));
    if (!pid) {
        close(to[1]);
        close(from[0]);
        be_node(t, m, to[0], from[1], running_n);
    }
    close(to[0]);
    close(from[1]);
    m->pid = pid;
    m->to = to[1];
    m->from = from[0];
    return 0;
}

static void start_again(struct test *t, struct member *m) {
    char answer[LINE];
    if (m->pid)
        say_error("this node is running");
    else if (start_node(t, m, running(t) + 1) || !read_answer(m, answer))
        say_error("the node failed to start; see standard error");
    else
        say_number("started", m->id);
}

static void end_node(struct member *m, int signal_number, const char *done) {
    if (!m->pid) {
        say_error("this node is not running");
        return;
    }
    kill(m->pid, signal_number);
    forget(m);
    say_number(done, m->id);
}

/* Each node gets the line, then each answers, the same as the others. */
static void tell_all(struct test *t, const char *line, char answer[LINE]) {
    snprintf(answer, LINE, "{\"error\":\"no node runs\"}\n");
    for (int i = 0; i < t->n; i++)
        if (t->members[i].pid) dprintf(t->members[i].to, "%s\n", line);
    for (int i = 0; i < t->n; i++)
        if (t->members[i].pid) read_answer(&t->members[i], answer);
}

static void skip_time_of_cluster(void *test, int64_t ms) {
    char line[32], answer[LINE];
    snprintf(line, sizeof line, "advance %lld", (long long)ms);
    tell_all(test, line, answer);
    tell_all(test, "return", answer);
}

static void command(struct test *t, const char *line) {
    char answer[LINE];
    int64_t id;
    if ((id = number_of(line, "stop")) > 0 && id <= t->n)
        end_node(&t->members[id - 1], SIGTERM, "stopped");
    else if ((id = number_of(line, "kill")) > 0 && id <= t->n)
        end_node(&t->members[id - 1], SIGKILL, "killed");
    else if ((id = number_of(line, "start")) > 0 && id <= t->n)
        start_again(t, &t->members[id - 1]);
    else if (!strcmp(line, "registry"))
        say_registry(t);
    else if (!strcmp(line, "clear")) {
        tell_all(t, "return", answer);
        clear(t, skip_time_of_cluster, t);
    } else {
        tell_all(t, line, answer);
        fputs(answer, stdout);
        fflush(stdout);
    }
}

static int run_cluster(struct test *t) {
    char line[LINE];
    struct input in = {.n = 0};
    int status = format(t);
    for (int i = 0; !status && i < t->n; i++) status = start_node(t, &t->members[i], t->n);
    for (int i = 0; !status && i < t->n; i++)
        if (!read_answer(&t->members[i], line)) status = CLI_FAILED;
    if (!status) say_serves(t);
    while (!status && !follows_input()) pause();
    while (!status && !in.ended) {
        read_input(&in);
        while (take_line(&in, line)) command(t, line);
    }

    test_registry_stop(&t->registry);
    for (int i = 0; i < t->n; i++)
        if (t->members[i].pid) forget(&t->members[i]);
    return status;
}

int test_server(const char *file, const char *const *overrides, int n, int nodes) {
    struct test t = {.n = nodes};
    int status = read_settings(&t, file, overrides, n);
    if (!status) status = make_places(&t);
    if (!status) status = nodes > 1 ? run_cluster(&t) : run_node(&t, t.members, 1);
    for (int i = 0; i < t.settings_n; i++) free(t.settings[i]);
    free(t.settings);
    return status;
}
