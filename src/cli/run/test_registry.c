#include "cli/run/test_registry.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/process/program.h"
#include "base/strbuf.h"
#include "cli/cli.h"
#include "cli/run/web_supervisor.h"
#include "kafka/config/alerts.h"
#include "kafka/config/sql.h"

enum { CONNECT_MS = 1000, SETTINGS_MAX = 1 << 20 };

/* The caller frees them. */
static char *settings_of(const struct config *node) {
    struct strbuf text;
    strbuf_init(&text, SETTINGS_MAX);
    web_settings_pass_on(&text, node);

    /* Alerts would add a topic, a group and requests that the test has not made, unless it asks for them. */
    if (!strstr(strbuf_str(&text), CONFIG_ALERTS)) strbuf_adds(&text, CONFIG_ALERTS "enable=false\n");
    strbuf_adds(&text, CONFIG_SQL_LISTENERS "=\n"); /* the node's own web process has that port */
    return strbuf_detach(&text);
}

/* 0 or an errno. */
static int spawn_web(struct test_registry *registry, const char *bootstrap, const char *text) {
    int ends[2], settings = program_input(text);
    if (settings < 0) return errno;
    if (pipe2(ends, O_CLOEXEC)) {
        close(settings);
        return errno;
    }

    /* Standard output is only for answers to the test. */
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, ends[0], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, settings, WEB_SETTINGS_FD);
    posix_spawn_file_actions_addclosefrom_np(&files, WEB_SETTINGS_FD + 1);

    /* With -b and a file, a developer's $OTTLA_BOOTSTRAP and $OTTLA_CONFIG cannot lead it to a real
     * cluster. */
    char listen[32];
    snprintf(listen, sizeof listen, "HTTP://localhost:%d", registry->port);
    char *argv[] = {"ottla",         "web",       "--kept",   "-b",   (char *)bootstrap,
                    "--config-file", "/dev/fd/3", "--listen", listen, NULL};

    pid_t pid;
    int err = posix_spawn(&pid, "/proc/self/exe", &files, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&files);
    close(settings);
    close(ends[0]);
    if (err) {
        close(ends[1]);
        return err;
    }

    registry->pid = pid;
    registry->input = ends[1];
    return 0;
}

/* Forgets the process if it has ended. options: of waitpid. */
static void reap(struct test_registry *registry, int options) {
    if (!registry->pid || !waitpid(registry->pid, NULL, options)) return;
    close(registry->input);
    registry->pid = 0;
}

static bool is_listening(int port) {
    const char *why;
    int fd = connect_to("127.0.0.1", port, CONNECT_MS, &why);
    if (fd >= 0) close(fd);
    return fd >= 0;
}

int test_registry_start(struct test_registry *registry, const char *bootstrap, const struct config *node) {
    reap(registry, WNOHANG);
    if (registry->pid) return 0;

    char *settings = settings_of(node);
    int err = spawn_web(registry, bootstrap, settings);
    free(settings);
    if (err) cli_fail("the schema registry cannot be started: %s", strerror(err));

    while (registry->pid && !is_listening(registry->port)) {
        clock_sleep_ms(1);
        reap(registry, WNOHANG);
    }
    return registry->pid ? 0 : OE_IO;
}

void test_registry_stop(struct test_registry *registry) {
    if (registry->pid) kill(registry->pid, SIGKILL);
    reap(registry, 0);
}
