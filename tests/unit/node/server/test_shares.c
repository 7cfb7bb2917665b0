/* Which share partitions are open when members leave and leaders change. */
#include "../replica/world.h"

#include "node/coordinator/share/partition.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"
#include "node/server/partitions/partitions.h"
#include "node/server/share_fetch/share_settings.h"

static struct {
    struct world *w;
    struct partitions partitions;
    struct node node;
    struct net home;
    struct shares *shares;
    void (*meanwhile)(void); /* called while a share partition is being opened */
    bool away;               /* a job runs */
    bool is_large;           /* the share partitions are */
    int ended;               /* acknowledgements and locks */
    int rounds;              /* how many rounds of dead letters were started */
} the;

static struct share_partition *create_meanwhile(void) {
    if (the.meanwhile) the.meanwhile();
    return share_partition_create();
}

static void run_disk_job(struct node *n, struct loop *reply_to, struct disk_job *j, const void *lane) {
    the.away = true;
    j->work(j);
    the.away = false;
    j->done(j);
}

static void run_request_job(struct request *r, const void *lane, void (*work)(struct request *r),
                            void (*then)(struct request *r)) {
    the.away = true;
    work(r);
    the.away = false;
    then(r);
}

static int32_t count_in_flight(const struct share_partition *p) { return the.is_large ? 1000000 : 1; }

static int16_t acknowledge_away(struct share_partition *p, struct kstr member,
                                const struct share_acknowledgement *a, size_t n, const struct share_limits *l,
                                int64_t now_ms, struct share_write *w, const char **why) {
    assert_int_equal(the.away, the.is_large);
    the.ended++;
    return KERR_INVALID_RECORD_STATE;
}

static void expire_away(struct share_partition *p, const struct share_limits *l, int64_t now_ms,
                        struct share_write *w) {
    assert_int_equal(the.away, the.is_large);
    the.ended++;
    *w = (struct share_write){0};
}

static void no_settings(struct node *n, const struct image *image, struct kstr group,
                        struct share_settings *s) {
    *s = (struct share_settings){0};
}

#define share_settings_get no_settings
#define disk_job_submit run_disk_job
#define request_run_job run_request_job
#define share_partition_in_flight count_in_flight
#define share_partition_acknowledge acknowledge_away
#define share_partition_expire expire_away
#define share_partition_create create_meanwhile
#define share_persist_load load_later
#define share_letters_due letters_are_due
#define share_letters_begin count_round
#define apply apply_acknowledgements /* the world has another one */
#include "node/server/share_fetch/share_ack.c"
#undef apply
#include "node/server/share_fetch/shares.c"

void load_later(struct shared_partition *p) {}
int64_t letters_are_due(const struct shared_partition *p) { return p->is_idle ? 0 : INT64_MAX; }
void count_round(struct shared_partition *p) { the.rounds++; }

static int begin(void **state) {
    setup(state);
    the.w = *state;
    create_partition(the.w, 2);
    the.partitions.replicas = the.w->peers[0].rs;
    the.node = (struct node){.id = 1, .partitions = &the.partitions, .image = the.w->image};
    mutex_init(&the.node.image_lock);
    the.home.loop = the.w->control;
    the.meanwhile = NULL;
    the.ended = 0;
    struct shares *s = the.node.shares = the.shares = xcalloc(1, sizeof *s);
    s->node = &the.node;
    mutex_init(&s->lock);
    s->sessions = share_sessions_create(1, 1, 1);
    return 0;
}

static int end_all(void **state) {
    while (loop_deliver(the.w->control)) /* letters to timers */
        ;
    shares_destroy(the.shares);
    mutex_destroy(&the.node.image_lock);
    return teardown(state);
}

static int16_t open_for(const char *group) {
    int16_t error = 0;
    struct shared_partition *p = shares_open(the.shares, &the.home, kstr_of(group), &topic_id, 0, &error);
    assert_true(p || error);
    if (p) shared_unref(p);
    return error;
}

static bool is_open(const char *group) {
    struct shared_partition *p = shares_get(the.shares, kstr_of(group), &topic_id, 0);
    if (p) shared_unref(p);
    return p;
}

static void a_group_without_members_rests(void **state) {
    assert_int_equal(open_for("g"), 0);
    assert_int_equal(open_for("h"), 0);
    visit(the.shares, SHARED_BY_GROUP, KSTR("g"), rest, NULL);
    assert_false(is_open("g"));
    assert_true(is_open("h"));
    assert_int_equal(open_for("g"), 0);
    visit(the.shares, SHARED_ALL, KSTR(""), fence, NULL);
    assert_false(is_open("g") || is_open("h"));
    assert_int_equal(the.shares->sets[SHARED_BY_GROUP].count + the.shares->sets[SHARED_BY_TOPIC].count, 0);
}

static void lead_elsewhere(void) {
    change_partition(the.w, 2, NULL, -1);
    the.node.image = the.w->image;
}

/* The share partition is not in the table yet when the metadata changes, so it must check again. */
static void leadership_that_ends_meanwhile(void **state) {
    the.meanwhile = lead_elsewhere;
    assert_int_equal(open_for("g"), KERR_NOT_LEADER_OR_FOLLOWER);
    assert_false(is_open("g"));
}

static void finish(struct request *r) {
    assert_false(the.away);
    the.ended++;
}

static void acknowledge_and_end_locks(void) {
    int8_t accept = SHARE_ACCEPT;
    struct share_acknowledgement batch = {.types = &accept, .types_n = 1};
    struct request r = {.net = &the.home, .node = &the.node};
    struct share_acks acks = {.request = &r, .group = KSTR("g")};
    r.state = &acks;
    arena_init(&r.arena, 1 << 16);
    assert_int_equal(open_for("g"), 0);
    struct shared_partition *p = shares_get(the.shares, KSTR("g"), &topic_id, 0);
    p->state = SHARED_ACTIVE;
    assert_true(share_acks_reserve(&acks, 1));
    share_acks_add(&acks, &topic_id, 0, &batch, 1);
    share_acks_begin(&acks, NULL, finish);
    while (loop_deliver(the.w->control))
        ;
    assert_int_equal(the.ended, 2);
    shared_ref(p); /* the timer's */
    on_timer(&p->timer);
    assert_int_equal(the.ended, 3);
    shared_unref(p);
    image_unref(r.image);
    arena_free(&r.arena);
}

static void few_records_need_no_job(void **state) {
    the.is_large = false;
    acknowledge_and_end_locks();
}

/* A batch may have a million records, each with a state of its own: others use the loop meanwhile. */
static void many_records_are_left_to_jobs(void **state) {
    the.is_large = true;
    acknowledge_and_end_locks();
}

static void wanted_letters_do_not_wait_for_a_slow_check(void **state) {
    struct shared_partition p = {.shares = the.shares,
                                 .state = SHARED_ACTIVE,
                                 .is_idle = true,
                                 .is_checking = true,
                                 .check_began_ms = shares_now() - SLOW_CHECK_MS};
    begin_background_work(&p);
    assert_int_equal(the.rounds, 0);

    p.wants_letters = true;
    assert_in_range(background_due(&p) - p.check_began_ms, 1, 3000); /* with the pause, five seconds */
    begin_background_work(&p);
    assert_int_equal(the.rounds, 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_group_without_members_rests, begin, end_all),
        cmocka_unit_test_setup_teardown(leadership_that_ends_meanwhile, begin, end_all),
        cmocka_unit_test_setup_teardown(few_records_need_no_job, begin, end_all),
        cmocka_unit_test_setup_teardown(many_records_are_left_to_jobs, begin, end_all),
        cmocka_unit_test_setup_teardown(wanted_letters_do_not_wait_for_a_slow_check, begin, end_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
