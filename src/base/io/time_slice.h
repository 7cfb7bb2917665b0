/* How long the running thread keeps a processor once it has it. A thread that wakes takes the processor from
 * one with a longer slice at once; otherwise it may wait for the kernel's next tick, which is up to 4 ms
 * away. A slice changes no thread's share of the processor time.
 *
 * Linux before 6.12 ignores slices, and so does a simulation. A scheduling policy or nice value that an
 * operator has set stays. */
#ifndef OTTLA_BASE_IO_TIME_SLICE_H
#define OTTLA_BASE_IO_TIME_SLICE_H

#include <stdint.h>

enum {
    TIME_SLICE_DEFAULT = 0,            /* the system's */
    TIME_SLICE_SHORT = 200 * 1000,     /* for a thread that serves many clients in short steps */
    TIME_SLICE_LONG = 30 * 1000 * 1000 /* for bulk work, which should give way to every thread that wakes */
};

/* Sets the running thread's slice, in nanoseconds, and returns the one that it had. Costs two system calls.
 * Threads from base/io/thread.h begin with the default. */
uint64_t time_slice_set(uint64_t ns);

#endif
