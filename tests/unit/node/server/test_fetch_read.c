/* What is read for a consumer, on any thread. */
#include "../replica/world.h"

#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/partitions/fetch/fetch_read.h"
#include "node/server/partitions/fetch/fetch_session.h"

static void set_rack(struct world *w, int32_t id, struct kstr rack) {
    struct record_list l;
    struct register_broker_record b;
    struct register_broker_record_broker_endpoint e = {KSTR("PLAINTEXT"), KSTR("host"), 9092, 0};
    record_list_init(&l);
    register_broker_record_init(&b);
    b.broker_id = id;
    b.broker_epoch = w->broker_epochs[id - 1] = w->image->offset + 1;
    b.end_points = &e;
    b.end_points_n = 1;
    b.fenced = false;
    b.rack = rack;
    record_add_register_broker(&l, 1, &b);
    publish(w, &l);
}

/* The client may go while a worker reads for it: its connection is not looked at. */
static void a_consumer_is_sent_to_its_rack(void **state) {
    struct world *w = *state;
    set_rack(w, 2, KSTR("near"));
    create_partition(w, 2);
    append_some(w, 1, 1);
    follow_leader(w, 2);
    catch_up(w);
    struct net net = {.loop = loop_create()};
    struct node node = {.image = w->image};
    mutex_init(&node.image_lock);
    struct request r = {.node = &node, .net = &net, .conn = (struct connection *)(uintptr_t)1};
    arena_init(&r.arena, SIZE_MAX);
    struct fetch_item item = {.leader_epoch = -1, .last_fetched_epoch = -1, .max_bytes = RECORDS_MAX};
    struct fetched part = {.item = &item, .replica = replica_at(w, 1)};
    struct fetch_read f = {.request = &r,
                           .parts = &part,
                           .parts_n = 1,
                           .max_bytes = RECORDS_MAX,
                           .replica_id = -1,
                           .rack = KSTR("near"),
                           .listener = "PLAINTEXT"};
    fetch_read(&f);
    assert_int_equal(part.error, KERR_NONE);
    assert_int_equal(part.preferred, 2);
    assert_true(f.at_once);
    f.rack = KSTR("far");
    fetch_read(&f);
    assert_int_equal(part.preferred, -1);
    assert_true(f.bytes > 0);
    fetch_read_drop(&f);
    image_unref(r.image);
    arena_free(&r.arena);
    mutex_destroy(&node.image_lock);
    loop_destroy(net.loop);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_consumer_is_sent_to_its_rack, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
