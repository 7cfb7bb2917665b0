#include "services/connect/connectors/scheduler/receipt.h"

#include "base/sort.h"
#include "kafka/config/text.h"

enum { AT_TOPIC_ID = 16, AT_TOPIC = 32, AT_PARTITION = 33, AT_OFFSET = 37, AT_TIME = 45, PLACE_BYTES = 53 };
enum { FIXED_BYTES = 256 }; /* enough for a batch with one receipt, without its sources */

struct sent {
    int32_t partition;
    int64_t offset, source;
};

static const char *key_of(enum scheduler_topic topic) {
    ASSERT(topic == SCHEDULER_TARGET || topic == SCHEDULER_LETTERS);
    return topic == SCHEDULER_TARGET ? "sent:target" : "sent:letters";
}

static struct producer_record build_tombstone(const struct scheduler_round *round, const char *key) {
    return (struct producer_record){
        {(const uint8_t *)key, kstr_of(key).len}, KBYTES_NULL, .timestamp = round->now_ms};
}

static void add_receipt(struct scheduler_round *round, const struct scheduler_receipt *receipt) {
    uint8_t *place = text_alloc(&round->arena, PLACE_BYTES);
    memcpy(place, &receipt->state_id, sizeof receipt->state_id);
    memcpy(place + AT_TOPIC_ID, &receipt->topic_id, sizeof receipt->topic_id);
    place[AT_TOPIC] = (uint8_t)receipt->topic;
    put_i32(place + AT_PARTITION, receipt->partition);
    put_i64(place + AT_OFFSET, receipt->offset);
    put_i64(place + AT_TIME, receipt->time_ms);

    struct producer_record record = build_tombstone(
        round, text_format(&round->arena, "%s:%d", key_of(receipt->topic), receipt->partition));
    record.headers_n = 2;
    record.headers = text_alloc(&round->arena, 2 * sizeof *record.headers);
    record.headers[0] = (struct record_header){"place", place, KSTR("place").len, PLACE_BYTES};
    record.headers[1] =
        (struct record_header){"sources", receipt->sources.p, KSTR("sources").len, receipt->sources.len};
    vec_push(&round->changes, record);
}

bool scheduler_receipts_add(struct scheduler_round *round, struct uuid state_id, struct uuid topic_id) {
    const struct scheduler_records *records = round->deliveries.n ? &round->deliveries : &round->letters;
    ASSERT(records->n == round->sources.n);

    struct sent *sent = text_alloc(&round->arena, (size_t)records->n * sizeof *sent);
    int n = 0;
    for (int i = 0; i < records->n; i++)
        if (!records->at[i].error && records->at[i].offset >= 0)
            sent[n++] = (struct sent){records->at[i].partition, records->at[i].offset, round->sources.at[i]};
    sort_by_two(sent, n, partition, offset);

    /* A partition gets several receipts with the same place if one would be too large. */
    struct scheduler_receipt receipt = {state_id, topic_id,
                                        round->deliveries.n ? SCHEDULER_TARGET : SCHEDULER_LETTERS,
                                        .partition = -1, .time_ms = round->now_ms};
    uint8_t *next = text_alloc(&round->arena, (size_t)n * sizeof(int64_t));
    for (int i = 0; i < n;) {
        if (sent[i].partition != receipt.partition) receipt.offset = sent[i].offset;
        receipt.partition = sent[i].partition;
        receipt.sources.p = next;
        do {
            put_i64(next, sent[i++].source);
            next += sizeof(int64_t);
            receipt.sources.len = (int32_t)(next - receipt.sources.p);
        } while (i < n && sent[i].partition == receipt.partition &&
                 FIXED_BYTES + receipt.sources.len < round->limits.state_bytes);
        add_receipt(round, &receipt);
    }
    return n > 0;
}

bool scheduler_receipt_read(const struct record *record, struct scheduler_receipt *out) {
    int32_t left = record->header_count;
    if (record->value_len >= 0 || left != 2) return false;

    struct record_header place, sources;
    const uint8_t *at = record->headers, *end = at + record->headers_len;
    if (!record_next_header(&at, end, &left, &place) || !record_next_header(&at, end, &left, &sources))
        return false;
    if (!kstr_is((struct kstr){place.key, place.key_len}, "place") || place.value_len != PLACE_BYTES)
        return false;
    if (sources.value_len <= 0 || (size_t)sources.value_len % sizeof(int64_t)) return false;

    const uint8_t *bytes = place.value;
    *out = (struct scheduler_receipt){.topic = (enum scheduler_topic)bytes[AT_TOPIC],
                                      .partition = get_i32(bytes + AT_PARTITION),
                                      .offset = get_i64(bytes + AT_OFFSET),
                                      .time_ms = get_i64(bytes + AT_TIME),
                                      .sources = {sources.value, sources.value_len}};
    memcpy(&out->state_id, bytes, sizeof out->state_id);
    memcpy(&out->topic_id, bytes + AT_TOPIC_ID, sizeof out->topic_id);
    return (out->topic == SCHEDULER_TARGET || out->topic == SCHEDULER_LETTERS) && out->partition >= 0 &&
           out->offset >= 0;
}

void scheduler_receipts_settle(struct scheduler_round *round, enum scheduler_topic topic) {
    vec_push(&round->changes, build_tombstone(round, key_of(topic)));
}

bool scheduler_receipts_are_settled_by(const struct record *record, enum scheduler_topic *topic) {
    if (record->value_len >= 0) return false;

    struct kstr key = {(const char *)record->key, record->key_len};
    *topic = kstr_is(key, key_of(SCHEDULER_TARGET)) ? SCHEDULER_TARGET : SCHEDULER_LETTERS;
    return kstr_is(key, key_of(*topic));
}
