/* Messages of the quorum survive conversion to Kafka's requests and responses and back, in every version, as
 * far as the version has their fields. Messages about other topics are refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "api/fetch.h"
#include "api/vote.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/raft/convert.h"

static const struct raft_names names = {"the-cluster", "CONTROLLER"};
static const struct raft_key two = {2, {{2, 2}}}, three = {3, {{3, 3}}};
static const struct voter_endpoints at = {1, {{"CONTROLLER", "host.two", 9093}}};

static struct raft_request a_request(enum raft_api api) {
    static const struct raft_key ranks[] = {{3, {{3, 3}}}, {1, {{1}}}};
    return (struct raft_request){.api = api,
                                 .epoch = 7,
                                 .from = two,
                                 .to = three,
                                 .last = {100, 6},
                                 .pre_vote = true,
                                 .high_watermark = 90,
                                 .max_wait_ms = 500,
                                 .max_bytes = 1000,
                                 .snapshot = {50, 5},
                                 .position = 33,
                                 .ack_when_committed = true,
                                 .ranks = ranks,
                                 .ranks_n = 2,
                                 .at = &at,
                                 .min_version = 0,
                                 .max_version = 1};
}

/* Encodes and decodes a message in this version. */
static void *through(const struct message *m, const void *x, int16_t version, struct arena *a) {
    struct writer w;
    writer_init(&w, 1 << 20);
    assert_int_equal(m->encode(x, &w, version), 0);
    size_t len = writer_len(&w);
    uint8_t *bytes = arena_memdup(a, w.buf, len);
    writer_free(&w);
    struct reader r = reader_of(bytes, len);
    void *back = arena_alloc(a, m->shape->size);
    assert_int_equal(m->decode(back, &r, version, a), 0);
    assert_int_equal(reader_left(&r), 0);
    return back;
}

static void same_endpoints(const struct voter_endpoints *got) {
    assert_non_null(got);
    assert_int_equal(got->n, 1);
    assert_string_equal(got->v[0].host, "host.two");
    assert_string_equal(got->v[0].listener, "CONTROLLER");
    assert_int_equal(got->v[0].port, 9093);
}

static void same_request(enum raft_api api, int16_t version, const struct raft_request *got) {
    bool newer = version >= 1;
    assert_int_equal(got->api, api);
    if (api != RAFT_ADD_VOTER && api != RAFT_REMOVE_VOTER) assert_int_equal(got->epoch, 7);
    assert_int_equal(got->from.id, 2);
    switch (api) {
    case RAFT_VOTE:
        assert_int_equal(got->last.offset, 100);
        assert_int_equal(got->last.epoch, 6);
        assert_int_equal(got->pre_vote, version >= 2);
        assert_int_equal(got->to.id, newer ? 3 : RAFT_NO_NODE);
        assert_int_equal(raft_key_equal(got->to, three), newer);
        assert_int_equal(raft_key_equal(got->from, two), newer);
        break;
    case RAFT_BEGIN_EPOCH:
        assert_int_equal(got->to.id, newer ? 3 : RAFT_NO_NODE);
        if (newer) same_endpoints(got->at);
        if (!newer) assert_null(got->at);
        break;
    case RAFT_END_EPOCH:
        assert_int_equal(got->ranks_n, 2);
        assert_int_equal(got->ranks[0].id, 3);
        assert_int_equal(got->ranks[1].id, 1);
        assert_int_equal(raft_key_equal(got->ranks[0], three), newer);
        if (newer) same_endpoints(got->at);
        break;
    case RAFT_FETCH:
        assert_int_equal(got->last.offset, 100);
        assert_int_equal(got->last.epoch, 6);
        assert_int_equal(got->max_wait_ms, 500);
        assert_int_equal(got->max_bytes, 1000);
        assert_int_equal(raft_key_equal(got->from, two), version >= 17);
        assert_true(got->high_watermark == (version >= 18 ? 90 : INT64_MAX));
        break;
    case RAFT_FETCH_SNAPSHOT:
        assert_int_equal(got->snapshot.offset, 50);
        assert_int_equal(got->snapshot.epoch, 5);
        assert_int_equal(got->position, 33);
        assert_int_equal(got->max_bytes, 1000);
        assert_int_equal(raft_key_equal(got->from, two), newer);
        break;
    case RAFT_UPDATE_VOTER:
        assert_true(raft_key_equal(got->from, two));
        assert_int_equal(got->max_version, 1);
        same_endpoints(got->at);
        break;
    case RAFT_ADD_VOTER:
        assert_true(raft_key_equal(got->from, two));
        assert_int_equal(got->max_wait_ms, 500);
        assert_true(got->ack_when_committed);
        same_endpoints(got->at);
        break;
    case RAFT_REMOVE_VOTER: assert_true(raft_key_equal(got->from, two)); break;
    case RAFT_API_VERSIONS: fail();
    }
}

static void requests(void **state) {
    for (int api = RAFT_VOTE; api < RAFT_API_VERSIONS; api++) {
        const struct api *kafka = api_find(raft_api_key((enum raft_api)api));
        int16_t first = api == RAFT_FETCH ? 13 : kafka->first;
        for (int16_t v = first; v <= kafka->last; v++) {
            struct arena a;
            struct voter_endpoints to;
            struct raft_request q = a_request((enum raft_api)api), got;
            arena_init(&a, 1 << 20);
            void *x = through(kafka->request, raft_request_out(&q, &names, &a), v, &a);
            assert_int_equal(raft_request_in(kafka->key, v, x, &names, &a, &to, &got), 0);
            same_request((enum raft_api)api, v, &got);
            static const struct raft_names other = {"another", "CONTROLLER"};
            assert_int_equal(raft_request_in(kafka->key, v, x, &other, &a, &to, &got),
                             KERR_INCONSISTENT_CLUSTER_ID);
            arena_free(&a);
        }
    }
}

static struct raft_response a_response(enum raft_api api) {
    return (struct raft_response){.api = api,
                                  .error = KERR_FENCED_LEADER_EPOCH,
                                  .epoch = 9,
                                  .leader = 2,
                                  .leader_at = &at,
                                  .granted = true,
                                  .high_watermark = 80,
                                  .log_start = 4,
                                  .diverging = {70, 6},
                                  .snapshot = {60, 5},
                                  .size = 1000,
                                  .position = 20,
                                  .message = "why"};
}

static void responses(void **state) {
    static const uint8_t data[] = "batches";
    struct krecords records = {.p = data, .len = sizeof data};
    for (int i = RAFT_VOTE; i < RAFT_API_VERSIONS; i++) {
        enum raft_api api = (enum raft_api)i;
        const struct api *kafka = api_find(raft_api_key(api));
        for (int16_t v = api == RAFT_FETCH ? 13 : kafka->first; v <= kafka->last; v++) {
            struct arena a;
            struct voter_endpoints to;
            struct raft_response p = a_response(api), got;
            struct voter_endpoints gone = at; /* the response is encoded after the core's step has ended */
            if (api == RAFT_FETCH_SNAPSHOT) p.error = 0;
            p.leader_at = &gone;
            arena_init(&a, 1 << 20);
            void *x = raft_response_out(&p, v, &names, &records, &a);
            memset(&gone, 'x', sizeof gone);
            x = through(kafka->response, x, v, &a);
            raft_response_in(api, v, x, &names, &to, &got);
            assert_int_equal(got.top_error, 0);
            assert_int_equal(got.error, p.error);
            if (api == RAFT_ADD_VOTER || api == RAFT_REMOVE_VOTER) {
                arena_free(&a);
                continue;
            }
            assert_int_equal(got.epoch, 9);
            assert_int_equal(got.leader, 2);
            int16_t shown = api == RAFT_FETCH ? 17 : api == RAFT_UPDATE_VOTER ? 0 : 1;
            if (v >= shown)
                same_endpoints(got.leader_at);
            else
                assert_null(got.leader_at);
            if (api == RAFT_VOTE) assert_true(got.granted);
            if (api == RAFT_FETCH) {
                assert_int_equal(got.high_watermark, 80);
                assert_int_equal(got.log_start, 4);
                assert_int_equal(got.diverging.offset, 70);
                assert_int_equal(got.diverging.epoch, 6);
            }
            if (api == RAFT_FETCH || api == RAFT_FETCH_SNAPSHOT) {
                assert_int_equal(got.snapshot.offset, 60);
                assert_int_equal(got.snapshot.epoch, 5);
                assert_int_equal(got.len, sizeof data);
                assert_memory_equal(got.bytes, data, sizeof data);
            }
            if (api == RAFT_FETCH_SNAPSHOT) {
                assert_int_equal(got.size, 1000);
                assert_int_equal(got.position, 20);
            }
            arena_free(&a);
        }
    }
}

static void errors_of_the_whole(void **state) {
    for (int api = RAFT_VOTE; api < RAFT_API_VERSIONS; api++) {
        const struct api *kafka = api_find(raft_api_key((enum raft_api)api));
        for (int16_t v = api == RAFT_FETCH ? 13 : kafka->first; v <= kafka->last; v++) {
            struct arena a;
            struct voter_endpoints to;
            struct raft_response got;
            arena_init(&a, 1 << 20);
            void *x = raft_error_out(kafka->key, KERR_INCONSISTENT_CLUSTER_ID, &a);
            raft_response_in((enum raft_api)api, v, through(kafka->response, x, v, &a), &names, &to, &got);
            assert_int_equal(got.top_error ? got.top_error : got.error, KERR_INCONSISTENT_CLUSTER_ID);
            assert_int_equal(got.leader, RAFT_NO_NODE);
            arena_free(&a);
        }
    }
}

/* Responses that do not contain our partition. */
static void answers_about_others(void **state) {
    struct voter_endpoints to;
    struct raft_response got;
    struct vote_response vote;
    struct fetch_response fetch;
    vote_response_init(&vote);
    raft_response_in(RAFT_VOTE, 1, &vote, &names, &to, &got);
    assert_int_equal(got.top_error, KERR_UNKNOWN_SERVER_ERROR);
    struct vote_response_partition_data p = {.partition_index = 1, .vote_granted = true};
    struct vote_response_topic_data t = {KSTR("__cluster_metadata"), &p, 1};
    vote.topics = &t;
    vote.topics_n = 1;
    raft_response_in(RAFT_VOTE, 1, &vote, &names, &to, &got);
    assert_int_equal(got.top_error, KERR_UNKNOWN_SERVER_ERROR);
    assert_false(got.granted);
    fetch_response_init(&fetch);
    raft_response_in(RAFT_FETCH, 17, &fetch, &names, &to, &got);
    assert_int_equal(got.top_error, KERR_UNKNOWN_SERVER_ERROR);
}

static void requests_about_others(void **state) {
    struct arena a;
    struct voter_endpoints to;
    struct raft_request got;
    struct vote_request_partition_data p[2] = {{0}};
    struct vote_request_topic_data t[2] = {{KSTR("other"), p, 1}, {KSTR("__cluster_metadata"), p, 1}};
    struct vote_request vote;
    arena_init(&a, 1 << 16);
    vote_request_init(&vote);
    for (int row = 0; row < 5; row++) {
        p[0].partition_index = row == 3;
        t[1].partitions_n = row == 4 ? 2 : 1;
        vote.topics = row == 1 ? &t[0] : &t[1];
        vote.topics_n = row == 0 ? 0 : 1;
        if (row == 2) vote.topics = t, vote.topics_n = 2;
        assert_int_equal(raft_request_in(API_VOTE, 2, &vote, &names, &a, &to, &got), KERR_INVALID_REQUEST);
    }
    struct raft_request q = a_request(RAFT_FETCH);
    struct fetch_request *fetch = raft_request_out(&q, &names, &a);
    assert_int_equal(raft_request_in(API_FETCH, 12, fetch, &names, &a, &to, &got), KERR_INVALID_REQUEST);
    fetch->topics[0].topic_id.b[0] = 1;
    assert_int_equal(raft_request_in(API_FETCH, 17, fetch, &names, &a, &to, &got), KERR_INVALID_REQUEST);
    arena_free(&a);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests),
        cmocka_unit_test(responses),
        cmocka_unit_test(errors_of_the_whole),
        cmocka_unit_test(answers_about_others),
        cmocka_unit_test(requests_about_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
