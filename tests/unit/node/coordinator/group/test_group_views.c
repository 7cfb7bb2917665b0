/* Descriptions and lists of groups tell at once what is committed, also while the log cannot be replicated.
 * What the reference answers: the reads at lastCommittedOffset of GroupCoordinatorService. */
#include <string.h>

#include "node/coordinator/group/state.h"
#include "story.h"

/* A member joins, and the log is not replicated: the group is told as it was. */
static void consumer_group(void **state) {
    struct story *t = story_begin();
    story_topic(t, "t", 2);
    assert_ok(BEAT(t, .member = "a", .topics = "t"));
    story_commit_log(t);
    struct ask *d = story_describe_consumer(t, "g");
    assert_int_equal(d->members_n, 1);
    assert_string_equal(d->metadata[0], "t:0,1");
    assert_ok(BEAT(t, .member = "b", .topics = "t"));
    assert_told_committed(t);
    assert_ok(BEAT(t, .member = "a", .epoch = 2, .owned = "t:0,1"));
    assert_told_committed(t);
    assert_ok(BEAT(t, .member = "a", .epoch = -1));
    assert_told_committed(t);
    story_commit_log(t);
    d = story_describe_consumer(t, "g");
    assert_int_equal(d->members_n, 1);
    assert_string_equal(d->members[0], "b");
    story_end(t);
}

/* Each change on its own, as far as the log is committed. */
static void change_by_change(void **state) {
    struct story *t = story_begin();
    story_topic(t, "t", 2);
    group_shard_committed(t->shard, 0);
    assert_error(story_describe_consumer(t, "g"), GROUP_ID_NOT_FOUND);
    assert_ok(BEAT(t, .member = "a", .topics = "t"));
    int64_t first = t->log_n;
    assert_ok(BEAT(t, .member = "b", .topics = "t"));
    assert_error(story_describe_consumer(t, "g"), GROUP_ID_NOT_FOUND);
    assert_int_equal(story_list(t, NULL, NULL)->members_n, 0);
    group_shard_committed(t->shard, first);
    assert_int_equal(story_describe_consumer(t, "g")->members_n, 1);
    assert_int_equal(story_describe_consumer(t, "g")->generation, 2);
    group_shard_committed(t->shard, t->log_n);
    assert_int_equal(story_describe_consumer(t, "g")->members_n, 2);
    assert_int_equal(story_describe_consumer(t, "g")->generation, 3);
    assert_null(t->shard->changes);
    story_end(t);
}

static void share_group(void **state) {
    struct story *t = story_begin();
    story_topic(t, "t", 2);
    assert_ok(SHARE(t, .member = "a", .topics = "t"));
    story_share_states(t, "g", "t:0,1", true);
    assert_ok(SHARE(t, .member = "a", .epoch = 2));
    story_commit_log(t);
    assert_int_equal(story_describe_share(t, "g")->members_n, 1);
    assert_ok(SHARE(t, .member = "b", .topics = "t"));
    assert_told_committed(t);
    assert_ok(SHARE(t, .member = "a", .epoch = -1));
    assert_told_committed(t);
    assert_ok(SHARE(t, .member = "b", .epoch = -1));
    assert_ok(story_delete(t, "g"));
    assert_told_committed(t);
    story_commit_log(t);
    assert_error(story_describe_share(t, "g"), GROUP_ID_NOT_FOUND);
    assert_int_equal(group_shard_groups(t->shard), 0);
    story_end(t);
}

static void streams_group(void **state) {
    struct story *t = story_begin();
    story_topic(t, "t", 4);
    assert_ok(STREAM(t, .member = "a", .sources = "t"));
    story_commit_log(t);
    assert_non_null(strstr(t->told, "\"Stable\""));
    assert_ok(STREAM(t, .member = "b", .sources = "t"));
    assert_told_committed(t);
    assert_ok(STREAM(t, .member = "a", .epoch = 2, .active = "0,1,2,3"));
    assert_ok(STREAM(t, .member = "a", .epoch = 2, .active = "0,1"));
    assert_told_committed(t);
    assert_ok(STREAM(t, .member = "a", .epoch = -1));
    assert_ok(STREAM(t, .member = "b", .epoch = -1));
    assert_ok(story_delete(t, "g"));
    assert_told_committed(t);
    story_end(t);
}

/* A classic group is there when its first record is committed; until then an empty consumer group that gave
 * way to it is. */
static void classic_group(void **state) {
    struct story *t = story_begin();
    story_commit_log(t);
    t->hold = true;
    JOIN(t, .topics = "t");
    assert_string_equal(story_describe(t, "g", 5)->state, "Dead");
    assert_error(story_describe(t, "g", 6), GROUP_ID_NOT_FOUND);
    assert_told_committed(t);
    story_commit(t, KERR_NONE);
    assert_string_equal(story_describe(t, "g", 6)->state, "Empty");
    assert_ok(story_delete(t, "g"));
    assert_string_equal(story_describe(t, "g", 6)->state, "Empty");
    group_shard_committed(t->shard, t->log_n);
    assert_error(story_describe(t, "g", 6), GROUP_ID_NOT_FOUND);

    assert_ok(BEAT(t, .member = "a", .topics = "t"));
    assert_ok(BEAT(t, .member = "a", .epoch = -1));
    story_commit_log(t);
    t->hold = true;
    JOIN(t, .topics = "t");
    assert_told_committed(t);
    assert_string_equal(story_describe_consumer(t, "g")->state, "Empty");
    story_commit(t, KERR_NONE);
    assert_string_equal(story_list(t, NULL, NULL)->type, "classic");
    story_end(t);
}

/* A classic group of one member becomes a consumer group, and that one a classic group again. */
static void conversions(void **state) {
    struct story *t = story_begin();
    char id[NAME];
    story_topic(t, "t", 2);
    story_new_member(t, "g", "t", id);
    story_pass(t, 10000);
    assert_ok(story_sync_partitions(t, id, 1, (const int32_t[]){0, 1}, 2));
    story_commit_log(t);
    assert_ok(BEAT(t, .member = "b", .topics = "t"));
    assert_string_equal(story_describe(t, "g", 6)->state, "Stable");
    assert_string_equal(story_describe(t, "g", 6)->members[0], id);
    assert_told_committed(t);
    story_commit_log(t);
    assert_int_equal(story_describe_consumer(t, "g")->members_n, 2);
    assert_ok(BEAT(t, .member = "b", .epoch = -1));
    assert_told_committed(t);
    story_commit_log(t);
    assert_string_equal(story_describe(t, "g", 6)->state, "PreparingRebalance");
    story_end(t);
}

/* Offsets without members make a group, which is there when they are. */
static void simple_group(void **state) {
    struct story *t = story_begin();
    story_commit_log(t);
    assert_ok(COMMIT(t, .generation = -1, .offset = 5));
    assert_told_committed(t);
    assert_error(story_describe(t, "g", 6), GROUP_ID_NOT_FOUND);
    group_shard_committed(t->shard, t->log_n);
    assert_string_equal(story_describe(t, "g", 6)->state, "Empty");
    story_end(t);
}

/* A member whose next epoch is not committed reads offsets with the one that it knows. */
static void member_reads_offsets(void **state) {
    struct story *t = story_begin();
    story_topic(t, "t", 2);
    assert_int_equal(BEAT(t, .member = "a", .topics = "t")->generation, 2);
    story_commit_log(t);
    assert_int_equal(BEAT(t, .member = "a", .epoch = 2, .topics = "t u", .owned = "t:0,1")->generation, 3);
    assert_ok(story_fetch_as(t, "g", "a", 2));
    assert_error(story_fetch_as(t, "g", "a", 3), STALE_MEMBER_EPOCH);
    story_commit_log(t);
    assert_ok(story_fetch_as(t, "g", "a", 3));
    story_end(t);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(consumer_group), cmocka_unit_test(change_by_change),
        cmocka_unit_test(share_group),    cmocka_unit_test(streams_group),
        cmocka_unit_test(classic_group),  cmocka_unit_test(conversions),
        cmocka_unit_test(simple_group),   cmocka_unit_test(member_reads_offsets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
