/* Each log directory has threads of its own, because a hung disk blocks the thread that writes to it.
 * Orders go to the thread that has the partition, in the order in which they were given. When a partition is
 * followed again because of a new epoch or leader, it starts from scratch: its log end may have changed, and
 * its log may no longer match the leader's up to there. */
#include "node/replica/fetcher.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/reports.h"
#include "node/replica/fetching.h"
#include "node/replica/internal.h"
#include "node/storage/log.h"

enum { STACK = 512 << 10 };

struct order {
    struct replica *replica; /* a reference */
    int32_t leader, epoch;   /* leader -1: stop following it */
    enum follower_standing standing;
};

/* All that the control thread has gathered for one fetcher, sent as one mail. */
struct orders {
    struct mail mail;
    struct fetcher *fetcher;
    struct address *addresses; /* NULL: as before */
    int32_t addresses_n;
    VEC(struct order) list;
};

/* ---- a fetcher's thread ---- */

/* If a flush has already posted its mail, that mail frees it instead. */
static void release_follow(struct follow *f) {
    if (follow_end(f)) return;
    replica_unref(f->replica);
    free(f);
}

static void stop_following(struct follow *f) {
    void *removed = hashmap_del(&f->fetcher->follows, &f->key, sizeof f->key);
    ASSERT(removed == f);
    link_remove(f);
    release_follow(f);
}

static void apply_order(struct fetcher *fetcher, const struct order *order) {
    struct follow_key key = {.topic = order->replica->topic->id, .partition = order->replica->index};
    struct follow *old = hashmap_get(&fetcher->follows, &key, sizeof key);
    if (old) stop_following(old);
    if (order->leader < 0) return;

    struct follow *f = xcalloc(1, sizeof *f);
    *f = (struct follow){.key = key,
                         .replica = replica_ref(order->replica),
                         .fetcher = fetcher,
                         .epoch = order->epoch,
                         .is_new = order->standing == STANDING_NEW,
                         .out_of_sync = order->standing == STANDING_OUT_OF_SYNC,
                         .checks_start = order->standing == STANDING_OUT_OF_SYNC,
                         .last_epoch = -1,
                         .timer.on_due = follow_timer};
    void *before = hashmap_put(&fetcher->follows, &f->key, sizeof f->key, f);
    ASSERT(!before); /* one fetcher per partition: two would append duplicates */

    link_add(link_of(fetcher, order->leader), f);
    follow_begin(f);
}

static void free_orders(struct orders *orders) {
    vec_each (order, &orders->list) replica_unref(order->replica);
    vec_free(&orders->list);
    free(orders);
}

static void on_orders(struct mail *mail) {
    struct orders *orders = container_of(mail, struct orders, mail);
    struct fetcher *fetcher = orders->fetcher;

    if (orders->addresses) {
        free(fetcher->addresses);
        fetcher->addresses = orders->addresses;
        fetcher->addresses_n = orders->addresses_n;
        for (struct link *l = fetcher->links; l; l = l->next) link_locate(l);
    }

    vec_each (order, &orders->list) apply_order(fetcher, order);
    free_orders(orders);

    /* Only now, so that one request names all the new partitions of a leader. */
    for (struct link *l = fetcher->links; l; l = l->next) link_send(l);
}

static void *fetcher_main(void *arg) {
    struct fetcher *fetcher = arg;
    loop_run(fetcher->loop);
    return NULL;
}

/* ---- the control thread ---- */

static int threads_in_all(const struct fetchers *fs) { return fs->settings.threads * fs->settings.dirs; }

static void start_missing_threads(struct fetchers *fs) {
    for (int i = fs->fetchers.n; i < threads_in_all(fs); i++) {
        struct fetcher *fetcher = xcalloc(1, sizeof *fetcher);
        fetcher->all = fs;
        fetcher->loop = loop_create();
        hashmap_init(&fetcher->follows, clock_entropy());
        hashmap_init(&fetcher->links_by_leader, fetcher->follows.seed);

        char name[24]; /* thread_start cuts it */
        snprintf(name, sizeof name, "fetcher-%d", i);
        int err = thread_start(&fetcher->thread, name, STACK, fetcher_main, fetcher);
        ASSERT(err == 0);
        vec_push(&fs->fetchers, fetcher);
    }
}

static struct orders *orders_of(struct fetchers *fs, int i) {
    if (!fs->orders.at[i]) {
        fs->orders.at[i] = xcalloc(1, sizeof *fs->orders.at[i]);
        fs->orders.at[i]->mail.deliver = on_orders;
    }
    return fs->orders.at[i];
}

/* The thread for a partition: one of its log directory's, by a hash. */
static int choose_thread(struct fetchers *fs, const struct replica *p) {
    int dir = 0;
    while (dir < fs->dirs_n && fs->dirs[dir] != log_dir(p->log)) dir++;
    if (dir == fs->dirs_n) fs->dirs[fs->dirs_n++] = log_dir(p->log);
    ASSERT(dir < fs->settings.dirs);

    /* In this order, threads keep their numbers when more are configured. */
    struct follow_key key = {.topic = p->topic->id, .partition = p->index};
    int within_dir = (int)(hash_bytes(&key, sizeof key, 0) % (uint64_t)fs->settings.threads);
    return within_dir * fs->settings.dirs + dir;
}

static void queue_order(struct fetchers *fs, struct replica *p, int32_t leader, int32_t epoch,
                        enum follower_standing standing) {
    struct orders *orders = orders_of(fs, p->fetcher);
    vec_push(&orders->list, (struct order){replica_ref(p), leader, epoch, standing});
}

void fetchers_follow(struct fetchers *fs, struct replica *p, int32_t leader, int32_t epoch,
                     enum follower_standing standing) {
    ASSERT(leader >= 0);
    if (fs->stopped || !fs->settings.threads) return;

    if (p->fetcher < 0) p->fetcher = choose_thread(fs, p);
    queue_order(fs, p, leader, epoch, standing);
}

void fetchers_forget(struct fetchers *fs, struct replica *p) {
    if (p->fetcher >= 0 && !fs->stopped) queue_order(fs, p, -1, -1, STANDING_COUNTED_ON);
    p->fetcher = -1;
}

void fetchers_moved(struct fetchers *fs, struct replica *p) {
    int32_t epoch, leader = replica_led_by(p, &epoch);
    if (p->fetcher < 0 || fs->stopped || choose_thread(fs, p) == p->fetcher) return;

    fetchers_forget(fs, p);
    if (leader >= 0 && leader != fs->all->node_id) fetchers_follow(fs, p, leader, epoch, STANDING_COUNTED_ON);
}

/* The other brokers' addresses, in a new array that goes with the orders. */
static void set_addresses(const struct fetchers *fs, struct orders *orders, const struct image *image) {
    int32_t n = image_brokers_n(image);
    free(orders->addresses);
    orders->addresses = xcalloc((size_t)n + 1, sizeof *orders->addresses);
    orders->addresses_n = 0;

    for (int32_t i = 0; i < n; i++) {
        const struct broker *broker = image_broker_at(image, i);
        const struct endpoint *endpoint = broker_endpoint(broker, fs->settings.listener);
        if (!endpoint || broker->id == fs->all->node_id) continue;

        struct address *address = &orders->addresses[orders->addresses_n++];
        address->id = broker->id;
        address->at.port = endpoint->port;
        snprintf(address->at.host, sizeof address->at.host, "%s", endpoint->host);

        /* Every version that reports its logs has checksums of them. */
        address->proves_epochs = features_have_reports(broker->features, broker->features_n);
    }
}

void fetchers_brokers(struct fetchers *fs, const struct image *image) {
    if (fs->stopped) return;
    for (int i = 0; i < threads_in_all(fs); i++) set_addresses(fs, orders_of(fs, i), image);
}

void fetchers_send(struct fetchers *fs) {
    bool follows = fs->fetchers.n > 0;
    for (int i = 0; i < fs->orders.n; i++) follows |= fs->orders.at[i] && fs->orders.at[i]->list.n;
    if (!follows || fs->stopped) return; /* addresses wait until a partition needs them */

    if (fs->fetchers.n < threads_in_all(fs)) start_missing_threads(fs);
    for (int i = 0; i < fs->fetchers.n; i++) {
        struct orders *o = fs->orders.at[i];
        fs->orders.at[i] = NULL;
        if (!o) continue;
        o->fetcher = fs->fetchers.at[i];
        loop_post(o->fetcher->loop, &o->mail);
    }
}

/* ---- creating and stopping ---- */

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
    while (fs->orders.n < threads_in_all(fs)) vec_push(&fs->orders, NULL);
}

int fetchers_threads(const struct fetchers *fs) { return fs->settings.threads; }

/* Its thread has ended. */
static void destroy_fetcher(struct fetcher *fetcher) {
    while (loop_deliver(fetcher->loop)) continue; /* orders, and flushes that have ended */

    for (struct link *l = fetcher->links, *next; l; l = next) {
        next = l->next;
        link_free(l);
    }
    fetcher->links = NULL;
    hashmap_free(&fetcher->links_by_leader);

    hashmap_each (struct follow, f, &fetcher->follows) {
        f->link = NULL;
        release_follow(f);
    }
    hashmap_free(&fetcher->follows);
    while (loop_deliver(fetcher->loop)) continue; /* frees those that release_follow has left */

    free(fetcher->addresses);
    loop_destroy(fetcher->loop);
    free(fetcher);
}

void fetchers_stop(struct fetchers *fs) {
    if (fs->stopped) return;
    fs->stopped = true;
    for (int i = 0; i < fs->fetchers.n; i++) loop_stop(fs->fetchers.at[i]->loop);
    for (int i = 0; i < fs->fetchers.n; i++) thread_join(&fs->fetchers.at[i]->thread);
}

void fetchers_destroy(struct fetchers *fs) {
    if (!fs) return;
    for (int i = 0; i < fs->fetchers.n; i++) destroy_fetcher(fs->fetchers.at[i]);
    for (int i = 0; i < fs->orders.n; i++) {
        if (!fs->orders.at[i]) continue;
        free(fs->orders.at[i]->addresses);
        free_orders(fs->orders.at[i]);
    }

    vec_free(&fs->orders);
    free(fs->dirs);
    vec_free(&fs->fetchers);
    free(fs);
}
