/* For LD_PRELOAD: all clocks are ahead by the nanoseconds in the file that MOVED_CLOCK names, which the soak
 * changes while the process runs. To the process it looks as if it had used a tenth of a processor meanwhile,
 * so it never finds itself idle. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

/* No wait lasts longer than LOOK_MS, so that a sleeping thread notices a move. */
enum { LOOK_MS = 500, MS_NS = 1000 * 1000, SECOND_NS = 1000 * MS_NS };

static const int64_t not_moved;
static const volatile int64_t *ahead_ns = &not_moved;

#define REAL(name)                                                                                           \
    static __typeof__(name) *real;                                                                           \
    if (!real) real = dlsym(RTLD_NEXT, #name)

__attribute__((constructor)) static void map_offset(void) {
    const char *path = getenv("MOVED_CLOCK");
    int fd = path ? open(path, O_RDONLY) : -1;
    void *mapped = mmap(NULL, sizeof *ahead_ns, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) abort();
    ahead_ns = mapped;
    close(fd);
}

static int64_t to_ns(const struct timespec *t) { return t->tv_sec * SECOND_NS + t->tv_nsec; }

static struct timespec from_ns(int64_t ns) { return (struct timespec){ns / SECOND_NS, ns % SECOND_NS}; }

static int64_t now_ns(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return to_ns(&now);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    REAL(clock_gettime);
    int result = real(clock, now);
    if (result || clock < 0 || clock == CLOCK_THREAD_CPUTIME_ID) return result;

    *now = from_ns(to_ns(now) + (clock == CLOCK_PROCESS_CPUTIME_ID ? *ahead_ns / 10 : *ahead_ns));
    return 0;
}

int epoll_wait(int fd, struct epoll_event *events, int most, int ms) {
    REAL(epoll_wait);
    return real(fd, events, most, ms < 0 || ms > LOOK_MS ? LOOK_MS : ms);
}

/* Ottla sets only timers that are relative, and ring once. */
int timerfd_settime(int fd, int flags, const struct itimerspec *wanted, struct itimerspec *before) {
    REAL(timerfd_settime);
    struct itimerspec soon = {.it_value = {.tv_nsec = (long)LOOK_MS * MS_NS}};
    return real(fd, flags, to_ns(&wanted->it_value) > to_ns(&soon.it_value) ? &soon : wanted, before);
}

int sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *wanted) {
    REAL(sigtimedwait);
    struct timespec soon = {.tv_nsec = (long)LOOK_MS * MS_NS};
    return real(signals, info, wanted && to_ns(wanted) > to_ns(&soon) ? &soon : wanted);
}

int pthread_mutex_clocklock(pthread_mutex_t *mutex, clockid_t clock, const struct timespec *until) {
    REAL(pthread_mutex_clocklock);
    struct timespec real_until = from_ns(to_ns(until) - *ahead_ns);
    return real(mutex, clock, &real_until);
}

/* A condition does not tell which clock it has, but the deadline does: the wall clock's is far larger. */
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until) {
    REAL(pthread_cond_timedwait);
    clockid_t clock = to_ns(until) > now_ns(CLOCK_REALTIME) / 2 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    int64_t look_ns = now_ns(clock) + (int64_t)LOOK_MS * MS_NS;
    int is_early = look_ns < to_ns(until);

    struct timespec real_until = from_ns((is_early ? look_ns : to_ns(until)) - *ahead_ns);
    int result = real(cond, mutex, &real_until);
    return result == ETIMEDOUT && is_early ? 0 : result;
}
