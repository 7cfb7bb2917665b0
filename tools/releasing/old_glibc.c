/* What this system's compiler, headers and archives want of a newer glibc than the oldest that the release
 * runs with (old_glibc.py), each with the version that brought it. */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

typedef int main_function(int, char **, char **);
typedef void constructor(int, char **, char **);
int __real___libc_start_main(main_function *, int, char **, constructor *, void (*)(void), void (*)(void),
                             void *);

#pragma GCC visibility push(hidden)

/* 2.34: it finds the program's constructors by itself. An older one leaves them to the program. */
extern constructor *const __init_array_start[], *const __init_array_end[];
int __wrap___libc_start_main(main_function *, int, char **, constructor *, void (*)(void), void (*)(void),
                             void *);

static void construct(int argc, char **argv, char **environment) {
    for (constructor *const *c = __init_array_start; c < __init_array_end; c++) (*c)(argc, argv, environment);
}

int __wrap___libc_start_main(main_function *main, int argc, char **argv, constructor *init,
                             void (*fini)(void), void (*linker_fini)(void), void *stack_end) {
    return __real___libc_start_main(main, argc, argv, init ? init : construct, fini, linker_fini, stack_end);
}

/* 2.34. This closes those that are open now, as far as /proc tells. */
int posix_spawn_file_actions_addclosefrom_np(posix_spawn_file_actions_t *actions, int first) {
    DIR *open = opendir("/proc/self/fd");
    if (!open) return errno;

    for (const struct dirent *entry; (entry = readdir(open));) {
        int fd = atoi(entry->d_name);
        if (fd >= first) posix_spawn_file_actions_addclose(actions, fd);
    }
    return closedir(open);
}

/* 2.33: these are functions. The kernel's structure is the one of the headers on 64 bits. */
int fstatat(int folder, const char *path, struct stat *to, int flags) {
    return (int)syscall(SYS_newfstatat, folder, path, to, flags);
}
int fstat(int fd, struct stat *to) { return (int)syscall(SYS_fstat, fd, to); }
int stat(const char *path, struct stat *to) { return fstatat(AT_FDCWD, path, to, 0); }
int lstat(const char *path, struct stat *to) { return fstatat(AT_FDCWD, path, to, AT_SYMLINK_NOFOLLOW); }
int fstatat64(int, const char *, struct stat64 *, int) __attribute__((alias("fstatat")));
int fstat64(int, struct stat64 *) __attribute__((alias("fstat")));
int stat64(const char *, struct stat64 *) __attribute__((alias("stat")));
int lstat64(const char *, struct stat64 *) __attribute__((alias("lstat")));

/* 2.32: libstdc++ counts without atomic operations while there is one thread. It may always use them. */
char __libc_single_threaded = 0;

/* 2.32 */
const char *sigabbrev_np(int number) {
    static const char *const names[NSIG] = {
#define NAME(name) [SIG##name] = #name,
        NAME(HUP) NAME(INT) NAME(QUIT) NAME(ILL) NAME(TRAP) NAME(ABRT) NAME(BUS) NAME(FPE) NAME(KILL)
            NAME(USR1) NAME(SEGV) NAME(USR2) NAME(PIPE) NAME(ALRM) NAME(TERM) NAME(STKFLT) NAME(CHLD)
                NAME(CONT) NAME(STOP) NAME(TSTP) NAME(TTIN) NAME(TTOU) NAME(URG) NAME(XCPU) NAME(XFSZ)
                    NAME(VTALRM) NAME(PROF) NAME(WINCH) NAME(POLL) NAME(PWR) NAME(SYS)
#undef NAME
    };
    return number > 0 && number < NSIG ? names[number] : NULL;
}

/* 2.30. Before it a mutex knows only the clock that can be set: each wait is a short one, so that a clock
 * which is set meanwhile changes little. */
int pthread_mutex_clocklock(pthread_mutex_t *m, clockid_t clock, const struct timespec *end) {
    enum { SECOND = 1000000000, MOST = SECOND / 10 };
    for (;;) {
        struct timespec now, until;
        clock_gettime(clock, &now);
        int64_t left = (end->tv_sec - now.tv_sec) * SECOND + end->tv_nsec - now.tv_nsec;
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_nsec += left < 0 ? 0 : left < MOST ? left : MOST;
        until.tv_sec += until.tv_nsec / SECOND;
        until.tv_nsec %= SECOND;
        int got = pthread_mutex_timedlock(m, &until);
        if (got != ETIMEDOUT || left <= 0) return got;
    }
}

/* 2.35: how the unwinder of C++ finds the tables of a function. */
struct search {
    uintptr_t address;
    struct dl_find_object *found;
};

static int look(struct dl_phdr_info *info, size_t size, void *context) {
    struct search *s = context;
    const ElfW(Phdr) *load = NULL, *frames = NULL;
    for (const ElfW(Phdr) *p = info->dlpi_phdr; p < info->dlpi_phdr + info->dlpi_phnum; p++) {
        uintptr_t begin = info->dlpi_addr + p->p_vaddr;
        if (p->p_type == PT_LOAD && s->address - begin < p->p_memsz) load = p;
        if (p->p_type == PT_GNU_EH_FRAME) frames = p;
    }
    if (!load || !frames) return load != NULL;
    uintptr_t begin = info->dlpi_addr + load->p_vaddr;
    *s->found = (struct dl_find_object){.dlfo_map_start = (void *)begin,
                                        .dlfo_map_end = (void *)(begin + load->p_memsz),
                                        .dlfo_eh_frame = (void *)(info->dlpi_addr + frames->p_vaddr)};
    return 1;
}

int _dl_find_object(void *address, struct dl_find_object *found) {
    *found = (struct dl_find_object){0};
    dl_iterate_phdr(look, &(struct search){(uintptr_t)address, found});
    return found->dlfo_eh_frame ? 0 : -1;
}
