/* The two configuration values of links: what is printed is read back, and what cannot be read is safe. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/link/state.h"

static const struct uuid some_id = {{1, 2, 3, [15] = 0xff}}, other_id = {{0xfb, 0xff, [15] = 7}};

static int parse_link(const char *value, struct arena *a, struct link_config *link) {
    return link_config_parse(KSTR("dr"), kstr_of(value), a, link);
}

static void a_link_is_read_as_it_was_printed(void **state) {
    const struct link_config link = {
        .id = some_id,
        .revision = INT32_MAX,
        .state = LINK_PAUSED,
        .created_ms = 5,
        .since_ms = INT64_MAX,
        .commit_fence = other_id,
        .source = " [::1]:9092, b:1 ",
        .source_cluster_id = "#c=1",
        .topics =
            "a\\.b|\xc3\xa4+\n\nstate=ended\n\\", /* a user's text cannot become a field or a property */
        .groups = "\\u0041 \t!",
        .acls = true,
        .throttle = 1 << 20,
        .properties = "\n\nsasl.password=a\\\n b\nstate=ended",
    };
    struct strbuf text;
    strbuf_init(&text, LINK_VALUE_MAX);
    link_config_print(&link, &text);

    struct arena a;
    struct link_config read;
    arena_init(&a, 1 << 20);
    assert_int_equal(parse_link(strbuf_str(&text), &a, &read), 0);

    assert_string_equal(read.name, "dr");
    assert_true(uuid_equal(&read.id, &some_id) && read.acls);
    assert_int_equal(read.revision, INT32_MAX);
    assert_int_equal(read.state, LINK_PAUSED);
    assert_int_equal(read.created_ms, 5);
    assert_int_equal(read.since_ms, INT64_MAX);
    assert_true(uuid_equal(&read.commit_fence, &other_id));
    assert_int_equal(read.throttle, 1 << 20);
    assert_string_equal(read.source, link.source);
    assert_string_equal(read.source_cluster_id, link.source_cluster_id);
    assert_string_equal(read.brokers, "");
    assert_string_equal(read.topics, link.topics);
    assert_string_equal(read.groups, link.groups);
    assert_string_equal(read.properties, link.properties);

    strbuf_free(&text);
    arena_free(&a);
}

/* These bytes are in users' metadata logs, so every later version must read them. */
#define STORED_LINK "id=AQIDAAAAAAAAAAAAAAAA_w\nrevision=3\ncreated=1\nsince=2\nthrottle=0\nsource=a\\:1\n"

static void a_link_may_have_more_fields_but_no_other_state(void **state) {
    struct arena a;
    struct link_config link;
    arena_init(&a, 1 << 20);

    assert_int_equal(parse_link(STORED_LINK "state=running\nlater=field\n\n", &a, &link), 0);
    assert_true(uuid_equal(&link.id, &some_id));
    assert_string_equal(link.source, "a:1");

    /* The client's properties are no fields. */
    assert_int_equal(parse_link(STORED_LINK "state=running\n\nfence=AQIDAAAAAAAAAAAAAAAA_w\n", &a, &link), 0);
    assert_true(uuid_is_zero(&link.commit_fence));

    assert_int_equal(parse_link(STORED_LINK "state=hibernating\n\n", &a, &link), OE_MALFORMED);
    assert_int_equal(parse_link(STORED_LINK "\n", &a, &link), OE_MALFORMED);
    assert_int_equal(parse_link(STORED_LINK "state=running\n", &a, &link), OE_MALFORMED);
    assert_int_equal(parse_link(STORED_LINK "state=running\nid=short\n\n", &a, &link), OE_MALFORMED);
    assert_int_equal(parse_link(STORED_LINK "state=running\nrevision=2147483648\n\n", &a, &link),
                     OE_MALFORMED);
    assert_int_equal(parse_link("", &a, &link), OE_MALFORMED);
    assert_int_equal(parse_link(NULL, &a, &link), OE_MALFORMED);
    arena_free(&a);
}

static void the_longest_mirror_is_read_as_it_was_printed(void **state) {
    for (enum mirror_reason reason = MIRROR_SOURCE_TRUNCATED; reason <= MIRROR_UNKNOWN_REASON; reason++) {
        struct mirror_config mirror = {.state = MIRROR_REWINDING,
                                       .link_id = some_id,
                                       .source_topic_id = other_id,
                                       .revision = INT32_MAX,
                                       .since_ms = INT64_MAX,
                                       .reason = reason,
                                       .partition = INT32_MAX,
                                       .offset = INT64_MAX};
        memset(mirror.link, 'n', LINK_NAME_MAX);

        char text[MIRROR_VALUE_MAX], refusal[MIRROR_REFUSAL_MAX];
        struct mirror_config read = mirror_config_parse(mirror_config_print(&mirror, text));
        assert_int_equal(read.state, MIRROR_REWINDING);
        assert_string_equal(read.link, mirror.link);
        assert_true(uuid_equal(&read.link_id, &some_id) && uuid_equal(&read.source_topic_id, &other_id));
        assert_int_equal(read.reason, reason);
        assert_true(read.revision == INT32_MAX && read.partition == INT32_MAX);
        assert_true(read.since_ms == INT64_MAX && read.offset == INT64_MAX);

        assert_true(*mirror_reason_text(reason));
        assert_non_null(strstr(mirror_refusal(&read, refusal), mirror.link));
        assert_int_equal(refusal[strlen(refusal) - 1], '.');
    }
}

static void a_mirror_that_cannot_be_read_takes_no_records(void **state) {
    static const char *const values[] = {
        "", ",", "state", "state=none", "state=later", "link=dr", "state=ended,id=x", "state=ended,link=a b",
    };
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        struct mirror_config mirror = mirror_config_parse(values[i]);
        assert_int_equal(mirror.state, MIRROR_STOPPED);
        assert_int_equal(mirror.reason, MIRROR_UNKNOWN_REASON);
    }

    assert_int_equal(mirror_config_parse(NULL).state, MIRROR_NONE);
    assert_int_equal(mirror_config_parse("state=ended,later=field").state, MIRROR_ENDED);
}

static void names_and_keys(void **state) {
    char longest[LINK_NAME_MAX + 1];
    memset(longest, 'n', sizeof longest);
    assert_null(link_name_problem((struct kstr){longest, LINK_NAME_MAX}));
    assert_non_null(link_name_problem((struct kstr){longest, LINK_NAME_MAX + 1}));
    assert_null(link_name_problem(KSTR("0.a_B-c")));

    static const char *const wrong[] = {NULL, "", "-x", ".", "a,b", "a=b", "a b", "\xc3\xa4"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_non_null(link_name_problem(kstr_of(wrong[i])));

    assert_true(link_key_is_reserved(KSTR("ottla.link")) && link_key_is_reserved(KSTR("ottla.link.dr")));
    assert_false(link_key_is_reserved(KSTR("ottla.links.allowed.locations")));
    assert_false(link_key_is_reserved(KSTR_NULL));
}

static void a_raised_epoch_stays_in_its_era(void **state) {
    static const int32_t epochs[] = {0,          7,        ERA_EPOCHS - 100, ERA_EPOCHS - 2, ERA_EPOCHS - 1,
                                     ERA_EPOCHS, INT32_MAX};
    for (size_t i = 0; i < sizeof epochs / sizeof *epochs; i++) {
        assert_true(era_raised_epoch(epochs[i]) >= epochs[i]);
        assert_int_equal(era_of(era_raised_epoch(epochs[i])), era_of(epochs[i]));
    }

    assert_int_equal(era_next(-1), ERA_EPOCHS);
    assert_int_equal(era_next(ERA_EPOCHS - 1), ERA_EPOCHS);
    assert_int_equal(era_next(ERA_EPOCHS), 2 * ERA_EPOCHS);
    assert_int_equal(era_next(INT32_MAX), -1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_is_read_as_it_was_printed),
        cmocka_unit_test(a_link_may_have_more_fields_but_no_other_state),
        cmocka_unit_test(the_longest_mirror_is_read_as_it_was_printed),
        cmocka_unit_test(a_mirror_that_cannot_be_read_takes_no_records),
        cmocka_unit_test(names_and_keys),
        cmocka_unit_test(a_raised_epoch_stays_in_its_era),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
