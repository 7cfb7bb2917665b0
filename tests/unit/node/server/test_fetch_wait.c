/* Fetches wait on a loop, which another thread takes over while the loop's own thread waits for a disk. */
#include "../replica/world.h"

#include <semaphore.h>
#include <unistd.h>

#include "base/io/relay.h"
#include "kafka/config/config.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

enum { SECONDS = 20, FOR_EVER_MS = 1 << 30 };

struct fixture {
    struct world *w;
    struct network network;
    struct node node; /* only the parts that a loop uses */
    struct net *net;
    struct replica *replica;
    struct mail mails[2];
    struct fetch_wait *wait;
    int looks;     /* that the next fetch needs */
    int refs_lost; /* by the replica while the wait ended */
    bool told;     /* the loop, that it has something to do */
    sem_t disk, had_disk, looked, passed;
};

static struct fixture *the;

static int begin(void **state) {
    struct fixture *f = the = xcalloc(1, sizeof *f);
    struct strbuf why = {0};
    setup((void **)&f->w);
    create_partition(f->w, 1);
    f->replica = replica_at(f->w, 1);
    f->node.network = &f->network;
    f->node.config = config_load(NULL, NULL, 0, NULL, &why);
    f->network.relays = relay_watch_create();
    f->net = net_create(&f->node, 0);
    sem_init(&f->disk, 0, 0);
    sem_init(&f->had_disk, 0, 0);
    sem_init(&f->looked, 0, 0);
    sem_init(&f->passed, 0, 0);
    alarm(SECONDS);
    net_start(f->net);
    relay_watch_start(f->network.relays);
    *state = f;
    return 0;
}

static int end(void **state) {
    struct fixture *f = *state;
    net_stop(f->net);
    net_join(f->net);
    relay_watch_stop(f->network.relays);
    alarm(0);
    net_destroy(f->net);
    relay_watch_destroy(f->network.relays);
    config_unref(f->node.config);
    teardown((void **)&f->w);
    free(f);
    return 0;
}

static void await(sem_t *s) {
    while (sem_wait(s)) continue;
}

static void send(struct fixture *f, void (*first)(struct mail *m), void (*second)(struct mail *m)) {
    f->mails[0].deliver = first;
    f->mails[1].deliver = second;
    loop_post(f->net->loop, &f->mails[0]);
    loop_post(f->net->loop, &f->mails[1]);
}

static void on_look(struct request *r, bool expired) {
    if (the->looks && the->looks--) return;
    int refs = the->replica->refs;
    fetch_wait_end(the->wait);
    the->refs_lost = refs - the->replica->refs;
    net_request_free(r->net, r);
    sem_post(&the->looked);
}

static void begin_to_wait(struct fixture *f, int n) {
    static const struct handler fetch = {.key = API_FETCH};
    struct request *r = net_request_new(f->net);
    r->handler = &fetch;
    f->wait = fetch_wait_begin(r, &f->replica, n, false, loop_now(f->net->loop) + FOR_EVER_MS, on_look);
}

static void wait_for_the_disk(struct mail *m) {
    uint32_t left = loop_leave(the->net->loop);
    await(&the->disk);
    loop_return(the->net->loop, left);
    sem_post(&the->had_disk);
}

/* Runs on the thread that has taken over. The first thread wants the loop back before this ends. */
static void wake_a_fetch(struct mail *m) {
    uint32_t left = loop_leave(the->net->loop);
    sem_post(&the->disk);
    await(&the->had_disk);
    loop_return(the->net->loop, left);
    begin_to_wait(the, 0);
}

static void a_woken_fetch_outlives_the_thread_that_woke_it(void **state) {
    struct fixture *f = *state;
    send(f, wait_for_the_disk, wake_a_fetch);
    await(&f->looked); /* otherwise the alarm ends the test */
}

/* It has left the loop, and another thread has it. Who knows how long the disk will take now: the other one
 * must hear of the fetch. */
static void wake_a_fetch_and_wait(struct mail *m) {
    uint32_t left = loop_leave(the->net->loop);
    await(&the->disk);
    fetch_wait_signal(the->wait);
    the->told = the->net->settled_posted;
    sem_post(&the->had_disk);
    await(&the->looked);
    loop_return(the->net->loop, left);
    sem_post(&the->passed);
}

static void hold_the_loop(struct mail *m) {
    sem_post(&the->disk);
    await(&the->had_disk);
}

static void begin_and_hold_the_loop(struct mail *m) {
    the->looks = 1;
    begin_to_wait(the, 0);
    m->deliver = hold_the_loop; /* when it has looked */
    loop_post(the->net->loop, m);
}

static void a_woken_fetch_waits_for_no_other_disk(void **state) {
    struct fixture *f = *state;
    send(f, wake_a_fetch_and_wait, begin_and_hold_the_loop);
    await(&f->passed);
    assert_true(f->told);
}

static void wait_for_the_partition(struct mail *m) { begin_to_wait(the, 1); }
static void pass(struct mail *m) { sem_post(&the->passed); }

static void a_fetch_of_a_locked_log_holds_up_nobody(void **state) {
    struct fixture *f = *state;
    log_lock(f->replica->log); /* like a write that hangs */
    send(f, wait_for_the_partition, pass);
    await(&f->passed);
    log_unlock(f->replica->log);
    await(&f->looked);
}

/* If the topic has been deleted, the wait has the last reference. */
static void a_replica_lives_until_the_fetch_is_answered(void **state) {
    struct fixture *f = *state;
    send(f, wait_for_the_partition, pass);
    await(&f->looked);
    assert_int_equal(f->refs_lost, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_woken_fetch_outlives_the_thread_that_woke_it, begin, end),
        cmocka_unit_test_setup_teardown(a_woken_fetch_waits_for_no_other_disk, begin, end),
        cmocka_unit_test_setup_teardown(a_fetch_of_a_locked_log_holds_up_nobody, begin, end),
        cmocka_unit_test_setup_teardown(a_replica_lives_until_the_fetch_is_answered, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
