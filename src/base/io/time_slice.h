/* How long the running thread keeps a processor once it has it. A thread that wakes takes the processor from
 * one with a longer slice at once; otherwise it may wait for the kernel's next tick, which is up to 4 ms
 * away. A slice changes no thread's share of the processor time.
 *
 * Beside first writes to many partitions, short slices cut a quiet stream's 99th percentile to a fifth
 * (bench/everyday). Beside a reader of old data, long slices or a lower priority for it gain nothing.
 *
 * Linux before 6.12 ignores slices, and so does a simulation. A scheduling policy or nice value that an
 * operator has set stays. */
#ifndef OTTLA_BASE_IO_TIME_SLICE_H
#define OTTLA_BASE_IO_TIME_SLICE_H

#include <stdint.h>

enum {
    TIME_SLICE_DEFAULT = 0,       /* the system's */
    TIME_SLICE_SHORT = 200 * 1000 /* for a thread that serves many clients in short steps */
};

/* Sets the running thread's slice, in nanoseconds. Threads from base/io/thread.h begin with the default. */
void time_slice_set(uint64_t ns);

#endif
