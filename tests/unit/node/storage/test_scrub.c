/* The scrubber finds damage that nobody reads, in every kind of file of a log, and remembers where it was. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "copies.h"
#include "base/io/sim/sim_disk.h"
#include "node/storage/repair/damage.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/scrub.h"

enum { SEGMENT = 20, BATCHES = 70, MINUTE = 60000 };

static struct copy *filled(void) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, BATCHES);
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    return c;
}

static struct scrub_status finish(struct scrub *s) {
    while (scrub_status(s).running) scrub_step(s, BATCH_BYTES, COPY_NOW + 1);
    struct scrub_status status = scrub_status(s);
    scrub_close(s);
    return status;
}

static struct scrub_status scrub_all(struct copy *c) {
    struct scrub *s = scrub_open(c->d);
    scrub_begin(s, COPY_NOW);
    return finish(s);
}

static void a_whole_log_is_read_and_left_alone(void **state) {
    struct copy *c = filled();
    struct scrub_status status = scrub_all(c);
    assert_true(status.bytes_read >= BATCHES * BATCH_BYTES);
    assert_int_equal(status.ended_ms, COPY_NOW + 1);
    assert_int_equal(status.files_repaired, 0);
    assert_false(log_needs_repair(c->l));
    copy_destroy(c);
}

/* Even in records that this process has written, and so would send without a look. */
static void damaged_batches_are_noted(void **state) {
    struct copy *c = filled(), *whole = filled();
    sim_disk_flip(c->disk, copy_path(20, ".log"), 5 * BATCH_BYTES + 100, 1);
    sim_disk_flip(c->disk, copy_path(60, ".log"), 9 * BATCH_BYTES + 10, 1);
    scrub_all(c);
    assert_string_equal(copy_read(c), "0-24 !25 26-68 !69");

    copy_repair(c, whole);
    assert_string_equal(copy_read(c), "0-69");
    copy_destroy(c);
    copy_destroy(whole);
}

/* Each opening of an incomplete log is a recovery, which reads it and reports its damage again. */
static void an_incomplete_log_is_not_recovered_at_each_step(void **state) {
    struct copy *c = filled();
    copy_stop(c, STOP_POWER_CUT);
    copy_forget_manifest(c);
    sim_disk_flip(c->disk, copy_path(60, ".log"), 5 * BATCH_BYTES + 100, 1);
    copy_start(c);
    assert_true(log_is_incomplete(c->l));
    log_lock(c->l);
    int err = log_close_idle(c->l, COPY_NOW);
    log_unlock(c->l);
    assert_int_equal(err, 0);

    int64_t before = logdir_damage_found(c->d);
    scrub_all(c);
    assert_int_equal(logdir_damage_found(c->d), before + 1);
    copy_destroy(c);
}

static void a_damaged_index_is_rebuilt(void **state) {
    static const char *const suffixes[] = {".index", ".timeindex"};
    for (int i = 0; i < 2; i++) {
        struct copy *c = filled();
        size_t size, after;
        const uint8_t *bytes = sim_disk_bytes(c->disk, copy_path(20, suffixes[i]), &size);
        uint8_t *before = memcpy(xmalloc(size), bytes, size);

        sim_disk_flip(c->disk, copy_path(20, suffixes[i]), 7, 0);
        assert_int_equal(scrub_all(c).files_repaired, 1);
        assert_string_equal(copy_read(c), "0-69");
        copy_stop(c, STOP_CLEAN);
        bytes = sim_disk_bytes(c->disk, copy_path(20, suffixes[i]), &after);
        assert_int_equal(after, size);
        assert_memory_equal(bytes, before, size);
        free(before);
        copy_destroy(c);
    }
}

static void a_damaged_producer_snapshot_is_deleted(void **state) {
    struct copy *c = filled();
    assert_true(copy_has_file(c, copy_path(40, ".snapshot")));
    sim_disk_flip(c->disk, copy_path(40, ".snapshot"), 4, 0);
    assert_int_equal(scrub_all(c).files_repaired, 1);
    assert_false(copy_has_file(c, copy_path(40, ".snapshot")));
    copy_destroy(c);
}

static void a_pass_goes_on_after_a_restart(void **state) {
    struct copy *c = filled();
    struct scrub *s = scrub_open(c->d);
    scrub_begin(s, COPY_NOW);
    for (int64_t now = COPY_NOW; scrub_status(s).bytes_read < 45 * BATCH_BYTES; now += MINUTE)
        scrub_step(s, BATCH_BYTES, now);
    scrub_close(s);
    copy_stop(c, STOP_CLEAN);
    sim_disk_flip(c->disk, copy_path(40, ".log"), 19 * BATCH_BYTES + 100, 0);
    copy_start(c);

    s = scrub_open(c->d);
    assert_true(scrub_status(s).running);
    struct scrub_status status = finish(s);
    assert_int_equal(status.began_ms, COPY_NOW);
    assert_true(status.bytes_read < BATCHES * BATCH_BYTES);
    assert_true(log_needs_repair(c->l));
    copy_destroy(c);
}

static void a_step_opens_few_segments(void **state) {
    struct copy *c = copy_create(1);
    copy_append(c, 3, BATCHES);
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);

    struct scrub *s = scrub_open(c->d);
    scrub_begin(s, COPY_NOW);
    scrub_step(s, INT32_MAX, COPY_NOW);
    assert_in_range(scrub_status(s).bytes_read, BATCH_BYTES, BATCHES / 2 * BATCH_BYTES);
    assert_true(finish(s).bytes_read >= BATCHES * BATCH_BYTES);
    copy_destroy(c);
}

static void an_adopted_time_index_gets_its_sum(void **state) {
    struct copy *c = filled();
    copy_stop(c, STOP_CLEAN);
    copy_forget_checksums(c);
    copy_start(c);
    scrub_all(c);
    copy_stop(c, STOP_CLEAN);
    sim_disk_set_content(c->disk, copy_path(20, ".timeindex"), NULL, 0);
    copy_start(c);

    struct log_position found;
    log_lock(c->l);
    assert_int_equal(log_offset_for_timestamp(c->l, COPY_NOW + 25, c->codec, &found), 0);
    log_unlock(c->l);
    assert_int_equal(found.offset, 25);
    copy_destroy(c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_whole_log_is_read_and_left_alone),
        cmocka_unit_test(damaged_batches_are_noted),
        cmocka_unit_test(a_step_opens_few_segments),
        cmocka_unit_test(an_incomplete_log_is_not_recovered_at_each_step),
        cmocka_unit_test(a_damaged_index_is_rebuilt),
        cmocka_unit_test(a_damaged_producer_snapshot_is_deleted),
        cmocka_unit_test(a_pass_goes_on_after_a_restart),
        cmocka_unit_test(an_adopted_time_index_gets_its_sum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
