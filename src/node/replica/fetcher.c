/* Each log directory has threads of its own, because a hung disk blocks the thread that writes to it.
 * Orders go to the thread that has the partition, in the order in which they were given. When a partition is
 * followed again because of a new epoch or leader, it starts from scratch: its log end may have changed, and
 * its log may no longer match the leader's up to there. */
#include "node/replica/fetcher.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "node/cluster/image/image.h"
#include "node/replica/fetching.h"
#include "node/replica/internal.h"
#include "node/storage/log.h"

enum { STACK = 512 << 10 };

struct order {
    struct replica *replica; /* a reference */
    int32_t leader, epoch;   /* leader -1: it is forgotten */
};

struct orders {
    struct mail mail;
    struct fetcher *fetcher;
    struct address *addresses; /* NULL: as before */
    int32_t addresses_n;
    size_t n, cap;
    struct order *v;
};

/* ---- a fetcher's thread ---- */

static void drop(struct follow *f) {
    void *was = hashmap_del(&f->fetcher->follows, &f->key, sizeof f->key);
    ASSERT(was == f);
    link_remove(f);
    if (follow_end(f)) return;
    replica_unref(f->replica);
    free(f);
}

static void obey(struct fetcher *t, const struct order *o) {
    struct follow_key key = {.topic = o->replica->topic->id, .partition = o->replica->index};
    struct follow *f = hashmap_get(&t->follows, &key, sizeof key);
    if (f) drop(f);
    if (o->leader < 0) return;
    f = xcalloc(1, sizeof *f);
    *f = (struct follow){.key = key,
                         .replica = replica_ref(o->replica),
                         .fetcher = t,
                         .epoch = o->epoch,
                         .last_epoch = -1,
                         .timer.on_due = follow_timer};
    void *before = hashmap_put(&t->follows, &f->key, sizeof f->key, f);
    ASSERT(!before); /* one fetcher per partition: two would append duplicates */
    link_add(link_of(t, o->leader), f);
    follow_begin(f);
}

static void free_orders(struct orders *o) {
    for (size_t i = 0; i < o->n; i++) replica_unref(o->v[i].replica);
    free(o->v);
    free(o);
}

static void on_orders(struct mail *m) {
    struct orders *o = (struct orders *)m;
    struct fetcher *t = o->fetcher;
    if (o->addresses) {
        free(t->addresses);
        t->addresses = o->addresses;
        t->addresses_n = o->addresses_n;
        for (struct link *l = t->links; l; l = l->next) link_locate(l);
    }
    for (size_t i = 0; i < o->n; i++) obey(t, &o->v[i]);
    free_orders(o);
    for (struct link *l = t->links; l; l = l->next) link_send(l);
}

static void *run(void *arg) {
    loop_run(((struct fetcher *)arg)->loop);
    return NULL;
}

static int threads_in_all(const struct fetchers *fs) { return fs->settings.threads * fs->settings.dirs; }

static void start(struct fetchers *fs) {
    fs->fetchers = xrealloc(fs->fetchers, (size_t)threads_in_all(fs) * sizeof *fs->fetchers);
    for (int i = fs->made; i < threads_in_all(fs); i++) {
        struct fetcher *t = fs->fetchers[i] = xcalloc(1, sizeof *t);
        char name[24]; /* thread_start cuts it */
        t->all = fs;
        t->loop = loop_create();
        hashmap_init(&t->follows, clock_entropy());
        snprintf(name, sizeof name, "fetcher-%d", i);
        int err = thread_start(&t->thread, name, STACK, run, t);
        ASSERT(err == 0);
        fs->made++;
    }
}

/* ---- the control thread ---- */

static struct orders *orders_of(struct fetchers *fs, int i) {
    if (!fs->orders[i]) {
        fs->orders[i] = xcalloc(1, sizeof *fs->orders[i]);
        fs->orders[i]->mail.deliver = on_orders;
    }
    return fs->orders[i];
}

/* The thread for a partition that is not followed yet. */
static int choose(struct fetchers *fs, const struct replica *p) {
    struct follow_key key = {.topic = p->topic->id, .partition = p->index};
    int of_dir = (int)(hash_bytes(&key, sizeof key, 0) % (uint64_t)fs->settings.threads), dir = 0;
    while (dir < fs->dirs_n && fs->dirs[dir] != log_dir(p->log)) dir++;
    if (dir == fs->dirs_n) fs->dirs[fs->dirs_n++] = log_dir(p->log);
    ASSERT(dir < fs->settings.dirs);
    return of_dir * fs->settings.dirs + dir;
}

static void give(struct fetchers *fs, struct replica *p, int32_t leader, int32_t epoch) {
    struct orders *o = orders_of(fs, p->fetcher);
    if (o->n == o->cap) {
        o->cap = o->cap ? 2 * o->cap : 16;
        o->v = xrealloc(o->v, o->cap * sizeof *o->v);
    }
    o->v[o->n++] = (struct order){replica_ref(p), leader, epoch};
}

void fetchers_follow(struct fetchers *fs, struct replica *p, int32_t leader, int32_t epoch) {
    ASSERT(leader >= 0);
    if (fs->stopped || !fs->settings.threads) return;
    if (p->fetcher < 0) p->fetcher = choose(fs, p);
    give(fs, p, leader, epoch);
}

void fetchers_forget(struct fetchers *fs, struct replica *p) {
    if (p->fetcher >= 0 && !fs->stopped) give(fs, p, -1, -1);
    p->fetcher = -1;
}

void fetchers_moved(struct fetchers *fs, struct replica *p) {
    int32_t epoch, leader = replica_led_by(p, &epoch);
    if (p->fetcher < 0 || fs->stopped || choose(fs, p) == p->fetcher) return;
    fetchers_forget(fs, p);
    if (leader >= 0 && leader != fs->all->node_id) fetchers_follow(fs, p, leader, epoch);
}

void fetchers_brokers(struct fetchers *fs, const struct image *image) {
    int32_t n = image_brokers_n(image);
    if (fs->stopped) return;
    for (int i = 0; i < threads_in_all(fs); i++) {
        struct orders *o = orders_of(fs, i);
        free(o->addresses);
        o->addresses = xcalloc((size_t)n + 1, sizeof *o->addresses);
        o->addresses_n = 0;
        for (int32_t k = 0; k < n; k++) {
            const struct broker *b = image_broker_at(image, k);
            const struct endpoint *e = broker_endpoint(b, fs->settings.listener);
            if (!e || b->id == fs->all->node_id) continue;
            struct address *a = &o->addresses[o->addresses_n++];
            a->id = b->id;
            a->at.port = e->port;
            snprintf(a->at.host, sizeof a->at.host, "%s", e->host);
        }
    }
}

void fetchers_send(struct fetchers *fs) {
    bool follows = fs->made > 0;
    for (int i = 0; i < fs->orders_n; i++) follows |= fs->orders[i] && fs->orders[i]->n;
    if (!follows || fs->stopped) return; /* addresses wait until a partition needs them */
    if (fs->made < threads_in_all(fs)) start(fs);
    for (int i = 0; i < fs->made; i++) {
        struct orders *o = fs->orders[i];
        fs->orders[i] = NULL;
        if (!o) continue;
        o->fetcher = fs->fetchers[i];
        loop_post(o->fetcher->loop, &o->mail);
    }
}

/* ---- life ---- */

struct fetchers *fetchers_create(struct replicas *all, const struct fetcher_settings *settings) {
    struct fetchers *fs = xcalloc(1, sizeof *fs);
    fs->all = all;
    fs->settings = *settings;
    if (fs->settings.dirs < 1) fs->settings.dirs = 1;
    fs->dirs = xcalloc((size_t)fs->settings.dirs, sizeof *fs->dirs);
    fetchers_spread(fs, settings->threads);
    return fs;
}

void fetchers_spread(struct fetchers *fs, int threads) {
    fs->settings.threads = threads;
    int in_all = threads_in_all(fs);
    if (in_all <= fs->orders_n) return;
    fs->orders = xrealloc(fs->orders, (size_t)in_all * sizeof *fs->orders);
    while (fs->orders_n < in_all) fs->orders[fs->orders_n++] = NULL;
}

int fetchers_threads(const struct fetchers *fs) { return fs->settings.threads; }

static void end_thread(struct fetcher *t) {
    struct hashmap_entry *e;
    while (loop_deliver(t->loop))
        ; /* orders, and those that have been flushed */
    for (struct link *l = t->links, *next; l; l = next) {
        next = l->next;
        link_free(l);
    }
    t->links = NULL;
    for (size_t i = 0; (e = hashmap_next(&t->follows, &i));) {
        struct follow *f = e->value;
        f->link = NULL;
        if (follow_end(f)) continue;
        replica_unref(f->replica);
        free(f);
    }
    hashmap_free(&t->follows);
    while (loop_deliver(t->loop))
        ;
    free(t->addresses);
    loop_destroy(t->loop);
    free(t);
}

void fetchers_stop(struct fetchers *fs) {
    if (fs->stopped) return;
    fs->stopped = true;
    for (int i = 0; i < fs->made; i++) loop_stop(fs->fetchers[i]->loop);
    for (int i = 0; i < fs->made; i++) thread_join(&fs->fetchers[i]->thread);
}

void fetchers_destroy(struct fetchers *fs) {
    if (!fs) return;
    for (int i = 0; i < fs->made; i++) end_thread(fs->fetchers[i]);
    for (int i = 0; i < fs->orders_n; i++)
        if (fs->orders[i]) {
            free(fs->orders[i]->addresses);
            free_orders(fs->orders[i]);
        }
    free(fs->orders);
    free(fs->dirs);
    free(fs->fetchers);
    free(fs);
}
