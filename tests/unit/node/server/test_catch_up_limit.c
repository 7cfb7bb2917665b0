/* How much of a fetch response a follower's backlog may take. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "node/server/partitions/fetch/catch_up_limit.h"

enum { MIB = 1 << 20, RESPONSE = 10 * MIB, NOW = 5000 };

/* Returns the limit after a request that comes so many ms after a response, while producers write. */
static int64_t limit_after(struct catch_up_limit *limit, int64_t in_sync_bytes, int64_t round_trip_ms) {
    catch_up_limit_note_response(limit, in_sync_bytes, NOW);
    catch_up_limit_note_request(limit, NOW + round_trip_ms);
    catch_up_limit_note_writes(limit, NOW + round_trip_ms);
    return catch_up_limit_bytes(limit, RESPONSE, NOW + round_trip_ms);
}

static void it_applies_only_while_producers_write(void **state) {
    struct catch_up_limit limit = {0};
    assert_int_equal(catch_up_limit_bytes(&limit, RESPONSE, NOW), RESPONSE);
    assert_int_equal(limit_after(&limit, 0, 0), MIB);
    assert_int_equal(catch_up_limit_bytes(&limit, RESPONSE, NOW + 2000), RESPONSE);
}

static void a_slow_follower_gets_more(void **state) {
    struct catch_up_limit limit = {0};
    assert_int_equal(limit_after(&limit, 0, 30), 3000000);
    assert_int_equal(limit_after(&limit, 0, 1), MIB);
}

static void partitions_in_sync_keep_their_room(void **state) {
    struct catch_up_limit limit = {0};
    assert_int_equal(limit_after(&limit, 0, 500), RESPONSE - RESPONSE / 8);
    assert_int_equal(limit_after(&limit, MIB, 500), RESPONSE - 2 * MIB);
    assert_int_equal(limit_after(&limit, RESPONSE, 500), RESPONSE / 2);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_applies_only_while_producers_write),
        cmocka_unit_test(a_slow_follower_gets_more),
        cmocka_unit_test(partitions_in_sync_keep_their_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
