/* Which functions wait for the disk, how often, and what is then durable. Every fetch takes a log's state
 * lock, so a function that waits must not hold it. On a busy disk that can take seconds. */
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "appending.h"
#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "deleting.h"
#include "kafka/record/batch.h"
#include "kafka/record/compress.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/remote_part.h"
#include "node/storage/repair/damage.h"

static const int64_t now = INT64_C(1700000000000);

struct env {
    struct sim_disk *disk;
    struct logdir *d;
    struct log *l;
    struct log_config config;
    struct codec *codec;
    int waits, locked; /* how often it waited for the disk, and how often with the lock held */
    int32_t epoch;     /* the epoch of the records that arrive during a flush */
    int64_t ticks;
};

static void takes(void *arg, bool sync) {
    struct env *e = arg;
    if (!sync) return;
    e->waits++;
    if (pthread_mutex_trylock(&e->l->state_lock.os))
        e->locked++;
    else
        pthread_mutex_unlock(&e->l->state_lock.os);
}

static int64_t clock_of(void *arg) { return now; }

static int setup(void **state) {
    struct env *e = calloc(1, sizeof *e);
    struct uuid id = {{1, 2, 3}};
    *e = (struct env){.disk = sim_disk_create(1), .config = LOG_CONFIG_DEFAULT, .codec = codec_create()};
    struct logdir_options o = {.fs = sim_disk_fs(e->disk), .path = "/d", .config = &e->config, .now_ms = now};
    assert_int_equal(logdir_open(&o, &e->d), 0);
    assert_int_equal(logdir_create_log(e->d, "t", 0, &id, &e->config, &e->l), 0);
    struct sim_disk_machine m = {.takes = takes, .clock = clock_of, .arg = e};
    sim_disk_in_machine(e->disk, &m);
    *state = e;
    return 0;
}

static int teardown(void **state) {
    struct env *e = *state;
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});
    logdir_abandon(e->d);
    sim_disk_destroy(e->disk);
    codec_destroy(e->codec);
    free(e);
    return 0;
}

static void append_to(struct env *e, struct log *l, int32_t epoch) {
    assert_int_equal(append_record(l, e->codec, epoch, now, 1), 0);
}

static void append(struct env *e, int32_t epoch) { append_to(e, e->l, epoch); }

static void a_topic_is_deleted(void **state) {
    struct env *e = *state;
    append(e, 1);
    e->waits = e->locked = 0;
    logdir_hold(e->l);
    assert_int_equal(logdir_delete_log(e->l, now), 0);
    assert_true(e->waits > 0);
    assert_int_equal(e->locked, 0);
    logdir_release(e->l);
}

/* The disk's own calls, and the test whose deletions are counted as waits. */
static const struct fs_ops *disk_ops;
static struct env *deleting_env;

static int counted_unlink(struct fs *fs, const char *path) {
    takes(deleting_env, true);
    return disk_ops->unlink(fs, path);
}

/* A power cut can tear the snapshots at both ends of a segment, and retention can make that the first. */
static void tiering_deletes_a_damaged_first_snapshot(void **state) {
    static const _Atomic bool never;
    struct env *e = deleting_env = *state;
    char first[LOG_PATH], next[LOG_PATH];
    e->config.segment_bytes = 300;
    for (int i = 0; i < 20; i++) append(e, 1);

    log_lock(e->l);
    int64_t base = e->l->open->segments[1].base;
    log_file_path(e->l, base, ".snapshot", first);
    log_file_path(e->l, e->l->open->segments[2].base, ".snapshot", next);
    log_set_high_watermark(e->l, log_end_offset(e->l));
    assert_int_equal(log_delete_records(e->l, base), 0);
    assert_int_equal(log_remove_segments(e->l, 0, 1, now), 0);
    log_unlock(e->l);
    sim_disk_flip(e->disk, first, 4, 1);
    sim_disk_flip(e->disk, next, 4, 1);

    struct fs *fs = sim_disk_fs(e->disk);
    struct fs_ops counting = *(disk_ops = fs->ops);
    struct segment_export exported;
    struct fs_stat st;
    counting.unlink = counted_unlink;
    fs->ops = &counting;
    e->waits = e->locked = 0;
    assert_int_equal(log_export_segment(e->l, base, &never, &exported), 0);
    segment_export_free(&exported);
    fs->ops = disk_ops;

    assert_int_equal(fs_stat(fs, first, &st), OE_NOTFOUND);
    assert_true(e->waits > 0);
    assert_int_equal(e->locked, 0);
}

static void *release(void *log) {
    logdir_release(log);
    return NULL;
}

/* The test holds the log's lock, so the thread that frees the log stands still after its last pin. */
static void a_log_that_is_being_freed_is_not_due_for_a_flush(void **state) {
    struct env *e = *state;
    pthread_t freer;
    e->config.segment_bytes = 300;
    for (int i = 0; i < 20; i++) append(e, 1);
    logdir_hold(e->l);
    assert_int_equal(logdir_delete_log(e->l, now), 0);
    assert_true(heap_has(&e->l->flush_at));

    log_lock(e->l);
    assert_int_equal(pthread_create(&freer, NULL, release, e->l), 0);
    while (atomic_load(&e->l->pins)) sched_yield();
    mutex_lock(&e->d->lock);
    bool is_due = heap_has(&e->l->flush_at);
    mutex_unlock(&e->d->lock);
    log_unlock(e->l);

    pthread_join(freer, NULL);
    assert_false(is_due);
}

static void a_log_is_flushed(void **state) {
    struct env *e = *state;
    for (int32_t epoch = 1; epoch <= 3; epoch++) {
        append(e, epoch);
        e->waits = e->locked = 0;
        assert_int_equal(log_flush(e->l, now), 0);
        assert_true(e->waits > 0);
        assert_int_equal(e->locked, 0);
    }
}

/* The same after an election whose epoch is not in the checkpoint yet. */
static void who_appends_does_not_wait(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 300; /* a segment ends with each few batches: all that it needs is written */
    for (int32_t epoch = 1; epoch <= 3; epoch++) {
        append(e, epoch);
        assert_int_equal(log_flush(e->l, now), 0);
        e->waits = 0;
        for (int i = 0; i < 20; i++) append(e, epoch + 1);
        assert_int_equal(e->waits, 0);
    }
    assert_true(log_segment_count(e->l) > 3);
}

static void open_dir(struct env *e) {
    struct logdir_options o = {.fs = sim_disk_fs(e->disk), .path = "/d", .config = &e->config, .now_ms = now};
    assert_int_equal(logdir_open(&o, &e->d), 0);
}

static void lose_power(struct env *e) {
    logdir_abandon(e->d);
    sim_disk_cut(e->disk);
    sim_disk_restart(e->disk);
    open_dir(e);
    e->l = logdir_find(e->d, "t-0");
    assert_non_null(e->l);
}

/* Retention, for example, leaves an empty segment, and idle logs are closed. There is nothing to flush, but
 * the segment's name is not durable yet. Records that are flushed to it later must survive a power cut. */
static void a_flush_covers_names_of_before(void **state) {
    struct env *e = *state;
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});
    for (int64_t n = 1; n <= 16; n++) {
        log_lock(e->l);
        assert_int_equal(log_open(e->l, now), 0);
        assert_int_equal(log_roll(e->l, now), 0);
        assert_int_equal(log_close_idle(e->l, now), 0);
        log_unlock(e->l);
        append(e, 1);
        assert_int_equal(log_flush(e->l, now), 0);
        lose_power(e);
        log_lock(e->l);
        assert_int_equal(log_open(e->l, now), 0);
        assert_int_equal(log_end_offset(e->l), n);
        log_unlock(e->l);
    }
}

/* A follower truncates records that its new leader does not have, and writes batches of the same length over
 * them. */
static void nothing_that_was_cut_off_comes_back(void **state) {
    struct env *e = *state;
    enum { KEPT = 4, ALL = 40, ROUNDS = 20 };
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});
    for (int i = 0; i < KEPT; i++) append(e, 1);
    for (int32_t epoch = 2; epoch < 2 * ROUNDS; epoch += 2) {
        e->config.segment_bytes = epoch % 4 ? 300 : 1 << 20;
        for (int i = KEPT; i < ALL; i++) append(e, epoch);
        assert_int_equal(log_flush(e->l, now), 0);
        log_lock(e->l);
        assert_int_equal(log_truncate_to(e->l, KEPT, now), 0);
        log_unlock(e->l);
        for (int i = KEPT; i < ALL; i++) append(e, epoch + 1);
        lose_power(e);
        log_lock(e->l);
        assert_int_equal(log_open(e->l, now), 0);
        for (int64_t at = KEPT; at < log_end_offset(e->l); at++)
            assert_int_equal(log_epoch_for_offset(e->l, at), epoch + 1);
        assert_int_equal(log_truncate_to(e->l, KEPT, now), 0);
        log_unlock(e->l);
    }
}

static void appends_meanwhile(void *arg, bool sync) {
    struct env *e = arg;
    if (!sync || e->waits || pthread_mutex_trylock(&e->l->turn.os)) return;
    pthread_mutex_unlock(&e->l->turn.os);
    e->waits++;
    for (int i = 0; i < 20; i++) append(e, e->epoch);
}

static void flush_while_it_grows(struct env *e, int32_t epoch) {
    e->epoch = epoch;
    e->waits = 0;
    e->config.segment_bytes = 300; /* as in who_appends_does_not_wait */
    sim_disk_in_machine(e->disk,
                        &(struct sim_disk_machine){.takes = appends_meanwhile, .clock = clock_of, .arg = e});
    assert_int_equal(log_flush(e->l, now), 0);
    assert_int_equal(e->waits, 1);
    assert_int_equal(log_end_offset(e->l), 21);
    assert_int_equal(log_epoch_for_offset(e->l, 20), epoch);
}

static void a_new_log_is_flushed(void **state) {
    append(*state, 0);
    flush_while_it_grows(*state, 0);
}

/* The node was elected, and deposed before it had written a record. Its epoch is in the checkpoint, and must
 * be removed. */
static void a_log_that_lost_an_epoch_is_flushed(void **state) {
    struct env *e = *state;
    append(e, 1);
    log_lock(e->l);
    assert_int_equal(log_assign_epoch(e->l, 2), 0);
    assert_int_equal(log_persist(e->l, false), 0);
    assert_int_equal(log_truncate_to(e->l, log_end_offset(e->l), now), 0);
    log_unlock(e->l);
    flush_while_it_grows(e, 1);
}

static void is_elected_meanwhile(void *arg, bool sync) {
    struct env *e = arg;
    if (!sync || e->waits || pthread_mutex_trylock(&e->l->turn.os)) return;
    e->waits++;
    assert_int_equal(log_assign_epoch(e->l, e->epoch), 0);
    pthread_mutex_unlock(&e->l->turn.os);
}

/* The node was elected twice, the second time during the flush that wrote the first epoch, and wrote no
 * record in either. Then it follows a leader of an earlier epoch. */
static void an_epoch_that_was_taken_away_is_not_there_after_a_kill(void **state) {
    struct env *e = *state;
    append(e, 1);
    log_lock(e->l);
    assert_int_equal(log_persist(e->l, false), 0);
    assert_int_equal(log_assign_epoch(e->l, 3), 0);
    log_unlock(e->l);
    e->epoch = 4;
    e->waits = 0;
    sim_disk_in_machine(
        e->disk, &(struct sim_disk_machine){.takes = is_elected_meanwhile, .clock = clock_of, .arg = e});
    assert_int_equal(log_flush(e->l, now), 0);
    assert_int_equal(e->waits, 1);
    log_lock(e->l);
    assert_int_equal(log_truncate_to(e->l, 1, now), 0);
    log_unlock(e->l);
    append(e, 2);
    log_lock(e->l);
    assert_int_equal(log_persist(e->l, false), 0);
    log_unlock(e->l);
    logdir_abandon(e->d);
    open_dir(e);
    e->l = logdir_find(e->d, "t-0");
    log_lock(e->l);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_epoch_for_offset(e->l, 1), 2);
    log_unlock(e->l);
}

static int64_t clock_that_ticks(void *arg) {
    struct env *e = arg;
    return now + ++e->ticks;
}

static void is_made_again_meanwhile(void *arg, bool sync) {
    struct env *e = arg;
    struct uuid id = {{4, 5, 6}};
    if (e->waits || !e->l->cut_known) return; /* a wait of the calls below, or too early */
    e->waits++;
    assert_int_equal(logdir_delete_log(e->l, now), 0);
    assert_int_equal(logdir_create_log(e->d, "t", 0, &id, &e->config, &e->l), 0);
    append(e, 1);
}

/* A checkpoint takes long because some log is being recovered. It contains the old topic, but its file is
 * newer than the new topic. */
static void a_topic_is_made_again_during_a_checkpoint(void **state) {
    struct env *e = *state;
    for (int i = 0; i < 10; i++) append(e, 1);
    log_lock(e->l);
    log_set_high_watermark(e->l, 10);
    assert_int_equal(log_delete_records(e->l, 5), 0);
    log_unlock(e->l);
    e->waits = 0;
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){
                                     .takes = is_made_again_meanwhile, .clock = clock_that_ticks, .arg = e});
    assert_int_equal(logdir_checkpoint(e->d), 0);
    assert_true(e->waits > 0);
    logdir_abandon(e->d);
    open_dir(e);
    e->l = logdir_find(e->d, "t-0");
    log_lock(e->l);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_start_offset(e->l), 0);
    assert_int_equal(log_end_offset(e->l), 1);
    log_unlock(e->l);
}

/* A clean stop takes only a few syncs, whatever was elected since the start, and Kafka's files then have
 * everything. */
static void a_stop_does_not_wait_for_each_log(void **state) {
    struct env *e = *state;
    enum { LOGS = 50, FEW = 20 };
    struct uuid id = {{1, 2, 3}};
    struct log *l;
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});
    for (int i = 1; i < LOGS; i++) assert_int_equal(logdir_create_log(e->d, "t", i, &id, &e->config, &l), 0);
    for (int32_t epoch = 1; epoch <= 3; epoch++) {
        for (int i = 0; i < LOGS; i++) {
            char name[16];
            snprintf(name, sizeof name, "t-%d", i);
            append_to(e, logdir_find(e->d, name), epoch);
        }
        int64_t before = sim_disk_syncs(e->disk);
        assert_int_equal(logdir_close(e->d, now), 0);
        assert_true(sim_disk_syncs(e->disk) - before < FEW);
        open_dir(e);
        assert_true(logdir_was_clean(e->d));
    }
    l = logdir_find(e->d, "t-7");
    log_lock(l);
    assert_int_equal(log_open(l, now), 0);
    for (int32_t epoch = 1; epoch <= 3; epoch++) assert_int_equal(log_epoch_for_offset(l, epoch - 1), epoch);
    log_unlock(l);
}

/* ---- readers beside a writer ---- */

static int read_first(struct log *l) {
    struct log_slice slice;
    int err = log_read(l, 0, 1000, INT64_MAX, true, NULL, &slice);
    assert_true(err || slice.len > 0);
    file_unref(slice.file);
    return err;
}

/* Rolls, and calls `meanwhile` in each read or write of a file. */
static void roll_with(struct env *e, void (*meanwhile)(void *arg, bool sync)) {
    e->waits = 0;
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.takes = meanwhile, .clock = clock_of, .arg = e});
    log_lock(e->l);
    log_admit_readers(e->l);
    assert_int_equal(log_roll(e->l, now), 0);
    log_unlock(e->l);
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});
}

static void reads_meanwhile(void *arg, bool sync) {
    struct env *e = arg;
    if (!log_lock_to_read_within(e->l, 0)) return; /* this is the reader's own read */
    assert_int_equal(log_end_offset(e->l), 20);
    assert_int_equal(read_first(e->l), 0);
    log_unlock(e->l);

    assert_false(log_lock_within(e->l, 0));
    e->waits++;
}

static void a_roll_admits_only_readers(void **state) {
    struct env *e = *state;
    for (int i = 0; i < 20; i++) append(e, 1);

    roll_with(e, reads_meanwhile);
    assert_int_equal(e->waits, 3); /* the time index, the snapshot, the checksums */
}

static void sees_no_queued_batch(void *arg, bool sync) {
    struct env *e = arg;
    if (!log_try_lock_to_read(e->l)) return; /* this is the reader's own read */
    assert_int_equal(log_end_offset(e->l), 20);
    assert_int_equal(read_first(e->l), 0);
    log_unlock(e->l);

    assert_false(log_try_lock(e->l));
    e->waits++;
}

static void a_write_admits_readers_and_is_published_afterwards(void **state) {
    struct env *e = *state;
    for (int i = 0; i < 20; i++) append(e, 1);

    struct batch_builder batch;
    struct log_append_args args = {.leader_epoch = 1, .origin = APPEND_CLIENT, .now_ms = now};
    struct batch_options options = BATCH_OPTIONS_NONE;
    batch_builder_init(&batch, &options, 1000);
    assert_int_equal(batch_builder_add(&batch, now, "k", 1, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&batch, e->codec, &args.bytes, &args.len), 0);
    log_lock(e->l);
    log_admit_readers(e->l);
    assert_int_equal(log_append(e->l, &args, &(struct log_append_result){0}), 0);

    e->waits = 0;
    sim_disk_in_machine(
        e->disk, &(struct sim_disk_machine){.takes = sees_no_queued_batch, .clock = clock_of, .arg = e});
    assert_int_equal(log_write_queue(e->l, now), 0);
    sim_disk_in_machine(e->disk, &(struct sim_disk_machine){.clock = clock_of});

    assert_int_equal(e->waits, 1);
    assert_int_equal(log_end_offset(e->l), 21);
    log_unlock(e->l);
    batch_builder_free(&batch);
}

static void needs_a_new_index_meanwhile(void *arg, bool sync) {
    struct env *e = arg;
    if (!log_lock_to_read_within(e->l, 0)) return;
    assert_int_equal(read_first(e->l), OE_AGAIN);
    log_unlock(e->l);

    assert_true(e->l->reader_needs_turn);
    e->waits++;
}

static void fill_and_lose_first_index(struct env *e) {
    e->config.segment_bytes = 300;
    for (int i = 0; i < 20; i++) append(e, 1);
    assert_int_equal(fs_unlink(sim_disk_fs(e->disk), "/d/t-0/00000000000000000000.index"), 0);
    log_lock(e->l);
    segment_close(e->l->open->segments);
    log_unlock(e->l);
}

static void a_reader_that_must_repair_waits_for_the_roll(void **state) {
    struct env *e = *state;
    fill_and_lose_first_index(e);

    roll_with(e, needs_a_new_index_meanwhile);
    assert_true(e->waits > 0);
    assert_false(log_is_offline(e->l));

    log_lock_to_read(e->l);
    assert_int_equal(read_first(e->l), 0);
    log_unlock(e->l);
}

static void *verify_first(void *log) { return log_verify_slice(log, 0, 1000) ? NULL : log; }

/* A repair compares what it has had verified, and does not ask a second time. */
static void a_verification_that_is_turned_away_is_not_skipped(void **state) {
    struct env *e = *state;
    pthread_t verifier;
    void *succeeded;
    fill_and_lose_first_index(e);
    log_lock(e->l);
    log_admit_readers(e->l);
    assert_true(log_release_state(e->l));

    assert_int_equal(pthread_create(&verifier, NULL, verify_first, e->l), 0);
    while (!e->l->reader_needs_turn) sched_yield();
    log_retake_state(e->l, true);
    log_unlock(e->l);

    pthread_join(verifier, &succeeded);
    assert_non_null(succeeded);
    assert_non_null(e->l->open->verified);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_topic_is_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(tiering_deletes_a_damaged_first_snapshot, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_is_being_freed_is_not_due_for_a_flush, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_is_flushed, setup, teardown),
        cmocka_unit_test_setup_teardown(who_appends_does_not_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(a_flush_covers_names_of_before, setup, teardown),
        cmocka_unit_test_setup_teardown(nothing_that_was_cut_off_comes_back, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_log_is_flushed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_lost_an_epoch_is_flushed, setup, teardown),
        cmocka_unit_test_setup_teardown(an_epoch_that_was_taken_away_is_not_there_after_a_kill, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_topic_is_made_again_during_a_checkpoint, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stop_does_not_wait_for_each_log, setup, teardown),
        cmocka_unit_test_setup_teardown(a_roll_admits_only_readers, setup, teardown),
        cmocka_unit_test_setup_teardown(a_write_admits_readers_and_is_published_afterwards, setup, teardown),
        cmocka_unit_test_setup_teardown(a_reader_that_must_repair_waits_for_the_roll, setup, teardown),
        cmocka_unit_test_setup_teardown(a_verification_that_is_turned_away_is_not_skipped, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
