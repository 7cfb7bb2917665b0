/* Which points count as much smaller, and which topics a series of points has left behind. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <ctype.h>

#include "client/backup/store/coverage.h"

static const struct point_selection WHOLE = {.is_known = true}, OLDER_OTTLA = {.is_known = false};

/* Each letter is a topic with 100 records. A capital one has been created again, and has one record. */
static void make_point(struct point *point, const char *letters, struct point_selection selection) {
    static int64_t time_ms;
    point_init(point);
    point->time_ms = ++time_ms;
    point->selection = selection;

    for (const char *letter = letters; *letter; letter++) {
        char name = (char)tolower(*letter);
        struct point_partition partition = {.end = name == *letter ? 100 : 1};
        struct point_topic topic = {point_keep(point, (struct kstr){&name, 1}), {{(uint8_t)*letter}}};
        vec_push(&partition.objects, (struct point_object){0, partition.end, 100 * partition.end});
        vec_push(&topic.partitions, partition);
        vec_push(&point->topics, topic);
    }
}

static void add(struct coverage *coverage, const char *letters, struct point_selection selection) {
    struct point point;
    make_point(&point, letters, selection);
    coverage_add(coverage, &point);
    point_free(&point);
}

static void expect_absent(const struct coverage *coverage, unsigned absences, const char *names) {
    char text[COVERAGE_NAMES_MAX] = "";
    struct covered_topics topics = coverage_absent_topics(coverage, absences, NULL);
    if (topics.n) coverage_name_topics(&topics, text);
    assert_string_equal(text, names);
    vec_free(&topics);
}

static void only_the_loss_of_most_topics_is_severe(void **state) {
    static const struct {
        const char *before, *after;
        bool is_most, is_severe;
    } cases[] = {
        {"abc", "ab", false, false}, {"abcd", "ab", false, false}, {"abc", "a", true, true},
        {"abc", "ABC", true, true},  {"a", "", true, true},        {"a", "A", true, false},
        {"", "", false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct coverage coverage;
        struct point point;
        coverage_init(&coverage);
        add(&coverage, cases[i].before, WHOLE);
        make_point(&point, cases[i].after, WHOLE);

        struct coverage_loss loss = coverage_compare(&coverage, &point);
        assert_int_equal(loss.is_most, cases[i].is_most);
        assert_int_equal(loss.is_severe, cases[i].is_severe);
        vec_free(&loss.topics);
        point_free(&point);
        coverage_free(&coverage);
    }
}

static void a_topic_is_absent_until_a_run_looks_for_it(void **state) {
    struct coverage coverage;
    coverage_init(&coverage);
    add(&coverage, "abcde", WHOLE);
    add(&coverage, "a", (struct point_selection){true, "a"});
    expect_absent(&coverage, ABSENCE_LEFT_OUT, "4 topics ('b', 'c', 'd', 'e')");

    add(&coverage, "ab", (struct point_selection){true, "[a-d]"});
    expect_absent(&coverage, ABSENCE_ANY, "topic 'e'");
    add(&coverage, "ab", WHOLE);
    expect_absent(&coverage, ABSENCE_ANY, "");
    coverage_free(&coverage);
}

static void points_of_an_older_ottla_are_judged_by_their_topics(void **state) {
    struct coverage coverage;
    coverage_init(&coverage);
    add(&coverage, "abc", OLDER_OTTLA);
    add(&coverage, "ab", OLDER_OTTLA);
    expect_absent(&coverage, ABSENCE_UNEXPLAINED, "topic 'c'");

    for (int i = 0; i < 2; i++) add(&coverage, "A", OLDER_OTTLA);
    expect_absent(&coverage, ABSENCE_LOST, "2 topics ('a', 'b')");
    add(&coverage, "ab", OLDER_OTTLA);
    expect_absent(&coverage, ABSENCE_ANY, "topic 'c'");
    coverage_free(&coverage);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_loss_of_most_topics_is_severe),
        cmocka_unit_test(a_topic_is_absent_until_a_run_looks_for_it),
        cmocka_unit_test(points_of_an_older_ottla_are_judged_by_their_topics),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
