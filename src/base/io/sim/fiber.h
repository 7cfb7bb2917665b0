/* A stack with saved registers. One OS thread runs many of them, one at a time; each runs until it switches
 * to another. The page below the stack cannot be accessed. */
#ifndef OTTLA_BASE_IO_SIM_FIBER_H
#define OTTLA_BASE_IO_SIM_FIBER_H

#include <setjmp.h>
#include <stdbool.h>
#include <stddef.h>
#include <ucontext.h>

#include "base/vec.h"

struct fiber {
    ucontext_t context; /* for the first switch to it */
    bool begun;
    jmp_buf at;  /* for later ones: swapcontext makes a system call each time */
    void *stack; /* NULL: the thread's own */
    size_t size;
    const void *bottom; /* this and what follows: for AddressSanitizer */
    size_t bottom_size;
    void *fake;
};

enum { FIBER_STACK = 1 << 20 }; /* the least size, in bytes */

/* Stacks of that size that no fiber has now. A new one costs three system calls, and its page faults. */
struct fiber_stacks {
    VEC_OF(void *);
};
void fiber_stacks_free(struct fiber_stacks *spare);

/* `entry` begins at the first switch and never returns. */
void fiber_init(struct fiber *f, struct fiber_stacks *spare, size_t stack, void (*entry)(void));
/* Frees a fiber, which must not be the running one. What is on its stack is lost. */
void fiber_free(struct fiber *f, struct fiber_stacks *spare);
void fiber_switch(struct fiber *from, struct fiber *to);
/* An entry function must call this first. */
void fiber_entered(struct fiber *from);

#endif
