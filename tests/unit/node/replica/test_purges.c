/* No replica misses a tombstone, and none fetches its log again without a reason: R-226. Each batch has a
 * segment of its own, so a fetch brings one batch. */
#include "world.h"

#include "node/storage/cleaner/cleaner.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/loss.h"

enum { RETENTION_MS = 1000 };

static const int32_t all[] = {1, 2, 3};

/* Nodes 1 and 2 are in sync, and 1 leads. */
static void begin(struct world *w) {
    for (int32_t id = 1; id <= NODES; id++) {
        struct log_config *config = &w->peers[id - 1].config;
        config->cleanup_compact = true;
        config->cleanup_delete = false;
        config->min_cleanable_dirty_ratio = 0;
        config->delete_retention_ms = RETENTION_MS;
        config->segment_bytes = 100;
    }
    create_partition(w, 3);
    change_partition(w, -2, all, 2);
    w->now_ms += LAG_MS + 1; /* the high watermark no longer waits for node 3 */
    follow_leader(w, 2);
    follow_leader(w, 3);
}

static void fetch_all(struct world *w, int32_t id) {
    for (int i = 0; i < 30; i++) fetch_by(w, id, NULL);
}

/* Writes a record with a key of one letter. value NULL: a tombstone. */
static void write_to(struct replica *p, const char *key, const char *value) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    struct arena a;
    struct log_append_result r;
    struct log_append_args args = {
        .leader_epoch = p->leader_epoch, .origin = APPEND_CLIENT, .now_ms = WALL_MS, .arena = &a};
    arena_init(&a, 1 << 20);
    batch_builder_init(&b, &o, 1 << 16);
    assert_int_equal(batch_builder_add(&b, WALL_MS, key, 1, value, value ? strlen(value) : 0), 0);
    assert_int_equal(batch_builder_finish(&b, NULL, &args.bytes, &args.len), 0);

    log_lock(p->log);
    assert_int_equal(replica_open(p, WALL_MS), 0);
    assert_int_equal(log_append(p->log, &args, &r), 0);
    assert_int_equal(log_write_queue(p->log, WALL_MS), 0);
    replica_advance(p);
    log_unlock(p->log);
    batch_builder_free(&b);
    arena_free(&a);
}

/* Writes it on node 1, and node 2 fetches it. */
static void put(struct world *w, const char *key, const char *value) {
    write_to(replica_at(w, 1), key, value);
    fetch_all(w, 2);
}

static void note_purge(void *replica, int64_t end) { purges_note(replica, end); }

/* Closes a segment, and cleans the log of node 1 at that time after WALL_MS. No follower holds it back. */
static void clean(struct world *w, int64_t after_ms) {
    struct clean_pick pick;
    struct clean_stats stats;
    struct clean_options options = {.now_ms = WALL_MS + after_ms,
                                    .map_bytes = 1 << 16,
                                    .load_factor = 0.9,
                                    .io_bytes = 4096,
                                    .purged = note_purge,
                                    .owner = replica_at(w, 1)};
    put(w, "f", "filler");
    put(w, "f", "filler");
    assert_true(cleaner_pick(&w->peers[0].dir, 1, options.now_ms, &pick, NULL));
    assert_int_equal(cleaner_clean(&pick, &options, &stats), 0);
}

static void purge(struct world *w, const char *key) {
    put(w, key, NULL);
    clean(w, 0);
    clean(w, RETENTION_MS);
}

static bool has_offset(struct world *w, int32_t id, int64_t offset) {
    struct log *log = replica_at(w, id)->log;
    uint8_t *batch;
    size_t len;
    log_lock(log);
    assert_int_equal(log_read_batch(log, offset, &batch, &len), 0);
    log_unlock(log);

    bool found = batch_base_offset(batch) == offset && batch_count(batch);
    free(batch);
    return found;
}

static uint32_t truncations(struct world *w, int32_t id) { return replica_at(w, id)->log->truncations; }

/* Node 3 has the key "a" at offset 0, and nothing else. */
static void begin_first_copy(struct world *w) {
    begin(w);
    put(w, "a", "1");
    put(w, "b", "1");
    fetch_by(w, 3, NULL);
    assert_int_equal(end_at(w, 3), 1);
}

static void assert_caught_up(struct world *w, int32_t leader, bool has_first, uint32_t start_overs) {
    fetch_all(w, 3);
    assert_int_equal(end_at(w, 3), end_at(w, leader));
    assert_int_equal(has_offset(w, 3, 0), has_first);
    assert_int_equal(truncations(w, 3), start_overs);
    assert_non_null(isr_change_of(w, leader));
}

static void a_purge_during_a_first_copy_starts_it_over(void **state) {
    struct world *w = *state;
    begin_first_copy(w);
    purge(w, "a");
    assert_caught_up(w, 1, false, 1);
}

/* A crash has set the leader's high watermark back, and it stays there while the ISR is too small. */
static void a_purge_above_the_high_watermark_counts(void **state) {
    struct world *w = *state;
    begin_first_copy(w);
    purge(w, "a");

    w->peers[0].config.min_insync_replicas = 3;
    replicas_reconfigure(w->peers[0].rs, w->image, NULL, true);
    struct log *log = replica_at(w, 1)->log;
    log_lock(log);
    log->high_watermark = 0;
    log_unlock(log);
    fetch_all(w, 3);
    assert_int_equal(log->high_watermark, 0);
    assert_int_equal(end_at(w, 3), end_at(w, 1));
    assert_false(has_offset(w, 3, 0));
}

static void earlier_purges_do_not(void **state) {
    struct world *w = *state;
    begin(w);
    put(w, "a", "1");
    put(w, "b", "1");
    purge(w, "b");
    assert_caught_up(w, 1, true, 0);
}

static void the_leader_holds_tombstones_while_a_follower_fetches(void **state) {
    struct world *w = *state;
    begin_first_copy(w);
    fetch_by(w, 3, NULL);
    assert_int_equal(purges_hold_from(replica_at(w, 1)), 1);

    register_broker(w, 3, true);
    assert_int_equal(purges_hold_from(replica_at(w, 1)), INT64_MAX);
}

/* It was cut off from the controller, too. */
static void nothing_is_discarded_by_one_that_may_be_in_sync(void **state) {
    struct world *w = *state;
    begin_first_copy(w);
    purge(w, "a");
    replica_at(w, 3)->in_isr = true;
    fetch_all(w, 3);
    assert_true(has_offset(w, 3, 0));
    assert_true(end_at(w, 3) <= 2);

    replica_at(w, 3)->in_isr = false;
    assert_caught_up(w, 1, false, 1);
}

/* Node 2 has never purged anything itself. */
static void a_new_leader_answers_for_what_it_has_copied(void **state) {
    struct world *w = *state;
    begin_first_copy(w);
    purge(w, "a");

    struct log *log = replica_at(w, 2)->log;
    log_lock(log);
    assert_int_equal(log_truncate_fully(log, 0, WALL_MS), 0);
    log_unlock(log);
    change_partition(w, -2, all, 1);
    follow_leader(w, 2);
    fetch_all(w, 2);

    change_partition(w, 2, all, 2);
    follow_leader(w, 3);
    assert_caught_up(w, 2, false, 1);
}

static void a_quick_copy_needs_no_word_of_the_leader(void **state) {
    struct world *w = *state;
    w->hides_purges = true;
    begin_first_copy(w);
    put(w, "a", "2");
    clean(w, 0); /* a second reading would miss offset 0 */
    assert_caught_up(w, 1, true, 0);
}

static void a_slow_copy_is_kept_if_the_leader_still_has_it(void **state) {
    struct world *w = *state;
    w->hides_purges = true;
    begin_first_copy(w);
    w->now_ms += RETENTION_MS;
    clean(w, 0);
    clean(w, 0);
    assert_caught_up(w, 1, true, 0);
    assert_false(replica_at(w, 3)->gaps_in_doubt);
}

static void a_slow_copy_starts_over_if_not(void **state) {
    struct world *w = *state;
    w->hides_purges = true;
    begin_first_copy(w);
    w->now_ms += RETENTION_MS;
    purge(w, "a");
    while (!truncations(w, 3)) {
        assert_null(isr_change(w));
        assert_true(fetch_by(w, 3, NULL));
    }
    assert_caught_up(w, 1, false, 1);
}

/* Node 3 has missed the tombstone of "a", and has yet to compare its log. The rest of the leader's log has no
 * gap that would raise the doubt again. */
static void copy_in_doubt(struct world *w) {
    w->hides_purges = true;
    begin_first_copy(w);
    w->now_ms += RETENTION_MS;
    purge(w, "a");
    while (end_at(w, 3) < end_at(w, 1)) assert_true(fetch_by(w, 3, NULL));
    assert_true(has_offset(w, 3, 0));
}

static void a_restart_does_not_end_the_doubt(void **state) {
    struct world *w = *state;
    copy_in_doubt(w);
    stop(w, 3, true);
    start(w, 3);
    follow_leader(w, 3);
    assert_caught_up(w, 1, false, 1);
}

/* Node 3 has lost files, and has started over. It is complete when it has reached `end`. */
static void begin_rebuild(struct world *w, int64_t end) {
    struct log *log = replica_at(w, 3)->log;
    log_lock(log);
    loss_note(log, "a test says so");
    assert_int_equal(log_rebuild(log, end, WALL_MS), 0);
    log_unlock(log);
}

/* The doubt arises while the log is rebuilt. The restart comes before the rebuild has ended, or after. */
static void a_rebuild_does_not_end_the_doubt(void **state) {
    for (int ends = 0; ends <= 1; ends++) {
        teardown(state);
        setup(state);
        struct world *w = *state;
        w->hides_purges = true;
        begin_first_copy(w);
        begin_rebuild(w, 2);
        follow_leader(w, 3);
        while (!end_at(w, 3)) assert_true(fetch_by(w, 3, NULL));
        w->now_ms += RETENTION_MS;
        purge(w, "a");
        while (end_at(w, 3) < end_at(w, 1)) assert_true(fetch_by(w, 3, NULL));

        struct log *log = replica_at(w, 3)->log;
        if (ends) logdir_end_rebuilds(w->peers[2].dir, &log, 1, WALL_MS);
        assert_int_equal(log_lacks_files(log), !ends);
        assert_true(has_offset(w, 3, 0));

        stop(w, 3, true);
        start(w, 3);
        follow_leader(w, 3);
        fetch_all(w, 3);
        assert_int_equal(end_at(w, 3), end_at(w, 1));
        assert_false(has_offset(w, 3, 0));
    }
}

/* Node 2 has not cleaned its log, so the new copy has offset 0 again, and its tombstone. */
static void a_new_leader_does_not_end_the_doubt(void **state) {
    struct world *w = *state;
    copy_in_doubt(w);
    change_partition(w, 2, all, 2);
    follow_leader(w, 3);
    assert_caught_up(w, 2, true, 1);
    assert_true(has_offset(w, 3, 2));
}

/* Apache Kafka answers so if its log start has passed the offset that is compared. */
static void a_refused_comparison_does_not_end_the_doubt(void **state) {
    struct world *w = *state;
    copy_in_doubt(w);
    struct follow *f = w->peers[2].follow;
    while (!f->comparison.running) assert_true(fetch_by(w, 3, NULL));

    take_served(w, f, &(struct serve_answer){.error = KERR_OFFSET_OUT_OF_RANGE});
    assert_int_equal(end_at(w, 3), 0);
    assert_caught_up(w, 1, false, 1);
}

static void a_changed_retention_voids_the_time(void **state) {
    struct world *w = *state;
    struct peer *follower = &w->peers[2];
    w->hides_purges = true;
    begin_first_copy(w);
    follower->config.delete_retention_ms = 0;
    replicas_reconfigure(follower->rs, w->image, "t", false);
    purge(w, "a");
    follower->config.delete_retention_ms = RETENTION_MS;
    replicas_reconfigure(follower->rs, w->image, "t", false);
    assert_caught_up(w, 1, false, 1);
}

/* An unclean election takes back the record that had replaced offset 0 on node 1. */
static void a_cut_of_cleaned_records_starts_over(void **state) {
    struct world *w = *state;
    begin_first_copy(w);
    put(w, "a", "2");
    clean(w, 0);
    assert_false(has_offset(w, 1, 0));

    change_partition(w, 3, &all[2], 1);
    follow_leader(w, 3);
    follow_leader(w, 1);
    fetch_all(w, 1);
    assert_int_equal(end_at(w, 1), 1);
    assert_true(has_offset(w, 1, 0));
}

/* Once the cut has begun, nothing in the log shows that it was cleaned. */
static void a_kill_does_not_end_that_start_over(void **state) {
    for (int n = 1, faulted = true; faulted; n++) {
        teardown(state);
        setup(state);
        struct world *w = *state;
        struct sim_disk *disk = w->peers[0].disk;
        begin_first_copy(w);
        fetch_by(w, 3, NULL);
        put(w, "a", "2");
        clean(w, 0);
        change_partition(w, 3, &all[2], 1);
        follow_leader(w, 3);
        follow_leader(w, 1);

        sim_disk_fault_at(disk, n, SIM_KILL);
        fetch_all(w, 1);
        faulted = sim_disk_faulted(disk);
        sim_disk_fault_at(disk, 0, SIM_NONE);
        stop(w, 1, true);
        if (faulted) sim_disk_restart(disk);

        start(w, 1);
        follow_leader(w, 1);
        fetch_all(w, 1);
        assert_int_equal(end_at(w, 1), 2);
        assert_true(has_offset(w, 1, 0));
    }
}

static void count_loss(void *count, const struct lost_records *lost) { ++*(int *)count; }

static int losses_at(struct world *w, int32_t id) {
    int losses = 0;
    logdir_each_loss(w->peers[id - 1].dir, count_loss, &losses);
    return losses;
}

/* Node 3 is told that its log diverges at offset 1, but the leader has the same batches there. */
static void wrong_epochs_report_no_loss(void **state) {
    struct world *w = *state;
    begin_first_copy(w);
    put(w, "c", "1");
    fetch_all(w, 3);
    assert_int_equal(mark_at(w, 3), 3);

    struct follow *f = w->peers[2].follow;
    f->connection->can_wake = true; /* the leader is ottla */
    take_served(w, f, &(struct serve_answer){.diverging_epoch = 0, .diverging_end = 1});
    fetch_all(w, 3);
    assert_true(truncations(w, 3) > 0);
    assert_int_equal(end_at(w, 3), 3);
    assert_int_equal(losses_at(w, 3), 0);
}

/* Node 1 begins a new epoch, in which it replaces and cleans away all records of the first one. Node 2 copies
 * that log anew, and so has the new epoch from offset 0 on. */
static void hide_the_first_epoch_from_node_2(struct world *w) {
    change_partition(w, 1, all, 2);
    follow_leader(w, 2);
    put(w, "a", "2");
    clean(w, 0);

    struct log *log = replica_at(w, 2)->log;
    log_lock(log);
    assert_int_equal(log_truncate_fully(log, 0, WALL_MS), 0);
    log_unlock(log);
    follow_leader(w, 2);
    fetch_all(w, 2);
    assert_int_equal(log_epoch_for_offset(log, 0), replica_at(w, 1)->leader_epoch);
}

static void follow_node_2(struct world *w) {
    change_partition(w, 2, all, 2);
    follow_leader(w, 3);
    w->peers[2].follow->connection->can_wake = true; /* the leader is ottla */
}

/* The batches that it compares begin in the first epoch. */
static void an_epoch_that_was_cleaned_away_costs_an_equal_follower_nothing(void **state) {
    struct world *w = *state;
    begin(w);
    for (int i = 0; i < 20; i++) put(w, "a", "1");
    fetch_all(w, 3);
    hide_the_first_epoch_from_node_2(w);
    replica_at(w, 3)->in_isr = true; /* so that it follows without a comparison */
    follow_leader(w, 3);
    fetch_all(w, 3);

    follow_node_2(w);
    assert_caught_up(w, 2, true, 0);
    assert_int_equal(losses_at(w, 3), 0);
}

static void records_that_were_cleaned_away_are_no_loss(void **state) { /* */
    struct world *w = *state;
    begin(w);
    put(w, "a", "1");
    fetch_all(w, 3);
    assert_int_equal(mark_at(w, 3), 1);
    hide_the_first_epoch_from_node_2(w);

    follow_node_2(w);
    assert_caught_up(w, 2, false, 1);
    assert_int_equal(losses_at(w, 3), 0);
}

/* An unclean election takes back offsets 1 to 4. Node 1 has cleaned away the one that node 3 writes again. */
static void a_later_epoch_in_a_gap_shows_a_loss(void **state) { /* */
    struct world *w = *state;
    begin_first_copy(w);
    put(w, "b", "2");
    clean(w, 0);
    assert_false(has_offset(w, 1, 1));

    change_partition(w, 3, &all[2], 1);
    follow_leader(w, 3);
    struct replica *leader = replica_at(w, 3);
    write_to(leader, "c", "1");
    log_lock(leader->log);
    int err = log_skip_to(leader->log, 5, WALL_MS); /* as if it had cleaned those offsets away */
    log_unlock(leader->log);
    assert_int_equal(err, 0);
    write_to(leader, "d", "1");

    follow_leader(w, 1);
    w->peers[0].follow->connection->can_wake = true;
    fetch_all(w, 1);
    assert_int_equal(losses_at(w, 1), 1);
}

/* The leader has cleaned away all that node 3 has, and so confirms nothing. */
static void a_stale_high_watermark_costs_no_new_copy(void **state) { /* */
    struct world *w = *state;
    begin(w);
    for (int i = 0; i < 3; i++) put(w, "a", "1");
    while (end_at(w, 3) < 3) assert_true(fetch_by(w, 3, NULL));
    put(w, "a", "2");
    clean(w, 0);
    assert_false(has_offset(w, 1, 2));

    struct log *log = replica_at(w, 3)->log;
    log_lock(log);
    log->clean_point = 2;
    log->high_watermark = 0; /* as after a crash */
    log_unlock(log);
    follow_leader(w, 3);
    fetch_all(w, 3);
    assert_int_equal(end_at(w, 3), end_at(w, 1));
    assert_true(has_offset(w, 3, 0));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_purge_during_a_first_copy_starts_it_over),
        TEST(earlier_purges_do_not),
        TEST(a_purge_above_the_high_watermark_counts),
        TEST(the_leader_holds_tombstones_while_a_follower_fetches),
        TEST(nothing_is_discarded_by_one_that_may_be_in_sync),
        TEST(a_new_leader_answers_for_what_it_has_copied),
        TEST(a_quick_copy_needs_no_word_of_the_leader),
        TEST(a_slow_copy_is_kept_if_the_leader_still_has_it),
        TEST(a_slow_copy_starts_over_if_not),
        TEST(a_restart_does_not_end_the_doubt),
        TEST(a_rebuild_does_not_end_the_doubt),
        TEST(a_new_leader_does_not_end_the_doubt),
        TEST(a_refused_comparison_does_not_end_the_doubt),
        TEST(a_changed_retention_voids_the_time),
        TEST(a_cut_of_cleaned_records_starts_over),
        TEST(a_kill_does_not_end_that_start_over),
        TEST(wrong_epochs_report_no_loss),
        TEST(an_epoch_that_was_cleaned_away_costs_an_equal_follower_nothing),
        TEST(records_that_were_cleaned_away_are_no_loss),
        TEST(a_later_epoch_in_a_gap_shows_a_loss),
        TEST(a_stale_high_watermark_costs_no_new_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
