/* Moves a log between directories, on a simulated disk that loses power at each point of the move. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/sim/sim_disk.h"
#include "base/log.h"
#include "deleting.h"
#include "kafka/record/batch.h"
#include "kafka/record/compress.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/move.h"
#include "node/storage/log_internal.h"
#include "node/storage/remote_part.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/rewinds.h"
#include "ticking.h"

static const int64_t start = INT64_C(1700000000000);

struct env {
    struct sim_disk *disk;
    struct logdir *a, *b;
    struct log *l;
    struct log_config config, own;
    struct codec *codec;
    int64_t now, flushed; /* flushed: the log was durable up to here */
    int32_t epoch;
};

static int open_dirs(struct env *e) {
    struct logdir_options o = {.fs = sim_disk_fs(e->disk), .config = &e->config, .now_ms = e->now};
    o.path = "/a";
    int err = logdir_open(&o, &e->a);
    o.path = "/b";
    return err ? err : logdir_open(&o, &e->b);
}

static void begin(struct env *e, uint64_t seed) {
    log_set_level(LOG_FATAL);
    *e = (struct env){.now = start, .disk = sim_disk_create(seed), .config = LOG_CONFIG_DEFAULT, .epoch = 3};
    sim_disk_set_time(e->disk, e->now);
    e->config.segment_bytes = 600;
    e->codec = codec_create();
    assert_int_equal(open_dirs(e), 0);
    struct uuid id = {{1, 2, 3}};
    assert_int_equal(logdir_create_log(e->a, "t", 0, &id, &e->config, &e->l), 0);
}

static void end(struct env *e) {
    logdir_abandon(e->a);
    logdir_abandon(e->b);
    sim_disk_destroy(e->disk);
    codec_destroy(e->codec);
}

/* Appends n records, each in its own batch; 0 or an error. */
static int append(struct env *e, int n) {
    int err = 0;
    for (int i = 0; i < n && !err; i++) {
        struct batch_options o = BATCH_OPTIONS_NONE;
        struct batch_builder b;
        struct arena a;
        uint8_t *bytes;
        size_t size;
        char value[64];
        struct log_append_result r;
        arena_init(&a, 1 << 20);
        batch_builder_init(&b, &o, 1 << 20);
        snprintf(value, sizeof value, "value %d %40d", i, i);
        assert_int_equal(batch_builder_add(&b, e->now, "k", 1, value, strlen(value)), 0);
        assert_int_equal(batch_builder_finish(&b, e->codec, &bytes, &size), 0);
        struct log_append_args args = {.bytes = bytes,
                                       .len = size,
                                       .leader_epoch = e->epoch,
                                       .origin = APPEND_CLIENT,
                                       .now_ms = e->now,
                                       .arena = &a,
                                       .codec = e->codec};
        log_lock(e->l);
        err = log_append(e->l, &args, &r);
        if (!err) err = log_write_queue(e->l, e->now);
        if (!err) log_set_high_watermark(e->l, log_end_offset(e->l));
        log_unlock(e->l);
        batch_builder_free(&b);
        arena_free(&a);
    }
    return err;
}

static int flush(struct env *e) {
    int64_t to = log_end_offset(e->l);
    int err = log_flush(e->l, e->now);
    if (!err) e->flushed = to;
    return err;
}

/* Moves the log to /b while more records are written; 0 or an error. */
static int move(struct env *e) {
    struct log *f;
    int64_t moved;
    int err = log_move_begin(e->l, e->b, &e->own, &f);
    if (err) return err;
    for (int step = 0; !err && step < 100; step++) {
        err = log_move_some(e->l, f, 500, e->codec, e->now, &moved);
        if (!err && step == 2) err = append(e, 2);
        if (!err && step == 3) err = flush(e);
        if (err || moved > 0) continue;
        err = log_move_finish(e->l, f, step > 20, e->now);
        if (!err) return 0;
        if (err == OE_AGAIN) err = 0;
    }
    log_move_cancel(e->l, f, e->now);
    return err ? err : OE_AGAIN;
}

/* Offsets are without gaps from the log's start to its end. */
static void check_log(struct env *e, struct log *l, int64_t least_end) {
    log_lock(l);
    assert_int_equal(log_open(l, e->now), 0);
    assert_true(log_end_offset(l) >= least_end);
    for (int64_t at = log_start_offset(l); at < log_end_offset(l);) {
        struct log_slice s;
        assert_int_equal(log_read(l, at, 1, log_end_offset(l), true, NULL, &s), 0);
        assert_int_equal(s.offset, at);
        uint8_t bytes[1000];
        assert_true(s.len <= sizeof bytes);
        assert_int_equal(file_pread(s.file, bytes, s.len, s.position), s.len);
        assert_int_equal(batch_check(bytes, s.len), 0);
        file_unref(s.file);
        at++;
    }
    log_unlock(l);
}

static void a_log_moves_while_it_is_written(void **state) {
    struct env e;
    begin(&e, 1);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(flush(&e), 0);
    log_lock(e.l);
    assert_int_equal(log_delete_records(e.l, 3), 0);
    log_unlock(e.l);
    assert_int_equal(move(&e), 0);
    assert_ptr_equal(log_dir(e.l), e.b);
    assert_ptr_equal(logdir_find(e.b, "t-0"), e.l);
    assert_null(logdir_find(e.a, "t-0"));
    assert_int_equal(logdir_count(e.b), 1);
    log_lock(e.l);
    assert_int_equal(log_start_offset(e.l), 3);
    assert_int_equal(log_end_offset(e.l), 22);
    assert_int_equal(log_high_watermark(e.l), 22);
    assert_int_equal(log_latest_epoch(e.l), 3);
    log_unlock(e.l);
    check_log(&e, e.l, 22);
    assert_int_equal(append(&e, 5), 0);
    check_log(&e, e.l, 27);
    e.b = e.a; /* and back again */
    struct logdir *away = log_dir(e.l);
    assert_int_equal(move(&e), 0);
    check_log(&e, e.l, 29);
    logdir_tick(e.a, e.now + 100000, 0);
    logdir_tick(away, e.now + 100000, 0);
    e.b = away;
    end(&e);
}

/* segment.bytes was reduced after the batches were written. */
static void batches_larger_than_a_segment_move(void **state) {
    struct env e;
    begin(&e, 1);
    assert_int_equal(append(&e, 3), 0); /* few, so that it moves before move() writes more */
    e.config.segment_bytes = 50;
    assert_int_equal(move(&e), 0);
    assert_ptr_equal(log_dir(e.l), e.b);
    check_log(&e, e.l, 3);
    end(&e);
}

static void an_empty_log_moves(void **state) {
    struct env e;
    struct log *f;
    int64_t moved;
    begin(&e, 2);
    log_lock(e.l);
    assert_int_equal(log_assign_epoch(e.l, 4), 0);
    log_unlock(e.l);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    assert_true(log_is_future(f));
    assert_int_equal(log_move_some(e.l, f, 100, e.codec, e.now, &moved), 0);
    assert_int_equal(moved, 0);
    assert_int_equal(log_move_finish(e.l, f, false, e.now), 0);
    assert_ptr_equal(log_dir(e.l), e.b);
    assert_int_equal(log_latest_epoch(e.l), 4);
    assert_int_equal(append(&e, 2), 0);
    check_log(&e, e.l, 2);
    end(&e);
}

static void count_syncs(void *n, bool sync) { *(int *)n += sync; }

/* One request may cancel thousands of moves, and its thread must wait for the disk only once. */
static void one_that_is_given_up_leaves_nothing(void **state) {
    struct env e;
    int syncs = 0;
    struct log *f;
    int64_t moved;
    begin(&e, 3);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    assert_int_equal(log_move_some(e.l, f, 300, e.codec, e.now, &moved), 0);
    assert_true(moved > 0);
    assert_int_equal(log_move_finish(e.l, f, true, e.now), OE_AGAIN);
    sim_disk_in_machine(e.disk, &(struct sim_disk_machine){.takes = count_syncs, .arg = &syncs});
    log_move_cancel(e.l, f, e.now);
    assert_int_equal(syncs, 0);
    assert_int_equal(logdir_end_deletes(e.b), 0);
    assert_int_equal(syncs, 1);
    sim_disk_in_machine(e.disk, &(struct sim_disk_machine){0});
    assert_int_equal(logdir_count(e.b), 0);
    check_log(&e, e.l, 20);
    end(&e);
}

static void go_on_to_the_end(struct env *e, struct log *f) {
    int64_t moved;
    int err = OE_AGAIN;
    for (int i = 0; i < 100 && err == OE_AGAIN; i++) {
        assert_int_equal(log_move_some(e->l, f, 500, e->codec, e->now, &moved), 0);
        err = log_move_finish(e->l, f, true, e->now);
    }
    assert_int_equal(err, 0);
    assert_ptr_equal(log_dir(e->l), e->b);
}

/* The disk that it moves to hangs, and has yet to forget a deleted topic's log. Producers and the deletion of
 * the log that moves need its lock meanwhile. */
static void a_name_that_is_taken_holds_up_nobody(void **state) {
    struct env e;
    struct log *f, *before;
    int64_t moved = 1;
    struct uuid id = {{9}};
    begin(&e, 4);
    assert_int_equal(append(&e, 5), 0);
    assert_int_equal(logdir_create_log(e.b, "t", 0, &id, &e.config, &before), 0);
    log_give_up(before);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    while (moved) assert_int_equal(log_move_some(e.l, f, 5000, e.codec, e.now, &moved), 0);
    assert_int_equal(log_move_finish(e.l, f, true, e.now), OE_AGAIN);
    assert_int_equal(append(&e, 1), 0);
    assert_int_equal(logdir_delete_log(before, e.now), 0);
    go_on_to_the_end(&e, f);
    check_log(&e, e.l, 6);
    end(&e);
}

/* A follower's log is truncated and grows again before the move continues, so the copied records have another
 * history. */
static void what_was_cut_is_not_moved(void **state) {
    struct env e;
    struct log *f;
    int64_t moved = 1;
    begin(&e, 4);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    while (moved) assert_int_equal(log_move_some(e.l, f, 500, e.codec, e.now, &moved), 0);
    log_lock(e.l);
    assert_int_equal(log_truncate_to(e.l, 10, e.now), 0);
    log_unlock(e.l);
    e.now += 5000; /* so that the new records have another time */
    assert_int_equal(append(&e, 15), 0);
    go_on_to_the_end(&e, f);
    check_log(&e, e.l, 25);
    struct log_position at;
    log_lock(e.l);
    assert_int_equal(log_offset_for_timestamp(e.l, e.now, e.codec, &at), 0);
    log_unlock(e.l);
    assert_int_equal(at.offset, 10);
    end(&e);
}

static void see_future(void *to, struct log *l) {
    if (log_is_future(l)) *(struct log **)to = l;
}

/* Ends this run, cleanly or not, and begins the next one. Returns the copy, which is continued if
 * possible. */
static struct log *next_run(struct env *e, struct log *f, bool clean) {
    log_set_config(f, &e->config);
    logdir_release(f);
    if (clean) {
        assert_int_equal(logdir_close(e->a, e->now), 0);
        assert_int_equal(logdir_close(e->b, e->now), 0);
    } else {
        logdir_abandon(e->a);
        logdir_abandon(e->b);
    }
    assert_int_equal(open_dirs(e), 0);
    assert_true(logdir_kept_all_writes(e->a) && logdir_kept_all_writes(e->b));
    assert_non_null(e->l = logdir_find(e->a, "t-0"));
    f = NULL;
    logdir_each(e->b, see_future, &f);
    assert_non_null(f);
    log_move_resume(e->l, f, &e->own);
    return f;
}

static void the_next_run_goes_on(void **state) {
    for (int clean = 0; clean < 2; clean++) {
        struct env e;
        struct log *f;
        int64_t moved;
        begin(&e, 5);
        assert_int_equal(append(&e, 20), 0);
        assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
        for (int i = 0; i < 7; i++) assert_int_equal(log_move_some(e.l, f, 1, e.codec, e.now, &moved), 0);
        f = next_run(&e, f, clean);
        assert_int_equal(log_move_finish(e.l, f, true, e.now), OE_AGAIN);
        assert_int_equal(log_move_some(e.l, f, 1, e.codec, e.now, &moved), 0);
        assert_int_equal(log_start_offset(f), 0);
        assert_int_equal(log_end_offset(f), 8); /* not 1, where the copy was before */
        go_on_to_the_end(&e, f);
        check_log(&e, e.l, 20);
        end(&e);
    }
}

/* A follower may have fetched it again since, from a leader that has removed tombstones. */
static void the_next_run_copies_a_compacted_log_again(void **state) {
    struct env e;
    struct log *f;
    int64_t moved;
    begin(&e, 7);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    for (int i = 0; i < 7; i++) assert_int_equal(log_move_some(e.l, f, 1, e.codec, e.now, &moved), 0);
    e.config.cleanup_compact = true;
    f = next_run(&e, f, true);
    assert_int_equal(log_move_some(e.l, f, 1, e.codec, e.now, &moved), 0);
    assert_int_equal(log_end_offset(f), 1);
    go_on_to_the_end(&e, f);
    end(&e);
}

/* A run without the copy's disk has cleaned the log. The copy has records whose tombstones are gone. */
static void the_next_run_sees_a_cleaned_log(void **state) {
    struct env e;
    struct log *f;
    int64_t moved;
    begin(&e, 7);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    for (int i = 0; i < 7; i++) assert_int_equal(log_move_some(e.l, f, 1, e.codec, e.now, &moved), 0);
    f = next_run(&e, f, true);
    log_lock(e.l);
    logdir_set_clean_point(e.l, 15);
    log_unlock(e.l);
    assert_int_equal(log_move_some(e.l, f, 1, e.codec, e.now, &moved), 0);
    assert_int_equal(log_end_offset(f), 1); /* where the copy starts over */
    go_on_to_the_end(&e, f);
    check_log(&e, e.l, 20);
    end(&e);
}

/* The log is truncated and grows again. The run ends before the copy is truncated, too. */
static void the_next_run_sees_another_history(void **state) {
    struct env e;
    struct log *f;
    int64_t moved = 1;
    struct log_position at;
    begin(&e, 6);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    while (moved) assert_int_equal(log_move_some(e.l, f, 500, e.codec, e.now, &moved), 0);
    log_lock(e.l);
    assert_int_equal(log_truncate_to(e.l, 10, e.now), 0);
    log_unlock(e.l);
    e.now += 5000;
    e.epoch = 4;
    assert_int_equal(append(&e, 15), 0);
    f = next_run(&e, f, false);
    go_on_to_the_end(&e, f);
    check_log(&e, e.l, 25);
    log_lock(e.l);
    assert_int_equal(log_offset_for_timestamp(e.l, e.now, e.codec, &at), 0);
    log_unlock(e.l);
    assert_int_equal(at.offset, 10);
    end(&e);
}

/* The log's disk fails. The copy is complete, and replaces the log. */
static void a_whole_copy_outlives_the_disk(void **state) {
    struct env e;
    struct log *f;
    int64_t moved = 1;
    begin(&e, 7);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    while (moved) assert_int_equal(log_move_some(e.l, f, 500, e.codec, e.now, &moved), 0);
    logdir_fail(e.a, OE_IO);
    assert_int_equal(log_move_finish(e.l, f, false, e.now), 0);
    assert_ptr_equal(log_dir(e.l), e.b);
    check_log(&e, e.l, 20);
    assert_int_equal(append(&e, 2), 0);
    check_log(&e, e.l, 22);
    end(&e);
}

/* An incomplete copy is kept, and becomes the log at the next start if nothing else is left. */
static void a_part_of_a_copy_is_kept(void **state) {
    struct env e;
    struct log *f;
    int64_t moved;
    begin(&e, 8);
    assert_int_equal(append(&e, 20), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    for (int i = 0; i < 7; i++) assert_int_equal(log_move_some(e.l, f, 1, e.codec, e.now, &moved), 0);
    logdir_fail(e.a, OE_IO);
    assert_int_equal(log_move_finish(e.l, f, false, e.now), OE_AGAIN);
    log_move_leave(e.l, f);
    logdir_abandon(e.a);
    logdir_abandon(e.b);
    assert_int_equal(fs_rename(sim_disk_fs(e.disk), "/a", "/lost"), 0);
    assert_int_equal(open_dirs(&e), 0);
    f = NULL;
    logdir_each(e.b, see_future, &f);
    assert_non_null(f);
    assert_int_equal(log_move_promote(f, 0), 0);
    assert_int_equal(logdir_end_deletes(e.b), 0);
    assert_ptr_equal(logdir_find(e.b, "t-0"), f);
    check_log(&e, f, 7);
    e.l = f;
    assert_int_equal(append(&e, 2), 0);
    check_log(&e, f, 9);
    end(&e);
}

/* After a power cut the log is in one of the directories, or in both, and has everything that was durable. */
static void check_after_cut(struct env *e) {
    logdir_abandon(e->a);
    logdir_abandon(e->b);
    sim_disk_restart(e->disk);
    assert_int_equal(open_dirs(e), 0);
    struct log *in_a = logdir_find(e->a, "t-0"), *in_b = logdir_find(e->b, "t-0");
    assert_true(in_a || in_b || e->flushed == 0);
    if (in_a) check_log(e, in_a, e->flushed);
    if (in_b) check_log(e, in_b, e->flushed);
}

/* Continues with the copy that a kill has left. */
static void resume_after_kill(struct env *e) {
    struct log *f = NULL;
    e->l = logdir_find(e->a, "t-0");
    logdir_each(e->b, see_future, &f);
    if (!e->l || !f) return;
    assert_true(logdir_kept_all_writes(e->a) && logdir_kept_all_writes(e->b));
    log_move_resume(e->l, f, &e->own);
    go_on_to_the_end(e, f);
    check_log(e, e->l, e->flushed);
}

static void faults(enum sim_fault fault) {
    for (int64_t n = 1, done = 0; !done; n++) {
        struct env e;
        begin(&e, (uint64_t)n);
        assert_int_equal(append(&e, 20), 0);
        assert_int_equal(flush(&e), 0);
        sim_disk_fault_at(e.disk, n, fault);
        int err = move(&e);
        done = !sim_disk_faulted(e.disk);
        if (done) assert_int_equal(err, 0);
        if (!done && fault >= SIM_KILL) check_after_cut(&e);
        if (!done && fault == SIM_KILL) resume_after_kill(&e);
        if (!done && fault < SIM_KILL) {
            sim_disk_fault_at(e.disk, 0, SIM_NONE);
            sim_disk_cut(e.disk);
            check_after_cut(&e);
        }
        end(&e);
    }
}

/* ---- a side log ---- */

/* The log's own first batches stand in for the source's. */
static int replace_by_side_log(struct env *e, const uint8_t *batches, size_t len) {
    struct log *side;
    int64_t next = 0, moved = 1;
    int err = log_side_begin(e->l, &e->own, &side);
    if (err) return err;

    err = log_side_append(side, batches, len, (struct log_history){0}, &next, e->now);
    while (!err && moved) err = log_move_some(e->l, side, 500, e->codec, e->now, &moved);
    if (!err) err = log_move_finish(e->l, side, true, e->now);
    if (err) log_move_cancel(e->l, side, e->now);
    return err;
}

/* One of the two is complete: the old log, or the new one under either name. */
static void check_side_log_after_cut(struct env *e) {
    logdir_abandon(e->a);
    logdir_abandon(e->b);
    sim_disk_restart(e->disk);
    assert_int_equal(open_dirs(e), 0);

    struct log *l = logdir_find(e->a, "t-0");
    if (!l) {
        logdir_each(e->a, see_future, &l);
        assert_non_null(l);
        assert_int_equal(log_move_promote(l, 0), 0);
    }
    check_log(e, l, e->flushed);
    assert_int_equal(log_start_offset(l), 0);
}

static void a_side_log_meets_a_fault_at_every_point(void **state) {
    const enum sim_fault faults[] = {SIM_POWER_CUT, SIM_KILL, SIM_EIO, SIM_NOSPC};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        for (int64_t n = 1, done = 0; !done; n++) {
            struct env e;
            uint8_t *batch;
            size_t len;
            begin(&e, (uint64_t)n);
            assert_int_equal(append(&e, 8), 0);
            assert_int_equal(flush(&e), 0);
            log_lock(e.l);
            assert_int_equal(log_read_batch(e.l, 0, &batch, &len), 0);
            assert_int_equal(log_note_refill(e.l), 0);
            log_unlock(e.l);

            sim_disk_fault_at(e.disk, n, faults[i]);
            int err = replace_by_side_log(&e, batch, len);
            done = !sim_disk_faulted(e.disk);
            sim_disk_fault_at(e.disk, 0, SIM_NONE);
            if (done) {
                assert_int_equal(err, 0);
                assert_false(log_needs_refill(e.l));
                assert_int_equal(append(&e, 2), 0);
                assert_int_equal(flush(&e), 0);
            }

            if (done || faults[i] < SIM_KILL) sim_disk_cut(e.disk);
            check_side_log_after_cut(&e);
            free(batch);
            end(&e);
        }
}

/* ---- a topic is deleted while its log moves; on a real disk, which two threads may use ---- */

struct mover {
    struct log *l, *f;
    pthread_barrier_t *together;
    int64_t now;
    int err;
};

static void *finish_move(void *arg) {
    struct mover *m = arg;
    pthread_barrier_wait(m->together);
    m->err = log_move_finish(m->l, m->f, false, m->now);
    return NULL;
}

static void delete_and_move(struct env *e, int round) {
    char name[16];
    struct uuid id = {{1, 2, 3}};
    struct mover m = {.now = e->now};
    pthread_barrier_t together;
    pthread_t thread;
    int64_t moved = 1;
    snprintf(name, sizeof name, "t%d", round);
    assert_int_equal(logdir_create_log(e->a, name, 0, &id, &e->config, &e->l), 0);
    assert_int_equal(append(e, 2), 0);
    assert_int_equal(log_move_begin(e->l, e->b, &e->own, &m.f), 0);
    while (moved) assert_int_equal(log_move_some(e->l, m.f, 5000, e->codec, e->now, &moved), 0);
    m.l = e->l;
    m.together = &together;
    logdir_hold(e->l);
    pthread_barrier_init(&together, NULL, 2);
    assert_int_equal(pthread_create(&thread, NULL, finish_move, &m), 0);
    pthread_barrier_wait(&together);
    if (round % 2) usleep((useconds_t)(round * 10)); /* sometimes the one is first, sometimes the other */
    assert_int_equal(logdir_delete_log(e->l, e->now), 0);
    pthread_join(thread, NULL);
    pthread_barrier_destroy(&together);
    assert_true(m.err == 0 || m.err == OE_OFFLINE);
    if (m.err) log_move_cancel(e->l, m.f, e->now);
    assert_int_equal(logdir_count(e->a) + logdir_count(e->b), 0);
    logdir_release(e->l);
    e->l = NULL;
}

static void a_log_is_deleted_while_it_changes_places(void **state) {
    char folder[] = "/tmp/test_move.XXXXXX", a[64], b[64];
    struct env e = {.now = start, .config = LOG_CONFIG_DEFAULT};
    assert_non_null(mkdtemp(folder));
    snprintf(a, sizeof a, "%s/a", folder);
    snprintf(b, sizeof b, "%s/b", folder);
    assert_int_equal(fs_mkdir(fs_real(), a), 0);
    assert_int_equal(fs_mkdir(fs_real(), b), 0);
    e.codec = codec_create();
    struct logdir_options o = {.fs = fs_real(), .config = &e.config, .now_ms = e.now, .path = a};
    assert_int_equal(logdir_open(&o, &e.a), 0);
    o.path = b;
    assert_int_equal(logdir_open(&o, &e.b), 0);
    for (int round = 0; round < 40; round++) delete_and_move(&e, round);
    logdir_tick(e.a, INT64_MAX / 2, 0); /* deletes the old files */
    logdir_tick(e.b, INT64_MAX / 2, 0);
    logdir_abandon(e.a);
    logdir_abandon(e.b);
    codec_destroy(e.codec);
    assert_int_equal(fs_remove_tree(fs_real(), a), 0);
    assert_int_equal(fs_remove_tree(fs_real(), b), 0);
    assert_int_equal(rmdir(folder), 0);
}

static void copy_all(struct env *e, struct log *f) {
    for (int64_t moved = 1; moved;)
        assert_int_equal(log_move_some(e->l, f, 500, e->codec, e->now, &moved), 0);
}

/* Its copy would not say so, and count as whole after a restart. */
static void a_log_that_lacks_files_stays(void **state) {
    struct env e;
    begin(&e, 1);
    assert_int_equal(append(&e, 10), 0);
    log_lock(e.l);
    loss_note(e.l, "a test");
    log_unlock(e.l);

    struct log *f;
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    copy_all(&e, f);
    assert_int_equal(log_move_finish(e.l, f, true, e.now), OE_CORRUPT);
    assert_ptr_equal(log_dir(e.l), e.a);
    log_move_cancel(e.l, f, e.now);
    end(&e);
}

static void restart_after_kill(struct env *e) {
    bool faulted = sim_disk_faulted(e->disk);
    sim_disk_fault_at(e->disk, 0, SIM_NONE);
    logdir_abandon(e->a);
    logdir_abandon(e->b);
    if (faulted) sim_disk_restart(e->disk);
    assert_int_equal(open_dirs(e), 0);
}

static void doubts_move_with_the_log(void **state) {
    for (int n = 1, faulted = true; faulted; n++) {
        struct env e;
        struct log *f;
        begin(&e, 1);
        assert_int_equal(append(&e, 10), 0);
        log_lock(e.l);
        e.l->unchecked_end = 7;
        e.l->may_lack_markers = true;
        assert_int_equal(log_set_unconfirmed(e.l, true), 0);
        assert_int_equal(log_note_unchecked(e.l, e.now), 0);
        log_unlock(e.l);
        assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
        copy_all(&e, f);

        sim_disk_fault_at(e.disk, n, SIM_KILL);
        if (log_move_finish(e.l, f, true, e.now)) log_move_leave(e.l, f);
        faulted = sim_disk_faulted(e.disk);
        restart_after_kill(&e);

        struct log *moved = logdir_find(e.b, "t-0");
        assert_true(moved || faulted);
        if (moved) {
            check_log(&e, moved, 10);
            assert_true(log_check_end(moved) == 7 && log_may_lack_markers(moved));
            assert_true(log_lacks_files(moved));
            assert_int_equal(log_unchecked_from(moved), 10);
        }
        end(&e);
    }
}

/* After a kill in its last step, the move's partial copy could be promoted in its place. */
static void a_side_log_waits_for_a_move(void **state) {
    struct env e;
    struct log *f, *side;
    begin(&e, 1);
    assert_int_equal(append(&e, 10), 0);
    assert_int_equal(log_side_begin(e.l, &e.own, &side), 0);
    assert_int_equal(log_move_begin(e.l, e.b, &e.own, &f), 0);
    copy_all(&e, side);
    assert_int_equal(log_move_finish(e.l, side, true, e.now), OE_RANGE);
    log_move_cancel(e.l, side, e.now);
    assert_int_equal(log_side_begin(e.l, &e.own, &side), OE_AGAIN);

    log_move_cancel(e.l, f, e.now);
    assert_int_equal(log_side_begin(e.l, &e.own, &side), 0);
    copy_all(&e, side);
    assert_int_equal(log_move_finish(e.l, side, true, e.now), 0);
    end(&e);
}

/* The log has 20 batches, and its folder is gone. The copy has so many of them. */
static void lose_folder_during_move(struct env *e, int batches) {
    struct log *f;
    int64_t moved;
    begin(e, 1);
    assert_int_equal(append(e, 20), 0);
    assert_int_equal(logdir_checkpoint(e->a), 0);
    assert_int_equal(log_move_begin(e->l, e->b, &e->own, &f), 0);
    for (int i = 0; i < batches; i++)
        assert_int_equal(log_move_some(e->l, f, 1, e->codec, e->now, &moved), 0);
    log_move_leave(e->l, f);
    assert_int_equal(fs_rename(sim_disk_fs(e->disk), "/a/t-0", "/lost"), 0);
    restart_after_kill(e);
}

/* As a starting node does. */
static struct log *find_or_promote(struct env *e) {
    struct log *f = logdir_find(e->b, "t-0");
    if (!f) {
        logdir_each(e->b, see_future, &f);
        log_move_promote(f, logdir_missing_end(e->a, "t-0", &(struct uuid){{1, 2, 3}}));
    }
    log_lock(f);
    log_open(f, e->now);
    log_unlock(f);
    return f;
}

static void only_a_whole_copy_replaces_a_lost_folder(void **state) {
    for (int batches = 19; batches <= 20; batches++)
        for (int n = 1, faulted = true; faulted; n++) {
            struct env e;
            lose_folder_during_move(&e, batches);
            sim_disk_fault_at(e.disk, n, SIM_KILL);
            struct log *f = find_or_promote(&e);
            faulted = sim_disk_faulted(e.disk);
            if (!faulted) assert_int_equal(log_lacks_files(f), batches < 20);
            restart_after_kill(&e);

            f = logdir_find(e.b, "t-0");
            if (f && batches < 20)
                assert_false(log_knows_end(f)); /* nobody hears of it before it is judged */
            f = find_or_promote(&e);
            check_log(&e, f, batches);
            assert_int_equal(log_lacks_files(f), batches < 20);
            assert_int_equal(log_reached_offset(f), 20);
            end(&e);
        }
}

static void power_is_cut_at_every_point(void **state) { faults(SIM_POWER_CUT); }
static void it_is_killed_at_every_point(void **state) { faults(SIM_KILL); }
static void every_write_fails(void **state) { faults(SIM_EIO); }
static void the_disk_is_full_at_every_point(void **state) { faults(SIM_NOSPC); }

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_log_moves_while_it_is_written),
                                       cmocka_unit_test(batches_larger_than_a_segment_move),
                                       cmocka_unit_test(an_empty_log_moves),
                                       cmocka_unit_test(one_that_is_given_up_leaves_nothing),
                                       cmocka_unit_test(a_name_that_is_taken_holds_up_nobody),
                                       cmocka_unit_test(a_log_that_lacks_files_stays),
                                       cmocka_unit_test(doubts_move_with_the_log),
                                       cmocka_unit_test(a_side_log_waits_for_a_move),
                                       cmocka_unit_test(only_a_whole_copy_replaces_a_lost_folder),
                                       cmocka_unit_test(what_was_cut_is_not_moved),
                                       cmocka_unit_test(a_whole_copy_outlives_the_disk),
                                       cmocka_unit_test(a_part_of_a_copy_is_kept),
                                       cmocka_unit_test(the_next_run_goes_on),
                                       cmocka_unit_test(the_next_run_sees_another_history),
                                       cmocka_unit_test(the_next_run_sees_a_cleaned_log),
                                       cmocka_unit_test(the_next_run_copies_a_compacted_log_again),
                                       cmocka_unit_test(power_is_cut_at_every_point),
                                       cmocka_unit_test(it_is_killed_at_every_point),
                                       cmocka_unit_test(every_write_fails),
                                       cmocka_unit_test(a_side_log_meets_a_fault_at_every_point),
                                       cmocka_unit_test(the_disk_is_full_at_every_point),
                                       cmocka_unit_test(a_log_is_deleted_while_it_changes_places)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
