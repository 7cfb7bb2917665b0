/* Logs with many segments: reads, look-ups and deletions at the boundary between two segments, and how many
 * files are open. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>
#include <cmocka.h>

#include <stdio.h>

#include "appending.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/thread.h"
#include "kafka/record/compress.h"
#include "node/storage/log_internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/open_files.h"
#include "node/storage/retention.h"
#include "ticking.h"

enum { MOST_OPEN = 4 /* segments */ };
static const int64_t start = INT64_C(1700000000000);

struct env {
    struct sim_disk *disk;
    struct logdir *d;
    struct log *l;
    struct log_config config;
    struct codec *codec;
    struct open_files *files;
    int64_t now;
};

static void open_dir(struct env *e) {
    struct logdir_options o = {
        .fs = sim_disk_fs(e->disk), .path = "/d", .config = &e->config, .now_ms = e->now, .files = e->files};
    assert_int_equal(logdir_open(&o, &e->d), 0);
    e->l = logdir_find(e->d, "t-0");
}

/* As if Apache Kafka had written the log. The directory is closed. */
static void forget_checksums(struct env *e) {
    sim_disk_remove(e->disk, "/d/.ottla-manifest-0");
    sim_disk_remove(e->disk, "/d/.ottla-manifest-1");
}

static int setup(void **state) {
    struct env *e = calloc(1, sizeof *e);
    struct uuid id = {{1, 2, 3}};
    *e = (struct env){
        .disk = sim_disk_create(1), .config = LOG_CONFIG_DEFAULT, .codec = codec_create(), .now = start};
    e->files = open_files_create(sim_disk_fs(e->disk), MOST_OPEN);
    sim_disk_set_time(e->disk, e->now);
    e->config.segment_bytes = 1000;
    open_dir(e);
    assert_int_equal(logdir_create_log(e->d, "t", 0, &id, &e->config, &e->l), 0);
    *state = e;
    return 0;
}

static int teardown(void **state) {
    struct env *e = *state;
    logdir_abandon(e->d);
    open_files_free(e->files);
    assert_int_equal(sim_disk_open_files(e->disk), 0);
    sim_disk_destroy(e->disk);
    codec_destroy(e->codec);
    free(e);
    return 0;
}

/* Writes one record into each segment, a millisecond apart. */
static void fill(struct env *e, int segments) {
    for (int i = 0; i < segments; i++) {
        assert_int_equal(append_record(e->l, e->codec, 1, ++e->now, 800), 0);
        log_set_high_watermark(e->l, log_end_offset(e->l));
    }
    sim_disk_set_time(e->disk, e->now);
}

static void a_slice_says_that_its_segment_ends(void **state) {
    struct env *e = *state;
    struct log_slice s;
    fill(e, 3);
    for (int64_t offset = 0; offset < 3; offset++) {
        assert_int_equal(log_read(e->l, offset, 1 << 20, 3, true, NULL, &s), 0);
        assert_int_equal(s.segment_ends, offset < 2);
        file_unref(s.file);
    }
    assert_int_equal(log_read(e->l, 0, 1 << 20, 1, true, NULL, &s), 0); /* in the next segment */
    assert_true(s.segment_ends);
    file_unref(s.file);
}

/* A segment may have been emptied by hand, or by a repair of the file system. Later records are still found
 * by their times. */
static void a_segment_is_empty(void **state) {
    struct env *e = *state;
    struct file *f;
    struct log_position p;
    fill(e, 4);
    assert_int_equal(logdir_close(e->d, e->now), 0);
    assert_int_equal(
        fs_open(sim_disk_fs(e->disk), "/d/t-0/00000000000000000000.log", FS_WRITE | FS_TRUNC, &f), 0);
    file_unref(f);
    forget_checksums(e);
    open_dir(e);
    for (int64_t offset = 1; offset < 4; offset++) {
        assert_int_equal(log_offset_for_timestamp(e->l, start + 1 + offset, e->codec, &p), 0);
        assert_int_equal(p.offset, offset);
    }
    assert_int_equal(log_offset_for_timestamp(e->l, start, e->codec, &p), 0);
    assert_int_equal(p.offset, 1);
    assert_int_equal(log_max_timestamp(e->l, e->codec, &p), 0);
    assert_int_equal(p.offset, 3);
}

/* Reads one record; returns how many files were opened for that. */
static int64_t read_one(struct env *e, struct log *l, int64_t offset, int expect) {
    struct log_slice s;
    uint8_t byte;
    int64_t before = sim_disk_opened(e->disk);
    log_lock(l);
    assert_int_equal(log_read(l, offset, 1 << 20, log_end_offset(l), true, NULL, &s), expect);
    log_unlock(l);
    if (!expect) assert_int_equal(file_pread(s.file, &byte, 1, s.position), 1);
    file_unref(s.file);
    return sim_disk_opened(e->disk) - before;
}

/* Expects the lock and the files of so many segments to be open: .log, .index and .timeindex. */
static void check_open(struct env *e, int segments) {
    assert_in_range(sim_disk_open_files(e->disk), 1, 1 + 3 * segments);
}

static void few_of_many_are_open(void **state) {
    struct env *e = *state;
    struct log_position p;
    fill(e, 100);
    check_open(e, MOST_OPEN);
    for (int64_t offset = 0; offset < 100; offset++) {
        read_one(e, e->l, offset, 0);
        check_open(e, MOST_OPEN);
    }
    assert_int_equal(log_offset_for_timestamp(e->l, start + 80, e->codec, &p), 0);
    assert_int_equal(p.offset, 79);
    assert_int_equal(log_flush(e->l, e->now), 0);
    check_open(e, MOST_OPEN);
}

static void the_least_recently_used_goes(void **state) {
    struct env *e = *state;
    fill(e, 20);
    for (int64_t offset = 1; offset < 15; offset++) {
        read_one(e, e->l, offset, 0);
        read_one(e, e->l, 0, 0);
        if (offset > 1) assert_int_equal(read_one(e, e->l, offset - 1, 0), 0);
    }
    assert_int_equal(read_one(e, e->l, 0, 0), 0);
    assert_true(read_one(e, e->l, 5, 0) > 0);
}

/* Nor does the cache wait for a log that is in use. */
static void what_is_in_use_stays_open(void **state) {
    struct env *e = *state;
    struct log_slice s;
    struct log *busy;
    uint8_t byte;
    fill(e, 20);
    assert_int_equal(log_read(e->l, 3, 1 << 20, 20, true, NULL, &s), 0);
    assert_int_equal(logdir_create_log(e->d, "t", 1, NULL, &e->config, &busy), 0);
    for (int i = 0; i < 3; i++) assert_int_equal(append_record(busy, e->codec, 1, ++e->now, 800), 0);
    log_lock(busy);
    for (int64_t offset = 5; offset < 15; offset++) read_one(e, e->l, offset, 0);
    assert_int_equal(read_one(e, e->l, 3, 0), 0);
    log_unlock(busy);
    assert_int_equal(file_pread(s.file, &byte, 1, s.position), 1);
    file_unref(s.file);
}

static void a_written_log_opens_nothing(void **state) {
    struct env *e = *state;
    fill(e, 10);
    e->config.segment_bytes = 1 << 20;
    fill(e, 1);
    int64_t before = sim_disk_opened(e->disk);
    fill(e, 50);
    assert_int_equal(sim_disk_opened(e->disk), before);
}

/* The only files that can be closed for a reader are those of its own log, whose turn a writer has. */
static void descriptors_run_out_while_a_writer_waits(void **state) {
    struct env *e = *state;
    struct log_slice slice;
    fill(e, 30);
    this_thread.own = e; /* any other thread would wait for a descriptor */
    sim_disk_limit_files(e->disk, sim_disk_open_files(e->disk));
    log_lock(e->l);
    log_admit_readers(e->l);
    assert_true(log_release_state(e->l));

    int err = 0;
    for (int64_t offset = 0; offset < 30 && !err; offset++) {
        log_lock_to_read(e->l);
        err = log_read(e->l, offset, 1 << 20, 30, true, NULL, &slice);
        log_unlock(e->l);
        file_unref(slice.file);
    }

    log_retake_state(e->l, true);
    log_unlock(e->l);
    this_thread.own = NULL;
    assert_int_equal(err, 0);
}

/* The only file that can be closed for a new segment is that of the segment before it. */
static void a_roll_takes_the_descriptor_of_the_old_segment(void **state) {
    struct env *e = *state;
    fill(e, 1);
    log_lock(e->l);
    assert_int_equal(segment_flush_index(e->l, log_active(e->l)), 0);
    log_admit_readers(e->l);

    this_thread.own = e; /* any other thread would wait for a descriptor */
    sim_disk_limit_files(e->disk, sim_disk_open_files(e->disk));
    int err = segment_create(e->l, 1);
    log_unlock(e->l);
    this_thread.own = NULL;
    assert_int_equal(err, 0);

    sim_disk_limit_files(e->disk, 0);
    fill(e, 1);
    for (int64_t offset = 0; offset < 2; offset++) read_one(e, e->l, offset, 0);
}

/* When the process runs out of descriptors, other files are closed. If there are still none, only one request
 * fails. */
static void descriptors_run_out(void **state) {
    struct env *e = *state;
    struct log_slice held[2];
    fill(e, 30);
    this_thread.own = e; /* a thread that serves clients */
    sim_disk_limit_files(e->disk, 4);
    for (int64_t offset = 0; offset < 30; offset++) read_one(e, e->l, offset, 0);
    for (int i = 0; i < 2; i++) assert_int_equal(log_read(e->l, i, 1 << 20, 30, true, NULL, &held[i]), 0);
    sim_disk_limit_files(e->disk, 3); /* the lock, and the two files that are being sent */
    read_one(e, e->l, 20, OE_DESCRIPTORS);
    assert_int_equal(append_record(e->l, e->codec, 1, e->now, 800), OE_DESCRIPTORS);
    assert_false(logdir_is_offline(e->d));
    for (int i = 0; i < 2; i++) file_unref(held[i].file);
    sim_disk_limit_files(e->disk, 6);
    fill(e, 5);
    assert_int_equal(log_end_offset(e->l), 35);
    for (int64_t offset = 0; offset < 35; offset++) read_one(e, e->l, offset, 0);
    this_thread.own = NULL;
}

/* The file of a new segment is made, but its descriptor is one of the reserve. The next batch is smaller, and
 * goes into the old segment. */
static void a_roll_that_is_refused_leaves_no_file(void **state) {
    struct env *e = *state;
    struct rlimit was;
    struct log_slice sent;
    char path[] = "/tmp/ottla-segments-XXXXXX";
    struct logdir_options o = {
        .fs = fs_real(), .path = mkdtemp(path), .config = &e->config, .now_ms = e->now};
    struct logdir *d;
    struct log *l;
    assert_int_equal(logdir_open(&o, &d), 0);
    assert_int_equal(logdir_create_log(d, "t", 0, NULL, &e->config, &l), 0);
    assert_int_equal(append_record(l, e->codec, 1, e->now, 500), 0);
    assert_int_equal(log_read(l, 0, 1 << 20, 1, true, NULL, &sent), 0);
    assert_int_equal(segment_flush_index(l, log_active(l)), 0); /* no file is left that could be closed */
    int next = dup(file_fd(sent.file));
    close(next);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &was), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)next + 8, was.rlim_max}), 0);
    this_thread.own = e;
    int refused = append_record(l, e->codec, 1, e->now, 800);
    this_thread.own = NULL;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &was), 0);
    file_unref(sent.file);
    assert_int_equal(refused, OE_DESCRIPTORS);
    assert_int_equal(append_record(l, e->codec, 1, e->now, 10), 0);
    log_lock(l);
    assert_int_equal(log_close_idle(l, e->now), 0);
    assert_int_equal(log_open(l, e->now), 0);
    assert_int_equal(log_end_offset(l), 2);
    log_unlock(l);
    assert_int_equal(logdir_close(d, e->now), 0);
    char *partition = xasprintf("%s/t-0", path);
    assert_int_equal(fs_remove_tree(fs_real(), partition), 0);
    assert_int_equal(fs_remove_tree(fs_real(), path), 0);
    free(partition);
}

/* Requests for the partition wait only while a few segments are deleted. */
static void retention_goes_in_slices(void **state) {
    struct env *e = *state;
    int all = 0, n;
    fill(e, 100);
    e->config.retention_ms = 1000;
    while ((n = log_retention(e->l, e->now + 2000)) > 0) {
        assert_in_range(n, 1, 20);
        all += n;
    }
    assert_int_equal(all, 100);
    assert_int_equal(log_start_offset(e->l), 100);
}

/* What is left does not move when the first segments go, however many there are. */
static void retention_moves_nothing(void **state) {
    struct env *e = *state;
    fill(e, 100);
    e->config.retention_ms = 1000;
    const struct segment *last = log_active(e->l);
    const int64_t *snapshot = &e->l->open->producers.snapshots[e->l->open->producers.snapshot_count - 1];
    int64_t offset = *snapshot;
    assert_in_range(log_retention(e->l, e->now + 950), 1, 20);
    assert_ptr_equal(log_active(e->l), last);
    assert_int_equal(*snapshot, offset);
    assert_true(producers_has_snapshot(&e->l->open->producers, offset));
    while (log_retention(e->l, e->now + 950) > 0) continue;
    assert_int_equal(log_start_offset(e->l), 49);
    fill(e, 200); /* in the places of those that are gone, and in new ones */
    assert_int_equal(log_segment_count(e->l), 251);
    for (int64_t offset_of = 49; offset_of < 300; offset_of++) assert_non_null(log_floor(e->l, offset_of));
}

static void a_look_for_a_time_goes_in_slices(void **state) {
    enum { SEGMENTS = 1000 };
    struct env *e = *state;
    struct log_position p;
    int slices = 0, found;
    fill(e, SEGMENTS);
    assert_int_equal(logdir_close(e->d, e->now), 0);
    forget_checksums(e);
    open_dir(e);
    int64_t before = sim_disk_opened(e->disk);
    while ((found = log_offset_for_timestamp(e->l, e->now, e->codec, &p)) > 0) {
        assert_in_range(sim_disk_opened(e->disk) - before, 1, SEGMENTS / 3);
        before = sim_disk_opened(e->disk);
        slices++;
    }
    assert_int_equal(found, 0);
    assert_int_equal(p.offset, SEGMENTS - 1);
    assert_in_range(slices, 3, 20);
    assert_int_equal(log_max_timestamp(e->l, e->codec, &p), 0); /* the times are known now */
    assert_int_equal(p.offset, SEGMENTS - 1);
}

static void retention_leaves_closed_logs_alone(void **state) {
    struct env *e = *state;
    fill(e, 5);
    e->config.retention_ms = 1000;
    assert_int_equal(log_close_idle(e->l, e->now), 0);
    assert_int_equal(log_retain(e->l, e->now), 0);
    assert_false(log_is_open(e->l));
    int64_t before = sim_disk_opened(e->disk);
    assert_int_equal(log_retain(e->l, e->now + 900), 0);
    assert_int_equal(sim_disk_opened(e->disk), before);
    assert_int_equal(logdir_close(e->d, e->now), 0);
    open_dir(e); /* neither does the first round after a start */
    before = sim_disk_opened(e->disk);
    assert_int_equal(log_retain(e->l, e->now + 900), 0);
    assert_int_equal(sim_disk_opened(e->disk), before);
    assert_int_equal(log_retain(e->l, e->now + 1001), 5);
    assert_false(log_is_open(e->l));
    assert_int_equal(log_start_offset(e->l), 5);
}

static void purged_records_do_not_count_as_expired(void **state) {
    struct env *e = *state;
    int64_t last_expired;
    fill(e, 5);
    e->config.retention_ms = 1000;
    assert_int_equal(log_delete_records(e->l, 2), 0);

    assert_int_equal(log_retain_and_report(e->l, e->now, &last_expired), 2);
    assert_int_equal(last_expired, -1);
    assert_int_equal(log_retain_and_report(e->l, e->now + 1001, &last_expired), 3);
    assert_int_equal(last_expired, 4);
}

static void retention_goes_on_behind_an_empty_segment(void **state) {
    struct env *e = *state;
    struct file *f;
    fill(e, 5);
    e->config.retention_ms = 1000;
    assert_int_equal(log_close_idle(e->l, e->now), 0);
    assert_int_equal(
        fs_open(sim_disk_fs(e->disk), "/d/t-0/00000000000000000000.log", FS_WRITE | FS_TRUNC, &f), 0);
    file_unref(f);
    assert_int_equal(log_retain(e->l, e->now), 0);
    assert_int_equal(log_retain(e->l, e->now + 1001), 5);
}

/* With very many logs, only those that are due are visited: others may be locked. */
static void a_flush_looks_at_no_other_log(void **state) {
    struct env *e = *state;
    struct log_config own = e->config;
    struct log *other;
    fill(e, 1);
    own.flush_ms = 1000;
    assert_int_equal(logdir_create_log(e->d, "t", 1, NULL, &own, &other), 0);
    logdir_tick(e->d, e->now, 0); /* this round looks for idle logs */
    log_lock(e->l);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(append_record(other, e->codec, 1, e->now, 10), 0);
        assert_int_equal(logdir_tick(e->d, e->now, 0), e->now + 1000);
        assert_int_equal(log_flushed_offset(other), i);
        e->now += 1000;
        assert_int_equal(logdir_tick(e->d, e->now, 0), INT64_MAX);
        assert_int_equal(log_flushed_offset(other), i + 1);
    }
    log_unlock(e->l);
    logdir_abandon(e->d); /* before `own` goes out of scope */
    open_dir(e);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_slice_says_that_its_segment_ends, setup, teardown),
        cmocka_unit_test_setup_teardown(a_segment_is_empty, setup, teardown),
        cmocka_unit_test_setup_teardown(few_of_many_are_open, setup, teardown),
        cmocka_unit_test_setup_teardown(the_least_recently_used_goes, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_in_use_stays_open, setup, teardown),
        cmocka_unit_test_setup_teardown(a_written_log_opens_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(descriptors_run_out_while_a_writer_waits, setup, teardown),
        cmocka_unit_test_setup_teardown(a_roll_takes_the_descriptor_of_the_old_segment, setup, teardown),
        cmocka_unit_test_setup_teardown(descriptors_run_out, setup, teardown),
        cmocka_unit_test_setup_teardown(a_roll_that_is_refused_leaves_no_file, setup, teardown),
        cmocka_unit_test_setup_teardown(a_flush_looks_at_no_other_log, setup, teardown),
        cmocka_unit_test_setup_teardown(retention_goes_in_slices, setup, teardown),
        cmocka_unit_test_setup_teardown(retention_moves_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_look_for_a_time_goes_in_slices, setup, teardown),
        cmocka_unit_test_setup_teardown(retention_leaves_closed_logs_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(purged_records_do_not_count_as_expired, setup, teardown),
        cmocka_unit_test_setup_teardown(retention_goes_on_behind_an_empty_segment, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
