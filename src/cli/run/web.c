/* ottla web: the console and the HTTP interfaces of a cluster, until SIGINT, SIGTERM or SIGHUP. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/io/descriptors.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "cli/admin.h"
#include "cli/client_config.h"
#include "cli/outside.h"
#include "cli/run/web_supervisor.h"
#include "services/web_process.h"

enum { SENTENCE_MAX = 8 << 10, KEPT_MEMORY = 1 << 30 };

/* Standard input ends when the server does, even if it is killed. */
static void *wait_for_end(void *arg) {
    char byte;
    while (read(STDIN_FILENO, &byte, 1) > 0 || errno == EINTR) {}
    kill(getpid(), SIGTERM);
    return NULL;
}

/* A stranger's search or schema may cost this process its life, but not the node its memory. */
static void live_with_server(void) {
    setrlimit(RLIMIT_DATA, &(struct rlimit){KEPT_MEMORY, KEPT_MEMORY});
    thread_start_detached("server", 0, wait_for_end, NULL);
}

static int serve(const struct web_process_options *o) {
    struct strbuf error;
    struct web_process *web;
    sigset_t signals;
    int number;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGHUP);
    sigprocmask(SIG_BLOCK, &signals, NULL); /* in all threads; this one waits for them */
    descriptors_raise();                    /* each reader has one, and one or more to the cluster */
    strbuf_init(&error, SENTENCE_MAX);
    int status = web_process_open(o, &web, &error) ? cli_fail("%s", strbuf_str(&error)) : 0;
    strbuf_free(&error);
    if (status) return status;
    if (o->supervised) live_with_server();
    for (int i = 0; web_process_address(web, i); i++)
        if (o->supervised)
            LOG_INFO("web", "console and REST on %s", web_process_address(web, i));
        else
            printf("%s\n", web_process_address(web, i));
    fflush(stdout);
    sigwait(&signals, &number);
    web_process_close(web);
    return CLI_DONE;
}

/* The certificate of the web process is another one than a client of the cluster would show. */
static const char *certificate(const void *from, const char *name) {
    char own[128];
    snprintf(own, sizeof own, "https.%s", name);
    return client_config_get(from, own);
}

static int run(struct cli *c) {
    struct client_config *f;
    const char *listen = cli_get(c, "listen");
    int status = cli_check_jvm_options(false);
    if (!status) status = client_config_of(c, &f);
    if (status) return status;
    const char *file = cli_get(c, "certificate");
    if (file) client_config_set(f, "https.ssl.keystore.type", "PEM", false);
    if (file) client_config_set(f, "https.ssl.keystore.location", file, false);
    struct web_process_options o = {.cluster = {.bootstrap = admin_bootstrap(c),
                                                .get = client_config_get,
                                                .from = f,
                                                .outside = cli_outside()},
                                    .http = {.listeners = listen ? listen : "HTTP://127.0.0.1:8080",
                                             .certificate = certificate,
                                             .from = f,
                                             .names = cli_get(c, "name"),
                                             .open_to_all = cli_has(c, "open-to-all")},
                                    .supervised = cli_has(c, "kept")};
    struct config_pair *pairs = xcalloc((size_t)f->n + 1, sizeof *pairs);
    for (int i = 0; i < f->n; i++) pairs[i] = (struct config_pair){f->at[i].name, f->at[i].value};
    o.settings = (struct config_layer){pairs, f->n};
    if (o.supervised) close(WEB_SETTINGS_FD); /* a program that gets alerts must not inherit it */
    status = serve(&o);
    free(pairs);
    return status;
}

static const struct cli_option options[] = {
    {0, "listen", "ADDRESSES",
     "HTTP:// or HTTPS://HOST:PORT, or several separated by commas (default: HTTP://127.0.0.1:8080)"},
    {0, "certificate", "FILE", "for HTTPS://…: the certificate with its chain and key, as PEM", NULL,
     HINT_FILE},
    {0, "name", "NAMES", "additional host names that browsers use for this server, separated by commas"},
    {0, "kept", NULL, "for `ottla server`: exit when standard input ends"},
    {0, "open-to-all", NULL, "serve other machines even though visitors do not log in"},
    {0}};
static const struct cli_example examples[] = {
    {"ottla web", "the console of the node on this machine, at http://127.0.0.1:8080/"},
    {"ottla web -b kafka1:9092 --listen HTTP://127.0.0.1:8000",
     "for another cluster, which may run Apache Kafka"},
    {"ottla web -X ottla.alerts.alertmanagers=http://localhost:9093", "also send alerts to an Alertmanager"},
    {0}};
const struct cli_command cli_web_command = {
    .name = "web",
    .summary = "serve a web console and a REST API for a cluster",
    .run = run,
    .options = options,
    .examples = examples,
    .details =
        "If the cluster requires a login, so does the console, with the same names, passwords and ACLs.\n"
        "Say how to log in with -X security.protocol=SASL_SSL and -X sasl.mechanism.",
    .flags = CLI_CLIENT};
