/* Fetches from a segment with a long transaction index. Transaction n has its record at offset 2n and its
 * marker at 2n + 1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "copies.h"
#include "kafka/record/control.h"
#include "kafka/record/record.h"
#include "node/storage/aborts.h"
#include "node/storage/repair/damage.h"

enum { ENTRY_BYTES = 34, SEGMENT = 100000 };

static void append_bytes(struct copy *c, uint8_t *bytes, size_t len) {
    struct log_append_result result;
    struct log_append_args args = {
        .bytes = bytes, .len = len, .leader_epoch = 1, .origin = APPEND_REPLICATION, .now_ms = COPY_NOW};
    log_lock(c->l);
    assert_int_equal(log_append_follower(c->l, &args, &result), 0);
    assert_int_equal(log_write_queue(c->l, COPY_NOW), 0);
    log_set_high_watermark(c->l, log_end_offset(c->l));
    log_unlock(c->l);
}

static void abort_transactions(struct copy *c, int64_t producer, int count) {
    for (int i = 0; i < count; i++) {
        struct batch_options options = BATCH_OPTIONS_NONE;
        options.base_offset = log_end_offset(c->l);
        options.leader_epoch = 1;
        options.transactional = true;
        options.producer_id = producer;
        options.producer_epoch = 0;

        struct batch_options of_marker = options;
        of_marker.base_offset++;
        options.base_sequence = (int32_t)(options.base_offset / 2);

        struct batch_builder builder;
        uint8_t *bytes, marker[128];
        size_t len;
        batch_builder_init(&builder, &options, 1 << 20);
        assert_int_equal(batch_builder_add(&builder, COPY_NOW, NULL, 0, "x", 1), 0);
        assert_int_equal(batch_builder_finish(&builder, c->codec, &bytes, &len), 0);
        append_bytes(c, bytes, len);
        append_bytes(c, marker, marker_batch_write(marker, &of_marker, false, 0, COPY_NOW));
        batch_builder_free(&builder);
    }
}

/* Looks for `count` transactions, and checks that exactly those are found. Returns the error. */
static int find(struct copy *c, int64_t first, int count, int64_t producer) {
    struct log_aborts found = {0};
    log_lock(c->l);
    int err = log_collect_aborts(c->l, 2 * first + 1, 2 * (first + count), &found);
    log_unlock(c->l);

    if (!err) assert_int_equal(found.n, count);
    for (int i = 0; !err && i < count; i++) {
        assert_int_equal(found.at[i].first_offset, 2 * (first + i));
        assert_int_equal(found.at[i].producer_id, producer);
    }
    vec_free(&found);
    return err;
}

static void every_range_is_found_while_the_index_grows(void **state) {
    static const int steps[] = {127, 1, 1, 127, 300, 84};
    struct copy *c = copy_create(SEGMENT);

    for (int i = 0, n = 0; i < (int)(sizeof steps / sizeof *steps); i++) {
        abort_transactions(c, 7, steps[i]);
        n += steps[i];
        for (int first = 0; first < n; first++) {
            assert_int_equal(find(c, first, n - first, 7), 0);
            assert_int_equal(find(c, first, 1, 7), 0);
        }
    }
    copy_destroy(c);
}

static void a_truncated_index_has_its_new_entries(void **state) {
    struct copy *c = copy_create(SEGMENT);
    abort_transactions(c, 7, 600);
    assert_int_equal(find(c, 0, 600, 7), 0);

    log_lock(c->l);
    assert_int_equal(log_truncate_to(c->l, 400, COPY_NOW), 0);
    log_unlock(c->l);
    abort_transactions(c, 8, 400);
    assert_int_equal(find(c, 200, 400, 8), 0);
    assert_int_equal(find(c, 0, 200, 7), 0);
    copy_destroy(c);
}

static void only_the_needed_blocks_are_read_and_each_is_checked(void **state) {
    static const int damaged[] = {0, 127, 400, 599};

    for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++) {
        struct copy *c = copy_create(SEGMENT);
        abort_transactions(c, 7, 600);
        assert_int_equal(find(c, 0, 1, 7), 0);

        sim_disk_flip(c->disk, copy_path(0, ".txnindex"), (size_t)damaged[i] * ENTRY_BYTES + 9, 0);
        assert_int_equal(find(c, 200, 100, 7), 0);
        assert_int_equal(find(c, damaged[i], 1, 7), OE_CORRUPT);
        assert_true(log_is_incomplete(c->l));
        copy_destroy(c);
    }
}

static void an_index_that_ends_within_an_entry_is_not_adopted(void **state) {
    struct copy *c = copy_create(4);
    abort_transactions(c, 7, 12);
    copy_stop(c, STOP_CLEAN);
    copy_forget_checksums(c);
    const uint8_t *bytes = sim_disk_bytes(c->disk, copy_path(0, ".txnindex"), &(size_t){0});
    sim_disk_set_content(c->disk, copy_path(0, ".txnindex"), bytes, ENTRY_BYTES / 2);
    copy_start(c);
    assert_int_equal(find(c, 0, 1, 7), OE_CORRUPT);

    log_complete(c->l, COPY_NOW);
    assert_int_equal(find(c, 0, 12, 7), 0);
    copy_destroy(c);
}

static void an_index_with_a_zeroed_entry_is_not_adopted(void **state) {
    for (size_t zeroed = 0; zeroed < 3; zeroed++) {
        struct copy *c = copy_create(4);
        abort_transactions(c, 7, 12);
        copy_stop(c, STOP_CLEAN);
        copy_forget_checksums(c);

        uint8_t bytes[3 * ENTRY_BYTES];
        size_t size;
        const uint8_t *found = sim_disk_bytes(c->disk, copy_path(0, ".txnindex"), &size);
        assert_int_equal(size, sizeof bytes);
        memcpy(bytes, found, size);
        memset(bytes + zeroed * ENTRY_BYTES, 0, ENTRY_BYTES);
        sim_disk_set_content(c->disk, copy_path(0, ".txnindex"), bytes, size);
        copy_start(c);
        assert_int_equal(find(c, 0, 3, 7), OE_CORRUPT);

        log_complete(c->l, COPY_NOW);
        assert_int_equal(find(c, 0, 12, 7), 0);
        copy_destroy(c);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_range_is_found_while_the_index_grows),
        cmocka_unit_test(a_truncated_index_has_its_new_entries),
        cmocka_unit_test(only_the_needed_blocks_are_read_and_each_is_checked),
        cmocka_unit_test(an_index_that_ends_within_an_entry_is_not_adopted),
        cmocka_unit_test(an_index_with_a_zeroed_entry_is_not_adopted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
