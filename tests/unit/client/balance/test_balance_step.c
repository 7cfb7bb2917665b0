/* A step is bounded, fills no disk, and leaves alone what somebody else has changed. The plan moves all
 * partitions from broker 1 to broker 2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "client/balance/step.h"

enum { PARTITIONS = 30, SIZE = 600, CAPACITY = 100000, FAST = 1 << 20 };
static const double max_disk = 0.5;

static int32_t ids[] = {1, 2};
static struct kstr paths[] = {{"/a", 2}, {"/b", 2}};
static struct snapshot_broker brokers[] = {{.id = 1}, {.id = 2}};
static struct layout_broker placed_brokers[] = {{.disks_n = 1}, {.first_disk = 1, .disks_n = 1}};
static struct layout_replica replicas[] = {{0, 0}, {1, 1}};
static struct snapshot_log logs[] = {{SIZE, 0, -1}, {0, 0, -1}};
static struct layout_disk disks[2];
static struct layout_partition placed[PARTITIONS];
static struct snapshot_partition partitions[PARTITIONS];
static struct balance_move moves[PARTITIONS];
static struct balance_plan plan = {.moves = moves, .moves_n = PARTITIONS};
static struct snapshot now = {
    {placed_brokers, disks, placed, 2, 2, PARTITIONS, 1}, brokers, paths, .partitions = partitions};
static struct step step;

static int setup(void **state) {
    disks[0] = disks[1] = (struct layout_disk){CAPACITY, .is_open = true};
    for (int32_t i = 0; i < PARTITIONS; i++) {
        placed[i] = (struct layout_partition){replicas, 1, .bytes = SIZE};
        partitions[i] = (struct snapshot_partition){{KSTR("orders"), i, ids, 1}, 1, logs, NULL};
        moves[i] = (struct balance_move){{KSTR("orders"), i, &ids[1], 1}, ids, &paths[1], .copies = 1};
    }
    return 0;
}

static int32_t choose(int64_t rate) {
    step_choose(&step, &plan, &now, rate, max_disk);
    return step.n;
}

static void it_is_bounded_by_bytes_and_by_copies(void **state) {
    assert_int_equal(choose(1), 1);
    assert_int_equal(choose(3 * SIZE / STEP_SECONDS), 3);
    assert_int_equal(choose(FAST), STEP_COPIES);
    assert_int_equal(choose(FAST), PARTITIONS - STEP_COPIES - 4);
}

static void it_takes_only_what_fits_on_the_disk_now(void **state) {
    disks[1].used = CAPACITY / 2 - 2 * SIZE;
    assert_int_equal(choose(FAST), 2);
    assert_int_equal(choose(FAST), 0);
}

static void it_skips_a_partition_that_somebody_has_changed(void **state) {
    partitions[0].at.replicas_n = 2;
    assert_int_equal(choose(1), 1);
    assert_int_equal(step.moves[0].to.partition, 1);
}

static void a_disk_that_fills_or_is_cordoned_meanwhile_is_a_danger(void **state) {
    choose(1);
    static const move_going going = {0, ids, 2, &ids[1], 1, ids, 1};
    partitions[0].going = &going;
    partitions[0].at.replicas_n = placed[0].replicas_n = 2;

    disks[1].used = CAPACITY * 3 / 4 - SIZE;
    assert_int_equal(step_check(&step, &now, max_disk).bytes_left, SIZE);
    assert_null(step_check(&step, &now, max_disk).danger);

    disks[1].used++;
    assert_non_null(step_check(&step, &now, max_disk).danger);
    disks[1] = (struct layout_disk){CAPACITY, .is_open = false};
    assert_non_null(step_check(&step, &now, max_disk).danger);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(it_is_bounded_by_bytes_and_by_copies, setup),
        cmocka_unit_test_setup(it_takes_only_what_fits_on_the_disk_now, setup),
        cmocka_unit_test_setup(it_skips_a_partition_that_somebody_has_changed, setup),
        cmocka_unit_test_setup(a_disk_that_fills_or_is_cordoned_meanwhile_is_a_danger, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
