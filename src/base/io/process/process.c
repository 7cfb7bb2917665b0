#include "base/io/process/process.h"

#include <dirent.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "base/io/process/child.h"
#include "base/io/pages.h"
#include "base/io/sim/sim.h"

#if defined __SANITIZE_ADDRESS__ || defined __SANITIZE_THREAD__
#define SANITIZER_MAPS_MEMORY 1
#elif defined __has_feature
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZER_MAPS_MEMORY 1
#endif
#endif

/* Reads a small file of /proc; "" if there is none. */
static void read_text(const char *path, char *text, size_t size) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? 0 : read(fd, text, size - 1);
    text[n > 0 ? n : 0] = 0;
    if (fd >= 0) close(fd);
}

static int64_t count_descriptors(void) {
    DIR *d = opendir("/proc/self/fd");
    if (!d) return 0;
    int64_t n = -1; /* not counting the descriptor that reads the directory */
    for (struct dirent *e; (e = readdir(d));) n += e->d_name[0] != '.';
    closedir(d);
    return n;
}

/* From field 22 of /proc/self/stat, in clock ticks since the boot. The name in field 2 may contain anything,
 * even spaces and brackets. */
static double started_at(void) {
    char text[1024];
    struct timespec wall, boot;
    read_text("/proc/self/stat", text, sizeof text);
    const char *p = strrchr(text, ')');
    for (int field = 2; p && field < 22; field++) p = strchr(p + 1, ' ');
    if (!p) return 0;
    clock_gettime(CLOCK_REALTIME, &wall);
    clock_gettime(CLOCK_BOOTTIME, &boot);
    double booted =
        (double)wall.tv_sec + (double)wall.tv_nsec / 1e9 - (double)boot.tv_sec - (double)boot.tv_nsec / 1e9;
    return booted + strtod(p + 1, NULL) / (double)sysconf(_SC_CLK_TCK);
}

static double seconds(struct timeval t) { return (double)t.tv_sec + (double)t.tv_usec / 1e6; }

void process_exit(int status) {
    if (simulated()) sim_exit(status);
    exit(status);
}

bool process_program_folder(char *folder, size_t size) {
    ssize_t n = readlink("/proc/self/exe", folder, size);
    char *slash = n > 0 && (size_t)n < size ? memrchr(folder, '/', (size_t)n) : NULL;
    if (slash) *slash = 0;
    return slash != NULL;
}

int64_t process_cpu_ms(void) {
    struct timespec t = {0};
    if (!simulated()) clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

void process_give_memory_back(void) {
#ifdef __GLIBC__
    if (!simulated()) malloc_trim(0);
#endif
}

void process_keep_one_heap(void) {
#ifdef __GLIBC__
    mallopt(M_ARENA_MAX, 1);

    /* glibc keeps twice the largest block that was freed. With less, each batch would fault its pages in
     * again. To set that limit with mallopt would stop it from growing. */
    void *volatile block = malloc(4 << 20);
    free(block);
#endif
}

void process_use_huge_heap(void) {
#ifdef __GLIBC__
    enum { HEAP_BYTES = 1 << 30 }; /* only addresses, until they are used */
    mallopt(M_MMAP_MAX, 0);
    mallopt(M_TRIM_THRESHOLD, -1);

    char *volatile heap = malloc(HEAP_BYTES);
    if (heap) madvise(heap + -(uintptr_t)heap % HUGE_PAGE, HEAP_BYTES - HUGE_PAGE, MADV_HUGEPAGE);
    free(heap);
#endif
}

void process_die_before_node(void) {
    enum { ABOVE_PARENT = 500, BELOW_CHILDREN = 999 };
    static const char path[] = "/proc/self/oom_score_adj";
    char text[16];
    read_text(path, text, sizeof text);
    long inherited = strtol(text, NULL, 10), score = inherited + ABOVE_PARENT;
    int fd = inherited < BELOW_CHILDREN ? open(path, O_WRONLY | O_CLOEXEC) : -1;
    if (fd < 0) return;

    dprintf(fd, "%ld", score < BELOW_CHILDREN ? score : BELOW_CHILDREN);
    close(fd);
}

static void limit_memory(int64_t bytes, bool is_final) {
#ifndef SANITIZER_MAPS_MEMORY
    struct rlimit limit;
    if (simulated() || getrlimit(RLIMIT_DATA, &limit)) return;
    limit.rlim_cur = (rlim_t)bytes < limit.rlim_max ? (rlim_t)bytes : limit.rlim_max;
    if (is_final) limit.rlim_max = limit.rlim_cur;
    setrlimit(RLIMIT_DATA, &limit);
#endif
}

void process_limit_memory(int64_t bytes) { limit_memory(bytes, true); }

void process_limit_own_memory(int64_t bytes) { limit_memory(bytes, false); }

bool process_dump_no_memory(void) {
    static const char filter[] = "/proc/self/coredump_filter";
    char text[16];
    if (simulated()) return false;
    read_text(filter, text, sizeof text);
    int fd = strtol(text, NULL, 16) ? open(filter, O_WRONLY | O_CLOEXEC) : -1;
    if (fd < 0) return false;
    bool done = write(fd, "0", 1) == 1;
    close(fd);
    return done;
}

int64_t process_resident_bytes(void) {
    char text[256];
    if (simulated()) return 0;
    read_text("/proc/self/statm", text, sizeof text);
    const char *second = strchr(text, ' ');
    return second ? strtoll(second, NULL, 10) * sysconf(_SC_PAGESIZE) : 0;
}

int64_t process_own_bytes(void) { return simulated() ? 0 : child_memory(getpid()); }

void process_usage(struct process_usage *u) {
    enum { BLOCK = 512 }; /* the unit of getrusage */
    struct rusage used = {0};
    struct rlimit most = {0};
    getrusage(RUSAGE_SELF, &used);
    getrlimit(RLIMIT_NOFILE, &most);
    *u = (struct process_usage){.resident_bytes = process_resident_bytes(),
                                .disk_read = (int64_t)used.ru_inblock * BLOCK,
                                .disk_written = (int64_t)used.ru_oublock * BLOCK,
                                .descriptors = count_descriptors(),
                                .descriptors_max = (int64_t)most.rlim_cur,
                                .cpu_seconds = seconds(used.ru_utime) + seconds(used.ru_stime),
                                .started = started_at()};
}
