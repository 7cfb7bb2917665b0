/* Fetch sessions of consumers (fetch_session.h). handlers/fetch.c begins a context for each request, asks for
 * each partition whether there is news, and ends the context. The cache's lock protects the tables. The items
 * of a session belong to the request that has made it BUSY. They are freed when the session is REMOVED from
 * the cache and not BUSY, by whichever thread brings that about. */
#include "node/server/partitions/fetch/fetch_session.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "api/fetch.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/cache_line.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/random.h"
#include "kafka/wire/kerr.h"
#include "node/server/partitions/asked_partition.h"

enum { FINAL_EPOCH = -1, INITIAL_EPOCH = 0, FIRST_VERSION_WITH_IDS = 13, KEY_MAX = 256 + 8 };
enum { BUSY = 1, REMOVED = 2 }; /* bits of a session's state */
enum { UPDATES_AT_ONCE = 16 };

struct fetch_session_index {
    struct hashmap by_key;
};

struct fetch_sessions {
    struct mutex lock;
    struct hashmap by_id;
    struct heap by_age;
    _Atomic int64_t items_n; /* the total over all sessions */
    int64_t items_max;
    int64_t evictions;
    int slots;
    int64_t eviction_ms;
    uint64_t seed;
    struct random random;
};

struct fetch_sessions *fetch_sessions_create(int slots, int64_t items, int64_t eviction_ms, uint64_t seed) {
    struct fetch_sessions *s = xcalloc(1, sizeof *s);
    mutex_init(&s->lock);
    hashmap_init(&s->by_id, seed);
    random_seed(&s->random, seed);
    s->seed = seed;
    s->slots = slots;
    s->items_max = items;
    s->eviction_ms = eviction_ms;
    return s;
}

/* ---- items ---- */

static int32_t next_epoch(int32_t epoch) { return epoch == INT32_MAX ? 1 : epoch + 1; }

/* The partition's key: id or name, then the index. */
static uint32_t make_key(char *key, bool ids, struct kstr topic, const struct uuid *id, int32_t partition) {
    uint32_t n = ids ? 16 : (uint32_t)(topic.len < 0 ? 0 : topic.len > 255 ? 255 : topic.len);
    if (n) memcpy(key, ids ? (const char *)id->b : topic.s, n);
    memcpy(key + n, &partition, 4);
    return n + 4;
}

void fetch_item_set(struct fetch_item *i, const struct fetch_request_fetch_partition *p) {
    i->max_bytes = p->partition_max_bytes;
    i->fetch_offset = p->fetch_offset;
    i->follower_log_start = p->log_start_offset;
    i->leader_epoch = p->current_leader_epoch;
    i->last_fetched_epoch = p->last_fetched_epoch;
    i->last_fetched_tag = p->last_fetched_tag;
    i->wants_history = p->wants_history;
}

bool fetch_item_matches(const struct fetch_item *i, const struct fetch_request_fetch_partition *p) {
    return i->max_bytes == p->partition_max_bytes && i->fetch_offset == p->fetch_offset &&
           i->follower_log_start == p->log_start_offset && i->leader_epoch == p->current_leader_epoch &&
           i->last_fetched_epoch == p->last_fetched_epoch && i->last_fetched_tag == p->last_fetched_tag &&
           i->wants_history == p->wants_history;
}

struct fetch_item *fetch_session_item(const struct fetch_session *s, struct kstr topic, const struct uuid *id,
                                      int32_t partition) {
    char key[KEY_MAX];
    uint32_t n = make_key(key, s->uses_ids, topic, id, partition);
    return hashmap_get(&s->index->by_key, key, n);
}

static void list_append(struct fetch_item **first, struct fetch_item **last, struct fetch_item *i) {
    i->order = *last ? (*last)->order + 1 : 0;
    i->prev = *last;
    i->next = NULL;
    if (*last)
        (*last)->next = i;
    else
        *first = i;
    *last = i;
}

static void list_remove(struct fetch_session *s, struct fetch_item *i) {
    if (i->prev)
        i->prev->next = i->next;
    else
        s->first = i->next;
    if (i->next)
        i->next->prev = i->prev;
    else
        s->last = i->prev;
}

/* A copy that the session owns, with topic and key in the same memory. */
static void session_add(struct fetch_sessions *c, struct fetch_session *s, const struct fetch_item *from) {
    char key[KEY_MAX];
    uint32_t n = make_key(key, s->uses_ids, from->topic, &from->topic_id, from->partition);
    size_t name = from->topic.len > 0 ? (size_t)from->topic.len : 0;
    struct fetch_item *i = xmalloc(sizeof *i + n + name);
    *i = *from;
    char *text = (char *)(i + 1);
    memcpy(text, key, n);
    if (name) memcpy(text + n, from->topic.s, name);
    i->key = text;
    i->key_len = n;
    i->topic = (struct kstr){.s = text + n, .len = (int32_t)name};
    struct fetch_item *before = hashmap_put(&s->index->by_key, i->key, n, i);
    if (before) {
        list_remove(s, before);
        free(before);
    } else {
        s->items_n++;
        c->items_n++;
    }
    list_append(&s->first, &s->last, i);
}

void fetch_session_ref(struct fetch_session *s) { atomic_fetch_add(&s->refs, 1); }

void fetch_session_unref(struct fetch_session *s) {
    if (s && atomic_fetch_sub(&s->refs, 1) == 1) free(s);
}

/* It is REMOVED and not BUSY. An idle connection may keep the rest for long. */
static void free_items(struct fetch_sessions *c, struct fetch_session *s) {
    atomic_fetch_sub(&c->items_n, s->items_n);
    for (struct fetch_item *i = s->first, *next; i; i = next) {
        next = i->next;
        free(i);
    }
    hashmap_free(&s->index->by_key);
    free(s->index);
}

static void release_session(struct fetch_sessions *c, struct fetch_session *s) {
    if (atomic_fetch_and(&s->state, ~(unsigned)BUSY) & REMOVED) free_items(c, s);
}

/* ---- the cache; with its lock held ---- */

static struct fetch_session *cache_get(const struct fetch_sessions *c, int32_t id) {
    return hashmap_get(&c->by_id, &id, sizeof id);
}

static struct fetch_session *cache_oldest(const struct fetch_sessions *c) {
    return (struct fetch_session *)heap_min(&c->by_age);
}

static void cache_remove(struct fetch_sessions *c, struct fetch_session *s) {
    if (!heap_has(&s->age)) return;
    hashmap_del(&c->by_id, &s->id, sizeof s->id);
    heap_remove(&c->by_age, &s->age);

    if (!(atomic_fetch_or(&s->state, REMOVED) & BUSY)) free_items(c, s);
    fetch_session_unref(s);
}

/* Requests do not touch the heap, so its keys lag. They are updated until the oldest session is known, or
 * none can be stale and some updates were spent: then one of the older sessions is good enough. */
static struct fetch_session *least_recently_used(struct fetch_sessions *c, int64_t now) {
    struct fetch_session *s;
    for (int updates = 0; (s = cache_oldest(c)); updates++) {
        int64_t used_ms = atomic_load_explicit(&s->used_ms, memory_order_relaxed);
        bool may_be_stale = now - s->age.key > c->eviction_ms;
        if (used_ms == s->age.key || (!may_be_stale && updates >= UPDATES_AT_ONCE)) break;

        heap_remove(&c->by_age, &s->age);
        s->age.key = used_ms;
        heap_insert(&c->by_age, &s->age);
    }
    return s;
}

static bool make_room(struct fetch_sessions *c, int64_t now, int32_t items_n) {
    if ((int)c->by_id.count < c->slots) return true;
    struct fetch_session *s = least_recently_used(c, now);
    if (!s) return false;

    bool stale = now - s->used_ms > c->eviction_ms;
    bool smaller = now - s->created_ms > c->eviction_ms && s->items_n <= items_n;
    if (!stale && !smaller) return false;

    cache_remove(c, s);
    c->evictions++;
    return true;
}

/* The sessions of clients that have gone may hold all items long before they hold all slots. */
static bool make_room_for_items(struct fetch_sessions *c, int64_t now, int32_t items_n) {
    while (c->items_n + items_n > c->items_max) {
        struct fetch_session *s = least_recently_used(c, now);
        if (!s || now - s->used_ms <= c->eviction_ms) return false;

        cache_remove(c, s);
        c->evictions++;
    }
    return true;
}

void fetch_sessions_destroy(struct fetch_sessions *s) {
    while (cache_oldest(s)) cache_remove(s, cache_oldest(s));
    heap_free(&s->by_age);
    hashmap_free(&s->by_id);
    mutex_destroy(&s->lock);
    free(s);
}

int fetch_sessions_count(struct fetch_sessions *s) {
    mutex_lock(&s->lock);
    int n = (int)s->by_id.count;
    mutex_unlock(&s->lock);
    return n;
}

struct fetch_sessions_view fetch_sessions_view(struct fetch_sessions *s) {
    mutex_lock(&s->lock);
    struct fetch_sessions_view v = {(int64_t)s->by_id.count, s->items_n, s->evictions};
    mutex_unlock(&s->lock);
    return v;
}

/* ---- a request ---- */

static struct fetch_item *new_item(struct arena *a, const struct fetch_request_fetch_topic *topic,
                                   const struct fetch_request_fetch_partition *asked) {
    struct fetch_item *i = arena_calloc(a, 1, sizeof *i);
    if (!i) return NULL;
    i->topic = topic->topic;
    i->topic_id = topic->topic_id;
    i->partition = asked->partition;
    i->high_watermark = i->log_start = -1;
    fetch_item_set(i, asked);
    return i;
}

static struct asked_partition asked_of(const struct fetch_item *i) {
    return (struct asked_partition){
        .topic = i->topic, .id = i->topic_id, .partition = i->partition, .ask = i};
}

/* A repeated partition keeps its first position and its last values. */
static int drop_repeated(struct arena *a, struct fetch_context *c) {
    struct asked_partition *asked = arena_calloc(a, (size_t)c->items_n, sizeof *asked);
    struct fetch_item *last = NULL, *next;
    int32_t n = 0;
    if (!asked) return OE_LIMIT;
    for (struct fetch_item *i = c->first; i; i = i->next, n++) {
        asked[n] = asked_of(i);
        asked[n].at = n;
    }
    ASSERT(n == c->items_n);
    asked_sort(asked, (size_t)n);
    for (int32_t first = 0, i = 1; i < n; i++) {
        if (!asked_same(&asked[first], &asked[i])) {
            first = i;
            continue;
        }
        struct fetch_item *kept = (struct fetch_item *)(uintptr_t)asked[first].ask,
                          *again = (struct fetch_item *)(uintptr_t)asked[i].ask;
        kept->max_bytes = again->max_bytes;
        kept->fetch_offset = again->fetch_offset;
        kept->follower_log_start = again->follower_log_start;
        kept->leader_epoch = again->leader_epoch;
        kept->last_fetched_epoch = again->last_fetched_epoch;
        kept->last_fetched_tag = again->last_fetched_tag;
        kept->wants_history = again->wants_history;
        again->repeated = true;
    }
    struct fetch_item *item = c->first;
    c->first = NULL;
    c->items_n = 0;
    for (; item; item = next) {
        next = item->next;
        if (item->repeated) continue;
        list_append(&c->first, &last, item);
        c->items_n++;
    }
    return 0;
}

static bool comes_before(const struct fetch_item *a, const struct fetch_item *b) {
    struct asked_partition x = asked_of(a), y = asked_of(b);
    return asked_before(&x, &y);
}

/* All partitions of the request, as items of the arena. */
static int read_items(const struct fetch_request *in, struct arena *a, struct fetch_context *c) {
    struct fetch_item *last = NULL;
    bool ordered = true; /* then none is there twice */
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t p = 0; p < in->topics[t].partitions_n; p++) {
            struct fetch_item *i = new_item(a, &in->topics[t], &in->topics[t].partitions[p]);
            if (!i) return OE_LIMIT;
            ordered = ordered && (!last || comes_before(last, i));
            list_append(&c->first, &last, i);
            c->items_n++;
        }
    return ordered ? 0 : drop_repeated(a, c);
}

static void forget_items(struct fetch_sessions *c, struct fetch_session *s, const struct fetch_request *in) {
    char key[KEY_MAX];
    for (int32_t t = 0; t < in->forgotten_topics_data_n; t++) {
        const struct fetch_request_forgotten_topic *topic = &in->forgotten_topics_data[t];
        for (int32_t p = 0; p < topic->partitions_n; p++) {
            uint32_t n = make_key(key, s->uses_ids, topic->topic, &topic->topic_id, topic->partitions[p]);
            struct fetch_item *i = hashmap_del(&s->index->by_key, key, n);
            if (!i) continue;
            list_remove(s, i);
            s->items_n--;
            c->items_n--;
            free(i);
        }
    }
}

/* An incremental request's changes: partitions that are new or are asked differently. False: there are too
 * many. */
static bool update_items(struct fetch_sessions *c, struct fetch_session *s, const struct fetch_request *in) {
    for (int32_t t = 0; t < in->topics_n; t++) {
        const struct fetch_request_fetch_topic *topic = &in->topics[t];
        for (int32_t p = 0; p < topic->partitions_n; p++) {
            const struct fetch_request_fetch_partition *asked = &topic->partitions[p];
            struct fetch_item *i = fetch_session_item(s, topic->topic, &topic->topic_id, asked->partition);
            if (i) {
                fetch_item_set(i, asked);
                continue;
            }
            struct fetch_item fresh = {.topic = topic->topic,
                                       .topic_id = topic->topic_id,
                                       .partition = asked->partition,
                                       .high_watermark = -1,
                                       .log_start = -1};
            fetch_item_set(&fresh, asked);
            if (c->items_n >= c->items_max) return false;
            session_add(c, s, &fresh);
        }
    }
    forget_items(c, s, in);
    return true;
}

/* Makes *held the session with that id, or NULL. */
static void find_session(struct fetch_sessions *cache, struct fetch_session **held, int32_t id) {
    if (*held && (*held)->id == id && !(atomic_load(&(*held)->state) & REMOVED)) return;

    fetch_session_unref(*held);
    mutex_lock(&cache->lock);
    *held = cache_get(cache, id);
    if (*held) fetch_session_ref(*held);
    mutex_unlock(&cache->lock);
}

/* The caller has a reference. */
static void end_session(struct fetch_sessions *cache, struct fetch_session *s) {
    mutex_lock(&cache->lock);
    cache_remove(cache, s);
    mutex_unlock(&cache->lock);
}

/* The caller has made it BUSY. 0 or the error to answer. */
static int16_t update_session(struct fetch_sessions *cache, struct fetch_session *s,
                              const struct fetch_request *in, int16_t version) {
    if (s->epoch != in->session_epoch) return KERR_INVALID_FETCH_SESSION_EPOCH;
    if (s->uses_ids != (version >= FIRST_VERSION_WITH_IDS)) return KERR_FETCH_SESSION_TOPIC_ID_ERROR;

    bool fits = update_items(cache, s, in);
    if (!fits || !s->items_n) end_session(cache, s);
    return fits ? KERR_NONE : KERR_FETCH_SESSION_ID_NOT_FOUND;
}

/* 0 or the error to answer. */
static int16_t resume(struct fetch_sessions *cache, struct fetch_session *s, const struct fetch_request *in,
                      int16_t version, int64_t now, struct fetch_context *c) {
    unsigned state = 0;
    if (!s) return KERR_FETCH_SESSION_ID_NOT_FOUND;
    if (!atomic_compare_exchange_strong(&s->state, &state, BUSY))
        return state & REMOVED ? KERR_FETCH_SESSION_ID_NOT_FOUND : KERR_INVALID_FETCH_SESSION_EPOCH;

    int16_t error = update_session(cache, s, in, version);
    /* NOLINTBEGIN(clang-analyzer-unix.Malloc): the connection has a reference */
    if (error || !s->items_n) {
        release_session(cache, s);
        return error;
    }
    /* NOLINTEND(clang-analyzer-unix.Malloc) */

    atomic_store_explicit(&s->used_ms, now, memory_order_relaxed);
    s->epoch = next_epoch(s->epoch);
    s->requests++;
    fetch_session_ref(s); /* the request may outlive its connection */
    c->session = s;
    c->first = s->first;
    c->items_n = s->items_n;
    return 0;
}

int fetch_context_begin(struct fetch_sessions *cache, struct fetch_session **held,
                        const struct fetch_request *in, int16_t version, int64_t now_ms, struct arena *a,
                        struct fetch_context *c) {
    bool incremental = in->session_epoch != FINAL_EPOCH && in->session_epoch != INITIAL_EPOCH;
    *c = (struct fetch_context){.full = in->session_epoch == INITIAL_EPOCH};
    if (!incremental && !in->session_id) return read_items(in, a, c);

    find_session(cache, held, in->session_id);
    if (incremental)
        c->error = resume(cache, *held, in, version, now_ms, c);
    else if (*held)
        end_session(cache, *held);
    return c->error || c->session ? 0 : read_items(in, a, c);
}

int32_t fetch_context_keep(struct fetch_sessions *cache, struct fetch_context *c, bool uses_ids,
                           int64_t now_ms) {
    mutex_lock(&cache->lock);
    if (!make_room_for_items(cache, now_ms, c->items_n) || !make_room(cache, now_ms, c->items_n)) {
        mutex_unlock(&cache->lock);
        return 0;
    }
    struct fetch_session *s = xcalloc_lines(sizeof *s);
    s->index = xcalloc(1, sizeof *s->index);
    hashmap_init(&s->index->by_key, cache->seed);
    atomic_init(&s->refs, 1);
    s->uses_ids = uses_ids;
    s->created_ms = now_ms;
    s->epoch = next_epoch(INITIAL_EPOCH);
    do s->id = (int32_t)(1 + random_below(&cache->random, INT32_MAX - 1));
    while (cache_get(cache, s->id));
    for (struct fetch_item *i = c->first; i; i = i->next) session_add(cache, s, i);
    hashmap_put(&cache->by_id, &s->id, sizeof s->id, s);
    s->used_ms = now_ms;
    s->age.key = now_ms;
    heap_insert(&cache->by_age, &s->age);
    int32_t id = s->id;
    mutex_unlock(&cache->lock);
    return id;
}

bool fetch_item_says(const struct fetch_context *c, const struct fetch_item *i, int16_t error,
                     int64_t high_watermark, int64_t log_start, bool has_records, bool diverging) {
    return !c->session || has_records || error || diverging || i->high_watermark != high_watermark ||
           i->log_start != log_start;
}

bool fetch_item_answer(struct fetch_context *c, struct fetch_item *i, int16_t error, int64_t high_watermark,
                       int64_t log_start, bool has_records, bool diverging) {
    bool says = fetch_item_says(c, i, error, high_watermark, log_start, has_records, diverging);
    i->high_watermark = error ? -1 : high_watermark;
    i->log_start = log_start;
    if (has_records && c->session && c->session->last != i) {
        list_remove(c->session, i);
        list_append(&c->session->first, &c->session->last, i);
    }
    return says;
}

void fetch_context_end(struct fetch_sessions *cache, struct fetch_context *c) {
    if (!c->session) return;
    release_session(cache, c->session);
    fetch_session_unref(c->session);
    c->session = NULL;
}
