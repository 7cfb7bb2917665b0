/* A start misses the segments that somebody else has removed, and none that the node has deleted itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/io/sim/sim_disk.h"
#include "copies.h"
#include "node/storage/directory/logdir.h"

/* Its segments begin at 0, 5, 10, 15 and 20. */
static struct copy *checkpointed(bool compacted) {
    struct copy *c = copy_create(5);
    c->config.cleanup_compact = compacted;
    copy_append(c, 1, 22);
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    assert_int_equal(logdir_checkpoint(c->d), 0);
    return c;
}

/* The two first segments expire, and their files are deleted. */
static void expire(struct copy *c) {
    c->config.retention_bytes = 12 * BATCH_BYTES;
    log_retain(c->l, COPY_NOW);
    logdir_tick(c->d, COPY_NOW + 2 * c->config.file_delete_delay_ms, 0);
}

static void a_removed_segment_is_missed(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++)
        for (int compacted = 0; compacted < 2; compacted++) {
            struct copy *c = checkpointed(compacted);
            expire(c);
            copy_stop(c, how);
            sim_disk_remove(c->disk, copy_path(compacted ? 15 : 10, ".log"));

            copy_start(c);
            assert_true(log_lacks_files(c->l));
            assert_int_equal(logdir_clean_epoch(c->d), -1);

            copy_stop(c, STOP_CLEAN); /* only once */
            copy_start(c);
            assert_int_equal(logdir_clean_epoch(c->d), 1);
            copy_destroy(c);
        }
}

/* A power cut may take the last batches of one segment, and leave the next segment whole. */
static void a_compacted_log_takes_no_loss_for_a_usual_gap(void **state) {
    for (int loses = 0; loses < 2; loses++) {
        struct copy *c = checkpointed(true);
        copy_append(c, 1, 10);
        copy_stop(c, STOP_POWER_CUT);
        if (loses) copy_overwrite(c, 25, NULL, 0, 2 * BATCH_BYTES);

        copy_start(c);
        assert_int_equal(log_lacks_files(c->l), loses);
        assert_int_equal(log_end_offset(c->l), 32);
        copy_destroy(c);
    }
}

static void a_log_that_is_not_opened_stays_listed(void **state) {
    struct copy *c = checkpointed(false);
    struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
    struct log *other;
    copy_stop(c, STOP_CLEAN);

    assert_int_equal(logdir_open(&o, &c->d), 0);
    assert_int_equal(logdir_create_log(c->d, "u", 0, NULL, &c->config, &other), 0);
    copy_append(&(struct copy){.l = other, .codec = c->codec}, 1, 1);
    copy_stop(c, STOP_CLEAN);

    sim_disk_remove(c->disk, copy_path(0, ".log"));
    copy_start(c);
    assert_true(log_lacks_files(c->l));
    copy_destroy(c);
}

static void what_another_broker_has_deleted_is_not_missed(void **state) {
    struct copy *c = checkpointed(false);
    copy_stop(c, STOP_CLEAN);
    sim_disk_remove(c->disk, copy_path(0, ".log"));
    assert_int_equal(fs_set_mtime(sim_disk_fs(c->disk), "/d/recovery-point-offset-checkpoint", COPY_NOW + 1),
                     0);

    copy_start(c);
    assert_false(log_lacks_files(c->l));
    assert_int_equal(logdir_clean_epoch(c->d), 1);
    copy_destroy(c);
}

static void start_over(struct copy *c) {
    log_truncate_fully(c->l, 30, COPY_NOW);
    logdir_tick(c->d, COPY_NOW + 2 * c->config.file_delete_delay_ms, 0);
}

/* Opening a log deletes its .deleted files. */
static void expire_and_reopen(struct copy *c) {
    c->config.retention_bytes = 12 * BATCH_BYTES;
    log_retain(c->l, COPY_NOW);
    log_close_idle(c->l, COPY_NOW);
    log_open(c->l, COPY_NOW);
}

static void make_anew(struct copy *c) {
    if (logdir_delete_log(c->l, COPY_NOW) || logdir_create_log(c->d, "t", 0, NULL, &c->config, &c->l)) return;
    log_truncate_fully(c->l, 30, COPY_NOW);
}

/* The power is cut at each point of the step, and once more after the recovery. */
static void no_deletion_of_its_own_is_missed(void **state) {
    void (*const steps[])(struct copy *) = {expire, start_over, expire_and_reopen, make_anew};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        for (int n = 1, faulted = true; faulted; n++) {
            struct copy *c = checkpointed(false);
            struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
            sim_disk_fault_at(c->disk, n, SIM_POWER_CUT);
            steps[i](c);
            faulted = sim_disk_faulted(c->disk);
            sim_disk_fault_at(c->disk, 0, SIM_NONE);

            for (int cut = 0; cut < 2; cut++) {
                if (cut || !faulted) sim_disk_cut(c->disk);
                logdir_abandon(c->d);
                sim_disk_restart(c->disk);
                assert_int_equal(logdir_open(&o, &c->d), 0);
                if (!(c->l = logdir_find(c->d, "t-0"))) continue;

                assert_int_equal(log_open(c->l, COPY_NOW), 0);
                assert_false(log_lacks_files(c->l));
                assert_int_equal(fs_sync_all(sim_disk_fs(c->disk), "/d"), 0);
            }
            copy_destroy(c);
        }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_removed_segment_is_missed),
                                       cmocka_unit_test(a_compacted_log_takes_no_loss_for_a_usual_gap),
                                       cmocka_unit_test(a_log_that_is_not_opened_stays_listed),
                                       cmocka_unit_test(what_another_broker_has_deleted_is_not_missed),
                                       cmocka_unit_test(no_deletion_of_its_own_is_missed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
