/* See hosts.h. A table with a lock; the name server is asked without it. */
#include "node/server/network/hosts.h"

#include <stdlib.h>
#include <string.h>

#include "base/hashmap.h"
#include "base/io/net/connect.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum { HOSTS_MAX = 10000 }; /* beyond it all are forgotten, to be asked for again */

struct host {
    char address[HOST_ADDRESS];
    char name[];
};

struct hosts {
    struct mutex lock;
    struct hashmap by_name; /* name → struct host */
};

struct hosts *hosts_create(uint64_t seed) {
    struct hosts *h = xcalloc(1, sizeof *h);
    mutex_init(&h->lock);
    hashmap_init(&h->by_name, seed);
    return h;
}

static void forget_all(struct hosts *h) { hashmap_free_with_values(&h->by_name); }

void hosts_free(struct hosts *h) {
    if (!h) return;
    forget_all(h);
    mutex_destroy(&h->lock);
    free(h);
}

/* A name's first address, IPv4 before IPv6, as Java's InetAddress.getByName. */
static bool look_up(const char *name, char (*address)[HOST_ADDRESS]) {
    char ignored[HOST_ADDRESS];
    return !connect_address(name, 0, address ? *address : ignored);
}

bool hosts_ask(struct hosts *h, const char *name) {
    char address[HOST_ADDRESS];
    size_t n = strlen(name);
    bool found = look_up(name, &address); /* without the lock */
    if (connect_is_numeric(name)) return found;
    mutex_lock(&h->lock);
    struct host *old = hashmap_del(&h->by_name, name, n);
    if (h->by_name.count >= HOSTS_MAX) {
        uint64_t seed = h->by_name.seed;
        forget_all(h);
        hashmap_init(&h->by_name, seed);
    }
    if (found) {
        struct host *host = xmalloc(sizeof *host + n + 1);
        memcpy(host->address, address, sizeof address);
        memcpy(host->name, name, n + 1);
        hashmap_put(&h->by_name, host->name, n, host);
    }
    mutex_unlock(&h->lock);
    free(old);
    return found;
}

bool hosts_find(struct hosts *h, const char *name, char (*address)[HOST_ADDRESS]) {
    if (connect_is_numeric(name)) return look_up(name, address);
    mutex_lock(&h->lock);
    const struct host *host = hashmap_get(&h->by_name, name, strlen(name));
    if (host && address) memcpy(*address, host->address, sizeof *address);
    mutex_unlock(&h->lock);
    return host != NULL;
}
