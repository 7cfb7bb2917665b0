#include "cli/run/drill_node.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/io/process/child.h"
#include "base/io/process/process.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "cli/client_config.h"
#include "cli/input.h"
#include "cli/run/server.h"
#include "client/security.h"
#include "node/cluster/image/image.h"
#include "node/server/node.h"

/* Not just "ottla-drill-": users give their own folders such names, and those would be deleted. */
#define FOLDER_PREFIX "ottla-drill-ephemeral-"
#define LOG_NAME "node.log"
#define NEVER "31536000000" /* ms */

enum { RANDOM_BYTES = 16, RANDOM_TEXT = 2 * RANDOM_BYTES + 1, LOG_TAIL = 1024, SENTENCE_MAX = 8 << 10 };

/* ---- in the child ---- */

static struct config *configure(const struct drill_node *node, const char *password) {
    const char *settings[] = {
        xasprintf("log.dirs=%s/data", node->dir.path),
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "ottla.http.listeners=",
        "security.inter.broker.protocol=SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        xasprintf("listener.name.sasl_plaintext.plain.sasl.jaas.config="
                  "org.apache.kafka.common.security.plain.PlainLoginModule required "
                  "username=\"%s\" password=\"%s\" user_%s=\"%s\";",
                  node->user, password, node->user, password),

        /* The restored ACLs are accepted, and do not bind the drill. */
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        xasprintf("super.users=User:%s", node->user),

        /* The records stay as they are until they have been read. */
        "log.cleaner.enable=false",
        xasprintf("log.initial.task.delay.ms=%s", NEVER),
        xasprintf("log.retention.check.interval.ms=%s", NEVER),

        "socket.request.max.bytes=1073741824",
        "auto.create.topics.enable=false",
        "offsets.topic.num.partitions=1",
        "offset.metadata.max.bytes=32767", /* the source may have raised its limit */
        "transaction.state.log.num.partitions=1",
        "share.coordinator.state.topic.num.partitions=1",
    };
    return input_config(NULL, settings, sizeof settings / sizeof *settings);
}

static bool is_serving(struct node *node) {
    struct image *image = node_image(node);
    bool is_unfenced = image_brokers_n(image) && !image_broker_at(image, 0)->fenced;
    image_unref(image);
    return is_unfenced;
}

/* Writes its port to the pipe when it serves. The signals that stop the parent are blocked here too. */
static _Noreturn void run_node(const struct drill_node *node, const char *password, pid_t parent, int pipe) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_NAME, "ottla-drill");
    if (getppid() != parent) _exit(CLI_FAILED);
    process_die_before_node();
    files_are_ephemeral = true;

    int log = open(xasprintf("%s/" LOG_NAME, node->dir.path), O_WRONLY | O_CREAT | O_APPEND, 0600);
    if (log < 0 || dup2(log, STDOUT_FILENO) < 0 || dup2(log, STDERR_FILENO) < 0) _exit(CLI_FAILED);

    struct served served = {.prefix = ""};
    struct config *config = configure(node, password);
    if (!config || server_start(config, true, &served)) _exit(CLI_FAILED);
    while (!is_serving(served.node)) clock_sleep_ms(1);

    int port = served.node->endpoints[0].port;
    if (write(pipe, &port, sizeof port) != sizeof port) _exit(CLI_FAILED);
    for (;;) pause();
}

/* ---- its end ---- */

static int report_ending(const struct drill_node *node, const char *ending) {
    char *path = xasprintf("%s/" LOG_NAME, node->dir.path), tail[LOG_TAIL + 1];
    FILE *log = fopen(path, "re");
    if (log) fseek(log, -LOG_TAIL, SEEK_END); /* it stays at the start of a shorter one */
    size_t len = log ? fread(tail, 1, LOG_TAIL, log) : 0;
    if (log) fclose(log);
    free(path);

    while (len && tail[len - 1] == '\n') len--;
    tail[len] = 0;
    const char *last = strrchr(tail, '\n');
    return cli_fail("the temporary node has ended with %s; the last line of its log is: %s", ending,
                    last ? last + 1 : tail);
}

static void remove_node(struct drill_node *node) {
    char ending[CHILD_ENDING];
    if (node->pid) child_reap(node->pid, ending);
    if (node->has_dir) ephemeral_dir_remove(&node->dir);
    node->pid = 0;
    node->has_dir = false;
}

/* It keeps the lock, so that the main thread cannot report the node's end as a failure. */
static void *await_signal(void *arg) {
    struct drill_node *node = arg;
    sigset_t signals;
    int number;
    server_block_signals(&signals);
    sigwait(&signals, &number);

    mutex_lock(&node->lock);
    remove_node(node);
    signal(number, SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &signals, NULL);
    raise(number);
    _exit(CLI_FAILED);
}

int drill_node_stop(struct drill_node *node) {
    char ending[CHILD_ENDING];
    int status = 0;
    mutex_lock(&node->lock);
    if (node->pid && child_try_reap(node->pid, ending) != CHILD_LIVES) {
        node->pid = 0;
        status = report_ending(node, ending);
    }
    remove_node(node);
    mutex_unlock(&node->lock);
    return status;
}

/* ---- its start ---- */

static void make_random_text(char text[RANDOM_TEXT]) {
    uint8_t bytes[RANDOM_BYTES];
    int is_random = RAND_bytes(bytes, sizeof bytes);
    ASSERT(is_random == 1);
    for (int i = 0; i < RANDOM_BYTES; i++) snprintf(text + 2 * i, 3, "%02x", bytes[i]);
}

static int make_login(struct drill_node *node, const char *password) {
    struct client_config *config = xcalloc(1, sizeof *config);
    client_config_set(config, "security.protocol", "SASL_PLAINTEXT", false);
    client_config_set(config, "sasl.mechanism", "PLAIN", false);
    client_config_set(config, "sasl.username", node->user, false);
    client_config_set(config, "sasl.password", password, false);

    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int err = client_security_read(&node->security, client_config_get, config, NULL, &error);
    int status = err ? cli_fail("%s", strbuf_str(&error)) : 0;
    strbuf_free(&error);
    client_config_free(config);
    return status;
}

/* *from_node: the pipe on which the node reports its port. */
static int fork_node(struct drill_node *node, const char *password, int *from_node) {
    int ends[2];
    if (pipe(ends)) return cli_fail("cannot start a temporary node: %s", strerror(errno));

    pid_t parent = getpid();
    fflush(NULL);
    pid_t pid = fork();
    if (!pid) run_node(node, password, parent, ends[1]);
    int status = pid < 0 ? cli_fail("cannot start a temporary node: %s", strerror(errno)) : 0;

    close(ends[1]);
    *from_node = ends[0];
    node->pid = status ? 0 : pid;
    return status;
}

static int await_port(struct drill_node *node, int from_node) {
    int port;
    if (read(from_node, &port, sizeof port) == sizeof port) {
        snprintf(node->bootstrap, sizeof node->bootstrap, "127.0.0.1:%d", port);
        return 0;
    }

    char ending[CHILD_ENDING];
    mutex_lock(&node->lock);
    child_reap(node->pid, ending);
    node->pid = 0;
    int status = report_ending(node, ending);
    mutex_unlock(&node->lock);
    return status;
}

int drill_node_start(const char *base, struct drill_node **started) {
    /* Never freed: the thread for signals may use it until the process ends. */
    struct drill_node *node = *started = xcalloc(1, sizeof *node);
    mutex_init(&node->lock);
    sigset_t signals;
    server_block_signals(&signals);

    if (ephemeral_dir_open(base, FOLDER_PREFIX, &node->dir))
        return cli_fail("cannot create a folder in %s: %s; choose another one with --dir", base,
                        strerror(errno));
    node->has_dir = true;

    char name[RANDOM_TEXT], password[RANDOM_TEXT];
    make_random_text(name);
    make_random_text(password);
    snprintf(node->user, sizeof node->user, "drill%s", name);

    int from_node = -1, status = fork_node(node, password, &from_node);
    if (!status) status = make_login(node, password);
    explicit_bzero(password, sizeof password);
    if (!status && thread_start_detached("signals", 0, await_signal, node))
        status = cli_fail("no thread can be started");
    if (!status) status = await_port(node, from_node);

    if (from_node >= 0) close(from_node);
    return status;
}
