/* No writer is elected, and nobody holds a lease, so a process that dies or freezes delays nobody. Instead,
 * all writers that have read the same state send their batch with the same producer id and sequence. A leader
 * accepts each sequence of a producer once (KIP-98). So one of them succeeds, and a writer that has missed a
 * change finds its sequence used by that change.
 *
 *   guard         after a guarded batch          after any other, or none
 *   CHAIN         that producer's next sequence  a new producer, whose id follows from the offset
 *   ONE_PRODUCER  the same                       the next sequence that the leader knows, or else the offset
 *   OFFSET        a new producer                 a new producer
 *
 * A leader remembers each producer for a day, so OFFSET suits only topics that are seldom written.
 *
 * The loser's batch is out of order, or is taken for a repeat of the winner's and acknowledged. So a writer
 * believes only what it reads back.
 *
 * This needs only Read and Write on the topic. Transactions could fence too, but they need a right on a
 * transactional id, and they leave aborted records, which Confluent's registry would read.
 *
 * A leader forgets a producer that has been idle for producer.id.expiration.ms, and then accepts any
 * sequence. A batch is sent only within seconds of the read that it rests on, so only one that is held up on
 * its way for that long could pass. */
#include "client/state/append.h"

#include <string.h>

#include "api/describe_producers.h"
#include "base/io/clock.h"
#include "client/fetch/replay.h"
#include "kafka/wire/kerr.h"

/* Plus an offset. Beyond STATE_ONE_PRODUCER_ID. */
#define FIRST_PRODUCER_ID INT64_C(0x6f74746d00000000)

enum { BATCH_MAX = 64 << 20 };

/* chain NULL: without a producer id. */
static int16_t send_batch(struct admin *admin, const struct leader *leader, const struct state_chain *chain,
                          const struct producer_records *records, int64_t *offset) {
    if (leader->node < 0) return KERR_LEADER_NOT_AVAILABLE;

    struct producer_append append = {.topic = leader->topic,
                                     .topic_id = leader->topic_id,
                                     .leader = leader->node,
                                     .options = BATCH_OPTIONS_NONE,
                                     .max_bytes = BATCH_MAX,
                                     .timeout_ms = admin->timeout_ms};
    if (chain) {
        append.options.producer_id = chain->producer_id;
        append.options.producer_epoch = chain->epoch;
        append.options.base_sequence = chain->sequence;
    }

    /* A large batch is compressed, to fit a topic with the default limit. */
    size_t size = 0;
    for (int i = 0; i < records->n; i++) size += producer_record_bytes(&records->at[i]);
    if (size > PRODUCER_BATCH_BYTES) append.options.compression = COMPRESSION_ZSTD;

    if (producer_append(admin->client, &append, records, &admin->arena)) return KERR_NETWORK_EXCEPTION;
    *offset = append.offset;
    if (append.error == KERR_RECORD_LIST_TOO_LARGE) return KERR_MESSAGE_TOO_LARGE;

    /* The leader may hear of a topic, or of its end, later than the broker that has named it. */
    bool is_late = append.error == KERR_UNKNOWN_TOPIC_OR_PARTITION || append.error == KERR_UNKNOWN_TOPIC_ID ||
                   append.error == KERR_INCONSISTENT_TOPIC_ID;
    return is_late ? KERR_NOT_LEADER_OR_FOLLOWER : append.error;
}

int16_t state_append(struct admin *admin, const struct leader *leader,
                     const struct producer_records *records) {
    int64_t offset;
    return send_batch(admin, leader, NULL, records, &offset);
}

/* ---- chains ---- */

struct state_chain state_chain_after(const struct state_topic *topic, const uint8_t *batch) {
    int64_t id = batch_magic(batch) >= 2 ? batch_producer_id(batch) : -1;
    bool goes_on = (topic->guard == STATE_GUARD_CHAIN && id >= FIRST_PRODUCER_ID) ||
                   (topic->guard == STATE_GUARD_ONE_PRODUCER && id == STATE_ONE_PRODUCER_ID);
    if (!goes_on) return (struct state_chain){0};

    return (struct state_chain){id, batch_producer_epoch(batch), sequence_add(batch_last_sequence(batch), 1)};
}

int16_t state_chain_ask(struct admin *admin, struct state_place *place) {
    struct describe_producers_request_topic_request topic = {place->leader.topic, &(int32_t){0}, 1};
    struct describe_producers_request request = {&topic, 1};
    struct describe_producers_response response;
    int16_t code = leader_call(admin, &place->leader,
                               (struct client_call){.key = API_DESCRIBE_PRODUCERS,
                                                    .request = &request,
                                                    .response = &response,
                                                    .arena = &admin->arena});
    if (code) return code;
    if (response.topics_n != 1 || response.topics->partitions_n != 1) return KERR_UNKNOWN_SERVER_ERROR;

    const typeof(*response.topics->partitions) *partition = response.topics->partitions;
    if (partition->error_code) return partition->error_code;

    /* No sequence is above its offset, so this one has never been used. */
    place->chain = (struct state_chain){STATE_ONE_PRODUCER_ID, 0, (int32_t)(place->end & INT32_MAX)};
    for (int32_t i = 0; i < partition->active_producers_n; i++) {
        const struct describe_producers_response_producer_state *known = &partition->active_producers[i];
        if (known->producer_id != STATE_ONE_PRODUCER_ID) continue;

        place->chain.epoch = (int16_t)known->producer_epoch;
        place->chain.sequence = known->last_sequence < 0 ? 0 : sequence_add(known->last_sequence, 1);
    }
    return 0;
}

/* ---- reading a batch back ---- */

struct comparison {
    const struct producer_records *records;
    int seen;
    bool differs;
};

static bool are_equal(const void *a, int32_t a_len, const void *b, int32_t b_len) {
    if (!a || !b) return !a && !b;
    return a_len == b_len && !memcmp(a, b, (size_t)a_len);
}

static bool is_same_record(const struct record *stored, const struct producer_record *sent) {
    if (!are_equal(stored->key, stored->key_len, sent->key.p, sent->key.len) ||
        !are_equal(stored->value, stored->value_len, sent->value.p, sent->value.len))
        return false;

    const uint8_t *at = stored->headers;
    int32_t left = stored->header_count;
    for (int32_t i = 0; i < sent->headers_n; i++) {
        struct record_header header;
        if (left < 1 || !record_next_header(&at, stored->headers + stored->headers_len, &left, &header) ||
            !are_equal(header.value, header.value_len, sent->headers[i].value, sent->headers[i].value_len))
            return false;
    }
    return true;
}

static void compare_record(void *context, const struct record *stored) {
    struct comparison *comparison = context;
    ASSERT(comparison->seen < comparison->records->n);
    comparison->differs |= !is_same_record(stored, &comparison->records->at[comparison->seen++]);
}

/* 0: the records stand at this offset. KERR_OUT_OF_ORDER_SEQUENCE_NUMBER: others do.
 * KERR_OFFSET_NOT_AVAILABLE: nothing is committed there yet. */
static int16_t read_back(struct admin *admin, const struct leader *leader,
                         const struct producer_records *records, int64_t offset) {
    struct comparison comparison = {records};
    struct admin_fetch fetch = {
        .from = offset, .to = offset + records->n, .bytes = 1, .each = compare_record, .ctx = &comparison};
    replay_aim(&fetch, leader);
    int16_t code = replay_fetch(admin, &fetch);
    if (code == KERR_OFFSET_OUT_OF_RANGE || (!code && fetch.next == fetch.from))
        return KERR_OFFSET_NOT_AVAILABLE;
    if (code) return code;

    return comparison.differs || comparison.seen < records->n ? KERR_OUT_OF_ORDER_SEQUENCE_NUMBER : 0;
}

/* ---- guarded writes ---- */

static int16_t try_guarded_append(const struct state_topic *topic, struct admin *admin,
                                  const struct state_place *place, const struct producer_records *records,
                                  int64_t *offset) {
    int16_t code = send_batch(admin, &place->leader, &place->chain, records, offset);

    /* Kafka before 2.8 wants the right IdempotentWrite, and before 2.5 it refuses a producer that it has
     * forgotten. Earlier releases wrote these topics without a producer id, so their users need neither. */
    if (topic->guard == STATE_GUARD_CHAIN &&
        (code == KERR_CLUSTER_AUTHORIZATION_FAILED || code == KERR_UNKNOWN_PRODUCER_ID))
        code = send_batch(admin, &place->leader, NULL, records, offset);

    bool is_refused = code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER || code == KERR_DUPLICATE_SEQUENCE_NUMBER ||
                      code == KERR_INVALID_PRODUCER_EPOCH;
    if (code && !is_refused) return code;
    if (!is_refused) {
        code = *offset < 0 ? KERR_OUT_OF_ORDER_SEQUENCE_NUMBER
                           : read_back(admin, &place->leader, records, *offset);
        if (code != KERR_OUT_OF_ORDER_SEQUENCE_NUMBER || *offset == place->end) return code;
    }

    /* An earlier attempt may have got through, too long ago for the leader to know its offset. */
    *offset = place->end;
    code = read_back(admin, &place->leader, records, *offset);
    return code == KERR_OFFSET_NOT_AVAILABLE ? KERR_OUT_OF_ORDER_SEQUENCE_NUMBER : code;
}

int16_t state_append_if_unchanged(const struct state_topic *topic, struct admin *admin,
                                  const struct state_place *place, const struct producer_records *records,
                                  int64_t deadline_ms, int64_t *offset) {
    ASSERT(topic->guard != STATE_GUARD_NONE && records->n > 0);
    ASSERT(topic->guard != STATE_GUARD_ONE_PRODUCER || place->chain.producer_id == STATE_ONE_PRODUCER_ID);

    struct state_place claim = *place;
    if (!claim.chain.producer_id) claim.chain = (struct state_chain){FIRST_PRODUCER_ID + place->end};

    struct leaders leaders = {admin, &claim.leader, 1};
    for (;;) {
        /* The process may have been frozen since it has read. */
        int64_t left_ms = deadline_ms - clock_mono_ms();
        if (left_ms <= 0) return KERR_REQUEST_TIMED_OUT;

        int16_t code = try_guarded_append(topic, admin, &claim, records, offset);
        if (!client_retriable(code) || clock_mono_ms() >= deadline_ms) return code;

        leaders.retry_ms = left_ms < INT32_MAX ? (int)left_ms : INT32_MAX;
        if (leaders_retry(&leaders, code) || clock_mono_ms() >= deadline_ms) return code;
    }
}
