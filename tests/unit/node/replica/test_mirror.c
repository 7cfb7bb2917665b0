/* Mirrors. Node 1 leads at first, 2 and 3 follow. The test plays the source: it builds the
 * batches, and a word in their records tells one history from another. */
#include "world.h"

#include "node/cluster/image/snapshot.h"
#include "node/replica/compare.h"
#include "node/replica/mirror.h"
#include "node/replica/role.h"
#include "node/storage/remote_part.h"
#include "node/storage/rewinds.h"

enum { SOURCE_EPOCH = 5, MIRROR_EPOCH = 70, PRODUCER = 7, FEED_MAX = 1 << 20 };

static const int32_t all[] = {1, 2, 3};

/* ---- the metadata ---- */

/* Changes the topic's key and the leader epoch in one step, as the controller does. */
static void set_key(struct world *w, enum mirror_state state, int64_t rewound_ms, int32_t epoch) {
    struct mirror_config mirror = {.state = state,
                                   .rewound_ms = rewound_ms,
                                   .link = "east",
                                   .link_id = {{1}},
                                   .partition = -1,
                                   .offset = -1};
    char text[MIRROR_VALUE_MAX];
    struct record_list l;
    record_list_init(&l);
    struct kstr value = state == MIRROR_NONE ? KSTR_NULL : kstr_of(mirror_config_print(&mirror, text));
    record_add_config(&l, 0, &(struct config_record){CONFIG_TOPIC, KSTR("t"), KSTR(MIRROR_KEY), value});
    image_write_leader_epoch(w->image, image_topic_by_id(w->image, &topic_id), 0, epoch, &l);
    publish(w, &l);
}

static void set_state(struct world *w, enum mirror_state state, int32_t epoch) {
    set_key(w, state, 0, epoch);
}

static void follow_all(struct world *w) {
    for (int32_t id = 1; id <= NODES; id++)
        if (w->peers[id - 1].up) follow_leader(w, id);
}

static void begin(struct world *w) {
    create_partition(w, 3);
    set_state(w, MIRROR_FOLLOWING, MIRROR_EPOCH);
    follow_all(w);
}

static void elect(struct world *w, int32_t id) {
    change_partition(w, id, all, 3);
    follow_all(w);
}

/* A comparison may take many rounds. */
static void settle(struct world *w) {
    for (int i = 0; i < 10; i++) catch_up(w);
}

static void end_mirror(struct world *w) {
    set_state(w, MIRROR_ENDED, ERA_EPOCHS);
    follow_all(w);
}

static void restart(struct world *w, int32_t id) {
    if (w->peers[id - 1].up) stop(w, id, true);
    start(w, id);

    /* The leader of an era opens its log on a worker. */
    while (atomic_load(&replica_at(w, id)->recovering))
        if (!loop_deliver(w->control)) clock_sleep_ms(1);
    follow_leader(w, id);
}

/* ---- the source ---- */

struct batches {
    uint8_t bytes[FEED_MAX];
    size_t len;
};

static struct batch_options at(int64_t offset) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.base_offset = offset;
    o.leader_epoch = SOURCE_EPOCH;
    return o;
}

static struct batch_options of_producer(int64_t offset, int64_t id, int16_t epoch, bool transactional) {
    struct batch_options o = at(offset);
    o.producer_id = id;
    o.producer_epoch = epoch;
    o.base_sequence = 0;
    o.transactional = transactional;
    return o;
}

static void add(struct batches *to, struct batch_options o, int records, const char *word) {
    struct batch_builder b;
    uint8_t *bytes;
    size_t n;
    batch_builder_init(&b, &o, 1 << 16);
    for (int i = 0; i < records; i++)
        assert_int_equal(batch_builder_add(&b, WALL_MS, NULL, 0, word, strlen(word)), 0);
    assert_int_equal(batch_builder_finish(&b, NULL, &bytes, &n), 0);
    assert_true(to->len + n <= FEED_MAX);
    memcpy(to->bytes + to->len, bytes, n);
    to->len += n;
    batch_builder_free(&b);
}

static struct replica *leader_of(struct world *w) { return replica_at(w, partition_of(w)->leader); }

static struct mirror_position position_of(struct world *w) {
    struct replica *p = leader_of(w);
    struct mirror_position position;
    log_lock(p->log);
    assert_int_equal(mirror_position(p, WALL_MS, &position), 0);
    log_unlock(p->log);
    return position;
}

static int try_feed(struct replica *p, const struct mirror_feed *feed, struct mirror_fed *fed) {
    log_lock(p->log);
    int err = mirror_append(p, feed, WALL_MS, fed);
    log_unlock(p->log);
    return err;
}

/* Feeds the leader at its end, and empties `b`. */
static struct mirror_fed feed(struct world *w, struct batches *b, int64_t log_start) {
    struct mirror_position position = position_of(w);
    struct mirror_feed f = {position.turn, position.end, log_start, b->bytes, b->len};
    struct mirror_fed fed;
    assert_int_equal(try_feed(leader_of(w), &f, &fed), 0);
    b->len = 0;
    return fed;
}

static struct batches source;

/* Feeds the offsets [from, to) in batches of `each` records. */
static void copy_range(struct world *w, int64_t from, int64_t to, int each, const char *word) {
    for (int64_t offset = from; offset < to; offset += each) add(&source, at(offset), each, word);
    assert_int_equal(feed(w, &source, -1).halt, MIRROR_HALT_NONE);
}

static int try_cut(struct replica *p, uint32_t turn, int64_t offset) {
    log_lock(p->log);
    int err = mirror_cut(p, turn, offset, "the source has lost records", WALL_MS);
    log_unlock(p->log);
    return err;
}

/* Only the leader rewinds, and only for this call. So followers learn of the cut from their fetches alone. */
static void cut(struct world *w, int64_t offset) {
    struct replica *p = leader_of(w);
    ASSERT(p);
    p->mirror = MIRROR_REWINDING;
    assert_int_equal(try_cut(p, position_of(w).turn, offset), 0);
    p->mirror = MIRROR_FOLLOWING;
}

/* ---- what the replicas hold ---- */

static void read_log(struct log *log, struct batches *to) {
    to->len = 0;
    log_lock(log);
    assert_int_equal(log_open(log, WALL_MS), 0);
    for (int64_t offset = log_start_offset(log), end = log_end_offset(log); offset < end;) {
        struct log_slice s;
        assert_int_equal(log_read(log, offset, 1, end, true, NULL, &s), 0);
        assert_non_null(s.file); /* no log ends in a gap */
        assert_true(to->len + s.len <= FEED_MAX);
        assert_int_equal(file_pread(s.file, to->bytes + to->len, s.len, s.position), s.len);
        file_unref(s.file);
        offset = batch_last_offset(to->bytes + to->len) + 1;
        to->len += s.len;
    }
    log_unlock(log);
}

static void assert_all_hold(struct world *w, int64_t start, int64_t end) {
    static struct batches wanted, got;
    settle(w);
    read_log(leader_of(w)->log, &wanted);

    for (int32_t id = 1; id <= NODES; id++) {
        read_log(replica_at(w, id)->log, &got);
        assert_int_equal(log_start_offset(replica_at(w, id)->log), start);
        assert_int_equal(end_at(w, id), end);
        assert_int_equal(mark_at(w, id), end);
        assert_int_equal(got.len, wanted.len);
        assert_true(!memcmp(got.bytes, wanted.bytes, got.len));
    }
}

/* Appends a client's first batch on the leader. */
static struct log_append_result produce(struct world *w, int64_t producer) {
    struct replica *p = leader_of(w);
    struct arena a;
    struct log_append_result result;
    add(&source, of_producer(0, producer, 0, false), 1, "own");
    arena_init(&a, 1 << 20);
    struct log_append_args args = {.bytes = source.bytes,
                                   .len = source.len,
                                   .leader_epoch = p->leader_epoch,
                                   .origin = APPEND_CLIENT,
                                   .now_ms = WALL_MS,
                                   .arena = &a};

    log_lock(p->log);
    assert_int_equal(replica_open(p, WALL_MS), 0);
    assert_int_equal(log_append(p->log, &args, &result), 0);
    assert_int_equal(log_write_queue(p->log, WALL_MS), 0);
    replica_advance(p);
    log_unlock(p->log);
    arena_free(&a);
    source.len = 0;
    return result;
}

/* ---- feeding ---- */

static void batches_keep_offsets_and_epochs(void **state) { /* */
    struct world *w = *state;
    static struct batches sent, held;
    begin(w);
    struct batch_options later = at(INT64_C(1) << 33);
    later.leader_epoch = SOURCE_EPOCH + 2;
    add(&source, at(0), 3, "a");
    add(&source, at(10), 2, "after a gap");
    add(&source, later, 1, "beyond what an index can span");
    sent = source;

    struct mirror_fed fed = feed(w, &source, 0);
    assert_int_equal(fed.records, 6);
    assert_int_equal(mark_at(w, 1), 0);
    assert_all_hold(w, 0, later.base_offset + 1);
    read_log(replica_at(w, 3)->log, &held);
    assert_int_equal(held.len, sent.len);
    assert_memory_equal(held.bytes, sent.bytes, sent.len);

    elect(w, 2);
    assert_int_equal(position_of(w).last_epoch, SOURCE_EPOCH + 2);
    fed = feed(w, &sent, 0); /* a repeat */
    assert_int_equal(fed.halt, MIRROR_HALT_NONE);
    assert_int_equal(fed.bytes, 0);
}

static void a_feed_halts_at_what_does_not_fit(void **state) { /* */
    struct world *w = *state;
    begin(w);
    copy_range(w, 0, 4, 2, "a");

    add(&source, at(3), 2, "across the end");
    assert_int_equal(feed(w, &source, -1).halt, MIRROR_HALT_DIVERGED);

    struct batch_options o = at(4);
    o.leader_epoch = SOURCE_EPOCH - 1;
    add(&source, o, 1, "an earlier epoch");
    assert_int_equal(feed(w, &source, -1).halt, MIRROR_HALT_DIVERGED);

    add(&source, at(4), 1, "good");
    add(&source, at(5), 1, "damaged");
    source.bytes[source.len - 2] ^= 1;
    struct mirror_fed fed = feed(w, &source, -1);
    assert_int_equal(fed.halt, MIRROR_HALT_CORRUPT);
    assert_int_equal(fed.end, 5);

    o = at(5);
    o.leader_epoch = MIRROR_EPOCH + 1;
    add(&source, o, 1, "followers would drop it");
    fed = feed(w, &source, -1);
    assert_int_equal(fed.halt, MIRROR_HALT_EPOCH);
    assert_int_equal(fed.wanted_epoch, MIRROR_EPOCH + 1);

    struct mirror_feed skips = {.turn = position_of(w).turn, .from = 6, .log_start = -1};
    assert_int_equal(try_feed(leader_of(w), &skips, &fed), 0);
    assert_int_equal(fed.halt, MIRROR_HALT_GAP);
    assert_all_hold(w, 0, 5);
}

static void a_late_feeder_changes_nothing(void **state) { /* */
    struct world *w = *state;
    struct mirror_fed fed;
    begin(w);
    add(&source, at(0), 1, "a");
    struct mirror_feed late = {position_of(w).turn, 0, -1, source.bytes, source.len};
    source.len = 0;

    elect(w, 2);
    assert_int_equal(try_feed(replica_at(w, 1), &late, &fed), OE_NOT_LEADER);
    elect(w, 1);
    assert_int_equal(try_feed(replica_at(w, 1), &late, &fed), OE_NOT_LEADER);

    late.turn = position_of(w).turn;
    end_mirror(w);
    assert_int_equal(try_feed(replica_at(w, 1), &late, &fed), OE_NOT_LEADER);
    assert_all_hold(w, 0, 0);
}

static void the_start_follows_the_source(void **state) { /* */
    struct world *w = *state;
    begin(w);

    /* A new mirror of a source that starts within a batch. */
    add(&source, at(100), 10, "a");
    feed(w, &source, 105);
    assert_all_hold(w, 105, 110);

    feed(w, &source, 108);
    assert_all_hold(w, 108, 110);
    feed(w, &source, 50);
    assert_all_hold(w, 108, 110);
    feed(w, &source, 110);
    assert_all_hold(w, 110, 110);

    assert_int_equal(feed(w, &source, 125).halt, MIRROR_HALT_NONE);
    assert_all_hold(w, 125, 125);
    copy_range(w, 120, 140, 10, "a");
    assert_all_hold(w, 125, 140);
}

static void assert_epoch_ends(struct world *w, int32_t asked, int32_t epoch, int64_t end) {
    struct replica *p = leader_of(w);
    int32_t found_epoch;
    int64_t found_end;
    log_lock(p->log);
    assert_int_equal(replica_open(p, WALL_MS), 0);
    replica_epoch_end(p, asked, &found_epoch, &found_end);
    log_unlock(p->log);
    assert_int_equal(found_epoch, epoch);
    assert_int_equal(found_end, end);
}

static void clients_keep_the_epochs_of_the_source(void **state) { /* */
    struct world *w = *state;
    begin(w);
    struct batch_options later = at(4);
    later.leader_epoch = SOURCE_EPOCH + 2;
    add(&source, at(0), 4, "a");
    add(&source, later, 2, "a");
    feed(w, &source, 0);

    assert_epoch_ends(w, SOURCE_EPOCH, SOURCE_EPOCH, 4);
    assert_epoch_ends(w, SOURCE_EPOCH + 1, SOURCE_EPOCH, 4);
    assert_epoch_ends(w, SOURCE_EPOCH + 3, SOURCE_EPOCH + 2, 6);
    assert_epoch_ends(w, MIRROR_EPOCH + 1, -1, -1);

    end_mirror(w);
    append_some(w, 1, 3);
    assert_epoch_ends(w, SOURCE_EPOCH + 2, SOURCE_EPOCH + 2, 6);
    assert_epoch_ends(w, ERA_EPOCHS, ERA_EPOCHS, 9);
}

/* ---- other records at the same offsets, in the same epoch ---- */

static void a_cut_is_refused_once_the_rewind_is_over(void **state) { /* */
    struct world *w = *state;
    const enum mirror_state later_states[] = {MIRROR_FOLLOWING, MIRROR_STOPPED};
    int32_t epoch = MIRROR_EPOCH;
    begin(w);
    copy_range(w, 0, 20, 2, "kept");

    for (size_t i = 0; i < sizeof later_states / sizeof *later_states; i++) {
        struct replica *p = leader_of(w);
        set_state(w, MIRROR_REWINDING, ++epoch);
        uint32_t turn = position_of(w).turn;
        set_state(w, later_states[i], ++epoch);
        assert_int_equal(position_of(w).turn, turn);

        assert_int_equal(try_cut(p, turn, 10), OE_NOT_LEADER);
        log_lock(p->log);
        assert_int_equal(mirror_start_over(p, turn, &(struct lineage){0}, NULL, 0, WALL_MS), OE_NOT_LEADER);
        log_unlock(p->log);
        assert_int_equal(end_at(w, 1), 20);
    }
}

static void followers_follow_a_cut(void **state) { /* */
    struct world *w = *state;
    begin(w);
    copy_range(w, 0, 20, 2, "old");
    settle(w);

    cut(w, 11);
    assert_int_equal(end_at(w, 1), 10);
    copy_range(w, 10, 30, 2, "new"); /* beyond the followers' end, before they hear of the cut */
    assert_false(position_of(w).cut_is_replicated);
    fetch_by(w, 2, NULL);
    fetch_by(w, 3, NULL);
    assert_int_equal(mark_at(w, 1), 10);

    assert_all_hold(w, 0, 30);
    assert_true(position_of(w).cut_is_replicated);
}

/* Node 3 is down while the mirror is cut to `offset`, and comes back in another epoch. */
static void cut_without_node_3(struct world *w, int64_t offset) {
    settle(w);
    stop(w, 3, true);
    cut(w, offset);
}

static void bring_node_3_back(struct world *w) {
    settle(w);
    elect(w, 2);
    restart(w, 3);
}

static bool needs_refill(struct world *w, int32_t id) {
    struct replica *p = replica_at(w, id);
    log_lock(p->log);
    bool needs = mirror_needs_refill(p);
    log_unlock(p->log);
    return needs;
}

/* The records that are cut may have replaced older ones, which only the source still has. */
static void a_compacted_mirror_keeps_its_log_until_it_is_refilled(void **state) { /* */
    struct world *w = *state;
    for (int i = 0; i < NODES; i++) w->peers[i].config.cleanup_compact = true;
    begin(w);
    copy_range(w, 5, 20, 1, "same");
    settle(w);
    stop(w, 3, false);
    cut(w, 10);
    assert_int_equal(end_at(w, 1), 10);

    copy_range(w, 10, 15, 1, "new");
    bring_node_3_back(w);
    for (int32_t id = 1; id <= 2; id++) {
        assert_int_equal(end_at(w, id), 15);
        assert_true(needs_refill(w, id));
    }
}

static void a_compacted_replica_starts_over_whatever_its_checkpoints_say(void **state) { /* */
    struct world *w = *state;
    for (int i = 0; i < NODES; i++) w->peers[i].config.cleanup_compact = true;
    begin(w);

    char same[500] = {0};
    copy_range(w, 5, 1000, 1, memset(same, 's', sizeof same - 1));
    cut_without_node_3(w, 990);
    cut(w, 0); /* stands in for the refill */
    change_partition(w, -2, all, 2);
    copy_range(w, 0, 990, 1, same);
    copy_range(w, 990, 995, 1, "new");
    settle(w);
    change_partition(w, 2, all, 2);
    follow_all(w);

    start(w, 3);
    assert_int_equal(mark_at(w, 3), 0);
    follow_leader(w, 3);
    assert_all_hold(w, 0, 995);
}

/* Node 3 lacks offsets 0 to 4, which records beyond its end had replaced. */
static void miss_a_rewind(struct world *w, enum mirror_state state, int32_t epoch) {
    for (int i = 0; i < NODES; i++) w->peers[i].config.cleanup_compact = true;
    begin(w);

    char same[500] = {0};
    copy_range(w, 5, 1000, 1, memset(same, 's', sizeof same - 1));
    settle(w);
    stop(w, 3, false);
    change_partition(w, -2, all, 2);
    copy_range(w, 1000, 1020, 1, same);
    cut(w, 0); /* stands in for a cut at 1010 and the refill */
    copy_range(w, 0, 1010, 1, same);
    settle(w);
    set_key(w, state, WALL_MS, epoch);
    follow_all(w);

    restart(w, 3);
    assert_all_hold(w, 0, 1010);

    /* Both have taken part now, and keep their logs. */
    change_partition(w, -2, all, 1);
    for (int32_t id = 2; id <= 3; id++) {
        restart(w, id);
        assert_false(role_missed_rewind(replica_at(w, id)));
    }
}

static void a_compacted_replica_that_missed_a_rewind_starts_over(void **state) { /* */
    miss_a_rewind(*state, MIRROR_FOLLOWING, MIRROR_EPOCH + 5);
}

static void a_missed_rewind_outlasts_the_link(void **state) { /* */
    miss_a_rewind(*state, MIRROR_NONE, ERA_EPOCHS);
}

/* Node 3 ends below the cut, so it cuts nothing. But it copies a gap that the cut records may have made. */
static void a_replica_that_catches_up_during_a_rewind_is_refilled(void **state) { /* */
    struct world *w = *state;
    for (int i = 0; i < NODES; i++) w->peers[i].config.cleanup_compact = true;
    begin(w);
    copy_range(w, 0, 5, 1, "same");
    settle(w);
    stop(w, 3, false);
    change_partition(w, -2, all, 2);
    copy_range(w, 8, 20, 1, "same");
    settle(w);

    set_state(w, MIRROR_REWINDING, MIRROR_EPOCH + 5);
    follow_all(w);
    settle(w);
    assert_false(needs_refill(w, 2)); /* one that is in sync needs that only after a cut */

    cut(w, 10);
    restart(w, 3);
    settle(w);
    assert_int_equal(end_at(w, 3), 10);
    assert_true(needs_refill(w, 3));
}

static void let_node_3_miss_a_rewind(struct world *w) {
    for (int i = 0; i < NODES; i++) w->peers[i].config.cleanup_compact = true;
    begin(w);
    copy_range(w, 5, 10, 1, "same");
    settle(w);
    change_partition(w, -2, all, 2);
    set_key(w, MIRROR_FOLLOWING, WALL_MS, MIRROR_EPOCH + 5);
}

static void an_unclean_leader_that_missed_a_rewind_is_refilled(void **state) { /* */
    struct world *w = *state;
    let_node_3_miss_a_rewind(w);

    change_partition(w, 2, all, 2);
    assert_false(needs_refill(w, 2));
    change_partition(w, 3, all + 2, 1);
    assert_true(needs_refill(w, 3));
}

static void an_unclean_leader_notes_its_refill_when_its_disk_has_room_again(void **state) { /* */
    struct world *w = *state;
    let_node_3_miss_a_rewind(w);

    sim_disk_fill(w->peers[2].disk, true);
    change_partition(w, 3, all + 2, 1);
    struct log *log = replica_at(w, 3)->log;
    assert_true(needs_refill(w, 3));
    assert_false(log_needs_refill(log));

    sim_disk_fill(w->peers[2].disk, false);
    assert_true(needs_refill(w, 3));
    assert_true(log_needs_refill(log));
}

static void an_unclean_election_during_a_restart_leads_to_a_refill(void **state) { /* */
    struct world *w = *state;
    let_node_3_miss_a_rewind(w);
    restart(w, 2);
    assert_false(needs_refill(w, 2));

    stop(w, 3, true);
    change_partition(w, 3, all + 2, 1);
    restart(w, 3);
    assert_true(needs_refill(w, 3));
}

static void a_new_replica_notes_its_refill_with_its_first_records(void **state) { /* */
    struct world *w = *state;
    for (int i = 0; i < NODES; i++) w->peers[i].config.cleanup_compact = true;
    begin(w);
    set_key(w, MIRROR_FOLLOWING, WALL_MS, MIRROR_EPOCH + 5);
    follow_all(w);
    copy_range(w, 0, 5, 1, "same");
    settle(w);

    assert_int_equal(end_at(w, 3), 5);
    assert_true(needs_refill(w, 3));
}

static void a_replica_that_was_down_compares(void **state) { /* */
    struct world *w = *state;
    char old[500] = {0}, new[500] = {0}; /* the logs part many windows below their end */
    begin(w);
    copy_range(w, 0, 1000, 1, memset(old, 'o', sizeof old - 1));
    cut_without_node_3(w, 7);
    copy_range(w, 7, 1000, 1, memset(new, 'n', sizeof new - 1));
    bring_node_3_back(w);
    assert_all_hold(w, 0, 1000);
}

static void the_leader_ends_within_a_batch_of_the_follower(void **state) { /* */
    struct world *w = *state;
    char large[2000] = {0};
    begin(w);
    copy_range(w, 0, 200, 10, memset(large, 'o', sizeof large - 1));
    cut_without_node_3(w, 10);
    copy_range(w, 10, 15, 5, "new");
    bring_node_3_back(w);
    assert_all_hold(w, 0, 15);
}

static void the_logs_part_in_a_gap(void **state) { /* */
    struct world *w = *state;
    begin(w);
    copy_range(w, 0, 5, 1, "old");
    copy_range(w, 20, 25, 1, "old");
    cut_without_node_3(w, 20);
    assert_int_equal(end_at(w, 1), 5);

    copy_range(w, 5, 25, 1, "new");
    bring_node_3_back(w);
    assert_all_hold(w, 0, 25);
}

static void the_mirror_starts_over_below_its_start(void **state) { /* */
    struct world *w = *state;
    begin(w);
    add(&source, at(100), 10, "old");
    feed(w, &source, 100);
    cut_without_node_3(w, 20);
    copy_range(w, 20, 120, 10, "new");
    bring_node_3_back(w);
    assert_all_hold(w, 20, 120);
}

static void an_empty_replica_starts_over_too(void **state) { /* */
    struct world *w = *state;
    begin(w);
    feed(w, &source, 100);
    cut_without_node_3(w, 20);
    copy_range(w, 20, 120, 10, "new");
    bring_node_3_back(w);
    assert_all_hold(w, 20, 120);
}

static void a_replica_was_down_until_the_mirror_had_ended(void **state) { /* */
    struct world *w = *state;
    begin(w);
    copy_range(w, 0, 10, 1, "old");
    cut_without_node_3(w, 4);
    copy_range(w, 4, 10, 1, "new");
    end_mirror(w);
    append_some(w, 1, 2);
    bring_node_3_back(w);
    assert_all_hold(w, 0, 12);
}

static void a_comparison_keeps_what_is_committed(void **state) { /* */
    struct world *w = *state;
    begin(w);
    copy_range(w, 0, 10, 1, "a");
    settle(w);
    copy_range(w, 10, 15, 1, "only on node 1");

    elect(w, 2);
    for (int step = 0; step < 10; step++) {
        fetch_by(w, 1, NULL);
        fetch_by(w, 3, NULL);
        assert_true(end_at(w, 1) >= 10 && end_at(w, 3) == 10);
    }
    copy_range(w, 10, 20, 1, "the source has lost its tail");
    assert_all_hold(w, 0, 20);
}

static void retention_during_a_comparison_is_no_difference(void **state) { /* */
    struct world *w = *state;
    begin(w);
    copy_range(w, 0, 10, 1, "a");
    settle(w);
    struct replica *follower = replica_at(w, 3);
    struct comparison comparison = {.epoch = -1};
    log_lock(follower->log);
    assert_true(comparison_update(&comparison, follower, MIRROR_EPOCH, true));

    /* The leader's answer is on its way. */
    for (int64_t offset = comparison.offset; offset < 10; offset++) add(&source, at(offset), 1, "a");
    assert_int_equal(log_delete_records(follower->log, 10), 0);

    int64_t cut;
    assert_int_equal(comparison_take(&comparison, follower, source.bytes, source.len, 0, &cut), 0);
    log_unlock(follower->log);
    source.len = 0;
    assert_int_equal(cut, -1);
    assert_true(comparison.done);
}

static int compare_with_source(struct replica *p, struct mirror_match *match) {
    log_lock(p->log);
    int err = mirror_compare(p, source.bytes, source.len, WALL_MS, match);
    log_unlock(p->log);
    return err;
}

static void a_damaged_header_is_no_difference(void **state) { /* */
    enum { PRODUCER_ID_AT = 43 };
    struct world *w = *state;
    begin(w);
    copy_range(w, 0, 200, 1, "a"); /* so many that a start does not read the first */
    stop(w, 1, false);

    struct file *f;
    struct fs *fs = sim_disk_fs(w->peers[0].disk);
    assert_int_equal(fs_open(fs, "/d/t-0/00000000000000000000.log", FS_WRITE, &f), 0);
    assert_int_equal(file_pwrite(f, "\0\0\0\0", 4, PRODUCER_ID_AT), 0);
    file_unref(f);
    restart(w, 1);

    struct mirror_match match;
    add(&source, at(0), 1, "a");
    add(&source, at(1), 1, "other");
    assert_int_equal(compare_with_source(leader_of(w), &match), OE_UNVERIFIED);
    assert_int_equal(log_verify_suspect(leader_of(w)->log), 0);
    assert_int_equal(compare_with_source(leader_of(w), &match), 0);
    assert_int_equal(match.differs, 1);
    source.len = 0;
}

static uint32_t draw(uint64_t *seed, uint32_t below) {
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(*seed >> 33) % below;
}

/* Each batch has a number of its own, so no two histories agree by chance. */
static void take_random_step(struct world *w, uint64_t *seed) {
    struct mirror_position now = position_of(w);
    int32_t id = 1 + (int32_t)draw(seed, NODES);
    char word[16];

    switch (draw(seed, 12)) {
    case 0: cut(w, now.start + draw(seed, (uint32_t)(now.end - now.start + 1))); break;
    case 1: elect(w, id); break;
    case 2:
        if (id != partition_of(w)->leader) restart(w, id);
        break;
    case 3:
    case 4:
    case 5:
        snprintf(word, sizeof word, "%d", w->records++);
        add(&source, at(now.end + (draw(seed, 4) ? 0 : 3)), 1 + (int)draw(seed, 4), word);
        assert_int_equal(feed(w, &source, -1).halt, MIRROR_HALT_NONE);
        break;
    default: fetch_by(w, id, NULL);
    }
}

static void replicas_agree_after_any_history(void **state) { /* */
    struct world *w = *state;
    begin(w);
    for (uint64_t round = 0; round < 150; round++) {
        uint64_t seed = round;
        for (int step = 0; step < 40; step++) take_random_step(w, &seed);
        assert_all_hold(w, 0, position_of(w).end);
    }
}

/* ---- the end of mirroring ---- */

static void open_transactions_are_aborted(void **state) { /* */
    struct world *w = *state;
    enum { OPEN = 70 }; /* more than are written at once */
    begin(w);
    for (int i = 0; i < OPEN; i++) add(&source, of_producer(i, i, 3, true), 1, "open");
    add(&source, at(OPEN), 1, "behind them");
    feed(w, &source, 0);
    settle(w);
    assert_int_equal(log_last_stable_offset(replica_at(w, 1)->log), 0);

    /* Node 1 writes the markers, and loses its leadership before anybody has them. */
    end_mirror(w);
    assert_int_equal(end_at(w, 1), 2 * OPEN + 1);
    elect(w, 2);
    assert_all_hold(w, 0, 2 * OPEN + 1);
    elect(w, 3);
    assert_all_hold(w, 0, 2 * OPEN + 1);

    for (int32_t id = 1; id <= NODES; id++) {
        struct log *log = replica_at(w, id)->log;
        assert_int_equal(log_last_stable_offset(log), 2 * OPEN + 1);
        assert_int_equal(log_producer_count(log), 0);
    }
}

static void a_new_producer_may_have_a_mirrored_id(void **state) { /* */
    struct world *w = *state;
    begin(w);
    for (int i = 0; i < 3; i++) add(&source, of_producer(i, PRODUCER + i, 0, false), 1, "mirrored");
    add(&source, of_producer(3, PRODUCER + 3, 9, false), 1, "would fence it");
    feed(w, &source, 0);
    assert_int_equal(position_of(w).largest_producer_id, PRODUCER + 3);
    settle(w);

    stop(w, 3, false); /* its snapshot has the mirrored producers */
    end_mirror(w);
    assert_int_equal(produce(w, PRODUCER).first_offset, 4);
    assert_int_equal(produce(w, PRODUCER + 3).first_offset, 5);
    restart(w, 3);
    settle(w);

    /* After a kill, node 3 has only that snapshot and the batches. */
    restart(w, 3);
    elect(w, 3);
    assert_int_equal(produce(w, PRODUCER + 1).first_offset, 6);
    struct log_append_result repeat = produce(w, PRODUCER);
    assert_true(repeat.duplicate);
    assert_int_equal(repeat.first_offset, 4);
    assert_all_hold(w, 0, 7);
}

static void a_topic_becomes_a_mirror_again(void **state) { /* */
    struct world *w = *state;
    create_partition(w, 3);
    follow_all(w);
    append_some(w, 1, 5);
    settle(w);
    elect(w, 2); /* an epoch without records */

    set_state(w, MIRROR_REWINDING, MIRROR_EPOCH);
    follow_all(w);
    assert_non_null(strstr(replica_at(w, 2)->refusal, "'east'"));
    assert_int_equal(position_of(w).last_epoch, 0);

    struct batch_options o = at(5);
    o.leader_epoch = 0;
    add(&source, o, 2, "in the epoch before");
    assert_int_equal(feed(w, &source, 0).halt, MIRROR_HALT_NONE);
    assert_all_hold(w, 0, 7);
}

/* ---- the disk ---- */

static void count_sync(void *syncs, bool sync) { *(int *)syncs += sync; }
static int64_t wall_clock(void *arg) { return WALL_MS; }

/* All of this runs with the log's lock held, which the network loops need. */
static void feeding_and_ending_wait_for_no_disk(void **state) {
    struct world *w = *state;
    int syncs = 0;
    w->peers[0].config.segment_bytes = 300;
    begin(w);
    copy_range(w, 0, 1, 1, "a");
    assert_int_equal(log_flush(replica_at(w, 1)->log, WALL_MS), 0);
    sim_disk_in_machine(w->peers[0].disk,
                        &(struct sim_disk_machine){.takes = count_sync, .clock = wall_clock, .arg = &syncs});

    for (int i = 1; i < 20; i++) {
        struct batch_options o = of_producer(i, i, 0, i % 2);
        o.leader_epoch += i;
        add(&source, o, 1, "a");
        feed(w, &source, i / 2);
    }
    end_mirror(w);
    assert_int_equal(end_at(w, 1), 30);
    sim_disk_in_machine(w->peers[0].disk, &(struct sim_disk_machine){.clock = wall_clock});
    assert_int_equal(syncs, 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(batches_keep_offsets_and_epochs),
        TEST(a_feed_halts_at_what_does_not_fit),
        TEST(a_late_feeder_changes_nothing),
        TEST(the_start_follows_the_source),
        TEST(clients_keep_the_epochs_of_the_source),
        TEST(a_cut_is_refused_once_the_rewind_is_over),
        TEST(followers_follow_a_cut),
        TEST(a_compacted_mirror_keeps_its_log_until_it_is_refilled),
        TEST(a_compacted_replica_starts_over_whatever_its_checkpoints_say),
        TEST(a_compacted_replica_that_missed_a_rewind_starts_over),
        TEST(a_missed_rewind_outlasts_the_link),
        TEST(an_unclean_leader_that_missed_a_rewind_is_refilled),
        TEST(an_unclean_leader_notes_its_refill_when_its_disk_has_room_again),
        TEST(an_unclean_election_during_a_restart_leads_to_a_refill),
        TEST(a_new_replica_notes_its_refill_with_its_first_records),
        TEST(a_replica_that_catches_up_during_a_rewind_is_refilled),
        TEST(a_replica_that_was_down_compares),
        TEST(the_leader_ends_within_a_batch_of_the_follower),
        TEST(the_logs_part_in_a_gap),
        TEST(the_mirror_starts_over_below_its_start),
        TEST(an_empty_replica_starts_over_too),
        TEST(a_replica_was_down_until_the_mirror_had_ended),
        TEST(a_comparison_keeps_what_is_committed),
        TEST(retention_during_a_comparison_is_no_difference),
        TEST(a_damaged_header_is_no_difference),
        TEST(replicas_agree_after_any_history),
        TEST(open_transactions_are_aborted),
        TEST(a_new_producer_may_have_a_mirrored_id),
        TEST(a_topic_becomes_a_mirror_again),
        TEST(feeding_and_ending_wait_for_no_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
