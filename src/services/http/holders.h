/* The answers that hold much memory while they wait for their readers. Together they may hold only so much:
 * beyond that, the connections whose readers have taken nothing for the longest time are broken, first those
 * of a tenant that holds more than half. So slow readers cost nobody else an answer. Any thread. */
#ifndef OTTLA_SERVICES_HTTP_HOLDERS_H
#define OTTLA_SERVICES_HTTP_HOLDERS_H

#include <stddef.h>

#include "services/host/tenants.h"

/* Embedded in an answer; begins as zeros. */
struct holder {
    struct tenant *tenant; /* the owner sets it while `bytes` is 0; may be NULL */
    struct holder *older, *newer;
    size_t bytes; /* 0: not in the list */
    int fd;
};

struct holders {
    struct mutex lock; /* protects the fields below, and the holders in the list */
    struct holder *oldest, *newest;
    size_t bytes, limit;
};

/* The answer on this socket holds so many bytes now, and its reader has just taken something. Call it with 0
 * bytes before the socket is closed. */
void holders_note(struct holders *all, struct holder *h, int fd, size_t bytes);

#endif
