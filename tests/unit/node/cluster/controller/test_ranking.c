/* Maintenance and preferred racks: rules of src/node/replication.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "api/elect_leaders.h"
#include "kafka/config/leadership.h"

#include "world.h"

enum { PREFERRED = 0, GATHER_MS = 4000, NOTICE_MS = 1000, LATER_MS = 100 };

/* Brokers 2 and 3 are in rack a, 4 and 5 in b, and 6 in c. Broker 1 has no rack. */
static struct world *with_racks(void **state) {
    static const char *const racks[] = {[2] = "a", "a", "b", "b", "c"};
    struct world *w = *state;
    for (int32_t id = 2; id <= 6; id++) {
        struct broker_registration_request r = registration(w, id, 1, -1);
        r.rack = kstr_of(racks[id]);
        assert_int_equal(try_register(w, &r), 0);
        beat(w, id, 0);
    }
    return w;
}

static void set_maintenance(struct world *w, int32_t broker, bool is_on) {
    char key[MAINTENANCE_KEY_MAX];
    configure(w, CONFIG_BROKER, "", maintenance_key(broker, key), is_on ? "1" : NULL);
}

static void prefer(struct world *w, const char *racks) {
    configure(w, CONFIG_TOPIC, "t", LEADER_RACKS_KEY, racks);
}

/* Waits for the notice, does what is due then, which must be `records`, and checks the leader. */
static void assert_leader_soon(struct world *w, int32_t records, int32_t leader) {
    if (records) assert_true(controller_due_ms(w->c) <= w->x.mono_ms);
    assert_int_equal(pass(w, 0), 0);
    assert_int_equal(pass(w, NOTICE_MS - 1), 0);
    assert_int_equal(pass(w, 1), records);
    assert_int_equal(p0(w)->leader, leader);
}

static int16_t elect_preferred(struct world *w) {
    struct elect_leaders_request_topic_partitions t = {KSTR("t"), &(int32_t){0}, 1};
    struct elect_leaders_request q = {
        .election_type = PREFERRED, .topic_partitions = &t, .topic_partitions_n = 1};
    struct elect_leaders_response a;
    controller_elect_leaders(w->c, &w->x, &q, &a, &w->records);
    commit(w);
    return a.replica_election_results[0].partition_result[0].error_code;
}

static void fail_over(struct world *w) {
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_int_equal(w->records.n, 0);
}

/* ---- the ranking itself ---- */

static void ranks_follow_the_list(void **state) {
    assert_int_equal(leader_rank(0, KSTR("a"), KSTR_NULL), 0);
    assert_int_equal(leader_rank(0, KSTR_NULL, KSTR("")), 0);
    assert_int_equal(leader_rank(0, KSTR("b c"), KSTR(" a ,, b c ,d")), 1);
    assert_int_equal(leader_rank(0, KSTR("b"), KSTR("a,bb")), 2);
    assert_int_equal(leader_rank(0, KSTR_NULL, KSTR("a,bb")), 2);
    assert_true(leader_rank(DEMOTED_FOR_MAINTENANCE, KSTR("a"), KSTR("a,b")) >
                leader_rank(0, KSTR("z"), KSTR("a,b")));

    assert_int_equal(maintenance_broker_of("ottla.maintenance.12"), 12);
    assert_int_equal(maintenance_broker_of("ottla.maintenance.012"), -1);
    assert_int_equal(maintenance_broker_of("ottla.maintenance."), -1);
}

/* ---- maintenance ---- */

static void a_broker_in_maintenance_hands_over_and_takes_back(void **state) {
    struct world *w = with_racks(state);
    TOPIC_ON(w, 2, 4, 6);
    set_maintenance(w, 2, true);
    assert_leader_soon(w, 1, 4);
    assert_partition(w, 4, "2,4,6", "");
    assert_ids(p0(w)->replicas, p0(w)->replicas_n, "2,4,6");
    assert_int_equal(elect_preferred(w), KERR_ELECTION_NOT_NEEDED);

    set_maintenance(w, 2, false);
    assert_leader_soon(w, 1, 2);
    assert_int_equal(pass(w, LATER_MS), 0);
}

static void it_leads_only_where_nobody_else_can(void **state) {
    struct world *w = with_racks(state);
    set_maintenance(w, 2, true);
    TOPIC_ON(w, 2, 4, 6);
    assert_int_equal(p0(w)->leader, 4);
    fence(w, 4);
    assert_int_equal(p0(w)->leader, 6);
    beat(w, 6, WANTS_SHUTDOWN);
    assert_partition(w, 2, "2", "");

    beat(w, 4, 0);
    ASK_ISR(w, 2, 4);
    assert_leader_soon(w, 1, 4);
}

static void a_new_controller_finishes_the_handover(void **state) {
    struct world *w = with_racks(state);
    TOPIC_ON(w, 2, 4, 6);
    set_maintenance(w, 2, true);
    fail_over(w);
    assert_leader_soon(w, 1, 4);

    prefer(w, "c");
    fail_over(w);
    assert_leader_soon(w, 1, 6);
}

static void a_partition_that_is_noted_twice_changes_once(void **state) {
    struct world *w = with_racks(state);
    TOPIC_ON(w, 2, 4, 6);
    set_maintenance(w, 2, true);
    prefer(w, "c");
    assert_leader_soon(w, 1, 6);
    assert_int_equal(p0(w)->leader_epoch, 1);
}

static void unregistering_ends_the_maintenance(void **state) {
    struct world *w = with_racks(state);
    set_maintenance(w, 2, true);
    assert_int_equal(controller_unregister_broker(w->c, 2, &w->records), 0);
    commit(w);
    assert_null(image_config(w->image, CONFIG_BROKER, "", "ottla.maintenance.2"));
}

/* ---- racks ---- */

static void leaders_follow_the_racks_and_return(void **state) {
    struct world *w = with_racks(state);
    TOPIC_ON(w, 6, 4, 2);
    prefer(w, "a,b");
    assert_leader_soon(w, 1, 2);
    fence(w, 2);
    assert_int_equal(p0(w)->leader, 4);
    assert_int_equal(elect_preferred(w), KERR_PREFERRED_LEADER_NOT_AVAILABLE);

    beat(w, 2, 0);
    ASK_ISR(w, 6, 4, 2);
    assert_int_equal(controller_due_ms(w->c), w->x.mono_ms + GATHER_MS);
    assert_int_equal(pass(w, GATHER_MS - 1), 0);
    assert_int_equal(pass(w, 1), 0);
    assert_int_equal(pass(w, NOTICE_MS), 1);
    assert_int_equal(p0(w)->leader, 2);

    prefer(w, NULL);
    assert_leader_soon(w, 1, 6);
}

static void a_leader_does_not_give_way_to_its_equal(void **state) {
    struct world *w = with_racks(state);
    TOPIC_ON(w, 2, 4, 5);
    prefer(w, "a,b");
    fence(w, 2);
    fence(w, 4);
    beat(w, 4, 0);
    ASK_ISR(w, 5, 4);
    assert_int_equal(elect_preferred(w), KERR_PREFERRED_LEADER_NOT_AVAILABLE);
    assert_int_equal(pass(w, GATHER_MS), 0);
    assert_int_equal(p0(w)->leader, 5);
}

static void the_default_counts_for_topics_without_their_own(void **state) {
    struct world *w = with_racks(state);
    configure(w, CONFIG_BROKER, "", LEADER_RACKS_KEY, "b");
    TOPIC_ON(w, 2, 4, 6);
    assert_leader_soon(w, 0, 4);
    configure(w, CONFIG_BROKER, "", LEADER_RACKS_KEY, "c");
    assert_leader_soon(w, 1, 6);

    prefer(w, "");
    assert_leader_soon(w, 1, 2);
    configure(w, CONFIG_BROKER, "", LEADER_RACKS_KEY, "b");
    assert_leader_soon(w, 0, 2);
}

static void maintenance_outweighs_the_racks(void **state) {
    struct world *w = with_racks(state);
    TOPIC_ON(w, 6, 4, 2);
    prefer(w, "a,b");
    set_maintenance(w, 2, true);
    assert_leader_soon(w, 1, 4);
}

/* The command for it puts the replica with the most records first. */
static void an_unclean_election_ignores_the_ranking(void **state) {
    struct world *w = with_racks(state);
    TOPIC_ON(w, 6, 4, 2);
    prefer(w, "a,b");
    assert_leader_soon(w, 1, 2);
    ASK_ISR(w, 2);
    configure(w, CONFIG_TOPIC, "t", "unclean.leader.election.enable", "true");
    fence(w, 2);
    assert_int_equal(p0(w)->leader, 6);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranks_follow_the_list),
        STORY(a_broker_in_maintenance_hands_over_and_takes_back),
        STORY(it_leads_only_where_nobody_else_can),
        STORY(a_new_controller_finishes_the_handover),
        STORY(a_partition_that_is_noted_twice_changes_once),
        STORY(unregistering_ends_the_maintenance),
        STORY(leaders_follow_the_racks_and_return),
        STORY(a_leader_does_not_give_way_to_its_equal),
        STORY(the_default_counts_for_topics_without_their_own),
        STORY(maintenance_outweighs_the_racks),
        STORY(an_unclean_election_ignores_the_ranking),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
