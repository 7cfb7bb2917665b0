#include "services/host/lockout.h"

#include <stdlib.h>

#include "base/mem.h"

enum { WINDOW_MS = 60 * 1000, FOR_NAME = 10, FOR_ADDRESS = 100, ENTRIES_MAX = 50000 };

/* The failed logins of a name or an address, counted from the first of them. */
struct failures {
    uint64_t key;
    int64_t first_ms;
    int count;
    uint64_t passwords[FOR_NAME]; /* the wrong passwords; only for a name */
};

void lockout_init(struct lockout *l, uint64_t seed) {
    hashmap_init(&l->addresses, seed);
    hashmap_init(&l->names, seed);
    hashmap_init(&l->known, seed);
}

static void forget_all(struct hashmap *entries) {
    uint64_t seed = entries->seed;
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(entries, &i));) free(e->value);
    hashmap_free(entries);
    hashmap_init(entries, seed);
}

void lockout_free(struct lockout *l) {
    forget_all(&l->addresses);
    forget_all(&l->names);
    forget_all(&l->known);
}

static int count_failures(const struct hashmap *entries, uint64_t key, int64_t now) {
    const struct failures *f = hashmap_get(entries, &key, sizeof key);
    return f && now - f->first_ms < WINDOW_MS ? f->count : 0;
}

/* Those of the current window, which begins now if there is none. An attacker with very many addresses can
 * only make us forget all of them, not exhaust the memory. */
static struct failures *open_failures(struct hashmap *entries, uint64_t key, int64_t now) {
    struct failures *f = hashmap_get(entries, &key, sizeof key);
    if (!f) {
        if (entries->count >= ENTRIES_MAX) forget_all(entries);
        f = xcalloc(1, sizeof *f);
        f->key = key;
        hashmap_put(entries, &f->key, sizeof key, f);
    }

    if (!f->count || now - f->first_ms >= WINDOW_MS) *f = (struct failures){key, now};
    return f;
}

bool lockout_suspects(const struct lockout *l, uint64_t address, int64_t now) {
    /* The window of one of its names may have begun just before the end of its own. */
    return count_failures(&l->addresses, address, now - WINDOW_MS) > 0;
}

bool lockout_bars(const struct lockout *l, const struct login_attempt *a, int64_t now) {
    if (count_failures(&l->names, a->name, now) >= FOR_NAME) return true;
    return count_failures(&l->addresses, a->address, now) >= FOR_ADDRESS &&
           !hashmap_get(&l->known, &a->name, sizeof a->name);
}

bool lockout_is_repeated(const struct lockout *l, const struct login_attempt *a, int64_t now) {
    const struct failures *name = hashmap_get(&l->names, &a->name, sizeof a->name);
    for (int i = count_failures(&l->names, a->name, now); i-- > 0;)
        if (name->passwords[i] == a->password) return true;
    return false;
}

void lockout_note_failure(struct lockout *l, const struct login_attempt *a, int64_t now) {
    if (lockout_is_repeated(l, a, now)) return;

    struct failures *name = open_failures(&l->names, a->name, now);
    if (name->count < FOR_NAME) name->passwords[name->count++] = a->password;
    open_failures(&l->addresses, a->address, now)->count++;
}

void lockout_note_success(struct lockout *l, const struct login_attempt *a) {
    if (hashmap_get(&l->known, &a->name, sizeof a->name)) return;
    if (l->known.count >= ENTRIES_MAX) forget_all(&l->known);

    uint64_t *name = xmalloc(sizeof *name);
    *name = a->name;
    hashmap_put(&l->known, name, sizeof *name, name);
}
