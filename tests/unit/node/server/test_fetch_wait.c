/* Fetches wait on a loop, which another thread takes over if a shortcut waits for a disk. */
#include "../replica/world.h"

#include <semaphore.h>
#include <unistd.h>

#include "base/io/loop_watch.h"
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
    struct shortcut shortcut;
    struct fetch_wait *wait;
    int looks;     /* that the next fetch needs */
    int refs_lost; /* by the replica while the wait ended */
    sem_t taken_over, looked, passed;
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
    f->network.loop_watch = loop_watch_create();
    f->net = net_create(&f->node, 0);
    sem_init(&f->taken_over, 0, 0);
    sem_init(&f->looked, 0, 0);
    sem_init(&f->passed, 0, 0);
    alarm(SECONDS);
    net_start(f->net);
    loop_watch_start(f->network.loop_watch);
    *state = f;
    return 0;
}

static int end(void **state) {
    struct fixture *f = *state;
    net_stop(f->net);
    net_join(f->net);
    loop_watch_stop(f->network.loop_watch);
    alarm(0);
    net_destroy(f->net);
    loop_watch_destroy(f->network.loop_watch);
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

static void pass(struct mail *m) { sem_post(&the->passed); }
static bool always(struct shortcut *s, struct loop *l) { return true; }
static void do_nothing(struct mail *m) {}
static void tell_taken_over(struct mail *m) { sem_post(&the->taken_over); }

/* The mail comes in a later iteration, when the fetch has had its first look. */
static void on_late(struct shortcut *s) {
    the->mails[0].deliver = tell_taken_over;
    loop_post(the->net->loop, &the->mails[0]);
}

/* Who knows how long the disk will take now: the loop's new thread must hear of the fetch. */
static void wake_a_fetch_and_wait(struct shortcut *s) {
    await(&the->taken_over);
    fetch_wait_signal(the->wait);
    await(&the->looked); /* otherwise the alarm ends the test */
}

static void wait_and_take_a_shortcut(struct mail *m) {
    the->looks = 1;
    begin_to_wait(the, 0);
    the->shortcut = (struct shortcut){
        .begin = always, .work = wake_a_fetch_and_wait, .late = on_late, .done.deliver = pass, .limit_ns = 1};
    loop_take_shortcut(the->net->loop, &the->shortcut);
}

static void a_woken_fetch_waits_for_no_other_disk(void **state) {
    struct fixture *f = *state;
    send(f, wait_and_take_a_shortcut, do_nothing);
    await(&f->passed);
    assert_int_equal(f->looks, 0);
}

static void wait_for_the_partition(struct mail *m) { begin_to_wait(the, 1); }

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
        cmocka_unit_test_setup_teardown(a_woken_fetch_waits_for_no_other_disk, begin, end),
        cmocka_unit_test_setup_teardown(a_fetch_of_a_locked_log_holds_up_nobody, begin, end),
        cmocka_unit_test_setup_teardown(a_replica_lives_until_the_fetch_is_answered, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
