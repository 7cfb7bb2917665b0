/* Waits for descriptors, on a thread that has no loop. Not for a simulation. */
#ifndef OTTLA_BASE_IO_READABLE_H
#define OTTLA_BASE_IO_READABLE_H

#include <stdint.h>

enum { READABLE_MAX = 64 };

/* Returns the index of the first of the n descriptors that can be read or has ended; -1 after `ms`, or after
 * a signal. Negative descriptors are left out. */
int readable_wait(const int *fds, int n, int64_t ms);

#endif
