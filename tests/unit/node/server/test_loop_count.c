/* How many network loops a configuration gets on machines of different sizes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "node/server/lifecycle/listeners.c"

#include "base/strbuf.h"

static void both_kinds_of_threads_count(void **state) {
    static const struct {
        const char *settings[2];
        int cores, loops;
    } rows[] = {
        {{NULL}, 1, 1},
        {{NULL}, 32, 31},
        {{"num.io.threads=8"}, 32, 31},
        {{"num.network.threads=3"}, 32, 3},
        {{"num.network.threads=3"}, 2, 3},
        {{"num.network.threads=3", "num.io.threads=8"}, 32, 11},
        {{"num.network.threads=3", "num.io.threads=8"}, 8, 8},
        {{"num.network.threads=3", "num.io.threads=8"}, 1, 1},
        {{"num.network.threads=3", "num.io.threads=2147483647"}, 32, 32},
    };
    struct strbuf error;
    strbuf_init(&error, 1 << 10);

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        int32_t n = !!rows[i].settings[0] + !!rows[i].settings[1];
        struct config *config = config_load(NULL, rows[i].settings, n, NULL, &error);
        assert_non_null(config);
        assert_int_equal(loops_wanted(config, rows[i].cores), rows[i].loops);
        config_unref(config);
    }
    strbuf_free(&error);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_kinds_of_threads_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
