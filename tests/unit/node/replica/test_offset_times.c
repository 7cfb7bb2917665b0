/* When an offset was passed, from a bounded history. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "node/replica/offset_times.h"

enum { SECOND = 1000, HOUR = 3600 * SECOND };

/* One offset a second, for an hour. */
static void write_steadily(struct offset_times *t, int64_t from_ms) {
    for (int64_t ms = 0; ms < HOUR; ms += SECOND) offset_times_advance(t, t->end + 1, from_ms + ms);
}

static void a_long_pause_outlasts_the_merges(void **state) {
    struct offset_times t = {0};
    offset_times_begin(&t, 100, 5);
    write_steadily(&t, HOUR);
    write_steadily(&t, 9 * HOUR);
    assert_in_range(t.n, 2, 32);

    assert_int_equal(offset_times_when(&t, 99), 5);
    for (int64_t i = 0; i < 7200; i++) {
        int64_t ms = i * SECOND + (i < 3600 ? HOUR : 8 * HOUR);
        assert_in_range(offset_times_when(&t, 100 + i), ms - 1, ms);
        assert_true(offset_times_latest(&t, 100 + i) >= ms);
        assert_int_equal(offset_times_end_at(&t, ms + SECOND / 2), 101 + i);
    }
    offset_times_free(&t);
}

static void truncated_offsets_get_new_times(void **state) {
    struct offset_times t = {0};
    offset_times_advance(&t, 10, SECOND);
    offset_times_advance(&t, 20, 2 * SECOND);
    offset_times_advance(&t, 15, 3 * SECOND); /* as a high watermark after a restart */
    assert_int_equal(offset_times_when(&t, 12), 2 * SECOND);

    offset_times_truncate(&t, 5);
    offset_times_advance(&t, 15, HOUR);
    assert_int_equal(offset_times_when(&t, 4), SECOND);
    assert_int_equal(offset_times_when(&t, 5), HOUR);
    offset_times_free(&t);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_pause_outlasts_the_merges),
        cmocka_unit_test(truncated_offsets_get_new_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
