#include "client/producer/append.h"

#include "api/produce.h"
#include "base/io/clock.h"
#include "kafka/wire/kerr.h"

static struct kbytes bytes_of_text(const char *text) {
    return (struct kbytes){.p = (const uint8_t *)text, .len = text ? (int32_t)strlen(text) : -1};
}

void producer_records_add_text(struct producer_records *records, const char *key, const char *value) {
    vec_push(records, (struct producer_record){.key = bytes_of_text(key),
                                               .value = bytes_of_text(value),
                                               .timestamp = clock_wall_ms()});
}

int producer_encode_record(struct batch_builder *builder, const struct producer_record *record) {
    size_t key_len = record->key.len > 0 ? (size_t)record->key.len : 0;
    size_t value_len = record->value.len > 0 ? (size_t)record->value.len : 0;
    return batch_builder_add_full(builder, builder->count, record->timestamp, record->key.p, key_len,
                                  record->value.p, value_len, record->headers, record->headers_n);
}

static int send_batch(struct client *client, struct producer_append *append, struct krecords batch,
                      struct arena *arena) {
    struct produce_request_partition_produce_data partition = {append->partition, batch};
    struct produce_request_topic_produce_data topic = {append->topic, append->topic_id, &partition, 1};
    struct produce_request request = {.transactional_id = KSTR_NULL,
                                      .acks = -1,
                                      .timeout_ms =
                                          append->timeout_ms * 3 / 4, /* so the response is in time */
                                      .topic_data = &topic,
                                      .topic_data_n = 1};
    struct produce_response response;

    int err = client_do(
        client, &(struct client_call){.key = API_PRODUCE,
                                      .at_most = uuid_is_zero(&append->topic_id) ? PRODUCE_BY_NAME : 0,
                                      .target = CLIENT_NODE,
                                      .node = append->leader,
                                      .request = &request,
                                      .response = &response,
                                      .arena = arena});
    if (err) return err;

    append->error = KERR_UNKNOWN_SERVER_ERROR;
    if (response.responses_n == 1 && response.responses->partition_responses_n == 1) {
        append->error = response.responses->partition_responses->error_code;
        append->offset = response.responses->partition_responses->base_offset;
    }
    return 0;
}

int producer_append(struct client *client, struct producer_append *append,
                    const struct producer_records *records, struct arena *arena) {
    struct batch_builder builder;
    uint8_t *bytes = NULL;
    size_t size = 0;
    int unfit = 0, err = 0;

    batch_builder_init(&builder, &append->options, append->max_bytes);
    for (int i = 0; i < records->n && !unfit; i++) unfit = producer_encode_record(&builder, &records->at[i]);
    if (!unfit) unfit = batch_builder_finish(&builder, NULL, &bytes, &size);

    append->offset = -1;
    if (unfit)
        append->error = KERR_MESSAGE_TOO_LARGE;
    else
        err = send_batch(client, append, (struct krecords){.p = bytes, .len = (int32_t)size}, arena);
    batch_builder_free(&builder);
    return err;
}
