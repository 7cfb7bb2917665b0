/* The text of a point: it is read back as it was written, and nothing in it is trusted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <openssl/sha.h>
#include <stdio.h>

#include "base/io/objects/store.h"
#include "client/backup/store/point.h"

enum { SEAL_AT = 11, SEALED_AT = SEAL_AT + 64 };

static struct strbuf example(void) {
    struct point point;
    point_init(&point);
    point.time_ms = 1700000000000;
    point.cluster_id = "cluster";

    struct point_partition partition = {
        .start = 3, .end = 20, .leader_epoch = 4, .last = {15, 4, 5, 0xfedcba98}};
    vec_push(&partition.objects, (struct point_object){0, 10, 1000, {{1}}, {0xab}});
    vec_push(&partition.objects, (struct point_object){12, 20, 2000, {{2}}, {0xcd}});
    struct point_topic topic = {.name = "orders", .id = {{7}}};
    vec_push(&topic.configs, (struct point_config){"retention.ms", "-1"});
    vec_push(&topic.partitions, partition);
    vec_push(&point.topics, topic);

    struct point_group group = {.name = "b\"illing"};
    vec_push(&group.commits, (struct point_commit){"orders", 0, 4, 17, KSTR("a\0b")});
    vec_push(&point.groups, group);
    vec_push(&point.acls,
             (struct acl_rule){"or", "User:a", "*", ACL_TOPIC, ACL_PREFIXED, ACL_READ, ACL_ALLOW});
    struct point_quota quota = {.key = "request_percentage", .value = 0.1};
    vec_push(&quota.entity, (struct point_config){"user", NULL});
    vec_push(&point.quotas, quota);

    struct strbuf text;
    strbuf_init(&text, POINT_TEXT_MAX);
    point_print(&point, &text);
    point_free(&point);
    return text;
}

static void seal(struct strbuf *text) {
    uint8_t sha256[POINT_SHA256];
    SHA256((uint8_t *)text->s + SEALED_AT, text->len - SEALED_AT, sha256);
    for (size_t i = 0; i < POINT_SHA256; i++) snprintf(text->s + SEAL_AT + 2 * i, 3, "%02x", sha256[i]);
    text->s[SEALED_AT] = '"';
}

/* What is accepted names only objects that lie two folders deep in the store. */
static const char *problem_of(const struct strbuf *text) {
    struct point point;
    point_init(&point);
    const char *problem = point_parse(text->s, text->len, &point);

    point_each (topic, &point.topics)
        point_each (partition, &topic->partitions) {
            for (int i = 0; !problem && i < partition->objects.n; i++) {
                char name[REMOTE_NAME_MAX];
                assert_true(
                    object_name_is_valid(point_object_name(topic, 0, &partition->objects.at[i], name)));
                assert_ptr_equal(strchr(name, '/') + 2, strrchr(name, '/'));
            }
        }
    point_free(&point);
    return problem;
}

static void a_point_is_read_back(void **state) {
    struct strbuf text = example(), again;
    struct point point;
    point_init(&point);
    assert_null(point_parse(text.s, text.len, &point));
    assert_true(kstr_equal(point.groups.at->commits.at->metadata, KSTR("a\0b")));
    assert_true(point.quotas.at->value == 0.1);
    assert_int_equal(point_totals(&point).bytes, 3000);

    strbuf_init(&again, POINT_TEXT_MAX);
    point_print(&point, &again);
    assert_string_equal(again.s, text.s);
    point_free(&point);
    strbuf_free(&again);
    strbuf_free(&text);
}

static void every_flipped_bit_and_every_cut_is_noticed(void **state) {
    struct strbuf text = example();
    for (size_t at = 0; at < text.len; at++) {
        assert_non_null(problem_of(&(struct strbuf){text.s, at}));
        text.s[at] = (char)(text.s[at] ^ 1 << at % 8);
        assert_non_null(problem_of(&text));
        text.s[at] = (char)(text.s[at] ^ 1 << at % 8);
    }
    strbuf_free(&text);
}

static void a_forged_point_is_refused(void **state) {
    static const char *const forgeries[][3] = {
        {"\"name\":\"orders\"", "\"name\":\"../etc\"", "a topic has an illegal name"},
        {"\"name\":\"orders\"", "\"name\":\"__consumer_offsets\"", "a topic has an illegal name"},
        {",2000,", ",99999999999,", "a number is missing or out of range"},
        {"[12,20,", "[9,20,", "a number is missing or out of range"},
        {"[12,20,", "[12,19,", "a partition's objects do not reach its end"},
        {"[\"orders\",0,", "[\"orders\",1,", "a number is missing or out of range"},
        {"[\"orders\",0,", "[\"other\",0,", "a commit cannot be read"},
        {"\"READ\"", "\"ANY\"", "an ACL cannot be read"},
        {"\"format\":1", "\"format\":3", "it was written by a later version of ottla"},
    };
    struct strbuf text = example(), forged;
    strbuf_init(&forged, POINT_TEXT_MAX);
    for (size_t i = 0; i < sizeof forgeries / sizeof *forgeries; i++) {
        const char *at = strstr(text.s, forgeries[i][0]);
        strbuf_reset(&forged);
        strbuf_addf(&forged, "%.*s%s%s", (int)(at - text.s), text.s, forgeries[i][1],
                    at + strlen(forgeries[i][0]));
        seal(&forged);
        assert_string_equal(problem_of(&forged), forgeries[i][2]);
    }
    strbuf_free(&forged);
    strbuf_free(&text);
}

static void no_sealed_change_leads_out_of_the_store(void **state) {
    struct strbuf text = example();
    for (size_t at = SEALED_AT + 1; at < text.len; at++) {
        char original = text.s[at];
        for (const char *c = "/.-9\"[{ "; *c; c++) {
            text.s[at] = *c;
            seal(&text);
            problem_of(&text);
        }
        text.s[at] = original;
    }
    strbuf_free(&text);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_point_is_read_back),
        cmocka_unit_test(every_flipped_bit_and_every_cut_is_noticed),
        cmocka_unit_test(a_forged_point_is_refused),
        cmocka_unit_test(no_sealed_change_leads_out_of_the_store),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
