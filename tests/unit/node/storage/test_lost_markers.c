/* A repair leaves each transaction with the outcome that it had, even if its marker is lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "copies.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log_internal.h"

enum { SEGMENT = 20 }; /* batches */

static struct batch_options transactional(struct copy *c, int producer, int epoch) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = producer;
    o.producer_epoch = (int16_t)epoch;
    o.transactional = true;
    o.leader_epoch = 3;
    o.base_offset = log_end_offset(c->l);
    return o;
}

/* This and the next return the position of their batch. */
static int64_t append_in_transaction(struct copy *c, int producer, int epoch) {
    struct batch_options o = transactional(c, producer, epoch);
    struct batch_builder builder;
    int64_t position = log_size(c->l);
    uint8_t *bytes;
    size_t len;
    o.base_sequence = (int32_t)o.base_offset;
    batch_builder_init(&builder, &o, 1024);
    assert_int_equal(batch_builder_add(&builder, COPY_NOW + o.base_offset, "k", 1, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&builder, c->codec, &bytes, &len), 0);
    copy_append_batch(c, bytes, len);
    batch_builder_free(&builder);
    return position;
}

static int64_t append_marker(struct copy *c, int producer, int epoch, bool commit) {
    struct batch_options o = transactional(c, producer, epoch);
    int64_t position = log_size(c->l);
    uint8_t marker[128];
    copy_append_batch(c, marker, marker_batch_write(marker, &o, commit, 0, COPY_NOW + o.base_offset));
    return position;
}

/* A record of producer 7 and its marker. Returns the marker's position. */
static int64_t append_transaction(struct copy *c, bool commit) {
    append_in_transaction(c, 7, 0);
    return append_marker(c, 7, 0, commit);
}

/* Stops, destroys the batch at that position of the first segment, starts, and gives it up. */
static void lose_batch(struct copy *c, int64_t position, enum stop how) {
    copy_stop(c, how);
    copy_overwrite(c, 0, "damage", 6, position + 45);
    copy_start(c);
    assert_int_equal(log_verify_from(c->l, 0), 0);
    copy_repair(c, NULL);
}

/* What a new replica would conclude from the batches: one letter for each. A record is c(ommitted), a(borted)
 * or o(pen); | is a marker, _ a hole. */
static const char *outcomes(struct copy *c) {
    static char text[32];
    int64_t producers[sizeof text];
    uint8_t b[256];
    memset(text, 0, sizeof text);

    for (int offset = 0; offset < log_end_offset(c->l); offset++) {
        struct log_slice s;
        struct control_record marker;
        log_lock(c->l);
        assert_int_equal(log_read(c->l, offset, 1, log_end_offset(c->l), true, NULL, &s), 0);
        log_unlock(c->l);
        assert_int_equal(file_pread(s.file, b, s.len, s.position), s.len);
        file_unref(s.file);

        producers[offset] = batch_producer_id(b);
        text[offset] = (char)(batch_is_control(b) ? '|' : batch_count(b) ? 'o' : '_');
        if (text[offset] != '|') continue;
        assert_int_equal(control_read(b, s.len, &marker), 0);
        for (int i = 0; i < offset; i++)
            if (text[i] == 'o' && producers[i] == producers[offset])
                text[i] = marker.type == CONTROL_COMMIT ? 'c' : 'a';
    }
    return text;
}

static void a_destroyed_marker_is_written_again(void **state) {
    for (int variant = 0; variant < 6; variant++) {
        bool first_commits = variant & 1;
        struct copy *c = copy_create(SEGMENT);
        int64_t marker = append_transaction(c, first_commits);
        append_transaction(c, !first_commits);
        lose_batch(c, marker, (enum stop)(variant / 2));
        assert_string_equal(outcomes(c), first_commits ? "c|a|" : "a|c|");
        copy_destroy(c);
    }
}

static void the_last_transaction_stays_committed_without_its_marker(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_KILL; how++) {
        struct copy *c = copy_create(SEGMENT);
        int64_t marker = append_transaction(c, true);
        append_in_transaction(c, 7, 0);
        lose_batch(c, marker, how);
        assert_string_equal(outcomes(c), "c|o");
        assert_int_equal(log_last_stable_offset(c->l), 2);
        copy_destroy(c);
    }
}

static void after_a_power_cut_a_later_epoch_shows_the_commit(void **state) {
    struct copy *c = copy_create(SEGMENT);
    append_in_transaction(c, 7, 0);
    int64_t marker = append_marker(c, 7, 1, true);
    append_in_transaction(c, 7, 1);
    lose_batch(c, marker, STOP_POWER_CUT);
    assert_string_equal(outcomes(c), "c|o");
    copy_destroy(c);
}

/* Producer 1 has an older transaction open, so what a killed process has noted says nothing about 7. */
static void where_the_log_cannot_tell_the_coordinator_does(void **state) {
    static const struct {
        enum stop how;
        enum txn_report report;
        bool commits;
        const char *outcomes;
    } rows[] = {
        {STOP_KILL, TXN_ENDED, true, "oc|o"},
        {STOP_KILL, TXN_IN_DOUBT, true, "oo_o"},
        {STOP_KILL, TXN_ENDED, false, "oa|o"},
        {STOP_POWER_CUT, TXN_ENDED, true, "oo_o"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct copy *c = copy_create(SEGMENT);
        append_in_transaction(c, 1, 0);
        int64_t marker = append_transaction(c, rows[i].commits);
        append_in_transaction(c, 1, 0);
        c->coordinator_says = rows[i].report;
        lose_batch(c, marker, rows[i].how);
        assert_string_equal(outcomes(c), rows[i].outcomes);
        copy_destroy(c);
    }
}

static void a_restart_does_not_make_a_power_cut_forgotten(void **state) {
    struct copy *c = copy_create(SEGMENT);
    append_in_transaction(c, 1, 0);
    int64_t marker = append_transaction(c, true);
    append_in_transaction(c, 1, 0);
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 0, "damage", 6, marker + 45);
    copy_start(c);

    c->coordinator_says = TXN_ENDED;
    lose_batch(c, marker, STOP_KILL);
    assert_string_equal(outcomes(c), "oo_o");
    copy_destroy(c);
}

/* Three transactions span the hole, and must not take the place of the one marker that was there. */
static void a_transaction_that_spans_a_hole_ends_as_it_did(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = copy_create(SEGMENT * 2);
        for (int producer = 1; producer <= 3; producer++) append_in_transaction(c, producer, 0);
        int64_t marker = append_transaction(c, true);
        append_marker(c, 1, 0, true);
        append_marker(c, 2, 0, false);
        append_transaction(c, false);
        lose_batch(c, marker, how);
        assert_string_equal(outcomes(c), "caoc|||a|");
        copy_destroy(c);
    }
}

static void a_lost_record_does_not_end_its_transaction(void **state) {
    for (int variant = 0; variant < 6; variant++) {
        struct copy *c = copy_create(SEGMENT);
        append_in_transaction(c, 7, 0);
        int64_t record = append_in_transaction(c, 7, 0);
        append_in_transaction(c, 7, 0);
        if (variant & 1) append_marker(c, 7, 0, false);
        lose_batch(c, record, (enum stop)(variant / 2));
        assert_string_equal(outcomes(c), variant & 1 ? "a_a|" : "o_o");
        copy_destroy(c);
    }
}

/* Nothing in the first segment shows that producer 1 needs no marker. */
static void a_transaction_that_commits_in_a_later_segment_takes_no_place(void **state) {
    struct copy *c = copy_create(2);
    append_in_transaction(c, 1, 0);
    int64_t marker = append_transaction(c, true);
    append_marker(c, 1, 0, true);
    append_transaction(c, false);
    assert_true(copy_has_file(c, copy_path(3, ".log")));
    lose_batch(c, marker, STOP_CLEAN);
    assert_string_equal(outcomes(c), "cc||a|");
    copy_destroy(c);
}

static void a_commit_stays_before_its_producers_abort(void **state) {
    static const uint8_t zeros[1024];
    struct copy *c = copy_create(SEGMENT);
    append_in_transaction(c, 1, 0);
    append_in_transaction(c, 2, 0);
    int64_t from = append_transaction(c, true);
    append_transaction(c, false);
    append_marker(c, 1, 0, true);
    append_marker(c, 2, 0, true);
    int64_t to = append_in_transaction(c, 3, 0);

    copy_overwrite(c, 0, zeros, (size_t)(to - from), from);
    lose_batch(c, from, STOP_KILL);
    assert_memory_equal(outcomes(c), "ccc", 3);
    copy_destroy(c);
}

/* The other copy has the transaction's first record, which recovery has not seen, but not its second. */
static void a_repaired_record_does_not_make_its_transaction_look_ended(void **state) {
    struct copy *copies[2];
    int64_t first = 0, second = 0;
    for (int i = 0; i < 2; i++) {
        struct copy *c = copies[i] = copy_create(SEGMENT);
        append_in_transaction(c, 1, 0);
        first = append_in_transaction(c, 7, 0);
        second = append_in_transaction(c, 7, 0);
        append_transaction(c, false);
        copy_stop(c, STOP_POWER_CUT);
        copy_overwrite(c, 0, "damage", 6, second + 45);
    }
    copy_overwrite(copies[0], 0, "damage", 6, first + 45);
    for (int i = 0; i < 2; i++) copy_start(copies[i]);

    copy_repair(copies[0], copies[1]);
    assert_string_equal(outcomes(copies[0]), "oa_a|");
    for (int i = 0; i < 2; i++) copy_destroy(copies[i]);
}

/* A later epoch shows that the transaction has ended, and only the index that it was aborted. */
static void an_interrupted_recovery_forgets_no_abort(void **state) {
    for (int operation = 1, killed = true; killed; operation++) {
        struct copy *c = copy_create(SEGMENT);
        append_in_transaction(c, 7, 0);
        int64_t marker = append_marker(c, 7, 1, false);
        append_in_transaction(c, 7, 1);
        copy_stop(c, STOP_POWER_CUT);
        copy_overwrite(c, 0, "damage", 6, marker + 45);

        killed = copy_start_until_killed(c, operation);
        copy_start(c);
        copy_repair(c, NULL);
        assert_string_equal(outcomes(c), "a|o");
        copy_destroy(c);
    }
}

/* Two transactions, of which one is aborted. The first one's marker is damaged on the only copy. */
static void a_damaged_marker_does_not_join_two_transactions(void **state) {
    for (int variant = 0; variant < 4; variant++) {
        bool first_commits = variant & 1, one_byte = variant & 2;
        struct copy *c = copy_create(SEGMENT);
        struct log_slice slice;
        struct arena arena;
        int64_t marker = append_transaction(c, first_commits);
        append_transaction(c, !first_commits);
        copy_stop(c, STOP_POWER_CUT);
        copy_overwrite(c, 0, "damage", one_byte ? 1 : 6, marker + 45);
        copy_start(c);
        copy_repair(c, NULL);
        assert_string_equal(copy_losses(c), one_byte ? "" : "1-1");

        arena_init(&arena, 4096);
        log_lock(c->l);
        assert_int_equal(log_read(c->l, 0, 4096, 4, true, &arena, &slice), 0);
        log_unlock(c->l);
        assert_int_equal(slice.aborted_count, 1);
        assert_int_equal(slice.aborted[0].first_offset, first_commits ? 2 : 0);
        file_unref(slice.file);
        arena_free(&arena);
        copy_destroy(c);
    }
}

/* Only the index could tell that it was aborted. */
static void without_its_index_a_lost_marker_is_no_commit(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = copy_create(SEGMENT);
        append_in_transaction(c, 7, 0);
        int64_t marker = append_marker(c, 7, 1, false);
        append_in_transaction(c, 7, 1);
        copy_stop(c, STOP_CLEAN);
        copy_start(c);

        copy_put_text(c, copy_path(0, ".txnindex"), "");
        lose_batch(c, marker, how);
        assert_string_equal(outcomes(c), "o_o");
        copy_destroy(c);
    }
}

/* Repairs the first range with the first segment of `from`, less the bytes from `cleaned` to `kept`. */
static void repair_from_cleaned(struct copy *c, struct copy *from, int64_t cleaned, int64_t kept) {
    uint8_t bytes[1024];
    size_t size;
    const uint8_t *all = sim_disk_bytes(from->disk, copy_path(0, ".log"), &size);
    memcpy(bytes, all, (size_t)cleaned);
    memcpy(bytes + cleaned, all + kept, size - (size_t)kept);

    struct repair_copy copy = {bytes, size - (size_t)(kept - cleaned), INT64_MAX, true};
    struct repair *r = repair_begin(c->l, 0);
    assert_int_equal(repair_offer(r, &copy), REPAIR_USEFUL);
    assert_int_equal(repair_apply(r, COPY_NOW, "a test"), 0);
    repair_end(r);
    assert_int_equal(log_complete(c->l, COPY_NOW), 0);
}

/* An entry without its marker would make the producer's next transactions look aborted. */
static void an_abort_that_the_other_copy_has_cleaned_away_leaves_the_index(void **state) {
    static const uint8_t zeros[256];
    struct copy *copies[2];
    int64_t second = 0;
    for (int i = 0; i < 2; i++) {
        copies[i] = copy_create(SEGMENT);
        copies[i]->config.cleanup_compact = true;
        append_transaction(copies[i], false);
        second = log_size(copies[i]->l);
        append_transaction(copies[i], true);
    }

    struct copy *c = copies[0];
    copy_overwrite(c, 0, zeros, (size_t)second, 0);
    copy_let_time_pass(c);
    assert_int_equal(log_verify_from(c->l, 0), 0);
    repair_from_cleaned(c, copies[1], 0, second);
    assert_true(log_needs_check(c->l) && log_may_lack_markers(c->l));

    struct log_slice slice;
    struct arena arena;
    arena_init(&arena, 4096);
    log_lock(c->l);
    assert_int_equal(log_read(c->l, 0, 4096, 4, true, &arena, &slice), 0);
    log_unlock(c->l);
    assert_int_equal(slice.aborted_count, 0);
    file_unref(slice.file);
    arena_free(&arena);
    for (int i = 0; i < 2; i++) copy_destroy(copies[i]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_destroyed_marker_is_written_again),
        cmocka_unit_test(the_last_transaction_stays_committed_without_its_marker),
        cmocka_unit_test(after_a_power_cut_a_later_epoch_shows_the_commit),
        cmocka_unit_test(where_the_log_cannot_tell_the_coordinator_does),
        cmocka_unit_test(a_restart_does_not_make_a_power_cut_forgotten),
        cmocka_unit_test(a_transaction_that_spans_a_hole_ends_as_it_did),
        cmocka_unit_test(a_lost_record_does_not_end_its_transaction),
        cmocka_unit_test(a_transaction_that_commits_in_a_later_segment_takes_no_place),
        cmocka_unit_test(a_commit_stays_before_its_producers_abort),
        cmocka_unit_test(a_repaired_record_does_not_make_its_transaction_look_ended),
        cmocka_unit_test(an_interrupted_recovery_forgets_no_abort),
        cmocka_unit_test(a_damaged_marker_does_not_join_two_transactions),
        cmocka_unit_test(without_its_index_a_lost_marker_is_no_commit),
        cmocka_unit_test(an_abort_that_the_other_copy_has_cleaned_away_leaves_the_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
