/* Orders go to the thread of the partition's route, in the order in which they were given. When a partition
 * is followed again because of a new epoch or leader, it starts from scratch: its log end may have changed,
 * and its log may no longer match the leader's up to there. */
#include "node/replica/fetcher.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/id_list.h"
#include "base/io/process/machine.h"
#include "base/log.h"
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
    uint64_t number;
};

/* All that the control thread has gathered for one fetcher, sent as one mail. */
struct orders {
    struct mail mail;
    struct fetcher *fetcher;
    bool relocates;            /* the fetcher has a new leader, or the brokers have changed */
    struct address *addresses; /* if so, those of all its leaders */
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
    leader_connection_remove(f);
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
                         .order = order->number,
                         .epoch = order->epoch,
                         .is_new = order->standing == STANDING_NEW,
                         .out_of_sync = order->standing == STANDING_OUT_OF_SYNC,
                         .checks_start = order->standing == STANDING_OUT_OF_SYNC,
                         .last_epoch = -1,
                         .timer.on_due = follow_timer};
    void *before = hashmap_put(&fetcher->follows, &f->key, sizeof f->key, f);
    ASSERT(!before);

    leader_connection_add(leader_connection_of(fetcher, order->leader), f);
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

    if (orders->relocates) {
        free(fetcher->addresses);
        fetcher->addresses = orders->addresses;
        fetcher->addresses_n = orders->addresses_n;
        for (struct leader_connection *l = fetcher->connections; l; l = l->next) leader_connection_locate(l);
    }

    vec_each (order, &orders->list) apply_order(fetcher, order);
    free_orders(orders);

    /* Only now, so that one request names all the new partitions of a leader. */
    for (struct leader_connection *l = fetcher->connections; l; l = l->next) leader_connection_send(l);
}

static void *fetcher_main(void *arg) {
    struct fetcher *fetcher = arg;
    loop_run(fetcher->loop);
    return NULL;
}

/* ---- the control thread ---- */

static void destroy_fetcher(struct fetcher *fetcher);

/* For the newest route. Any election may create one, so a limit of threads must not end the node. */
static void start_fetcher(struct fetchers *fs) {
    struct fetcher *fetcher = xcalloc(1, sizeof *fetcher);
    fetcher->all = fs;
    fetcher->loop = loop_create();
    hashmap_init(&fetcher->follows, clock_entropy());
    hashmap_init(&fetcher->connections_by_leader, fetcher->follows.seed);

    char name[24]; /* thread_start cuts it */
    snprintf(name, sizeof name, "fetcher-%d", fs->fetchers.n);
    int err = thread_start(&fetcher->thread, name, STACK, fetcher_main, fetcher);
    if (!err) {
        vec_push(&fs->fetchers, fetcher);
        return;
    }

    LOG_LIMITED(LOG_WARN, "replica",
                "cannot start a fetcher thread (%d are running): raise the limit of threads "
                "(ulimit -u, TasksMax or pids.max)",
                fs->fetchers.n);
    destroy_fetcher(fetcher);
    routes_share_thread(&fs->routes);
}

static struct orders *orders_of(struct fetchers *fs, int route) {
    struct fetcher *fetcher = fs->fetchers.at[fs->routes.all.at[route].thread];
    if (!fetcher->gathered) {
        fetcher->gathered = xmalloc(sizeof *fetcher->gathered);
        *fetcher->gathered = (struct orders){.mail.deliver = on_orders, .fetcher = fetcher};
    }
    return fetcher->gathered;
}

static void queue_order(struct fetchers *fs, struct replica *p, int32_t leader, int32_t epoch,
                        enum follower_standing standing) {
    struct orders *orders = orders_of(fs, p->route);
    vec_push(&orders->list, (struct order){replica_ref(p), leader, epoch, standing, ++fs->last_order});

    /* The thread that stops following cannot do this: the next one may have found the lag by then. */
    atomic_store_explicit(&p->lag, -1, memory_order_relaxed);
}

static void queue_stop(struct fetchers *fs, struct replica *p) {
    queue_order(fs, p, -1, -1, STANDING_COUNTED_ON);
}

void fetchers_follow(struct fetchers *fs, struct replica *p, int32_t leader, int32_t epoch,
                     enum follower_standing standing) {
    ASSERT(leader >= 0);
    if (fs->stopped || !fs->routes.per_leader) return;

    int routes_before = fs->routes.all.n;
    int route = routes_place(&fs->routes, p->route, log_dir(p->log), leader);
    if (fs->fetchers.n < fs->routes.threads) start_fetcher(fs);
    if (route >= routes_before) orders_of(fs, route)->relocates = true;

    if (p->route >= 0 && p->route != route) queue_stop(fs, p);
    p->route = route;
    queue_order(fs, p, leader, epoch, standing);
}

void fetchers_forget(struct fetchers *fs, struct replica *p) {
    if (p->route >= 0 && !fs->stopped) {
        queue_stop(fs, p);
        routes_leave(&fs->routes, p->route);
    }
    p->route = -1;
}

void fetchers_moved(struct fetchers *fs, struct replica *p) {
    int32_t epoch, leader = replica_led_by(p, &epoch);
    if (p->route < 0 || fs->stopped || fs->routes.all.at[p->route].dir == log_dir(p->log)) return;

    fetchers_forget(fs, p);
    if (leader >= 0 && leader != fs->all->node_id) fetchers_follow(fs, p, leader, epoch, STANDING_COUNTED_ON);
}

/* Is the broker to be reached as it was? */
static bool is_same_address(const struct address *a, const struct address *b) {
    if (!a || !b) return a == b;
    return a->at.port == b->at.port && !strcmp(a->at.host, b->at.host) &&
           a->proves_epochs == b->proves_epochs;
}

void fetchers_brokers(struct fetchers *fs, const struct image *image) {
    if (fs->stopped || !fs->routes.per_leader) return;
    struct address *before = fs->addresses;
    int32_t before_n = fs->addresses_n, n = image_brokers_n(image);
    fs->addresses = xcalloc((size_t)n + 1, sizeof *fs->addresses);
    fs->addresses_n = 0;

    for (int32_t i = 0; i < n; i++) {
        const struct broker *broker = image_broker_at(image, i);
        const struct endpoint *endpoint = broker_endpoint(broker, fs->settings.listener);
        if (!endpoint || broker->id == fs->all->node_id) continue;

        struct address *address = &fs->addresses[fs->addresses_n++];
        address->id = broker->id;
        address->at.port = endpoint->port;
        snprintf(address->at.host, sizeof address->at.host, "%s", endpoint->host);

        /* Every version that reports its logs has checksums of them. */
        address->proves_epochs = features_have_reports(broker->features, broker->features_n);
    }
    fs->routes.brokers = fs->addresses_n;

    /* In a large cluster, most changes concern few of the threads. But every leader must hear of this
     * broker's new registration. */
    const struct broker *self = image_broker(image, fs->all->node_id);
    int64_t epoch_before = fs->unfenced_epoch;
    fs->unfenced_epoch = self && !self->fenced ? self->epoch : -1;
    for (int i = 0; i < fs->routes.all.n; i++) {
        int32_t leader = fs->routes.all.at[i].leader;
        bool is_same = is_same_address(address_find(before, before_n, leader),
                                       address_find(fs->addresses, fs->addresses_n, leader));
        if (!is_same || fs->unfenced_epoch != epoch_before) orders_of(fs, i)->relocates = true;
    }
    free(before);
}

/* The addresses of the thread's leaders, in a new array that goes with its orders. */
static void add_addresses(struct fetchers *fs, int thread, struct orders *orders) {
    VEC(int32_t) leaders = {0};
    vec_each (route, &fs->routes.all)
        if (route->thread == thread) vec_push(&leaders, route->leader);

    orders->addresses = xcalloc((size_t)leaders.n, sizeof *orders->addresses);
    for (int32_t i = 0; i < fs->addresses_n; i++)
        if (id_list_has(leaders.at, leaders.n, fs->addresses[i].id))
            orders->addresses[orders->addresses_n++] = fs->addresses[i];
    vec_free(&leaders);
}

void fetchers_send(struct fetchers *fs) {
    for (int i = 0; i < fs->fetchers.n && !fs->stopped; i++) {
        struct fetcher *fetcher = fs->fetchers.at[i];
        struct orders *orders = fetcher->gathered;
        if (!orders) continue;

        fetcher->gathered = NULL;
        if (orders->relocates) add_addresses(fs, i, orders);
        loop_post(fetcher->loop, &orders->mail);
    }
}

/* ---- creating and stopping ---- */

struct fetchers *fetchers_create(struct replicas *all, const struct fetcher_settings *settings) {
    struct fetchers *fs = xcalloc(1, sizeof *fs);
    fs->all = all;
    fs->settings = *settings;
    fs->routes = (struct routes){.cores = machine_cores(),
                                 .dirs = settings->dirs ? settings->dirs : 1,
                                 .per_leader = settings->per_leader};
    return fs;
}

void fetchers_spread(struct fetchers *fs, int per_leader) { fs->routes.per_leader = per_leader; }

int fetchers_per_leader(const struct fetchers *fs) { return fs->routes.per_leader; }

/* Its thread has ended, or never started. */
static void destroy_fetcher(struct fetcher *fetcher) {
    while (loop_deliver(fetcher->loop)) continue; /* orders, and flushes that have ended */

    for (struct leader_connection *l = fetcher->connections, *next; l; l = next) {
        next = l->next;
        leader_connection_free(l);
    }
    fetcher->connections = NULL;
    hashmap_free(&fetcher->connections_by_leader);

    hashmap_each (struct follow, f, &fetcher->follows) {
        f->connection = NULL;
        release_follow(f);
    }
    hashmap_free(&fetcher->follows);
    while (loop_deliver(fetcher->loop)) continue; /* frees those that release_follow has left */

    if (fetcher->gathered) free_orders(fetcher->gathered);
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
    fetchers_stop(fs);
    for (int i = 0; i < fs->fetchers.n; i++) destroy_fetcher(fs->fetchers.at[i]);

    routes_free(&fs->routes);
    free(fs->addresses);
    vec_free(&fs->fetchers);
    free(fs);
}
