/* For LD_PRELOAD: the wall clock is $WRONG_CLOCK_SECONDS ahead (tests/lib/clocks.py). */
#define _GNU_SOURCE
#include <sys/time.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <threads.h>
#include <time.h>

#define REAL(name) ((typeof(name) *)dlsym(RTLD_NEXT, #name))

static time_t seconds_ahead(void) { return atol(getenv("WRONG_CLOCK_SECONDS") ?: "0"); }

int clock_gettime(clockid_t clock, struct timespec *now) {
    static typeof(clock_gettime) *real;
    if (!real) real = REAL(clock_gettime);

    int result = real(clock, now);
    if (!result && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        now->tv_sec += seconds_ahead();
    return result;
}

int timespec_get(struct timespec *now, int base) { return clock_gettime(CLOCK_REALTIME, now) ? 0 : base; }

int gettimeofday(struct timeval *now, void *zone) {
    struct timespec exact;
    int result = clock_gettime(CLOCK_REALTIME, &exact);
    *now = (struct timeval){exact.tv_sec, exact.tv_nsec / 1000};
    return result;
}

time_t time(time_t *copy) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}

/* The kernel waits by the right clock. No monotonic time is as late as 2001. */
static struct timespec right_deadline(struct timespec deadline) {
    if (deadline.tv_sec > 1000000000) deadline.tv_sec -= seconds_ahead();
    return deadline;
}

int cnd_timedwait(cnd_t *cond, mtx_t *mutex, const struct timespec *deadline) {
    struct timespec right = right_deadline(*deadline);
    return REAL(cnd_timedwait)(cond, mutex, &right);
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *deadline) {
    struct timespec right = right_deadline(*deadline);
    return REAL(pthread_cond_timedwait)(cond, mutex, &right);
}
