#include "services/alerts/alert_keys.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/sort.h"

/* A silence or a receiver. */
struct owner {
    char id[ALERT_ID];
    int64_t rank;        /* the lowest is deleted first */
    struct hashmap keys; /* its keys in the topic, which are also the values */
};

void alert_keys_init(struct alert_keys *keys, uint64_t seed) {
    *keys = (struct alert_keys){0};
    hashmap_init(&keys->silences, seed);
    hashmap_init(&keys->receivers, seed);
}

static void free_owners(struct hashmap *owners) {
    hashmap_each (struct owner, owner, owners) hashmap_free_with_values(&owner->keys);
    hashmap_free_with_values(owners);
}

void alert_keys_free(struct alert_keys *keys) {
    free_owners(&keys->silences);
    free_owners(&keys->receivers);
}

/* ---- reading records ---- */

static void add_key(struct hashmap *owners, struct kstr id, const char *key, int64_t rank) {
    struct owner *owner = hashmap_get(owners, id.s, (size_t)id.len);
    if (!owner) {
        owner = xcalloc(1, sizeof *owner);
        memcpy(owner->id, id.s, (size_t)id.len);
        hashmap_init(&owner->keys, owners->seed);
        hashmap_put(owners, owner->id, (size_t)id.len, owner);
    }

    owner->rank = rank;
    if (hashmap_get(&owner->keys, key, strlen(key))) return;
    char *copy = xstrdup(key);
    hashmap_put(&owner->keys, copy, strlen(copy), copy);
}

static void remove_key(struct hashmap *owners, struct kstr id, const char *key) {
    struct owner *owner = hashmap_get(owners, id.s, (size_t)id.len);
    if (!owner) return;

    free(hashmap_del(&owner->keys, key, strlen(key)));
    if (owner->keys.count) return;
    hashmap_free(&owner->keys);
    free(hashmap_del(owners, id.s, (size_t)id.len));
}

/* INT64_MAX: it has no end. 0: the record cannot be read, so it silences nothing here. */
static int64_t end_of_silence(const struct state_record *record) {
    struct arena arena;
    int64_t until_ms;
    arena_init(&arena, RECORD_TREE_MAX);
    bool is_read =
        jvalue_integer(jvalue_get(json_of_record(&arena, record), "until"), 0, TIME_MOST_MS, &until_ms);
    arena_free(&arena);

    if (!is_read) return 0;
    return until_ms ? until_ms : INT64_MAX;
}

void alert_keys_apply(struct alert_keys *keys, const struct state_record *record) {
    const char *silence = key_after(record->key, "silence/");
    const char *rest = silence ?: key_after(record->key, "sender/") ?: key_after(record->key, "sent/");
    if (!rest) return;

    struct kstr id = {rest, (int32_t)strcspn(rest, "/")};
    struct hashmap *owners = silence ? &keys->silences : &keys->receivers;
    if (!id.len || id.len >= ALERT_ID) return;

    keys->records++;
    if (record->value)
        add_key(owners, id, record->key, silence ? end_of_silence(record) : keys->records);
    else
        remove_key(owners, id, record->key);
}

/* ---- tombstones ---- */

/* For the keys of all owners but the `kept` with the highest ranks. */
static int add_tombstones(const struct hashmap *owners, size_t kept, struct arena *arena,
                          struct state_record *out, int most) {
    if (owners->count <= kept) return 0;

    VEC(const struct owner *) ranked = {0};
    hashmap_each (const struct owner, owner, owners) vec_push(&ranked, owner);
    sort_pointers_by(ranked.at, ranked.n, rank);

    /* A silence without an end has not ended, however many there are. */
    int n = 0;
    for (size_t i = 0; i < owners->count - kept && ranked.at[i]->rank < INT64_MAX && n < most; i++)
        hashmap_each (const char, key, &ranked.at[i]->keys) {
            const char *copy = n < most ? arena_strndup(arena, key, strlen(key)) : NULL;
            if (copy) out[n++] = (struct state_record){copy};
        }
    vec_free(&ranked);
    return n;
}

int alert_keys_tombstones(const struct alert_keys *keys, struct arena *arena, struct state_record *out,
                          int most) {
    int n = add_tombstones(&keys->silences, SILENCES_MAX, arena, out, most);
    return n + add_tombstones(&keys->receivers, RECEIVERS_KEPT, arena, out + n, most - n);
}
