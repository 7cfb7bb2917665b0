/* When retention and checkpoints run. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "node/server/partitions/housekeeping.c"

enum { EVERY_MS = 60000 };

static void nothing_waits_for_a_clock_that_was_ahead(void **state) {
    const int64_t then = clock_wall_ms() + INT64_C(86400000), due = then + EVERY_MS;
    struct control control = {.loop = loop_create()};
    struct node n = {.control = &control};
    struct housekeeping h = {.node = &n};
    struct dir_scheduler k = {.all = &h,
                              .seen = then,
                              .next_retention = due,
                              .next_checkpoint = due,
                              .next_marks = due,
                              .next_expiry = due,
                              .next_tick = INT64_MAX};
    arm(&k);
    int64_t latest = clock_wall_ms() + EVERY_MS;
    assert_true(k.next_retention <= latest && k.next_checkpoint <= latest);
    assert_true(k.next_marks <= latest && k.next_expiry <= latest);
    assert_true(k.timer.node.key <= clock_mono_ms() + EVERY_MS);
    loop_timer_cancel(control.loop, &k.timer);
    loop_destroy(control.loop);
}

/* An overflow would make it run all the time. */
static void the_longest_interval_is_never(void **state) {
    static const char *const never[] = {"log.retention.check.interval.ms=9223372036854775807"};
    struct strbuf error;
    strbuf_init(&error, 1000);
    struct control control = {.loop = loop_create()};
    struct node_dirs dirs = {.logdirs_n = 0};
    struct node n = {.control = &control, .dirs = &dirs, .config = config_load(NULL, never, 1, NULL, &error)};
    struct housekeeping *h = housekeeping_start(&n);
    assert_true(h->retention_every < INT64_MAX - clock_wall_ms());
    housekeeping_stop(h);
    housekeeping_destroy(h);
    config_unref(n.config);
    loop_destroy(control.loop);
    strbuf_free(&error);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_waits_for_a_clock_that_was_ahead),
        cmocka_unit_test(the_longest_interval_is_never),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
