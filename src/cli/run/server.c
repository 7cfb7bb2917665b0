/* ottla server: runs one node until SIGINT, SIGTERM or SIGHUP. */
#include "cli/run/server.h"

#include <signal.h>
#include <string.h>

#include "base/err.h"
#include "base/io/fs/full_disk.h"
#include "base/io/log_writer.h"
#include "base/io/process/descriptors.h"
#include "base/io/process/launch.h"
#include "base/io/process/supervisor.h"
#include "base/log.h"
#include "base/strbuf.h"
#include "cli/cli.h"
#include "cli/command.h"
#include "cli/input.h"
#include "cli/outside.h"
#include "cli/run/test_server.h"
#include "cli/run/web_supervisor.h"
#include "kafka/config/config.h"
#include "node/server/lifecycle/lifecycle.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/http.h"

enum { OVERRIDES_MAX = 1000, CHECK_INTERVAL_MS = 100 };

/* must: the configuration file sets the listener, so a failure is an error. Otherwise it is only a
 * convenience, and a second node on the same machine runs without it. */
static struct http *listen_http(const struct config *c, bool must, bool follows_agents,
                                struct strbuf *error) {
    struct http *http = http_open(c, follows_agents, error);
    if (http || !error->len || must) return http;
    LOG_WARN("http", "%s; this node serves no metrics or health checks over HTTP", strbuf_str(error));
    strbuf_reset(error);
    return NULL;
}

/* If SIGHUP is already ignored, nohup was used, and it stays ignored. */
void server_block_signals(sigset_t *set) {
    struct sigaction hangup;
    sigemptyset(set);
    sigaddset(set, SIGINT);
    sigaddset(set, SIGTERM);
    if (!sigaction(SIGHUP, NULL, &hangup) && hangup.sa_handler != SIG_IGN) sigaddset(set, SIGHUP);
    sigprocmask(SIG_BLOCK, set, NULL);
}

static int start_node(struct config *c, bool must_listen, struct served *s) {
    struct strbuf error;
    int status = 0;
    strbuf_init(&error, 4096);
    s->http = listen_http(c, must_listen, s->follows_agents, &error);
    s->node = NULL;
    if (error.len)
        config_unref(c);
    else
        s->node = node_start(c, &error);
    if (!s->node) {
        http_stop(s->http);
        log_drain();
        status = cli_fail("%s", strbuf_str(&error));
    }
    strbuf_free(&error);
    if (!status) http_start(s->http, s->node);
    return status;
}

int server_start(struct config *c, bool must_listen, struct served *s) {
    descriptors_grow_table();
    log_writer_start(s->prefix);
    return start_node(c, must_listen, s);
}

int server_dry_run(struct config *c, bool must_listen, const struct directories *dirs, struct strbuf *error) {
    struct http *http = listen_http(c, must_listen, true, error);
    int err = error->len ? OE_INVALID : node_dry_run(c, dirs, error);
    http_stop(http);
    if (!err) web_settings_warn_of_idle(c, "");
    return err;
}

void server_stop(struct served *s) {
    http_leave(s->http);
    http_stop(s->http);
    node_stop(s->node);
    LOG_INFO("server", "stopped");
    log_drain();
}

/* Returns the signal's number, or 0 if the node must start again. Only a starting node can find that out. */
static int wait_for_stop(const struct node *node, const sigset_t *signals) {
    const struct timespec interval = {.tv_nsec = CHECK_INTERVAL_MS * 1000000L};
    int number = 0;
    while (number <= 0 && node->metadata_check == METADATA_UNCHECKED)
        number = sigtimedwait(signals, NULL, &interval);
    if (number > 0) return number;
    if (node->metadata_check == METADATA_FORKED) return 0;

    sigwait(signals, &number);
    return number;
}

/* A node needs a configuration of its own, and the file may have been a pipe, so it gets a copy. */
static int restart_node(struct served *served, bool has_file) {
    struct strbuf error;
    strbuf_init(&error, 4096);
    struct config *config = config_with_dynamic(served->node->config, NULL, 0, NULL, 0, &error);
    server_stop(served);
    full_disk_cancel_stop();

    int status = config ? start_node(config, has_file, served) : cli_fail("%s", strbuf_str(&error));
    strbuf_free(&error);
    return status;
}

static int serve(struct config *c, bool has_file) {
    struct served served = {.prefix = "", .follows_agents = true};
    sigset_t signals;
    server_block_signals(&signals);
    if (server_start(c, has_file, &served)) return CLI_FAILED;
    web_settings_warn_of_idle(served.node->config, "");

    int number;
    struct web_supervisor *web = web_supervisor_start(served.node);
    while (!(number = wait_for_stop(served.node, &signals))) {
        web_supervisor_stop(web);
        if (restart_node(&served, has_file)) return CLI_FAILED;
        web = web_supervisor_start(served.node);
    }

    LOG_INFO("server", "stopping (%s)", strsignal(number));
    supervisor_tell("STOPPING=1");
    web_supervisor_stop(web);
    server_stop(&served);
    return CLI_DONE;
}

static int run(struct cli *c) {
    const char *path = c->args_n ? c->args[0] : NULL, *overrides[OVERRIDES_MAX], *v;
    int n = 0, at = 0;
    while ((v = cli_next(c, "override", &at))) {
        if (!strchr(v, '=')) return cli_wrong_usage("--override %s: expected KEY=VALUE", v);
        if (n == OVERRIDES_MAX) return cli_wrong_usage("more than %d overrides", OVERRIDES_MAX);
        overrides[n++] = v;
    }
    int nodes = (int)cli_number(c, "nodes", 1, TEST_NODES, 1);
    if (c->failed) return c->failed;
    if (cli_has(c, "test")) return test_server(path, overrides, n, nodes);
    if (cli_has(c, "nodes"))
        return cli_wrong_usage("--nodes needs --test; `make cluster` starts a cluster that keeps its data");
    if (cli_check_jvm_options(true)) return CLI_FAILED;
    launch_detect(path);
    struct config *config = input_config(path, overrides, n);
    return config ? serve(config, path != NULL) : CLI_FAILED;
}

static const struct cli_option options[] = {
    {0, "override", "KEY=VALUE", "override a setting of the file; may be repeated"},
    {0, "test", NULL,
     "run a temporary node for tests: on free ports, in memory, until standard input is closed"},
    {0, "nodes", "N", "with --test: the number of nodes"},
    {0}};
static const struct cli_example examples[] = {
    {"ottla server", "one node on 127.0.0.1:9092 with its data in ./data"},
    {"ottla server --override listeners=PLAINTEXT://0.0.0.0:9092 --override log.dirs=/srv/ottla",
     "reachable from other machines, under this machine's full name"},
    {"ottla server server.properties", "a node configured by Kafka's file"},
    {"ottla server --test", "a node for a test; it prints its addresses as JSON"},
    {0}};
const struct cli_command cli_server_command = {
    .name = "server",
    .arguments = "[FILE]",
    .summary = "start a node",
    .run = run,
    .options = options,
    .examples = examples,
    .details =
        "FILE is Kafka's server.properties. Without it, a single node starts and formats its directory on\n"
        "first use.",
    .hint = HINT_FILE,
    .most = 1};
