#include "client/fetch/batches.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/sort.h"
#include "client/admin/damage.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

enum { FETCH_BYTES = 2 << 20, FETCH_WAIT_MS = 500, FETCH_BY_NAME = 12, MEMORY_MAX = 1 << 30 };

void batch_reader_fail(struct batch_reader *reader, int64_t offset, const char *why) {
    if (*reader->error) return;
    snprintf(reader->error, sizeof reader->error, "cannot read offset %lld: %s", (long long)offset, why);
}

void batch_reader_release(struct batch_reader *reader) {
    arena_free(&reader->arena);
    reader->at = reader->end = NULL;
    reader->aborted_n = 0;
}

static bool has_whole_batch(const struct batch_reader *reader) {
    if (reader->at == reader->end) return false;

    int64_t size = batch_peek(reader->at, (size_t)(reader->end - reader->at));
    return size > 0 && size <= reader->end - reader->at;
}

/* ---- fetching ---- */

static int16_t send_fetch(struct batch_reader *reader, struct fetch_response *response) {
    const struct leader *leader = &reader->leader;
    struct fetch_request_fetch_partition partition;
    fetch_request_fetch_partition_init(&partition);
    partition.partition = leader->partition;
    partition.fetch_offset = reader->next;
    partition.partition_max_bytes = FETCH_BYTES;

    struct fetch_request_fetch_topic topic = {
        .topic = leader->topic, .topic_id = leader->topic_id, .partitions = &partition, .partitions_n = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    request.min_bytes = 1;
    request.max_bytes = FETCH_BYTES;
    request.max_wait_ms = FETCH_WAIT_MS;
    request.isolation_level = reader->is_committed;

    batch_reader_release(reader);
    arena_init(&reader->arena, MEMORY_MAX);
    int16_t code =
        leader_call(reader->admin, leader,
                    (struct client_call){.key = API_FETCH,
                                         .at_most = uuid_is_zero(&leader->topic_id) ? FETCH_BY_NAME : 0,
                                         .request = &request,
                                         .response = response,
                                         .arena = &reader->arena});
    return code ? code : response->error_code;
}

/* A compacted topic has no remote records that could be late, so only damage is left to rule out. */
static bool is_rest_compacted_away(const struct batch_reader *reader,
                                   const struct fetch_response_partition_data *answer) {
    int64_t readable = reader->is_committed ? answer->last_stable_offset : answer->high_watermark;
    return reader->is_compacted && readable >= reader->to &&
           !damage_is_withheld(reader->admin, reader->leader.node);
}

/* 0 also if a quota has emptied the answer. Any other empty answer must not pass for the end of the log. */
static int16_t fetch_once(struct batch_reader *reader) {
    struct fetch_response response;
    int16_t code = send_fetch(reader, &response);
    if (code) return code;

    bool has_answer = response.responses_n == 1 && response.responses->partitions_n == 1;
    struct fetch_response_partition_data *answer = has_answer ? response.responses->partitions : NULL;
    if (answer && answer->error_code) return answer->error_code;

    if (answer && answer->records.len > 0) {
        reader->fetches++;
        reader->at = answer->records.p;
        reader->end = reader->at + answer->records.len;
        reader->aborted = answer->aborted_transactions;
        reader->aborted_n = answer->aborted_transactions_n > 0 ? answer->aborted_transactions_n : 0;
        sort_by(answer->aborted_transactions, reader->aborted_n, first_offset);

        /* The first batch of an answer is complete, however large it is (KIP-74). */
        return has_whole_batch(reader) ? 0 : KERR_CORRUPT_MESSAGE;
    }

    if (response.throttle_time_ms > 0)
        clock_sleep_ms(response.throttle_time_ms);
    else if (answer && is_rest_compacted_away(reader, answer))
        reader->next = reader->to;
    else
        return KERR_OFFSET_NOT_AVAILABLE;
    return 0;
}

/* After OFFSET_OUT_OF_RANGE, which stays the result unless records were deleted at the start. */
static int16_t follow_start(struct batch_reader *reader) {
    struct leaders leaders = {reader->admin, &reader->leader, 1, .retry_ms = reader->admin->timeout_ms};
    struct offset_at first = {.timestamp = OFFSET_EARLIEST};
    int16_t code = leaders_ask_offsets(&leaders, &first, false);
    if (code) return code;
    if (first.offset <= reader->next) return KERR_OFFSET_OUT_OF_RANGE;

    reader->next = reader->moved_start = first.offset;
    return 0;
}

static void fail_with_code(struct batch_reader *reader, int16_t code) {
    const char *text = admin_code_text(code);
    if (code == KERR_NETWORK_EXCEPTION) text = client_why(reader->admin->client);
    if (code == KERR_CORRUPT_MESSAGE) text = "the batch is damaged";
    if (code == KERR_OFFSET_OUT_OF_RANGE) text = "the log has been truncated meanwhile";
    if (code == KERR_OFFSET_NOT_AVAILABLE)
        text = "the leader sends no records there: a batch is damaged, or its remote store is slow";

    char why[BATCH_READER_ERROR_MAX - 64];
    snprintf(why, sizeof why, "%s (%s)", text, kerr_name(code));
    batch_reader_fail(reader, reader->next, why);
}

static void fetch_with_retries(struct batch_reader *reader) {
    struct leaders leaders = {reader->admin, &reader->leader, 1, .retry_ms = reader->admin->timeout_ms};
    int16_t code;
    do {
        code = fetch_once(reader);
        if (code == KERR_OFFSET_OUT_OF_RANGE) code = follow_start(reader);
    } while (code && !leaders_retry(&leaders, code));

    if (code) fail_with_code(reader, code);
}

/* ---- the batches of an answer ---- */

const uint8_t *batch_reader_next(struct batch_reader *reader) {
    bool is_first = false;
    while (!*reader->error && reader->next < reader->to && !has_whole_batch(reader)) {
        fetch_with_retries(reader);
        is_first = true;
    }
    if (*reader->error || reader->next >= reader->to) return NULL;

    /* Before magic 2, a batch states only its last offset. The CRC does not cover the base offset. */
    const uint8_t *batch = reader->at;
    bool is_intact = !batch_check(batch, (size_t)batch_size(batch));
    int64_t first = batch_base_offset(batch);
    if (!is_intact || first < (is_first ? 0 : reader->next) || first > INT64_MAX / 2 ||
        batch_last_offset(batch) < reader->next) {
        fail_with_code(reader, KERR_CORRUPT_MESSAGE);
        return NULL;
    }

    reader->at += batch_size(batch);
    reader->next = batch_last_offset(batch) + 1;
    return batch_magic(batch) >= 2 && first >= reader->to ? NULL : batch;
}
