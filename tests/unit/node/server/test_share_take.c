/* ShareFetch when the group's offset is outside of the log, when the log is busy, and when the response does
 * not fit into the request's memory. */
#include "../replica/world.h"

#include <semaphore.h>

#include "../coordinator/share/partition_view.h"
#include "api/share_fetch.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/share_fetch/share_ack.h"
#include "node/server/share_fetch/share_reply.h"
#include "node/server/share_fetch/share_take.h"
#include "node/server/share_fetch/shares_internal.h"

enum { MEMORY = 1 << 20, TOO_MANY = MEMORY };

/* One member fetches one partition. */
static struct {
    struct world *w;
    struct node node;
    struct net net;
    struct shares shares;
    struct request request;
    struct share_settings settings;
    struct shared_partition shared;
    struct share_part part;
    struct share_take take;
} t;

static int begin(void **state) {
    setup(state);
    memset(&t, 0, sizeof t);
    t.w = *state;
    create_partition(t.w, 1);
    t.net = (struct net){.loop = t.w->control, .node = &t.node};
    t.request = (struct request){.net = &t.net, .node = &t.node};
    arena_init(&t.request.arena, MEMORY);
    t.settings.limits =
        (struct share_limits){.max_record_locks = 200, .delivery_count_limit = 5, .lock_duration_ms = 30000};
    t.shared = (struct shared_partition){.shares = &t.shares,
                                         .home = &t.net,
                                         .replica = replica_at(t.w, 1),
                                         .state = SHARED_ACTIVE,
                                         .armed = INT64_MAX};
    t.shared.arming = true; /* no timers here */
    atomic_init(&t.shared.refs, 2);
    mutex_init(&t.shared.lock);
    t.shared.core = share_partition_create();
    t.part = (struct share_part){.item = {.topic = topic_id}, .shared = &t.shared};
    t.take = (struct share_take){.request = &t.request,
                                 .group = KSTR("g"),
                                 .member = KSTR("m"),
                                 .settings = &t.settings,
                                 .batch_size = 1,
                                 .max_records = 1,
                                 .max_bytes = 1000,
                                 .min_bytes = 1,
                                 .parts = &t.part,
                                 .parts_n = 1};
    return 0;
}

static int end(void **state) {
    share_take_end(&t.take);
    assert_int_equal(atomic_load(&t.shared.refs), 1);
    share_partition_destroy(t.shared.core);
    mutex_destroy(&t.shared.lock);
    arena_free(&t.request.arena);
    return teardown(state);
}

static void start_at(int64_t offset) {
    assert_int_equal(share_partition_load(t.shared.core, offset, 0, NULL, 0), 0);
}

static void look(void) {
    if (!share_take_try_look(&t.take)) share_take_look(&t.take);
}

static void acquire(void) {
    if (!share_take_try_acquire(&t.take)) share_take_acquire(&t.take);
}

static void *hold_log(void *arg) {
    sem_t *steps = arg;
    log_lock(t.shared.replica->log);
    sem_post(&steps[0]);
    sem_wait(&steps[1]);
    log_unlock(t.shared.replica->log);
    return NULL;
}

/* Returns what the step returns while another thread has the log's lock. */
static bool try_with_busy_log(bool (*step)(struct share_take *t)) {
    sem_t steps[2];
    struct thread holder;
    for (int i = 0; i < 2; i++) sem_init(&steps[i], 0, 0);
    assert_int_equal(thread_start(&holder, "holder", 1 << 20, hold_log, steps), 0);

    sem_wait(&steps[0]);
    bool is_done = step(&t.take);
    sem_post(&steps[1]);
    thread_join(&holder);
    return is_done;
}

static void a_busy_log_is_left_to_a_job_of_its_directory(void **state) {
    append_some(t.w, 1, 2);
    start_at(0);
    assert_false(try_with_busy_log(share_take_try_look));
    assert_ptr_equal(t.take.lane, log_dir(t.shared.replica->log));
    share_take_look(&t.take);
    assert_true(share_take_is_enough(&t.take));

    assert_false(try_with_busy_log(share_take_try_acquire));
    assert_int_equal(share_partition_in_flight(t.shared.core), 0);
    share_take_acquire(&t.take);
    assert_int_equal(t.part.acquired.n, 1);
    assert_int_equal(t.part.acquired.at[0].first, 0);
}

static void fresh_records_need_no_job(void **state) {
    append_some(t.w, 1, 2);
    start_at(0);
    assert_true(share_take_try_look(&t.take));
    assert_true(share_take_try_acquire(&t.take));
    assert_int_equal(t.part.acquired.n, 1);
}

/* If it were answered at once, the client would send the next fetch at once. */
static void beyond_the_logs_end_it_waits(void **state) {
    append_some(t.w, 1, 1);
    start_at(3);
    look();
    assert_false(share_take_is_enough(&t.take));
    append_some(t.w, 1, 3);
    look();
    assert_true(share_take_is_enough(&t.take));
    acquire();
    assert_int_equal(t.part.acquired.at[0].first, 3);
}

/* Another member acquires the records first, and then the log's start moves past the next ones. */
static void a_second_look_follows_the_logs_start(void **state) {
    const struct share_source batch = {.base = 0, .last = 0, .producer_id = -1};
    const struct share_fetch other = {
        .member = KSTR("other"), .batch_size = 1, .max_records = 1, .batches = &batch, .batches_n = 1};
    struct share_acquired_list taken = {0};
    append_some(t.w, 1, 5);
    start_at(0);
    look();
    assert_int_equal(share_partition_acquire(t.shared.core, &other, &t.settings.limits, 0, &taken), 1);
    free(taken.at);
    log_lock(t.shared.replica->log);
    assert_int_equal(log_delete_records(t.shared.replica->log, 4), 0);
    log_unlock(t.shared.replica->log);
    acquire();
    assert_int_equal(t.part.error, 0);
    assert_int_equal(share_partition_start(t.shared.core), 4);
}

static void an_answer_that_does_not_fit_holds_no_file(void **state) {
    const struct share_context session = {0};
    const struct share_acks acks = {0};
    struct share_fetch_response out;
    append_some(t.w, 1, 1);
    start_at(0);
    look();
    acquire();
    struct file *file = file_ref(t.part.slice.file);
    int refs = atomic_load(&file->refs);
    size_t n = t.part.acquired.n;
    t.part.acquired.n = TOO_MANY;
    share_fetch_response_init(&out);
    assert_false(share_reply_fill(
        &(struct share_reply){.request = &t.request, .session = &session, .take = &t.take, .acks = &acks},
        &out));
    assert_int_equal(atomic_load(&file->refs), refs - 1);
    t.part.acquired.n = n;
    file_unref(file);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_busy_log_is_left_to_a_job_of_its_directory, begin, end),
        cmocka_unit_test_setup_teardown(fresh_records_need_no_job, begin, end),
        cmocka_unit_test_setup_teardown(beyond_the_logs_end_it_waits, begin, end),
        cmocka_unit_test_setup_teardown(a_second_look_follows_the_logs_start, begin, end),
        cmocka_unit_test_setup_teardown(an_answer_that_does_not_fit_holds_no_file, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
