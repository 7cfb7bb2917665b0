#include "base/io/process/confine.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/process/confine_calls.h"
#include "base/log.h"
#include "base/mem.h"

/* ---- Landlock's interface, of which the build machine's headers may have only a part ---- */

enum { CALL_CREATE_RULESET = 444, CALL_ADD_RULE = 445, CALL_RESTRICT_SELF = 446 };
enum { ASK_VERSION = 1, RULE_PATH_BENEATH = 1 };

enum file_right {
    WRITE_FILE = 1 << 1,
    READ_FILE = 1 << 2,
    READ_FOLDER = 1 << 3,
    REMOVE_FOLDER = 1 << 4,
    REMOVE_FILE = 1 << 5,
    MAKE_FOLDER = 1 << 7,
    MAKE_FILE = 1 << 8,
    RIGHTS_OF_VERSION_1 = (1 << 13) - 1,
    MOVE_BETWEEN_FOLDERS = 1 << 13, /* version 2 */
    TRUNCATE = 1 << 14,             /* version 3 */

    READING = READ_FILE | READ_FOLDER,
    WRITING = READING | WRITE_FILE | TRUNCATE | MAKE_FILE | MAKE_FOLDER | REMOVE_FILE | REMOVE_FOLDER,
};

struct path_rule {
    uint64_t rights;
    int32_t fd;
} __attribute__((packed));

/* ---- what every process reads ---- */

static const char *const system_paths[] = {
    /* libraries */
    "/lib", "/lib64", "/usr/lib", "/usr/lib64", "/usr/local/lib", "/usr/local/lib64", "/etc/ld.so.cache",
    "/proc/self/exe",
    /* time zones */
    "/usr/share/zoneinfo", "/etc/localtime",
    /* how many cores and how much memory there are, and how to allocate it */
    "/proc/self", "/proc/sys/vm/overcommit_memory", "/sys/fs/cgroup", "/sys/devices/system/cpu",
    "/sys/kernel/mm/transparent_hugepage", "/dev/urandom", NULL};

static const char *const resolver_paths[] = {"/etc/hosts",     "/etc/resolv.conf", "/etc/nsswitch.conf",
                                             "/etc/host.conf", "/etc/gai.conf",    NULL};

struct granted_file {
    char *path;
    dev_t device;
    ino_t inode; /* 0: it was missing */
};

/* ---- Landlock ---- */

static int ask_landlock_version(void) {
    long version = syscall(CALL_CREATE_RULESET, NULL, (size_t)0, ASK_VERSION);
    return version > 0 ? (int)version : 0;
}

/* 0: there is no Landlock. -1 with errno: that is not known. */
static int find_landlock_version(void) {
    if (prctl(PR_GET_SECCOMP) <= 0) return ask_landlock_version();

    /* A filter of systemd's kills a process for a call that it does not list, so a copy tries it. */
    pid_t copy = fork();
    if (copy < 0) return -1;
    if (!copy) {
        prctl(PR_SET_DUMPABLE, 0);
        _exit(ask_landlock_version());
    }

    int status = 0;
    while (waitpid(copy, &status, 0) < 0)
        if (errno != EINTR) return -1;
    if (WIFEXITED(status)) return WEXITSTATUS(status);
    errno = EINTR;
    return WTERMSIG(status) == SIGSYS ? 0 : -1;
}

bool confine_has_landlock(void) { return find_landlock_version() != 0; }

struct ruleset {
    int fd;
    uint64_t known_rights;
    int failure;                   /* the first errno; 0: none */
    struct granted_files *granted; /* may be NULL */
};

static void grant(struct ruleset *rules, const char *path, uint64_t rights) {
    struct stat status = {0};
    int fd = open(path, O_PATH | O_CLOEXEC);
    bool lacks_resources = fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOMEM);
    if (lacks_resources || (fd >= 0 && fstat(fd, &status))) rules->failure = errno;

    bool is_folder = S_ISDIR(status.st_mode);
    if (!is_folder) rights &= READ_FILE;
    if (!is_folder && rules->granted)
        vec_push(rules->granted, (struct granted_file){xstrdup(path), status.st_dev, status.st_ino});
    if (fd < 0) return;

    /* EBADFD: it is a pipe or the like, which Landlock does not cover. */
    struct path_rule rule = {rights & rules->known_rights, fd};
    if (syscall(CALL_ADD_RULE, rules->fd, RULE_PATH_BENEATH, &rule, 0) && errno != EBADFD)
        rules->failure = errno;

    /* The kernel may forget a folder of /proc that nobody has open, and the rule with it. */
    if (strcmp(path, "/proc/self") != 0) close(fd);
}

static void grant_all(struct ruleset *rules, const char *const *paths, uint64_t rights) {
    for (; paths && *paths; paths++) grant(rules, *paths, rights);
}

static void grant_library_folders(struct ruleset *rules) {
    char *list = xstrdup(getenv("LD_LIBRARY_PATH") ?: ""), *rest = list;
    for (const char *folder; (folder = strsep(&rest, ":"));)
        if (*folder) grant(rules, folder, READING);
    free(list);
}

/* A sanitizer creates its file only when it has something to report. */
static void grant_sanitizer_reports(struct ruleset *rules) {
    static const char *const variables[] = {"ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"};
    static const char option[] = "log_path=";

    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        const char *found = strstr(getenv(variables[i]) ?: "", option);
        if (!found) continue;

        const char *path = found + strlen(option), *name = memrchr(path, '/', strcspn(path, ": "));
        char *folder = name ? xstrndup(path, (size_t)(name - path)) : NULL;
        if (folder) grant(rules, folder, WRITE_FILE | TRUNCATE | MAKE_FILE);
        free(folder);
    }
}

/* false with errno. */
static bool confine_files(const struct confinement *confinement, int version, struct granted_files *granted) {
    struct ruleset rules = {.known_rights = RIGHTS_OF_VERSION_1, .granted = granted};
    if (version >= 2) rules.known_rights |= MOVE_BETWEEN_FOLDERS;
    if (version >= 3) rules.known_rights |= TRUNCATE;
    rules.fd = (int)syscall(CALL_CREATE_RULESET, &rules.known_rights, sizeof rules.known_rights, 0);
    if (rules.fd < 0) return false;

    grant_all(&rules, system_paths, READING);
    grant_library_folders(&rules);
    grant_sanitizer_reports(&rules);
    if (confinement->connects) grant_all(&rules, resolver_paths, READING);
    grant_all(&rules, confinement->readable, READING);
    grant_all(&rules, confinement->writable, WRITING);

    if (!rules.failure && syscall(CALL_RESTRICT_SELF, rules.fd, 0)) rules.failure = errno;
    close(rules.fd);
    errno = rules.failure;
    return !rules.failure;
}

bool granted_files_are_outdated(const struct granted_files *granted) {
    for (int i = 0; i < granted->n; i++) {
        const struct granted_file *file = &granted->at[i];
        struct stat status;
        if (!stat(file->path, &status) && (status.st_dev != file->device || status.st_ino != file->inode))
            return true;
    }
    return false;
}

void granted_files_free(struct granted_files *granted) {
    vec_each (file, granted) free(file->path);
    vec_free(granted);
}

/* ---- both ---- */

unsigned confine_user_id(void) { return getuid(); }

/* It is no assertion, because a preloaded library, a sanitizer or an emulator may have started one. */
static void warn_of_other_threads(void) {
    enum { LINKS_WITH_ONE_THREAD = 3 };
    struct stat threads;
    if (!stat("/proc/self/task", &threads) && threads.st_nlink > LINKS_WITH_ONE_THREAD)
        LOG_WARN("confine",
                 "this process has threads that the kernel does not confine, because they have started "
                 "too early; check whether a library is preloaded");
}

int confine_process(const struct confinement *confinement, struct granted_files *granted, const char **why) {
    warn_of_other_threads();
    signal(SIGCHLD, SIG_DFL); /* if it is ignored, the copy that tries Landlock leaves no status */
    int version = find_landlock_version();
    bool has_seccomp = version >= 0 && confine_has_seccomp();

    bool is_confined = version >= 0 && !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) &&
                       (!version || confine_files(confinement, version, granted)) &&
                       (!has_seccomp || confine_calls(confinement));
    if (is_confined) return 0;

    *why = strerror(errno);
    return OE_IO;
}
