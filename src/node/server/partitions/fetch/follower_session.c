/* Fetch sessions of followers (follower_session.h). follower_fetch.c begins one for each request, looks at
 * the partitions that it gathers, and settles it with the answer. */
#include "node/server/partitions/fetch/follower_session.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "api/fetch.h"
#include "base/cache_line.h"
#include "base/container_of.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "base/random.h"
#include "kafka/wire/kerr.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/node.h"
#include "node/server/partitions/lookup.h"
#include "node/server/partitions/partitions.h"

enum { FINAL_EPOCH = -1, INITIAL_EPOCH = 0, STALE_MS = 120000 };
enum { BUSY = 1, DROPPED = 2 }; /* bits of a session's state */

struct follower_sessions {
    struct node *node;
    struct mutex lock;
    struct follower_session *first;
    struct hashmap by_id;
    int64_t sessions, partitions, partitions_max;
    uint64_t seed;
    struct random random;
};

/* ---- what wakes a session; any thread, with the log's lock held ---- */

static void add_due(struct followed *f, enum due due) { due_list_add(&f->session->due, &f->due, due); }

/* Records, or the replica's role, or its log's start. */
static void wake_end(struct waiter *w) { add_due(container_of(w, struct followed, at_end), DUE_NOW); }

/* The high watermark. Where consumers may read from followers, they wait for it there. */
static void wake_mark(struct waiter *w) {
    struct followed *f = container_of(w, struct followed, at_mark);
    add_due(f, f->session->table->node->partitions->rack_aware ? DUE_NOW : DUE_LATER);
}

/* ---- one partition ---- */

static void leave_replica(struct followed *f) {
    struct replica *p = f->replica;
    if (!p) return;
    replica_unwait(p, &f->at_end);
    replica_unwait(p, &f->at_mark);
    replica_unref(p);
    f->replica = NULL;
}

void followed_find(struct followed *f) {
    struct replica *p;
    leave_replica(f);
    p = lookup_by_id(f->session->table->node, &f->key.topic, f->key.partition, &f->found.error);
    if (!p) return;
    f->replica = replica_ref(p);
    f->at_end = (struct waiter){.wake = wake_end, .at_end = true};
    f->at_mark = (struct waiter){.wake = wake_mark};
    replica_wait(p, &f->at_end);
    replica_wait(p, &f->at_mark);
}

static void free_followed(struct followed *f) {
    leave_replica(f);
    file_unref(f->found.slice.file);
    free(f);
}

static void activate(struct followed *f) {
    struct follower_session *s = f->session;
    if (f->active) return;
    f->active = true;
    f->next_active = NULL;
    *s->last_active = f;
    s->last_active = &f->next_active;
}

/* ---- the list ---- */

bool follower_session_gather(struct follower_session *s) {
    mutex_lock(&s->due.lock);
    bool hurry = s->hurry;
    for (struct due_entry *e; (e = due_list_take(&s->due));) {
        struct followed *f = container_of(e, struct followed, due);
        f->catches_up = false; /* the next evaluation decides, and must not be skipped */
        activate(f);
    }
    mutex_unlock(&s->due.lock);
    return hurry;
}

static bool has_more_to_say(const struct followed *f) {
    const struct serve_answer *a = &f->found;
    return f->session->whole || f->repeats_mark || a->error || a->more || a->diverging_epoch >= 0 ||
           a->high_watermark != f->said_mark || a->log_start != f->said_start;
}

void follower_session_settle(struct follower_session *s, bool answered) {
    struct followed *f = s->active, *served = NULL, **last_served = &served;
    s->whole &= !answered;
    s->active = NULL;
    s->last_active = &s->active;
    for (struct followed *next; f; f = next) {
        bool had_data = f->found.slice.len > 0;
        next = f->next_active;
        f->next_active = NULL;
        if (answered) {
            f->said_mark = f->found.high_watermark;
            f->said_start = f->found.log_start;
            f->repeats_mark = false;
        }
        bool stays = has_more_to_say(f);
        file_unref(f->found.slice.file);
        f->found.slice = (struct log_slice){0};
        f->active = false;
        if (!stays) continue;
        if (!answered || !had_data) {
            activate(f);
            continue;
        }
        f->active = true; /* partitions that had records come after those for which there was no room */
        *last_served = f;
        last_served = &f->next_active;
    }
    *s->last_active = served;
    if (served) s->last_active = last_served;
}

bool follower_session_wait(struct follower_session *s, struct fetch_wait *w, enum follower_wait how) {
    mutex_lock(&s->due.lock);
    s->how = how;
    s->hurry = false;
    bool due = due_list_set_wait(&s->due, w, how == WAITS_IDLE ? DUE_LATER : DUE_NOW);
    mutex_unlock(&s->due.lock);
    return due;
}

/* ---- sessions ---- */

static struct follower_session *new_session(struct follower_sessions *t, int32_t broker,
                                            int64_t broker_epoch) {
    struct follower_session *s = xcalloc_lines(sizeof *s);
    s->table = t;
    s->broker = broker;
    s->broker_epoch = broker_epoch;
    s->refs = 1;
    s->state = BUSY;
    s->last_active = &s->active;
    hashmap_init(&s->by_key, t->seed);
    due_list_init(&s->due);
    return s;
}

void follower_session_unref(struct follower_session *s) {
    if (s && atomic_fetch_sub(&s->refs, 1) == 1) free(s);
}

static void free_session(struct follower_session *s) {
    /* nothing is added to a list any more */
    for (struct followed *f = s->first; f; f = f->next) leave_replica(f);
    for (struct followed *f = s->first, *next; f; f = next) {
        next = f->next;
        free_followed(f);
    }
    hashmap_free(&s->by_key);
    due_list_free(&s->due);
    follower_session_unref(s);
}

static void free_slowly(struct job *j) { free_session(container_of(j, struct follower_session, job)); }

/* On a worker, because it may have very many partitions. */
static void let_go(struct follower_session *s) {
    struct workers *w = s->table->node->workers;
    s->job = (struct job){.work = free_slowly, .lane = s->table};
    if (w)
        workers_submit(w, &s->job);
    else
        free_session(s);
}

/* With the table's lock held: true, and the caller frees it. A busy one is freed when its request ends. */
static bool drop(struct follower_sessions *t, struct follower_session *s) {
    *(s->prev ? &s->prev->next : &t->first) = s->next;
    if (s->next) s->next->prev = s->prev;
    hashmap_del(&t->by_id, &s->id, sizeof s->id);
    t->sessions--;
    t->partitions -= s->counted;
    return !(atomic_fetch_or(&s->state, DROPPED) & BUSY);
}

static struct follower_session *find(const struct follower_sessions *t, int32_t id) {
    return hashmap_get(&t->by_id, &id, sizeof id);
}

/* The session that a request replaces, and those of incarnations that are gone. */
static void drop_old(struct follower_sessions *t, int32_t id, int32_t broker, int64_t broker_epoch,
                     int64_t now_ms) {
    struct follower_session *gone = NULL;
    mutex_lock(&t->lock);
    for (struct follower_session *s = t->first, *next; s; s = next) {
        next = s->next;
        bool replaced = s->broker == broker && s->broker_epoch < broker_epoch;
        if (s->id != id && !replaced && (s->state & BUSY || now_ms - s->used_ms < STALE_MS)) continue;
        if (!drop(t, s)) continue;
        s->next = gone;
        gone = s;
    }
    mutex_unlock(&t->lock);
    for (struct follower_session *next; gone; gone = next) {
        next = gone->next;
        let_go(gone);
    }
}

static void update_partition(struct follower_session *s, const struct uuid *topic,
                             const struct fetch_request_fetch_partition *p) {
    struct followed key = {.key = {*topic, p->partition}};
    struct followed *f = hashmap_get(&s->by_key, &key.key, sizeof key.key);
    if (!f) {
        f = xcalloc(1, sizeof *f);
        f->key = key.key;
        f->session = s;
        f->said_mark = f->said_start = f->found.diverging_epoch = -1;
        f->next = s->first;
        if (f->next) f->next->prev = f;
        s->first = f;
        s->n++;
        hashmap_put(&s->by_key, &f->key, sizeof f->key, f);
        followed_find(f);
    }

    /* A follower that starts a partition again discards the answer that was on its way. */
    f->repeats_mark = p->fetch_offset <= f->offset;

    f->max_bytes = p->partition_max_bytes;
    f->leader_epoch = p->current_leader_epoch;
    f->last_epoch = p->last_fetched_epoch;
    f->last_tag = (uint64_t)p->last_fetched_tag;
    f->offset = p->fetch_offset;
    f->log_start = p->log_start_offset;

    /* It has not taken the log start from the last answer, perhaps because that had it truncate. Without the
     * start it cannot join the ISR. */
    if (f->log_start < f->said_start) f->said_start = -1;
    f->asked = true;
    activate(f);
}

/* Removes it from the session, except from its lists. */
static void take_out(struct followed *f) {
    struct follower_session *s = f->session;
    leave_replica(f); /* it is not added to a list any more */
    f->gone = true;
    *(f->prev ? &f->prev->next : &s->first) = f->next;
    if (f->next) f->next->prev = f->prev;
    s->n--;
}

/* All that have gone leave the lists in one walk: one for each would hold up a loop for seconds when the
 * leaders of very many partitions change. */
static void clear_lists(struct follower_session *s) {
    struct followed **at = &s->active;
    follower_session_gather(s);
    while (*at)
        if ((*at)->gone)
            *at = (*at)->next_active;
        else
            at = &(*at)->next_active;
    s->last_active = at;
}

static void forget(struct follower_session *s, const struct fetch_request *in) {
    struct followed *gone = NULL;
    for (int32_t t = 0; t < in->forgotten_topics_data_n; t++)
        for (int32_t i = 0; i < in->forgotten_topics_data[t].partitions_n; i++) {
            struct followed key = {
                .key = {in->forgotten_topics_data[t].topic_id, in->forgotten_topics_data[t].partitions[i]}};
            struct followed *f = hashmap_del(&s->by_key, &key.key, sizeof key.key);
            if (!f) continue;
            take_out(f);
            f->next = gone;
            gone = f;
        }
    if (gone) clear_lists(s);
    for (struct followed *next; gone; gone = next) {
        next = gone->next;
        free_followed(gone);
    }
}

static void change(struct follower_session *s, const struct fetch_request *in) {
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++)
            update_partition(s, &in->topics[t].topic_id, &in->topics[t].partitions[i]);
    forget(s, in);
}

/* Makes *held the session with that id, or NULL, and returns it. */
static struct follower_session *find_and_hold(struct follower_sessions *t, struct follower_session **held,
                                              int32_t id) {
    bool is_held = *held && (*held)->id == id && !((*held)->state & DROPPED);
    if (!is_held) {
        follower_session_unref(*held);
        mutex_lock(&t->lock);
        *held = find(t, id);
        if (*held) atomic_fetch_add(&(*held)->refs, 1);
        mutex_unlock(&t->lock);
    }
    return *held;
}

/* Makes it BUSY. 0 or the error to answer. */
static int16_t claim(struct follower_session *s, const struct fetch_request *in) {
    /* A broker that has registered again names everything that it fetches once more: the leaders must hear it
     * from this incarnation. */
    if (!s || s->broker_epoch != in->replica_state.replica_epoch) return KERR_FETCH_SESSION_ID_NOT_FOUND;

    unsigned state = 0;
    if (!atomic_compare_exchange_strong(&s->state, &state, BUSY))
        return state & DROPPED ? KERR_FETCH_SESSION_ID_NOT_FOUND : KERR_INVALID_FETCH_SESSION_EPOCH;
    if (s->epoch == in->session_epoch) return KERR_NONE;

    follower_session_end(s);
    return KERR_INVALID_FETCH_SESSION_EPOCH;
}

static struct follower_session *resume(struct follower_sessions *t, struct follower_session *s,
                                       const struct fetch_request *in, int64_t now_ms, int16_t *error) {
    *error = claim(s, in);
    if (*error) return NULL;

    atomic_store_explicit(&s->used_ms, now_ms, memory_order_relaxed);
    s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
    change(s, in);
    if (s->n == s->counted) return s;

    mutex_lock(&t->lock);
    if (!(s->state & DROPPED)) t->partitions += s->n - s->counted;
    s->counted = s->n;
    mutex_unlock(&t->lock);
    return s;
}

/* It gets an id, if there is room for it. */
static void register_session(struct follower_sessions *t, struct follower_session *s, int64_t now_ms) {
    mutex_lock(&t->lock);
    if (t->partitions + s->n <= t->partitions_max) {
        do s->id = (int32_t)(1 + random_below(&t->random, INT32_MAX - 1));
        while (find(t, s->id));
        s->epoch = 1;
        s->used_ms = now_ms;
        s->next = t->first;
        if (s->next) s->next->prev = s;
        t->first = s;
        hashmap_put(&t->by_id, &s->id, sizeof s->id, s);
        t->sessions++;
        t->partitions += s->n;
        s->counted = s->n;
    }
    mutex_unlock(&t->lock);
}

struct follower_session *follower_session_begin(struct follower_sessions *t, struct follower_session **held,
                                                const struct fetch_request *in, int32_t broker,
                                                int64_t broker_epoch, int64_t now_ms, bool *full,
                                                int16_t *error) {
    *error = KERR_NONE;
    *full = in->session_epoch == FINAL_EPOCH || in->session_epoch == INITIAL_EPOCH;
    if (!*full) return resume(t, find_and_hold(t, held, in->session_id), in, now_ms, error);
    drop_old(t, in->session_id, broker, broker_epoch, now_ms);
    struct follower_session *s = new_session(t, broker, broker_epoch);
    s->whole = true;
    change(s, in);
    if (in->session_epoch == INITIAL_EPOCH && s->n) register_session(t, s, now_ms);
    return s;
}

void follower_session_end(struct follower_session *s) {
    struct follower_sessions *t = s->table;
    bool is_single_use = !s->id;
    if (!is_single_use && !s->n) {
        mutex_lock(&t->lock);
        if (!(s->state & DROPPED)) drop(t, s);
        mutex_unlock(&t->lock);
    }

    if (is_single_use || atomic_fetch_and(&s->state, ~(unsigned)BUSY) & DROPPED) let_go(s);
}

void follower_sessions_hurry(struct follower_sessions *t, int32_t broker, bool urgent) {
    mutex_lock(&t->lock);
    for (struct follower_session *s = t->first; s; s = s->next) {
        if (s->broker != broker) continue;
        mutex_lock(&s->due.lock);
        if (s->due.wait && (urgent || s->how == WAITS_PLAINLY)) s->hurry = true;

        /* An idle fetch has no partition that it could read again. */
        if (s->due.wait && (urgent || s->how != WAITS_IDLE)) fetch_wait_signal(s->due.wait);
        mutex_unlock(&s->due.lock);
    }
    mutex_unlock(&t->lock);
}

struct follower_sessions_view follower_sessions_view(struct follower_sessions *t) {
    mutex_lock(&t->lock);
    struct follower_sessions_view v = {t->sessions, t->partitions};
    mutex_unlock(&t->lock);
    return v;
}

struct follower_sessions *follower_sessions_create(struct node *n, int64_t partitions_max, uint64_t seed) {
    struct follower_sessions *t = xcalloc(1, sizeof *t);
    t->node = n;
    t->partitions_max = partitions_max;
    t->seed = seed;
    mutex_init(&t->lock);
    hashmap_init(&t->by_id, seed);
    random_seed(&t->random, seed);
    return t;
}

void follower_sessions_destroy(struct follower_sessions *t) {
    if (!t) return;
    for (struct follower_session *s = t->first, *next; s; s = next) {
        next = s->next;
        free_session(s);
    }
    hashmap_free(&t->by_id);
    mutex_destroy(&t->lock);
    free(t);
}
