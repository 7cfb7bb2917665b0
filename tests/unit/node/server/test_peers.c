/* Requests to other brokers, and how they are batched, with the fake node of the tests of ottla's client. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "../../client/fake_node.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/record.h"
#include "node/server/coordination/gather.h"
#include "node/server/network/peers.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum { CALLS = 6, OTHER = 2, NOBODY = 3 };

static struct {
    struct server broker;
    struct node *node;
    struct loop *loop;
    struct peers *peers;
    struct metadata_request request;
    struct peer_call calls[CALLS];
    int outcome[CALLS], done, stop_after;
} t;

static void done(struct peer_call *c, int err, const void *response) {
    const struct metadata_response *r = response;
    assert_true(err ? !r : r->brokers_n == 1);
    t.outcome[c - t.calls] = err;
    if (++t.done == t.stop_after) loop_stop(t.loop);
}

/* The metadata has a broker with this id at this port. */
static void register_broker(int32_t id, int port, bool fenced) {
    struct record_list l;
    struct register_broker_record r;
    struct register_broker_record_broker_endpoint at = {
        .name = KSTR("PLAINTEXT"), .host = KSTR("127.0.0.1"), .port = (uint16_t)port};
    struct image *before = t.node->image;
    struct image_delta *d = delta_begin(before);
    register_broker_record_init(&r);
    r.broker_id = id;
    r.broker_epoch = before->offset + 1;
    r.end_points = &at;
    r.end_points_n = 1;
    r.fenced = fenced;
    record_list_init(&l);
    record_add_register_broker(&l, 0, &r);
    assert_int_equal(delta_replay(d, l.v[0].data, l.v[0].len, before->offset + 1, 1), 0);
    delta_finish(d, 1);
    t.node->image = image_ref(d->after);
    delta_free(d);
    image_unref(before);
    record_list_free(&l);
}

static void begin(enum manner manner) {
    struct strbuf why;
    strbuf_init(&why, 1000);
    memset(&t, 0, sizeof t);
    start(&t.broker, manner);
    t.node = xcalloc(1, sizeof *t.node);
    t.node->id = 1;
    t.node->network = xcalloc(1, sizeof *t.node->network); /* it connects in the clear */
    t.node->config = config_load(NULL, NULL, 0, NULL, &why);
    assert_non_null(t.node->config);
    t.node->workers = workers_create(1);
    t.node->image = image_empty();
    mutex_init(&t.node->image_lock);
    strbuf_free(&why);
    register_broker(OTHER, t.broker.port, false);
    t.loop = loop_create();
    t.peers = peers_create(t.node, t.loop);
    metadata_request_init(&t.request);
    for (int i = 0; i < CALLS; i++)
        t.calls[i] = (struct peer_call){.broker = OTHER,
                                        .key = API_METADATA,
                                        .request = &t.request,
                                        .deadline_ms = clock_mono_ms() + 5000,
                                        .done = done};
}

static void end(void) {
    peers_stop(t.peers);
    workers_destroy(t.node->workers);
    while (loop_deliver(t.loop)) continue;
    peers_destroy(t.peers);
    loop_destroy(t.loop);
    config_unref(t.node->config);
    image_unref(t.node->image);
    mutex_destroy(&t.node->image_lock);
    free(t.node->network);
    free(t.node);
    stop(&t.broker);
}

static void run(int n) {
    t.stop_after = t.done + n;
    loop_run(t.loop);
}

static void one_connection(void **state) {
    begin(POLITE);
    for (int i = 0; i < CALLS; i++) peers_send(t.peers, &t.calls[i]);
    run(CALLS);
    for (int i = 0; i < CALLS; i++) assert_int_equal(t.outcome[i], 0);
    assert_int_equal(t.broker.connections, 1);
    end();
}

static void who_is_not_there(void **state) {
    begin(POLITE);
    t.calls[0].broker = NOBODY;
    t.calls[1].at_least = 10; /* the fake node's highest version is 9 */
    peers_send(t.peers, &t.calls[0]);
    peers_send(t.peers, &t.calls[1]);
    run(2);
    assert_int_equal(t.outcome[0], OE_NOTFOUND);
    assert_int_equal(t.outcome[1], OE_UNSUPPORTED);
    register_broker(OTHER, t.broker.port, true);
    peers_send(t.peers, &t.calls[2]);
    run(1);
    assert_int_equal(t.outcome[2], OE_NOTFOUND);
    end();
}

/* A broker restarts at another port. */
static void another_address(void **state) {
    struct server second;
    begin(POLITE);
    peers_send(t.peers, &t.calls[0]);
    run(1);
    start(&second, POLITE);
    register_broker(OTHER, second.port, false);
    peers_send(t.peers, &t.calls[1]);
    run(1);
    assert_int_equal(t.outcome[1], 0);
    assert_int_equal(t.broker.requests[API_METADATA], 1);
    assert_int_equal(second.requests[API_METADATA], 1);
    peers_stop(t.peers);
    stop(&second);
    end();
}

/* If a broker that does not answer is fenced, its requests fail at once. They must not reach it later. */
static void fenced_while_asked(void **state) {
    begin(POLITE);
    peers_send(t.peers, &t.calls[0]);
    run(1);
    t.broker.manner = SILENT;
    t.calls[1].deadline_ms = clock_mono_ms() + 60000;
    peers_send(t.peers, &t.calls[1]);
    while (loop_deliver(t.loop)) continue;
    peers_changed(t.peers); /* another broker has registered */
    while (loop_deliver(t.loop)) continue;
    assert_int_equal(t.done, 1);
    assert_int_equal(t.broker.dropped, 0);
    register_broker(OTHER, t.broker.port, true);
    peers_changed(t.peers);
    while (loop_deliver(t.loop)) continue;
    assert_int_equal(t.done, 2);
    assert_int_equal(t.outcome[1], OE_CLOSED);
    while (!t.broker.ended) clock_sleep_ms(1);
    assert_int_equal(t.broker.dropped, 1);
    end();
}

static void stops(void **state) {
    begin(SILENT);
    peers_send(t.peers, &t.calls[0]);
    while (loop_deliver(t.loop)) continue;
    peers_stop(t.peers);
    assert_int_equal(t.done, 1);
    assert_int_equal(t.outcome[0], OE_CLOSED);
    peers_send(t.peers, &t.calls[1]);
    while (loop_deliver(t.loop)) continue;
    assert_int_equal(t.outcome[1], OE_CLOSED);
    end();
}

/* ---- gather ---- */

static struct outcome {
    struct gathered link;
    int err;
    bool ended;
} outcomes[20];
static int built[20], builds, ended;

static const void *build(struct gather_list *waiting, struct gather_list *taken, struct arena *a) {
    struct metadata_request *q = arena_alloc(a, sizeof *q);
    metadata_request_init(q);
    for (struct gathered *g; built[builds] < 8 && (g = gather_list_take(waiting)); built[builds]++)
        gather_list_add(taken, g);
    builds++;
    return q;
}

static void answered(struct gathered *taken, int err, const void *response) {
    for (struct gathered *g = taken; g; g = g->next, ended++)
        *(struct outcome *)g = (struct outcome){.link = *g, .err = err, .ended = true};
    if (ended == 20) loop_stop(t.loop);
}

/* Requests made at the same time leave together. While they are in flight, later ones wait. */
static void gathers(void **state) {
    static const struct gather_kind kind = {.key = API_METADATA, .build = build, .answered = answered};
    begin(POLITE);
    struct gather *g = gather_create(t.peers, &kind, 5000);
    for (int i = 0; i < 20; i++) gather_add(g, OTHER, &outcomes[i].link);
    assert_false(gather_is_idle(g));
    loop_run(t.loop);
    assert_int_equal(builds, 3);
    assert_int_equal(built[0], 8);
    assert_int_equal(built[2], 4);
    assert_true(gather_is_idle(g));
    for (int i = 0; i < 20; i++) assert_true(outcomes[i].ended && !outcomes[i].err);
    gather_destroy(g);
    end();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_connection),  cmocka_unit_test(who_is_not_there),
        cmocka_unit_test(another_address), cmocka_unit_test(fenced_while_asked),
        cmocka_unit_test(stops),           cmocka_unit_test(gathers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
