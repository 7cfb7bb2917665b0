/* The event log: what it counts, and what a flood pushes out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <stdio.h>

#include "base/arena.h"
#include "node/server/observe/events/event_log.h"

static struct event_log *event_log;
static struct arena arena;

static int begin(void **state) {
    event_log = event_log_create(1);
    arena_init(&arena, 64 << 20);
    return 0;
}

static int end(void **state) {
    event_log_free(event_log);
    arena_free(&arena);
    return 0;
}

static void note(enum event_chapter chapter, const char *cause, const char *host, const char *resource) {
    struct event e = event_new(chapter, cause);
    e.host = kstr_of(host);
    e.resource = kstr_of(resource);
    e.amount = 5;
    event_log_note(event_log, &e);
}

static int32_t entries(enum event_chapter chapter, const char *name, struct event_log_entry **v) {
    struct event_log_entry *ignored;
    int32_t n;
    assert_true(event_log_read(event_log, chapter, kstr_of(name), &arena, v ? v : &ignored, &n));
    return n;
}

static void a_repeated_event_is_counted_and_becomes_the_newest(void **state) {
    struct event_log_entry *v;
    note(EVENTS_THROTTLE, "a", "h", "");
    note(EVENTS_THROTTLE, "b", "h", "");
    note(EVENTS_THROTTLE, "a", "h", "");
    assert_int_equal(entries(EVENTS_THROTTLE, NULL, &v), 2);
    assert_string_equal(v[1].event.cause, "a");
    assert_int_equal(v[1].count, 2);
    assert_int_equal(v[1].event.amount, 10);
}

static void a_flood_pushes_out_only_its_own(void **state) {
    struct event_log_total totals[EVENT_LOG_CAUSES];
    char name[32];
    note(EVENTS_GROUP, "joined", "h", "calm");
    note(EVENTS_REFUSAL, "a", "calm", "t");
    for (int i = 0; i < 10000; i++) {
        snprintf(name, sizeof name, "%d", i);
        note(EVENTS_GROUP, "joined", "h", "wild");
        note(EVENTS_REFUSAL, "a", "wild", name);
        note(EVENTS_CONNECTION, "a", name, "");
    }
    assert_int_equal(entries(EVENTS_GROUP, "calm", NULL), 1);
    assert_int_equal(entries(EVENTS_GROUP, "wild", NULL), 200);
    assert_int_equal(entries(EVENTS_REFUSAL, "calm", NULL), 1);
    assert_int_equal(entries(EVENTS_CONNECTION, NULL, NULL), 256);
    assert_int_equal(entries(EVENTS_CONNECTION, "9999", NULL), 1);
    assert_int_equal(event_log_totals(event_log, EVENTS_REFUSAL, totals), 1);
    assert_int_equal(totals[0].count, 10001);
}

/* A part of a name might match the ACLs of another resource. */
static void long_names_are_cut_but_not_those_of_resources(void **state) {
    char name[401] = "x";
    struct event_log_entry *v;
    for (size_t i = 1; i < 399; i += 2) memcpy(name + i, "ä", 2);
    note(EVENTS_REFUSAL, "a", name, name);
    assert_int_equal(entries(EVENTS_REFUSAL, NULL, &v), 1);
    assert_int_equal(v->event.host.len, 127);
    assert_int_equal(v->event.resource.len, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_repeated_event_is_counted_and_becomes_the_newest, begin, end),
        cmocka_unit_test_setup_teardown(a_flood_pushes_out_only_its_own, begin, end),
        cmocka_unit_test_setup_teardown(long_names_are_cut_but_not_those_of_resources, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
