/* A log with a local start, on a simulated disk that fails at each point. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "copies.h"
#include "kafka/link/state.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"
#include "node/storage/repair/damage.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/move.h"
#include "node/storage/producers/shared_ids.h"
#include "node/storage/remote_part.h"
#include "sim/watch.h"

static const _Atomic bool never;

/* Segments of 5 records, 22 in all, of which the first 7 are of epoch 1. */
static struct copy *tiered_log(void) {
    struct copy *c = copy_create(5);
    c->config.remote_storage = true;
    copy_append(c, 1, 7);
    copy_append(c, 4, 15);
    return c;
}

static int drop(struct copy *c, int64_t to) {
    struct lineage lineage;
    log_lineage(c->l, &lineage);
    int dropped = log_drop_local(c->l, &lineage, to, &never, COPY_NOW);
    vec_free(&lineage);
    return dropped;
}

static void check_starts(struct copy *c, int64_t start, int64_t local_start) {
    assert_int_equal(log_start_offset(c->l), start);
    assert_int_equal(log_local_start_offset(c->l), local_start);
    assert_int_equal(log_epoch_for_offset(c->l, start), start < 7 ? 1 : 4);
    assert_false(log_needs_repair(c->l));
}

static void the_start_outlives_every_kind_of_stop(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = tiered_log();
        assert_int_equal(drop(c, 15), 3);
        assert_int_equal(log_delete_records(c->l, 3), 0);
        assert_int_equal(logdir_checkpoint(c->d), 0);
        copy_stop(c, how);
        copy_start(c);
        check_starts(c, 3, 15);

        assert_int_equal(log_close_idle(c->l, COPY_NOW), 0);
        assert_int_equal(log_open(c->l, COPY_NOW), 0);
        check_starts(c, 3, 15);
        assert_true(copy_has_file(c, copy_path(15, ".snapshot")));
        copy_destroy(c);
    }
}

/* Remote segments below the log start are deleted. */
static void a_start_beyond_the_end_gives_up_no_remote_record(void **state) {
    struct copy *c = tiered_log();
    assert_int_equal(drop(c, 15), 3);
    copy_stop(c, STOP_CLEAN);
    copy_forget_manifest(c);
    copy_put_text(c, "/d/log-start-offset-checkpoint", "0\n1\nt 0 90\n");

    copy_start(c);
    check_starts(c, 0, 15);
    copy_destroy(c);
}

/* The log was flushed up to the base of the segment that is removed, before or after the roll that began it.
 * Of what came later, the power cut leaves only the names of the files. */
static void a_power_cut_hides_no_removed_first_segment(void **state) {
    for (int rolled = 0; rolled <= 1; rolled++)
        for (int removed = 0; removed <= 1; removed++) {
            struct copy *c = copy_create(5);
            c->config.remote_storage = true;
            assert_int_equal(logdir_checkpoint(c->d), 0);
            copy_append(c, 1, 5);
            if (!rolled) assert_int_equal(log_flush(c->l, COPY_NOW), 0);
            assert_int_equal(log_roll(c->l, COPY_NOW), 0);
            assert_int_equal(drop(c, 5), 1);
            copy_append(c, 1, 7);

            assert_int_equal(fs_sync_dir(sim_disk_fs(c->disk), "/d/t-0"), 0);
            sim_disk_remember(c->disk, "/d");
            copy_stop(c, STOP_POWER_CUT);
            sim_disk_go_back(c->disk, "/d", true);
            if (removed) sim_disk_remove(c->disk, copy_path(5, ".log"));

            copy_start(c);
            assert_int_equal(log_needs_repair(c->l), removed);
            copy_destroy(c);
        }
}

static void retention_is_not_the_logs_business(void **state) {
    struct copy *c = tiered_log();
    c->config.retention_bytes = c->config.retention_ms = 0;
    assert_int_equal(log_retain(c->l, COPY_NOW + 1000), 0);

    drop(c, 10);
    assert_int_equal(log_delete_records(c->l, 16), 0);
    assert_int_equal(log_retain(c->l, COPY_NOW), 1);
    check_starts(c, 16, 16);
    copy_destroy(c);
}

static void another_history_is_not_dropped(void **state) {
    struct copy *c = tiered_log();
    struct lineage before;
    log_lineage(c->l, &before);
    assert_int_equal(log_truncate_to(c->l, 8, COPY_NOW), 0);
    copy_append(c, 5, 10);
    assert_int_equal(log_drop_local(c->l, &before, 10, &never, COPY_NOW), 0);

    /* A cut below the local start must not give up what lies before it. */
    drop(c, 10);
    assert_int_equal(log_truncate_to(c->l, 6, COPY_NOW), 0);
    assert_int_equal(log_start_offset(c->l), 0);
    vec_free(&before);
    copy_destroy(c);
}

static void the_same_epoch_with_another_tag_is_not_dropped(void **state) {
    struct copy *c = tiered_log();
    struct lineage before;
    log_lineage(c->l, &before);
    assert_int_equal(log_truncate_to(c->l, 7, COPY_NOW), 0);
    copy_append(c, 4, 10);
    assert_int_equal(log_drop_local(c->l, &before, 10, &never, COPY_NOW), 0);
    vec_free(&before);
    copy_destroy(c);
}

static int drop_some(struct copy *c) { return drop(c, 15) < 0; }

static int start_over(struct copy *c) {
    struct lineage lineage = {.at = (struct remote_epoch[]){{0, 1}, {7, 4}}, .n = 2, .local_start = 40};
    return log_start_over(c->l, &lineage, NULL, 0, COPY_NOW);
}

/* The checkpoints say nothing of a log that has just started over. */
static void the_start_outlives_lost_checksums(void **state) {
    struct copy *c = tiered_log();
    struct lineage lineage = {
        .at = (struct remote_epoch[]){{0, 1}, {7, 4}}, .n = 2, .start = 14, .local_start = 40};
    assert_int_equal(log_start_over(c->l, &lineage, NULL, 0, COPY_NOW), 0);
    copy_append(c, 4, 2);
    copy_stop(c, STOP_KILL);
    copy_put_text(c, copy_checksums_path(), "");

    copy_start(c);
    assert_int_equal(log_start_offset(c->l), 14);
    assert_int_equal(log_local_start_offset(c->l), 40);
    copy_destroy(c);
}

/* Called in each operation of the disk. Acts while a note is being written under a name of its own. */
static void start_over_meanwhile(void *copy, bool sync) {
    static bool done;
    struct copy *c = copy;
    bool writes_note =
        copy_has_file(c, "/d/t-0/.ottla-remote.tmp") || copy_has_file(c, "/d/t-0/.ottla-remote.next.tmp");
    if (done || !sync || !writes_note) return;
    done = true;
    assert_int_equal(start_over(c), 0);
}

static void a_drop_keeps_out_of_the_way_of_starting_over(void **state) {
    struct copy *c = tiered_log();
    sim_disk_in_machine(c->disk, &(struct sim_disk_machine){.takes = start_over_meanwhile, .arg = c});
    assert_int_equal(drop(c, 15), 0);
    sim_disk_in_machine(c->disk, &(struct sim_disk_machine){0});
    check_starts(c, 0, 40);

    int64_t from, to;
    copy_stop(c, STOP_POWER_CUT);
    copy_start(c);
    log_left_to_store(c->l, &from, &to);
    assert_true(from == 0 && to == 40);
    copy_destroy(c);
}

/* Whatever is left, the log starts at 0, and knows the epochs below its local start. */
static void fail_at_every_point(int step(struct copy *c), int64_t local_start) {
    for (int cut = 0; cut < 2; cut++)
        for (int n = 1, faulted = true; faulted; n++) {
            struct copy *c = tiered_log();
            sim_disk_fault_at(c->disk, n, cut ? SIM_POWER_CUT : SIM_KILL);
            step(c);
            faulted = sim_disk_faulted(c->disk);
            sim_disk_fault_at(c->disk, 0, SIM_NONE);
            if (!faulted && cut) sim_disk_cut(c->disk);
            logdir_abandon(c->d);
            if (faulted || cut) sim_disk_restart(c->disk);

            struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
            assert_int_equal(logdir_open(&o, &c->d), 0);
            if ((c->l = logdir_find(c->d, "t-0"))) {
                assert_int_equal(log_open(c->l, COPY_NOW), 0);
                assert_int_equal(log_start_offset(c->l), 0);
                if (!log_end_offset(c->l)) assert_true(log_is_blank(c->l)); /* so it waits for the store */
                if (!faulted && !cut) check_starts(c, 0, local_start);
                if (log_local_start_offset(c->l) == local_start) check_starts(c, 0, local_start);
            }
            copy_destroy(c);
        }
}

static void dropping_fails_at_every_point(void **state) { fail_at_every_point(drop_some, 15); }
static void starting_over_fails_at_every_point(void **state) { fail_at_every_point(start_over, 40); }

static void only_whole_segments_are_exported(void **state) {
    struct copy *c = tiered_log();
    struct segment_export x;
    assert_int_equal(fs_unlink(sim_disk_fs(c->disk), copy_path(10, ".snapshot")), 0);
    assert_int_equal(log_export_segment(c->l, 6, &never, &x), 0);
    assert_true(x.base == 5 && x.end == 10 && x.max_timestamp == COPY_NOW + 9 && x.epochs.n == 2);
    assert_true(x.epochs.at[0].offset == 5 && x.epochs.at[1].offset == 7);
    assert_string_equal(x.indexes.s + x.manifest.indexes[REMOTE_LEADER_EPOCHS].position, "0\n2\n1 0\n4 7\n");
    assert_true(copy_has_file(c, copy_path(10, ".snapshot")));
    segment_export_free(&x);

    assert_int_equal(log_export_segment(c->l, 20, &never, &x), OE_NOTFOUND);
    segment_export_free(&x);

    copy_overwrite(c, 10, "rot", 3, BATCH_BYTES + 80);
    assert_int_equal(log_export_segment(c->l, 10, &never, &x), OE_CORRUPT);
    assert_true(log_needs_repair(c->l));
    segment_export_free(&x);
    copy_destroy(c);
}

static void an_export_gives_only_what_was_verified(void **state) {
    enum { BATCHES = 200, BYTES = BATCHES * BATCH_BYTES };
    static uint8_t all[BYTES], part[BYTES];
    struct copy *c = copy_create(BATCHES);
    struct segment_export x;
    copy_append(c, 1, BATCHES + 1);
    assert_int_equal(log_export_segment(c->l, 0, &never, &x), 0);

    assert_int_equal(file_pread(x.file, all, BYTES, 0), BYTES);
    for (int at = 1; at < BYTES; at += 4095) {
        assert_int_equal(file_pread(x.file, part, BYTES, at), BYTES - at);
        assert_memory_equal(part, all + at, BYTES - at);
    }

    /* The leader epoch lies outside of a batch's checksum. */
    copy_overwrite(c, 0, "\7", 1, 100 * BATCH_BYTES + 15);
    assert_int_equal(file_pread(x.file, part, BYTES, 0), OE_CORRUPT);
    assert_int_equal(file_pread(x.file, part, BATCH_BYTES, 100 * BATCH_BYTES), OE_CORRUPT);

    copy_overwrite(c, 0, NULL, 0, BYTES - 1);
    assert_int_equal(file_pread(x.file, part, 1, BYTES - 2), OE_CORRUPT);
    segment_export_free(&x);
    copy_destroy(c);
}

/* Appends a batch of producer 7, as a follower gets it: a record, or the abort marker. */
static void append_transactional(struct copy *c, bool aborts) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct log_append_args a = {.leader_epoch = 4, .origin = APPEND_REPLICATION, .now_ms = COPY_NOW};
    struct log_append_result result;
    struct batch_builder builder;
    uint8_t marker[128];
    o.producer_id = 7;
    o.producer_epoch = 0;
    o.transactional = true;
    o.leader_epoch = 4;
    o.base_offset = log_end_offset(c->l);
    if (!aborts) o.base_sequence = 0;

    batch_builder_init(&builder, &o, 1024);
    assert_int_equal(batch_builder_add(&builder, COPY_NOW, "k", 1, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&builder, c->codec, &a.bytes, &a.len), 0);
    if (aborts) a.len = marker_batch_write(a.bytes = marker, &o, false, 0, COPY_NOW);

    assert_int_equal(log_append_follower(c->l, &a, &result), 0);
    assert_int_equal(log_write_queue(c->l, COPY_NOW), 0);
    log_set_high_watermark(c->l, log_end_offset(c->l));
    batch_builder_free(&builder);
}

/* A transaction begins at offset 1, and is aborted at 16. Snapshot 5 is gone, and snapshot 10 damaged. */
static struct copy *log_without_snapshots(void) {
    struct copy *c = copy_create(5);
    c->config.remote_storage = true;
    copy_append(c, 4, 1);
    append_transactional(c, false);
    copy_append(c, 4, 14);
    append_transactional(c, true);
    copy_append(c, 4, 1);

    assert_int_equal(fs_unlink(sim_disk_fs(c->disk), copy_path(5, ".snapshot")), 0);
    assert_int_equal(fs_replace(sim_disk_fs(c->disk), copy_path(10, ".snapshot"), "rot", 3), 0);
    return c;
}

static void an_open_transaction_outlives_its_segment(void **state) {
    for (int exports = 0; exports < 2; exports++) {
        struct copy *c = log_without_snapshots();
        struct segment_export x;
        if (exports) {
            assert_int_equal(log_export_segment(c->l, 5, &never, &x), 0);
            assert_int_equal(x.base, 5);
            segment_export_free(&x);
        }
        assert_int_equal(drop(c, 10), 2);

        copy_stop(c, STOP_POWER_CUT);
        copy_start(c);
        assert_int_equal(log_truncate_to(c->l, 12, COPY_NOW), 0);
        assert_int_equal(log_last_stable_offset(c->l), 1);
        copy_destroy(c);
    }
}

static void a_snapshot_that_cannot_be_made_comes_from_the_store(void **state) {
    struct copy *c = log_without_snapshots(), *leader = log_without_snapshots();
    struct lineage lineage;
    log_lineage(c->l, &lineage);
    copy_overwrite(c, 0, "rot", 3, 80);
    assert_int_equal(drop(c, 5), OE_CORRUPT);
    assert_int_equal(log_local_start_offset(c->l), 0);

    struct segment_export x;
    assert_int_equal(log_export_segment(leader->l, 0, &never, &x), 0);
    struct remote_range range = x.manifest.indexes[REMOTE_PRODUCER_SNAPSHOT];
    const uint8_t *snapshot = (const uint8_t *)x.indexes.s + range.position;
    assert_int_equal(log_restore_snapshot(c->l, &lineage, 5, snapshot, (size_t)range.size - 1), OE_CORRUPT);
    assert_int_equal(log_restore_snapshot(c->l, &lineage, 5, snapshot, (size_t)range.size), 0);

    assert_int_equal(drop(c, 5), 1);
    assert_int_equal(log_truncate_to(c->l, 7, COPY_NOW), 0);
    assert_int_equal(log_last_stable_offset(c->l), 1);
    segment_export_free(&x);
    vec_free(&lineage);
    copy_destroy(leader);
    copy_destroy(c);
}

static void a_log_without_its_first_snapshot_waits_for_it(void **state) {
    for (int exports = 0; exports < 2; exports++) {
        struct copy *c = log_without_snapshots();
        struct segment_export x;
        struct lineage lineage;
        uint8_t *snapshot;
        size_t len;
        assert_int_equal(drop(c, 10), 2);
        log_lineage(c->l, &lineage);
        assert_int_equal(fs_read_all(sim_disk_fs(c->disk), copy_path(10, ".snapshot"), 999, &snapshot, &len),
                         0);
        sim_disk_flip(c->disk, copy_path(10, ".snapshot"), 20, 1);

        if (exports) { /* it must not make the next snapshot from nothing */
            sim_disk_remove(c->disk, copy_path(15, ".snapshot"));
            assert_int_equal(log_export_segment(c->l, 10, &never, &x), OE_CORRUPT);
            segment_export_free(&x);
        }
        for (enum stop how = STOP_POWER_CUT, i = 0; i < 3; how = i++) {
            copy_stop(c, how);
            copy_start(c);
            assert_int_equal(log_complete(c->l, COPY_NOW), 0);
            assert_true(log_awaits_snapshot(c->l));
        }

        assert_int_equal(log_restore_snapshot(c->l, &lineage, 10, snapshot, len), 0);
        assert_int_equal(log_complete(c->l, COPY_NOW), 0);
        assert_false(log_is_incomplete(c->l));
        assert_int_equal(log_truncate_to(c->l, 12, COPY_NOW), 0);
        assert_int_equal(log_last_stable_offset(c->l), 1);
        free(snapshot);
        vec_free(&lineage);
        copy_destroy(c);
    }
}

static void check_left_to_store(struct copy *c, int64_t from, int64_t to) {
    int64_t noted_from, noted_to;
    log_left_to_store(c->l, &noted_from, &noted_to);
    assert_int_equal(noted_from, from);
    assert_int_equal(noted_to, to);
}

static void the_log_notes_what_it_leaves_to_the_store(void **state) {
    struct copy *c = tiered_log();
    check_left_to_store(c, 0, 0);
    assert_int_equal(log_delete_records(c->l, 3), 0);
    drop(c, 10);
    check_left_to_store(c, 3, 10);

    assert_int_equal(start_over(c), 0);
    check_left_to_store(c, 0, 40);
    assert_int_equal(fs_replace(sim_disk_fs(c->disk), "/d/t-0/.ottla-remote", "twenty bytes of rot.", 20), 0);
    check_left_to_store(c, 0, INT64_MAX);

    assert_int_equal(log_truncate_fully(c->l, 0, COPY_NOW), 0);
    check_left_to_store(c, 0, 0);
    copy_destroy(c);
}

static void a_move_keeps_the_remote_part(void **state) {
    struct copy *c = tiered_log();
    struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/e", .config = &c->config};
    struct log_config own;
    struct logdir *to;
    struct log *future;
    int64_t moved = 1;
    drop(c, 10);

    assert_int_equal(logdir_open(&o, &to), 0);
    assert_int_equal(log_move_begin(c->l, to, &own, &future), 0);
    while (moved) assert_int_equal(log_move_some(c->l, future, 500, c->codec, COPY_NOW, &moved), 0);
    drop(c, 15);
    assert_int_equal(log_move_finish(c->l, future, true, COPY_NOW), 0);

    assert_ptr_equal(log_dir(c->l), to);
    check_starts(c, 0, 15);
    logdir_abandon(to);
    copy_destroy(c);
}

/* Producer 9 sends two records, made at `created` and a moment later. */
static struct log_append_result send_pair(struct copy *c, int32_t sequence, int64_t created, int64_t now_ms) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder builder;
    struct log_append_result result;
    struct arena arena;
    struct log_append_args args = {
        .origin = APPEND_CLIENT, .leader_epoch = 4, .now_ms = now_ms, .arena = &arena, .codec = c->codec};
    o.producer_id = 9;
    o.producer_epoch = 0;
    o.base_sequence = sequence;

    arena_init(&arena, 1 << 20);
    batch_builder_init(&builder, &o, 1 << 10);
    for (int i = 0; i < 2; i++)
        assert_int_equal(batch_builder_add(&builder, created + i, NULL, 0, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&builder, NULL, &args.bytes, &args.len), 0);
    log_append(c->l, &args, &result);
    assert_int_equal(log_write_queue(c->l, now_ms), 0);
    batch_builder_free(&builder);
    arena_free(&arena);
    return result;
}

/* R-409, with each message.timestamp.type at each of the two attempts. */
static void a_repeat_is_known_when_only_the_store_has_the_batch(void **state) {
    for (int variant = 0; variant < 16; variant++) {
        bool restarts = variant & 4, recompresses = variant & 8;
        struct copy *c = tiered_log();
        c->config.log_append_time = variant & 1;
        if (recompresses) c->config.compression = TOPIC_COMPRESSION_LZ4;
        for (int i = 0; i < 7; i++)
            assert_int_equal(send_pair(c, 2 * i, COPY_NOW + 10 * i, COPY_NOW + 100).first_offset, 22 + 2 * i);
        copy_append(c, 4, 20);
        drop(c, 46);
        assert_true(log_local_start_offset(c->l) >= 36);

        if (restarts) {
            copy_stop(c, STOP_KILL);
            copy_start(c);
        }
        logdir_expect_shared_ids(c->d);
        c->config.log_append_time = variant & 2;
        for (int i = 2; i < 7; i++) {
            struct log_append_result repeat = send_pair(c, 2 * i, COPY_NOW + 10 * i, COPY_NOW + 200);
            assert_true(repeat.duplicate);
            assert_int_equal(repeat.first_offset, 22 + 2 * i);
        }

        /* Another producer has the same id and sequence numbers. */
        assert_int_equal(send_pair(c, 12, COPY_NOW + 70, COPY_NOW + 200).fault, FAULT_SEQUENCE_USED);
        copy_destroy(c);
    }
}

/* After a promotion, the simulator waits until its watch knows the era of the first new record. */
static void the_simulator_learns_an_era_that_only_the_store_has(void **state) {
    struct copy *c = tiered_log();
    struct watch_partition seen = {0};
    copy_append(c, era_next(4), 9);
    drop(c, 25);

    assert_int_equal(watch_skip_remote(&seen, c->l, 3), 25);
    assert_true(seen.era == 1 && seen.era_start == 22 && seen.eras_end == 25);
    assert_int_equal(watch_skip_remote(&seen, c->l, 27), 27);
    copy_destroy(c);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_start_outlives_every_kind_of_stop),
                                       cmocka_unit_test(the_start_outlives_lost_checksums),
                                       cmocka_unit_test(a_start_beyond_the_end_gives_up_no_remote_record),
                                       cmocka_unit_test(a_power_cut_hides_no_removed_first_segment),
                                       cmocka_unit_test(retention_is_not_the_logs_business),
                                       cmocka_unit_test(another_history_is_not_dropped),
                                       cmocka_unit_test(the_same_epoch_with_another_tag_is_not_dropped),
                                       cmocka_unit_test(a_drop_keeps_out_of_the_way_of_starting_over),
                                       cmocka_unit_test(dropping_fails_at_every_point),
                                       cmocka_unit_test(starting_over_fails_at_every_point),
                                       cmocka_unit_test(only_whole_segments_are_exported),
                                       cmocka_unit_test(an_export_gives_only_what_was_verified),
                                       cmocka_unit_test(an_open_transaction_outlives_its_segment),
                                       cmocka_unit_test(a_snapshot_that_cannot_be_made_comes_from_the_store),
                                       cmocka_unit_test(a_log_without_its_first_snapshot_waits_for_it),
                                       cmocka_unit_test(the_log_notes_what_it_leaves_to_the_store),
                                       cmocka_unit_test(a_move_keeps_the_remote_part),
                                       cmocka_unit_test(the_simulator_learns_an_era_that_only_the_store_has),
                                       cmocka_unit_test(a_repeat_is_known_when_only_the_store_has_the_batch)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
