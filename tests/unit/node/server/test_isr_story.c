/* What node 1 tells of changes in the metadata that are rare in a real cluster. tests/server/why_cases.py has
 * the others. The partition has the replicas 1, 2 and 3. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/arena.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/record.h"
#include "node/server/control/isr_story.h"
#include "node/server/node.h"
#include "node/server/observe/events/event_log.h"

enum { AS_IT_IS = -2 };

static const struct uuid topic = {{7}};
static struct node node;
static struct record_list records;

static void publish(void) {
    struct image_delta *d = delta_begin(node.image);
    for (int32_t i = 0; i < records.n; i++)
        assert_int_equal(delta_replay(d, records.v[i].data, records.v[i].len, node.image->offset + 1 + i, 1),
                         0);
    delta_finish(d, 0);
    isr_story_apply(&node, NULL, d);
    image_unref(node.image);
    node.image = image_ref(d->after);
    delta_free(d);
    record_list_free(&records);
    record_list_init(&records);
}

static void add_broker(int32_t id, int64_t epoch, bool fenced) {
    struct register_broker_record b;
    register_broker_record_init(&b);
    b.broker_id = id;
    b.broker_epoch = epoch;
    b.fenced = fenced;
    record_add_register_broker(&records, 1, &b);
}

/* The lists are digits. */
static void add_change(int32_t leader, const char *isr, const char *elr, bool is_unclean) {
    struct partition_change_record c;
    int32_t in_sync[3], eligible[3];
    partition_change_record_init(&c);
    c.topic_id = topic;
    c.partition_id = 0;
    c.leader = leader;
    c.isr = in_sync;
    c.eligible_leader_replicas = eligible;
    for (c.isr_n = 0; isr[c.isr_n]; c.isr_n++) in_sync[c.isr_n] = isr[c.isr_n] - '0';
    for (c.eligible_leader_replicas_n = 0; *elr; elr++) eligible[c.eligible_leader_replicas_n++] = *elr - '0';
    if (is_unclean) c.leader_recovery_state = 1;
    record_add_partition_change(&records, 2, &c);
}

static int begin(void **state) {
    int32_t ids[] = {1, 2, 3};
    struct partition_record p;
    node.id = 1;
    node.broker_epoch = 1;
    node.event_log = event_log_create(1);
    node.image = image_empty();
    record_list_init(&records);
    for (int32_t id = 1; id <= 3; id++) add_broker(id, id, false);
    record_add_topic(&records, 0, &(struct topic_record){.name = KSTR("t"), .topic_id = topic});
    partition_record_init(&p);
    p.topic_id = topic;
    p.partition_id = 0;
    p.replicas = p.isr = ids;
    p.replicas_n = p.isr_n = 3;
    p.leader = 1;
    record_add_partition(&records, 0, &p);
    publish();
    return 0;
}

static int end(void **state) {
    record_list_free(&records);
    image_unref(node.image);
    event_log_free(node.event_log);
    return 0;
}

/* The newest event of that broker; cause NULL: there is none. */
static void assert_told(enum event_chapter chapter, int32_t broker, const char *cause, const char *words) {
    struct event_log_entry *v;
    struct arena a;
    int32_t n;
    arena_init(&a, 1 << 20);
    assert_true(event_log_read(node.event_log, chapter, KSTR_NULL, &a, &v, &n));
    while (n && v[n - 1].event.broker != broker) n--;
    assert_int_equal(n > 0, cause != NULL);
    if (n && cause) {
        struct kstr text = v[n - 1].event.text;
        assert_string_equal(v[n - 1].event.cause, cause);
        assert_non_null(strstr(arena_strndup(&a, text.s, (size_t)text.len), words));
    }
    arena_free(&a);
}

static void a_broker_that_registers_again_has_restarted(void **state) {
    add_change(AS_IT_IS, "13", "", false);
    add_broker(2, 20, true);
    publish();
    assert_told(EVENTS_REPLICA, 2, "restarted", "broker 2 left the ISR");
    assert_told(EVENTS_BROKER, 2, "restarted", "was started again");
    add_broker(2, 20, false);
    publish();
    assert_told(EVENTS_BROKER, 2, "up", "is serving");
}

static void lag_is_left_to_the_leader(void **state) {
    add_change(AS_IT_IS, "13", "", false);
    publish();
    assert_told(EVENTS_REPLICA, 2, NULL, NULL);
}

static void an_eligible_replica_is_elected(void **state) {
    add_change(NO_LEADER, "", "12", false);
    publish();
    add_change(1, "1", "2", false);
    publish();
    assert_told(EVENTS_REPLICA, 1, "in-sync", "has all committed records");
    assert_told(EVENTS_REPLICA, 2, NULL, NULL);
}

/* Without eligible replicas, the last one in sync stays in the ISR while it is fenced. */
static void an_unclean_election_passes_over_the_last_in_sync(void **state) {
    add_change(NO_LEADER, "2", "", false);
    add_broker(2, 2, true);
    publish();
    add_change(1, "1", "", true);
    publish();
    assert_told(EVENTS_REPLICA, 1, "in-sync", "may lack committed records");
    assert_told(EVENTS_REPLICA, 2, "unclean-election", "passed over");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_broker_that_registers_again_has_restarted, begin, end),
        cmocka_unit_test_setup_teardown(lag_is_left_to_the_leader, begin, end),
        cmocka_unit_test_setup_teardown(an_eligible_replica_is_elected, begin, end),
        cmocka_unit_test_setup_teardown(an_unclean_election_passes_over_the_last_in_sync, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
