#include "base/io/process/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/vec.h"

/* ---- starting it ---- */

/* The rest of the environment may hold passwords. KAFKA_OPTS names trust stores and files of logins. */
static bool is_inherited(const char *variable) {
    static const char *const beginnings[] = {
        "HOME=",    "TZ",        "LD_LIBRARY_PATH=", "OTTLA_SQL_",    "KAFKA_OPTS=",   "KRB5",
        "OPENSSL_", "SSL_CERT_", "ASAN_OPTIONS=",    "LSAN_OPTIONS=", "TSAN_OPTIONS=", "UBSAN_OPTIONS="};
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++)
        if (!strncmp(variable, beginnings[i], strlen(beginnings[i]))) return true;
    return false;
}

/* 0 or an errno. */
static int spawn(char *const *arguments, char *const *environment, int data, int control, pid_t *pid) {
    sigset_t none;
    posix_spawnattr_t how;
    sigemptyset(&none);
    posix_spawnattr_init(&how);
    posix_spawnattr_setsigmask(&how, &none);
    /* In a group of its own, so that Ctrl-C in a terminal reaches only the parent. */
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP);

    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, data, CHILD_DATA_FD);
    posix_spawn_file_actions_adddup2(&files, control, CHILD_CONTROL_FD);
    posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
    posix_spawn_file_actions_addclosefrom_np(&files, CHILD_CONTROL_FD + 1);

    int err = posix_spawn(pid, "/proc/self/exe", &files, &how, arguments, environment);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return err;
}

/* 0 or an errno. */
static int start(char *const *arguments, const char *folder, int data, int control, pid_t *pid) {
    if (!folder) folder = getenv("TMPDIR");
    char *temporary = folder ? xasprintf("TMPDIR=%s", folder) : NULL;

    VEC(char *) environment = {0};
    for (char **variable = environ; *variable; variable++)
        if (is_inherited(*variable)) vec_push(&environment, *variable);
    if (temporary) vec_push(&environment, temporary);
    vec_push(&environment, NULL);

    int err = spawn(arguments, environment.at, data, control, pid);
    vec_free(&environment);
    free(temporary);
    return err;
}

int child_start(char *const *arguments, const char *folder, int *pid, int *data, int *control,
                const char **why) {
    if (simulated()) {
        *why = "a simulation starts no processes";
        return OE_UNSUPPORTED;
    }

    int data_ends[2] = {-1, -1}, control_ends[2] = {-1, -1}, err = EMFILE;
    if (!socket_pair(data_ends) && !socket_pair(control_ends))
        err = start(arguments, folder, data_ends[1], control_ends[1], pid);

    for (int i = err ? 0 : 1; i < 2; i++) {
        if (data_ends[i] >= 0) close(data_ends[i]);
        if (control_ends[i] >= 0) close(control_ends[i]);
    }
    if (err) {
        *why = strerror(err);
        return OE_LIMIT;
    }

    *data = data_ends[0];
    *control = control_ends[0];
    return 0;
}

int child_start_trusted(char *const *arguments, int *pid, int *control, const char **why) {
    int ends[2];
    *why = "no socket is left";
    if (simulated() || socket_pair(ends)) return OE_LIMIT;

    int err = spawn(arguments, environ, ends[1], ends[1], pid);
    close(ends[1]);
    if (err) {
        close(ends[0]);
        *why = strerror(err);
        return OE_LIMIT;
    }
    *control = ends[0];
    return 0;
}

int64_t child_memory(int pid) {
    char path[32], text[256];
    snprintf(path, sizeof path, "/proc/%d/statm", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    ssize_t n = read(fd, text, sizeof text - 1);
    close(fd);
    text[n > 0 ? n : 0] = 0;

    /* In pages: the size, what is resident, and how much of that belongs to files. */
    char *at = strchr(text, ' ');
    if (!at) return 0;
    int64_t resident = strtoll(at, &at, 10);
    return (resident - strtoll(at, NULL, 10)) * sysconf(_SC_PAGESIZE);
}

/* ---- its end ---- */

void child_kill(int pid) { kill(pid, SIGKILL); }

static enum child_fate describe_end(int status, char ending[CHILD_ENDING]) {
    if (!WIFSIGNALED(status)) {
        snprintf(ending, CHILD_ENDING, "status %d", WEXITSTATUS(status));
        return status ? CHILD_GAVE_UP : CHILD_SUCCEEDED;
    }

    snprintf(ending, CHILD_ENDING, "signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
    return WTERMSIG(status) == SIGKILL ? CHILD_KILLED : CHILD_CRASHED;
}

bool child_reap(int pid, char ending[CHILD_ENDING]) {
    int status = 0;
    child_kill(pid); /* one that is ending already keeps its status */
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {}
    return describe_end(status, ending) == CHILD_SUCCEEDED;
}

enum child_fate child_try_reap(int pid, char ending[CHILD_ENDING]) {
    int status = 0;
    return waitpid(pid, &status, WNOHANG) ? describe_end(status, ending) : CHILD_LIVES;
}

/* ---- in the child ---- */

void child_begin(const char *name) {
    /* If the parent has died before this, the child reads the end of its sockets. */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_NAME, name);
    thread_give_way(); /* later threads inherit it */

    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd < 0) return;
    ssize_t ignored = write(fd, "1000", 4);
    (void)ignored;
    close(fd);
}

void child_forget_variable(const char *name) {
    char *value = getenv(name);
    if (value) explicit_bzero(value, strlen(value));
    unsetenv(name);
}

void child_end_control(void) { shutdown(CHILD_CONTROL_FD, SHUT_RD); }
