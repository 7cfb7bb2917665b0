#include "services/sql/continuous/truncation.h"

#include "client/fetch/divergence.h"

/* *end: -1 if the leader does not know. */
static int ask_end_of_epoch(const struct sql_reader *reader, int32_t epoch, int64_t *end,
                            struct sql_error *error) {
    struct leader leader = reader->topic->leaders[reader->partition];
    leader.epoch =
        NO_LEADER_EPOCH; /* the reader may have followed an election since the topic was described */
    struct pooled_client *pooled = pooled_client_take(&reader->cluster->pool);
    struct leaders leaders = sql_leaders(reader->cluster, pooled, reader->is_cancelled, &leader, 1);

    int16_t code;
    while ((code = divergence_ask_epoch_end(&pooled->admin, &leader, epoch, end)) &&
           !leaders_retry(&leaders, code))
        continue;
    int err = code ? sql_fail_at_leader(&leaders, code, error) : 0;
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
