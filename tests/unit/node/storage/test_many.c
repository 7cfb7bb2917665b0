/* A directory of many logs: what a kill, a stop, and the question where all of them end may cost for each.
 * Work is counted, not time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "appending.h"
#include "base/io/sim/sim_disk.h"
#include "kafka/record/compress.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"

enum { LOGS = 200, FEW = 20 /* operations, whatever the number of logs */ };
static const int64_t now = INT64_C(1700000000000);

struct env {
    struct sim_disk *disk;
    struct logdir *d;
    struct log_config config;
    struct codec *codec;
    size_t most_held; /* logs, during one operation of the disk */
};

static void open_dir(struct env *e) {
    struct logdir_options o = {.fs = sim_disk_fs(e->disk), .path = "/d", .config = &e->config, .now_ms = now};
    assert_int_equal(logdir_open(&o, &e->d), 0);
}

static struct log *at(struct env *e, int i) {
    char name[16];
    snprintf(name, sizeof name, "t-%d", i);
    struct log *l = logdir_find(e->d, name);
    assert_non_null(l);
    return l;
}

static void append(struct env *e, int i, int32_t epoch) {
    assert_int_equal(append_record(at(e, i), e->codec, epoch, now, 10), 0);
}

static int setup(void **state) {
    struct env *e = calloc(1, sizeof *e);
    struct log *l;
    *e = (struct env){.disk = sim_disk_create(1), .config = LOG_CONFIG_DEFAULT, .codec = codec_create()};
    sim_disk_set_time(e->disk, now);
    open_dir(e);
    for (int i = 0; i < LOGS; i++) {
        assert_int_equal(logdir_create_log(e->d, "t", i, &(struct uuid){{1}}, &e->config, &l), 0);
        append(e, i, 1);
    }
    *state = e;
    return 0;
}

static int teardown(void **state) {
    struct env *e = *state;
    logdir_abandon(e->d);
    sim_disk_destroy(e->disk);
    codec_destroy(e->codec);
    free(e);
    return 0;
}

static void kill_it(struct env *e) {
    logdir_abandon(e->d);
    open_dir(e);
}

static void stop_it(struct env *e) {
    assert_int_equal(logdir_close(e->d, now), 0);
    open_dir(e);
}

static int recover(struct env *e) {
    int rounds = 1;
    while (logdir_recover_some(e->d, now, 0)) rounds++;
    return rounds;
}

static void count_held(void *arg, bool sync) {
    (void)sync;
    struct env *e = arg;
    struct hashmap_entry *x;
    size_t held = 0;
    for (size_t i = 0; (x = hashmap_next(&e->d->logs, &i));) held += ((struct log *)x->value)->pins > 0;
    if (held > e->most_held) e->most_held = held;
}
static int64_t clock_of(void *arg) {
    (void)arg;
    return now;
}

/* A round that has time for one log looks at no other, and a log's recovery waits for no disk. */
static void a_round_of_recovery_goes_on_where_the_last_one_ended(void **state) {
    struct env *e = *state;
    stop_it(e);
    for (int i = 0; i < LOGS; i++) append(e, i, 2);
    kill_it(e);
    sim_disk_in_machine(e->disk,
                        &(struct sim_disk_machine){.takes = count_held, .clock = clock_of, .arg = e});
    int64_t before = sim_disk_syncs(e->disk);
    assert_in_range(recover(e), LOGS, LOGS + 1);
    assert_in_range(sim_disk_syncs(e->disk) - before, 0, FEW);
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});
    assert_int_equal(e->most_held, 1);
    for (int i = 0; i < LOGS; i++) {
        assert_false(at(e, i)->unverified);
        assert_int_equal(log_end_offset(at(e, i)), 2);
    }
    stop_it(e);
    log_lock(at(e, 7));
    assert_int_equal(log_open(at(e, 7), now), 0);
    assert_int_equal(log_latest_epoch(at(e, 7)), 2);
    log_unlock(at(e, 7));
}

static void a_kill_costs_nothing_for_logs_that_were_not_used(void **state) {
    struct env *e = *state;
    stop_it(e);
    append(e, 7, 1);
    for (int i = 0; i < 2; i++) { /* the second time, the run before has opened none */
        kill_it(e);
        int64_t before = sim_disk_opened(e->disk);
        if (i) recover(e);
        assert_in_range(sim_disk_opened(e->disk) - before, 0, FEW);
    }
    assert_int_equal(log_end_offset(at(e, 7)), 2);
}

/* Each of its logs was led, so a new epoch has begun in it, but nothing was written. */
static void a_stop_writes_nothing_for_logs_that_were_only_read(void **state) {
    struct env *e = *state;
    stop_it(e);
    for (int32_t epoch = 2; epoch < 4; epoch++) {
        for (int i = 0; i < LOGS; i++) {
            log_lock(at(e, i));
            assert_int_equal(log_open(at(e, i), now), 0);
            assert_int_equal(log_assign_epoch(at(e, i), epoch), 0);
            log_unlock(at(e, i));
        }
        append(e, 7, epoch);
        int64_t before = sim_disk_operations(e->disk);
        stop_it(e);
        assert_in_range(sim_disk_operations(e->disk) - before, 1, 3 * FEW);
    }
    log_lock(at(e, 7));
    assert_int_equal(log_open(at(e, 7), now), 0);
    assert_int_equal(log_epoch_for_offset(at(e, 7), 0), 1);
    assert_int_equal(log_epoch_for_offset(at(e, 7), 1), 2);
    assert_int_equal(log_epoch_for_offset(at(e, 7), 2), 3);
    log_unlock(at(e, 7));
}

/* For each log at most one file is read, and only once: the file that names its topic. */
static void expect_ends(struct env *e, int64_t end) {
    int64_t before = sim_disk_opened(e->disk);
    for (int i = 0; i < 3 * LOGS; i++) {
        struct log *l = at(e, i % LOGS);
        log_set_topic_id(l, &(struct uuid){{1}});
        assert_true(log_knows_end(l));
        assert_int_equal(log_end_offset(l), end);
    }
    assert_in_range(sim_disk_opened(e->disk) - before, 0, LOGS);
}

static void the_ends_of_all_logs_are_known_at_a_start(void **state) {
    struct env *e = *state;
    kill_it(e);
    expect_ends(e, 1);
    kill_it(e);
    expect_ends(e, 1);
    recover(e);
    stop_it(e);
    expect_ends(e, 1);
    for (int i = 0; i < LOGS; i++) append(e, i, 2);
    kill_it(e);
    expect_ends(e, 2);
}

/* The process was killed after a write, before it had noted that: only the file says where the log ends. */
static void a_log_that_is_longer_than_noted_must_be_read(void **state) {
    struct env *e = *state;
    struct file *f;
    logdir_abandon(e->d);
    assert_int_equal(fs_open(sim_disk_fs(e->disk), "/d/t-7/00000000000000000000.log", FS_WRITE, &f), 0);
    assert_int_equal(file_pwrite(f, "torn", 4, file_size(f)), 0);
    file_unref(f);
    open_dir(e);
    assert_false(log_knows_end(at(e, 7)));
    assert_true(log_knows_end(at(e, 8)));
    recover(e);
    assert_int_equal(log_end_offset(at(e, 7)), 1);
}

struct marks {
    int lines;
    int64_t sum;
};

static void add_mark(void *to, const char *name, int64_t offset) {
    struct marks *marks = to;
    marks->lines++;
    marks->sum += offset;
}

static struct marks checkpoint_marks(struct env *e) {
    struct marks marks = {0};
    assert_int_equal(logdir_checkpoint_marks(e->d), 0);
    checkpoint_read(sim_disk_fs(e->disk), "/d", HIGH_WATERMARKS, add_mark, &marks);
    return marks;
}

static void commit_record(struct log *l) {
    log_lock(l);
    log_set_high_watermark(l, 1);
    log_unlock(l);
}

static void a_high_watermark_that_moves_costs_no_visit_of_all_logs(void **state) {
    struct env *e = *state;
    assert_int_equal(checkpoint_marks(e).sum, 0);

    /* Only a visit can notice these, so the sum counts the visits. */
    for (int i = 1; i < LOGS; i++) at(e, i)->high_watermark = 1;
    commit_record(at(e, 0));

    struct marks marks = checkpoint_marks(e);
    assert_int_equal(marks.lines, LOGS);
    assert_in_range(marks.sum, 1, GROUP_LOGS);
}

static void the_high_watermarks_follow_truncations_and_deletions(void **state) {
    struct env *e = *state;
    for (int i = 0; i < LOGS; i++) commit_record(at(e, i));
    assert_int_equal(checkpoint_marks(e).sum, LOGS);

    log_lock(at(e, 0));
    assert_int_equal(log_truncate_fully(at(e, 0), 0, now), 0);
    log_unlock(at(e, 0));
    assert_int_equal(logdir_begin_delete(at(e, LOGS - 1), now), 0);

    struct marks marks = checkpoint_marks(e);
    assert_int_equal(marks.lines, LOGS - 1);
    assert_int_equal(marks.sum, LOGS - 2);
}

static void a_checkpoint_skips_logs_that_were_never_written(void **state) {
    struct env *e = *state;
    struct log *l;
    for (int i = 0; i < LOGS; i++)
        assert_int_equal(logdir_create_log(e->d, "empty", i, &(struct uuid){{2}}, &e->config, &l), 0);

    sim_disk_in_machine(e->disk,
                        &(struct sim_disk_machine){.takes = count_held, .clock = clock_of, .arg = e});
    assert_int_equal(logdir_checkpoint(e->d), 0);
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});
    assert_int_equal(e->most_held, LOGS);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_round_of_recovery_goes_on_where_the_last_one_ended),
        TEST(a_kill_costs_nothing_for_logs_that_were_not_used),
        TEST(a_stop_writes_nothing_for_logs_that_were_only_read),
        TEST(the_ends_of_all_logs_are_known_at_a_start),
        TEST(a_log_that_is_longer_than_noted_must_be_read),
        TEST(a_high_watermark_that_moves_costs_no_visit_of_all_logs),
        TEST(the_high_watermarks_follow_truncations_and_deletions),
        TEST(a_checkpoint_skips_logs_that_were_never_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
