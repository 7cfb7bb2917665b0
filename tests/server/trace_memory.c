/* Traces which cache lines a thread reads and writes, and counts its system calls. loops_cases.py loads it
 * into an unchanged node with LD_PRELOAD. It sees the C library too, so also every lock and allocation.
 *
 * All writable memory but the stacks gets a protection key (pkeys(7)). A traced thread denies itself that
 * key, and runs one instruction at a time. An access then faults: SIGSEGV notes the address and allows the
 * key, and the SIGTRAP after the instruction denies it again. System calls run with the key allowed. Other
 * threads are not affected. Without protection keys, only the calls are counted. Only for x86-64.
 *
 * The file $TRACE_FILE is a struct trace. The test writes the ranges, sends SIGUSR1 to one thread after the
 * other, and reads the rest. SIGUSR2 stops a thread for good, and SIGURG stops its clock.
 *
 * Linux denies the key in signal handlers, so they use only their stack, that file, and this library's
 * data. */
#include <cpuid.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

enum { THREADS = 2, RANGES = 512, LINES = 1 << 14, CALLS = 512, LINE_BYTES = 64 };
enum { TRAP_FLAG = 1 << 8, WRITE_FAULT = 1 << 1 };
enum { XSAVE_LEAF = 0xd, PKRU_COMPONENT = 9, XSTATE_BV_AT = 512 };

struct line {
    uint64_t address;             /* 0: the slot is empty */
    uint64_t read_by, written_by; /* an instruction that did; 0: none */
};

struct thread_trace {
    uint64_t instructions;
    uint64_t calls[CALLS]; /* by number */
    struct line lines[LINES];
};

struct trace {
    int64_t key;      /* negative: this machine has none */
    uint64_t threads; /* that are traced */
    struct {
        uint64_t from, to; /* to 0: the end of the list */
    } ranges[RANGES];
    struct thread_trace of[THREADS];
};

/* Initialized, so that they lie in the library's own mapping, which the test leaves out. */
static struct trace *trace = MAP_FAILED;
static unsigned pkru_at = 1;

#define THREAD_LOCAL __thread __attribute__((tls_model("initial-exec")))
static THREAD_LOCAL struct thread_trace *own;
static THREAD_LOCAL bool clock_stands;
static THREAD_LOCAL struct timespec last_times[CLOCK_MONOTONIC + 1];

/* A traced thread is so slow that it would count as overloaded, and its disk as slow. */
int clock_gettime(clockid_t clock, struct timespec *time) {
    if (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC)
        return (int)syscall(SYS_clock_gettime, clock, time);

    if (!clock_stands) syscall(SYS_clock_gettime, clock, &last_times[clock]);
    *time = last_times[clock];
    return 0;
}

static void system_call(long number, uint64_t a, uint64_t b, uint64_t c, uint64_t d) {
    register uint64_t r10 __asm__("r10") = d;
    __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(r10) : "rcx", "r11", "memory");
}

/* Changes the rights that the thread has once the handler returns. */
static void allow_key(ucontext_t *context, bool allowed) {
    if (trace->key < 0) return;

    char *xsave = (char *)context->uc_mcontext.fpregs;
    uint32_t *pkru = (uint32_t *)(xsave + pkru_at), no_access = 1u << 2 * trace->key;

    *pkru = allowed ? *pkru & ~no_access : *pkru | no_access;
    *(uint64_t *)(xsave + XSTATE_BV_AT) |= 1 << PKRU_COMPONENT;
}

static void on_fault(int number, siginfo_t *info, void *arg) {
    ucontext_t *context = arg;
    const greg_t *registers = context->uc_mcontext.gregs;
    if (!own || info->si_code != SEGV_PKUERR) __builtin_trap();

    uint64_t address = (uint64_t)info->si_addr / LINE_BYTES * LINE_BYTES, slot = address / LINE_BYTES % LINES;
    while (own->lines[slot].address && own->lines[slot].address != address) slot = (slot + 1) % LINES;

    struct line *line = &own->lines[slot];
    line->address = address;
    *(registers[REG_ERR] & WRITE_FAULT ? &line->written_by : &line->read_by) = (uint64_t)registers[REG_RIP];
    allow_key(context, true);
}

static void on_step(int number, siginfo_t *info, void *arg) {
    ucontext_t *context = arg;
    const greg_t *registers = context->uc_mcontext.gregs;
    const uint8_t *next = (const uint8_t *)registers[REG_RIP];
    bool is_call = next[0] == 0x0f && next[1] == 0x05;

    own->instructions++;
    if (is_call) own->calls[(uint64_t)registers[REG_RAX] % CALLS]++;
    allow_key(context, is_call);
}

static void handle(int number, void (*handler)(int, siginfo_t *, void *)) {
    sigaction(number, &(struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO}, NULL);
}

static void on_begin(int number, siginfo_t *info, void *arg) {
    ucontext_t *context = arg;
    if (!trace->threads) {
        handle(SIGSEGV, on_fault);
        handle(SIGTRAP, on_step);
        for (int i = 0; trace->key >= 0 && trace->ranges[i].to; i++)
            system_call(SYS_pkey_mprotect, trace->ranges[i].from, trace->ranges[i].to - trace->ranges[i].from,
                        PROT_READ | PROT_WRITE, (uint64_t)trace->key);
    }

    own = &trace->of[trace->threads++];
    context->uc_mcontext.gregs[REG_EFL] |= TRAP_FLAG;
}

static void on_halt(int number, siginfo_t *info, void *arg) {
    for (;;) system_call(SYS_pause, 0, 0, 0, 0);
}

static void on_stop_clock(int number, siginfo_t *info, void *arg) { clock_stands = true; }

/* Threads inherit the right to the key, so it is made before there are any. */
__attribute__((constructor)) static void start(void) {
    unsigned unused;
    int fd = open(getenv("TRACE_FILE"), O_RDWR);
    trace = mmap(NULL, sizeof *trace, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (trace == MAP_FAILED) abort();
    close(fd);

    trace->key = pkey_alloc(0, 0);
    __cpuid_count(XSAVE_LEAF, PKRU_COMPONENT, unused, pkru_at, unused, unused);
    handle(SIGUSR1, on_begin);
    handle(SIGUSR2, on_halt);
    handle(SIGURG, on_stop_clock);
}
