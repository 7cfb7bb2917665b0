/* The state of producers in a log: how a transaction's first batch is verified, and markers that arrive in
 * the meantime. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "kafka/record/batch.h"
#include "kafka/record/compress.h"
#include "kafka/record/control.h"
#include "node/storage/producers/producers.h"

enum { PRODUCER = 7, MANY = 10000 };

static struct codec *codec;

/* Appends a batch of one record, or a marker. FAULT_NONE: it was appended. */
static enum append_fault append(struct producers *p, const uint8_t *bytes, size_t n, int16_t version,
                                uint64_t guard) {
    struct producer_change change;
    struct txn_end end;
    struct producer_check how = {batch_is_control(bytes) ? APPEND_COORDINATOR : APPEND_CLIENT, version, true,
                                 guard};
    enum append_fault f = producers_check(p, bytes, n, &how, &change);
    if (f == FAULT_NONE) producers_apply(p, bytes, &change, &end);
    p->end_offset++;
    return f;
}

static struct batch_options options(const struct producers *p, int16_t epoch) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = PRODUCER;
    o.producer_epoch = epoch;
    o.transactional = true;
    o.base_offset = p->end_offset;
    return o;
}

static enum append_fault write_one(struct producers *p, int16_t epoch, int32_t sequence, uint64_t guard) {
    struct batch_options o = options(p, epoch);
    struct batch_builder b;
    uint8_t *bytes;
    size_t n;
    o.base_sequence = sequence;
    batch_builder_init(&b, &o, 1 << 16);
    assert_int_equal(batch_builder_add(&b, 1, "k", 1, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&b, codec, &bytes, &n), 0);
    enum append_fault f = append(p, bytes, n, 0, guard);
    batch_builder_free(&b);
    return f;
}

static enum append_fault commit(struct producers *p, int16_t epoch, int16_t version) {
    struct batch_options o = options(p, epoch);
    uint8_t bytes[200];
    return append(p, bytes, marker_batch_write(bytes, &o, true, 1, 1), version, 0);
}

static uint64_t verify(struct producers *p, int16_t epoch, int32_t sequence, bool bumps) {
    uint64_t guard;
    assert_true(producers_verify(p, PRODUCER, epoch, sequence, bumps, 1, &guard));
    return guard;
}

/* With transaction version 2, the next transaction begins while the markers of the last one are still on
 * their way. If such a marker arrives before the coordinator's answer, the answer must remain valid. */
static void marker_of_the_transaction_before(void **state) {
    struct producers p;
    producers_init(&p, 0);
    assert_int_equal(write_one(&p, 0, 0, verify(&p, 0, 0, true)), FAULT_NONE);
    uint64_t guard = verify(&p, 1, 0, true);
    assert_true(guard);
    assert_int_equal(commit(&p, 1, 2), FAULT_NONE);
    assert_int_equal(write_one(&p, 1, 0, guard), FAULT_NONE);
    producers_free(&p);
}

/* But if the transaction's own marker arrives first, the verification is too late. */
static void marker_of_the_transaction_itself(void **state) {
    struct producers p;
    producers_init(&p, 0);
    uint64_t guard = verify(&p, 1, 0, true);
    assert_int_equal(commit(&p, 2, 2), FAULT_NONE);
    assert_int_equal(write_one(&p, 1, 0, guard), FAULT_PRODUCER_EPOCH);
    producers_free(&p);
    /* With version 1 both transactions have the same epoch (KAFKA-14402). */
    producers_init(&p, 0);
    guard = verify(&p, 1, 0, false);
    assert_int_equal(commit(&p, 1, 1), FAULT_NONE);
    assert_int_equal(write_one(&p, 1, 0, guard), FAULT_TXN_STATE);
    producers_free(&p);
}

/* ---- many producers: whoever appends waits for a slice at most ---- */

/* Appends a batch of one record from this producer. */
static void write_as(struct producers *p, int64_t id, int32_t sequence, int64_t timestamp,
                     bool transactional) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    struct producer_change change;
    struct producer_check how = {.origin = APPEND_CLIENT};
    struct txn_end end;
    uint8_t *bytes;
    size_t n;
    o.producer_id = id;
    o.producer_epoch = 0;
    o.base_sequence = sequence;
    o.transactional = transactional;
    o.base_offset = p->end_offset;
    batch_builder_init(&b, &o, 1 << 16);
    assert_int_equal(batch_builder_add(&b, timestamp, "k", 1, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&b, codec, &bytes, &n), 0);
    assert_int_equal(producers_check(p, bytes, n, &how, &change), FAULT_NONE);
    producers_apply(p, bytes, &change, &end);
    p->end_offset++;
    batch_builder_free(&b);
}

static void expire_in_slices(void **state) {
    struct producers p;
    producers_init(&p, 0);
    for (int64_t id = 0; id < MANY; id++) write_as(&p, id, 0, id % 2 ? 100 : 200, id == 1);
    size_t before = p.map.count;
    assert_true(producers_expire(&p, 1100, 1000));
    assert_true(p.map.count < before && p.map.count > before / 2 + 1);
    write_as(&p, MANY, 0, 100, false); /* between two passes; the next one sees it */
    while (producers_expire(&p, 1100, 1000)) continue;
    assert_int_equal(p.map.count, MANY / 2 + 2); /* the even ones, the open transaction, the new one */
    while (producers_expire(&p, 1100, 1000)) continue;
    assert_int_equal(p.map.count, MANY / 2 + 1);
    assert_true(producers_in_txn(&p, 1, 0));
    producers_free(&p);
}

static int32_t sequence_of(const struct producers *p, int64_t id) {
    const struct producer *e = hashmap_get(&p->map, &id, sizeof id);
    return e ? e->ring[(e->first + e->count - 1) % PRODUCER_BATCHES].last_sequence : -1;
}

/* A snapshot that is written in slices has the state at its offset, even if producers are appended or expire
 * in the meantime. */
static void snapshot_in_slices(void **state) {
    struct producers p, back;
    char dir[] = "/tmp/ottla-producers-XXXXXX", command[100];
    assert_non_null(mkdtemp(dir));
    producers_init(&p, 0);
    for (int64_t id = 0; id < MANY; id++) write_as(&p, id, 0, id == MANY / 2 ? 100 : 5000, false);
    for (int64_t id = 0; id < MANY; id += 3) write_as(&p, id, 1, 5000, false);
    int64_t offset = p.end_offset, appended = 0;
    assert_int_equal(producers_snapshot_begin(&p, fs_real(), dir, true), 0);
    while (p.writer) {
        write_as(&p, appended, appended % 3 ? 1 : 2, 5000, false);
        write_as(&p, MANY + appended++, 0, 5000, false);
        producers_expire(&p, 2000, 1000);
        assert_int_equal(producers_snapshot_some(&p, fs_real(), dir), 0);
    }
    assert_true(appended >= 10);
    assert_int_equal(sequence_of(&p, MANY / 2), -1);
    producers_init(&back, 0);
    producers_found_snapshot(&back, offset);
    assert_int_equal(producers_load(&back, fs_real(), dir, 0, offset, 5000, 10000), 0);
    assert_int_equal(back.end_offset, offset);
    assert_int_equal(back.map.count, MANY);
    for (int64_t id = 0; id < MANY; id++) assert_int_equal(sequence_of(&back, id), id % 3 ? 0 : 1);
    producers_free(&p);
    producers_free(&back);
    snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

/* If the process ends while it writes a snapshot, the next start does not accept the file. */
static void unfinished_snapshot(void **state) {
    struct producers p, back;
    char dir[] = "/tmp/ottla-producers-XXXXXX", command[100];
    assert_non_null(mkdtemp(dir));
    producers_init(&p, 0);
    write_as(&p, 0, 0, 5000, false);
    assert_int_equal(producers_snapshot(&p, fs_real(), dir, false), 0);
    for (int64_t id = 1; id < MANY; id++) write_as(&p, id, 0, 5000, false);
    assert_int_equal(producers_snapshot_begin(&p, fs_real(), dir, false), 0);
    while (!producers_has_snapshot(&p, MANY))
        assert_int_equal(producers_snapshot_some(&p, fs_real(), dir), 0);
    assert_non_null(p.writer);
    producers_free(&p);
    producers_init(&back, 0);
    producers_found_snapshot(&back, 1);
    producers_found_snapshot(&back, MANY);
    assert_int_equal(producers_load(&back, fs_real(), dir, 0, MANY, 5000, 10000), 0);
    assert_int_equal(back.end_offset, 1);
    assert_int_equal(back.map.count, 1);
    assert_false(producers_has_snapshot(&back, MANY));
    producers_free(&back);
    snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

/* A log that is closed takes an extra snapshot, and its next append may begin a segment just there. */
static void extra_snapshot_at_a_roll(void **state) {
    struct producers p;
    char dir[] = "/tmp/ottla-producers-XXXXXX", command[100];
    assert_non_null(mkdtemp(dir));
    producers_init(&p, 0);

    for (int64_t offset = 1; offset <= 3; offset++) {
        write_as(&p, offset, 0, 5000, false);
        assert_int_equal(producers_snapshot(&p, fs_real(), dir, true), 0);
        if (offset == 1) assert_int_equal(producers_snapshot_begin(&p, fs_real(), dir, false), 0);
    }
    assert_true(producers_has_snapshot(&p, 1));
    assert_false(producers_has_snapshot(&p, 2));

    producers_free(&p);
    snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

static int begin(void **state) {
    codec = codec_create();
    return 0;
}

static int end(void **state) {
    codec_destroy(codec);
    return 0;
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(marker_of_the_transaction_before),
        cmocka_unit_test(marker_of_the_transaction_itself),
        cmocka_unit_test(expire_in_slices),
        cmocka_unit_test(snapshot_in_slices),
        cmocka_unit_test(unfinished_snapshot),
        cmocka_unit_test(extra_snapshot_at_a_roll),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
