#include "services/http/holders.h"

#include "base/io/socket.h"
#include "base/log.h"

enum {
    HELD_MAX = 256 << 20,
    LITTLE = 32 << 10, /* every connection may hold so much */
};

/* With the lock. */
static void leave(struct holders *all, struct holder *h) {
    *(h->older ? &h->older->newer : &all->oldest) = h->newer;
    *(h->newer ? &h->newer->older : &all->newest) = h->older;
    all->bytes -= h->bytes;
    *h = (struct holder){0};
}

void holders_note(struct holders *all, struct holder *h, int fd, size_t bytes) {
    bool crowded = false;
    mutex_lock(&all->lock);
    if (h->bytes) leave(all, h);
    if (bytes > LITTLE) {
        while (all->oldest && all->bytes + bytes > HELD_MAX) {
            socket_break(all->oldest->fd); /* the HTTP server notices, and ends the answer */
            leave(all, all->oldest);
            crowded = true;
        }
        *h = (struct holder){.older = all->newest, .bytes = bytes, .fd = fd};
        *(all->newest ? &all->newest->newer : &all->oldest) = h;
        all->newest = h;
        all->bytes += bytes;
    }
    mutex_unlock(&all->lock);
    if (crowded)
        LOG_LIMITED(LOG_WARN, "web",
                    "%d MiB of responses are waiting for their readers; disconnecting the slowest",
                    HELD_MAX >> 20);
}
