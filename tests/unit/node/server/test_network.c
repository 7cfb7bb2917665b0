/* A loop with its listeners and connections, run step by step: what one client does, or a disk that hangs,
 * holds up the others no longer than it must. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/container_of.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/loop_watch.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/listeners.h"
#include "kafka/wire/api.h"
#include "node/server/handlers/handlers.h"
#include "node/server/lifecycle/hooks.h"
#include "node/server/network/accept/acceptors_internal.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum { SECONDS = 20, MANY = 1000, LISTENERS = 2, CLIENTS = 0, BROKERS = 1, CONNECT_MS = 5000 };

struct fixture {
    struct network network;
    struct node node; /* as far as its network looks at it */
    struct net *nets[2];
    struct net *net; /* the first; the second gets connections only if a test wants that */
    struct net *running;
    int ports[LISTENERS];
    struct mail stop;
};

static void stop(struct mail *m) {
    struct fixture *f = container_of(m, struct fixture, stop);
    loop_stop(f->running->loop);
}

/* One iteration of the loop. */
static void step_loop(struct fixture *f, struct net *n) {
    f->running = n;
    this_thread.own = &n->burst;
    loop_post(n->loop, &f->stop);
    loop_run(n->loop);
}

static void step(struct fixture *f) { step_loop(f, f->net); }

static int begin(void **state) {
    static const char *const settings[] = {
        "listeners=CLIENTS://127.0.0.1:9092,BROKERS://127.0.0.1:9093",
        "listener.security.protocol.map=CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=BROKERS",
        "max.connections=1000",
    };
    struct fixture *f = xcalloc(1, sizeof *f);
    struct strbuf error;
    strbuf_init(&error, 1000);
    f->stop.deliver = stop;
    f->node.hooks = &lifecycle_hooks;
    f->node.network = &f->network;
    f->node.config = config_load(NULL, settings, sizeof settings / sizeof *settings, NULL, &error);
    if (!f->node.config) fail_msg("%s", strbuf_str(&error));
    config_cell_init(&f->node.current, config_ref(f->node.config));
    f->network.loop_watch = loop_watch_create();
    f->network.max_request_bytes = INT32_MAX;
    f->network.connections_max_idle_ms = -1;
    request_memory_init(&f->network.request_memory, 0, 0);
    f->net = f->nets[0] = net_create(&f->node, 0);
    f->nets[1] = net_create(&f->node, 1);
    f->network.nets = f->nets;
    f->network.nets_n = 2;
    f->network.nets_used = 1;
    f->network.accept_net = f->net;
    f->network.acceptors = acceptors_create(&f->node);
    for (int i = 0; i < LISTENERS; i++)
        assert_int_equal(acceptors_listen(f->network.acceptors, &config_listeners(f->node.config)->items[i],
                                          &f->ports[i], &error),
                         0);
    strbuf_free(&error);
    f->network.handlers = handler_table_create(false);
    alarm(SECONDS);
    *state = f;
    return 0;
}

static int end(void **state) {
    struct fixture *f = *state;
    while (net_settle(f->nets[0]) || net_settle(f->nets[1])) continue;
    acceptors_close(f->network.acceptors);
    while (net_settle(f->nets[0]) || net_settle(f->nets[1])) continue;
    alarm(0);
    acceptors_destroy(f->network.acceptors);
    net_destroy(f->nets[0]);
    net_destroy(f->nets[1]);
    loop_watch_destroy(f->network.loop_watch);
    free(f->network.handlers);
    config_cell_free(&f->node.current);
    config_unref(f->node.config);
    free(f);
    return 0;
}

static int client(struct fixture *f, int listener) {
    const char *why;
    int fd = connect_to("127.0.0.1", f->ports[listener], CONNECT_MS, &why);
    assert_true(fd >= 0);
    return fd;
}

static void serve(struct fixture *f) { acceptors_start(f->network.acceptors, API_BROKER); }

static void wait_for_connections(struct fixture *f, int n) {
    while (f->net->connections != n) step(f);
}

/* ---- many at once ---- */

/* Bytes that have come by now. */
static size_t received(int fd) {
    uint8_t bytes[4096];
    size_t all = 0;
    for (ssize_t n; (n = socket_recv(fd, bytes, sizeof bytes)) > 0;) all += (size_t)n;
    return all;
}

static const uint8_t handshake[] = {0,    0,    0, 13, 0,  API_SASL_HANDSHAKE, 0, 1, 0, 0, 0, 1,
                                    0xff, 0xff, 0, 1,  'X'};
enum { ANSWER = 14 }; /* bytes, to that request */

static void one_client_sends_much(void **state) {
    struct fixture *f = *state;
    uint8_t sent[MANY * sizeof handshake];
    size_t got = 0;
    int fd = client(f, CLIENTS);
    for (int i = 0; i < MANY; i++) memcpy(sent + (size_t)i * sizeof handshake, handshake, sizeof handshake);
    assert_int_equal(socket_send(fd, sent, sizeof sent, false), sizeof sent);
    serve(f);
    for (; !got; got = received(fd)) step(f);
    assert_true(got < MANY * ANSWER); /* the others have their turn */
    for (; got < MANY * ANSWER; got += received(fd)) step(f);
    socket_close(fd);
}

static void many_clients_connect(void **state) {
    struct fixture *f = *state;
    int clients[MANY / 4];
    for (int i = 0; i < MANY / 4; i++) clients[i] = client(f, CLIENTS);
    serve(f);
    while (!f->net->connections) step(f);
    assert_true(f->net->connections < MANY / 4);
    wait_for_connections(f, MANY / 4);
    for (int i = 0; i < MANY / 4; i++) socket_close(clients[i]);
}

static int delivered;
static void deliver(struct mail *m) { delivered++; }

static void many_requests_end_together(void **state) {
    struct fixture *f = *state;
    struct mail letters[MANY];
    delivered = 0;
    for (int i = 0; i < MANY; i++) {
        letters[i].deliver = deliver;
        net_settled(f->net, &letters[i]);
    }
    step(f);
    assert_true(delivered > 0 && delivered < MANY);
    while (delivered < MANY) step(f);
}

/* ---- a connection whose thread waits for the disk ---- */

static void it_is_told_to_leave_once(void **state) {
    struct fixture *f = *state;
    struct connection_limits *limits = &f->network.acceptors->limits[0];
    int a = client(f, CLIENTS);
    serve(f);
    wait_for_connections(f, 1);
    limits->max = 1;
    struct connection *c = f->net->oldest;
    connection_enter(c);
    int b = client(f, BROKERS), d = client(f, BROKERS);
    wait_for_connections(f, 3);
    for (int i = 0; i < 4; i++) step(f);
    connection_leave(c);
    assert_int_equal(f->net->connections, 2);
    assert_true(connection_limits_exceeded(limits)); /* by the brokers' two */
    socket_close(a);
    socket_close(b);
    socket_close(d);
}

static void it_gives_up_its_turn(void **state) {
    static const uint8_t part[] = {0, 0x7f, 0, 0, 0}; /* the beginning of a large request */
    struct fixture *f = *state;
    struct request_memory *memory = &f->network.request_memory;
    int fd = client(f, CLIENTS);
    serve(f);
    wait_for_connections(f, 1);
    request_memory_add(memory, 4 * memory->limit);
    assert_int_equal(socket_send(fd, part, sizeof part, false), sizeof part);
    struct connection *c = f->net->oldest;
    while (!c->has_turn) step(f);
    connection_enter(c);
    for (int i = 0; i < TURNS; i++) connection_turn_over(c);
    assert_null(memory->turn); /* others may go on */
    connection_leave(c);
    request_memory_add(memory, -4 * memory->limit);
    socket_close(fd);
}

/* ---- the listeners ---- */

static void a_listener_is_opened_while_others_wait(void **state) {
    struct fixture *f = *state;
    int first = client(f, CLIENTS);
    serve(f);
    wait_for_connections(f, 1);
    f->network.acceptors->limits[0].max = 1;
    int second = client(f, CLIENTS);
    while (!f->network.acceptors->waiting_n) step(f);
    mutex_lock(&f->network.acceptors->list_lock); /* as while a name server is asked for its host */
    socket_close(first);
    wait_for_connections(f, 0);
    wait_for_connections(f, 1);
    mutex_unlock(&f->network.acceptors->list_lock);
    socket_close(second);
}

/* ---- two loops ---- */

/* Connects n clients to the first loop, and puts the second into use. */
static void crowd_first_loop(struct fixture *f, int *clients, int n) {
    for (int i = 0; i < n; i++) clients[i] = client(f, CLIENTS);
    serve(f);
    wait_for_connections(f, n);
    f->network.nets_used = 2;
}

static void publish_load(struct net *n, int percent) {
    n->balance.began_ms = loop_now(n->loop);
    n->balance.load = percent * (FULL_LOAD / 100);
}

/* Ends a period in which the first loop's connections, the oldest first, took these percentages of it. */
static void end_period(struct fixture *f, const int *percents) {
    int load = 0;
    for (struct connection *c = f->net->oldest; c; c = c->newer, percents++) {
        c->busy_ns = *percents * INT64_C(10000000);
        c->active_ms = loop_now(f->net->loop);
        load += *percents;
    }
    f->net->balance.times_connections = true;
    balance_end_period(f->net, load * (FULL_LOAD / 100));
}

static void connections_move_if_that_narrows_the_gap(void **state) {
    static const struct {
        int percents[4], of_second, moved;
    } stories[] = {
        {{25, 25, 25, 25}, 0, 2},  {{100, 0, 0, 0}, 0, 0}, /* it would only change places */
        {{10, 5, 5, 80}, 0, 3},                            /* the light ones make way */
        {{25, 25, 25, 25}, 80, 0},                         /* both are busy */
        {{5, 5, 5, 5}, 0, 0},                              /* neither is */
    };
    for (size_t i = 0; i < sizeof stories / sizeof *stories; i++) {
        int clients[4];
        begin(state);
        struct fixture *f = *state;
        crowd_first_loop(f, clients, 4);

        publish_load(f->nets[1], stories[i].of_second);
        end_period(f, stories[i].percents);
        step_loop(f, f->nets[1]);
        assert_int_equal(f->nets[1]->connections, stories[i].moved);
        assert_int_equal(f->net->connections, 4 - stories[i].moved);

        for (int k = 0; k < 4; k++) socket_close(clients[k]);
        end(state);
    }
}

static void half_a_request_moves_with_its_connection(void **state) {
    enum { HALF = 8 };
    struct fixture *f = *state;
    int fd;
    crowd_first_loop(f, &fd, 1);
    assert_int_equal(socket_send(fd, handshake, HALF, false), HALF);
    while (!f->net->held_bytes) step(f);

    assert_true(connection_move(f->net->oldest, f->nets[1]));
    step_loop(f, f->nets[1]);
    assert_int_equal(f->net->memory.used, 0);
    assert_int_equal(f->nets[1]->memory.used, HALF);

    assert_true(socket_send(fd, handshake + HALF, sizeof handshake - HALF, false) > 0);
    for (size_t got = 0; got < ANSWER; got += received(fd)) step_loop(f, f->nets[1]);
    socket_close(fd);
}

static void a_connection_moves_only_after_its_burst(void **state) {
    struct fixture *f = *state;
    int fd;
    crowd_first_loop(f, &fd, 1);
    struct connection *c = f->net->oldest;

    connection_enter(c);
    assert_true(connection_move(c, f->nets[1]));
    assert_int_equal(f->net->connections, 1);
    connection_leave(c);

    step_loop(f, f->nets[1]);
    assert_ptr_equal(f->nets[1]->oldest, c);
    socket_close(fd);
}

static void a_loop_that_is_retired_takes_no_connection(void **state) {
    struct fixture *f = *state;
    int fd;
    crowd_first_loop(f, &fd, 1);
    assert_true(connection_move(f->net->oldest, f->nets[1]));
    f->network.nets_used = 1;

    while (!socket_peer_gone(fd)) step_loop(f, f->nets[1]);
    socket_close(fd);
}

static void new_connections_avoid_a_busy_loop(void **state) {
    struct fixture *f = *state;
    f->network.nets_used = 2;
    publish_load(f->nets[0], 10);
    for (unsigned turn = 0; turn < 2; turn++)
        assert_ptr_equal(balance_choose(&f->network, turn), f->nets[turn]);

    publish_load(f->nets[0], 60);
    for (unsigned turn = 0; turn < 2; turn++) assert_ptr_equal(balance_choose(&f->network, turn), f->nets[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_client_sends_much, begin, end),
        cmocka_unit_test_setup_teardown(many_clients_connect, begin, end),
        cmocka_unit_test_setup_teardown(many_requests_end_together, begin, end),
        cmocka_unit_test_setup_teardown(it_is_told_to_leave_once, begin, end),
        cmocka_unit_test_setup_teardown(it_gives_up_its_turn, begin, end),
        cmocka_unit_test_setup_teardown(a_listener_is_opened_while_others_wait, begin, end),
        cmocka_unit_test(connections_move_if_that_narrows_the_gap),
        cmocka_unit_test_setup_teardown(half_a_request_moves_with_its_connection, begin, end),
        cmocka_unit_test_setup_teardown(a_connection_moves_only_after_its_burst, begin, end),
        cmocka_unit_test_setup_teardown(a_loop_that_is_retired_takes_no_connection, begin, end),
        cmocka_unit_test_setup_teardown(new_connections_avoid_a_busy_loop, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
