#include "client/known_brokers.h"

#include <string.h>

#include "base/assert.h"
#include "base/io/clock.h"

enum { FRESH_MS = 60 * 1000 };

void known_brokers_init(struct known_brokers *k) {
    *k = (struct known_brokers){.heard_ms = INT64_MIN};
    mutex_init(&k->lock);
}

void known_brokers_destroy(struct known_brokers *k) { mutex_destroy(&k->lock); }

void known_brokers_put(struct known_brokers *k, const struct known_broker *brokers, int count) {
    ASSERT(count >= 0 && count <= KNOWN_BROKERS_MAX);
    mutex_lock(&k->lock);
    memcpy(k->at, brokers, (size_t)count * sizeof *brokers);
    k->count = count;
    k->heard_ms = clock_mono_ms();
    mutex_unlock(&k->lock);
}

int known_brokers_get(struct known_brokers *k, struct known_broker brokers[KNOWN_BROKERS_MAX]) {
    mutex_lock(&k->lock);
    int count = k->count;
    memcpy(brokers, k->at, (size_t)count * sizeof *brokers);
    mutex_unlock(&k->lock);
    return count;
}

bool known_brokers_are_old(struct known_brokers *k) {
    mutex_lock(&k->lock);
    bool are_old = k->heard_ms < clock_mono_ms() - FRESH_MS;
    mutex_unlock(&k->lock);
    return are_old;
}
