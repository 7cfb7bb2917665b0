#include "cli/records/refused_batch.h"

#include <stdlib.h>
#include <string.h>

#include "api/produce.h"
#include "base/mem.h"
#include "cli/text.h"
#include "kafka/wire/kerr.h"

enum { BY_NAME = 12, BATCH_MAX = 1 << 30, REASON_MAX = 64 << 10 };

typedef struct produce_response_partition_produce_response partition_answer;

bool refused_for_its_records(rd_kafka_resp_err_t error) {
    return error == RD_KAFKA_RESP_ERR_INVALID_RECORD || error == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP;
}

/* ---- the copy ---- */

int64_t timestamp_of_failed(const rd_kafka_message_t *m) {
    rd_kafka_message_t *own = (rd_kafka_message_t *)m;
    rd_kafka_resp_err_t err = own->err;
    own->err = RD_KAFKA_RESP_ERR_NO_ERROR;
    int64_t timestamp = rdk()->message_timestamp(own, NULL);
    own->err = err;
    return timestamp;
}

static int add_message(struct refused_batch *b, const rd_kafka_message_t *m) {
    struct message_headers headers = message_headers_of(m);
    int err = batch_builder_add_full(&b->builder, b->n, timestamp_of_failed(m), m->key, m->key_len,
                                     m->payload, m->len, headers.at, headers.n);
    vec_free(&headers);
    return err;
}

struct refused_batch *refused_batch_create(rd_kafka_event_t *report, int64_t producer_id) {
    struct refused_batch *b = xcalloc(1, sizeof *b);
    int err = 0;
    b->records = xcalloc(rdk()->event_message_count(report), sizeof *b->records);

    struct batch_options options = BATCH_OPTIONS_NONE;
    if (producer_id >= 0) {
        options.producer_id = producer_id;
        options.producer_epoch = 0;
        options.base_sequence = 0;
    }
    batch_builder_init(&b->builder, &options, BATCH_MAX);

    for (const rd_kafka_message_t *m; (m = rdk()->event_message_next(report)); b->n++) {
        b->partition = m->partition;
        b->error = m->err;
        b->records[b->n] = (struct refused_record){m->_private, m->key_len + m->len, NULL};
        if (!err) err = add_message(b, m);
    }

    if (err || batch_builder_finish(&b->builder, NULL, &b->bytes, &b->len)) b->bytes = NULL;
    return b;
}

void refused_batch_free(struct refused_batch *b) {
    for (int32_t i = 0; i < b->n; i++) free(b->records[i].reason);
    free(b->records);
    batch_builder_free(&b->builder);
    free(b);
}

/* ---- asking ---- */

/* -1: it is not known. */
static int32_t find_leader(struct client *client, struct arena *arena, const char *topic, int32_t partition) {
    struct metadata_request_metadata_request_topic name = {.name = kstr_of(topic)};
    struct metadata_request request = {.topics = &name, .topics_n = 1};
    struct metadata_response m;
    struct client_call call = {.key = API_METADATA, .request = &request, .response = &m, .arena = arena};
    if (client_do(client, &call) || m.topics_n != 1) return -1;

    for (int32_t i = 0; i < m.topics->partitions_n; i++)
        if (m.topics->partitions[i].partition_index == partition) return m.topics->partitions[i].leader_id;
    return -1;
}

/* In the arena; NULL: there is no answer. */
static const partition_answer *offer_again(const struct refused_batch *b, const struct admin *a,
                                           struct arena *arena, const char *topic) {
    struct produce_request_partition_produce_data partition = {
        .index = b->partition, .records = {.p = b->bytes, .len = (int32_t)b->len}};
    struct produce_request_topic_produce_data data = {
        .name = kstr_of(topic), .partition_data = &partition, .partition_data_n = 1};
    struct produce_request request;
    struct produce_response r;
    produce_request_init(&request);
    request.acks = -1;
    request.timeout_ms = a->timeout_ms;
    request.topic_data = &data;
    request.topic_data_n = 1;

    int32_t leader = find_leader(a->client, arena, topic, b->partition);
    if (leader < 0 || client_do(a->client, &(struct client_call){.key = API_PRODUCE,
                                                                 .at_most = BY_NAME,
                                                                 .target = CLIENT_NODE,
                                                                 .node = leader,
                                                                 .request = &request,
                                                                 .response = &r,
                                                                 .arena = arena}))
        return NULL;
    return r.responses_n == 1 && r.responses->partition_responses_n == 1 ? r.responses->partition_responses
                                                                         : NULL;
}

/* A reason may quote the record, or a schema's author. */
static char *reason_of(const struct refused_batch *b, struct kstr message) {
    if (message.len <= 0) return xstrdup(rdk()->err2str(b->error));

    struct strbuf text;
    strbuf_init(&text, 4 * REASON_MAX + 100);
    strbuf_adds(&text, "the broker rejected it: ");
    add_printable(&text, message.s, message.len < REASON_MAX ? (size_t)message.len : REASON_MAX, "");
    return strbuf_detach(&text);
}

bool refused_batch_explain(struct refused_batch *b, const struct admin *a, const char *topic) {
    struct arena arena;
    arena_init(&arena, BATCH_MAX);
    const partition_answer *answer = a && b->bytes ? offer_again(b, a, &arena, topic) : NULL;
    bool is_written = answer && !answer->error_code, names_records = false;

    for (int32_t i = 0; answer && i < answer->record_errors_n; i++) {
        int32_t at = answer->record_errors[i].batch_index;
        if (at < 0 || at >= b->n || b->records[at].reason) continue;
        b->records[at].reason = reason_of(b, answer->record_errors[i].batch_index_error_message);
        names_records = true;
    }

    /* Another error than the first time says nothing about the records. */
    bool is_same = answer && answer->error_code == (int16_t)b->error;
    for (int32_t i = 0; i < b->n && !names_records && !is_written; i++)
        b->records[i].reason = reason_of(b, is_same ? answer->error_message : KSTR_NULL);
    arena_free(&arena);
    return is_written;
}
