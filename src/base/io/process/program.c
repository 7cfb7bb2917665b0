/* The input is a file without a name, not a pipe, so a program that does not read it holds nobody up. */
#include "base/io/process/program.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/sim/sim.h"

enum { PAUSE_MS = 10, READ_BYTES = 4096 };

int program_input(const char *text) {
    size_t n = strlen(text);
    int fd = memfd_create("ottla-input", MFD_CLOEXEC);
    if (fd >= 0 && (write(fd, text, n) != (ssize_t)n || lseek(fd, 0, SEEK_SET))) {
        close(fd);
        fd = -1;
    }
    return fd;
}

/* The rest of the environment may hold passwords. */
static const char *const inherited[] = {
    "PATH=", "HOME=", "USER=", "LOGNAME=", "LANG=", "LC_ALL=", "TZ=", "TMPDIR="};
enum { INHERITED = sizeof inherited / sizeof *inherited };

static void choose_environment(char *v[INHERITED + 1]) {
    for (int i = 0; i < INHERITED; i++) {
        char **e = environ;
        while (*e && strncmp(*e, inherited[i], strlen(inherited[i])) != 0) e++;
        if (*e) *v++ = *e;
    }
    *v = NULL;
}

struct launch {
    char *const *arguments, *const *environment;
    bool searches_path;
    const char *input;
    int output; /* the descriptor that becomes its stdout */
};

/* 0 or an errno. */
static int spawn(const struct launch *launch, int input, pid_t *child) {
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    sigset_t signals;
    posix_spawnattr_init(&how);
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&how, &signals);
    sigaddset(&signals, SIGPIPE);
    posix_spawnattr_setsigdefault(&how, &signals);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&files, launch->output, STDOUT_FILENO);
    /* Some of the descriptors that libcurl opens lack O_CLOEXEC. */
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);

    int err = (launch->searches_path ? posix_spawnp : posix_spawn)(child, launch->arguments[0], &files, &how,
                                                                   launch->arguments, launch->environment);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return err;
}

static int start_program(const struct launch *launch, pid_t *child, struct strbuf *why) {
    if (simulated()) {
        strbuf_adds(why, "a simulation runs no programs");
        return OE_UNSUPPORTED;
    }

    *child = 0;
    int fd = program_input(launch->input), err = fd < 0 ? errno : spawn(launch, fd, child);
    if (fd >= 0) close(fd);
    if (!err && *child) return 0;

    strbuf_addf(why, "it cannot be started: %s", strerror(err));
    return OE_IO;
}

/* What is watched while a program runs. */
struct watch {
    int timeout_ms;
    const atomic_bool *is_cancelled; /* or NULL */
    struct strbuf *output;           /* or NULL; it gets what comes from `pipe` */
    int pipe;
};

/* Takes what the pipe has now. false: the output is too long. */
static bool collect_output(const struct watch *watch) {
    if (!watch->output) return true;

    char bytes[READ_BYTES];
    for (ssize_t n; strbuf_ok(watch->output) && (n = read(watch->pipe, bytes, sizeof bytes)) > 0;)
        strbuf_add(watch->output, bytes, (size_t)n);
    explicit_bzero(bytes, sizeof bytes);
    return strbuf_ok(watch->output);
}

/* It waits for the process and not for the pipe's end, which a daemon that it has started may hold open. */
static int await_program(pid_t child, const struct watch *watch, struct strbuf *why) {
    int64_t end_ms = clock_mono_ms() + watch->timeout_ms;
    int status = 0;
    bool has_ended, fits;

    for (;; clock_sleep_ms(PAUSE_MS)) {
        has_ended = waitpid(child, &status, WNOHANG) != 0;
        fits = collect_output(watch);
        bool is_cancelled = watch->is_cancelled && atomic_load(watch->is_cancelled);
        if (has_ended || !fits || is_cancelled || clock_mono_ms() >= end_ms) break;
    }
    if (!has_ended) {
        kill(-child, SIGKILL);
        while (waitpid(child, &status, 0) < 0 && errno == EINTR) {}
    }

    if (!fits) {
        strbuf_addf(why, "it writes more than %zu bytes", watch->output->limit);
        return OE_IO;
    }
    if (!has_ended) {
        strbuf_addf(why, "it has not ended within %d ms", watch->timeout_ms);
        return OE_TIMEOUT;
    }
    if (!status) return 0;
    strbuf_addf(why, "it has ended with %s %d", WIFSIGNALED(status) ? "signal" : "status",
                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    return OE_IO;
}

int program_run(const char *path, const char *input, int timeout_ms, struct strbuf *why) {
    char *arguments[] = {(char *)path, NULL}, *environment[INHERITED + 1];
    choose_environment(environment);

    pid_t child;
    int err =
        start_program(&(struct launch){arguments, environment, false, input, STDERR_FILENO}, &child, why);
    return err ?: await_program(child, &(struct watch){timeout_ms}, why);
}

int program_read_output(char *const *arguments, int timeout_ms, const atomic_bool *is_cancelled,
                        struct strbuf *output, struct strbuf *why) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC)) {
        strbuf_addf(why, "it cannot be started: %s", strerror(errno));
        return OE_IO;
    }
    fcntl(ends[0], F_SETFL, O_NONBLOCK);

    pid_t child;
    int err = start_program(&(struct launch){arguments, environ, true, "", ends[1]}, &child, why);
    close(ends[1]);
    if (!err) err = await_program(child, &(struct watch){timeout_ms, is_cancelled, output, ends[0]}, why);
    close(ends[0]);
    return err;
}
