#include "node/server/observe/events/symptoms.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum { SERVED_SLOTS = 16384, CLIENT_ID_HASHED = 64 };

struct table {
    int n;
    uint64_t keys[SYMPTOMS_OF_ACTIVITY];
    struct symptom *symptoms[SYMPTOMS_OF_ACTIVITY];
};

struct symptoms {
    uint64_t seed;
    struct mutex lock;
    struct table *tables[ACTIVITIES];      /* NULL before the first symptom */
    _Atomic uint32_t served[SERVED_SLOTS]; /* hashes of clients; a newer one overwrites */
};

struct symptoms *symptoms_create(uint64_t seed) {
    struct symptoms *all = xcalloc(1, sizeof *all);
    all->seed = seed;
    mutex_init(&all->lock);
    return all;
}

void symptoms_free(struct symptoms *all) {
    if (!all) return;

    for (int a = 0; a < ACTIVITIES; a++) {
        for (int i = 0; all->tables[a] && i < all->tables[a]->n; i++) free(all->tables[a]->symptoms[i]);
        free(all->tables[a]);
    }
    mutex_destroy(&all->lock);
    free(all);
}

/* Null and empty differ. */
static uint64_t hash_text(uint64_t hash, struct kstr text) {
    return hash_bytes(text.s ?: "", text.len > 0 ? (size_t)text.len : 0, hash + 1 + (text.len < 0));
}

/* ---- the tables; with the lock held ---- */

static struct symptom *find_symptom(const struct table *table, uint64_t key) {
    for (int i = 0; table && i < table->n; i++)
        if (table->keys[i] == key) return table->symptoms[i];
    return NULL;
}

/* The search begins anywhere, so that among equals every symptom has the chance to occur a second time. */
static int choose_slot(const struct table *table, uint64_t key, int64_t now_ms) {
    int weakest = -1;
    for (int step = 0; step < table->n; step++) {
        int i = (int)((key + (uint64_t)now_ms + (uint64_t)step) % (uint64_t)table->n);
        const struct symptom *s = table->symptoms[i];
        if (streak_is_over(&s->streak, now_ms) && s->throttled_until_ms + SYMPTOM_SLOW_MS < now_ms) return i;
        if (weakest < 0 || s->streak.n < table->symptoms[weakest]->streak.n) weakest = i;
    }
    return table->n < SYMPTOMS_OF_ACTIVITY ? table->n : weakest;
}

/* Cuts between characters. */
static void copy_text(char *to, int32_t size, struct kstr text) {
    int32_t len = text.len > 0 ? text.len : 0;
    if (len >= size)
        for (len = size - 1; len && (text.s[len] & 0xc0) == 0x80;) len--;

    if (len) memcpy(to, text.s, (size_t)len);
    to[len] = 0;
}

static void copy_whole_name(char to[SYMPTOM_NAME], struct kstr name) {
    copy_text(to, SYMPTOM_NAME, name);
    if (!kstr_is(name, to)) to[0] = 0;
}

static struct symptom *add_symptom(struct table *table, uint64_t key, const struct occurrence *o) {
    int slot = choose_slot(table, key, o->now_ms);
    ASSERT(slot >= 0 && slot < SYMPTOMS_OF_ACTIVITY);
    if (slot == table->n) table->symptoms[table->n++] = xmalloc(sizeof(struct symptom));
    table->keys[slot] = key;

    struct symptom *s = table->symptoms[slot];
    *s = (struct symptom){.activity = o->activity,
                          .cause = o->event.cause,
                          .resource_type = o->event.resource_type,
                          .streak.kind = o->kind};
    copy_whole_name(s->resource, o->event.resource);
    copy_whole_name(s->user, o->event.user);
    return s;
}

static void add_client(struct symptom *s, const struct occurrence *o) {
    struct symptom_client client = {.last_ms = o->now_ms};
    copy_text(client.id, sizeof client.id, o->event.client);
    copy_text(client.host, sizeof client.host, o->event.host);
    if (!*client.host) return; /* it has gone */

    int at = 0;
    while (at < s->clients_n &&
           (strcmp(s->clients[at].id, client.id) != 0 || strcmp(s->clients[at].host, client.host) != 0))
        at++;
    if (at == SYMPTOM_CLIENTS) at--;
    if (at == s->clients_n) s->clients_n++;

    memmove(s->clients + 1, s->clients, (size_t)at * sizeof client);
    s->clients[0] = client;
}

/* A throttle is noted when it begins, but counts only as far as a client is seen to sit it out. */
static void count_throttled_time(struct symptom *s, int64_t now_ms) {
    int64_t until_ms = s->throttled_until_ms < now_ms ? s->throttled_until_ms : now_ms;
    if (s->streak.n && until_ms > s->streak.last_ms) streak_add(&s->streak, s->streak.last_ms, until_ms);
}

static void add_occurrence(struct symptom *s, const struct occurrence *o) {
    const struct event *e = &o->event;

    /* Leaders that move one after the other are no lasting failure: one partition must stay wrong. */
    if (o->kind == SYMPTOM_RETRIED && e->partition != s->partition && !streak_is_over(&s->streak, o->now_ms))
        return;

    if (o->kind == SYMPTOM_THROTTLED) {
        count_throttled_time(s, o->now_ms);
        s->throttled_until_ms = o->now_ms + e->amount;
    }

    int64_t from_ms = o->kind == SYMPTOM_SLOW ? o->now_ms - e->amount : o->now_ms;
    if (streak_add(&s->streak, from_ms, o->now_ms)) {
        s->count = s->delay_ms = s->clients_n = 0;
        s->awaited_broker = -1;
    }

    s->count++;
    s->delay_ms += e->amount;
    s->request = e->request;
    s->partition = e->partition;
    if (e->broker >= 0) s->awaited_broker = e->broker;
    copy_text(s->detail, sizeof s->detail, e->detail);
    add_client(s, o);
}

/* ---- noting and reading ---- */

static uint64_t key_of(const struct symptoms *all, const struct occurrence *o) {
    const struct event *e = &o->event;
    const int32_t numbers[] = {(int32_t)o->kind, (int32_t)o->activity, e->resource_type};
    uint64_t hash = hash_bytes(numbers, sizeof numbers, all->seed);

    hash = hash_text(hash_text(hash_text(hash, kstr_of(e->cause)), e->resource), e->user);
    return o->kind == SYMPTOM_THROTTLED ? hash_text(hash, e->client) : hash; /* each may have its own quota */
}

uint64_t symptoms_note(struct symptoms *all, const struct occurrence *o) {
    if (!all) return 0;
    ASSERT(o->activity > ACTIVITY_NONE && o->activity < ACTIVITIES && o->event.amount >= 0);
    uint64_t key = key_of(all, o);

    mutex_lock(&all->lock);
    struct table **table = &all->tables[o->activity];
    if (!*table) *table = xcalloc(1, sizeof **table);
    struct symptom *s = find_symptom(*table, key);
    if (!s) s = add_symptom(*table, key, o);
    add_occurrence(s, o);
    mutex_unlock(&all->lock);
    return key;
}

void symptoms_end(struct symptoms *all, const struct occurrence *o) {
    uint64_t key = key_of(all, o);

    mutex_lock(&all->lock);
    struct symptom *s = find_symptom(all->tables[o->activity], key);
    if (s) s->streak = (struct streak){.kind = o->kind};
    mutex_unlock(&all->lock);
}

void symptoms_prolong(struct symptoms *all, uint64_t key, int64_t now_ms) {
    mutex_lock(&all->lock);
    for (int a = 0; a < ACTIVITIES; a++) {
        struct symptom *s = find_symptom(all->tables[a], key);
        if (s) count_throttled_time(s, now_ms);
    }
    mutex_unlock(&all->lock);
}

struct symptom *symptoms_read(struct symptoms *all, int64_t now_ms, struct arena *arena, int32_t *n) {
    size_t most = 1;
    *n = 0;

    mutex_lock(&all->lock);
    for (int a = 0; a < ACTIVITIES; a++) most += all->tables[a] ? (size_t)all->tables[a]->n : 0;
    struct symptom *copies = arena_alloc(arena, most * sizeof *copies);

    for (int a = 0; copies && a < ACTIVITIES; a++)
        for (int i = 0; all->tables[a] && i < all->tables[a]->n; i++) {
            const struct symptom *s = all->tables[a]->symptoms[i];
            if (!streak_is_over(&s->streak, now_ms)) copies[(*n)++] = *s;
        }
    mutex_unlock(&all->lock);
    return copies;
}

/* ---- clients that were served ---- */

/* Java's clients number themselves: producer-1 comes back as producer-2. */
static uint64_t hash_client(const struct symptoms *all, struct kstr host, struct kstr user, struct kstr id) {
    char letters[CLIENT_ID_HASHED] = "";
    int32_t len = 0;
    for (int32_t i = 0; i < id.len && len < CLIENT_ID_HASHED; i++)
        if (id.s[i] < '0' || id.s[i] > '9') letters[len++] = id.s[i];

    return hash_text(hash_text(hash_text(all->seed, host), user),
                     id.len < 0 ? id : (struct kstr){letters, len});
}

static uint32_t fingerprint_of(uint64_t hash) { return (uint32_t)(hash >> 32) | 1; }

/* A hash has two slots, so that one collision does not make a client a stranger. */
static size_t slot_of(uint64_t hash, int which) { return (size_t)(hash >> 16 * which) % SERVED_SLOTS; }

void symptoms_remember_client(struct symptoms *all, struct kstr host, struct kstr user, struct kstr id) {
    if (!all) return;

    const uint64_t hashes[] = {hash_client(all, host, user, id), hash_client(all, KSTR_NULL, user, id),
                               hash_client(all, host, KSTR_NULL, id), hash_client(all, host, user, KSTR_NULL),
                               hash_client(all, host, KSTR_NULL, KSTR_NULL)};
    for (size_t i = 0; i < sizeof hashes / sizeof *hashes; i++)
        for (int which = 0; which < 2; which++)
            atomic_store_explicit(&all->served[slot_of(hashes[i], which)], fingerprint_of(hashes[i]),
                                  memory_order_relaxed);
}

bool symptoms_know_client(const struct symptoms *all, struct kstr host, struct kstr user, struct kstr id) {
    uint64_t hash = hash_client(all, host, user, id);
    return all->served[slot_of(hash, 0)] == fingerprint_of(hash) ||
           all->served[slot_of(hash, 1)] == fingerprint_of(hash);
}
