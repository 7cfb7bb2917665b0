/* What is trusted after a kill: everything, but only if nothing was changed since. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/io/process/shmem.h"
#include "deleting.h"
#include "kafka/record/batch.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/loss.h"
#include "ticking.h"

enum { EPOCH = 7, RECORDS = 40 };

struct env {
    char path[80];
    struct logdir *d;
    struct log_config config;
    struct arena arena;
    struct codec *codec;
};
static const int64_t now = 1700000000000;

static void open_dir(struct env *e) {
    struct logdir_options o = {.fs = fs_real(), .path = e->path, .config = &e->config, .now_ms = now};
    assert_int_equal(logdir_open(&o, &e->d), 0);
}

static void shell(const struct env *e, const char *what) {
    char command[600];
    snprintf(command, sizeof command, "cd %s && %s", e->path, what);
    assert_int_equal(system(command), 0);
}

/* Appends a record of 100 bytes in its own batch. A segment has about ten of them. */
static void write_one(struct env *e, struct log *l) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    char value[100] = {0};
    struct log_append_args a = {
        .leader_epoch = 1, .origin = APPEND_CLIENT, .now_ms = now, .arena = &e->arena, .codec = e->codec};
    struct log_append_result r;
    batch_builder_init(&b, &o, 1 << 20);
    assert_int_equal(batch_builder_add(&b, now, "k", 1, value, sizeof value), 0);
    assert_int_equal(batch_builder_finish(&b, e->codec, &a.bytes, &a.len), 0);
    log_lock(l);
    assert_int_equal(log_append(l, &a, &r), 0);
    assert_int_equal(log_write_queue(l, now), 0);
    log_unlock(l);
    batch_builder_free(&b);
}

static struct log *make_log(struct env *e, int partition, int records) {
    struct log *l;
    assert_int_equal(
        logdir_create_log(e->d, "t", partition, &(struct uuid){{1, (uint8_t)partition}}, &e->config, &l), 0);
    for (int i = 0; i < records; i++) write_one(e, l);
    return l;
}

static int setup(void **state) {
    struct env *e = calloc(1, sizeof *e);
    strcpy(e->path, "/tmp/ottla-marks-XXXXXX");
    assert_non_null(mkdtemp(e->path));
    e->config = LOG_CONFIG_DEFAULT;
    e->config.segment_bytes = 2000;
    arena_init(&e->arena, 64 << 20);
    e->codec = codec_create();
    open_dir(e);
    logdir_set_broker_epoch(e->d, EPOCH);
    make_log(e, 0, RECORDS);
    make_log(e, 1, 1);
    *state = e;
    return 0;
}

static int teardown(void **state) {
    struct env *e = *state;
    logdir_abandon(e->d);
    shell(e, "rm -rf \"$PWD\"");
    arena_free(&e->arena);
    codec_destroy(e->codec);
    free(e);
    return 0;
}

static int64_t end_of(struct env *e, const char *name) {
    struct log *l = logdir_find(e->d, name);
    if (!l) return -1;
    log_lock(l);
    assert_int_equal(log_open(l, now), 0);
    int64_t end = log_end_offset(l);
    log_unlock(l);
    return end;
}

/* Kills the process, runs a command, and starts the process again. */
static void kill_and(struct env *e, const char *what) {
    logdir_abandon(e->d);
    shell(e, what);
    open_dir(e);
}

/* ---- what is believed ---- */

static void nothing_has_happened(void **state) {
    struct env *e = *state;
    for (int i = 0; i < 3; i++) { /* the second time, the log was not read before */
        kill_and(e, "true");
        assert_int_equal(logdir_clean_epoch(e->d), EPOCH);
        assert_true(logdir_kept_all_writes(e->d));
        assert_false(log_must_be_read(logdir_find(e->d, "t-0")));
    }
    assert_int_equal(end_of(e, "t-0"), RECORDS);
}

/* A log that was put aside, and has its place again, is looked after like all others. */
static void a_log_that_was_taken_back(void **state) {
    struct env *e = *state;
    const struct uuid id = {{1, 0}};
    assert_int_equal(logdir_stray_log(logdir_find(e->d, "t-0")), 0);
    assert_int_equal(logdir_end_deletes(e->d), 0);
    assert_int_equal(logdir_close(e->d, now), 0);
    open_dir(e);
    logdir_set_broker_epoch(e->d, EPOCH);
    struct log *l = logdir_take_back(e->d, "t-0", &id, 0);
    assert_non_null(l);
    assert_int_equal(logdir_end_deletes(e->d), 0);
    write_one(e, l);
    assert_int_equal(end_of(e, "t-0"), RECORDS + 1);
    kill_and(e, "rm $(ls t-0/*.log | tail -n 1)");
    assert_int_equal(logdir_clean_epoch(e->d), -1);
}

/* After a power cut, a log that was not read stays unrecovered, however the next process ends. */
static void a_power_cut_and_then_a_kill(void **state) {
    struct env *e = *state;
    kill_and(e, "rm .ottla-boot");
    assert_int_equal(logdir_clean_epoch(e->d), -1);
    logdir_set_broker_epoch(e->d, EPOCH + 1);
    assert_int_equal(end_of(e, "t-1"), 1);
    kill_and(e, "true");
    assert_int_equal(logdir_clean_epoch(e->d), EPOCH + 1);
    assert_false(logdir_kept_all_writes(e->d));
    assert_true(log_must_be_read(logdir_find(e->d, "t-0")));
    assert_false(log_must_be_read(logdir_find(e->d, "t-1")));
    assert_int_equal(end_of(e, "t-0"), RECORDS);
}

static void logs_come_and_go(void **state) {
    struct env *e = *state;
    enum { MANY = 300 };
    for (int i = 2; i < MANY; i++) make_log(e, i, 1);
    assert_int_equal(logdir_delete_log(logdir_find(e->d, "t-5"), now), 0);
    make_log(e, MANY, 2);
    kill_and(e, "true");
    assert_int_equal(logdir_clean_epoch(e->d), EPOCH);
    assert_true(logdir_kept_all_writes(e->d));
    assert_int_equal(end_of(e, "t-300"), 2);
    kill_and(e, "rm -r t-300");
    assert_int_equal(logdir_clean_epoch(e->d), -1);
}

/* A log that is removed after a clean stop counts as lost at the next start, and only then. */
static void what_is_gone_is_missed_once(void **state) {
    struct env *e = *state;
    for (int kill = 0; kill < 2; kill++) {
        assert_int_equal(logdir_close(e->d, now), 0);
        shell(e, kill ? "rm -r t-0" : "rm -r t-1");
        open_dir(e);
        assert_int_equal(logdir_clean_epoch(e->d), -1);
        logdir_set_broker_epoch(e->d, EPOCH + 1);
        if (kill) {
            logdir_tick(e->d, now, 0);
            kill_and(e, "true");
        } else {
            assert_int_equal(logdir_close(e->d, now), 0);
            open_dir(e);
        }
        assert_int_equal(logdir_clean_epoch(e->d), EPOCH + 1);
    }
}

/* If a process is killed before it has told the controller of the missing logs, the next one does it. */
static void what_is_gone_is_told_by_the_next(void **state) {
    static const char *const losses[] = {"rm -r t-1", "rm $(ls t-0/*.log | tail -1)"};
    struct env *e = *state;
    for (int i = 0; i < 2; i++) {
        kill_and(e, losses[i]);
        for (int kill = 0; kill < 2; kill++) {
            assert_int_equal(logdir_clean_epoch(e->d), -1);
            kill_and(e, "true");
        }
        logdir_set_broker_epoch(e->d, EPOCH + i + 1);
        kill_and(e, "true");
        assert_int_equal(logdir_clean_epoch(e->d), EPOCH + i + 1);
    }
}

static void what_is_taken_away_is_not_missed(void **state) {
    struct env *e = *state;
    struct log *l = logdir_find(e->d, "t-0");
    log_lock(l);
    log_set_high_watermark(l, RECORDS);
    e->config.retention_bytes = 3000;
    assert_true(log_retention(l, now) > 0);
    log_unlock(l);
    kill_and(e, "true");
    assert_int_equal(logdir_clean_epoch(e->d), EPOCH);
    l = logdir_find(e->d, "t-0");
    log_lock(l);
    assert_int_equal(log_truncate_to(l, RECORDS - 12, now), 0);
    log_unlock(l);
    kill_and(e, "true");
    assert_int_equal(logdir_clean_epoch(e->d), EPOCH);
    assert_int_equal(end_of(e, "t-0"), RECORDS - 12);
}

/* ---- what is not ---- */

static void the_files_are_others(void **state) {
    static const struct {
        const char *what;
        int64_t end; /* the end of t-0; -1: there is no such log */
    } cases[] = {
        {"rm -r t-0", -1},
        {"cp -r t-0 x && rm -r t-0 && mv x t-0", RECORDS},
        {"rm t-0/00000000000000000000.log", RECORDS},
        {"truncate -s -1 t-0/00000000000000000000.log", -2},   /* an earlier segment */
        {"truncate -s -1 $(ls t-0/*.log | tail -1)", RECORDS}, /* the last segment */
        {"rm $(ls t-0/*.log | tail -1)", RECORDS},
        {"cp -p recovery-point-offset-checkpoint x && sleep 0.02 && touch x && mv x "
         "recovery-point-offset-checkpoint",
         RECORDS}, /* another broker */
        {"sed -i s/memory/boot/ .ottla-boot", RECORDS},
    };
    struct env *e = *state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(logdir_checkpoint(e->d), 0);
        kill_and(e, cases[i].what);
        assert_int_equal(logdir_clean_epoch(e->d), -1);
        assert_false(logdir_kept_all_writes(e->d));
        if (cases[i].end >= -1) assert_int_equal(end_of(e, "t-0"), cases[i].end);
        teardown(state);
        setup(state);
        e = *state;
    }
}

/* A backup of the stopped node is written over its files, with the marker of that stop. */
static void a_backup_is_put_back(void **state) {
    struct env *e = *state;
    assert_int_equal(logdir_close(e->d, now), 0);
    shell(e, "mkdir lost+found && cp -r t-1 .kafka_cleanshutdown lost+found");
    open_dir(e);
    logdir_set_broker_epoch(e->d, EPOCH + 1);
    write_one(e, logdir_find(e->d, "t-1"));
    kill_and(e, "cp -r lost+found/. .");
    for (int kill = 0; kill < 2; kill++) {
        assert_int_equal(logdir_clean_epoch(e->d), -1);
        kill_and(e, "true");
    }
    assert_int_equal(end_of(e, "t-1"), 2);
    assert_true(log_is_incomplete(logdir_find(e->d, "t-1")));
}

/* What a reader is told who reads from there on. */
static int read_from(struct env *e, const char *name, int64_t offset) {
    struct log *l = logdir_find(e->d, name);
    struct log_slice s = {0};
    log_lock(l);
    int err = log_read(l, offset, 1 << 20, log_end_offset(l), true, NULL, &s);
    log_unlock(l);
    file_unref(s.file);
    return err;
}

/* A segment in the middle is removed. The records after it stay, and its own wait for a repair. */
static void a_segment_in_the_middle_is_taken_away(void **state) {
    struct env *e = *state;
    kill_and(e, "rm $(ls t-0/*.log | sed -n 2p)");
    assert_int_equal(logdir_clean_epoch(e->d), -1);
    assert_int_equal(end_of(e, "t-0"), RECORDS);
    assert_true(log_needs_repair(logdir_find(e->d, "t-0")));
    assert_int_equal(read_from(e, "t-0", 15), OE_CORRUPT);
    assert_int_equal(read_from(e, "t-0", 25), 0);
}

/* Without checksums nobody knows the gap's range. Once it is accepted, it is a gap like any other. */
static void a_gap_that_is_accepted_stays(void **state) {
    struct env *e = *state;
    kill_and(e, "rm t-0/.ottla-checksums-* $(ls t-0/*.log | sed -n 2p)");
    struct log *l = logdir_find(e->d, "t-0");
    assert_int_equal(end_of(e, "t-0"), RECORDS);
    assert_true(log_lacks_files(l));
    log_lock(l);
    assert_int_equal(log_accept_loss(l, now), 0);
    log_unlock(l);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    for (int cut = 0; cut < 2; cut++) {
        kill_and(e, cut ? "rm .ottla-boot" : "true");
        assert_int_equal(end_of(e, "t-0"), RECORDS);
        assert_false(log_lacks_files(logdir_find(e->d, "t-0")));
    }
}

/* After a power cut, only the segments themselves show the gap. */
static void a_hole_is_found_without_the_memory(void **state) {
    struct env *e = *state;
    assert_int_equal(log_flush(logdir_find(e->d, "t-0"), now), 0);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    kill_and(e, "rm .ottla-boot $(ls t-0/*.log | sed -n 2p)");
    assert_false(log_needs_repair(logdir_find(e->d, "t-0")));
    assert_int_equal(end_of(e, "t-0"), RECORDS);
    assert_true(log_needs_repair(logdir_find(e->d, "t-0")));
    assert_int_equal(end_of(e, "t-1"), 1);
    assert_false(log_needs_repair(logdir_find(e->d, "t-1")));
}

/* It cannot be written to any more, not even that it has failed. */
static void the_disk_has_failed(void **state) {
    struct env *e = *state;
    logdir_fail(e->d, -5);
    kill_and(e, "true");
    assert_int_equal(logdir_clean_epoch(e->d), -1);
    assert_true(log_must_be_read(logdir_find(e->d, "t-0")));
}

/* Both directories name the same memory, which belongs to the first one. */
static void a_copy_of_the_directory(void **state) {
    struct env *e = *state, copy = *e;
    strcat(copy.path, "/copy");
    for (int alive = 1; alive >= 0; alive--) {
        if (!alive) logdir_abandon(e->d);
        shell(e, "mkdir copy && cp -r .ottla-boot recovery* t-* copy 2>/dev/null || true");
        open_dir(&copy);
        assert_int_equal(logdir_clean_epoch(copy.d), -1);
        assert_int_equal(end_of(&copy, "t-0"), RECORDS);
        logdir_set_broker_epoch(copy.d, EPOCH + 1);
        assert_int_equal(logdir_close(copy.d, now), 0);
        shell(e, "rm -r copy");
    }
    open_dir(e);
    assert_int_equal(logdir_clean_epoch(e->d), EPOCH);
}

/* ---- the memory itself ---- */

/* Pieces of shared memory that are this directory's. Other programs of this machine come and go. */
static int pieces(const struct env *e) {
    char command[200];
    int n = 0;
    snprintf(command, sizeof command, "cat /dev/shm/ottla-* 2>/dev/null | grep -caF %s", e->path);
    FILE *f = popen(command, "r");
    assert_non_null(f);
    assert_int_equal(fscanf(f, "%d", &n), 1);
    pclose(f);
    return n;
}

static void nothing_is_left_over(void **state) {
    struct env *e = *state;
    int before = pieces(e);
    assert_true(before > 0);
    assert_int_equal(logdir_close(e->d, now), 0);
    assert_true(pieces(e) < before);
    open_dir(e);
    assert_int_equal(logdir_clean_epoch(e->d), EPOCH);
    logdir_set_broker_epoch(e->d, EPOCH + 1);
    kill_and(e, "rm -r t-* .ottla-boot && ls -A | grep -q lock");
    assert_int_equal(pieces(e), before);
}

/* Otherwise the two could take each other's memory, and a kill would count as a power cut. */
static void a_copy_of_a_stopped_directory_gets_its_own_name(void **state) {
    struct env *e = *state, copy = *e;
    assert_int_equal(logdir_close(e->d, now), 0);
    shell(e, "cp -a \"$PWD\" \"$PWD-copy\" && cp .ottla-boot \"$PWD-copy/name\"");

    strcat(copy.path, "-copy");
    open_dir(&copy);
    logdir_set_broker_epoch(copy.d, EPOCH + 1);
    assert_int_equal(logdir_close(copy.d, now), 0);
    open_dir(e);
    logdir_set_broker_epoch(e->d, EPOCH + 1);

    shell(e, "cmp .ottla-boot \"$PWD-copy/name\" && ! cmp -s .ottla-boot \"$PWD-copy/.ottla-boot\"");
    shell(&copy, "rm -r \"$PWD\"");
}

/* Another node of this machine has created its file, and is about to lock it. */
static void memory_that_is_being_made_is_no_leftover(void **state) {
    char path[64], command[100];
    snprintf(path, sizeof path, "/dev/shm/ottla-new-%d", (int)getpid());
    snprintf(command, sizeof command, "umask 077; : > %s", path);
    kill_and(*state, command);
    assert_int_equal(unlink(path), 0);
}

/* It deletes memory whose first 8 bytes it does not know, and believes it unless the next 4 are zero. */
static void an_earlier_version_neither_deletes_nor_believes_it(void **state) {
    struct env *e = *state;
    kill_and(e, "printf 'ottla 1\\0\\0\\0\\0\\0' | cmp -n 12 - /dev/shm/ottla-$(cut -d' ' -f2 .ottla-boot)");
    assert_int_equal(logdir_clean_epoch(e->d), EPOCH);
}

/* Other programs may write to the file by mistake. */
static void nonsense_is_left(void **state) {
    struct env *e = *state;
    for (int n = 0; n < 5000; n += 1000) {
        char command[300];
        snprintf(command, sizeof command,
                 "f=/dev/shm/ottla-$(cut -d' ' -f2 .ottla-boot); head -c %d $f > x; head -c 6000 "
                 "/dev/urandom >> x; "
                 "cat x > $f; rm x",
                 n);
        kill_and(e, command);
        assert_int_equal(end_of(e, "t-0"), RECORDS);
        logdir_set_broker_epoch(e->d, EPOCH);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(nothing_has_happened, setup, teardown),
        cmocka_unit_test_setup_teardown(a_power_cut_and_then_a_kill, setup, teardown),
        cmocka_unit_test_setup_teardown(logs_come_and_go, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_was_taken_back, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_gone_is_missed_once, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_gone_is_told_by_the_next, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_taken_away_is_not_missed, setup, teardown),
        cmocka_unit_test_setup_teardown(the_files_are_others, setup, teardown),
        cmocka_unit_test_setup_teardown(a_backup_is_put_back, setup, teardown),
        cmocka_unit_test_setup_teardown(a_segment_in_the_middle_is_taken_away, setup, teardown),
        cmocka_unit_test_setup_teardown(a_gap_that_is_accepted_stays, setup, teardown),
        cmocka_unit_test_setup_teardown(a_hole_is_found_without_the_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(the_disk_has_failed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_copy_of_the_directory, setup, teardown),
        cmocka_unit_test_setup_teardown(a_copy_of_a_stopped_directory_gets_its_own_name, setup, teardown),
        cmocka_unit_test_setup_teardown(nothing_is_left_over, setup, teardown),
        cmocka_unit_test_setup_teardown(memory_that_is_being_made_is_no_leftover, setup, teardown),
        cmocka_unit_test_setup_teardown(an_earlier_version_neither_deletes_nor_believes_it, setup, teardown),
        cmocka_unit_test_setup_teardown(nonsense_is_left, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
