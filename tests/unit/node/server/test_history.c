/* A node's history on a simulated disk: what is read is what was added, whatever happens to the file and the
 * clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "node/server/observe/history/series.h"

#include <math.h>
#include <stdlib.h>

#include "base/io/sim/sim_disk.h"

enum { STEP_MS = 10000, HOUR = 360, DAY = 24 * HOUR, POINTS = 360 };
#define BEGIN (INT64_C(20000) * DAY) /* a step in 2024 */
#define PATH "/data/" RINGS_FILE

static struct sim_disk *disk;
static struct rings *rings;
static struct row row, total;
static double values[FIGURES * POINTS];
static struct series found = {.values = values};

/* Returns whether it started over. */
static bool open_as(const char *owner, int64_t step_ms) {
    static uint64_t entropy;
    bool fresh;
    rings_close(rings);
    assert_int_equal(rings_open(sim_disk_fs(disk), PATH, owner, step_ms, ++entropy, &rings, &fresh), 0);
    return fresh;
}

static int begin(void **state) {
    disk = sim_disk_create(1);
    fs_mkdir(sim_disk_fs(disk), "/data");
    rings = NULL;
    return open_as("node 1", STEP_MS);
}

static int end(void **state) {
    rings_close(rings);
    sim_disk_destroy(disk);
    return 0;
}

/* Topic k of `topics` has k bytes a second, and its key is k. */
static int add(int64_t step, float value, int topics) {
    row_clear(&row);
    row.samples = 1;
    row.figures[FIGURE_BYTES_IN] = row.figures[FIGURE_PRODUCE_P99] = value;
    for (int k = 1; k <= topics; k++) row_add(&row, ROW_TOPICS, &(struct row_entry){(uint64_t)k, {(float)k}});
    return rings_add(rings, BEGIN + step, &row);
}

/* The `steps` steps before step `now`; topic 0: the node's figures. */
static void look(int64_t now, int64_t steps, int points, uint64_t topic) {
    int64_t ms = (BEGIN + now) * STEP_MS;
    series_read(rings,
                &(struct series_query){.step_ms = STEP_MS,
                                       .now_ms = ms,
                                       .end_ms = ms,
                                       .span_ms = steps * STEP_MS,
                                       .points = points,
                                       .kind = topic ? ROW_TOPICS : ROW_KINDS,
                                       .key = topic,
                                       .total = &total},
                &found);
}

static void near(double got, double wanted) {
    if (fabs(got - wanted) > fabs(wanted) / 1000) fail_msg("%g instead of %g", got, wanted);
}

static void values_keep_three_digits(void **state) {
    static const float all[] = {0, 0.001f, 0.37f, 1, 2047, 123456789.0f, 9e14f};
    enum { N = sizeof all / sizeof *all };
    for (int i = 0; i < N; i++) add(i, all[i], 0);
    add(N, NAN, 0);
    add(N + 1, 1e30f, 0);
    look(N + 2, N + 2, POINTS, 0);
    assert_int_equal(found.start_ms, BEGIN * STEP_MS);
    assert_int_equal(found.points, N + 2);
    for (int i = 0; i < N; i++) near(values[i], all[i]);
    near(values[N], SERIES_NONE);
    assert_true(values[N + 1] > 1e15);
}

static void a_day_is_fine_and_a_month_coarse(void **state) {
    size_t before, after;
    const int64_t now = 33 * DAY;
    sim_disk_bytes(disk, PATH, &before);
    for (int64_t i = 0; i < now; i += i < now - DAY ? 90 : 1) add(i, (float)(i % 1000), 0);
    sim_disk_bytes(disk, PATH, &after);
    assert_int_equal(after, before);
    assert_in_range(after, 1, 6 << 20);

    int64_t ms = (BEGIN + now) * STEP_MS;
    struct series_query yesterday = {STEP_MS,        ms,     ms - 23 * HOUR * STEP_MS,
                                     HOUR * STEP_MS, POINTS, ROW_KINDS};
    series_read(rings, &yesterday, &found);
    assert_int_equal(found.step_ms, STEP_MS);
    for (int i = 0; i < HOUR; i++) near(values[i], (double)((now - DAY + i) % 1000));

    look(now, 40 * DAY, 40, 0);
    for (int i = 0; i < 40; i++) assert_int_equal(values[i] >= 0, i >= 8); /* a little more than 31 days */
}

static void rates_are_averaged_and_peaks_kept(void **state) {
    for (int i = 0; i < 180; i++) {
        if (i == 100) open_as("node 1", STEP_MS); /* the row that was begun goes on after a restart */
        add(i, i == 7 ? 1800 : 0, 0);
    }
    look(180, 30 * DAY, 1, 0);
    near(values[FIGURE_BYTES_IN], 10);
    near(values[FIGURE_PRODUCE_P99], 1800);
}

static void time_without_a_node_is_a_gap(void **state) {
    for (int i = 0; i < 10; i++) add(i, 5, 0);
    add(ring_table[0].rows + 9, 6, 0); /* beside the rows of the round before */
    look(ring_table[0].rows + 10, 10, POINTS, 0);
    for (int i = 0; i < 10; i++) near(values[i], i < 9 ? SERIES_NONE : 6);
}

static void a_clock_that_jumps_loses_little(void **state) {
    for (int i = 0; i < 50; i++) add(i, 5, 0);
    add(INT64_C(3650) * DAY, 99, 0);
    add(-BEGIN, 99, 0);
    add(20, 7, 0);
    for (int i = 50; i < 100; i++) add(i, 5, 0);
    look(100, 100, POINTS, 0);
    int lost = 0;
    for (int i = 0; i < 100; i++) {
        lost += values[i] < 0;
        if (values[i] >= 0) near(values[i], i == 20 ? 6 : 5);
    }
    assert_in_range(lost, 0, 2);
}

static void a_torn_row_is_a_gap(void **state) {
    for (int i = 0; i < 3; i++) add(i, 5, 0);
    sim_disk_fault_at(disk, 1, SIM_KILL);
    assert_int_not_equal(add(3, 5, 150), 0);
    sim_disk_restart(disk);
    assert_false(open_as("node 1", STEP_MS));
    add(4, 5, 0);
    look(5, 5, POINTS, 0);
    for (int i = 0; i < 5; i++) near(values[i], i == 3 ? SERIES_NONE : 5);
}

static void a_foreign_file_starts_over(void **state) {
    for (int change = 0; change < 3; change++) {
        open_as("node 1", STEP_MS);
        add(0, 5, 0);
        if (change == 2) sim_disk_flip(disk, PATH, 30, 0);
        assert_true(open_as(change ? "node 1" : "node 2", change == 1 ? STEP_MS / 2 : STEP_MS));
        look(1, 1, 1, 0);
        near(values[0], SERIES_NONE);
    }
}

static void the_busiest_of_many_topics_are_kept(void **state) {
    for (int i = 0; i < 6 * HOUR; i += 10) add(i, 0, 1000);
    look(6 * HOUR, HOUR, 36, 1000);
    near(values[0], 1000);
    row_trim(&total, ROW_TOPICS, 3);
    for (int i = 0; i < 3; i++) assert_int_equal(total.lists[ROW_TOPICS].v[i].key, 1000 - i);
    look(6 * HOUR, HOUR, 36, 1);
    near(values[0], SERIES_LEFT_OUT);

    look(6 * HOUR, 6 * HOUR, POINTS, 1000);
    assert_int_equal(found.step_ms, 6 * STEP_MS);
    look(6 * HOUR, 6 * HOUR, POINTS, 900); /* only the larger rows have it */
    assert_int_equal(found.step_ms, 30 * STEP_MS);
    near(values[0], 900);
}

static void a_topic_without_an_entry_had_no_traffic(void **state) {
    add(0, 0, 4);
    add(1, 0, 3);
    look(2, 2, 2, 4);
    near(values[0], 4);
    near(values[1], 0);
    look(2, 2, 1, 4);
    near(values[0], 2);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(values_keep_three_digits),
        TEST(a_day_is_fine_and_a_month_coarse),
        TEST(rates_are_averaged_and_peaks_kept),
        TEST(time_without_a_node_is_a_gap),
        TEST(a_clock_that_jumps_loses_little),
        TEST(a_torn_row_is_a_gap),
        TEST(a_foreign_file_starts_over),
        TEST(the_busiest_of_many_topics_are_kept),
        TEST(a_topic_without_an_entry_had_no_traffic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
