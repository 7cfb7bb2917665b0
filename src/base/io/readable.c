#include "base/io/readable.h"

#include <limits.h>
#include <poll.h>

#include "base/assert.h"

int readable_wait(const int *fds, int n, int64_t ms) {
    struct pollfd polled[READABLE_MAX];
    ASSERT(n <= READABLE_MAX);
    for (int i = 0; i < n; i++) polled[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};

    if (ms < 0) ms = 0;
    if (poll(polled, (nfds_t)n, ms > INT_MAX ? INT_MAX : (int)ms) <= 0) return -1;
    for (int i = 0; i < n; i++)
        if (polled[i].revents) return i;
    return -1;
}
