#include "client/fetch/divergence.h"

#include "api/offset_for_leader_epoch.h"
#include "base/crc32c.h"
#include "kafka/wire/kerr.h"

int16_t divergence_ask_epoch_end(struct admin *admin, const struct leader *leader, int32_t epoch,
                                 int64_t *end) {
    struct offset_for_leader_epoch_request_offset_for_leader_partition asked = {leader->partition,
                                                                                leader->epoch, epoch};
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic = {leader->topic, &asked, 1};
    struct offset_for_leader_epoch_request request = {.replica_id = -1, .topics = &topic, .topics_n = 1};
    struct offset_for_leader_epoch_response response;

    int16_t code = leader_call(admin, leader,
                               (struct client_call){.key = API_OFFSET_FOR_LEADER_EPOCH,
                                                    .request = &request,
                                                    .response = &response,
                                                    .arena = &admin->arena});
    if (code) return code;
    if (response.topics_n != 1 || response.topics->partitions_n != 1) return KERR_UNKNOWN_SERVER_ERROR;

    *end = response.topics->partitions->end_offset;
    return response.topics->partitions->error_code;
}

uint32_t divergence_checksum(const struct record *record) {
    uint8_t timestamp[sizeof record->timestamp];
    put_i64(timestamp, record->timestamp);

    uint32_t crc = crc32c(0, timestamp, sizeof timestamp);
    if (record->key) crc = crc32c(crc, record->key, (size_t)record->key_len);
    if (record->value) crc = crc32c(crc, record->value, (size_t)record->value_len);
    if (record->headers_len) crc = crc32c(crc, record->headers, record->headers_len);
    return crc;
}
