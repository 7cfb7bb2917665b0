/* See fetch_watch.h. Invariants:
 *  1. A resting partition has had its waiter in the replica since before its last read. So every later change
 *     puts it on the due list.
 *  2. When a request has begun, `active` holds exactly the active partitions, and the client fetches each.
 *  3. A watch has seen every request of its session since its creation. So the item of a partition that is
 *     not absent is alive.
 *  4. The contents are freed once the watch is OUTDATED and not BUSY, by whichever thread brings that about.
 *     A reference keeps a deleted replica's files open, so this cannot wait for the client's next request.
 *
 * Partitions never leave a watch: clients drop and add the same ones all the time, while their applications
 * work through the records. */
#include "node/server/partitions/fetch/fetch_watch.h"

#include <stdatomic.h>

#include "api/fetch.h"
#include "base/arena.h"
#include "base/cache_line.h"
#include "base/container_of.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/node.h"
#include "node/server/partitions/fetch/fetch_session.h"
#include "node/storage/log.h"

enum { LONGEST_TOPIC = 249, FIRST_VERSION_WITH_IDS = 13, RECHECKS_PER_MS = 5 };
enum { BUSY = 1, OUTDATED = 2 }; /* bits of a watch's state */

struct fetch_watches {
    struct node *node;
    uint64_t seed;
    _Atomic int64_t generation;
    _Atomic int64_t room; /* for more partitions */
};

struct watched_topic {
    int32_t number;
    struct uuid id;
    struct kstr name;
};

/* What must stay the same from one request to the next. */
struct watch_terms {
    struct fetch_session *session; /* NULL: there is none */
    int64_t generation;
    uint64_t rack_hash;
    int8_t isolation_level;
    int16_t version;
};

struct fetch_watch {
    struct fetch_watches *all;
    struct watch_terms terms; /* with a reference to the session */
    int64_t request;          /* the number of the latest; with a session, as that counts them */
    _Atomic unsigned state;
    _Atomic int refs;   /* references to the struct alone: its owner has one, and its contents have one */
    struct arena arena; /* topics, partitions, and their items if there is no session */
    struct hashmap topics, by_key;
    struct watched_list partitions, active, named;
    struct due_list due;
    int recheck_next;     /* an index of `partitions` */
    int64_t recheck_owed; /* partitions times ms */
    int64_t began_ms;     /* when the latest request began */
    int64_t well_used_ms; /* when the client last fetched at least half of the partitions */
    struct job job;       /* frees its contents */
};

static void outdate(struct fetch_watch *watch);

/* ---- one partition ---- */

static void on_replica_changed(struct waiter *waiter) { /* any thread, with the log's lock held */
    struct watched *p = container_of(waiter, struct watched, waiter);
    if (p->replica->deleted) outdate(p->watch);
    if (p->state != WATCHED_ABSENT) due_list_add(&p->watch->due, &p->due, DUE_NOW);
}

void fetch_watch_attach(struct watched *p, struct replica *replica) {
    ASSERT(p->state == WATCHED_ACTIVE);
    if (!p->replica) {
        p->replica = replica_ref(replica);
        replica_wait(replica, &p->waiter);
    }
    if (p->replica != replica || replica->deleted) outdate(p->watch);
}

/* Kafka's metric counts a partition in every fetch. A resting one catches up when its rest ends. */
static void count_skipped_fetches(const struct watched *p) {
    int64_t previous = p->watch->request - 1;
    int64_t last = p->watch->terms.session || p->named_in > previous ? previous : p->named_in;
    if (last > p->rested_in)
        atomic_fetch_add_explicit(&p->replica->fetched, last - p->rested_in, memory_order_relaxed);
}

static void set_state(struct watched *p, enum watched_state state) {
    if (p->state == state) return;
    if (p->state == WATCHED_RESTING) count_skipped_fetches(p);
    if (state == WATCHED_ACTIVE) vec_push(&p->watch->active, p);

    /* A partition that returns is read next, and the log's lock makes its state visible to the waker. */
    atomic_store_explicit(&p->state, state, memory_order_relaxed);
}

void fetch_watch_rest(struct watched *p, int64_t high_watermark, int64_t last_stable, int64_t log_start) {
    ASSERT(p->state == WATCHED_ACTIVE && p->replica); /* invariant 1 */
    p->high_watermark = high_watermark;
    p->last_stable = last_stable;
    p->log_start = log_start;
    p->rested_in = p->watch->request;
    set_state(p, WATCHED_RESTING);
}

/* Without a session, a client drops a partition by not naming it. That is noticed only when it matters. */
static bool is_left_out(const struct watched *p) {
    return !p->watch->terms.session && p->named_in != p->watch->request;
}

static void end_rest(struct watched *p) {
    if (p->state == WATCHED_RESTING) set_state(p, is_left_out(p) ? WATCHED_ABSENT : WATCHED_ACTIVE);
}

/* ---- finding partitions ---- */

static struct kstr topic_key(const struct fetch_watch *watch, struct kstr name, const struct uuid *id) {
    if (watch->terms.version >= FIRST_VERSION_WITH_IDS)
        return (struct kstr){(const char *)id->b, sizeof id->b};
    return name.len > 0 ? name : KSTR("");
}

static struct watched_topic *find_topic(const struct fetch_watch *watch, struct kstr name,
                                        const struct uuid *id) {
    struct kstr key = topic_key(watch, name, id);
    return hashmap_get(&watch->topics, key.s, (size_t)key.len);
}

/* NULL: no topic can have that name, or there is no memory. */
static struct watched_topic *find_or_add_topic(struct fetch_watch *watch, struct kstr name,
                                               const struct uuid *id) {
    struct watched_topic *topic = find_topic(watch, name, id);
    if (topic || name.len < 0 || name.len > LONGEST_TOPIC) return topic;

    topic = arena_alloc(&watch->arena, sizeof *topic);
    const char *copy = arena_strndup(&watch->arena, name.s, (size_t)name.len);
    if (!topic || !copy) return NULL;

    *topic = (struct watched_topic){(int32_t)watch->topics.count, *id, {copy, name.len}};
    struct kstr key = topic_key(watch, topic->name, &topic->id);
    hashmap_put(&watch->topics, key.s, (size_t)key.len, topic);
    return topic;
}

static struct watched *find_partition(const struct fetch_watch *watch, const struct watched_topic *topic,
                                      int32_t partition) {
    struct watched_key key = {topic->number, partition};
    return hashmap_get(&watch->by_key, &key, sizeof key);
}

/* NULL: there is no room. */
static struct watched *find_or_add_partition(struct fetch_watch *watch, const struct watched_topic *topic,
                                             int32_t partition) {
    struct watched *p = find_partition(watch, topic, partition);
    if (p || watch->all->room <= 0) return p;

    p = arena_alloc(&watch->arena, sizeof *p);
    if (!p) return NULL;
    *p = (struct watched){
        .key = {topic->number, partition}, .watch = watch, .waiter.wake = on_replica_changed};

    if (!watch->terms.session) {
        p->item = arena_alloc(&watch->arena, sizeof *p->item);
        if (!p->item) return NULL;
        *p->item = (struct fetch_item){.topic = topic->name, .topic_id = topic->id, .partition = partition};
    }

    watch->all->room--;
    hashmap_put(&watch->by_key, &p->key, sizeof p->key, p);
    vec_push(&watch->partitions, p);
    return p;
}

/* ---- applying a request; false: the watch cannot hold it ---- */

static bool activate_item(struct fetch_watch *watch, struct fetch_item *item) {
    const struct watched_topic *topic = find_or_add_topic(watch, item->topic, &item->topic_id);
    struct watched *p = topic ? find_or_add_partition(watch, topic, item->partition) : NULL;
    if (!p) return false;

    p->item = item;
    set_state(p, WATCHED_ACTIVE);
    return true;
}

static bool apply_whole_session(struct fetch_watch *watch) {
    for (struct fetch_item *item = watch->terms.session->first; item; item = item->next)
        if (!activate_item(watch, item)) return false;
    return true;
}

static bool apply_session_changes(struct fetch_watch *watch, const struct fetch_request *in) {
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++) {
            const struct fetch_request_fetch_topic *asked = &in->topics[t];
            struct fetch_item *item = fetch_session_item(watch->terms.session, asked->topic, &asked->topic_id,
                                                         asked->partitions[i].partition);
            if (item && !activate_item(watch, item)) return false; /* no item: the request also forgets it */
        }

    for (int32_t t = 0; t < in->forgotten_topics_data_n; t++) {
        const struct fetch_request_forgotten_topic *forgotten = &in->forgotten_topics_data[t];
        const struct watched_topic *topic = find_topic(watch, forgotten->topic, &forgotten->topic_id);
        for (int32_t i = 0; topic && i < forgotten->partitions_n; i++) {
            struct watched *p = find_partition(watch, topic, forgotten->partitions[i]);
            if (!p) continue;
            set_state(p, WATCHED_ABSENT);
            p->item = NULL;
        }
    }
    return true;
}

/* A repeated partition keeps its first position and its last values. */
static void name_partition(struct fetch_watch *watch, struct watched *p,
                           const struct fetch_request_fetch_partition *asked) {
    bool returns = p->state == WATCHED_ABSENT || p->named_in < watch->request - 1;
    if (returns || !fetch_item_matches(p->item, asked)) {
        fetch_item_set(p->item, asked);
        set_state(p, WATCHED_ACTIVE);
    }
    if (p->named_in == watch->request) return;

    p->named_in = watch->request;
    p->item->order = watch->named.n;
    vec_push(&watch->named, p);
}

/* Clients keep or rotate their order, so the last request mostly predicts which partition comes next. */
static bool apply_full_request(struct fetch_watch *watch, const struct fetch_request *in) {
    struct watched *previous = NULL;
    watch->named.n = 0;

    for (int32_t t = 0; t < in->topics_n; t++) {
        const struct fetch_request_fetch_topic *asked = &in->topics[t];
        if (asked->partitions_n <= 0) continue;
        const struct watched_topic *topic = find_or_add_topic(watch, asked->topic, &asked->topic_id);
        if (!topic) return false;

        for (int32_t i = 0; i < asked->partitions_n; i++) {
            int32_t partition = asked->partitions[i].partition;
            struct watched *p = previous ? previous->successor : NULL;
            if (!p || p->key.topic != topic->number || p->key.partition != partition) {
                p = find_or_add_partition(watch, topic, partition);
                if (!p) return false;
                if (previous) previous->successor = p;
            }
            name_partition(watch, p, &asked->partitions[i]);
            previous = p;
        }
    }
    return true;
}

/* Restores invariant 2. */
static void prune_active(struct fetch_watch *watch) {
    int kept = 0;
    for (int i = 0; i < watch->active.n; i++) {
        struct watched *p = watch->active.at[i];
        if (is_left_out(p)) set_state(p, WATCHED_ABSENT);
        if (p->state == WATCHED_ACTIVE) watch->active.at[kept++] = p;
    }
    watch->active.n = kept;
}

/* Each request takes its share of the regular turns, so that none of a busy consumer's takes long. */
static void recheck_some(struct fetch_watch *watch, int64_t elapsed_ms) {
    if (elapsed_ms <= 0) return; /* the connection may have moved to a loop whose time lags */
    int64_t round_ms = watch->partitions.n / RECHECKS_PER_MS;
    if (round_ms < WATCH_RECHECK_MS) round_ms = WATCH_RECHECK_MS;
    if (round_ms > WATCH_RECHECK_MAX_MS) round_ms = WATCH_RECHECK_MAX_MS;

    watch->recheck_owed += watch->partitions.n * (elapsed_ms < round_ms ? elapsed_ms : round_ms);
    for (; watch->recheck_owed >= round_ms; watch->recheck_owed -= round_ms) {
        end_rest(watch->partitions.at[watch->recheck_next++]);
        if (watch->recheck_next == watch->partitions.n) watch->recheck_next = 0;
    }
}

static bool apply_request(struct fetch_watch *watch, const struct fetch_request *in) {
    if (!watch->terms.session) return apply_full_request(watch, in);
    return watch->partitions.n ? apply_session_changes(watch, in) : apply_whole_session(watch);
}

/* ---- a watch ---- */

/* NULL: the request has too few partitions, or too many. */
static struct fetch_watch *create_watch(struct fetch_watches *all, const struct watch_terms *terms,
                                        const struct fetch_request *in, int64_t now_ms) {
    int64_t size = terms->session ? terms->session->items_n : 0;
    for (int32_t t = 0; !terms->session && t < in->topics_n; t++) size += in->topics[t].partitions_n;
    if (size < WATCH_PARTITIONS_MIN || size > all->room) return NULL;

    struct fetch_watch *watch = xcalloc_lines(sizeof *watch);
    watch->all = all;
    watch->state = BUSY;
    watch->refs = 2;
    watch->terms = *terms;
    watch->began_ms = now_ms;
    if (terms->session) fetch_session_ref(terms->session);

    arena_init(&watch->arena, SIZE_MAX);
    hashmap_init(&watch->topics, all->seed);
    hashmap_init(&watch->by_key, all->seed);
    due_list_init(&watch->due);
    return watch;
}

static void unref_watch(struct fetch_watch *watch) {
    if (atomic_fetch_sub(&watch->refs, 1) == 1) free(watch);
}

static void free_contents(struct job *job) {
    struct fetch_watch *watch = container_of(job, struct fetch_watch, job);
    ASSERT(watch->state == OUTDATED);
    watch->request++; /* the latest request counts, too */

    for (int i = 0; i < watch->partitions.n; i++) {
        struct watched *p = watch->partitions.at[i];
        if (!p->replica) continue;

        set_state(p, WATCHED_ABSENT);
        replica_unwait(p->replica, &p->waiter);
        replica_unref(p->replica);
    }
    watch->all->room += watch->partitions.n;

    fetch_session_unref(watch->terms.session);
    due_list_free(&watch->due);
    vec_free(&watch->partitions);
    vec_free(&watch->active);
    vec_free(&watch->named);
    hashmap_free(&watch->topics);
    hashmap_free(&watch->by_key);
    arena_free(&watch->arena);
    unref_watch(watch);
}

static void free_contents_soon(struct fetch_watch *watch) {
    struct workers *workers = watch->all->node->workers;
    watch->job = (struct job){.work = free_contents, .lane = watch->all};
    if (workers)
        workers_submit(workers, &watch->job);
    else
        free_contents(&watch->job); /* the node stops */
}

static void outdate(struct fetch_watch *watch) {
    if (!atomic_fetch_or(&watch->state, OUTDATED)) free_contents_soon(watch);
}

static bool try_claim(struct fetch_watch *watch) {
    unsigned idle = 0;
    return atomic_compare_exchange_strong(&watch->state, &idle, BUSY);
}

static void release_claim(struct fetch_watch *watch) {
    if (atomic_fetch_and(&watch->state, ~(unsigned)BUSY) == (BUSY | OUTDATED)) free_contents_soon(watch);
}

void fetch_watch_drop(struct fetch_watch *watch) {
    if (!watch) return;
    outdate(watch);
    release_claim(watch);
    unref_watch(watch);
}

static bool can_continue(const struct fetch_watch *watch, const struct watch_terms *next) {
    const struct watch_terms *last = &watch->terms;
    if (last->generation != next->generation || last->session != next->session) return false;
    if (next->session && next->session->requests != watch->request + 1) return false; /* invariant 3 */
    if (watch->began_ms - watch->well_used_ms > WATCH_SHRINK_MS) return false;

    return last->version == next->version && last->isolation_level == next->isolation_level &&
           last->rack_hash == next->rack_hash;
}

struct fetch_watch *fetch_watch_begin(struct fetch_watches *all, struct fetch_watch **held,
                                      const struct fetch_request *in, int16_t version,
                                      struct fetch_session *session, int64_t now_ms) {
    struct watch_terms terms = {.session = session,
                                .generation = all->generation,
                                .isolation_level = in->isolation_level,
                                .version = version};
    if (in->rack_id.len > 0) terms.rack_hash = hash_bytes(in->rack_id.s, (size_t)in->rack_id.len, all->seed);

    struct fetch_watch *watch = *held;
    *held = NULL;
    if (!watch || !try_claim(watch) || !can_continue(watch, &terms)) {
        fetch_watch_drop(watch);
        watch = create_watch(all, &terms, in, now_ms);
        if (!watch) return NULL;
    }

    watch->request = session ? session->requests : watch->request + 1;
    if (!apply_request(watch, in)) {
        fetch_watch_drop(watch);
        return NULL;
    }

    prune_active(watch);
    recheck_some(watch, now_ms - watch->began_ms);
    watch->began_ms = now_ms;
    if (2 * fetch_watch_size(watch) >= watch->partitions.n) watch->well_used_ms = now_ms;
    return watch;
}

void fetch_watch_end(struct fetch_watch *watch, struct fetch_watch **held) {
    if (!held || *held) {
        fetch_watch_drop(watch);
        return;
    }
    prune_active(watch);
    release_claim(watch);
    *held = watch;
}

int32_t fetch_watch_size(const struct fetch_watch *watch) {
    return watch->terms.session ? watch->terms.session->items_n : watch->named.n;
}

const struct watched_list *fetch_watch_named(const struct fetch_watch *watch) { return &watch->named; }

const struct watched_list *fetch_watch_gather(struct fetch_watch *watch) {
    mutex_lock(&watch->due.lock);
    for (struct due_entry *entry; (entry = due_list_take(&watch->due));)
        end_rest(container_of(entry, struct watched, due));
    mutex_unlock(&watch->due.lock);

    ASSERT(watch->active.n <= fetch_watch_size(watch)); /* invariant 2 */
    return &watch->active;
}

void fetch_watch_wait(struct fetch_watch *watch, struct fetch_wait *wait) {
    mutex_lock(&watch->due.lock);
    if (due_list_set_wait(&watch->due, wait, DUE_NOW) && wait) fetch_wait_signal(wait);
    mutex_unlock(&watch->due.lock);
}

/* ---- the node's watches ---- */

struct fetch_watches *fetch_watches_create(struct node *node, int64_t partitions_max, uint64_t seed) {
    struct fetch_watches *all = xcalloc_lines(sizeof *all);
    all->node = node;
    all->seed = seed;
    all->room = partitions_max;
    return all;
}

void fetch_watches_destroy(struct fetch_watches *all) { free(all); }

void fetch_watches_invalidate(struct fetch_watches *all) { all->generation++; }
