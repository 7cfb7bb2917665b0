/* The memory of all requests: its states, the turn, and metered arenas. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/arena.h"
#include "node/server/network/request_memory.h"

enum { MB = 1 << 20, LIMIT = 8 * MB };

static void states_follow_what_is_used(void **state) {
    struct request_memory m;
    request_memory_init(&m, LIMIT, MB);
    assert_int_equal(m.limit, LIMIT);
    static const struct {
        int64_t add;
        enum memory_state then;
    } steps[] = {{0, MEMORY_FREE}, {LIMIT - 1, MEMORY_FREE}, {1, MEMORY_SCARCE}, {LIMIT - 1, MEMORY_SCARCE},
                 {1, MEMORY_OUT},  {-LIMIT, MEMORY_SCARCE},  {-1, MEMORY_FREE}};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        request_memory_add(&m, steps[i].add);
        assert_int_equal(request_memory_state(&m), steps[i].then);
    }
}

static void without_a_setting_it_is_a_part_of_the_memory(void **state) {
    struct request_memory m;
    request_memory_init(&m, -1, 256 * MB); /* a small container: requests may still be large */
    assert_int_equal(m.limit, 64 * MB);
    request_memory_init(&m, -1, INT64_C(1) << 40);
    assert_int_equal(m.limit, 1024 * MB);
    request_memory_init(&m, -1, 0);
    assert_int_equal(m.limit, 1024 * MB);
}

static void a_loop_reports_only_large_changes(void **state) {
    enum { LOOPS = 4, MUCH = LIMIT / 16 / LOOPS };
    struct request_memory m;
    struct memory_share share = {0};
    request_memory_init(&m, LIMIT, MB);

    share.used = MUCH - 1;
    assert_int_equal(memory_share_report(&share, &m, LOOPS), MUCH - 1);
    assert_int_equal(m.used, 0);

    share.used = LIMIT;
    assert_int_equal(memory_share_report(&share, &m, LOOPS), 0);
    assert_int_equal(request_memory_state(&m), MEMORY_SCARCE);

    share.used--; /* only its own loop sees that */
    assert_int_equal(request_memory_state_with(&m, memory_share_report(&share, &m, LOOPS)), MEMORY_FREE);

    share.used = 0;
    memory_share_report(&share, &m, LOOPS);
    assert_int_equal(m.used, 0);
}

static void one_has_the_turn(void **state) {
    struct request_memory m;
    struct connection *a = (void *)&m.used, *b = (void *)&m.limit; /* never dereferenced */
    request_memory_init(&m, LIMIT, MB);
    assert_true(request_memory_take_turn(&m, a));
    assert_false(request_memory_take_turn(&m, b));
    request_memory_end_turn(&m, a);
    assert_true(request_memory_take_turn(&m, b));
}

static void arenas_are_metered(void **state) {
    struct request_memory m;
    struct arena a, b;
    uint64_t first[16];
    request_memory_init(&m, LIMIT, MB);
    arena_init_with(&a, first, sizeof first, 4 * MB);
    arena_init(&b, SIZE_MAX);
    a.meter = b.meter = &m.used;
    assert_non_null(arena_alloc(&a, sizeof first)); /* memory that the owner provides does not count */
    assert_int_equal(m.used, 0);
    assert_non_null(arena_alloc(&a, 3 * MB));
    assert_int_equal(m.used, 3 * MB);
    assert_null(arena_alloc(&a, 3 * MB)); /* nor does a failed allocation */
    assert_int_equal(m.used, 3 * MB);
    assert_non_null(arena_alloc(&b, 9 * MB));
    assert_int_equal(request_memory_state(&m), MEMORY_SCARCE);
    arena_reset(&a);
    assert_int_equal(m.used, 9 * MB);
    arena_free(&b);
    assert_int_equal(m.used, 0);
    arena_free(&a);
    assert_int_equal(m.used, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(states_follow_what_is_used),
        cmocka_unit_test(without_a_setting_it_is_a_part_of_the_memory),
        cmocka_unit_test(a_loop_reports_only_large_changes),
        cmocka_unit_test(one_has_the_turn),
        cmocka_unit_test(arenas_are_metered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
