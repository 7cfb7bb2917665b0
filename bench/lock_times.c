/* Preloaded into a node by bench/loops. Adds up the CPU time for which each mutex is held.
 *
 * It counts the holder's CPU time, so a holder that loses its processor adds nothing. Reading that clock
 * takes a system call. So only one hold in SAMPLE is measured, and the clock's own cost is subtracted.
 *
 * The sums are in the file $LOCK_TIMES/PID, as an array of struct sum. */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { SUMS = 1 << 16, SAMPLE = 32, CALIBRATIONS = 1000 };

/* One mutex, as taken at one place. */
struct sum {
    _Atomic uint64_t mutex; /* its address; 0: the entry is free */
    _Atomic uint64_t site;  /* the address of the call */
    _Atomic int64_t held_ns;
};

static struct sum *sums;
static int64_t clock_ns; /* what an empty hold would seem to take */
static int (*real_lock)(pthread_mutex_t *), (*real_trylock)(pthread_mutex_t *),
    (*real_unlock)(pthread_mutex_t *);
static int (*real_clocklock)(pthread_mutex_t *, clockid_t, const struct timespec *);
static int (*real_wait)(pthread_cond_t *, pthread_mutex_t *);
static int (*real_timedwait)(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);

/* A thread measures one hold at a time, so that none includes the clock readings of another. */
static _Thread_local struct {
    pthread_mutex_t *mutex;
    void *site;
    int64_t since_ns;
    uint32_t random;
} hold;

static int64_t cpu_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

static void find_real_functions(void) {
    *(void **)&real_trylock = dlsym(RTLD_NEXT, "pthread_mutex_trylock");
    *(void **)&real_clocklock = dlsym(RTLD_NEXT, "pthread_mutex_clocklock");
    *(void **)&real_unlock = dlsym(RTLD_NEXT, "pthread_mutex_unlock");
    *(void **)&real_wait = dlsym(RTLD_NEXT, "pthread_cond_wait");
    *(void **)&real_timedwait = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
    *(void **)&real_lock = dlsym(RTLD_NEXT, "pthread_mutex_lock");
}

__attribute__((constructor)) static void map_sums(void) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%d", getenv("LOCK_TIMES"), getpid());
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, SUMS * sizeof *sums)) abort();
    find_real_functions();

    int64_t began_ns = cpu_ns();
    for (int i = 1; i < CALIBRATIONS; i++) cpu_ns();
    clock_ns = (cpu_ns() - began_ns) / CALIBRATIONS;

    sums = mmap(NULL, SUMS * sizeof *sums, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (sums == MAP_FAILED) abort();
    close(fd);
}

/* Two threads may each make an entry for the same pair. The reader adds them up. */
static struct sum *find_sum(uint64_t mutex, uint64_t site) {
    uint64_t hash = ((mutex ^ site << 20) * UINT64_C(0x9e3779b97f4a7c15)) >> 32;
    for (int i = 0; i < SUMS; i++) {
        struct sum *sum = &sums[(hash + (uint64_t)i) % SUMS];
        uint64_t found = 0;
        if (atomic_compare_exchange_strong(&sum->mutex, &found, mutex)) sum->site = site;
        if (sum->mutex == mutex && sum->site == site) return sum;
    }
    abort();
}

static void begin_hold(pthread_mutex_t *mutex, void *site) {
    hold.random = hold.random * 1664525 + 1013904223;
    if (!sums || hold.mutex || (hold.random >> 16) % SAMPLE) return;

    hold.mutex = mutex;
    hold.site = site;
    hold.since_ns = cpu_ns();
}

static void end_hold(pthread_mutex_t *mutex) {
    if (hold.mutex != mutex) return;

    int64_t held_ns = cpu_ns() - hold.since_ns - clock_ns;
    find_sum((uintptr_t)mutex, (uintptr_t)hold.site)->held_ns += held_ns * SAMPLE;
    hold.mutex = NULL;
}

#pragma GCC visibility push(default)

int pthread_mutex_lock(pthread_mutex_t *mutex) {
    if (!real_lock) find_real_functions(); /* another library's constructor has run first */
    int err = real_lock(mutex);
    begin_hold(mutex, __builtin_return_address(0));
    return err;
}

int pthread_mutex_trylock(pthread_mutex_t *mutex) {
    if (!real_lock) find_real_functions();
    int err = real_trylock(mutex);
    if (!err) begin_hold(mutex, __builtin_return_address(0));
    return err;
}

int pthread_mutex_clocklock(pthread_mutex_t *mutex, clockid_t clock, const struct timespec *until) {
    int err = real_clocklock(mutex, clock, until);
    if (!err) begin_hold(mutex, __builtin_return_address(0));
    return err;
}

int pthread_mutex_unlock(pthread_mutex_t *mutex) {
    end_hold(mutex);
    return real_unlock(mutex);
}

int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) {
    end_hold(mutex);
    int err = real_wait(cond, mutex);
    begin_hold(mutex, __builtin_return_address(0));
    return err;
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until) {
    end_hold(mutex);
    int err = real_timedwait(cond, mutex, until);
    begin_hold(mutex, __builtin_return_address(0));
    return err;
}
