/* What the remote reader believes of a segment's bytes, when one of them is wrong. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kafka/record/batch.h"
#include "node/replica/remote/chunk.h"

enum { START = 100, BATCHES = 5, EPOCH = 3 };

/* Batches of two records each, without gaps. Returns the size of one. */
static uint32_t write_segment(uint8_t *to) {
    size_t size = 0;
    for (int i = 0; i < BATCHES; i++) {
        struct batch_options options = BATCH_OPTIONS_NONE;
        struct batch_builder b;
        uint8_t *bytes;
        options.base_offset = START + 2 * i;
        options.leader_epoch = EPOCH;

        batch_builder_init(&b, &options, 1024);
        for (int record = 0; record < 2; record++)
            assert_int_equal(batch_builder_add(&b, 1, NULL, 0, "v", 1), 0);
        assert_int_equal(batch_builder_finish(&b, NULL, &bytes, &size), 0);
        memcpy(to + (size_t)i * size, bytes, size);
        batch_builder_free(&b);
    }
    return (uint32_t)size;
}

/* Only an epoch that has become lower cannot be told from the batch alone. */
static void no_changed_bit_is_served(void **state) {
    uint8_t bytes[1024];
    uint32_t size = write_segment(bytes), len = BATCHES * size;
    struct segment_bounds segment = {START, START + 2 * BATCHES, len, EPOCH};
    struct chunk_start start = {.from = START, .named = -1};

    for (uint32_t bit = 0; bit < 8 * len; bit++) {
        uint32_t damaged = bit / 8 / size * size;
        struct chunk chunk;
        bytes[bit / 8] ^= 1 << bit % 8;

        chunk_verify(&chunk, &segment, &start, bytes, len, 0);
        if (batch_leader_epoch(bytes + damaged) >= EPOCH) {
            assert_int_equal(chunk.good, damaged);
            assert_false(chunk.whole);
        }
        vec_free(&chunk.marks);
        bytes[bit / 8] ^= 1 << bit % 8;
    }
}

static void a_chunk_must_have_the_offset_that_the_index_names(void **state) {
    uint8_t bytes[1024];
    uint32_t size = write_segment(bytes), len = BATCHES * size;
    struct segment_bounds segment = {START, START + 2 * BATCHES, len, EPOCH};

    for (int64_t named = START; named <= START + 5; named++) {
        struct chunk_start start = {2 * size, named, named, false};
        struct chunk chunk;
        chunk_verify(&chunk, &segment, &start, bytes + start.position, len - start.position, 0);
        assert_int_equal(chunk.good, named == START + 5 ? 3 * size : 0);
        vec_free(&chunk.marks);
    }
}

/* The next chunk may begin with a batch that the index does not name, and cannot tell by itself. */
static void a_chunk_is_not_whole_if_the_next_overlaps_it(void **state) {
    uint8_t bytes[1024];
    uint32_t size = write_segment(bytes);
    struct segment_bounds segment = {START, START + 2 * BATCHES, BATCHES * size, EPOCH};
    struct chunk chunk;
    put_i64(bytes + 2 * size, START);

    chunk_verify(&chunk, &segment, &(struct chunk_start){.from = START, .named = -1}, bytes, 2 * size, 8);
    assert_true(chunk.good == 2 * size && !chunk.whole);
    vec_free(&chunk.marks);
}

/* A reader of the hidden offset would begin after that batch, and never see that its CRC is wrong. */
static void a_scan_begins_no_chunk_after_a_header_that_hides_a_record(void **state) {
    uint8_t bytes[1024];
    uint32_t size = write_segment(bytes), len = BATCHES * size;
    struct chunk_scan scan = {.position = CHUNK_BYTES - size, .next = START};
    struct segment_bounds segment = {START, START + 2 * BATCHES, (uint32_t)scan.position + len, EPOCH};
    vec_push(&scan.starts, (struct chunk_start){.from = START, .named = -1});
    put_i32(bytes + 23, 0); /* the last offset delta */

    assert_true(chunk_scan_add(&scan, &segment, bytes, len));
    assert_int_equal(scan.starts.n, 2);
    assert_int_equal(scan.starts.at[1].from, START + 4);
    vec_free(&scan.starts);
}

static void a_chunk_begins_at_the_last_entry_up_to_each_boundary(void **state) {
    enum { B = CHUNK_BYTES, ENTRIES = 7 };
    const uint32_t positions[ENTRIES] = {5, B - 9, B + 1, 2 * B, 2 * B + 1, 4 * B + 1, 5 * B - 1};
    const int beginnings[] = {1, 3, 4, 6}; /* indexes into `positions` */
    uint8_t index[ENTRIES][8];
    for (uint32_t i = 0; i < ENTRIES; i++) {
        put_u32(index[i], i);
        put_u32(index[i] + 4, positions[i]);
    }

    struct segment_bounds segment = {START, START + ENTRIES, 5 * B + 1, EPOCH};
    struct chunk_starts starts = {0};
    assert_true(chunks_from_index(&segment, index[0], sizeof index, &starts));
    assert_int_equal(starts.n, 5);
    for (int i = 1; i < starts.n; i++) {
        assert_int_equal(starts.at[i].position, positions[beginnings[i - 1]]);
        assert_int_equal(starts.at[i].named, START + beginnings[i - 1]);
    }
    vec_free(&starts);
}

static void slices_have_whole_batches(void **state) {
    uint8_t bytes[1024];
    uint32_t size = write_segment(bytes), len = BATCHES * size;
    struct chunk chunk;
    chunk_verify(&chunk, &(struct segment_bounds){START, START + 2 * BATCHES, len, EPOCH},
                 &(struct chunk_start){.from = START, .named = -1}, bytes, len, 0);

    assert_true(chunk.whole);
    for (uint32_t i = 0; i <= 2 * BATCHES; i++) assert_int_equal(chunk_find(&chunk, START + i), i / 2 * size);
    for (uint32_t at = 0; at <= len; at++) assert_int_equal(chunk_floor(&chunk, at), at / size * size);
    vec_free(&chunk.marks);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_changed_bit_is_served),
        cmocka_unit_test(a_chunk_must_have_the_offset_that_the_index_names),
        cmocka_unit_test(a_chunk_is_not_whole_if_the_next_overlaps_it),
        cmocka_unit_test(a_scan_begins_no_chunk_after_a_header_that_hides_a_record),
        cmocka_unit_test(a_chunk_begins_at_the_last_entry_up_to_each_boundary),
        cmocka_unit_test(slices_have_whole_batches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
