/* Stories of classic groups: joining, rebalances, sessions, leaving. The expected results are those of the
 * reference's GroupMetadataManager. */
#include <stdio.h>
#include <string.h>

#include "node/coordinator/group/state.h"
#include "story.h"

/* A consumer is told to join again with the id that it gets. Then it waits for the group's initial delay, and
 * leads. */
static void first_member(void **state) {
    struct story *t = story_begin();
    struct ask *a = JOIN(t, .topics = "t");
    assert_error(a, MEMBER_ID_REQUIRED);
    assert_int_equal(strncmp(a->member, "client-", 7), 0);
    assert_int_equal(strlen(a->member), 7 + 36);
    assert_int_equal(a->generation, -1);
    assert_string_equal(a->protocol, "null");
    assert_int_equal(t->log_n, 1); /* the new group */

    struct ask *b = JOIN(t, .member = a->member, .topics = "t");
    story_pass(t, 2999);
    assert_pending(b);
    story_pass(t, 1);
    assert_ok(b);
    assert_int_equal(b->generation, 1);
    assert_string_equal(b->leader, a->member);
    assert_string_equal(b->protocol, "range");
    assert_string_equal(b->type, "consumer");
    assert_int_equal(b->members_n, 1);
    assert_int_equal(t->log_n, 1);

    struct ask *sync = story_sync(t, "g", b->member, 1, NULL);
    assert_ok(sync);
    assert_string_equal(sync->assignment, "");
    assert_int_equal(t->log_n, 2);
    story_end(t);
}

/* Before version 4, a member need not join twice; version 0 has no rebalance time-out. */
static void old_version_joins_at_once(void **state) {
    struct story *t = story_begin();
    struct ask *a = JOIN(t, .version_0 = true, .session_ms = 7000);
    assert_pending(a);
    story_pass(t, 3000);
    assert_ok(a);
    assert_string_equal(a->leader, a->member);
    story_end(t);
}

/* A member that joins during the initial delay extends it, up to the rebalance time-out. */
static void initial_delay_is_extended(void **state) {
    struct story *t = story_begin();
    char x[NAME], y[NAME];
    struct ask *a = story_new_member(t, "g", "t", x);
    story_pass(t, 2000);
    struct ask *b = story_new_member(t, "g", "t", y);
    story_pass(t, 1000); /* 3 s: y has joined, so wait again */
    assert_pending(a);
    story_pass(t, 2999);
    assert_pending(a);
    story_pass(t, 1);
    assert_ok(a);
    assert_ok(b);
    assert_int_equal(a->generation, 1);
    assert_int_equal(b->generation, 1);
    assert_int_equal(a->members_n, 2); /* the leader gets all members */
    assert_int_equal(b->members_n, 0); /* the follower gets none */
    assert_string_equal(b->leader, x);
    story_end(t);
}

/* A second member makes the first one rejoin, which learns of that from a heartbeat. Eager and cooperative
 * consumers differ only in their metadata. */
static void second_member_rebalances(void **state) {
    struct story *t = story_begin();
    char ids[1][NAME], y[NAME];
    story_stable(t, "g", 1, ids);
    assert_ok(story_heartbeat(t, "g", ids[0], NULL, 1));
    struct ask *b = story_new_member(t, "g", "t", y);
    assert_pending(b);
    assert_error(story_heartbeat(t, "g", ids[0], NULL, 1), REBALANCE_IN_PROGRESS);
    assert_ok(
        COMMIT(t, .member = ids[0], .generation = 1, .offset = 5)); /* it may still commit what it has read */
    struct ask *a = JOIN(t, .member = ids[0], .topics = "t");
    assert_ok(a);
    assert_ok(b);
    assert_int_equal(a->generation, 2);
    assert_int_equal(a->members_n, 2);
    assert_error(COMMIT(t, .member = ids[0], .generation = 2, .offset = 6), REBALANCE_IN_PROGRESS);

    struct ask *follower = story_sync(t, "g", y, 2, NULL);
    assert_pending(follower);
    char assignments[400];
    snprintf(assignments, sizeof assignments, "%s=left %s=right", ids[0], y);
    struct ask *leader = story_sync(t, "g", ids[0], 2, assignments);
    assert_ok(leader);
    assert_ok(follower);
    assert_string_equal(leader->assignment, "left");
    assert_string_equal(follower->assignment, "right");
    /* A repeated request gets the same response. */
    struct ask *again = story_sync(t, "g", y, 2, NULL);
    assert_string_equal(again->assignment, "right");
    struct ask *d = story_describe(t, "g", 5);
    assert_string_equal(d->state, "Stable");
    assert_string_equal(d->protocol, "range");
    assert_int_equal(d->members_n, 2);
    assert_string_equal(d->metadata[1], "right");
    story_end(t);
}

/* A member that does not rejoin within the rebalance time-out is removed, even the leader. */
static void rebalance_timeout(void **state) {
    struct story *t = story_begin();
    char ids[2][NAME], z[NAME];
    story_stable(t, "g", 2, ids);
    struct ask *c = story_new_member(t, "g", "t", z);
    struct ask *b = JOIN(t, .member = ids[1], .topics = "t");
    for (int i = 0; i < 10; i++) { /* the leader sends heartbeats, but does not rejoin */
        assert_error(story_heartbeat(t, "g", ids[0], NULL, 1), REBALANCE_IN_PROGRESS);
        story_pass(t, 6000);
    }
    assert_ok(b);
    assert_ok(c);
    assert_string_equal(b->leader, ids[1]);
    assert_int_equal(b->members_n, 2);
    assert_error(story_heartbeat(t, "g", ids[0], NULL, 1), UNKNOWN_MEMBER_ID);
    story_end(t);
}

static void session_expires(void **state) {
    struct story *t = story_begin();
    char ids[2][NAME];
    story_stable(t, "g", 2, ids);
    story_pass(t, 6000);
    assert_ok(story_heartbeat(t, "g", ids[0], NULL, 1));
    story_pass(t, 5000); /* the last heartbeat of ids[1] was 11 s ago */
    assert_error(story_heartbeat(t, "g", ids[0], NULL, 1), REBALANCE_IN_PROGRESS);
    struct ask *a = JOIN(t, .member = ids[0], .topics = "t");
    assert_ok(a);
    assert_int_equal(a->generation, 2);
    assert_int_equal(a->members_n, 1);
    story_end(t);
}

/* The last member's session expires: the group is empty, and a record says so. */
static void everybody_expires(void **state) {
    struct story *t = story_begin();
    char ids[1][NAME];
    story_stable(t, "g", 1, ids);
    int before = t->log_n;
    story_pass(t, 10000);
    assert_int_equal(t->log_n, before + 1);
    struct ask *d = story_describe(t, "g", 5);
    assert_string_equal(d->state, "Empty");
    assert_string_equal(d->type, "consumer");
    assert_string_equal(d->protocol, "");
    story_restart(t);
    assert_string_equal(story_describe(t, "g", 5)->state, "Empty");
    char again[NAME];
    struct ask *a = story_new_member(t, "g", "t", again);
    story_pass(t, 3000);
    assert_ok(a);
    assert_int_equal(a->generation, 3); /* 1 stable, 2 empty */
    story_end(t);
}

/* If a member id was given out but is not used, it delays the group only for one session time-out. */
static void pending_member_holds_rebalance(void **state) {
    struct story *t = story_begin();
    char ids[1][NAME];
    story_stable(t, "g", 1, ids);
    assert_error(JOIN(t, .topics = "t", .session_ms = 8000), MEMBER_ID_REQUIRED);
    struct ask *a = JOIN(t, .member = ids[0], .topics = "t");
    assert_pending(a); /* waits for the member that has not joined yet */
    story_pass(t, 7999);
    assert_pending(a);
    story_pass(t, 1);
    assert_ok(a);
    assert_int_equal(a->members_n, 1);
    story_end(t);
}

/* Members that never send SyncGroup are removed after the rebalance timeout. */
static void sync_timeout(void **state) {
    struct story *t = story_begin();
    char x[NAME], y[NAME];
    struct ask *a = story_new_member(t, "g", "t", x), *b = story_new_member(t, "g", "t", y);
    story_pass(t, 6000);
    assert_ok(a);
    assert_ok(b);
    struct ask *follower = story_sync(t, "g", y, 1, NULL);
    for (int i = 0; i < 9; i++) {
        story_pass(t, 6000);
        assert_ok(story_heartbeat(t, "g", x, NULL, 1));
    }
    assert_pending(follower);
    story_pass(t, 6000);
    assert_error(follower, REBALANCE_IN_PROGRESS);
    struct ask *again = JOIN(t, .member = y, .topics = "t");
    assert_ok(again);
    assert_string_equal(again->leader, y);
    assert_int_equal(again->members_n, 1);
    story_end(t);
}

static void leaving(void **state) {
    struct story *t = story_begin();
    char ids[2][NAME];
    story_stable(t, "g", 2, ids);
    struct ask *left = story_leave(t, "g", ids[1], NULL, 5);
    assert_ok(left);
    assert_int_equal(left->errors[0], KERR_NONE);
    assert_error(story_heartbeat(t, "g", ids[0], NULL, 1), REBALANCE_IN_PROGRESS);
    struct ask *a = JOIN(t, .member = ids[0], .topics = "t");
    assert_int_equal(a->members_n, 1);
    assert_ok(story_sync(t, "g", ids[0], 2, NULL));
    assert_ok(story_leave(t, "g", ids[0], NULL, 0));
    assert_string_equal(story_describe(t, "g", 5)->state, "Empty");
    assert_error(story_leave(t, "g", ids[0], NULL, 2), UNKNOWN_MEMBER_ID);
    assert_int_equal(story_leave(t, "g", ids[0], NULL, 3)->errors[0], KERR_UNKNOWN_MEMBER_ID);
    /* A group that does not exist has no members. Old versions get the error at the top level. */
    assert_error(story_leave(t, "none", "m", NULL, 2), UNKNOWN_MEMBER_ID);
    struct ask *none = story_leave(t, "none", "m", NULL, 5);
    assert_ok(none);
    assert_int_equal(none->errors[0], KERR_UNKNOWN_MEMBER_ID);
    assert_error(story_leave(t, "", "m", NULL, 5), INVALID_GROUP_ID);
    story_end(t);
}

/* If a member joins again with the same metadata, it gets the current generation. */
static void rejoining_without_change(void **state) {
    struct story *t = story_begin();
    char ids[2][NAME];
    story_stable(t, "g", 2, ids);
    struct ask *follower = JOIN(t, .member = ids[1], .topics = "t");
    assert_ok(follower);
    assert_int_equal(follower->generation, 1);
    struct ask *changed = JOIN(t, .member = ids[1], .topics = "t u");
    assert_pending(changed);
    struct ask *leader = JOIN(t, .member = ids[0], .topics = "t");
    assert_ok(changed);
    assert_int_equal(leader->generation, 2);
    /* Its response may have been lost, so in CompletingRebalance it gets the same one again. */
    struct ask *again = JOIN(t, .member = ids[0], .topics = "t");
    assert_ok(again);
    assert_int_equal(again->members_n, 2);
    struct ask *sync = story_sync(t, "g", ids[1], 2, NULL);
    assert_pending(sync);
    struct ask *other =
        JOIN(t, .member = ids[0], .topics = "v"); /* new topics while the other waits for its assignment */
    assert_error(sync, REBALANCE_IN_PROGRESS);
    assert_pending(other);
    story_end(t);
}

/* A leader that joins again forces a rebalance. */
static void leader_rejoins(void **state) {
    struct story *t = story_begin();
    char ids[2][NAME];
    story_stable(t, "g", 2, ids);
    assert_pending(JOIN(t, .member = ids[0], .topics = "t"));
    assert_error(story_heartbeat(t, "g", ids[1], NULL, 1), REBALANCE_IN_PROGRESS);
    assert_error(story_sync(t, "g", ids[1], 1, NULL), REBALANCE_IN_PROGRESS);
    story_end(t);
}

static void wrong_requests(void **state) {
    struct story *t = story_begin();
    char ids[1][NAME];
    story_stable(t, "g", 1, ids);
    assert_error(JOIN(t, .group = ""), INVALID_GROUP_ID);
    assert_error(JOIN(t, .session_ms = 5999), INVALID_SESSION_TIMEOUT);
    assert_error(JOIN(t, .session_ms = 1800001), INVALID_SESSION_TIMEOUT);
    assert_error(JOIN(t, .member = "nobody"), UNKNOWN_MEMBER_ID);
    assert_error(JOIN(t, .group = "new", .member = "nobody"), UNKNOWN_MEMBER_ID);
    assert_error(JOIN(t, .protocols = "sticky"), INCONSISTENT_GROUP_PROTOCOL);
    assert_error(JOIN(t, .type = "connect"), INCONSISTENT_GROUP_PROTOCOL);
    assert_error(JOIN(t, .group = "new", .protocols = ""), INCONSISTENT_GROUP_PROTOCOL);
    assert_error(story_sync(t, "g", ids[0], 7, NULL), ILLEGAL_GENERATION);
    assert_error(story_sync(t, "g", "nobody", 1, NULL), UNKNOWN_MEMBER_ID);
    assert_error(story_sync(t, "none", "nobody", 1, NULL), UNKNOWN_MEMBER_ID);
    assert_error(story_sync(t, "", "nobody", 1, NULL), INVALID_GROUP_ID);
    assert_error(story_heartbeat(t, "g", ids[0], NULL, 0), ILLEGAL_GENERATION);
    assert_error(story_heartbeat(t, "g", "nobody", NULL, 1), UNKNOWN_MEMBER_ID);
    assert_error(story_heartbeat(t, "none", "nobody", NULL, 1), UNKNOWN_MEMBER_ID);
    assert_error(story_heartbeat(t, "", "nobody", NULL, 1), INVALID_GROUP_ID);
    story_end(t);
}

/* The protocol that all members support and most prefer. Ties are decided by the reference's hash table. */
static void protocol_vote(void **state) {
    struct story *t = story_begin();
    struct ask *a = JOIN(t, .version = 3, .protocols = "range roundrobin sticky");
    struct ask *b = JOIN(t, .version = 3, .protocols = "roundrobin range");
    struct ask *c = JOIN(t, .version = 3, .protocols = "roundrobin range");
    story_pass(t, 6000);
    assert_string_equal(a->protocol, "roundrobin");
    assert_string_equal(b->protocol, "roundrobin");
    assert_ok(c);
    struct ask *d = JOIN(t, .group = "tie", .version = 3, .protocols = "roundrobin range");
    struct ask *e = JOIN(t, .group = "tie", .version = 3, .protocols = "range roundrobin");
    story_pass(t, 6000);
    assert_ok(d);
    assert_ok(e);
    assert_string_equal(d->protocol, "range"); /* bucket 9 of the table; "roundrobin" is in 10 */
    story_end(t);
}

/* A member that lists a protocol twice supports it once: no member may join with a protocol that the others
 * do not support. */
static void protocol_named_twice(void **state) {
    struct story *t = story_begin();
    struct ask *a = JOIN(t, .version = 3, .protocols = "range range");
    struct ask *b = JOIN(t, .version = 3, .protocols = "roundrobin range roundrobin");
    assert_error(JOIN(t, .version = 3, .protocols = "roundrobin"), INCONSISTENT_GROUP_PROTOCOL);
    story_pass(t, 6000);
    assert_ok(a);
    assert_ok(b);
    assert_string_equal(b->protocol, "range");
    story_end(t);
}

static void group_max_size(void **state) {
    struct story *t = story_begin();
    char ids[2][NAME];
    t->config.classic.max_size = 2;
    story_stable(t, "g", 2, ids);
    struct ask *third = JOIN(t, .topics = "t");
    assert_error(third, GROUP_MAX_SIZE_REACHED);
    assert_string_equal(third->member, "");
    assert_pending(JOIN(t, .member = ids[0], .topics = "t")); /* existing members may stay */
    story_end(t);
}

/* If a loaded group exceeds the limit, the members that rejoin last are removed. */
static void group_max_size_lowered(void **state) {
    struct story *t = story_begin();
    char ids[3][NAME];
    story_stable(t, "g", 3, ids);
    t->config.classic.max_size = 2;
    story_restart(t);
    assert_string_equal(story_describe(t, "g", 5)->state, "PreparingRebalance");
    struct ask *a = JOIN(t, .member = ids[0], .topics = "t"), *b = JOIN(t, .member = ids[1], .topics = "t");
    assert_error(JOIN(t, .member = ids[2], .topics = "t"), GROUP_MAX_SIZE_REACHED);
    story_pass(t, 60000);
    assert_ok(a);
    assert_ok(b);
    assert_int_equal(a->members_n, 2);
    story_end(t);
}

/* A new member that waits in a long rebalance is removed after five minutes, because its client may be
 * gone. */
static void new_member_timeout(void **state) {
    struct story *t = story_begin();
    char ids[1][NAME];
    struct ask *first = JOIN(t, .topics = "t", .version = 3, .rebalance_ms = 400000, .session_ms = 500000);
    story_pass(t, 3000);
    assert_ok(story_sync(t, "g", first->member, 1, NULL));
    struct ask *b = story_new_member(t, "g", "t", ids[0]);
    story_pass(t, 299999);
    assert_pending(b);
    story_pass(t, 1);
    assert_error(b, UNKNOWN_MEMBER_ID);
    assert_string_equal(b->member, "");
    story_end(t);
}

/* If a write fails, the waiting members get an error. */
static void writes_fail(void **state) {
    struct story *t = story_begin();
    char x[NAME];
    t->append_error = KERR_NOT_ENOUGH_REPLICAS;
    struct ask *lost = JOIN(t, .version = 3, .topics = "t");
    assert_error(lost, COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(group_shard_groups(t->shard), 0);
    t->append_error = KERR_NONE;
    struct ask *a = story_new_member(t, "g", "t", x);
    story_pass(t, 3000);
    assert_ok(a);
    t->append_error = KERR_NOT_LEADER_OR_FOLLOWER;
    struct ask *sync = story_sync(t, "g", x, 1, NULL);
    assert_error(sync, NOT_COORDINATOR);
    assert_string_equal(story_describe(t, "g", 5)->state, "PreparingRebalance");
    t->append_error = KERR_NONE;
    struct ask *b = JOIN(t, .member = x, .topics = "t");
    assert_ok(b);
    assert_int_equal(b->generation, 2);
    t->append_error = KERR_KAFKA_STORAGE_ERROR;
    assert_int_equal(COMMIT(t, .generation = -1, .group = "other")->error, KERR_KAFKA_STORAGE_ERROR);
    assert_int_equal(t->shard->offsets_n, 0);
    story_end(t);
}

/* An assignment takes effect only when it is committed. If a rebalance begins before that, the assignment is
 * dropped. */
static void commit_is_slow(void **state) {
    struct story *t = story_begin();
    char x[NAME];
    struct ask *a = story_new_member(t, "g", "t", x);
    story_pass(t, 3000);
    assert_ok(a);
    t->hold = true;
    struct ask *sync = story_sync(t, "g", x, 1, NULL);
    assert_pending(sync);
    assert_string_equal(story_describe(t, "g", 5)->state, "CompletingRebalance");
    story_commit(t, KERR_NONE);
    assert_ok(sync);
    assert_string_equal(story_describe(t, "g", 5)->state, "Stable");

    assert_ok(JOIN(t, .member = x, .topics = "t"));
    t->hold = true;
    struct ask *second = story_sync(t, "g", x, 2, NULL);
    struct ask *join = JOIN(t, .member = x, .topics = "u");
    assert_error(second, REBALANCE_IN_PROGRESS);
    assert_ok(join);
    story_commit(t, KERR_NONE);
    assert_string_equal(story_describe(t, "g", 5)->state, "CompletingRebalance");
    assert_int_equal(join->generation, 3);
    story_end(t);
}

/* The leader asks twice, with another assignment, before the first one is committed: the next coordinator
 * reads what the members were told. */
static void leader_assigns_twice(void **state) {
    struct story *t = story_begin();
    char ids[2][NAME], one[3 * NAME], other[3 * NAME];
    story_stable(t, "g", 2, ids);
    struct ask *a = JOIN(t, .member = ids[0], .topics = "t"), *b = JOIN(t, .member = ids[1], .topics = "t");
    assert_ok(a);
    assert_ok(b);
    snprintf(one, sizeof one, "%s=left %s=right", ids[0], ids[1]);
    snprintf(other, sizeof other, "%s=right %s=left", ids[0], ids[1]);
    t->hold = true;
    struct ask *first = story_sync(t, "g", ids[0], a->generation, one);
    struct ask *again = story_sync(t, "g", ids[0], a->generation, other);
    struct ask *member = story_sync(t, "g", ids[1], a->generation, NULL);
    assert_error(first, REBALANCE_IN_PROGRESS);
    story_commit(t, KERR_NONE);
    assert_string_equal(again->assignment, "left");
    assert_string_equal(member->assignment, "right");
    story_restart(t);
    assert_string_equal(story_sync(t, "g", ids[1], a->generation, NULL)->assignment, "right");
    story_end(t);
}

/* After a restart members continue as before. */
static void survives_restart(void **state) {
    struct story *t = story_begin();
    char ids[3][NAME];
    story_stable(t, "g", 3, ids);
    story_restart(t);
    struct ask *d = story_describe(t, "g", 6);
    assert_string_equal(d->state, "Stable");
    assert_int_equal(d->members_n, 3);
    for (int i = 0; i < 3; i++) {
        char expected[NAME];
        snprintf(expected, sizeof expected, "for-%d", i);
        assert_string_equal(d->metadata[i], expected);
        assert_ok(story_heartbeat(t, "g", ids[i], NULL, 1));
    }
    story_pass(t, 10001);
    assert_string_equal(story_describe(t, "g", 6)->state, "Empty");
    story_end(t);
}

/* The leader names a member twice. What counts is what the member is told, also after a restart. */
static void leader_names_a_member_twice(void **state) {
    struct story *t = story_begin();
    char id[NAME], assignments[200];
    assert_pending(story_new_member(t, "g", "t", id));
    story_pass(t, 3000);
    snprintf(assignments, sizeof assignments, "%s=one %s=two", id, id);
    assert_string_equal(story_sync(t, "g", id, 1, assignments)->assignment, "two");
    story_restart(t);
    assert_string_equal(story_describe(t, "g", 6)->metadata[0], "two");
    story_end(t);
}

/* While an assignment waits for its commit, its group is deleted and another one has the id, also in
 * generation 1. It has nothing to do with that assignment. */
static void another_group_with_the_id(void **state) {
    struct story *t = story_begin();
    char a[NAME], b[NAME];
    assert_pending(story_new_member(t, "g", "t", a));
    story_pass(t, 3000);
    t->hold = true;
    struct ask *sync = story_sync(t, "g", a, 1, NULL);
    struct ask *left = story_leave(t, "g", a, NULL, 5);
    assert_error(sync, UNKNOWN_MEMBER_ID);
    struct ask *deleted = story_delete(t, "g");
    struct ask *join = story_new_member(t, "g", "t", b);
    story_pass(t, 3000);
    assert_ok(join);
    assert_int_equal(join->generation, 1);
    story_commit(t, KERR_NONE);
    assert_ok(left);
    assert_ok(deleted);
    assert_string_equal(story_describe(t, "g", 6)->state, "CompletingRebalance");
    assert_ok(story_sync(t, "g", b, 1, NULL));
    assert_string_equal(story_describe(t, "g", 6)->state, "Stable");
    story_end(t);
}

/* A member's id begins with its instance id or client id. With the rest it could be longer than a string may
 * be, and then the group could not be written. */
static void member_id_would_be_too_long(void **state) {
    struct story *t = story_begin();
    static char instance[INT16_MAX - 10];
    char id[NAME];
    memset(instance, 'i', sizeof instance - 1);
    assert_pending(story_new_member(t, "g", "t", id));
    assert_error(JOIN(t, .instance = instance, .topics = "t"), UNKNOWN_SERVER_ERROR);
    story_pass(t, 3000);
    assert_ok(story_sync(t, "g", id, 1, NULL));
    story_end(t);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(first_member),
        cmocka_unit_test(old_version_joins_at_once),
        cmocka_unit_test(initial_delay_is_extended),
        cmocka_unit_test(second_member_rebalances),
        cmocka_unit_test(rebalance_timeout),
        cmocka_unit_test(session_expires),
        cmocka_unit_test(everybody_expires),
        cmocka_unit_test(pending_member_holds_rebalance),
        cmocka_unit_test(sync_timeout),
        cmocka_unit_test(leaving),
        cmocka_unit_test(rejoining_without_change),
        cmocka_unit_test(leader_rejoins),
        cmocka_unit_test(wrong_requests),
        cmocka_unit_test(protocol_vote),
        cmocka_unit_test(protocol_named_twice),
        cmocka_unit_test(group_max_size),
        cmocka_unit_test(group_max_size_lowered),
        cmocka_unit_test(new_member_timeout),
        cmocka_unit_test(writes_fail),
        cmocka_unit_test(commit_is_slow),
        cmocka_unit_test(leader_assigns_twice),
        cmocka_unit_test(survives_restart),
        cmocka_unit_test(leader_names_a_member_twice),
        cmocka_unit_test(another_group_with_the_id),
        cmocka_unit_test(member_id_would_be_too_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
