/* Rolls that leave their writes to a job: what they cost an append, and what is left if that job never runs,
 * is killed or fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/io/sim/sim_disk.h"
#include "kafka/record/batch.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/damage.h"
#include "node/storage/roll.h"

enum { PER_SEGMENT = 4, ROLLS = 3, RECORDS = PER_SEGMENT * ROLLS + 1, PRODUCER = 7 };
static const int64_t began_ms = INT64_C(1700000000000);

struct env {
    struct sim_disk *disk;
    struct logdir *d;
    struct log *l;
    struct log_config config;
};

static void open_directory(struct env *e) {
    struct logdir_options o = {
        .fs = sim_disk_fs(e->disk), .path = "/d", .config = &e->config, .now_ms = began_ms};
    assert_int_equal(logdir_open(&o, &e->d), 0);
    e->l = logdir_find(e->d, "t-0");
}

static void begin(struct env *e) {
    *e = (struct env){.disk = sim_disk_create(1), .config = LOG_CONFIG_DEFAULT};
    e->config.segment_ms = PER_SEGMENT - 1;
    e->config.index_interval_bytes = 1;
    open_directory(e);
    assert_int_equal(logdir_create_log(e->d, "t", 0, &(struct uuid){{1}}, &e->config, &e->l), 0);
}

static void end(struct env *e) {
    logdir_abandon(e->d);
    sim_disk_destroy(e->disk);
}

/* Record n of an idempotent producer, n ms after the first. With the log's lock. */
static struct log_append_result append_locked(struct env *e, int32_t n) {
    struct batch_options options = BATCH_OPTIONS_NONE;
    struct batch_builder batch;
    struct log_append_result result;
    struct log_append_args args = {.leader_epoch = 1, .origin = APPEND_CLIENT, .now_ms = began_ms + n};
    options.producer_id = PRODUCER;
    options.producer_epoch = 0;
    options.base_sequence = n;

    batch_builder_init(&batch, &options, 1000);
    assert_int_equal(batch_builder_add(&batch, began_ms + n, "k", 1, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&batch, NULL, &args.bytes, &args.len), 0);
    assert_int_equal(log_append(e->l, &args, &result), 0);
    assert_int_equal(log_write_queue(e->l, began_ms + n), 0);
    batch_builder_free(&batch);
    return result;
}

static void append_range(struct env *e, int32_t from, int32_t to, void (*lock)(struct log *l)) {
    for (int32_t n = from; n < to; n++) {
        lock(e->l);
        log_admit_readers(e->l);
        append_locked(e, n);
        log_unlock(e->l);
    }
}

/* Every record is found by its offset and by its time, and the producer is known. */
static void check_log(struct env *e, int32_t records) {
    log_lock(e->l);
    assert_int_equal(log_open(e->l, began_ms), 0);
    assert_int_equal(log_end_offset(e->l), records);
    log_set_high_watermark(e->l, records);

    for (int32_t n = 0; n < records; n++) {
        struct log_slice slice;
        struct log_position found;
        assert_int_equal(log_read(e->l, n, 1, INT64_MAX, true, NULL, &slice), 0);
        assert_int_equal(slice.offset, n);
        file_unref(slice.file);

        while (log_offset_for_timestamp(e->l, began_ms + n, NULL, &found) > 0) continue;
        assert_int_equal(found.offset, n);
    }
    assert_true(append_locked(e, records - 1).duplicate);
    assert_false(log_needs_repair(e->l) || log_is_offline(e->l));
    log_unlock(e->l);
}

static void kill_and_start(struct env *e) {
    logdir_abandon(e->d);
    sim_disk_fault_at(e->disk, 0, SIM_NONE);
    sim_disk_restart(e->disk);
    open_directory(e);
    assert_true(logdir_kept_all_writes(e->d));
}

static void an_append_that_rolls_only_creates_the_segment(void **state) {
    struct env e;
    begin(&e);
    append_range(&e, 0, PER_SEGMENT, log_lock_to_append);

    int64_t before = sim_disk_operations(e.disk);
    append_range(&e, PER_SEGMENT, PER_SEGMENT + 1, log_lock_to_append);
    assert_int_equal(sim_disk_operations(e.disk) - before, 2);

    /* Readers continue, and nobody else does. */
    struct log_slice slice;
    assert_false(log_try_lock(e.l));
    log_lock_to_read(e.l);
    assert_int_equal(log_segment_count(e.l), 2);
    assert_int_equal(log_read(e.l, PER_SEGMENT - 1, 1, INT64_MAX, true, NULL, &slice), 0);
    assert_int_equal(slice.offset, PER_SEGMENT - 1);
    file_unref(slice.file);
    log_unlock(e.l);
    assert_int_equal(sim_disk_operations(e.disk) - before, 2);
    end(&e);
}

static void the_files_are_those_of_rolls_that_write_everything_at_once(void **state) {
    static const char *const suffixes[] = {"log", "index", "timeindex", "snapshot"};
    struct env at_once, later;
    begin(&at_once);
    begin(&later);
    append_range(&at_once, 0, RECORDS, log_lock);
    append_range(&later, 0, RECORDS, log_lock_to_append);
    log_write_rolls(later.l);

    for (int base = PER_SEGMENT; base < ROLLS * PER_SEGMENT; base += PER_SEGMENT)
        for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
            char path[64];
            size_t expected_n, n;
            snprintf(path, sizeof path, "/d/t-0/%020d.%s", base, suffixes[i]);
            const uint8_t *expected = sim_disk_bytes(at_once.disk, path, &expected_n);
            const uint8_t *bytes = sim_disk_bytes(later.disk, path, &n);
            assert_true(expected && bytes && n > 0);
            assert_int_equal(n, expected_n);
            assert_memory_equal(bytes, expected, n);
        }
    end(&at_once);
    end(&later);
}

/* The first half of the old segment is in its index files, so they look complete. */
static void leave_rolls_unfinished(struct env *e) {
    begin(e);
    append_range(e, 0, PER_SEGMENT / 2, log_lock);
    log_lock(e->l);
    assert_int_equal(segment_flush_index(e->l, log_active(e->l)), 0);
    log_unlock(e->l);
    append_range(e, PER_SEGMENT / 2, RECORDS, log_lock_to_append);
}

/* Without its sums, damage to a segment's offsets could go unnoticed. */
static void check_rolled_segments_have_sums(struct env *e) {
    log_lock(e->l);
    assert_int_equal(log_open(e->l, began_ms), 0);
    for (struct segment *s = e->l->open->segments; s < log_active(e->l); s++)
        assert_int_equal(s->sums.offsets.size, s->size);
    log_unlock(e->l);
}

static void a_kill_at_any_of_their_writes_loses_nothing(void **state) {
    int n = 0;
    for (bool was_killed = true; was_killed;) {
        struct env e;
        leave_rolls_unfinished(&e);
        sim_disk_fault_at(e.disk, ++n, SIM_KILL);
        log_write_rolls(e.l);
        was_killed = sim_disk_faulted(e.disk);
        kill_and_start(&e);
        check_rolled_segments_have_sums(&e);
        check_log(&e, RECORDS);
        end(&e);
    }
    assert_true(n > ROLLS * 4);
}

static void a_missing_descriptor_at_any_of_them_loses_nothing(void **state) {
    for (int n = 1; n <= ROLLS * 4; n++) {
        struct env e;
        leave_rolls_unfinished(&e);
        this_thread.own = &e; /* any other thread would wait for a descriptor */
        sim_disk_refuse_at(e.disk, n);
        log_write_rolls(e.l);
        this_thread.own = NULL;

        append_range(&e, RECORDS, RECORDS + PER_SEGMENT, log_lock_to_append);
        check_log(&e, RECORDS + PER_SEGMENT);
        kill_and_start(&e);
        check_log(&e, RECORDS + PER_SEGMENT);
        end(&e);
    }
}

/* Apache Kafka would recover only the new segment, and believe the old one's time index. */
static void a_roll_at_the_recovery_point_completes_index_files_at_once(void **state) {
    struct env e;
    begin(&e);
    append_range(&e, 0, PER_SEGMENT, log_lock);
    log_lock(e.l);
    assert_int_equal(segment_flush_index(e.l, log_active(e.l)), 0);
    log_unlock(e.l);
    assert_int_equal(log_flush(e.l, began_ms), 0);

    append_range(&e, PER_SEGMENT, PER_SEGMENT + 1, log_lock_to_append);
    assert_null(e.l->open->rolls);
    end(&e);
}

static void appends_wait_when_too_many_rolls_are_unfinished(void **state) {
    enum { MANY = 50 * PER_SEGMENT };
    struct env e;
    size_t n;
    begin(&e);
    append_range(&e, 0, MANY, log_lock_to_append);
    assert_non_null(sim_disk_bytes(e.disk, "/d/t-0/00000000000000000100.timeindex", &n));

    kill_and_start(&e);
    check_log(&e, MANY);
    end(&e);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_append_that_rolls_only_creates_the_segment),
        cmocka_unit_test(the_files_are_those_of_rolls_that_write_everything_at_once),
        cmocka_unit_test(a_kill_at_any_of_their_writes_loses_nothing),
        cmocka_unit_test(a_missing_descriptor_at_any_of_them_loses_nothing),
        cmocka_unit_test(a_roll_at_the_recovery_point_completes_index_files_at_once),
        cmocka_unit_test(appends_wait_when_too_many_rolls_are_unfinished)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
