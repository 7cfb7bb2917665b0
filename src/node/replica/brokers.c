/* See brokers.h. Entries are never removed while the table lives, which is why the leader's code can keep
 * pointers to them under a log's lock. */
#include "node/replica/brokers.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/hashmap.h"
#include "base/mem.h"
#include "node/cluster/image/image.h"

static uint32_t bucket_of(int32_t id) { return (uint32_t)id % BROKER_BUCKETS; }

struct known_broker *brokers_find(const struct brokers *b, int32_t id) {
    struct known_broker *k = atomic_load(&b->buckets[bucket_of(id)]);
    while (k && k->id != id) k = k->next_in_bucket;
    return k;
}

struct known_broker *brokers_get(struct brokers *b, int32_t id) {
    struct known_broker *k = brokers_find(b, id);
    if (k) return k;
    k = xcalloc(1, sizeof *k);
    k->id = id;
    mutex_init(&k->dirs_lock);
    atomic_init(&k->epoch, -1);
    atomic_init(&k->fetched_ms, -1);
    k->next = b->first;
    k->next_in_bucket = b->buckets[bucket_of(id)];
    atomic_store(&b->first, k);
    atomic_store(&b->buckets[bucket_of(id)], k);
    return k;
}

bool brokers_have_dir(struct known_broker *k, const struct uuid *dir) {
    mutex_lock(&k->dirs_lock);
    bool has = broker_has_dir(&(struct broker){.dirs = k->dirs, .dirs_n = k->dirs_n}, dir);
    mutex_unlock(&k->dirs_lock);
    return has;
}

static void take_dirs(struct known_broker *k, const struct broker *now) {
    mutex_lock(&k->dirs_lock);
    free(k->dirs);
    k->dirs_n = now ? now->dirs_n : 0;
    k->dirs = k->dirs_n ? xcalloc((size_t)k->dirs_n, sizeof *k->dirs) : NULL;
    for (int32_t i = 0; i < k->dirs_n; i++) k->dirs[i] = now->dirs[i];
    mutex_unlock(&k->dirs_lock);
}

void brokers_apply(struct brokers *b, const struct image *image, int64_t now_ms) {
    for (int32_t i = 0; i < image_brokers_n(image); i++) brokers_get(b, image_broker_at(image, i)->id);
    for (struct known_broker *k = b->first; k; k = k->next) {
        const struct broker *now = image_broker(image, k->id);
        atomic_store(&k->leaving, now && now->in_controlled_shutdown);
        int64_t epoch = now && !now->fenced ? now->epoch : -1;
        if (epoch != atomic_load(&k->epoch)) atomic_store(&k->advanced_ms, now_ms);
        atomic_store(&k->epoch, epoch);
        atomic_store(&k->rack, now && now->rack ? hash_bytes(now->rack, strlen(now->rack), 0) | 1 : 0);
        take_dirs(k, now);
    }
}

void brokers_free(struct brokers *b) {
    for (struct known_broker *k = b->first, *next; k; k = next) {
        next = k->next;
        free(k->dirs);
        mutex_destroy(&k->dirs_lock);
        free(k);
    }
    memset(b, 0, sizeof *b);
}
