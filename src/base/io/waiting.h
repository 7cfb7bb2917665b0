/* What waits for a socket or for some time, such as a long poll or the live view of an idle topic. It waits
 * here and not on a worker, of which there are few. Any thread. */
#ifndef OTTLA_BASE_IO_WAITING_H
#define OTTLA_BASE_IO_WAITING_H

#include "base/io/loop.h"

struct waiting;
struct watched;

/* Ends after that time, or when one of the sockets can be read. They stay open meanwhile. */
struct wait {
    int64_t ms;
    const int *fds; /* read only by waiting_add */
    int fds_n;
};

/* Embedded in what waits. */
struct waiter {
    /* Called once, on the waiting's thread. at_end: by waiting_close, before its time. */
    void (*due)(struct waiter *w, bool at_end);
    /* private */
    struct waiting *all;
    struct waiter *next, **link;
    struct mail mail;
    struct timer timer;
    int64_t until_ms;
    struct watched *watched;
    int watched_n;
};

/* NULL: there is no thread. */
struct waiting *waiting_create(void);
/* false: it is closed, and `due` is not called. */
bool waiting_add(struct waiting *w, struct waiter *one, const struct wait *what);
/* Calls `due` for all that wait. Both allow NULL. */
void waiting_close(struct waiting *w);
void waiting_free(struct waiting *w);

#endif
