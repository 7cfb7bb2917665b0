/* How the quorum's requests are sent when a peer gets a new address where nobody listens, and when the
 * network comes back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/io/clock.h"
#include "base/io/loop.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_net.h"
#include "kafka/wire/kerr.h"
#include "node/server/control/quorum.h"

struct test {
    struct loop *loop;
    struct quorum *quorum;
    int answered;
    bool sending;
};

static const struct raft_request question = {.api = RAFT_END_EPOCH, .epoch = 1, .from = {.id = 1}};

static void ask(struct test *t, uint64_t ticket, int port) {
    struct raft_peer to = {.id = 2, .host = "127.0.0.1", .port = (uint16_t)port};
    t->sending = true;
    quorum_send(t->quorum, ticket, &to, &question);
    t->sending = false;
}

static void answered(void *ctx, uint64_t ticket, const struct raft_response *p) {
    struct test *t = ctx;
    assert_false(t->sending); /* the core must not be in the middle of a step */
    assert_int_equal(p->top_error, KERR_BROKER_NOT_AVAILABLE);
    if (++t->answered == 3) loop_stop(t->loop);
    if (ticket == 2) ask(t, 3, 3); /* even the response of a channel may bring a new address */
}

static void a_peer_moves(void **state) {
    struct test t = {.loop = loop_create()};
    t.quorum = quorum_create(&(struct quorum_options){.loop = t.loop,
                                                      .names = {"cluster", "CONTROLLER"},
                                                      .request_timeout_ms = 10000,
                                                      .answered = answered,
                                                      .ctx = &t});
    ask(&t, 1, 1);
    ask(&t, 2, 2);
    assert_int_equal(t.answered, 0);
    loop_run(t.loop);
    assert_int_equal(t.answered, 3);
    quorum_destroy(t.quorum);
    loop_destroy(t.loop);
}

/* ---- simulated ---- */

enum { PORT = 1, TIMEOUT_MS = 1000, BLOCKED_MS = 6500 };

struct cut {
    struct test test;
    struct sim *sim;
    int64_t waited_ms; /* how long it took until somebody connected */
};

static void ask_peer(struct cut *c, uint64_t ticket) {
    struct raft_peer to = {.id = 2, .host = "peer", .port = PORT};
    quorum_send(c->test.quorum, ticket, &to, &question);
}

static void ask_again(void *ctx, uint64_t ticket, const struct raft_response *p) {
    struct cut *c = ctx;
    if (c->waited_ms < 0) ask_peer(c, ticket + 1);
}

static void *run_node(void *arg) {
    struct cut *c = arg;
    c->test.loop = loop_create();
    c->test.quorum = quorum_create(&(struct quorum_options){.loop = c->test.loop,
                                                            .names = {"cluster", "CONTROLLER"},
                                                            .request_timeout_ms = TIMEOUT_MS,
                                                            .answered = ask_again,
                                                            .ctx = c});
    ask_peer(c, 1);
    loop_run(c->test.loop);
    quorum_destroy(c->test.quorum);
    loop_destroy(c->test.loop);
    sim_stop(c->sim);
    return NULL;
}

static void *run_peer(void *arg) {
    struct cut *c = arg;
    int port = PORT;
    const char *why;
    int listener = socket_listen("", &port, 10, &why);
    clock_sleep_ms(BLOCKED_MS);
    sim_net_heal(c->sim);
    int64_t healed = clock_mono_ms();
    assert_int_equal(connect_wait(listener, false, 10 * TIMEOUT_MS), 0);
    c->waited_ms = clock_mono_ms() - healed;
    loop_stop(c->test.loop);
    return NULL;
}

/* TCP retries less and less often. So the quorum might have no leader long after the network works again. */
static void a_peer_is_reached_soon_after_a_partition(void **state) {
    struct cut c = {.sim = sim_create(&(struct sim_settings){.seed = 1}), .waited_ms = -1};
    struct sim_host *node = sim_host_add(c.sim, "node", NULL), *peer = sim_host_add(c.sim, "peer", NULL);
    sim_net_block(node, peer, true);
    sim_host_start(peer, "main", run_peer, &c);
    sim_host_start(node, "main", run_node, &c);
    sim_run(c.sim);
    assert_in_range(c.waited_ms, 0, 2 * TIMEOUT_MS);
    sim_destroy(c.sim);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_peer_moves),
                                       cmocka_unit_test(a_peer_is_reached_soon_after_a_partition)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
