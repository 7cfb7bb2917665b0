/* A log with a local start, on a simulated disk that fails at each point. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "copies.h"
#include "node/storage/damage.h"
#include "node/storage/logdir.h"
#include "node/storage/move.h"
#include "node/storage/tiered.h"

static const _Atomic bool never;

/* Segments of 5 records, 22 in all, of which the first 7 are of epoch 1. */
static struct copy *tiered_log(void) {
    struct copy *c = copy_create(5);
    c->config.remote_storage = true;
    copy_append(c, 1, 7);
    copy_append(c, 4, 15);
    return c;
}

static int drop(struct copy *c, int64_t to) {
    struct lineage lineage;
    log_lineage(c->l, &lineage);
    int dropped = log_drop_local(c->l, &lineage, to, COPY_NOW);
    vec_free(&lineage);
    return dropped;
}

static void check_starts(struct copy *c, int64_t start, int64_t local_start) {
    assert_int_equal(log_start_offset(c->l), start);
    assert_int_equal(log_local_start_offset(c->l), local_start);
    assert_int_equal(log_epoch_for_offset(c->l, start), start < 7 ? 1 : 4);
    assert_false(log_needs_repair(c->l));
}

static void the_start_outlives_every_kind_of_stop(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = tiered_log();
        assert_int_equal(drop(c, 15), 3);
        assert_int_equal(log_delete_records(c->l, 3), 0);
        assert_int_equal(logdir_checkpoint(c->d), 0);
        copy_stop(c, how);
        copy_start(c);
        check_starts(c, 3, 15);

        assert_int_equal(log_close_idle(c->l, COPY_NOW), 0);
        assert_int_equal(log_open(c->l, COPY_NOW), 0);
        check_starts(c, 3, 15);
        assert_true(copy_has_file(c, copy_path(15, ".snapshot")));
        copy_destroy(c);
    }
}

static void retention_is_not_the_logs_business(void **state) {
    struct copy *c = tiered_log();
    c->config.retention_bytes = c->config.retention_ms = 0;
    assert_int_equal(log_retain(c->l, COPY_NOW + 1000), 0);

    drop(c, 10);
    assert_int_equal(log_delete_records(c->l, 16), 0);
    assert_int_equal(log_retain(c->l, COPY_NOW), 1);
    check_starts(c, 16, 16);
    copy_destroy(c);
}

static void another_history_is_not_dropped(void **state) {
    struct copy *c = tiered_log();
    struct lineage before;
    log_lineage(c->l, &before);
    assert_int_equal(log_truncate_to(c->l, 8, COPY_NOW), 0);
    copy_append(c, 5, 10);
    assert_int_equal(log_drop_local(c->l, &before, 10, COPY_NOW), 0);

    /* A cut below the local start must not give up what lies before it. */
    drop(c, 10);
    assert_int_equal(log_truncate_to(c->l, 6, COPY_NOW), 0);
    assert_int_equal(log_start_offset(c->l), 0);
    vec_free(&before);
    copy_destroy(c);
}

static int drop_some(struct copy *c) { return drop(c, 15) < 0; }

static int start_over(struct copy *c) {
    struct lineage lineage = {.at = (struct remote_epoch[]){{0, 1}, {7, 4}}, .n = 2, .local_start = 40};
    return log_start_over(c->l, &lineage, NULL, 0, COPY_NOW);
}

/* Whatever is left, the log starts at 0, and knows the epochs below its local start. */
static void fail_at_every_point(int step(struct copy *c), int64_t local_start) {
    for (int cut = 0; cut < 2; cut++)
        for (int n = 1, faulted = true; faulted; n++) {
            struct copy *c = tiered_log();
            sim_disk_fault_at(c->disk, n, cut ? SIM_POWER_CUT : SIM_KILL);
            step(c);
            faulted = sim_disk_faulted(c->disk);
            sim_disk_fault_at(c->disk, 0, SIM_NONE);
            if (!faulted && cut) sim_disk_cut(c->disk);
            logdir_abandon(c->d);
            if (faulted || cut) sim_disk_restart(c->disk);

            struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
            assert_int_equal(logdir_open(&o, &c->d), 0);
            if ((c->l = logdir_find(c->d, "t-0"))) {
                assert_int_equal(log_open(c->l, COPY_NOW), 0);
                assert_int_equal(log_start_offset(c->l), 0);
                if (!faulted && !cut) check_starts(c, 0, local_start);
                if (log_local_start_offset(c->l) == local_start) check_starts(c, 0, local_start);
            }
            copy_destroy(c);
        }
}

static void dropping_fails_at_every_point(void **state) { fail_at_every_point(drop_some, 15); }
static void starting_over_fails_at_every_point(void **state) { fail_at_every_point(start_over, 40); }

static void only_whole_segments_are_exported(void **state) {
    struct copy *c = tiered_log();
    struct segment_export x;
    assert_int_equal(fs_unlink(sim_disk_fs(c->disk), copy_path(10, ".snapshot")), 0);
    assert_int_equal(log_export_segment(c->l, 6, &never, &x), 0);
    assert_true(x.base == 5 && x.end == 10 && x.max_timestamp == COPY_NOW + 9 && x.epochs.n == 2);
    assert_true(x.epochs.at[0].offset == 5 && x.epochs.at[1].offset == 7);
    assert_string_equal(x.indexes.s + x.manifest.indexes[REMOTE_LEADER_EPOCHS].position, "0\n2\n1 0\n4 7\n");
    assert_true(copy_has_file(c, copy_path(10, ".snapshot")));
    segment_export_free(&x);

    assert_int_equal(log_export_segment(c->l, 20, &never, &x), OE_NOTFOUND);
    segment_export_free(&x);

    copy_overwrite(c, 10, "rot", 3, BATCH_BYTES + 80);
    assert_int_equal(log_export_segment(c->l, 10, &never, &x), OE_CORRUPT);
    assert_true(log_needs_repair(c->l));
    segment_export_free(&x);
    copy_destroy(c);
}

static void a_move_keeps_the_remote_part(void **state) {
    struct copy *c = tiered_log();
    struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/e", .config = &c->config};
    struct log_config own;
    struct logdir *to;
    struct log *future;
    int64_t moved = 1;
    drop(c, 10);

    assert_int_equal(logdir_open(&o, &to), 0);
    assert_int_equal(log_move_begin(c->l, to, &own, &future), 0);
    while (moved) assert_int_equal(log_move_some(c->l, future, 500, c->codec, COPY_NOW, &moved), 0);
    drop(c, 15);
    assert_int_equal(log_move_finish(c->l, future, true, COPY_NOW), 0);

    assert_ptr_equal(log_dir(c->l), to);
    check_starts(c, 0, 15);
    logdir_abandon(to);
    copy_destroy(c);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_start_outlives_every_kind_of_stop),
                                       cmocka_unit_test(retention_is_not_the_logs_business),
                                       cmocka_unit_test(another_history_is_not_dropped),
                                       cmocka_unit_test(dropping_fails_at_every_point),
                                       cmocka_unit_test(starting_over_fails_at_every_point),
                                       cmocka_unit_test(only_whole_segments_are_exported),
                                       cmocka_unit_test(a_move_keeps_the_remote_part)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
