/* The write-ahead journal: what it costs in syncs, and what a start makes of it. tests/crash cuts the power
 * at each of its operations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/journal/journal.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/damage.h"

#define JOURNAL "/data/.ottla-journal-1" /* the file of the first generation */
#define SEGMENT "/data/t-0/00000000000000000000.log"
enum { BLOCK = 4096, MANY = 40 };

struct env {
    struct sim_disk *disk;
    struct fs *fs;
    struct logdir *d;
    struct log_config config;
    int64_t journal_bytes;
    size_t value_bytes;
    struct arena arena;
    struct codec *codec;
};
static const int64_t now = 1700000000000;

static int open_dir(struct env *e) {
    struct logdir_options o = {
        .fs = e->fs, .path = "/data", .config = &e->config, .now_ms = now, .journal_bytes = e->journal_bytes};
    e->d = NULL;
    return logdir_open(&o, &e->d);
}

static int setup(void **state) {
    struct env *e = *state = calloc(1, sizeof *e);
    e->disk = sim_disk_create(1);
    e->fs = sim_disk_fs(e->disk);
    e->config = LOG_CONFIG_DEFAULT;
    e->config.flush_messages = 1;
    e->journal_bytes = 1 << 20;
    e->value_bytes = 2000;
    arena_init(&e->arena, 64 << 20);
    e->codec = codec_create();
    return open_dir(e);
}

static int teardown(void **state) {
    struct env *e = *state;
    if (e->d) logdir_abandon(e->d);
    sim_disk_destroy(e->disk);
    arena_free(&e->arena);
    codec_destroy(e->codec);
    free(e);
    return 0;
}

static struct log *the_log(struct env *e, int partition) {
    char name[20];
    snprintf(name, sizeof name, "t-%d", partition);
    struct log *l = logdir_find(e->d, name);
    if (!l) assert_int_equal(logdir_create_log(e->d, "t", partition, &(struct uuid){{1}}, &e->config, &l), 0);
    return l;
}

/* One record of such letters. */
static void append_in_epoch(struct env *e, int partition, char letter, int32_t epoch) {
    struct log *l = the_log(e, partition);
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    char *value = arena_alloc(&e->arena, e->value_bytes);
    struct log_append_args a = {
        .leader_epoch = epoch, .origin = APPEND_CLIENT, .now_ms = now, .arena = &e->arena, .codec = e->codec};
    struct log_append_result r;
    memset(value, letter, e->value_bytes);
    batch_builder_init(&b, &o, 1 << 20);
    assert_int_equal(batch_builder_add(&b, now, "k", 1, value, e->value_bytes), 0);
    assert_int_equal(batch_builder_finish(&b, e->codec, &a.bytes, &a.len), 0);

    log_lock(l);
    assert_int_equal(log_append(l, &a, &r), 0);
    assert_int_equal(log_write_queue(l, now), 0);
    log_unlock(l);
    batch_builder_free(&b);
}

static void append(struct env *e, int partition, char letter) { append_in_epoch(e, partition, letter, 1); }

/* Each letter is acknowledged before the next, as a replica does it. A log's first one is also flushed. */
static void produce(struct env *e, int partition, const char *letters) {
    struct log *l = the_log(e, partition);
    for (const char *c = letters; *c; c++) {
        append(e, partition, *c);
        assert_true(log_flush_needed(l));
        assert_int_equal(log_is_journaled(l) ? logdir_sync_journal(e->d) : log_flush(l, now), 0);
        assert_false(log_flush_needed(l));
        if (log_end_offset(l) == 1) assert_int_equal(log_flush(l, now), 0);
    }
}

static void cut_power(struct env *e) {
    sim_disk_cut(e->disk);
    logdir_abandon(e->d);
    e->d = NULL;
    sim_disk_restart(e->disk);
}

static void assert_holds(struct env *e, int partition, const char *letters) {
    struct log *l = the_log(e, partition);
    char found[200] = "";
    log_lock(l);
    assert_int_equal(log_open(l, now), 0);
    assert_false(log_needs_repair(l));
    for (int64_t offset = 0; offset < log_end_offset(l); offset++) {
        struct log_slice s;
        assert_int_equal(log_read(l, offset, 1, log_end_offset(l), true, NULL, &s), 0);
        assert_int_equal(file_pread(s.file, &found[offset], 1, s.position + 1000), 1);
        file_unref(s.file);
    }
    log_unlock(l);
    assert_string_equal(found, letters);
}

static void put_file(struct env *e, const char *path, const void *bytes, size_t n) {
    assert_int_equal(fs_write_atomic(e->fs, path, bytes, n), 0);
}

static uint8_t *copy_of(struct env *e, const char *path, size_t *n) {
    const uint8_t *bytes = sim_disk_bytes(e->disk, path, n);
    assert_non_null(bytes);
    return arena_memdup(&e->arena, bytes, *n);
}

/* The power cut has taken all of the segment but its first batch. */
static void lose_segment_tail(struct env *e) {
    size_t n;
    const uint8_t *bytes = copy_of(e, SEGMENT, &n);
    put_file(e, SEGMENT, bytes, (size_t)batch_size(bytes));
}

static bool has_journal(struct env *e) {
    size_t n;
    return sim_disk_bytes(e->disk, JOURNAL, &n) || sim_disk_bytes(e->disk, "/data/.ottla-journal-0", &n);
}

/* ---- while it runs ---- */

static void one_sync_serves_all_logs_and_a_trim_takes_few(void **state) {
    struct env *e = *state;
    for (int i = 0; i < MANY; i++) produce(e, i, "ab");

    int64_t before = sim_disk_syncs(e->disk);
    for (int i = 0; i < MANY; i++) append(e, i, 'c');
    assert_int_equal(logdir_sync_journal(e->d), 0);
    assert_int_equal(sim_disk_syncs(e->disk) - before, 1);
    for (int i = 0; i < MANY; i++) assert_int_equal(log_flushed_offset(the_log(e, i)), 3);
    assert_int_equal(the_log(e, 0)->recovery_point, 1);

    assert_int_equal(logdir_trim_journal(e->d, now), 0);
    assert_in_range(sim_disk_syncs(e->disk) - before, 2, MANY / 4);
    for (int i = 0; i < MANY; i++) assert_int_equal(the_log(e, i)->recovery_point, 3);

    for (int i = 0; i < MANY; i++) produce(e, i, "d");
    cut_power(e);
    assert_int_equal(open_dir(e), 0);
    assert_false(has_journal(e));
    for (int i = 0; i < MANY; i++) assert_holds(e, i, "abcd");
}

static void new_logs_need_no_sync_of_their_own(void **state) {
    struct env *e = *state;
    produce(e, MANY, "a");
    int64_t before = sim_disk_syncs(e->disk);
    for (int i = 0; i < MANY; i++) append(e, i, 'b');
    assert_int_equal(logdir_sync_journal(e->d), 0);
    assert_int_equal(sim_disk_syncs(e->disk) - before, 1);

    cut_power(e);
    assert_int_equal(open_dir(e), 0);
    for (int i = 0; i < MANY; i++) {
        assert_holds(e, i, "b");
        assert_int_equal(log_topic_id(the_log(e, i)).b[0], 1);
    }
}

static void a_few_large_writes_are_flushed_instead(void **state) {
    struct env *e = *state;
    e->value_bytes = 60000;
    int journaled = 0;
    for (int i = 0; i < 10; i++) {
        append(e, i, 'a');
        journaled += log_is_journaled(the_log(e, i));
    }
    assert_int_equal(journaled, 2);

    assert_int_equal(log_flush(the_log(e, 0), now), 0);
    append(e, 9, 'b');
    assert_false(log_is_journaled(the_log(e, 9)));
}

static void records_from_before_the_setting_need_a_flush(void **state) {
    struct env *e = *state;
    produce(e, 0, "a");
    e->config.flush_messages = INT64_MAX;
    append(e, 0, 'b');
    e->config.flush_messages = 1;
    append(e, 0, 'c');

    struct log *l = the_log(e, 0);
    assert_false(log_is_journaled(l));
    assert_int_equal(logdir_sync_journal(e->d), 0);
    assert_int_equal(log_flushed_offset(l), 1);

    /* A replay does not leave 'c' behind a hole, either. */
    cut_power(e);
    lose_segment_tail(e);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "a");
}

/* The journal is gone after one replay, and a second recovery cuts a batch whose epoch nothing proves. */
static void the_first_write_of_an_epoch_needs_a_flush(void **state) {
    struct env *e = *state;
    struct log *l = the_log(e, 0);
    produce(e, 0, "ab");
    append_in_epoch(e, 0, 'c', 2);
    assert_false(log_is_journaled(l));

    assert_int_equal(log_flush(l, now), 0);
    append_in_epoch(e, 0, 'd', 2);
    assert_true(log_is_journaled(l));
}

static void a_full_journal_leaves_writes_to_flushes_until_it_is_trimmed(void **state) {
    struct env *e = *state;
    logdir_abandon(e->d);
    e->journal_bytes = 8 * BLOCK;
    assert_int_equal(open_dir(e), 0);

    produce(e, 0, "abcdefghijkl");
    struct log *l = the_log(e, 0);
    assert_int_equal(l->recovery_point, 12);
    assert_int_equal(logdir_trim_journal(e->d, now), 0);
    produce(e, 0, "m");
    assert_int_equal(l->recovery_point, 12);

    cut_power(e);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "abcdefghijklm");
}

static void a_clean_stop_leaves_no_journal(void **state) {
    struct env *e = *state;
    produce(e, 0, "abc");
    assert_true(has_journal(e));
    assert_int_equal(logdir_close(e->d, now), 0);
    assert_false(has_journal(e));

    sim_disk_cut(e->disk);
    sim_disk_restart(e->disk);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "abc");
}

/* ---- what a start finds ---- */

static void a_start_without_a_journal_still_replays_the_old_one(void **state) {
    struct env *e = *state;
    produce(e, 0, "abc");
    cut_power(e);
    lose_segment_tail(e);
    e->journal_bytes = 0;
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "abc");
}

static void a_flipped_bit_in_a_segment_is_repaired(void **state) {
    struct env *e = *state;
    produce(e, 0, "abc");
    assert_int_equal(log_flush(the_log(e, 0), now), 0);
    cut_power(e);
    sim_disk_flip(e->disk, SEGMENT, 3000, 1);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "abc");
}

static void a_damaged_header_loses_nothing(void **state) {
    struct env *e = *state;
    produce(e, 0, "abc");
    cut_power(e);
    lose_segment_tail(e);
    sim_disk_flip(e->disk, JOURNAL, 15, 1);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "abc");
}

static void a_damaged_group_leaves_damage_and_no_shorter_log(void **state) {
    struct env *e = *state;
    produce(e, 0, "abcd");
    cut_power(e);
    lose_segment_tail(e);
    sim_disk_flip(e->disk, JOURNAL, 3 * BLOCK + 100, 1); /* 'c' */
    assert_int_equal(open_dir(e), 0);

    struct log *l = the_log(e, 0);
    log_lock(l);
    assert_int_equal(log_open(l, now), 0);
    assert_int_equal(log_end_offset(l), 4);
    assert_true(log_is_incomplete(l));
    log_unlock(l);
}

static void a_segment_that_does_not_fit_the_journal_leaves_no_shorter_log(void **state) {
    struct env *e = *state;
    assert_int_equal(logdir_checkpoint(e->d), 0);
    produce(e, 0, "abc");
    assert_int_equal(logdir_trim_journal(e->d, now), 0);
    produce(e, 0, "de");
    cut_power(e);
    put_file(e, SEGMENT, "", 0);
    assert_int_equal(open_dir(e), 0);

    struct log *l = the_log(e, 0);
    log_lock(l);
    assert_int_equal(log_open(l, now), 0);
    assert_int_equal(log_end_offset(l), 5);
    assert_true(log_is_incomplete(l));
    log_unlock(l);
}

static void a_truncation_holds_although_its_entry_is_damaged(void **state) {
    struct env *e = *state;
    produce(e, 0, "abc");
    struct log *l = the_log(e, 0);
    log_lock(l);
    assert_int_equal(log_truncate_to(l, 1, now), 0); /* the fourth group */
    log_unlock(l);
    assert_int_equal(log_flush(l, now), 0);
    produce(e, 0, "xy");
    cut_power(e);

    lose_segment_tail(e);
    sim_disk_flip(e->disk, JOURNAL, 4 * BLOCK + 30, 1);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "axy");
}

static void a_failed_write_is_not_forgotten_by_a_start_that_fails(void **state) {
    struct env *e = *state;
    produce(e, 0, "abc");
    logdir_abandon(e->d);
    assert_true(sim_disk_fail_writeback(e->disk, SEGMENT));
    sim_disk_fault_at(e->disk, 3, SIM_KILL);
    assert_int_not_equal(open_dir(e), 0);
    sim_disk_restart(e->disk);

    assert_int_equal(open_dir(e), 0);
    cut_power(e);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, "abc");
}

/* A disk with larger blocks refuses in the same way. */
static void a_write_that_cannot_be_direct_goes_through_the_page_cache(void **state) {
    char path[] = "/tmp/ottla-direct-XXXXXX", found[4] = "";
    struct file *f;
    close(mkstemp(path));
    assert_int_equal(fs_open(fs_real(), path, FS_WRITE | FS_DIRECT, &f), 0);
    unlink(path);
    assert_int_equal(file_pwrite(f, "abc", 3, 1), 0);
    assert_int_equal(file_datasync(f), 0);
    assert_int_equal(file_pread(f, found, 3, 1), 3);
    assert_string_equal(found, "abc");
    file_unref(f);
}

/* Another broker ignores the journal, cuts the log, goes on with other records, and is killed. */
static void assert_left_alone_after(struct env *e, int64_t cut, const char *appended, const char *expected) {
    size_t n;
    produce(e, 0, "abc");
    assert_int_equal(logdir_trim_journal(e->d, now), 0);
    produce(e, 0, "def");
    const uint8_t *journal = copy_of(e, "/data/.ottla-journal-0", &n);

    struct log *l = the_log(e, 0);
    log_lock(l);
    assert_int_equal(log_truncate_to(l, cut, now), 0);
    log_unlock(l);
    produce(e, 0, appended);
    assert_int_equal(log_flush(l, now), 0);
    cut_power(e);

    put_file(e, "/data/.ottla-journal-0", journal, n);
    assert_int_equal(open_dir(e), 0);
    assert_holds(e, 0, expected);
}

static void records_of_another_broker_are_not_overwritten(void **state) {
    assert_left_alone_after(*state, 4, "x", "abcdx");
}

static void a_log_that_another_broker_has_cut_gets_no_hole(void **state) {
    assert_left_alone_after(*state, 1, "x", "ax");
}

static void a_journal_of_a_later_version_is_refused_and_kept(void **state) {
    struct env *e = *state;
    size_t n;
    produce(e, 0, "abc");
    cut_power(e);
    uint8_t *journal = copy_of(e, JOURNAL, &n);
    put_u32(journal, 2);
    put_u32(journal + 24, crc32c(0, journal, 24));
    put_file(e, JOURNAL, journal, n);

    assert_int_equal(open_dir(e), OE_UNSUPPORTED);
    assert_true(has_journal(e));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(one_sync_serves_all_logs_and_a_trim_takes_few),
        TEST(new_logs_need_no_sync_of_their_own),
        TEST(a_few_large_writes_are_flushed_instead),
        TEST(records_from_before_the_setting_need_a_flush),
        TEST(the_first_write_of_an_epoch_needs_a_flush),
        TEST(a_full_journal_leaves_writes_to_flushes_until_it_is_trimmed),
        TEST(a_clean_stop_leaves_no_journal),
        TEST(a_start_without_a_journal_still_replays_the_old_one),
        TEST(a_flipped_bit_in_a_segment_is_repaired),
        TEST(a_damaged_header_loses_nothing),
        TEST(a_damaged_group_leaves_damage_and_no_shorter_log),
        TEST(a_segment_that_does_not_fit_the_journal_leaves_no_shorter_log),
        TEST(a_truncation_holds_although_its_entry_is_damaged),
        TEST(a_failed_write_is_not_forgotten_by_a_start_that_fails),
        TEST(a_write_that_cannot_be_direct_goes_through_the_page_cache),
        TEST(records_of_another_broker_are_not_overwritten),
        TEST(a_log_that_another_broker_has_cut_gets_no_hole),
        TEST(a_journal_of_a_later_version_is_refused_and_kept),
    };
    log_set_level(LOG_FATAL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
