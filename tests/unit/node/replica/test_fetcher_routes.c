/* How many connections and threads a follower has, and which partitions they get. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "node/replica/routes.h"

enum { PARTITIONS = 24 /* per leader and directory */ };

static const struct logdir *dir_at(int i) {
    static const int64_t dirs[16];
    return (const struct logdir *)&dirs[i];
}

static void check_spread(struct routes routes, int connections, int threads) {
    for (int i = 0; i < PARTITIONS; i++)
        for (int dir = 0; dir < routes.dirs; dir++)
            for (int leader = 0; leader < routes.brokers; leader++)
                routes_place(&routes, -1, dir_at(dir), leader);
    assert_int_equal(routes.all.n, connections);
    assert_int_equal(routes.threads, threads);

    vec_each (route, &routes.all) {
        assert_int_equal(route->partitions, PARTITIONS * routes.dirs * routes.brokers / connections);
        int neighbours = 0;
        vec_each (other, &routes.all) {
            if (other == route || other->thread != route->thread) continue;
            assert_true(other->dir == route->dir && other->leader != route->leader);
            neighbours++;
        }
        assert_true(neighbours <= connections / threads + 1);
    }
    routes_free(&routes);
}

static void the_setting_counts_for_each_leader(void **state) {
    check_spread((struct routes){.cores = 1, .dirs = 1, .brokers = 2, .per_leader = 1}, 2, 2);
    check_spread((struct routes){.cores = 2, .dirs = 1, .brokers = 2, .per_leader = 6}, 12, 12);
    check_spread((struct routes){.cores = 2, .dirs = 12, .brokers = 2, .per_leader = 1}, 24, 24);
    check_spread((struct routes){.cores = 2, .dirs = 1, .brokers = 1, .per_leader = INT32_MAX}, 24, 24);
}

static void spare_cores_are_used(void **state) {
    check_spread((struct routes){.cores = 16, .dirs = 1, .brokers = 2, .per_leader = 1}, 8, 8);
    check_spread((struct routes){.cores = 64, .dirs = 1, .brokers = 2, .per_leader = 1}, 16, 16);
    check_spread((struct routes){.cores = 32, .dirs = 1, .brokers = 99, .per_leader = 1}, 99, 32);
}

static void a_large_cluster_shares_threads(void **state) {
    check_spread((struct routes){.cores = 2, .dirs = 1, .brokers = 99, .per_leader = 1}, 99, 8);
    check_spread((struct routes){.cores = 2, .dirs = 2, .brokers = 99, .per_leader = 2}, 396, 8);
}

static void a_partition_moves_only_if_it_must(void **state) {
    struct routes routes = {.cores = 2, .dirs = 1, .brokers = 2, .per_leader = 2};
    int first = routes_place(&routes, -1, dir_at(0), 1), second = routes_place(&routes, -1, dir_at(0), 1);
    routes_leave(&routes, first);
    assert_int_equal(routes_place(&routes, second, dir_at(0), 1), second);

    routes.per_leader = 1;
    assert_int_equal(routes_place(&routes, second, dir_at(0), 1), first);
    assert_int_equal(routes.all.at[second].partitions, 0);

    /* Elections back and forth add one route in all. */
    for (int i = 0, route = first; i < 10; i++) route = routes_place(&routes, route, dir_at(0), 1 + i % 2);
    assert_int_equal(routes.all.n, 3);
    routes_free(&routes);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_setting_counts_for_each_leader),
        cmocka_unit_test(spare_cores_are_used),
        cmocka_unit_test(a_large_cluster_shares_threads),
        cmocka_unit_test(a_partition_moves_only_if_it_must),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
