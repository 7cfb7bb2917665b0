/* A map under one lock, which is held only to look up and to insert. When the cache is full, entries go in
 * the order of the table, which is as good as at random: one that is still used comes back with its next
 * batch. */
#include "data/contracts/contracts.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "data/contracts/conditions.h"

enum { CACHE_BYTES = 128 << 20 };

struct contracts {
    struct mutex lock;
    struct hashmap by_key;
    size_t bytes, hand; /* hand: where eviction continues */
};

struct contracts *contracts_create(uint64_t seed) {
    struct contracts *all = xcalloc(1, sizeof *all);
    mutex_init(&all->lock);
    hashmap_init(&all->by_key, seed);
    return all;
}

void contracts_clear(struct contracts *all) {
    mutex_lock(&all->lock);
    struct hashmap gone = all->by_key;
    hashmap_init(&all->by_key, gone.seed);
    all->bytes = all->hand = 0;
    mutex_unlock(&all->lock);
    const struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&gone, &i));) contract_release(e->value);
    hashmap_free(&gone);
}

void contracts_destroy(struct contracts *all) {
    contracts_clear(all);
    mutex_destroy(&all->lock);
    free(all);
}

void contract_release(struct contract *c) {
    if (!c || atomic_fetch_sub(&c->holders, 1) > 1) return;
    schema_release(c->schema);
    conditions_free(c->conditions);
    free(c);
}

static struct contract_key key_of(const struct registry_version *v) {
    struct contract_key key = {.id = v->id};
    memcpy(key.guid, v->schema->guid, GUID_BYTES);
    return key;
}

struct contract *contracts_find(struct contracts *all, const struct registry_version *v) {
    struct contract_key key = key_of(v);
    mutex_lock(&all->lock);
    struct contract *c = hashmap_get(&all->by_key, &key, sizeof key);
    if (c) atomic_fetch_add(&c->holders, 1);
    mutex_unlock(&all->lock);
    return c;
}

/* With the lock. NULL: there is room, or nothing to take out. */
static struct contract *evict(struct contracts *all, size_t room) {
    if (all->bytes + room <= CACHE_BYTES || !all->by_key.count) return NULL;
    const struct hashmap_entry *e;
    while (!(e = hashmap_next(&all->by_key, &all->hand))) all->hand = 0;
    struct contract *c = e->value;
    hashmap_del(&all->by_key, &c->key, sizeof c->key);
    all->bytes -= c->size;
    return c;
}

static void keep(struct contracts *all, struct contract *c) {
    mutex_lock(&all->lock);
    for (struct contract *gone; (gone = evict(all, c->size));) {
        mutex_unlock(&all->lock);
        contract_release(gone);
        mutex_lock(&all->lock);
    }
    if (!hashmap_get(&all->by_key, &c->key, sizeof c->key)) { /* another thread may have made it, too */
        atomic_fetch_add(&c->holders, 1);
        hashmap_put(&all->by_key, &c->key, sizeof c->key, c);
        all->bytes += c->size;
    }
    mutex_unlock(&all->lock);
}

struct contract *contracts_make(struct contracts *all, const struct registry *r,
                                const struct registry_version *v) {
    struct contract *c = xcalloc(1, sizeof *c);
    c->key = key_of(v);
    atomic_init(&c->holders, 1);
    int err = registry_parse(r, v, &c->schema, &c->why);
    if (err)
        c->schema = NULL;
    else
        err = conditions_compile(v->schema->rule_set, &c->conditions, &c->why);
    if (err == OE_NOMEM) {
        contract_release(c);
        return NULL;
    }
    c->understood = !err;
    c->size = sizeof *c + (c->schema ? schema_size(c->schema) : 0) + conditions_size(c->conditions);
    keep(all, c);
    return c;
}
