/* A round gives each replica one step, so a large log that is indexed for the first time holds up no other.
 * Rounds follow each other while there is work. The lock is never held together with a log's. */
#include "node/server/partitions/key_indexer.h"

#include <stdlib.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/record/compress.h"
#include "node/replica/replica.h"
#include "node/server/node.h"
#include "node/storage/keys/key_index.h"
#include "node/storage/log.h"

enum {
    MEMORY = 64 << 20, /* for the keys of records that are in no file yet */
    BUSY_MS = 250,     /* until the next round, after one with work */
    IDLE_MS = 2000,
    STACK = 512 << 10,
};

struct entry {
    struct replica *replica; /* a reference; its log's address is the key in `known` */
    struct log *log;
    struct entry *next;
};

struct key_indexer {
    int64_t keep_ms;
    struct key_memory memory;
    struct thread thread;
    struct mutex lock;
    struct cond changed;
    struct hashmap known;
    struct entry *added; /* since the round began */
    bool started, woken;
    _Atomic bool stopping;
};

static bool is_gone(struct replica *p) {
    if (!log_lock_within(p->log, 1)) return false;
    bool gone = p->deleted;
    log_unlock(p->log);
    return gone;
}

/* Frees the entry, unless a search has just asked for a new index. */
static bool let_go(struct key_indexer *x, struct entry *e, bool in_any_case) {
    if (in_any_case) key_index_leave(e->log);
    mutex_lock(&x->lock);
    bool goes = in_any_case || !key_index_exists(e->log);
    if (goes) hashmap_del(&x->known, &e->log, sizeof e->log);
    mutex_unlock(&x->lock);
    if (!goes) return false;
    replica_unref(e->replica);
    free(e);
    return true;
}

/* True: there was work. */
static bool run_round(struct key_indexer *x, struct entry **at, struct codec *codec) {
    struct key_step step = {clock_wall_ms(), x->keep_ms, &x->memory, codec};
    bool worked = false;
    for (struct entry *e; (e = *at) && !x->stopping;) {
        struct entry *next = e->next;
        bool gone = is_gone(e->replica);
        if (!gone) worked |= key_index_step(e->log, &step);
        if (let_go(x, e, gone))
            *at = next;
        else
            at = &e->next;
    }
    return worked;
}

/* Waits for the next round, and adds the new entries to *all. */
static void await_round(struct key_indexer *x, struct entry **all, int ms) {
    int64_t until = clock_mono_ns() + ms * INT64_C(1000000);
    mutex_lock(&x->lock);
    while (!x->woken && !x->stopping && !*all) cond_wait(&x->changed, &x->lock);
    while (!x->woken && !x->stopping && ms && cond_wait_until(&x->changed, &x->lock, until)) continue;
    x->woken = false;
    for (struct entry *e; (e = x->added); *all = e) {
        x->added = e->next;
        e->next = *all;
    }
    mutex_unlock(&x->lock);
}

static void *run(void *arg) {
    struct key_indexer *x = arg;
    struct codec *codec = codec_create();
    struct entry *all = NULL;
    for (int ms = 0; await_round(x, &all, ms), !x->stopping;)
        ms = run_round(x, &all, codec) ? 0 : ms ? IDLE_MS : BUSY_MS;
    for (struct entry *next; all; all = next) {
        next = all->next;
        let_go(x, all, true);
    }
    codec_destroy(codec);
    return NULL;
}

static void take_on(struct key_indexer *x, struct replica *p, bool wake) {
    mutex_lock(&x->lock);
    if (!x->started && !x->stopping) x->started = !thread_start(&x->thread, "key-indexer", STACK, run, x);
    if (x->started && !x->stopping && !hashmap_get(&x->known, &p->log, sizeof p->log)) {
        struct entry *e = xmalloc(sizeof *e);
        *e = (struct entry){replica_ref(p), p->log, x->added};
        hashmap_put(&x->known, &e->log, sizeof e->log, x->added = e);
        wake = true;
    }
    if (wake) {
        x->woken = true;
        cond_signal(&x->changed);
    }
    mutex_unlock(&x->lock);
}

void key_indexer_want(struct key_indexer *x, struct replica *p) {
    if (x->keep_ms) take_on(x, p, key_index_want(p->log, clock_wall_ms()));
}

void key_indexer_adopt(struct key_indexer *x, struct replica *p) {
    if (key_index_exists(p->log)) take_on(x, p, false);
}

struct key_indexer *key_indexer_create(struct node *n) {
    struct key_indexer *x = xcalloc(1, sizeof *x);
    x->keep_ms = config_key_index_retention_ms(n->config);
    x->memory.most = MEMORY;
    mutex_init(&x->lock);
    cond_init(&x->changed);
    hashmap_init(&x->known, n->seed);
    return x;
}

void key_indexer_stop(struct key_indexer *x) {
    if (!x) return;
    mutex_lock(&x->lock);
    x->stopping = true;
    cond_signal(&x->changed);
    mutex_unlock(&x->lock);
    if (x->started) thread_join(&x->thread);
}

void key_indexer_destroy(struct key_indexer *x) {
    if (!x) return;
    hashmap_free(&x->known);
    cond_destroy(&x->changed);
    mutex_destroy(&x->lock);
    free(x);
}
