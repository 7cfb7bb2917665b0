/* Writes records to a topic for a request, through the client that is logged in as the user. */
#ifndef OTTLA_SERVICES_REST_PRODUCE_H
#define OTTLA_SERVICES_REST_PRODUCE_H

#include "client/producer/producer.h"
#include "services/http/request.h"

/* What a record takes of the web process's budget besides its JSON: its place in the lists and in the
 * answer. */
enum { WEB_RECORD_BYTES = 160 };

/* Sets the result of each record, as producer_write does. metadata: of that one topic, from this request. */
void web_produce(struct web_request *q, struct kstr topic, const struct metadata_response *metadata,
                 struct producer_record *records, int n);

#endif
