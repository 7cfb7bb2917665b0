#include "services/sql/continuous/truncation.h"

#include "api/offset_for_leader_epoch.h"
#include "kafka/wire/kerr.h"

/* 0 or Kafka's error code. */
static int16_t ask_leader(struct pooled_client *pooled, const struct offset_at *partition, int32_t epoch,
                          int64_t *end) {
    struct offset_for_leader_epoch_request_offset_for_leader_partition asked = {partition->partition,
                                                                                NO_LEADER_EPOCH, epoch};
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic = {partition->topic, &asked, 1};
    struct offset_for_leader_epoch_request request = {.replica_id = -1, .topics = &topic, .topics_n = 1};
    struct offset_for_leader_epoch_response response;
    if (partition->leader < 0) return KERR_LEADER_NOT_AVAILABLE;

    if (admin_call(&pooled->admin, &(struct client_call){.key = API_OFFSET_FOR_LEADER_EPOCH,
                                                       .target = CLIENT_NODE,
                                                       .node = partition->leader,
                                                       .request = &request,
                                                       .response = &response,
                                                       .arena = &pooled->admin.arena}))
        return KERR_NETWORK_EXCEPTION;
    if (response.topics_n != 1 || response.topics->partitions_n != 1) return KERR_UNKNOWN_SERVER_ERROR;

    *end = response.topics->partitions->end_offset;
    return response.topics->partitions->error_code;
}

/* *end: -1 if the leader does not know. */
static int ask_end_of_epoch(const struct sql_reader *reader, int32_t epoch, int64_t *end,
                            struct sql_error *error) {
    const struct sql_topic *topic = reader->topic;
    struct offset_at partition = {kstr_of(topic->name), reader->partition,
                                  topic->partitions[reader->partition].leader};
    struct sql_retry retry = {reader->cluster, topic, reader->is_cancelled};
    struct pooled_client *pooled = pooled_client_take(&reader->cluster->pool);

    int err = 0;
    for (int16_t code; !err && (code = ask_leader(pooled, &partition, epoch, end));)
        err = sql_retry_prepare(&retry, pooled, code, &partition, 1, error);
    pooled_client_return(pooled);
    return err;
}

int sql_check_truncation(const struct sql_reader *reader, struct sql_batch_end *known,
                         struct sql_error *error) {
    const struct sql_topic *topic = reader->topic;
    bool has_new_leader = known->offset && reader->last_batch.epoch > known->epoch;
    bool is_shorter = topic->partitions[reader->partition].end < known->offset;

    int64_t end = -1;
    if ((has_new_leader || is_shorter) && ask_end_of_epoch(reader, (int32_t)known->epoch, &end, error))
        return OE_INVALID;
    if (end >= 0 && end < known->offset) {
        sql_fail(error, "72000", "topic \"%s\" has lost records that the query has read", topic->name);
        return sql_add_detail(error, "Partition %d was truncated at offset %lld, after it had reached %lld.",
                              reader->partition, (long long)end, (long long)known->offset);
    }

    if (reader->last_batch.offset > known->offset) *known = reader->last_batch;
    return 0;
}
