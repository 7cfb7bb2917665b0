/* When replicas that move between log directories must wait. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "node/server/partitions/mover.c"
#include "node/storage/directory/logdir_internal.h"

/* A disk has thousands of partitions, most of them small, and each must wait for the controller at some
 * time. */
static void one_that_waits_holds_up_no_other(void **state) {
    struct route w = {.moves = 3};
    assert_int_equal(pause_ms(&w), 0);
    assert_int_equal(pause_ms(&w), 0);
    w.moved = 1;
    assert_int_equal(pause_ms(&w), 0);
    w.moved = 0;
    assert_int_equal(pause_ms(&w), 0);
    assert_int_equal(pause_ms(&w), 0);
    assert_true(pause_ms(&w) > 0); /* all three must wait */
    assert_int_equal(pause_ms(&w), 0);
}

/* If a disk has failed, its copies are the only ones left, so they do not wait for others. */
static void those_of_a_failed_disk_come_first(void **state) {
    struct logdir_options o = {.fs = fs_real(), .path = "/nowhere"};
    struct logdir *good = logdir_open_offline(&o, OE_IO), *bad = logdir_open_offline(&o, OE_IO);
    good->offline = false;
    struct log in_good = {.dir = good}, in_bad = {.dir = bad};
    struct replica a = {.log = &in_good}, b = {.log = &in_bad};
    struct move v[5] = {{.replica = &a}, {.replica = &b}, {.replica = &a}, {.replica = &b}, {.replica = &a}};
    struct route w = {.last = &w.first};
    for (int i = 0; i < 5; i++) {
        v[i].target = good;
        append(&w, &v[i]);
    }
    put_failed_first(&w);
    const int order[] = {1, 3, 0, 2, 4};
    struct move *at = w.first;
    for (int i = 0; i < 5; i++, at = at->next) assert_ptr_equal(at, &v[order[i]]);
    assert_null(at);
    assert_ptr_equal(w.last, &v[4].next);
    logdir_abandon(good);
    logdir_abandon(bad);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_that_waits_holds_up_no_other),
        cmocka_unit_test(those_of_a_failed_disk_come_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
