#include "services/http/holders.h"

#include "base/io/net/socket.h"
#include "base/log.h"

enum { LITTLE = 32 << 10 }; /* every connection may hold so much */

/* With the lock. */
static void leave(struct holders *all, struct holder *h) {
    *(h->older ? &h->older->newer : &all->oldest) = h->newer;
    *(h->newer ? &h->newer->older : &all->newest) = h->older;
    all->bytes -= h->bytes;
    if (h->tenant) h->tenant->unread_bytes -= h->bytes;
    h->older = h->newer = NULL;
    h->bytes = 0;
}

/* With the lock; the list is not empty. */
static struct holder *choose_victim(const struct holders *all) {
    for (struct holder *h = all->oldest; h; h = h->newer)
        if (h->tenant && h->tenant->unread_bytes > all->limit / 2) return h;
    return all->oldest;
}

void holders_note(struct holders *all, struct holder *h, int fd, size_t bytes) {
    bool crowded = false;
    mutex_lock(&all->lock);
    if (h->bytes) leave(all, h);
    if (bytes > LITTLE) {
        while (all->oldest && all->bytes + bytes > all->limit) {
            struct holder *victim = choose_victim(all);
            socket_break(victim->fd); /* the HTTP server notices, and ends the answer */
            leave(all, victim);
            crowded = true;
        }
        *h = (struct holder){h->tenant, .older = all->newest, .bytes = bytes, .fd = fd};
        *(all->newest ? &all->newest->newer : &all->oldest) = h;
        all->newest = h;
        all->bytes += bytes;
        if (h->tenant) h->tenant->unread_bytes += bytes;
    }
    mutex_unlock(&all->lock);
    if (crowded)
        LOG_LIMITED(LOG_WARN, "web",
                    "%zu MiB of responses are waiting for their readers; disconnecting the slowest",
                    all->limit >> 20);
}
