/* Which clients have which faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "kafka/wire/kerr.h"
#include "node/server/network/connection.h"
#include "node/server/network/quirks.h"

static void clients_are_told_by_their_library(void **state) {
    const uint32_t all = QUIRK_WAITS_FOR_CHANGE | QUIRK_FORGETS_TO_JOIN | QUIRK_ABORTS_NOTHING;
    assert_int_equal(quirks_of("librdkafka", "2.16.0"), all);
    assert_int_equal(quirks_of("librdkafka", "2.9.0"), QUIRK_FORGETS_TO_JOIN | QUIRK_ABORTS_NOTHING);
    assert_int_equal(quirks_of("confluent-kafka-python", "2.16.1-rdkafka-2.16.0"), all);
    assert_int_equal(quirks_of("confluent-kafka-go", "2.10.0-librdkafka-2.3.0"), QUIRK_ABORTS_NOTHING);
    assert_int_equal(quirks_of("apache-kafka-java", "4.3.1"), 0);
    assert_int_equal(quirks_of("librdkafka", "x"), 0);
    assert_int_equal(quirks_of("x", "rdkafka-"), 0);
}

/* Otherwise the application would repeat a transaction that is committed. */
static void an_abort_fails_after_a_commit_in_doubt(void **state) {
    struct connection c = {.quirks = QUIRK_ABORTS_NOTHING, .committed_producer = -1};
    assert_int_equal(quirk_transaction_ended(&c, 7, true, KERR_NONE), KERR_NONE);
    assert_int_equal(quirk_transaction_ended(&c, 7, false, KERR_CONCURRENT_TRANSACTIONS),
                     KERR_CONCURRENT_TRANSACTIONS);
    assert_int_equal(quirk_transaction_ended(&c, 7, false, KERR_INVALID_TXN_STATE), KERR_NONE);
    assert_int_equal(quirk_transaction_ended(&c, 7, true, KERR_COORDINATOR_NOT_AVAILABLE),
                     KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(quirk_transaction_ended(&c, 7, false, KERR_INVALID_TXN_STATE), KERR_INVALID_TXN_STATE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_are_told_by_their_library),
        cmocka_unit_test(an_abort_fails_after_a_commit_in_doubt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
