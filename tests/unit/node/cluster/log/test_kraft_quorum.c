/* The metadata log on several nodes: who leads, what followers receive, what remains of a lost leader; and
 * many random lives with power cuts, failing disks and a network that loses messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "quorum_world.h"

#include "base/err.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/log/snapshot_file.h"
#include "node/storage/directory/logdir.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define METADATA_DIR "/data/__cluster_metadata-0"
#define METADATA_LOG METADATA_DIR "/00000000000000000000.log"

static struct world *begin(uint64_t seed, int32_t n, int32_t voters, bool dynamic) {
    struct world *w = kworld_create(seed, n, voters, dynamic);
    for (int32_t i = 1; i <= n; i++) kworld_start(w, i);
    kworld_run(w, 5000);
    assert_true(kworld_leader(w) > 0);
    return w;
}

static void append_some(struct world *w, int32_t n) {
    for (int32_t i = 0; i < n; i++) {
        assert_int_equal(kworld_append(w, kworld_leader(w)), 0);
        if (i % 10 == 9) kworld_run(w, 20);
    }
    kworld_run(w, 1000);
}

static int32_t another(const struct world *w, int32_t than) { return than == 1 ? 2 : 1; }

static void all_get_what_is_appended(void **state) {
    struct world *w = begin(1, 4, 3, false);
    int32_t leader = kworld_leader(w);
    append_some(w, 100);
    kworld_check(w);
    assert_true(kworld_has(w, 4, 99)); /* an observer, too */
    assert_int_equal(kworld_append(w, another(w, leader)), OE_AGAIN);
    assert_int_equal(kworld_leader(w), leader);
    kworld_free(w);
}

/* All appends of a round share one flush. */
static void appends_of_a_round_share_a_flush(void **state) {
    struct world *w = begin(2, 1, 1, false);
    struct member *m = &w->members[0];
    int64_t before = sim_disk_syncs(m->disk);
    for (int32_t i = 0; i < 20; i++) assert_int_equal(kworld_append(w, 1), 0);
    assert_int_equal(kraft_latest(m->k)->offset, kraft_image(m->k)->offset + 20);
    assert_false(kworld_has(w, 1, 0)); /* nothing is committed before it is durable */
    kworld_run(w, 1);
    int64_t twenty = sim_disk_syncs(m->disk) - before;
    assert_int_equal(kworld_append(w, 1), 0);
    kworld_run(w, 1);
    assert_int_equal(sim_disk_syncs(m->disk) - before, 2 * twenty);
    kworld_check(w);
    kworld_free(w);
}

static void a_leader_that_is_gone_is_replaced(void **state) {
    struct world *w = begin(3, 3, 3, false);
    int32_t first = kworld_leader(w);
    append_some(w, 20);
    kworld_crash(w, first, -1);
    kworld_run(w, 400); /* without waiting for the fetch time-out */
    int32_t second = kworld_leader(w);
    assert_true(second > 0 && second != first);
    append_some(w, 20);
    kworld_start(w, first);
    kworld_run(w, 3000);
    kworld_check(w);
    kworld_free(w);
}

/* Records that an isolated leader still writes are uncommitted, and are later truncated. */
static void what_is_not_committed_is_taken_back(void **state) {
    struct world *w = begin(4, 3, 3, false);
    int32_t old = kworld_leader(w);
    append_some(w, 10);
    kworld_part(w, 1U << old);
    assert_int_equal(kworld_append(w, old), 0);
    assert_int_equal(kworld_append(w, old), 0);
    const struct kraft *k = w->members[old - 1].k;
    assert_int_equal(image_topics_n(kraft_latest(k)), 12);
    assert_int_equal(image_topics_n(kraft_image(k)), 10);
    kworld_run(w, 10000);
    assert_int_not_equal(kworld_leader(w), old);
    assert_false(kraft_is_active(k)); /* */
    assert_ptr_equal(kraft_latest(k), kraft_image(k));
    assert_int_equal(w->appends[10], 3);
    append_some(w, 3);
    kworld_part(w, 0);
    kworld_run(w, 5000);
    kworld_check(w);
    assert_false(kworld_has(w, old, 10) || kworld_has(w, old, 11));
    kworld_free(w);
}

/* Snapshots are frequent, and the log before them is deleted soon. */
static struct world *begin_small(uint64_t seed, int32_t n, int32_t voters) {
    struct world *w = kworld_create(seed, n, voters, false);
    for (int32_t i = 0; i < n; i++) {
        w->members[i].o.snapshot_bytes = 3000;
        w->members[i].o.retention_bytes = 8000;
        w->members[i].o.segment_bytes = 4000;
        w->members[i].o.snapshot_max_bytes = 700;
    }
    for (int32_t i = 1; i <= n; i++) kworld_start(w, i);
    kworld_run(w, 5000);
    append_some(w, 10);
    return w;
}

static void who_is_far_behind_gets_a_snapshot(void **state) {
    struct world *w = begin_small(5, 4, 3);
    int32_t late = another(w, kworld_leader(w));
    kworld_stop(w, late);
    kworld_stop(w, 4);
    append_some(w, 400);
    assert_true(kraft_log_start_offset(w->members[kworld_leader(w) - 1].k) > 100);
    for (int32_t i = 0; i < 2; i++) {
        struct member *m = &w->members[i ? 3 : late - 1];
        m->largest = 0;
        kworld_start(w, m->id);
        kworld_run(w, 3000);
        /* fewer than all 410, because the others have not changed */
        assert_true(m->largest > 200 && m->largest < 400);
        assert_true(kraft_log_start_offset(m->k) > 100);
    }
    kworld_check(w);
    append_some(w, 50);
    kworld_check(w);
    kworld_free(w);
}

/* An operator deletes a damaged log. The directory's checkpoints still say where it began. */
static void a_log_that_was_deleted_comes_again(void **state) {
    struct world *w = begin_small(23, 4, 3);
    append_some(w, 200);
    assert_true(kraft_log_start_offset(w->members[3].k) > 20);
    kworld_stop(w, 4);
    sim_disk_remove(w->members[3].disk, METADATA_DIR);
    kworld_part(w, 1U << 4);
    for (int i = 0; i < 2; i++) { /* at each of its starts */
        kworld_run(w, 10);
        kworld_start(w, 4);
        kworld_crash(w, 4, -1);
    }
    kworld_part(w, 0);
    kworld_start(w, 4);
    kworld_run(w, 3000);
    kworld_check(w);
    kworld_free(w);
}

static void see_part(void *parts, const char *name, bool is_dir) {
    size_t n = strlen(name);
    *(int *)parts += n > 5 && !strcmp(name + n - 5, ".part");
}

static int parts_of(struct member *m) {
    int parts = 0;
    assert_int_equal(fs_list(m->o.fs, METADATA_DIR, see_part, &parts), 0);
    return parts;
}

/* A node is cut off after it has received a part of a snapshot, and the leader deletes that snapshot. */
static void a_part_of_a_snapshot_that_is_gone_goes_too(void **state) {
    struct world *w = begin_small(22, 4, 3);
    struct member *m = &w->members[3];
    kworld_stop(w, 4);
    append_some(w, 200);
    kworld_start(w, 4);
    while (!parts_of(m)) kworld_run(w, 1);
    kworld_part(w, 1U << 4);
    append_some(w, 200);
    assert_int_equal(parts_of(m), 1);
    kworld_part(w, 0);
    kworld_run(w, 5000);
    kworld_check(w);
    assert_int_equal(parts_of(m), 0);
    kworld_free(w);
}

static char *newest_snapshot(struct member *m) {
    struct snapshot_id *ids;
    int32_t n;
    char name[SNAPSHOT_NAME];
    assert_int_equal(snapshot_list(m->o.fs, METADATA_DIR, &ids, &n), 0);
    assert_true(n > 0);
    snapshot_name(ids[n - 1], name);
    free(ids);
    return xasprintf(METADATA_DIR "/%s", name);
}

/* A damaged snapshot is useless to other nodes. The leader has the image, so it writes a new one. */
static void a_damaged_snapshot_is_written_anew(void **state) {
    struct world *w = begin_small(21, 3, 3);
    int32_t leader = kworld_leader(w), late = another(w, leader);
    kworld_stop(w, late);
    append_some(w, 200);
    assert_int_equal(kworld_leader(w), leader);
    assert_true(kraft_log_start_offset(w->members[leader - 1].k) > 20);
    char *path = newest_snapshot(&w->members[leader - 1]);
    sim_disk_flip(w->members[leader - 1].disk, path, 500, 3);
    free(path);
    kworld_start(w, late);
    kworld_run(w, 3000);
    assert_int_equal(kworld_leader(w), leader);
    kworld_check(w);
    kworld_free(w);
}

/* When the leader writes a snapshot and deletes old ones, the part of the log that its followers are reading
 * stays. */
static void who_is_a_moment_behind_needs_no_snapshot(void **state) {
    struct world *w = begin_small(5, 3, 3);
    append_some(w, 100);
    int32_t late = another(w, kworld_leader(w));
    const struct kraft *leader = w->members[kworld_leader(w) - 1].k, *k = w->members[late - 1].k;
    int64_t end = kraft_end_offset(k), start = kraft_log_start_offset(leader);
    kworld_part(w, 1U << late);
    for (int32_t i = 0; i < 100 && kraft_log_start_offset(leader) == start; i++) {
        assert_int_equal(kworld_append(w, kworld_leader(w)), 0);
        kworld_run(w, 10);
    }
    assert_true(kraft_log_start_offset(leader) > start);
    kworld_part(w, 0);
    kworld_run(w, 3000);
    kworld_check(w);
    assert_true(kraft_end_offset(k) > end && kraft_log_start_offset(k) <= end);
    kworld_free(w);
}

/* A node has a longer log, which nobody else has, and gets a snapshot instead. Power is cut at each operation
 * of the replacement. */
static void a_cut_installation_is_done_again(void **state) {
    bool happened = true;
    for (int64_t n = 1; happened; n++) {
        struct world *w = begin_small(20, 3, 3);
        int32_t old = kworld_leader(w);
        struct member *m = &w->members[old - 1];
        kworld_part(w, 1U << old);
        for (int32_t i = 0; i < 300; i++) assert_int_equal(kworld_append(w, old), 0);
        kworld_run(w, 8000);
        append_some(w, 150);
        const struct kraft *leader = w->members[kworld_leader(w) - 1].k;
        assert_true(kraft_log_start_offset(leader) > 50 && kraft_end_offset(leader) < kraft_end_offset(m->k));
        int32_t life = m->life;
        sim_disk_fault_at(m->disk, n, SIM_POWER_CUT);
        kworld_part(w, 0);
        kworld_run(w, 4000);
        happened = m->life > life;
        sim_disk_fault_at(m->disk, 0, SIM_NONE);
        kworld_run(w, 4000);
        kworld_check(w);
        kworld_free(w);
        assert_true(happened || n > 20);
    }
}

static void a_log_that_fails_ends_its_node_alone(void **state) {
    struct world *w = begin(6, 3, 3, false);
    int32_t leader = kworld_leader(w);
    sim_disk_fault_at(w->members[leader - 1].disk, 2, SIM_EIO);
    assert_int_equal(kworld_append(w, leader), 0);
    kworld_run(w, 1000);
    append_some(w, 20);
    kworld_run(w, 5000); /* it runs again */
    kworld_check(w);
    kworld_free(w);
}

static void a_leader_that_cannot_read_its_log_ends(void **state) {
    struct world *w = begin(6, 3, 3, false);
    int32_t leader = kworld_leader(w), late = another(w, leader), life = w->members[leader - 1].life;
    kworld_part(w, 1U << late);
    append_some(w, 5);
    kworld_part(w, 0);
    sim_disk_cut(w->members[leader - 1].disk);
    kworld_run(w, 5000);
    assert_true(w->members[leader - 1].life > life);
    append_some(w, 5);
    kworld_check(w);
    kworld_free(w);
}

/* A follower refuses damaged batches and asks again. The leader resigns, and another node sends undamaged
 * ones. */
static void a_leader_whose_log_is_damaged_resigns(void **state) {
    struct world *w = begin(6, 3, 3, false);
    int32_t leader = kworld_leader(w), late = another(w, leader);
    struct sim_disk *disk = w->members[leader - 1].disk;
    size_t n;
    kworld_part(w, 1U << late);
    append_some(w, 5);
    sim_disk_bytes(disk, METADATA_LOG, &n);
    sim_disk_flip(disk, METADATA_LOG, n - 10, 3);
    kworld_part(w, 0);
    kworld_run(w, 5000);
    assert_int_not_equal(kworld_leader(w), leader);
    append_some(w, 5);
    kworld_check(w);
    kworld_free(w);
}

static void an_only_controller_leads_on_with_a_damaged_log(void **state) {
    struct world *w = begin(7, 2, 1, false);
    int32_t leader = kworld_leader(w), epoch = kraft_epoch(w->members[leader - 1].k);
    struct sim_disk *disk = w->members[leader - 1].disk;
    size_t n;
    kworld_part(w, 1U << another(w, leader));
    append_some(w, 5);
    sim_disk_bytes(disk, METADATA_LOG, &n);
    sim_disk_flip(disk, METADATA_LOG, n - 10, 3);
    kworld_part(w, 0);
    kworld_run(w, 5000);
    assert_int_equal(kworld_leader(w), leader);
    assert_int_equal(kraft_epoch(w->members[leader - 1].k), epoch);
    kworld_free(w);
}

static void forget(struct kraft_write *w, int err) { free(w); }

/* When the leader fails, the followers have only the first batches of a transaction. */
static void an_open_transaction_is_aborted_by_the_next_leader(void **state) {
    struct world *w = begin(7, 3, 3, false);
    int32_t leader = kworld_leader(w);
    struct record_list l;
    append_some(w, 5);
    record_list_init(&l);
    l.atomic = false;
    record_add_begin_transaction(&l, 0, &(struct begin_transaction_record){.name = KSTR_NULL});
    for (int32_t n = 0; n < 25000; n++) {
        char name[24];
        snprintf(name, sizeof name, "many-%d", n);
        struct topic_record t = {kstr_of(name), {{2, [14] = (uint8_t)(n >> 8), [15] = (uint8_t)n}}};
        record_add_topic(&l, 0, &t);
    }
    record_add_end_transaction(&l, 0, &(struct end_transaction_record){0});
    struct member *m = &w->members[leader - 1];
    for (int32_t i = 0; i < 3; i++) assert_true(w->members[i].o.fetch_max_bytes > 100000);
    struct kraft_write *write = xcalloc(1, sizeof *write);
    write->done = forget;
    int64_t end = kraft_end_offset(m->k);
    assert_int_equal(kraft_append(m->k, &l, write), 0);
    record_list_free(&l);
    while (kraft_end_offset(w->members[another(w, leader) - 1].k) == end) kworld_run(w, 1);
    bool part = kraft_end_offset(w->members[another(w, leader) - 1].k) < end + 25002;
    kworld_crash(w, leader, 3000);
    kworld_run(w, 10000);
    append_some(w, 5);
    kworld_check(w);
    if (part) assert_int_equal(image_topics_n(kraft_image(w->members[0].k)), 10);
    kworld_free(w);
}

/* ---- KIP-853 ---- */

static int16_t change_voter(struct world *w, enum raft_api api, int32_t id) {
    struct raft_request q = {.api = api,
                             .epoch = -1,
                             .from = kworld_key(w, id),
                             .to = {.id = -1},
                             .at = &w->members[id - 1].o.at,
                             .ack_when_committed = true};
    kworld_ask(w, kworld_leader(w), &q);
    kworld_run(w, 3000);
    return w->answered;
}

static void voters_come_and_go(void **state) {
    struct world *w = begin(8, 4, 3, true);
    append_some(w, 10);
    assert_int_equal(kraft_version(w->members[0].k), 1);
    assert_int_equal(change_voter(w, RAFT_ADD_VOTER, 4), 0);
    assert_int_equal(change_voter(w, RAFT_ADD_VOTER, 4), KERR_DUPLICATE_VOTER);
    int32_t leader = kworld_leader(w);
    assert_int_equal(change_voter(w, RAFT_REMOVE_VOTER, leader), 0);
    kworld_run(w, 5000);
    assert_int_not_equal(kworld_leader(w), leader); /* */
    append_some(w, 10);
    kworld_check(w);
    for (int32_t i = 1; i <= 4; i++) kworld_crash(w, i, 10);
    kworld_run(w, 8000);
    kworld_check(w);
    kworld_free(w);
}

static void one_grows_to_three(void **state) {
    struct world *w = kworld_create(9, 3, 1, true);
    for (int32_t i = 0; i < 3; i++) w->members[i].o.auto_join = true;
    for (int32_t i = 1; i <= 3; i++) kworld_start(w, i);
    kworld_run(w, 20000);
    assert_int_equal(voter_history_last(voter_history(kraft_core(w->members[0].k)))->n, 3);
    append_some(w, 10);
    kworld_crash(w, 1, 20000);
    kworld_run(w, 5000);
    append_some(w, 10);
    kworld_run(w, 20000);
    kworld_check(w);
    kworld_free(w);
}

/* Starts a member as a node does, which opens its log directory before the log exists. */
static void start_in_open_directory(struct world *w, struct member *m) {
    static struct log_config config = LOG_CONFIG_DEFAULT;
    struct logdir_options o = {.fs = m->o.fs, .path = "/data", .config = &config, .now_ms = 1};
    assert_int_equal(logdir_open(&o, &m->o.logdir), 0);
    kworld_start(w, m->id);
}

/* Power is cut before anything was flushed to the new logs. */
static void cut_at_first_vote(uint64_t seed) {
    enum { N = 3 };
    struct world *w = kworld_create(seed, N, N, false);
    int32_t epochs[N], highest = 0;
    for (int32_t i = 0; i < N; i++) start_in_open_directory(w, &w->members[i]);
    while (!highest) {
        kworld_run(w, 1);
        for (int32_t i = 0; i < N; i++) {
            epochs[i] = kraft_epoch(w->members[i].k);
            if (epochs[i] > highest) highest = epochs[i];
        }
    }
    for (int32_t i = 0; i < N; i++) {
        kworld_crash(w, i + 1, -1);
        logdir_abandon(w->members[i].o.logdir);
        w->members[i].o.logdir = NULL;
        kworld_start(w, i + 1);
        assert_int_equal(kraft_epoch(w->members[i].k), epochs[i]);
    }
    kworld_free(w);
}

static void the_first_votes_are_remembered(void **state) {
    for (uint64_t seed = 1; seed <= 30; seed++) cut_at_first_vote(seed);
}

/* The node remembers who leads, but has lost the voters records with the leader's address. */
static void who_hears_late_where_the_leader_is_is_told(void **state) {
    struct world *w = begin(21, 4, 3, true);
    struct member *m = &w->members[3];
    kworld_stop(w, 4);
    sim_disk_remove(m->disk, "/data/__cluster_metadata-0/00000000000000000000.log");
    kworld_start(w, 4);
    assert_int_equal(kraft_leader(m->k), kworld_leader(w));
    assert_false(m->reaches);
    kworld_run(w, 3000);
    assert_true(m->reaches);
    kworld_check(w);
    kworld_free(w);
}

/* ---- random lives ---- */

static void trouble(struct world *w) {
    static const enum sim_fault faults[] = {SIM_EIO, SIM_NOSPC, SIM_SHORT_WRITE, SIM_KILL, SIM_POWER_CUT};
    int32_t id = 1 + (int32_t)random_below(&w->random, (uint64_t)w->n);
    struct member *m = &w->members[id - 1];
    switch (random_below(&w->random, 8)) {
    case 0: kworld_part(w, (uint32_t)random_u64(&w->random)); break;
    case 1: kworld_part(w, 0); break;
    case 2:
        if (m->k) kworld_crash(w, id, (int64_t)random_below(&w->random, 4000));
        break;
    case 3:
    case 4:
        sim_disk_fault_at(m->disk, 1 + (int64_t)random_below(&w->random, 60),
                          faults[random_below(&w->random, 5)]);
        break;
    case 5:
        if (m->k) kraft_resign(m->k);
        break;
    default: w->loss = (int32_t)random_below(&w->random, 100); break;
    }
}

static void live(uint64_t seed) {
    struct world *w = kworld_create(seed, 5, seed % 2 ? 3 : 5, seed % 3 == 0);
    for (int32_t i = 0; i < w->n; i++) {
        w->members[i].o.snapshot_bytes = 2000;
        w->members[i].o.retention_bytes = 6000;
        w->members[i].o.segment_bytes = 3000;
        w->members[i].o.snapshot_max_bytes = 500;
        w->members[i].o.fetch_max_bytes = 400;
        w->members[i].start_ms = w->now_ms;
    }
    for (int32_t i = 0; i < 150; i++) {
        int32_t leader = kworld_leader(w);
        for (int32_t n = 0; leader && n < 4; n++) kworld_append(w, leader);
        if (i % 3 == 0) trouble(w);
        kworld_run(w, (int64_t)random_below(&w->random, 400));
    }
    kworld_part(w, 0);
    w->loss = 0;
    for (int32_t i = 0; i < w->n; i++) sim_disk_fault_at(w->members[i].disk, 0, SIM_NONE);
    kworld_run(w, 20000);
    append_some(w, 5);
    kworld_check(w);
    kworld_free(w);
}

static uint64_t last_seed;

static void nothing_is_lost_in_random_lives(void **state) {
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    uint64_t from = one ? strtoull(one, NULL, 10) : 1, n = many ? strtoull(many, NULL, 10) : one ? 1 : 60;
    for (last_seed = from; last_seed < from + n; last_seed++) live(last_seed);
    last_seed = 0;
}

/* After a failure: SEED=n plays only that seed, VERBOSE=1 shows the nodes' logs. */
static int name_seed(void **state) {
    if (last_seed) print_message("seed %llu\n", (unsigned long long)last_seed);
    return 0;
}

/* A job that keeps the only worker of its lane busy until the lock is free. */
struct gate {
    struct job job;
    struct mutex lock;
};

static void wait_at_gate(struct job *j) {
    mutex_lock(&((struct gate *)j)->lock);
    mutex_unlock(&((struct gate *)j)->lock);
}

static int32_t snapshots_of(struct member *m) {
    struct snapshot_id *ids;
    int32_t n;
    assert_int_equal(snapshot_list(m->o.fs, METADATA_DIR, &ids, &n), 0);
    free(ids);
    return n;
}

/* The node goes on while its worker is slow, and even gets a newer snapshot from the leader. */
static void a_worker_writes_snapshots(void **state) {
    struct world *w = begin_small(24, 4, 3);
    struct member *m = &w->members[3];
    kworld_stop(w, 4);
    m->o.workers = workers_create(1);
    m->o.loop = loop_create();
    kworld_start(w, 4);

    struct gate gate = {.job = {.work = wait_at_gate, .lane = kraft_logdir(m->k)}};
    mutex_init(&gate.lock);
    mutex_lock(&gate.lock);
    workers_submit(m->o.workers, &gate.job);
    append_some(w, 100);
    kworld_check(w);
    assert_int_equal(snapshots_of(m), 0);

    kworld_part(w, 1U << 4);
    append_some(w, 400);
    kworld_part(w, 0);
    kworld_run(w, 5000);
    char *leaders = newest_snapshot(m);

    mutex_unlock(&gate.lock);
    workers_destroy(m->o.workers);
    assert_int_equal(snapshots_of(m), 2);
    loop_deliver(m->o.loop);
    assert_int_equal(snapshots_of(m), 1);
    assert_non_null(sim_disk_bytes(m->disk, leaders, &(size_t){0}));
    kworld_check(w);

    free(leaders);
    mutex_destroy(&gate.lock);
    loop_destroy(m->o.loop);
    kworld_free(w);
}

/* */
static void a_snapshot_is_verified_once_for_many(void **state) {
    struct world *w = begin_small(25, 3, 3);
    append_some(w, 200);
    struct member *m = &w->members[kworld_leader(w) - 1];
    struct snapshot_id *ids;
    int32_t n;
    assert_int_equal(snapshot_list(m->o.fs, METADATA_DIR, &ids, &n), 0);
    struct raft_request q = {.api = RAFT_FETCH_SNAPSHOT,
                             .epoch = kraft_epoch(m->k),
                             .snapshot = {ids[n - 1].offset, ids[n - 1].epoch},
                             .max_bytes = 100};
    free(ids);

    int64_t before = sim_disk_opened(m->disk);
    for (q.from.id = 100; q.from.id < 150; q.from.id++) {
        kworld_ask(w, m->id, &q);
        assert_int_equal(w->answered, 0);
    }
    assert_int_equal(sim_disk_opened(m->disk) - before, 50 + 1); /* a piece for each */

    /* Not for ever. */
    char *path = newest_snapshot(m);
    sim_disk_flip(m->disk, path, 500, 3);
    free(path);
    kworld_run(w, 10000);
    kworld_ask(w, m->id, &q);
    assert_int_equal(w->answered, KERR_SNAPSHOT_NOT_FOUND);
    kworld_free(w);
}

/* Returns how many snapshots a single voter writes for 600 topics. */
static int32_t snapshots_for_many_topics(bool grow) {
    struct world *w = kworld_create(26, 1, 1, false);
    w->members[0].o.snapshot_bytes = 500;
    w->members[0].o.snapshot_bytes_grow = grow;
    kworld_start(w, 1);
    for (int i = 0; i < 600; i++) {
        assert_int_equal(kworld_append(w, 1), 0);
        if (i % 10 == 9) kworld_run(w, 1);
    }

    int32_t n = snapshots_of(&w->members[0]);
    kworld_free(w);
    return n;
}

static void larger_snapshots_are_written_less_often(void **state) {
    assert_in_range(snapshots_for_many_topics(true), 5, 20);
    assert_int_equal(snapshots_for_many_topics(false), 60);
}

int main(void) {
    log_set_level(getenv("VERBOSE") ? LOG_DEBUG : LOG_FATAL);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_get_what_is_appended),
        cmocka_unit_test(appends_of_a_round_share_a_flush),
        cmocka_unit_test(a_leader_that_is_gone_is_replaced),
        cmocka_unit_test(what_is_not_committed_is_taken_back),
        cmocka_unit_test(who_is_far_behind_gets_a_snapshot),
        cmocka_unit_test(a_log_that_was_deleted_comes_again),
        cmocka_unit_test(a_part_of_a_snapshot_that_is_gone_goes_too),
        cmocka_unit_test(a_damaged_snapshot_is_written_anew),
        cmocka_unit_test(who_is_a_moment_behind_needs_no_snapshot),
        cmocka_unit_test(a_worker_writes_snapshots),
        cmocka_unit_test(a_snapshot_is_verified_once_for_many),
        cmocka_unit_test(larger_snapshots_are_written_less_often),
        cmocka_unit_test(a_cut_installation_is_done_again),
        cmocka_unit_test(a_log_that_fails_ends_its_node_alone),
        cmocka_unit_test(a_leader_that_cannot_read_its_log_ends),
        cmocka_unit_test(a_leader_whose_log_is_damaged_resigns),
        cmocka_unit_test(an_only_controller_leads_on_with_a_damaged_log),
        cmocka_unit_test(an_open_transaction_is_aborted_by_the_next_leader),
        cmocka_unit_test(voters_come_and_go),
        cmocka_unit_test(one_grows_to_three),
        cmocka_unit_test(the_first_votes_are_remembered),
        cmocka_unit_test(who_hears_late_where_the_leader_is_is_told),
        cmocka_unit_test_teardown(nothing_is_lost_in_random_lives, name_seed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
