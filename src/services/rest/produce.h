/* Writes records to a topic for a request, through the client that is logged in as the user. */
#ifndef OTTLA_SERVICES_REST_PRODUCE_H
#define OTTLA_SERVICES_REST_PRODUCE_H

#include "kafka/record/batch.h"
#include "services/http/request.h"

struct web_record {
    struct kbytes key, value; /* len -1: null */
    struct record_header *headers;
    int32_t headers_n;
    int32_t partition; /* -1: as Java's producer chooses it */
    int64_t timestamp; /* ms since 1970 */
    /* the result */
    int64_t offset;
    int16_t error;       /* Kafka's code; 0: the record is in the topic, on all replicas in sync */
    struct kstr message; /* may be null */
};

/* What a record takes of the web process's budget besides its JSON: its place in the lists and in the
 * answer. */
enum { WEB_RECORD_BYTES = 160 };

/* Does this error mean that the record itself is wrong, so that it will never be accepted? */
bool web_record_is_invalid(int16_t error);

/* In order within a partition. false: an error answer is set, and nothing was written. A connection that
 * breaks in the middle of a write causes a retry, so records may be stored twice. */
bool web_produce(struct web_request *q, struct kstr topic, struct web_record *v, int n);

#endif
