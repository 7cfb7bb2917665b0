/* The response to a request that could not be carried out, as in the reference's getErrorResponse. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "api/alter_client_quotas.h"
#include "api/alter_user_scram_credentials.h"
#include "api/create_topics.h"
#include "api/delete_topics.h"
#include "api/describe_transactions.h"
#include "api/elect_leaders.h"
#include "api/list_offsets.h"
#include "base/arena.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"
#include "node/server/network/refusal.h"

static struct {
    struct arena arena;
    struct strbuf text;
} t;

static int setup(void **state) {
    arena_init(&t.arena, 1 << 20);
    strbuf_init(&t.text, 1 << 20);
    return 0;
}

static int teardown(void **state) {
    arena_free(&t.arena);
    strbuf_free(&t.text);
    return 0;
}

static void answers(int16_t key, int16_t version, const void *request, const char *wanted) {
    const void *p = refusal(key, request, KERR_NOT_CONTROLLER, "gone", &t.arena);
    assert_non_null(p);
    shape_json(api_find(key)->response->shape, p, &t.text, version);
    assert_string_equal(strbuf_str(&t.text), wanted);
    assert_true(response_has_error(key, p, KERR_NOT_CONTROLLER));
    assert_false(response_has_error(key, p, KERR_INVALID_REQUEST));
}

static void each_topic_has_the_error(void **state) {
    struct create_topics_request_creatable_topic_config config = {KSTR("retention.ms"), KSTR("1")};
    struct create_topics_request_creatable_topic topics[2] = {
        {.name = KSTR("a"), .configs = &config, .configs_n = 1}, {.name = KSTR("b")}};
    struct create_topics_request q = {.topics = topics, .topics_n = 2};
    answers(API_CREATE_TOPICS, 2, &q,
            "{\"throttleTimeMs\":0,\"topics\":[{\"name\":\"a\",\"errorCode\":41,\"errorMessage\":\"gone\"},"
            "{\"name\":\"b\",\"errorCode\":41,\"errorMessage\":\"gone\"}]}");
}

static void bare_names_are_named(void **state) {
    struct kstr names[] = {KSTR("a"), KSTR("b")};
    struct delete_topics_request q = {.topic_names = names, .topic_names_n = 2};
    answers(API_DELETE_TOPICS, 1, &q,
            "{\"throttleTimeMs\":0,\"responses\":[{\"name\":\"a\",\"errorCode\":41},{\"name\":\"b\","
            "\"errorCode\":41}]}");
}

static void partitions_within_topics(void **state) {
    int32_t partitions[] = {3, 5};
    struct elect_leaders_request_topic_partitions topic = {KSTR("a"), partitions, 2};
    struct elect_leaders_request q = {.topic_partitions = &topic, .topic_partitions_n = 1};
    answers(API_ELECT_LEADERS, 1, &q,
            "{\"throttleTimeMs\":0,\"errorCode\":41,\"replicaElectionResults\":[{\"topic\":\"a\","
            "\"partitionResult\":["
            "{\"partitionId\":3,\"errorCode\":41,\"errorMessage\":\"gone\"},"
            "{\"partitionId\":5,\"errorCode\":41,\"errorMessage\":\"gone\"}]}]}");
}

static void a_list_that_names_is_taken_over(void **state) {
    struct alter_client_quotas_request_entity_data user = {KSTR("user"), KSTR("u")};
    struct alter_client_quotas_request_op_data op = {.key = KSTR("producer_byte_rate")};
    struct alter_client_quotas_request_entry_data entry = {
        .entity = &user, .entity_n = 1, .ops = &op, .ops_n = 1};
    struct alter_client_quotas_request q = {.entries = &entry, .entries_n = 1};
    answers(API_ALTER_CLIENT_QUOTAS, 0, &q,
            "{\"throttleTimeMs\":0,\"entries\":[{\"errorCode\":41,\"errorMessage\":\"gone\",\"entity\":["
            "{\"entityType\":\"user\",\"entityName\":\"u\"}]}]}");
}

static void names_under_another_name(void **state) {
    struct alter_user_scram_credentials_request_scram_credential_deletion gone = {.name = KSTR("a")};
    struct alter_user_scram_credentials_request_scram_credential_upsertion new = {.name = KSTR("b")};
    struct alter_user_scram_credentials_request q = {
        .deletions = &gone, .deletions_n = 1, .upsertions = &new, .upsertions_n = 1};
    answers(API_ALTER_USER_SCRAM_CREDENTIALS, 0, &q,
            "{\"throttleTimeMs\":0,\"results\":[{\"user\":\"a\",\"errorCode\":41,\"errorMessage\":\"gone\"},"
            "{\"user\":\"b\",\"errorCode\":41,\"errorMessage\":\"gone\"}]}");
}

static void a_result_is_no_name(void **state) {
    struct list_offsets_request_list_offsets_partition partition = {.partition_index = 3, .timestamp = 7};
    struct list_offsets_request_list_offsets_topic topic = {KSTR("a"), &partition, 1};
    struct list_offsets_request q = {.topics = &topic, .topics_n = 1};
    answers(API_LIST_OFFSETS, 4, &q,
            "{\"throttleTimeMs\":0,\"topics\":[{\"name\":\"a\",\"partitions\":[{\"partitionIndex\":3,"
            "\"errorCode\":41,\"timestamp\":-1,\"offset\":-1,\"leaderEpoch\":-1}]}]}");
}

static void errors_join_an_answer(void **state) {
    struct describe_transactions_response_transaction_state known = {.transactional_id = KSTR("a")};
    struct describe_transactions_response answer = {.transaction_states = &known, .transaction_states_n = 1};
    struct kstr denied[] = {KSTR("b"), KSTR("c")};
    struct describe_transactions_request q = {.transactional_ids = denied, .transactional_ids_n = 2};
    const void *errors = refusal(API_DESCRIBE_TRANSACTIONS, &q, KERR_NOT_CONTROLLER, NULL, &t.arena);
    const struct describe_transactions_response *all =
        refusal_add(API_DESCRIBE_TRANSACTIONS, &answer, errors, &t.arena);
    assert_int_equal(answer.transaction_states_n, 1);
    assert_int_equal(all->transaction_states_n, 3);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(all->transaction_states[i].transactional_id.s[0], 'a' + i);
        assert_int_equal(all->transaction_states[i].error_code, i ? KERR_NOT_CONTROLLER : 0);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_topic_has_the_error, setup, teardown),
        cmocka_unit_test_setup_teardown(bare_names_are_named, setup, teardown),
        cmocka_unit_test_setup_teardown(partitions_within_topics, setup, teardown),
        cmocka_unit_test_setup_teardown(a_list_that_names_is_taken_over, setup, teardown),
        cmocka_unit_test_setup_teardown(names_under_another_name, setup, teardown),
        cmocka_unit_test_setup_teardown(a_result_is_no_name, setup, teardown),
        cmocka_unit_test_setup_teardown(errors_join_an_answer, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
