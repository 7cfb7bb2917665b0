#include "base/io/sim/fiber.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"

#if defined(__SANITIZE_ADDRESS__)
#define ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define ASAN 1
#endif
#endif

#ifdef ASAN
#include <sanitizer/asan_interface.h>
#include <sanitizer/common_interface_defs.h>
#endif

/* With _FORTIFY_SOURCE, _longjmp names a function that refuses to change stacks. An #undef would come too
 * late in a build with a precompiled header. */
_Noreturn void unchecked_longjmp(jmp_buf to, int value) __asm__("_longjmp");

static size_t page(void) { return (size_t)sysconf(_SC_PAGESIZE); }

static void *map_stack(size_t size) {
    size_t guard = page();
    char *p =
        mmap(NULL, guard + size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    ASSERT(p != MAP_FAILED);
    int err = mprotect(p, guard, PROT_NONE);
    ASSERT(!err);
    return p + guard;
}

static void unmap_stack(void *stack, size_t size) {
    int err = munmap((char *)stack - page(), size + page());
    ASSERT(!err);
}

void fiber_init(struct fiber *f, struct fiber_stacks *spare, size_t stack, void (*entry)(void)) {
    size_t size = stack > FIBER_STACK ? (stack + page() - 1) / page() * page() : FIBER_STACK;
    int err = getcontext(&f->context);
    ASSERT(!err);
    f->stack = size == FIBER_STACK && spare->n ? spare->at[--spare->n] : map_stack(size);
    f->size = f->bottom_size = size;
    f->bottom = f->stack;
    f->fake = NULL;
    f->begun = false;
    f->context.uc_stack.ss_sp = f->stack;
    f->context.uc_stack.ss_size = size;
    f->context.uc_link = NULL;
    makecontext(&f->context, entry, 0);
}

void fiber_free(struct fiber *f, struct fiber_stacks *spare) {
    if (!f->stack) return;
#ifdef ASAN
    __asan_unpoison_memory_region(f->stack, f->size); /* for the next user of these addresses */
#endif
    if (f->size == FIBER_STACK)
        vec_push(spare, f->stack);
    else
        unmap_stack(f->stack, f->size);
    f->stack = NULL;
}

void fiber_stacks_free(struct fiber_stacks *spare) {
    vec_each (stack, spare) unmap_stack(*stack, FIBER_STACK);
    vec_free(spare);
}

static _Noreturn void go_on(struct fiber *f) {
    if (f->begun) unchecked_longjmp(f->at, 1);
    f->begun = true;
    setcontext(&f->context);
    abort();
}

void fiber_switch(struct fiber *from, struct fiber *to) {
#ifdef ASAN
    __sanitizer_start_switch_fiber(&from->fake, to->bottom, to->bottom_size);
#endif
    from->begun = true;
    if (!_setjmp(from->at)) go_on(to);
#ifdef ASAN
    __sanitizer_finish_switch_fiber(from->fake, NULL, NULL);
#endif
}

void fiber_entered(struct fiber *from) {
#ifdef ASAN
    __sanitizer_finish_switch_fiber(NULL, &from->bottom, &from->bottom_size);
#endif
}
