#include "services/rest/produce.h"

enum { RETRY_MS = 15000 }; /* long enough for the election of a new leader */

void web_produce(struct web_request *q, struct kstr topic, const struct metadata_response *metadata,
                 struct producer_record *records, int n) {
    producer_write(producer_of_client(q->admin.client),
                   &(struct producer_write){.topic = topic,
                                            .records = records,
                                            .records_n = n,
                                            .arena = &q->admin.arena,
                                            .request_timeout_ms = q->admin.timeout_ms,
                                            .retry_ms = RETRY_MS,
                                            .fails_fast = true,
                                            .metadata = metadata});
}
