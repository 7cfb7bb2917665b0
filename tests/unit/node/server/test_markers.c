/* Which markers for another broker share a request, and how markers for partitions on this node are
 * written. */
#include "../replica/world.h"

#include <unistd.h>

#include "node/server/coordination/markers.c"

enum { WRITES = 3, SLOTS = 2 };

/* Two transactions of one producer, and one of another. */
struct play {
    struct marker_slot slots[WRITES][SLOTS];
    struct marker_write writes[WRITES];
    struct gather_list waiting, taken;
    struct arena arena;
};

static void begin(struct play *p) {
    static const int64_t producers[WRITES] = {7, 7, 8};
    *p = (struct play){0};
    gather_list_init(&p->waiting);
    arena_init(&p->arena, 1 << 20);
    for (int i = 0; i < WRITES; i++) {
        p->writes[i] = (struct marker_write){.producer_id = producers[i], .epoch = (int16_t)i};
        for (int k = 0; k < SLOTS; k++) {
            p->slots[i][k] = (struct marker_slot){.topic = KSTR("t"), .partition = k, .write = &p->writes[i]};
            gather_list_add(&p->waiting, &p->slots[i][k].link);
        }
    }
}

static const struct write_txn_markers_request *next(struct play *p) {
    gather_list_init(&p->taken);
    return build(&p->waiting, &p->taken, &p->arena);
}

/* The response identifies a marker only by its producer, so the marker of a producer's next transaction must
 * wait for the next request. */
static void one_transaction_of_a_producer(void **state) {
    struct play p;
    begin(&p);
    const struct write_txn_markers_request *q = next(&p);
    assert_int_equal(q->markers_n, 2);
    assert_int_equal(q->markers[0].producer_epoch, 0);
    assert_int_equal(q->markers[0].topics[0].partition_indexes_n, SLOTS);
    assert_int_equal(q->markers[1].producer_id, 8);
    q = next(&p);
    assert_int_equal(q->markers_n, 1);
    assert_int_equal(q->markers[0].producer_epoch, 1);
    assert_int_equal(q->markers[0].topics[0].partition_indexes_n, SLOTS);
    assert_null(p.waiting.first);
    arena_free(&p.arena);
}

static void nobody_waits(struct marker_write *w) {}

/* Node 1 restarts after a power cut, with an unrecovered log. */
static struct log *cut_power(struct world *w) {
    struct peer *one = &w->peers[0];
    create_partition(w, 1);
    append_some(w, 1, 1);
    assert_int_equal(log_flush(replica_at(w, 1)->log, WALL_MS), 0);
    stop(w, 1, true);
    sim_disk_cut(one->disk);
    sim_disk_restart(one->disk);
    one->unread = true;
    start(w, 1);
    return replica_at(w, 1)->log;
}

/* The sender of the marker is told to try again, and a worker recovers the log. */
static void no_log_is_recovered_for_a_marker(void **state) {
    struct world *w = *state;
    struct log *log = cut_power(w);
    struct partitions partitions = {.replicas = w->peers[0].rs};
    struct node n = {.partitions = &partitions};
    struct marker_slot slot = {.topic = KSTR("t")};
    struct marker_write m = {.node = &n, .producer_id = 7, .n = 1, .slots = &slot, .done = nobody_waits};
    assert_true(log_must_be_read(log));
    prepare(&m);
    assert_int_equal(find_replica(&slot), KERR_NOT_LEADER_OR_FOLLOWER);
    while (log_must_be_read(log)) usleep(100);
    prepare(&m);
    assert_int_equal(find_replica(&slot), KERR_NONE);
    to_log(&slot);
    assert_int_equal(slot.error, KERR_NONE);
    assert_int_equal(end_at(w, 1), 2);
}

/* A transaction may be written to a new partition before the partition is in the node's image. Its marker
 * must not be dropped as if the partition had been deleted. */
static void a_new_partition_gets_its_marker(void **state) {
    struct world *w = *state;
    struct partitions partitions = {.replicas = w->peers[0].rs};
    struct node n = {.partitions = &partitions};
    struct marker_slot there = {.topic = KSTR("t")}, missing = {.topic = KSTR("t"), .partition = 1};
    struct image *before = image_ref(w->image);
    create_partition(w, 1);
    assert_true(exists(&n, before, &there));
    assert_false(exists(&n, before, &missing));
    image_unref(before);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_transaction_of_a_producer),
        cmocka_unit_test_setup_teardown(no_log_is_recovered_for_a_marker, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_partition_gets_its_marker, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
