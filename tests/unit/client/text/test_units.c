/* Values of configurations with units. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/arena.h"
#include "client/text/units.h"

static void assert_resolves(const char *key, const char *value, const char *wanted) {
    struct arena arena;
    arena_init(&arena, 1 << 20);
    assert_string_equal(units_resolve(&arena, kstr_of(key), kstr_of(value)).s, wanted);
    arena_free(&arena);
}

static void units_become_plain_numbers(void **state) {
    assert_resolves("retention.ms", "3d", "259200000");
    assert_resolves("retention.ms", " 3 Days ", "259200000");
    assert_resolves("retention.ms", "1d 12h", "129600000");
    assert_resolves("segment.ms", "1.5h", "5400000");
    assert_resolves("log.retention.ms", "30m", "1800000");
    assert_resolves("retention.ms", "250ms", "250");
    assert_resolves("retention.ms", "forever", "-1");
    assert_resolves("retention.bytes", "30M", "31457280");
    assert_resolves("retention.bytes", "2 GiB", "2147483648");
    assert_resolves("max.message.bytes", "2MB", "2000000");
}

static void everything_else_is_left_to_the_broker(void **state) {
    static const char *const values[] = {
        "7",    "-1", "9223372036854775807", "", "d", "-3d", "3M", "3 months", "1,5h", "1d12", "1e3s",
        "0x1d", "3g", "99999999999999w"};
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        assert_resolves("retention.ms", values[i], values[i]);
    assert_resolves("segment.ms", "forever", "forever");
    assert_resolves("retention.bytes", "3d", "3d");
    assert_resolves("ssl.key.password", "3d", "3d");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(units_become_plain_numbers),
        cmocka_unit_test(everything_else_is_left_to_the_broker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
