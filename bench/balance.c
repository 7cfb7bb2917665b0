/* How long the planner of `ottla cluster balance` computes for a large cluster, and how much it copies. Sizes
 * and traffic are independent of each other, and differ a thousandfold between partitions. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/random.h"
#include "client/balance/planner.h"

enum { BROKERS = 100, DISKS = 2, PARTITIONS = 100000, TOPICS = 2000, RACKS = 3 };

static struct layout_broker brokers[BROKERS];
static struct layout_disk disks[BROKERS * DISKS];
static struct layout_partition partitions[PARTITIONS];
static struct layout_replica replicas[PARTITIONS][RACKS], before[PARTITIONS][RACKS];
static struct layout layout = {brokers, disks, partitions, BROKERS, BROKERS *DISKS, PARTITIONS, TOPICS};

/* Each partition has a replica in each rack, on one of the first `old` brokers. */
static void make_cluster(int32_t old) {
    struct random dice;
    random_seed(&dice, 1);
    for (int32_t i = 0; i < BROKERS; i++)
        brokers[i] = (struct layout_broker){i % RACKS, i * DISKS, DISKS, .is_open = true};
    for (int32_t i = 0; i < BROKERS * DISKS; i++)
        disks[i] = (struct layout_disk){INT64_C(8) << 40, .is_open = true};

    for (int32_t i = 0; i < PARTITIONS; i++) {
        int64_t bytes = INT64_C(8) << (20 + random_below(&dice, 11)), traffic = INT64_C(100)
                                                                                << random_below(&dice, 11);
        partitions[i] =
            (struct layout_partition){replicas[i], RACKS, i / (PARTITIONS / TOPICS), bytes, traffic, false};
        for (int32_t k = 0; k < RACKS; k++) {
            int32_t broker = (int32_t)random_below(&dice, (uint64_t)old / RACKS) * RACKS + (i + k) % RACKS;
            replicas[i][k] =
                (struct layout_replica){broker, broker * DISKS + (int32_t)random_below(&dice, DISKS)};
            disks[replicas[i][k].disk].used += bytes;
        }
    }
}

static void measure(const char *name) {
    memcpy(before, replicas, sizeof before);
    clock_t start = clock();
    bool is_even = planner_balance(&layout, (struct planner_limits){.tolerance = 0.1, .max_disk = 0.85});
    double seconds = (double)(clock() - start) / CLOCKS_PER_SEC;

    double all = 0, copied = 0;
    for (int32_t i = 0; i < PARTITIONS; i++)
        for (int32_t k = 0; k < RACKS; k++) {
            int32_t place = layout_find_replica(&partitions[i], before[i][k].broker);
            all += (double)partitions[i].bytes;
            if (place < 0 || replicas[i][place].disk != before[i][k].disk)
                copied += (double)partitions[i].bytes;
        }
    printf("%-24s %5.2f s, copies %4.1f %% of the bytes, %s\n", name, seconds, 100 * copied / all,
           is_even ? "even" : "uneven");
}

int main(void) {
    make_cluster(99);
    measure("1 new broker");
    make_cluster(90);
    measure("10 new brokers");
    measure("balanced already");
    make_cluster(51);
    measure("49 new brokers");

    make_cluster(90);
    for (int32_t i = 90; i < BROKERS; i++) brokers[i].rack = 0;
    measure("10 new, all in one rack");
    return 0;
}
