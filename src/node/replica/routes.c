#include "node/replica/routes.h"

#include <stdbool.h>

#include "base/mem.h"

enum {
    SMALL_MACHINE_THREADS = 8, /* a thread that waits for a disk needs no core */
    CORES_PER_SPARE_ROUTE = 2, /* with three replicas, fetchers have half as much to do as the loops */
    SPARE_ROUTES_MAX = 8,      /* more connections to a leader mean smaller fetches */
};

static int larger(int a, int b) { return a > b ? a : b; }

static int routes_per_leader(const struct routes *routes) {
    int spare = routes->cores / CORES_PER_SPARE_ROUTE / routes->dirs / larger(routes->brokers, 1);
    if (spare > SPARE_ROUTES_MAX) spare = SPARE_ROUTES_MAX;
    return larger(routes->per_leader, spare);
}

/* However many directories there are, the two leaders of a cluster of three never share a thread. */
static bool may_add_thread(const struct routes *routes, int threads_of_dir) {
    int share = larger(routes->cores, SMALL_MACHINE_THREADS) / routes->dirs;
    return threads_of_dir < share || threads_of_dir / 2 < routes_per_leader(routes);
}

/* For a new route: a new thread, or else the directory's thread with the fewest routes in use. */
static int choose_thread(struct routes *routes, const struct logdir *dir, int32_t leader) {
    struct load {
        bool has_dir, has_leader;
        int routes;
    } *loads = xcalloc((size_t)routes->threads + 1, sizeof *loads);

    vec_each (route, &routes->all) {
        struct load *load = &loads[route->thread];
        if (route->dir != dir) continue;
        load->has_dir = true;
        load->has_leader |= route->leader == leader;
        load->routes += route->partitions > 0;
    }

    int best = -1, threads_of_dir = 0;
    for (int i = 0; i < routes->threads; i++) {
        if (!loads[i].has_dir) continue;
        threads_of_dir++;
        if (!loads[i].has_leader && (best < 0 || loads[i].routes < loads[best].routes)) best = i;
    }
    free(loads);

    if (may_add_thread(routes, threads_of_dir)) return routes->threads++;
    ASSERT(best >= 0);
    return best;
}

int routes_place(struct routes *routes, int present, const struct logdir *dir, int32_t leader) {
    ASSERT(routes->per_leader > 0 && routes->dirs > 0);
    int allowed = routes_per_leader(routes), found = 0, best = -1;

    /* If there are more routes than allowed, the newest get no more partitions. */
    for (int i = 0; i < routes->all.n && found < allowed; i++) {
        const struct route *route = &routes->all.at[i];
        if (route->leader != leader || route->dir != dir) continue;
        if (i == present) return present;
        found++;
        if (best < 0 || route->partitions < routes->all.at[best].partitions) best = i;
    }
    if (present >= 0) routes_leave(routes, present);

    if (best < 0 || (found < allowed && routes->all.at[best].partitions)) {
        best = routes->all.n;
        vec_push(&routes->all, (struct route){dir, leader, choose_thread(routes, dir, leader), 0});
    }
    routes->all.at[best].partitions++;
    return best;
}

void routes_share_thread(struct routes *routes) {
    struct route *newest = &routes->all.at[routes->all.n - 1];
    routes->threads--;
    ASSERT(newest->thread == routes->threads && routes->threads > 0);

    newest->thread = 0;
    for (const struct route *other = routes->all.at; other < newest; other++)
        if (other->dir == newest->dir) newest->thread = other->thread;
}

void routes_leave(struct routes *routes, int route) {
    ASSERT(route >= 0 && route < routes->all.n && routes->all.at[route].partitions > 0);
    routes->all.at[route].partitions--;
}

void routes_free(struct routes *routes) { vec_free(&routes->all); }
