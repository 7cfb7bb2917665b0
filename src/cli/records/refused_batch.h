/* Why a broker has refused a batch. It names the records at fault and the reasons only from Produce v8 on
 * (KIP-467), and librdkafka does not pass these on. So the same batch is offered once more, by ottla's own
 * client. A batch with an invalid record is refused as a whole, so that writes nothing. One thread. */
#ifndef OTTLA_CLI_RECORDS_REFUSED_BATCH_H
#define OTTLA_CLI_RECORDS_REFUSED_BATCH_H

#include "cli/records/librdkafka.h"
#include "client/admin/admin.h"
#include "kafka/record/batch.h"

struct refused_record {
    void *opaque; /* that it was sent with */
    size_t bytes; /* the size of key and value together */
    char *reason; /* owned; NULL: the broker has nothing against this one */
};

struct refused_batch {
    struct refused_batch *next; /* for its owner, as is the next field */
    bool is_overtaken;
    int32_t partition;
    rd_kafka_resp_err_t error;
    struct refused_record *records;
    int32_t n;
    struct batch_builder builder;
    uint8_t *bytes; /* the records as a batch, in the builder; NULL: they did not fit */
    size_t len;
};

/* Is it an error for which a broker names single records? */
bool refused_for_its_records(rd_kafka_resp_err_t error);
/* librdkafka hides the timestamp of a message that has an error. Without it a copy would be another record,
 * which the broker might take. */
int64_t timestamp_of_failed(const rd_kafka_message_t *m);
/* Copies the records of a delivery report, which are those of one batch; reads all of the event. The leader
 * may accept the copy after all, and the request may be repeated. So give it an unused producer id, or -1. */
struct refused_batch *refused_batch_create(rd_kafka_event_t *report, int64_t producer_id);
void refused_batch_free(struct refused_batch *b);

/* Gives at least one record its reason: if the broker names none, or `a` is NULL, all get that of the batch.
 * true instead: this time the batch was written, as when its schema has been registered meanwhile. */
bool refused_batch_explain(struct refused_batch *b, const struct admin *a, const char *topic);

#endif
