/* A request that waits for its replicas ends once, whatever comes first. Node 1 leads, 2 follows. */
#include "../replica/world.h"

#include "base/io/loop_watch.h"
#include "kafka/config/config.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/partitions/commit_wait.h"

struct fixture {
    struct world *w;
    struct network network;
    struct node node; /* as far as a loop looks at it */
    struct net *net;
    struct request *request;
    struct commit_wait wait;
    struct awaited parts[2];
    int finished, errors[2];
};

static int begin(void **state) {
    struct fixture *f = xcalloc(1, sizeof *f);
    struct strbuf why = {0};
    setup((void **)&f->w);
    create_partition(f->w, 2);
    follow_leader(f->w, 2);
    catch_up(f->w);
    f->node.network = &f->network;
    f->node.config = config_load(NULL, NULL, 0, NULL, &why);
    f->network.loop_watch = loop_watch_create();
    f->net = net_create(&f->node, 0);
    f->request = net_request_new(f->net);
    f->request->state = f;
    this_thread.own = &f->net->burst;
    *state = f;
    return 0;
}

static int end(void **state) {
    struct fixture *f = *state;
    this_thread.own = NULL;
    net_request_free(f->net, f->request);
    net_destroy(f->net);
    loop_watch_destroy(f->network.loop_watch);
    config_unref(f->node.config);
    teardown((void **)&f->w);
    free(f);
    return 0;
}

static void finish(struct request *r) {
    struct fixture *f = r->state;
    f->finished++;
    commit_wait_end(&f->wait);
}

static void on_settled(struct awaited *a, int err) {
    struct fixture *f = a->all->request->state;
    f->errors[a - f->parts] = err;
}

/* The next record is appended, and the part waits for the follower to have it. */
static void wait_for_next(struct fixture *f, int part) {
    struct replica *p = replica_at(f->w, 1);
    struct awaited *a = &f->parts[part];
    assert_int_equal(append_to(f->w, 1, &a->in_replica.offset), KERR_NONE);
    a->settled = on_settled;
    f->errors[part] = 1;
    log_lock(p->log);
    commit_wait_begin(&f->wait, a, p, replica_await);
    log_unlock(p->log);
}

static void begin_to_wait(struct fixture *f) {
    commit_wait_init(&f->wait, f->request, WAIT_PRODUCE, finish);
    wait_for_next(f, 0);
    wait_for_next(f, 1);
    commit_wait_limit(&f->wait, 1000);
    commit_wait_settle(&f->wait);
    assert_int_equal(f->finished, 0);
}

static void its_time_ends(struct fixture *f) {
    loop_timer_cancel(f->net->loop, &f->wait.timer);
    f->wait.timer.on_due(&f->wait.timer);
}

static void what_is_committed_ends_it(void **state) {
    struct fixture *f = *state;
    begin_to_wait(f);
    catch_up(f->w);
    net_burst_end(f->net);
    assert_int_equal(f->finished, 1);
    assert_int_equal(f->errors[0], 0);
    assert_int_equal(f->errors[1], 0);
}

static void its_time_ends_it(void **state) {
    struct fixture *f = *state;
    begin_to_wait(f);
    its_time_ends(f);
    assert_int_equal(f->finished, 1);
    assert_int_equal(f->errors[0], OE_TIMEOUT);
    assert_int_equal(f->errors[1], OE_TIMEOUT);
    catch_up(f->w); /* it may still be committed, and nobody is told */
    net_burst_end(f->net);
    assert_int_equal(f->finished, 1);
}

static void its_time_ends_while_the_end_is_on_its_way(void **state) {
    struct fixture *f = *state;
    begin_to_wait(f);
    catch_up(f->w);
    its_time_ends(f);
    assert_int_equal(f->finished, 0);
    net_burst_end(f->net);
    assert_int_equal(f->finished, 1);
    assert_int_equal(f->errors[0], 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_committed_ends_it, begin, end),
        cmocka_unit_test_setup_teardown(its_time_ends_it, begin, end),
        cmocka_unit_test_setup_teardown(its_time_ends_while_the_end_is_on_its_way, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
