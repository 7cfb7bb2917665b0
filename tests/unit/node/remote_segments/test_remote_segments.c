/* The cache of remote segments: states, segments that overlap, and other histories. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "base/err.h"
#include "node/remote_segments/segments.h"

#define EPOCHS(...)                                                                                          \
    (struct remote_epoch[]){__VA_ARGS__},                                                                    \
        sizeof((struct remote_epoch[]){__VA_ARGS__}) / sizeof(struct remote_epoch)

static const struct uuid topic = {{7}};
static struct remote_segments *all;

static int begin(void **state) {
    all = remote_segments_create(1);
    remote_segments_reset(all, 1);
    remote_segments_set_loaded(all, 0);
    return 0;
}

static int end(void **state) {
    remote_segments_destroy(all);
    return 0;
}

static int set_state(uint8_t id, enum remote_state state) {
    return remote_segments_apply(
        all, &(struct remote_segment){.topic = "t", .topic_id = topic, .id = {{id}}, .state = state});
}

/* Its largest timestamp is its last offset. */
static void start_copy(uint8_t id, int64_t last, const struct remote_epoch *epochs, int count) {
    struct remote_segment segment = {.topic = "t",
                                     .topic_id = topic,
                                     .id = {{id}},
                                     .start_offset = epochs->offset,
                                     .end_offset = last,
                                     .max_timestamp = last,
                                     .size = 100,
                                     .epochs = epochs,
                                     .epochs_n = count,
                                     .no_aborts = id % 2};
    assert_int_equal(remote_segments_apply(all, &segment), 0);
}

static void copy(uint8_t id, int64_t last, const struct remote_epoch *epochs, int count) {
    start_copy(id, last, epochs, count);
    assert_int_equal(set_state(id, REMOTE_COPY_FINISHED), 0);
}

static struct lineage log_of(int64_t start, struct remote_epoch *epochs, int count) {
    return (struct lineage){.at = epochs, .n = count, .topic_id = topic, .start = start, .end = 1000};
}

/* Such as "1:50 2:100": each segment that a reader passes, and where it leaves it. */
static const char *walk(const struct lineage *log) {
    static char text[200];
    struct remote_found found = {.valid_to = log->start};
    int len = text[0] = 0;
    while (!remote_segments_find(all, log, found.valid_to, &found))
        len += sprintf(text + len, "%s%d:%d", len ? " " : "", found.id.b[0], (int)found.valid_to);
    return text;
}

static const char *obsolete(const struct lineage *log) {
    static char text[200];
    struct remote_list list = {0};
    struct remote_totals totals;
    int len = text[0] = 0;
    remote_segments_survey(all, log, 10, &list, &totals);
    vec_each (found, &list) len += sprintf(text + len, "%s%d", len ? " " : "", found->id.b[0]);
    vec_free(&list);
    return text;
}

static void only_finished_copies_are_found(void **state) {
    struct lineage log = log_of(0, EPOCHS({0, 0}));
    struct remote_found found;
    start_copy(1, 49, EPOCHS({0, 0}));
    assert_string_equal(walk(&log), "");
    set_state(1, REMOTE_COPY_FINISHED);
    start_copy(1, 49, EPOCHS({0, 0})); /* a record that arrives twice */
    assert_string_equal(walk(&log), "1:50");

    set_state(1, REMOTE_DELETE_STARTED);
    set_state(1, REMOTE_COPY_FINISHED); /* a former leader's */
    assert_string_equal(walk(&log), "");
    assert_string_equal(obsolete(&log), "1");
    set_state(1, REMOTE_DELETE_FINISHED);
    assert_int_equal(set_state(1, REMOTE_COPY_FINISHED), OE_NOTFOUND);

    remote_segments_unload(all, 0);
    assert_int_equal(remote_segments_find(all, &log, 0, &found), OE_AGAIN);
}

/* KAFKA-16511 */
static void segments_of_two_leaders_overlap(void **state) {
    struct lineage log = log_of(10, EPOCHS({10, 5}, {15, 7}, {100, 9}));
    copy(1, 50, EPOCHS({10, 5}, {15, 7}));
    copy(2, 150, EPOCHS({14, 5}, {15, 7}, {100, 9}));
    assert_string_equal(walk(&log), "1:51 2:151");

    log = log_of(51, EPOCHS({51, 7}, {100, 9}));
    assert_string_equal(walk(&log), "2:151");
    assert_string_equal(obsolete(&log), "1");
}

static void another_history_is_not_read(void **state) {
    struct lineage log = log_of(0, EPOCHS({0, 0}, {70, 1}));
    int64_t last;
    copy(1, 49, EPOCHS({0, 0}));
    copy(2, 99, EPOCHS({50, 0}));
    copy(3, 149, EPOCHS({100, 0}));
    assert_string_equal(walk(&log), "1:50 2:70");
    assert_int_equal(remote_segments_last_copied(all, &log, &last), 0);
    assert_int_equal(last, 69);

    copy(4, 119, EPOCHS({70, 1}));
    assert_string_equal(walk(&log), "1:50 2:70 4:120");

    /* The log has lost its epochs, and knows those of its local part. */
    log = log_of(70, EPOCHS({120, 1}));
    assert_string_equal(walk(&log), "4:120");
}

/* A restored controller has handed out epoch 2 twice. */
static void tags_tell_two_histories_apart(void **state) {
    struct lineage log = log_of(0, EPOCHS({0, 0, 0xa}, {70, 2, 0xc}));
    copy(1, 49, EPOCHS({0, 0})); /* by Apache Kafka */
    copy(2, 149, EPOCHS({50, 0, 0xa}, {70, 2, 0xb}));
    assert_string_equal(walk(&log), "1:50 2:70");

    start_copy(3, 99, EPOCHS({70, 2, 0xc}));
    assert_string_equal(obsolete(&log), "");
    set_state(3, REMOTE_COPY_FINISHED);
    assert_string_equal(walk(&log), "1:50 2:70 3:100");

    /* A new replica knows only the epoch. */
    struct remote_found found;
    assert_int_equal(remote_segments_find_in_epoch(all, &topic, 0, 2, 99, &found), 0);
    assert_int_equal(found.id.b[0], 3);
    copy(4, 119, EPOCHS({100, 2, 0xc}));
    copy(5, 199, EPOCHS({150, 2, 0xc}));
    assert_string_equal(walk(&log), "1:50 2:70 3:100 4:120");
}

static void an_unfinished_copy_stays_until_others_have_its_offsets(void **state) {
    struct lineage log = log_of(0, EPOCHS({0, 0}));
    start_copy(1, 49, EPOCHS({0, 0}));
    copy(2, 29, EPOCHS({0, 0}));
    assert_string_equal(obsolete(&log), "");
    copy(3, 59, EPOCHS({30, 0}));
    assert_string_equal(obsolete(&log), "1");
}

static void a_search_ends_at_a_gap(void **state) {
    struct lineage log = log_of(0, EPOCHS({0, 0}));
    struct remote_found found;
    int64_t first;
    copy(1, 9, EPOCHS({0, 0}));
    copy(2, 19, EPOCHS({10, 0}));
    copy(3, 39, EPOCHS({30, 0}));

    assert_int_equal(remote_segments_find_time(all, &log, 0, 10, &found), 0);
    assert_int_equal(found.start_offset, 10);
    assert_int_equal(remote_segments_find_aborts(all, &log, 0, &found), 0);
    assert_int_equal(found.start_offset, 10);
    assert_int_equal(remote_segments_find_time(all, &log, 0, 35, &found), OE_NOTFOUND);
    assert_int_equal(found.valid_to, 20);
    assert_int_equal(remote_segments_next(all, &log, 20, &first, &found), 0);
    assert_int_equal(first, 30);
}

/* Where the search for aborts ends. */
static int64_t search_aborts(const struct lineage *log, int64_t from, int err) {
    struct remote_found found;
    assert_int_equal(remote_segments_find_aborts(all, log, from, &found), err);
    return err ? found.valid_to : found.start_offset;
}

static void a_repeated_search_for_aborts_sees_changes(void **state) {
    struct lineage log = log_of(0, EPOCHS({0, 0})), other = log_of(0, EPOCHS({0, 0}, {10, 1}));
    for (uint8_t i = 0; i < 3; i++) copy(1 + 2 * i, 10 * i + 9, EPOCHS({10 * i, 0}));
    assert_int_equal(search_aborts(&log, 0, OE_NOTFOUND), 30);
    assert_int_equal(search_aborts(&other, 0, OE_NOTFOUND), 10);
    assert_int_equal(search_aborts(&log, 0, OE_NOTFOUND), 30);

    copy(8, 39, EPOCHS({30, 0}));
    assert_int_equal(search_aborts(&log, 5, 0), 30);
    assert_int_equal(set_state(3, REMOTE_DELETE_STARTED), 0);
    assert_int_equal(search_aborts(&log, 5, OE_NOTFOUND), 10);
}

static void a_window_of_segments_moves_on(void **state) {
    enum { KEPT = 7, SEGMENTS = 90 };
    struct lineage log = log_of(0, EPOCHS({0, 0}));
    for (uint8_t id = 1; id <= SEGMENTS; id++) {
        copy(id, 10 * id + 9, EPOCHS({10 * id, 0}));
        if (id <= KEPT) continue;

        assert_int_equal(set_state(id - KEPT, REMOTE_DELETE_STARTED), 0);
        assert_int_equal(set_state(id - KEPT, REMOTE_DELETE_FINISHED), 0);
        assert_int_equal(remote_segments_reach(all, &log, 10 * (id - KEPT)), 10 * (id - KEPT));
        assert_int_equal(remote_segments_reach(all, &log, 10 * (id - KEPT + 1)), 10 * (id + 1));
    }
}

#define STORY(test) cmocka_unit_test_setup_teardown(test, begin, end)

static void deletions_are_remembered(void **state) {
    struct remote_partitions partitions = {0};
    copy(1, 49, EPOCHS({0, 1}));
    start_copy(2, 99, EPOCHS({50, 1}));
    assert_int_equal(remote_segments_deleted_to(all, &topic, 0), 0);

    assert_int_equal(set_state(0, REMOTE_DELETE_STARTED), 0);
    for (uint8_t id = 1; id <= 2; id++) {
        assert_int_equal(set_state(id, REMOTE_DELETE_STARTED), 0);
        assert_int_equal(set_state(id, REMOTE_DELETE_FINISHED), 0);
    }
    assert_true(remote_segments_held(all, &topic, 0));
    remote_segments_partitions(all, &partitions);
    assert_int_equal(partitions.n, 1);

    /* That a failed copy is deleted says nothing about its records. */
    assert_int_equal(set_state(0, REMOTE_DELETE_FINISHED), 0);
    assert_false(remote_segments_held(all, &topic, 0));
    assert_int_equal(remote_segments_deleted_to(all, &topic, 0), 50);
    remote_segments_partitions(all, &partitions);
    assert_int_equal(partitions.n, 1);
    vec_free(&partitions);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(deletions_are_remembered, begin, end),
                                       STORY(only_finished_copies_are_found),
                                       STORY(segments_of_two_leaders_overlap),
                                       STORY(another_history_is_not_read),
                                       STORY(tags_tell_two_histories_apart),
                                       STORY(an_unfinished_copy_stays_until_others_have_its_offsets),
                                       STORY(a_search_ends_at_a_gap),
                                       STORY(a_repeated_search_for_aborts_sees_changes),
                                       STORY(a_window_of_segments_moves_on)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
