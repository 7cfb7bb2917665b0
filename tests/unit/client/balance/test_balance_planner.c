/* The planner's promises hold for random clusters, and it solves the cases that operators meet. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "base/random.h"
#include "client/balance/repair.h"

enum { BROKERS = 10, DISKS = 3 * BROKERS, PARTITIONS = 240, FACTOR = 4, TOPICS = 4, SEEDS = 200 };
#define MIB (INT64_C(1) << 20)
#define GIB (INT64_C(1) << 30)

static const struct planner_limits limits = {.tolerance = 0.1, .max_disk = 0.85};
static struct cluster {
    struct layout_broker brokers[BROKERS];
    struct layout_disk disks[DISKS];
    struct layout_replica replicas[PARTITIONS][FACTOR];
} now, before;
static struct layout_partition partitions[PARTITIONS];
static int32_t ranks[BROKERS];
static struct layout l;
static struct random dice;

static int32_t roll(int32_t n) { return (int32_t)random_below(&dice, (uint64_t)n); }

static int clear(void **state) {
    memset(&now, 0, sizeof now);
    l = (struct layout){now.brokers, now.disks, partitions, .topics_n = TOPICS};
    return 0;
}

static void add_broker(int32_t rack, int32_t disks, int64_t capacity) {
    l.brokers[l.brokers_n++] = (struct layout_broker){rack, l.disks_n, disks, .is_open = true};
    for (int32_t i = 0; i < disks; i++)
        l.disks[l.disks_n++] = (struct layout_disk){capacity, .is_open = true};
}

/* Its replicas are on the first disks of the brokers from `first` on. */
static void add_partition(int32_t first, int32_t factor, int64_t bytes, int64_t traffic) {
    int32_t index = l.partitions_n++;
    partitions[index] =
        (struct layout_partition){now.replicas[index], factor, index % TOPICS, bytes, traffic, false};
    for (int32_t i = 0; i < factor; i++) {
        int32_t broker = (first + i) % l.brokers_n, disk = l.brokers[broker].first_disk;
        now.replicas[index][i] = (struct layout_replica){broker, disk};
        l.disks[disk].used += bytes;
    }
}

static bool balance(void) {
    layout_count(&l);
    before = now;
    return planner_balance(&l, limits);
}

static int64_t bytes_copied(void) {
    int64_t bytes = 0;
    for (int32_t p = 0; p < l.partitions_n; p++)
        for (int32_t i = 0; i < partitions[p].replicas_n; i++) {
            int32_t place = layout_find_replica(&partitions[p], before.replicas[p][i].broker);
            if (place < 0 || now.replicas[p][place].disk != before.replicas[p][i].disk)
                bytes += partitions[p].bytes;
        }
    return bytes;
}

/* ---- random clusters ---- */

static void make_random_cluster(uint64_t seed) {
    random_seed(&dice, seed);
    clear(NULL);
    int32_t racks = 1 + roll(4);
    for (int32_t n = 1 + roll(BROKERS - 2); n > 0; n--)
        add_broker(roll(racks), 1 + roll(3), (20 + roll(200)) * GIB);

    for (int32_t n = roll(PARTITIONS); n > 0; n--) {
        int32_t factor = 1 + roll(l.brokers_n < FACTOR ? l.brokers_n : FACTOR);
        add_partition(roll(l.brokers_n), factor, (roll(8) * MIB) << roll(12), (roll(3) * MIB) >> roll(10));
        partitions[l.partitions_n - 1].is_pinned = roll(20) == 0;
    }

    for (int32_t n = roll(3); n > 0; n--) add_broker(roll(racks), 1 + roll(3), (1 + roll(200)) * GIB);
    for (int32_t i = 0; i < l.brokers_n; i++) l.brokers[i].is_open = roll(8) > 0;
    for (int32_t i = 0; i < l.disks_n; i++) l.disks[i].is_open = roll(8) > 0;

    /* In every second cluster, half of the topics prefer the first two racks. */
    for (int32_t i = 0; i < l.brokers_n; i++) ranks[i] = l.brokers[i].rack < 2 ? l.brokers[i].rack : 2;
    for (int32_t i = 0; seed % 2 && i < l.partitions_n; i += 2) partitions[i].ranks = ranks;
}

struct racks {
    int used, fullest;
};

static struct racks count_racks(const struct layout_replica *replicas, int32_t n) {
    struct racks racks = {0};
    int counts[BROKERS] = {0};
    for (int32_t i = 0; i < n; i++) {
        int count = ++counts[l.brokers[replicas[i].broker].rack];
        racks.used += count == 1;
        if (count > racks.fullest) racks.fullest = count;
    }
    return racks;
}

static void check_partition(int32_t index) {
    const struct layout_partition *p = &partitions[index];
    const struct layout_partition old = {.replicas = before.replicas[index], .replicas_n = p->replicas_n};
    if (p->is_pinned) assert_memory_equal(p->replicas, old.replicas, sizeof before.replicas[index]);

    struct racks had = count_racks(old.replicas, p->replicas_n),
                 has = count_racks(p->replicas, p->replicas_n);
    assert_true(has.used >= had.used && has.fullest <= had.fullest);

    for (int32_t i = 0; i < p->replicas_n; i++) {
        struct layout_replica r = p->replicas[i];
        const struct layout_broker *b = &l.brokers[r.broker];
        assert_int_equal(layout_find_replica(p, r.broker), i);
        if (p->ranks) assert_int_equal(ranks[r.broker], ranks[old.replicas[i].broker]);
        assert_true(r.disk >= b->first_disk && r.disk < b->first_disk + b->disks_n);

        int32_t was = layout_find_replica(&old, r.broker);
        if (was >= 0 && old.replicas[was].disk == r.disk) continue;
        assert_true(b->is_open && l.disks[r.disk].is_open);
        assert_true((double)l.disks[r.disk].bytes <= limits.max_disk * (double)l.disks[r.disk].capacity);
    }
}

static void the_promises_hold(void **state) {
    int changed = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        make_random_cluster(seed);
        balance();
        changed += bytes_copied() > 0;

        layout_count(&l);
        for (int32_t i = 0; i < l.partitions_n; i++) check_partition(i);
        for (int32_t i = 0; i < l.brokers_n; i++)
            if (!l.brokers[i].is_open)
                assert_memory_equal(l.brokers[i].load, before.brokers[i].load, sizeof l.brokers[i].load);

        balance();
        assert_memory_equal(now.replicas, before.replicas, sizeof now.replicas);
    }
    assert_true(changed > SEEDS / 2);
}

/* Each measurement of each partition's traffic is off by up to 5 %. */
static void noise_does_not_keep_replicas_moving(void **state) {
    random_seed(&dice, 1);
    for (int32_t i = 0; i < 7; i++) add_broker(i % 3, 1, 1000 * GIB);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        int64_t bytes = (1 + roll(2000)) * MIB; /* compilers differ in the order of a call's arguments */
        add_partition(roll(4), 3, bytes, 0);
    }

    for (int run = 0; run < 100; run++) {
        for (int32_t i = 0; i < PARTITIONS; i++)
            partitions[i].traffic = partitions[i].bytes / 100000 * (95 + roll(11));
        balance();
        if (run == 0) assert_true(bytes_copied() > 0);
        if (run >= 50) assert_int_equal(bytes_copied(), 0);
    }
}

/* ---- cases ---- */

static void a_new_broker_gets_some_of_each_topic_and_nothing_else_moves(void **state) {
    random_seed(&dice, 1);
    for (int32_t i = 0; i < 3; i++) add_broker(i, 1, 1000 * GIB);
    for (int32_t i = 0; i < PARTITIONS; i++)
        add_partition(i, 3, (500 + roll(1000)) * MIB, roll(100) * MIB / 100);
    add_broker(3, 1, 1000 * GIB);

    assert_true(balance());
    assert_int_equal(bytes_copied(), l.brokers[3].load[LOAD_BYTES]);
    assert_in_range(l.brokers[3].load[LOAD_LEADERS], 55, 65);

    int counts[TOPICS] = {0};
    for (int32_t i = 0; i < PARTITIONS; i++)
        counts[partitions[i].topic] += layout_find_replica(&partitions[i], 3) >= 0;
    for (int t = 0; t < TOPICS; t++) assert_in_range(counts[t], 38, 50);
}

static void hot_partitions_are_spread_though_counts_and_sizes_are_even(void **state) {
    for (int32_t i = 0; i < 3; i++) add_broker(i, 1, 1000 * GIB);
    for (int32_t i = 0; i < 9; i++) add_partition(i, 1, GIB, i % 3 ? 0 : MIB);

    assert_true(balance());
    for (int32_t i = 0; i < 3; i++) assert_int_equal(l.brokers[i].load[LOAD_TRAFFIC], MIB);
    assert_int_equal(bytes_copied(), 4 * GIB);
}

static void leaders_move_without_copies(void **state) {
    for (int32_t i = 0; i < 3; i++) add_broker(i, 1, 1000 * GIB);
    for (int32_t i = 0; i < 12; i++) add_partition(0, 3, GIB, MIB);

    assert_true(balance());
    for (int32_t i = 0; i < 3; i++) assert_int_equal(l.brokers[i].load[LOAD_LEADERS], 4);
    assert_int_equal(bytes_copied(), 0);
}

/* The empty partition evens out the counts, and the leaders must not keep the bytes uneven. */
static void few_partitions_get_even_wherever_they_begin(void **state) {
    for (uint64_t seed = 1; seed <= 200; seed++) {
        random_seed(&dice, seed);
        clear(NULL);
        for (int32_t i = 0; i < 4; i++) add_broker(0, 1, 1000 * GIB);
        for (int32_t i = 0; i < 7; i++) add_partition(roll(4), 2, i < 6 ? 5 * MIB : 0, 0);

        balance();
        for (int32_t i = 0; i < 4; i++) assert_int_equal(l.brokers[i].load[LOAD_BYTES], 15 * MIB);
    }
}

static void a_larger_disk_gets_more_bytes(void **state) {
    add_broker(0, 1, 100 * GIB);
    add_broker(1, 1, 300 * GIB);
    for (int32_t i = 0; i < 200; i++) add_partition(i, 1, i < 100 ? GIB : 0, 0);

    assert_true(balance());
    assert_in_range(l.brokers[1].load[LOAD_BYTES], 73 * GIB, 77 * GIB);
}

static void a_second_disk_gets_half(void **state) {
    add_broker(0, 2, 100 * GIB);
    for (int32_t i = 0; i < 10; i++) add_partition(0, 1, GIB, 0);

    assert_true(balance());
    assert_int_equal(l.disks[1].bytes, 5 * GIB);
}

static void leaders_get_even_within_the_preferred_rack(void **state) {
    for (int32_t i = 0; i < 3; i++) add_broker(i > 0, 1, 1000 * GIB);
    memcpy(ranks, (int32_t[]){1, 0, 0}, 3 * sizeof *ranks);
    for (int32_t i = 0; i < 30; i++) {
        add_partition(0, 3, GIB, 0);
        partitions[i].ranks = ranks;
    }

    balance();
    assert_int_equal(bytes_copied(), 0);
    for (int32_t i = 0; i < 3; i++) assert_int_equal(l.brokers[i].load[LOAD_LEADERS], i ? 15 : 0);
}

static void repairs_only_improve(void **state) {
    int spread = 0, replaced = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        make_random_cluster(seed);
        l.brokers[0].is_dead = seed % 3 == 0;
        l.brokers[0].is_open &= !l.brokers[0].is_dead;
        before = now;

        struct repairs done = repair_layout(&l, limits.max_disk);
        spread += done.spread;
        replaced += done.replaced;
        if (l.brokers[0].is_dead) assert_int_equal(l.brokers[0].load[LOAD_REPLICAS], done.left);
        if (done.replaced > 0) continue;

        for (int32_t i = 0; i < l.partitions_n; i++) {
            partitions[i].ranks = NULL; /* a repair may cross them */
            check_partition(i);
        }
        assert_int_equal(repair_layout(&l, limits.max_disk).spread, 0);
    }
    assert_true(spread > 0 && replaced > 0);
}

static void a_dead_broker_is_replaced_within_its_rack(void **state) {
    for (int32_t i = 0; i < 7; i++) add_broker(i % 3, 1, 1000 * GIB);
    for (int32_t i = 0; i < 10; i++) add_partition(0, 3, GIB, 0);
    l.brokers[0] = (struct layout_broker){.disks_n = 1, .is_dead = true};

    assert_int_equal(repair_layout(&l, limits.max_disk).replaced, 10);
    assert_true(l.brokers[3].load[LOAD_REPLICAS] == 5 && l.brokers[6].load[LOAD_REPLICAS] == 5);
}

static void one_huge_partition_stays_and_is_reported(void **state) {
    for (int32_t i = 0; i < 3; i++) add_broker(i, 1, 1000 * GIB);
    add_partition(0, 1, 100 * GIB, MIB);

    assert_false(balance());
    assert_int_equal(bytes_copied(), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_promises_hold),
        cmocka_unit_test_setup(noise_does_not_keep_replicas_moving, clear),
        cmocka_unit_test_setup(a_new_broker_gets_some_of_each_topic_and_nothing_else_moves, clear),
        cmocka_unit_test_setup(hot_partitions_are_spread_though_counts_and_sizes_are_even, clear),
        cmocka_unit_test_setup(leaders_move_without_copies, clear),
        cmocka_unit_test_setup(few_partitions_get_even_wherever_they_begin, clear),
        cmocka_unit_test_setup(a_larger_disk_gets_more_bytes, clear),
        cmocka_unit_test_setup(a_second_disk_gets_half, clear),
        cmocka_unit_test_setup(leaders_get_even_within_the_preferred_rack, clear),
        cmocka_unit_test_setup(repairs_only_improve, clear),
        cmocka_unit_test_setup(a_dead_broker_is_replaced_within_its_rack, clear),
        cmocka_unit_test_setup(one_huge_partition_stays_and_is_reported, clear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
