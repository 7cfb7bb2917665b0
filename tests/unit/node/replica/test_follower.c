/* How a follower makes its log equal to the leader's. */
#include <pthread.h>

#include "world.h"

#include "kafka/wire/api.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/loss.h"

static const int32_t all[] = {1, 2, 3};

static bool same_logs(struct world *w, int32_t a, int32_t b) {
    struct log *logs[] = {replica_at(w, a)->log, replica_at(w, b)->log};
    int64_t end = log_end_offset(logs[0]);
    uint8_t *bytes[2];
    struct log_slice s[2];
    if (log_end_offset(logs[1]) != end) return false;
    for (int i = 0; i < 2; i++) {
        log_lock(logs[i]);
        assert_int_equal(log_read(logs[i], log_start_offset(logs[i]), RECORDS_MAX, end, true, NULL, &s[i]),
                         0);
        log_unlock(logs[i]);
        bytes[i] = xcalloc(1, s[i].len + 1);
        if (s[i].file) assert_int_equal(file_pread(s[i].file, bytes[i], s[i].len, s[i].position), s[i].len);
        file_unref(s[i].file);
    }
    bool same = s[0].len == s[1].len && !memcmp(bytes[0], bytes[1], s[0].len);
    free(bytes[0]);
    free(bytes[1]);
    return same;
}

static void begin(struct world *w) {
    create_partition(w, 3);
    follow_leader(w, 2);
    follow_leader(w, 3);
}

static void elect(struct world *w, int32_t leader, const int32_t *isr, int32_t n) {
    change_partition(w, leader, isr, n);
    for (int32_t id = 1; id <= NODES; id++)
        if (w->peers[id - 1].up) follow_leader(w, id);
}

static void remove_manifest(struct world *w, int32_t id) {
    sim_disk_remove(w->peers[id - 1].disk, "/d/.ottla-manifest-0");
    sim_disk_remove(w->peers[id - 1].disk, "/d/.ottla-manifest-1");
}

static void take_loss(void *to, const struct lost_records *lost) { *(struct lost_records *)to = *lost; }

/* The last loss that the node reports, without its path; from == to: none. */
static struct lost_records loss_at(struct world *w, int32_t id) {
    struct lost_records lost = {0};
    logdir_each_loss(w->peers[id - 1].dir, take_loss, &lost);
    lost.path = NULL;
    return lost;
}

static void batches_come_as_they_are(void **state) { /* */
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 20);
    catch_up(w);
    assert_true(same_logs(w, 1, 2));
    assert_true(same_logs(w, 1, 3));
    assert_int_equal(log_latest_epoch(replica_at(w, 3)->log), 0);
}

/* segment.bytes was reduced before the follower begins. */
static void a_batch_may_be_larger_than_a_segment(void **state) { /* */
    struct world *w = *state;
    create_partition(w, 3);
    append_some(w, 1, 3);
    stop(w, 2, false);
    w->peers[1].config.segment_bytes = 20;
    start(w, 2);
    follow_leader(w, 2);
    follow_leader(w, 3);
    catch_up(w);
    assert_int_equal(end_at(w, 2), 3);
}

static void a_log_without_its_first_segment_is_rebuilt(void **state) { /* */
    struct world *w = *state;
    stop(w, 3, false);
    w->peers[2].config.segment_bytes = 20;
    w->peers[2].config.retention_ms = -1;
    start(w, 3);
    begin(w);
    for (int i = 0; i < 3; i++) {
        append_some(w, 1, 1);
        catch_up(w);
    }
    stop(w, 3, false);
    sim_disk_remove(w->peers[2].disk, "/d/t-0/00000000000000000000.log");
    remove_manifest(w, 3); /* so only the leader's start shows it */
    register_broker(w, 3, false);
    elect(w, 2, all, 2);

    start(w, 3);
    follow_leader(w, 3);
    assert_int_equal(log_start_offset(replica_at(w, 3)->log), 1);
    fetch_by(w, 3, NULL);
    assert_null(isr_change_of(w, 2));
    catch_up(w);
    assert_int_equal(log_start_offset(replica_at(w, 3)->log), 0);
    assert_int_equal(end_at(w, 3), 3);
    assert_non_null(isr_change_of(w, 2));
}

/* Node 3 has five committed records, each in a segment of its own, and has lost the first segment. An unclean
 * election makes node 2 the leader, which has two. */
static void rebuild_from_a_shorter_log(struct world *w, bool knows_its_loss) {
    struct peer *follower = &w->peers[2];
    follower->config.segment_bytes = 100;
    follower->config.retention_ms = -1;
    begin(w);
    for (int i = 0; i < 2; i++) {
        append_some(w, 1, 1);
        catch_up(w);
    }
    elect(w, 3, &all[2], 1);
    w->now_ms += LAG_MS + 1; /* the high watermark no longer waits for the others */
    append_some(w, 3, 3);
    assert_int_equal(mark_at(w, 3), 5);

    if (knows_its_loss) {
        struct log *log = replica_at(w, 3)->log;
        log_lock(log);
        loss_note(log, "a test says so");
        log_unlock(log);
    }
    stop(w, 3, false);
    sim_disk_remove(follower->disk, "/d/t-0/00000000000000000000.log");
    if (!knows_its_loss) remove_manifest(w, 3);
    register_broker(w, 3, false);
    elect(w, 2, &all[1], 1);
    start(w, 3);
    follow_leader(w, 3);

    /* While the records cannot be saved, they stay. */
    sim_disk_fill(follower->disk, true);
    for (int i = 0; i < 3; i++) fetch_by(w, 3, NULL);
    assert_int_equal(end_at(w, 3), 5);

    sim_disk_fill(follower->disk, false);
    catch_up(w);
    assert_int_equal(log_start_offset(replica_at(w, 3)->log), 0);
    assert_int_equal(end_at(w, 3), 2);
    struct lost_records lost = loss_at(w, 3);
    assert_true(lost.dropped && lost.from == 2 && lost.to == 5);
}

static void a_log_that_lacks_files_saves_what_its_leader_lacks(void **state) { /* */
    rebuild_from_a_shorter_log(*state, true);
}

static void a_log_without_its_beginning_saves_what_its_leader_lacks(void **state) { /* */
    rebuild_from_a_shorter_log(*state, false);
}

/* Neither the batch's CRC nor any file contradicts the epoch, and the leader has never heard of it. */
static void a_last_batch_with_an_impossible_epoch_is_fetched_again(void **state) { /* */
    static const char segment[] = "/d/t-0/00000000000000000000.log";
    enum { BATCHES = 3, LAST_BYTE_OF_EPOCH = 15 };
    struct world *w = *state;
    struct sim_disk *disk = w->peers[2].disk;
    begin(w);
    append_some(w, 1, BATCHES);
    catch_up(w);

    size_t size;
    stop(w, 3, false);
    sim_disk_bytes(disk, segment, &size);
    sim_disk_flip(disk, segment, size - size / BATCHES + LAST_BYTE_OF_EPOCH, 6);
    sim_disk_remove(disk, "/d/t-0/leader-epoch-checkpoint");
    remove_manifest(w, 3);
    start(w, 3);
    assert_int_equal(log_latest_epoch(replica_at(w, 3)->log), 64);

    follow_leader(w, 3);
    catch_up(w);
    assert_int_equal(log_latest_epoch(replica_at(w, 3)->log), 0);
    assert_true(same_logs(w, 1, 3));
    assert_int_equal(loss_at(w, 3).to, 0);
}

/* Each node has `batches` committed batches, in epoch 1 from the third on. On this node damage lowers the
 * epoch of the third, and no file contradicts that, as after a power cut. */
static void lower_an_epoch(struct world *w, int32_t id, int batches) {
    static const char segment[] = "/d/t-0/00000000000000000000.log";
    enum { LAST_BYTE_OF_EPOCH = 15 };
    struct sim_disk *disk = w->peers[id - 1].disk;
    begin(w);
    append_some(w, 1, 2);
    catch_up(w);
    elect(w, 2, all, 3);
    append_some(w, 2, batches - 2);
    catch_up(w);

    size_t size;
    stop(w, id, false);
    sim_disk_bytes(disk, segment, &size);
    sim_disk_flip(disk, segment, size / (size_t)batches * 2 + LAST_BYTE_OF_EPOCH, 0);
    sim_disk_remove(disk, "/d/t-0/leader-epoch-checkpoint");
    remove_manifest(w, id);
    start(w, id);
    assert_int_equal(log_epoch_for_offset(replica_at(w, id)->log, 2), 0);
    assert_int_equal(mark_at(w, id), batches);
}

/* Node 1 leads alone, and node 3 follows it until their logs are equal. Returns the loss that it reports. */
static struct lost_records rejoin_node_1(struct world *w) {
    elect(w, 1, all, 1);
    w->peers[2].follow->connection->can_wake = true; /* the leader is ottla */
    for (int i = 0; i < 20; i++) fetch_by(w, 3, NULL);
    assert_true(same_logs(w, 1, 3));
    return loss_at(w, 3);
}

/* The last epochs agree, so only the comparison of batches finds it. */
static void a_batch_with_a_lowered_epoch_is_no_loss(void **state) { /* */
    lower_an_epoch(*state, 3, 4);
    assert_int_equal(rejoin_node_1(*state).to, 0);
}

static void a_last_batch_with_a_lowered_epoch_is_no_loss(void **state) { /* */
    lower_an_epoch(*state, 3, 3);
    assert_int_equal(rejoin_node_1(*state).to, 0);
}

static void a_lowered_epoch_of_the_leader_is_no_loss(void **state) { /* */
    lower_an_epoch(*state, 1, 4);
    assert_int_equal(rejoin_node_1(*state).to, 0);
}

static void a_lowered_epoch_hides_no_loss_behind_it(void **state) { /* */
    struct world *w = *state;
    lower_an_epoch(w, 3, 5);
    struct log *log = replica_at(w, 1)->log;
    log_lock(log);
    assert_int_equal(log_truncate_to(log, 4, WALL_MS), 0);
    log_unlock(log);
    elect(w, 1, all, 1);
    append_some(w, 1, 1);

    struct lost_records lost = rejoin_node_1(w);
    assert_int_equal(lost.from, 4);
    assert_int_equal(lost.to, 5);
}

static void a_former_leader_gives_up_what_nobody_has(void **state) { /* */
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 3);
    catch_up(w);
    append_some(w, 1, 4); /* no follower fetches these */
    elect(w, 2, &all[1], 2);
    append_some(w, 2, 2);
    catch_up(w);
    assert_int_equal(end_at(w, 1), 5);
    assert_true(same_logs(w, 1, 2));
    assert_true(same_logs(w, 3, 2));
}

static const char cut_file[] = "/d/t-0/" CUT_FILE;

/* Node 1 has a checkpoint at offset 8. It cuts its log to 4, copies a record of the new epoch, and is killed.
 * The leader's next batch has the offsets 5 to 7. */
static void kill_after_a_cut(struct world *w) {
    begin(w);
    append_some(w, 1, 4);
    catch_up(w);
    append_some(w, 1, 4);
    stop(w, 1, false);
    elect(w, 2, &all[1], 2);
    append_some(w, 2, 1);

    start(w, 1);
    follow_leader(w, 1);
    catch_up(w);
    assert_int_equal(end_at(w, 1), 5);
    stop(w, 1, true);
    w->more_per_batch = 2;
    append_some(w, 2, 1);
}

static void a_damaged_cut_file_moves_no_end(void **state) {
    struct world *w = *state;
    kill_after_a_cut(w);
    sim_disk_flip(w->peers[0].disk, cut_file, 0, 1); /* 4 becomes 6 */
    start(w, 1);
    assert_int_equal(end_at(w, 1), 5);
    assert_false(log_needs_repair(replica_at(w, 1)->log));
}

/* An earlier version's file has no checksum. */
static void an_end_within_a_batch_is_taken_back(void **state) { /* */
    struct world *w = *state;
    kill_after_a_cut(w);
    assert_int_equal(fs_write_atomic(sim_disk_fs(w->peers[0].disk), cut_file, "6\n", 2), 0);
    start(w, 1);
    assert_int_equal(end_at(w, 1), 6);

    replica_at(w, 1)->repair_failed = true; /* no batch fits the range */
    follow_leader(w, 1);
    catch_up(w);
    assert_int_equal(end_at(w, 1), 8);
    assert_int_equal(loss_at(w, 1).to, 0);
}

static void a_log_that_was_closed_meanwhile_is_cut(void **state) { /* idle logs are closed */
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 3);
    catch_up(w);
    append_some(w, 1, 4);
    elect(w, 2, &all[1], 2);
    struct log *l = replica_at(w, 1)->log;
    log_lock(l);
    assert_int_equal(log_close_idle(l, WALL_MS), 0);
    log_unlock(l);
    catch_up(w);
    assert_int_equal(end_at(w, 1), 3);
    assert_true(same_logs(w, 1, 2));
}

static void nothing_is_cut_by_the_high_watermark(void **state) { /* KIP-101's first scenario */
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 2);
    fetch_by(w, 2, NULL);
    fetch_by(w, 3, NULL);
    fetch_by(w, 2, NULL);
    fetch_by(w, 3, NULL); /* committed and acknowledged, but 2 does not know that yet */
    assert_int_equal(mark_at(w, 1), 2);
    assert_int_equal(mark_at(w, 2), 0);
    stop(w, 2, true);
    start(w, 2);
    assert_int_equal(mark_at(w, 2), 0);
    follow_leader(w, 2);
    assert_int_equal(end_at(w, 2), 2); /* it starts at its log end */
    elect(w, 2, &all[1], 2);
    append_some(w, 2, 1);
    catch_up(w);
    assert_int_equal(end_at(w, 2), 3);
    assert_true(same_logs(w, 1, 2));
}

static void epochs_are_walked_back(void **state) { /* KIP-279 */
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 1);
    catch_up(w);
    /* Unclean elections: each node leads alone for a while, and writes records that the other never gets. */
    elect(w, 2, &all[1], 1);
    append_some(w, 2, 3); /* epoch 1: offsets 1 … 3 */
    elect(w, 1, &all[0], 1);
    append_some(w, 1, 2); /* epoch 2: 1 … 2 */
    elect(w, 2, &all[1], 1);
    append_some(w, 2, 2); /* epoch 3: 4 … 5 */
    elect(w, 1, &all[0], 1);
    append_some(w, 1, 4); /* epoch 4: 3 … 6 */
    catch_up(w);
    assert_int_equal(end_at(w, 2), 7);
    assert_true(same_logs(w, 1, 2));
    assert_true(same_logs(w, 1, 3));
}

static void out_of_range(void **state) { /* */
    struct world *w = *state;
    begin(w);
    stop_following(&w->peers[2]);
    append_some(w, 1, 9);
    fetch_by(w, 2, NULL);
    elect(w, -2, all, 2);
    stop_following(&w->peers[2]);
    for (int i = 0; i < 3; i++) fetch_by(w, 2, NULL);
    struct replica *p = replica_at(w, 1);
    log_lock(p->log);
    assert_int_equal(log_delete_records(p->log, 6), 0);
    log_unlock(p->log);
    follow_leader(w, 3); /* it is at 0, but the leader's log begins later */
    catch_up(w);
    assert_int_equal(log_start_offset(replica_at(w, 3)->log), 6);
    assert_int_equal(end_at(w, 3), 9);
    assert_true(same_logs(w, 1, 3));
}

static void beyond_the_leaders_end(void **state) { /* R-223; leaders that know epochs report this with them */
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 5);
    fetch_by(w, 2, NULL);
    assert_int_equal(end_at(w, 2), 5);
    struct follow *f = w->peers[1].follow;
    follow_set(f, FOLLOW_RESETS);
    f->leader_start = 0;
    f->leader_end = 3;
    follow_reset(f);
    assert_int_equal(end_at(w, 2), 3);
    assert_int_equal(f->state, FOLLOW_FETCHES);
    catch_up(w);
    assert_true(same_logs(w, 1, 2));
}

static int wakes;
static void count_wake(struct waiter *waiter) { wakes++; }

/* A consumer's idle partitions are not read again until their replicas wake it. */
static void a_cut_wakes_consumers(void **state) {
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 5);
    catch_up(w);
    struct replica *p = replica_at(w, 2);
    struct waiter consumer = {.wake = count_wake};
    log_lock(p->log);
    replica_wait(p, &consumer);
    log_unlock(p->log);

    struct follow *f = w->peers[1].follow;
    for (int64_t end = 3; end < 10; end += 6) { /* it cuts its tail, and then starts over */
        wakes = 0;
        follow_set(f, FOLLOW_RESETS);
        f->leader_start = f->leader_end = end;
        follow_reset(f);
        assert_int_equal(mark_at(w, 2), end);
        assert_int_equal(wakes, 1);
    }

    log_lock(p->log);
    replica_unwait(p, &consumer);
    log_unlock(p->log);
}

static void a_log_may_start_within_a_batch(void **state) {
    struct world *w = *state;
    begin(w);
    stop_following(&w->peers[2]);
    /* A batch of three records; the log starts at the second. */
    struct replica *p = replica_at(w, 1);
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    struct arena a;
    struct log_append_args args = {.origin = APPEND_CLIENT, .now_ms = WALL_MS, .arena = &a};
    struct log_append_result r;
    arena_init(&a, 1 << 20);
    batch_builder_init(&b, &o, 1 << 16);
    for (int i = 0; i < 3; i++) assert_int_equal(batch_builder_add(&b, WALL_MS, NULL, 0, "v", 1), 0);
    assert_int_equal(batch_builder_finish(&b, NULL, &args.bytes, &args.len), 0);
    log_lock(p->log);
    assert_int_equal(replica_open(p, WALL_MS), 0);
    assert_int_equal(log_append(p->log, &args, &r), 0);
    assert_int_equal(log_write_queue(p->log, WALL_MS), 0);
    replica_advance(p);
    log_unlock(p->log);
    batch_builder_free(&b);
    arena_free(&a);
    change_partition(w, -2, all, 2);
    fetch_by(w, 2, NULL);
    w->now_ms += LAG_MS + 1;
    fetch_by(w, 2, NULL);
    assert_int_equal(mark_at(w, 1), 3);
    log_lock(p->log);
    assert_int_equal(log_delete_records(p->log, 1), 0);
    log_unlock(p->log);
    follow_leader(w, 3);
    catch_up(w);
    assert_int_equal(end_at(w, 3), 3);
    assert_int_equal(log_start_offset(replica_at(w, 3)->log), 1);
}

static void fenced_it_waits_for_the_metadata(void **state) { /* */
    struct world *w = *state;
    struct serve_answer a;
    begin(w);
    append_some(w, 1, 1);
    struct follow *f = w->peers[1].follow;
    f->epoch = -5; /* an outdated order */
    struct serve_answer none = {.error = KERR_FENCED_LEADER_EPOCH};
    take_served(w, f, &none);
    assert_int_equal(f->state, FOLLOW_FAILED);
    assert_false(fetch_by(w, 2, &a));
    follow_leader(w, 2);
    catch_up(w);
    assert_int_equal(end_at(w, 2), 1);
}

static void what_comes_after_a_new_epoch_is_not_written(void **state) { /* */
    struct world *w = *state;
    begin(w);
    append_some(w, 1, 2);
    struct follow *f = w->peers[1].follow;
    change_partition(w, 3, NULL, -1); /* the fetcher has not yet received the order to follow 3 */
    struct serve_answer a = {.diverging_epoch = 0, .diverging_end = 0};
    take_served(w, f, &a);
    assert_int_equal(f->state, FOLLOW_FAILED);
    follow_leader(w, 2);
    assert_int_equal(w->peers[1].follow->state, FOLLOW_FETCHES);
}

static void damaged_records_are_asked_for_again(void **state) {
    struct world *w = *state;
    uint8_t junk[100] = {[7] = 0, [11] = 80, [16] = 2};
    struct fetch_response_partition_data r;
    begin(w);
    append_some(w, 1, 2);
    struct follow *f = w->peers[1].follow;
    fetch_response_partition_data_init(&r);
    r.records = (struct krecords){.p = junk, .len = sizeof junk};
    follow_take(f, &r);
    assert_int_equal(f->state, FOLLOW_WAITS);
    assert_int_equal(end_at(w, 2), 0);
    catch_up(w);
    assert_int_equal(end_at(w, 2), 2);
}

/* A truncation releases the log's lock while it waits for a flush. Meanwhile the replica becomes the leader,
 * and records are written. */
static void *lead_meanwhile(void *arg) {
    struct world *w = arg;
    struct log *l = replica_at(w, 1)->log;
    for (bool waits = false; !waits;) {
        log_lock(l);
        waits = l->open->flush_waiters > 0;
        log_unlock(l);
    }
    change_partition(w, 1, NULL, -1);
    append_some(w, 1, 1);
    log_lock(l);
    l->open->flushing = false;
    cond_broadcast(&l->open->flushed);
    log_unlock(l);
    return NULL;
}

static void who_leads_by_then_cuts_nothing(void **state) { /* */
    struct world *w = *state;
    pthread_t thread;
    begin(w);
    append_some(w, 1, 3);
    catch_up(w);
    append_some(w, 1, 4); /* no follower fetches these */
    elect(w, 2, &all[1], 2);
    struct log *l = replica_at(w, 1)->log;
    log_lock(l);
    l->open->flushing = true;
    log_unlock(l);
    assert_int_equal(pthread_create(&thread, NULL, lead_meanwhile, w), 0);
    fetch_by(w, 1, NULL); /* it must truncate its log to 3 */
    pthread_join(thread, NULL);
    assert_int_equal(end_at(w, 1), 8);
}

static void ignore_outcome(struct channel_call *call, int err, struct reader *body) {}

/* Takes the fetch out of the connection's channel, unnoticed by the connection. */
static void take_fetch_back(struct leader_connection *l) {
    typeof(l->call.done) done = l->call.done;
    l->call.done = ignore_outcome;
    channel_destroy(l->channel);
    l->call.done = done;

    l->channel = NULL;
    leader_connection_locate(l);
}

/* The leader responds to the fetch in flight with an error. */
static void refuse(struct leader_connection *l, int16_t error) {
    const struct api *api = api_find(API_FETCH);
    struct fetch_response r;
    struct writer w;
    fetch_response_init(&r);
    r.error_code = error;
    writer_init(&w, 1 << 10);
    assert_int_equal(api->response->encode(&r, &w, api->stable), 0);
    struct reader body = reader_of(w.buf, writer_len(&w));
    take_fetch_back(l);
    l->call.version = api->stable;
    l->call.done(&l->call, 0, &body);
    writer_free(&w);
}

/* A partition moves to another thread within an epoch. The former thread is slow: it has asked for the
 * leader's log end, and reads the answer only when the new one has copied more. */
static void a_former_fetcher_leaves_the_log_alone(void **state) { /* */
    struct world *w = *state;
    struct peer *two = &w->peers[1];
    begin(w);
    append_some(w, 1, 3);
    catch_up(w);

    struct follow *former = two->follow;
    follow_set(former, FOLLOW_RESETS);
    former->leader_start = 0;
    former->leader_end = log_end_offset(replica_at(w, 1)->log);

    two->follow = NULL;
    follow_leader(w, 2);
    append_some(w, 1, 3);
    catch_up(w);

    struct follow *present = two->follow;
    follow_reset(former);
    two->follow = former;
    stop_following(two);
    two->follow = present;
    assert_true(same_logs(w, 1, 2));
    assert_int_equal(replica_at(w, 2)->lag, 0);
}

static void who_is_refused_pauses(void **state) {
    static struct address leader = {1, {"127.0.0.1", 9}};
    struct world *w = *state;
    begin(w);
    struct leader_connection *l = w->peers[1].follow->connection;
    l->fetcher->addresses = &leader;
    l->fetcher->addresses_n = 1;
    leader_connection_locate(l);
    leader_connection_send(l);
    l->session_epoch = 5;
    refuse(l, KERR_FETCH_SESSION_ID_NOT_FOUND);
    assert_int_equal(l->in_flight, 1); /* it starts another one at once */
    refuse(l, KERR_UNKNOWN_SERVER_ERROR);
    assert_int_equal(l->in_flight, 0);
    leader_connection_send(l); /* another partition wants to fetch */
    assert_int_equal(l->in_flight, 0);
    l->timer.on_due(&l->timer);
    assert_int_equal(l->in_flight, 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(batches_come_as_they_are),
        TEST(a_batch_may_be_larger_than_a_segment),
        TEST(a_log_without_its_first_segment_is_rebuilt),
        TEST(a_log_that_lacks_files_saves_what_its_leader_lacks),
        TEST(a_log_without_its_beginning_saves_what_its_leader_lacks),
        TEST(a_last_batch_with_an_impossible_epoch_is_fetched_again),
        TEST(a_batch_with_a_lowered_epoch_is_no_loss),
        TEST(a_last_batch_with_a_lowered_epoch_is_no_loss),
        TEST(a_lowered_epoch_of_the_leader_is_no_loss),
        TEST(a_lowered_epoch_hides_no_loss_behind_it),
        TEST(a_former_leader_gives_up_what_nobody_has),
        TEST(a_log_that_was_closed_meanwhile_is_cut),
        TEST(nothing_is_cut_by_the_high_watermark),
        TEST(epochs_are_walked_back),
        TEST(out_of_range),
        TEST(beyond_the_leaders_end),
        TEST(a_cut_wakes_consumers),
        TEST(a_log_may_start_within_a_batch),
        TEST(fenced_it_waits_for_the_metadata),
        TEST(what_comes_after_a_new_epoch_is_not_written),
        TEST(damaged_records_are_asked_for_again),
        TEST(who_leads_by_then_cuts_nothing),
        TEST(who_is_refused_pauses),
        TEST(a_damaged_cut_file_moves_no_end),
        TEST(an_end_within_a_batch_is_taken_back),
        TEST(a_former_fetcher_leaves_the_log_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
