/* How the controller manages partitions, AlterPartition and reassignments: rules of
 * src/node/replication.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "api/alter_partition_reassignments.h"
#include "api/elect_leaders.h"

#include "world.h"

#define MIN_ISR "min.insync.replicas"
#define UNCLEAN "unclean.leader.election.enable"

static void min_isr(struct world *w, const char *value) { configure(w, CONFIG_TOPIC, "t", MIN_ISR, value); }

static void feature(struct world *w, const char *name, int16_t level) {
    struct feature_level_record rec = {kstr_of(name), level};
    record_add_feature_level(&w->records, 0, &rec);
    commit(w);
}

static int16_t reassign(struct world *w, const int32_t *replicas, int32_t n) {
    struct alter_partition_reassignments_request_reassignable_partition p = {
        0, (int32_t *)(uintptr_t)replicas, n};
    struct alter_partition_reassignments_request_reassignable_topic t = {KSTR("t"), &p, 1};
    struct alter_partition_reassignments_request r = {
        .allow_replication_factor_change = true, .topics = &t, .topics_n = 1};
    struct alter_partition_reassignments_response out;
    controller_alter_partition_reassignments(w->c, &w->x, &r, &out, &w->records);
    commit(w);
    return out.responses[0].partitions[0].error_code;
}
#define REASSIGN(w, ...)                                                                                     \
    reassign(w, (const int32_t[]){__VA_ARGS__}, sizeof((const int32_t[]){__VA_ARGS__}) / sizeof(int32_t))
#define CANCEL(w) reassign(w, NULL, -1)

static void assert_replicas(struct world *w, const char *replicas, const char *adding, const char *removing) {
    assert_ids(p0(w)->replicas, p0(w)->replicas_n, replicas);
    assert_ids(partition_adding(p0(w)), p0(w)->adding_n, adding);
    assert_ids(partition_removing(p0(w)), p0(w)->removing_n, removing);
}

static void assert_epochs(struct world *w, int32_t leader, int32_t partition) {
    assert_int_equal(p0(w)->leader_epoch, leader);
    assert_int_equal(p0(w)->partition_epoch, partition);
}

/* ---- R-120 to R-127 ---- */

/* */
static void epochs_grow_with_changes(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 1, 2, 3);
    assert_epochs(w, 0, 0);
    ASK_ISR(w, 1, 2);
    assert_epochs(w, 0, 1);
    ASK_ISR(w, 1, 2); /* no change */
    assert_epochs(w, 0, 1);
    REASSIGN(w, 1, 2);
    assert_epochs(w, 1, 2); /* a replica has left */
    REASSIGN(w, 2, 1);
    assert_epochs(w, 1, 3);
    fence(w, 1);
    assert_epochs(w, 2, 4);
    assert_partition(w, 2, "2", "");
}

/* R-120, before 3.6: a smaller in-sync set needs a new leader epoch, a larger one does not. */
static void old_levels_need_more_epochs(void **state) {
    struct world *w = *state;
    feature(w, ELR_VERSION, 0);
    feature(w, METADATA_VERSION, MV_3_3_IV3);
    add_brokers(w, 2, 3);
    assert_int_equal(image_broker(w->image, 2)->dirs_n, 0); /* no broker has reported its directories */
    TOPIC_ON(w, 1, 2, 3);
    ASK_ISR(w, 1, 2);
    assert_epochs(w, 1, 1);
    ASK_ISR(w, 1, 2, 3);
    assert_epochs(w, 1, 2);
    feature(w, METADATA_VERSION, MV_3_6_IV1);
    ASK_ISR(w, 1, 2);
    assert_epochs(w, 1, 3);
}

/* */
static void without_elr_the_last_one_stays_in_sync(void **state) {
    struct world *w = *state;
    feature(w, ELR_VERSION, 0);
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3);
    fence(w, 2);
    assert_partition(w, 3, "3", "");
    fence(w, 3);
    assert_partition(w, NO_LEADER, "3", "");
    assert_int_equal(p0(w)->last_known_elr_n, 0);
    beat(w, 2, 0);
    assert_partition(w, NO_LEADER, "3", "");
    beat(w, 3, 0);
    assert_partition(w, 3, "3", "");
    assert_int_equal(p0(w)->leader_recovery_state, 0);
}

/* */
static void who_leaves_a_small_isr_stays_eligible(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3, 4, 5);
    min_isr(w, "3");
    fence(w, 4);
    assert_partition(w, 2, "2,3,5", ""); /* three are enough */
    fence(w, 5);
    assert_partition(w, 2, "2,3", "5");
    fence(w, 3);
    assert_partition(w, 2, "2", "3,5");
    min_isr(w, "2"); /* still too few, so nothing can have been committed without the others */
    assert_partition(w, 2, "2", "3,5");
    min_isr(w, "3");
    assert_partition(w, 2, "2", "3,5");
    beat(w, 3, 0);
    beat(w, 4, 0);
    ASK_ISR(w, 2, 3);
    assert_partition(w, 2, "2,3", "5");
    ASK_ISR(w, 2, 3, 4);
    assert_partition(w, 2, "2,3,4", "");
    /* With another minimum, these are enough. */
    ASK_ISR(w, 2, 3);
    assert_partition(w, 2, "2,3", "4");
    min_isr(w, "2");
    assert_partition(w, 2, "2,3", "");
    /* A minimum above the number of replicas means all of them. */
    min_isr(w, "9");
    ASK_ISR(w, 2);
    assert_partition(w, 2, "2", "3");
}

/* a partition without a leader keeps its eligible replicas, whatever the minimum is. */
static void a_new_minimum_does_not_orphan_a_partition(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 4);
    TOPIC_ON(w, 2, 3, 4);
    min_isr(w, "3");
    fence(w, 2);
    fence(w, 3);
    fence(w, 4);
    assert_partition(w, NO_LEADER, "", "2,3,4");
    min_isr(w, "2");
    assert_partition(w, NO_LEADER, "", "2,3,4");
    configure(w, CONFIG_BROKER, "", MIN_ISR, "1");
    assert_partition(w, NO_LEADER, "", "2,3,4"); /* the topic has its own */
    min_isr(w, NULL);
    assert_partition(w, NO_LEADER, "", "4"); /* only the last leader remains */
    beat(w, 2, 0);
    assert_partition(w, NO_LEADER, "", "4");
    beat(w, 4, 0);
    assert_partition(w, 4, "4", "");
    assert_int_equal(p0(w)->leader_recovery_state, 0);
}

/* */
static void a_clean_election_takes_the_next_in_order(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3, 4, 5);
    min_isr(w, "2");
    ASK_ISR(w, 2, 5, 4);
    fence(w, 2);
    assert_partition(w, 4, "5,4", "");
    fence(w, 4);
    assert_partition(w, 5, "5", "4");
    fence(w, 5);
    assert_partition(w, NO_LEADER, "", "4,5");
    beat(w, 2, 0);
    beat(w, 3, 0);
    assert_partition(w, NO_LEADER, "", "4,5"); /* 4 and 5 may lack records */
    beat(w, 4, 0);
    assert_partition(w, 4, "4", "5");
    assert_int_equal(p0(w)->leader_recovery_state, 0);
    assert_int_equal(p0(w)->last_known_elr_n, 0);
}

/* */
static void the_last_leader_may_come_back(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3);
    fence(w, 3);
    fence(w, 2);
    assert_partition(w, NO_LEADER, "", "2");
    assert_ids(partition_last_known_elr(p0(w)), p0(w)->last_known_elr_n, "2");
    w->x.mono_ms += 10000;
    register_broker(w, 2, 2, -1); /* it has crashed */
    assert_partition(w, NO_LEADER, "", "");
    beat(w, 3, 0);
    assert_partition(w, NO_LEADER, "", "");
    beat(w, 2, 0);
    assert_partition(w, 2, "2", "");
    assert_int_equal(p0(w)->leader_recovery_state, 1);
    assert_int_equal(p0(w)->last_known_elr_n, 0);
    /* While it recovers, no replica may join. Then it reports that it has recovered. */
    assert_int_equal(ask_isr(w, (const int32_t[]){2, 3}, 2, 1).error_code, KERR_INVALID_REQUEST);
    struct alter_partition_response_partition_data a = ASK_ISR(w, 2, 3);
    assert_int_equal(a.error_code, 0);
    assert_int_equal(a.leader_recovery_state, 0);
    assert_int_equal(p0(w)->leader_recovery_state, 0);
    assert_int_equal(ask_isr(w, (const int32_t[]){2}, 1, 1).error_code, KERR_INVALID_REQUEST);
}

/* */
static void an_unclean_election_is_marked(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 4);
    TOPIC_ON(w, 2, 3, 4);
    ASK_ISR(w, 2);
    configure(w, CONFIG_TOPIC, "t", UNCLEAN, "true");
    fence(w, 2);
    assert_partition(w, 3, "3", "");
    assert_int_equal(p0(w)->leader_recovery_state, 1);
    assert_int_equal(p0(w)->last_known_elr_n, 0);
}

static void last_in_sync_goes(struct world *w) {
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3);
    ASK_ISR(w, 2);
    fence(w, 2);
    pass(w, 0); /* the next check is not due for a long time */
    assert_partition(w, NO_LEADER, "", "2");
}

/* */
static void unclean_elections_come_when_they_are_allowed(void **state) {
    struct world *w = *state;
    last_in_sync_goes(w);
    configure(w, CONFIG_BROKER, "", UNCLEAN, "true");
    assert_int_equal(controller_due_ms(w->c), w->x.mono_ms);
    assert_int_equal(pass(w, 0), 1);
    assert_partition(w, 3, "3", "");
    assert_int_equal(p0(w)->leader_recovery_state, 1);
}

/* a controller that takes over later finds them by its regular check. */
static void unclean_elections_come_later_too(void **state) {
    struct world *w = *state;
    last_in_sync_goes(w);
    configure(w, CONFIG_BROKER, "", UNCLEAN, "true");
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_partition(w, NO_LEADER, "", "2");
    assert_true(controller_due_ms(w->c) <= w->x.mono_ms + 300000);
    for (int i = 0; i < 50; i++) { /* to keep their sessions */
        pass(w, 6000);
        beat(w, 3, 0);
    }
    assert_partition(w, 3, "3", "");
    assert_int_equal(p0(w)->leader_recovery_state, 1);
}

/* */
static void preferred_leaders_come_back(void **state) {
    struct world *w = *state;
    struct controller_config config = world_config();
    config.balance_check_ms = 1000;
    controller_free(w->c);
    w->c = controller_new(&config);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3);
    fence(w, 2);
    assert_partition(w, 3, "3", "");
    assert_int_equal(pass(w, 1000), 0); /* it is not there */
    beat(w, 2, 0);
    assert_int_equal(pass(w, 1000), 0); /* it is not in sync */
    ASK_ISR(w, 3, 2);
    assert_int_equal(controller_due_ms(w->c), w->x.mono_ms + 1000);
    assert_int_equal(pass(w, 999), 0);
    assert_int_equal(pass(w, 1), 1);
    assert_partition(w, 2, "3,2", "");
    assert_true(controller_due_ms(w->c) > w->x.mono_ms + 1000); /* only sessions: no leaders to balance */
}

/* ---- R-130 to R-132 ---- */

static int16_t ask(struct world *w, int32_t broker, struct alter_partition_request_partition_data q,
                   int16_t version) {
    struct alter_partition_request_topic_data t = {image_topic_by_name(w->image, "t", 1)->id, &q, 1};
    struct alter_partition_request r = {broker, image_broker(w->image, broker)->epoch, &t, 1};
    struct alter_partition_response a;
    controller_alter_partition(w->c, &w->x, version, &r, &a, &w->records);
    assert_int_equal(a.error_code, 0);
    int16_t code = a.topics[0].partitions[0].error_code;
    if (code) assert_int_equal(w->records.n, 0);
    commit(w);
    return code;
}

/* errors in the order in which they are checked. Each row corrects the error of the one before. */
static void isr_changes_are_checked(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3, 4);
    ASK_ISR(w, 2, 3);
    fence(w, 2);
    beat(w, 2, 0);
    ASK_ISR(w, 3, 2);
    assert_partition(w, 3, "3,2", "");
    const int32_t leader = p0(w)->leader_epoch, partition = p0(w)->partition_epoch;
    int32_t alien[] = {3, 5}, twice[] = {3, 2, 3}, without[] = {2}, good[] = {3, 2, 4};
    struct alter_partition_request_partition_data q = {9, leader + 1, alien, 2, NULL, 0, 2, partition + 1};
    assert_int_equal(ask(w, 2, q, 2), KERR_UNKNOWN_TOPIC_OR_PARTITION);
    q.partition_index = 0;
    assert_int_equal(ask(w, 2, q, 2), KERR_NOT_CONTROLLER); /* the leader knows of a newer controller */
    q.leader_epoch = leader - 1;
    assert_int_equal(ask(w, 2, q, 2), KERR_NOT_CONTROLLER);
    q.partition_epoch = partition - 1;
    assert_int_equal(ask(w, 2, q, 2), KERR_FENCED_LEADER_EPOCH);
    q.leader_epoch = leader;
    assert_int_equal(ask(w, 2, q, 2), KERR_INVALID_REQUEST); /* 3 leads */
    assert_int_equal(ask(w, 3, q, 2), KERR_INVALID_UPDATE_VERSION);
    q.partition_epoch = partition;
    assert_int_equal(ask(w, 3, q, 2), KERR_INVALID_REQUEST);
    q.new_isr = twice;
    q.new_isr_n = 3;
    assert_int_equal(ask(w, 3, q, 2), KERR_INVALID_REQUEST);
    q.new_isr = without;
    q.new_isr_n = 1;
    assert_int_equal(ask(w, 3, q, 2), KERR_INVALID_REQUEST);
    q.new_isr_n = 0;
    assert_int_equal(ask(w, 3, q, 2), KERR_INVALID_REQUEST);
    q.new_isr = good;
    q.new_isr_n = 3;
    assert_int_equal(ask(w, 3, q, 2), KERR_INVALID_REQUEST); /* there is no such recovery state */
    q.leader_recovery_state = 0;
    fence(w, 4);
    assert_int_equal(ask(w, 3, q, 2), KERR_INELIGIBLE_REPLICA);
    beat(w, 4, 0);
    assert_int_equal(ask(w, 3, q, 2), 0);
    assert_partition(w, 3, "3,2,4", "");
    /* Another topic, and a broker that is not registered with this epoch. */
    struct alter_partition_request_topic_data t = {{{7}}, &q, 1};
    struct alter_partition_request r = {3, image_broker(w->image, 3)->epoch, &t, 1};
    struct alter_partition_response a;
    controller_alter_partition(w->c, &w->x, 2, &r, &a, &w->records);
    assert_int_equal(a.topics[0].partitions[0].error_code, KERR_UNKNOWN_TOPIC_ID);
    r.broker_epoch--;
    controller_alter_partition(w->c, &w->x, 2, &r, &a, &w->records);
    assert_int_equal(a.error_code, KERR_STALE_BROKER_EPOCH);
    assert_int_equal(a.topics_n, 0);
}

/* the incarnation that the leader has seen fetch must be the one that is registered (KIP-903). */
static void a_late_isr_change_does_not_take_in_another_incarnation(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3);
    ASK_ISR(w, 2);
    struct alter_partition_request_broker_state proposed[] = {{2, image_broker(w->image, 2)->epoch},
                                                              {3, image_broker(w->image, 3)->epoch}};
    struct alter_partition_request_partition_data q = {.new_isr_with_epochs = proposed,
                                                       .new_isr_with_epochs_n = 2,
                                                       .partition_epoch = p0(w)->partition_epoch};
    controller_cut(w->c, 3, proposed[1].broker_epoch);
    controller_lost(w->c, &w->x, 3, proposed[1].broker_epoch, &w->records);
    commit(w);
    register_broker(w, 3, 2, -1);
    beat(w, 3, 0);
    assert_int_equal(ask(w, 2, q, 3), KERR_INELIGIBLE_REPLICA);
    proposed[1].broker_epoch = -1; /* the leader does not know it */
    assert_int_equal(ask(w, 2, q, 3), 0);
    assert_partition(w, 2, "2,3", "");
}

/* */
static void the_answer_is_the_state_after(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3);
    for (int i = 0; i < 2; i++) { /* the second time, nothing changes */
        struct alter_partition_response_partition_data a = ASK_ISR(w, 2);
        assert_int_equal(a.error_code, 0);
        assert_int_equal(a.leader_id, 2);
        assert_ids(a.isr, a.isr_n, "2");
        assert_int_equal(a.leader_epoch, p0(w)->leader_epoch);
        assert_int_equal(a.partition_epoch, p0(w)->partition_epoch);
        assert_epochs(w, 0, 1);
    }
}

/* ---- R-140 to R-143 ---- */

/* */
static void a_reassignment_ends_when_the_new_ones_are_in_sync(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3);
    assert_int_equal(REASSIGN(w, 4, 5), 0);
    assert_replicas(w, "4,5,2,3", "4,5", "2,3");
    assert_partition(w, 2, "2,3", "");
    assert_int_equal(ASK_ISR(w, 2, 3, 4).error_code, 0);
    assert_replicas(w, "4,5,2,3", "4,5", "2,3");
    assert_int_equal(ASK_ISR(w, 2, 3, 4, 5).error_code, KERR_NEW_LEADER_ELECTED);
    assert_replicas(w, "4,5", "", "");
    assert_partition(w, 4, "4,5", "");
    assert_true(uuid_equal(&partition_directories(p0(w))[1], &(struct uuid){{1, [15] = 5}}));
}

/* when replicas are only removed, all that remain must be in sync. */
static void fewer_replicas_wait_for_all(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3, 4, 5);
    ASK_ISR(w, 2, 4);
    REASSIGN(w, 3, 4);
    assert_replicas(w, "3,4,2,5", "", "2,5");
    ASK_ISR(w, 2, 4, 3);
    assert_replicas(w, "3,4", "", "");
    assert_partition(w, 3, "4,3", "");
}

/* */
static void a_reassignment_leaves_enough_in_sync(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3, 4);
    min_isr(w, "2");
    ASK_ISR(w, 2); /* 3 and 4 are behind */
    REASSIGN(w, 5, 3, 4);
    ASK_ISR(w, 2, 5);
    assert_replicas(w, "5,3,4,2", "5", "2"); /* 5 alone would not be enough */
    ASK_ISR(w, 2, 5, 3);
    assert_replicas(w, "5,3,4", "", "");
    assert_partition(w, 5, "5,3", "");
}

/* */
static void a_cancelled_reassignment_leaves_no_trace(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3);
    assert_int_equal(CANCEL(w), KERR_NO_REASSIGNMENT_IN_PROGRESS);
    REASSIGN(w, 4, 5);
    ASK_ISR(w, 2, 3, 4);
    assert_int_equal(CANCEL(w), 0);
    assert_replicas(w, "2,3", "", "");
    assert_partition(w, 2, "2,3", "");
    /* None of the old replicas is in sync any more. */
    REASSIGN(w, 4, 5);
    ASK_ISR(w, 2, 4);
    fence(w, 2);
    assert_partition(w, 4, "4", "");
    beat(w, 2, 0);
    assert_int_equal(CANCEL(w), KERR_INVALID_REPLICA_ASSIGNMENT);
    configure(w, CONFIG_TOPIC, "t", UNCLEAN, "true");
    assert_int_equal(CANCEL(w), 0);
    assert_replicas(w, "2,3", "", "");
    assert_partition(w, 2, "2", "");
}

/* */
static void the_newest_aim_counts(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 2, 3);
    REASSIGN(w, 4, 5);
    REASSIGN(w, 2, 3); /* back to the first ones */
    assert_replicas(w, "2,3", "", "");
    REASSIGN(w, 4, 5);
    REASSIGN(w, 4, 5, 2, 3); /* all of them */
    assert_replicas(w, "4,5,2,3", "4,5", "");
    ASK_ISR(w, 2, 3, 4, 5);
    assert_replicas(w, "4,5,2,3", "", "");
    REASSIGN(w, 2);
    assert_replicas(w, "2", "", "");
    REASSIGN(w, 3);
    REASSIGN(w, 4);
    assert_replicas(w, "4,2,3", "4", "2,3");
    ASK_ISR(w, 2, 4);
    assert_replicas(w, "4", "", "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        STORY(epochs_grow_with_changes),
        STORY(old_levels_need_more_epochs),
        STORY(without_elr_the_last_one_stays_in_sync),
        STORY(who_leaves_a_small_isr_stays_eligible),
        STORY(a_new_minimum_does_not_orphan_a_partition),
        STORY(a_clean_election_takes_the_next_in_order),
        STORY(the_last_leader_may_come_back),
        STORY(an_unclean_election_is_marked),
        STORY(unclean_elections_come_when_they_are_allowed),
        STORY(unclean_elections_come_later_too),
        STORY(preferred_leaders_come_back),
        STORY(isr_changes_are_checked),
        STORY(a_late_isr_change_does_not_take_in_another_incarnation),
        STORY(the_answer_is_the_state_after),
        STORY(a_reassignment_ends_when_the_new_ones_are_in_sync),
        STORY(fewer_replicas_wait_for_all),
        STORY(a_reassignment_leaves_enough_in_sync),
        STORY(a_cancelled_reassignment_leaves_no_trace),
        STORY(the_newest_aim_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
