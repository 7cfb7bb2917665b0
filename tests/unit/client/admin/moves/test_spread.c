/* Replicas are spread evenly over brokers and racks, with as few moves as possible. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/random.h"
#include "client/admin/moves/spread.h"

enum { BROKERS = 12, PARTITIONS = 60, MOST = 8 };

static struct spread_broker brokers[BROKERS];
static struct spread s;
static int32_t replicas[PARTITIONS][MOST], before[PARTITIONS][MOST];
static struct spread_partition v[PARTITIONS];
static int32_t partitions;

static void add_broker(const char *rack) {
    brokers[s.n] = (struct spread_broker){.id = s.n, .rack = kstr_of(rack), .keeps = true, .takes = true};
    s.n++;
}

/* Makes partitions with `factor` replicas each, beginning at broker `first`. */
static void begin(int32_t n, int32_t factor, int32_t first) {
    partitions = n;
    for (int32_t i = 0; i < n; i++) {
        v[i] = (struct spread_partition){replicas[i], factor};
        for (int32_t k = 0; k < factor; k++) replicas[i][k] = (first + i + k) % s.n;
    }
    spread_count(&s, v, n, 1);
}

static int setup(void **state) {
    s = (struct spread){.v = brokers};
    return 0;
}

/* How many replicas have moved? */
static int32_t moved_by(int32_t factor, bool even) {
    int32_t moved = 0;
    for (int32_t i = 0; i < partitions; i++)
        for (int32_t k = 0; k < MOST; k++) before[i][k] = k < v[i].n ? replicas[i][k] : -1;
    assert_int_equal(spread_topic(&s, v, partitions, factor, even), -1);
    for (int32_t i = 0; i < partitions; i++)
        for (int32_t k = 0; k < v[i].n; k++) {
            bool was = false;
            for (int32_t x = 0; x < MOST; x++) was |= before[i][x] == replicas[i][k];
            moved += !was;
        }
    return moved;
}

static int32_t difference(bool leads) {
    int32_t least = INT32_MAX, most = 0;
    for (int32_t i = 0; i < s.n; i++) {
        int32_t n = leads ? brokers[i].leads_here : brokers[i].here;
        if (!brokers[i].takes) continue;
        least = n < least ? n : least;
        most = n > most ? n : most;
    }
    return most - least;
}

static void a_new_broker_gets_its_part_and_nothing_else_moves(void **state) {
    for (int i = 0; i < 3; i++) add_broker(NULL);
    begin(12, 2, 0);
    add_broker(NULL);
    assert_int_equal(moved_by(0, true), 6);
    assert_int_equal(difference(false), 0);
    assert_int_equal(difference(true), 0);
    assert_int_equal(moved_by(0, true), 0);
}

static void who_goes_gives_to_all_others(void **state) {
    for (int i = 0; i < 4; i++) add_broker(NULL);
    begin(12, 2, 0);
    brokers[3].keeps = brokers[3].takes = false;
    assert_int_equal(moved_by(0, false), 6);
    assert_int_equal(brokers[3].replicas, 0);
    assert_int_equal(brokers[3].leads, 0);
    assert_in_range(difference(false), 0, 1);
    brokers[2].keeps = brokers[2].takes = false;
    assert_int_equal(moved_by(0, false), 8);
    brokers[1].keeps = brokers[1].takes = false;
    assert_int_not_equal(spread_topic(&s, v, partitions, 0, false), -1); /* one broker for two replicas */
}

static void a_broker_that_is_down_keeps_what_it_has(void **state) {
    for (int i = 0; i < 3; i++) add_broker(NULL);
    begin(6, 1, 0);
    brokers[0].takes = false;
    assert_int_equal(moved_by(0, true), 0);
    assert_int_equal(brokers[0].replicas, 2);
}

static void more_and_fewer_replicas(void **state) {
    for (int i = 0; i < 6; i++) add_broker(i % 3 == 0 ? "a" : i % 3 == 1 ? "b" : "c");
    begin(12, 1, 0);
    assert_int_equal(moved_by(3, false), 24);
    assert_in_range(difference(false), 0, 1);
    for (int32_t i = 0; i < 12; i++) {
        assert_int_equal(v[i].n, 3);
        assert_int_equal((1 << replicas[i][0] % 3) + (1 << replicas[i][1] % 3) + (1 << replicas[i][2] % 3),
                         7);
    }
    assert_int_equal(moved_by(2, true), 0);
    assert_int_equal(v[5].n, 2);
}

static void any_cluster(void **state) {
    struct random r;
    random_seed(&r, 7);
    for (int round = 0; round < 3000; round++) {
        static const char *const names[] = {"a", "b", "c", "d"};
        int32_t n = 1 + (int32_t)random_below(&r, BROKERS), racks = (int32_t)random_below(&r, 5);
        int32_t factor = 1 + (int32_t)random_below(&r, (uint64_t)(n < 5 ? n : 5));
        setup(state);
        if (racks) n = (n + racks - 1) / racks * racks; /* equally many brokers in each rack */
        for (int32_t i = 0; i < n && i < BROKERS; i++) add_broker(racks ? names[i % racks] : NULL);
        begin(1 + (int32_t)random_below(&r, PARTITIONS), factor, (int32_t)random_below(&r, 100));
        for (int32_t i = 0; i < partitions; i++) /* in random order */
            for (int32_t k = 0, at = (int32_t)random_below(&r, (uint64_t)s.n); k < factor; k++)
                replicas[i][k] = (at + k) % s.n;
        for (int32_t i = 0; i < s.n; i++) brokers[i].replicas = brokers[i].leads = 0;
        spread_count(&s, v, partitions, 1);
        moved_by(0, true);
        assert_in_range(difference(false), 0, 1);
        assert_in_range(difference(true), 0, 2); /* leaders are only evened out by single exchanges */
        for (int32_t i = 0; i < partitions; i++) {
            uint32_t seen = 0, in_racks = 0;
            for (int32_t k = 0; k < factor; k++) {
                assert_false(seen >> replicas[i][k] & 1);
                seen |= 1U << replicas[i][k];
                in_racks |= 1U << (racks ? replicas[i][k] % racks : 0);
            }
            if (racks) assert_int_equal(__builtin_popcount(in_racks), factor < racks ? factor : racks);
        }
        assert_int_equal(moved_by(0, true), 0);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_new_broker_gets_its_part_and_nothing_else_moves, setup),
        cmocka_unit_test_setup(who_goes_gives_to_all_others, setup),
        cmocka_unit_test_setup(a_broker_that_is_down_keeps_what_it_has, setup),
        cmocka_unit_test_setup(more_and_fewer_replicas, setup),
        cmocka_unit_test_setup(any_cluster, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
