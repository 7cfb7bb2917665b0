#include "node/server/coordination/lag_times.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"

enum { KEY = 28, SEED = 0x6c6167 };

struct lag_time {
    uint8_t key[KEY]; /* topic, partition, offset */
    uint32_t asked;   /* the last scrape that asked for it */
    int64_t ms;
};

void lag_times_init(struct lag_times *t) {
    mutex_init(&t->lock);
    hashmap_init(&t->known, SEED);
    t->scrapes = 0;
}

void lag_times_free(struct lag_times *t) {
    hashmap_free_with_values(&t->known);
    mutex_destroy(&t->lock);
}

static void make_key(uint8_t key[KEY], const struct uuid *topic, int32_t partition, int64_t offset) {
    memcpy(key, topic->b, sizeof topic->b);
    put_i32(key + 16, partition);
    put_i64(key + 20, offset);
}

bool lag_times_get(struct lag_times *t, const struct uuid *topic, int32_t partition, int64_t offset,
                   int64_t *ms) {
    uint8_t key[KEY];
    make_key(key, topic, partition, offset);
    mutex_lock(&t->lock);
    struct lag_time *known = hashmap_get(&t->known, key, sizeof key);
    if (known) {
        known->asked = t->scrapes;
        *ms = known->ms;
    }
    mutex_unlock(&t->lock);
    return known;
}

void lag_times_put(struct lag_times *t, const struct uuid *topic, int32_t partition, int64_t offset,
                   int64_t ms) {
    struct lag_time *x = xmalloc(sizeof *x);
    make_key(x->key, topic, partition, offset);
    x->ms = ms;
    mutex_lock(&t->lock);
    x->asked = t->scrapes;
    free(hashmap_put(&t->known, x->key, sizeof x->key, x));
    mutex_unlock(&t->lock);
}

void lag_times_end(struct lag_times *t) {
    struct hashmap_entry *e;
    mutex_lock(&t->lock);
    for (size_t i = 0; (e = hashmap_next(&t->known, &i));) {
        struct lag_time *x = e->value;
        if (t->scrapes - x->asked < 2) continue;
        hashmap_del(&t->known, x->key, sizeof x->key);
        free(x);
        i--;
    }
    t->scrapes++;
    mutex_unlock(&t->lock);
}
