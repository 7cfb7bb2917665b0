/* The input is a file without a name, not a pipe, so a program that does not read it holds nobody up. */
#include "base/io/program.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/sim/sim.h"

enum { PAUSE_MS = 10 };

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

/* 0 or an errno. */
static int spawn(const char *path, int input, pid_t *child) {
    char *argv[] = {(char *)path, NULL}, *environment[INHERITED + 1];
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
    posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
    /* Some of the descriptors that libcurl opens lack O_CLOEXEC. */
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    choose_environment(environment);
    int err = posix_spawn(child, path, &files, &how, argv, environment);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return err;
}

int program_run(const char *path, const char *input, int timeout_ms, struct strbuf *why) {
    pid_t child = 0, ended;
    int status = 0;
    if (simulated()) {
        strbuf_adds(why, "a simulation runs no programs");
        return OE_UNSUPPORTED;
    }
    int fd = program_input(input), err = fd < 0 ? errno : spawn(path, fd, &child);
    if (fd >= 0) close(fd);
    if (err || !child) {
        strbuf_addf(why, "it cannot be started: %s", strerror(err));
        return OE_IO;
    }
    for (int64_t end = clock_mono_ms() + timeout_ms;
         !(ended = waitpid(child, &status, WNOHANG)) && clock_mono_ms() < end;)
        clock_sleep_ms(PAUSE_MS);
    if (!ended) {
        kill(-child, SIGKILL);
        while (waitpid(child, &status, 0) < 0 && errno == EINTR) {}
        strbuf_addf(why, "it has not ended within %d ms", timeout_ms);
        return OE_TIMEOUT;
    }
    if (!status) return 0;
    strbuf_addf(why, "it has ended with %s %d", WIFSIGNALED(status) ? "signal" : "status",
                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    return OE_IO;
}
