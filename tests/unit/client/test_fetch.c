/* What a reader makes of the offsets in a partition's answer: which records it gets, and what is damage. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "api/fetch.h"
#include "client/fetch/fetch.h"

enum { RECORDS = 2 }; /* in each batch */

struct outcome {
    struct admin_fetch fetch;
    int records;
};

static void count_record(void *context, const struct record *record) { ++*(int *)context; }

static size_t put_batch(uint8_t *to, int64_t base_offset) {
    struct batch_options options = BATCH_OPTIONS_NONE;
    struct batch_builder builder;
    uint8_t *bytes;
    size_t n;

    options.base_offset = base_offset;
    batch_builder_init(&builder, &options, 1 << 10);
    for (int i = 0; i < RECORDS; i++) assert_int_equal(batch_builder_add(&builder, 1, "k", 1, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&builder, NULL, &bytes, &n), 0);

    memcpy(to, bytes, n);
    batch_builder_free(&builder);
    return n;
}

/* Reads an answer of two batches, from the first one's offset on. */
static struct outcome read_answer(int64_t first, int64_t second, int64_t high_watermark) {
    uint8_t bytes[1 << 10];
    size_t n = put_batch(bytes, first);
    n += put_batch(bytes + n, second);

    struct fetch_response_partition_data answer = {.high_watermark = high_watermark};
    answer.records.p = bytes;
    answer.records.len = (int32_t)n;

    int records = 0;
    struct admin_fetch fetch = {.from = first, .to = INT64_MAX, .each = count_record, .ctx = &records};
    admin_fetch_read(&fetch, &answer);
    fetch.ctx = NULL;
    return (struct outcome){fetch, records};
}

static void a_gap_below_the_high_watermark_is_passed(void **state) {
    struct outcome got = read_answer(20, 30, 32);
    assert_false(got.fetch.unreadable);
    assert_int_equal(got.records, 2 * RECORDS);
    assert_int_equal(got.fetch.next, 32);
}

static void batches_newer_than_the_high_watermark_are_left_for_the_next_fetch(void **state) {
    struct outcome got = read_answer(20, 22, 22);
    assert_false(got.fetch.unreadable);
    assert_int_equal(got.records, RECORDS);
    assert_int_equal(got.fetch.next, 22);

    got = read_answer(20, 22, 20);
    assert_false(got.fetch.unreadable);
    assert_int_equal(got.records, 0);
    assert_int_equal(got.fetch.next, 20);
}

static void an_offset_that_jumps_beyond_the_high_watermark_or_back_is_damage(void **state) {
    const int64_t wrong[] = {24, 22 + (1 << 20), 6};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct outcome got = read_answer(20, wrong[i], 24);
        assert_true(got.fetch.unreadable);
        assert_int_equal(got.fetch.damaged_offset, 22);
        assert_int_equal(got.records, RECORDS);
    }
}

static void a_position_forgets_its_epoch_behind_a_damaged_batch(void **state) {
    uint8_t bytes[1 << 10];
    size_t n = put_batch(bytes, 20);
    bytes[n - 1] ^= 1;

    struct fetch_response_partition_data answer = {.high_watermark = 22};
    answer.records.p = bytes;
    answer.records.len = (int32_t)n;
    struct reader_position position = reader_position_at(20, 3);
    struct admin_fetch fetch = {.from = 20, .to = INT64_MAX, .position = &position};
    admin_fetch_read(&fetch, &answer);

    assert_true(fetch.unreadable);
    assert_int_equal(position.offset, 22);
    assert_int_equal(reader_position_last_epoch(&position).epoch, -1);
}

/* The reader fetches twice a second, and stays `lag` offsets behind a log that grows by one each time. */
static bool doubts_gap_after(int64_t minutes, int64_t lag) {
    struct tombstone_watch watch = {0};
    int64_t next = 1;
    for (int64_t now_ms = 1; now_ms < minutes * 60000; now_ms += 500, next++)
        tombstone_watch_touch(&watch, next, 0, next + lag, now_ms);

    uint8_t batch[1 << 10];
    put_batch(batch, next + 1);
    return tombstone_watch_doubts(&watch, next, batch);
}

static void a_reader_that_is_over_an_hour_behind_doubts_a_gap(void **state) {
    const int64_t hour = 7200; /* in offsets */
    assert_true(doubts_gap_after(70, 2 * hour));
    assert_false(doubts_gap_after(50, 2 * hour));
    assert_false(doubts_gap_after(300, hour / 2));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_gap_below_the_high_watermark_is_passed),
        cmocka_unit_test(batches_newer_than_the_high_watermark_are_left_for_the_next_fetch),
        cmocka_unit_test(an_offset_that_jumps_beyond_the_high_watermark_or_back_is_damage),
        cmocka_unit_test(a_position_forgets_its_epoch_behind_a_damaged_batch),
        cmocka_unit_test(a_reader_that_is_over_an_hour_behind_doubts_a_gap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
