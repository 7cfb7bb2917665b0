#include "base/log.h"
#include "services/rest/produce.h"

enum { RETRY_MS = 15000 }; /* long enough for the election of a new leader */

void web_produce(struct web_request *q, struct kstr topic, const struct metadata_response *metadata,
                 struct producer_record *records, int n) {
    struct producer *producer = producer_of_client(q->admin.client);
    producer_write(producer, &(struct producer_write){.topic = topic,
                                                      .records = records,
                                                      .records_n = n,
                                                      .arena = &q->admin.arena,
                                                      .request_timeout_ms = q->admin.timeout_ms,
                                                      .retry_ms = RETRY_MS,
                                                      .fails_fast = true,
                                                      .metadata = metadata});

    bool was_sent_again = false;
    for (int i = 0; i < n; i++) was_sent_again |= !records[i].error && records[i].is_in_doubt;
    if (!was_sent_again || producer_is_idempotent(producer)) return;

    static const char warning[] = "some records may be stored twice: they were sent again after a failed "
                                  "request, and the cluster has given no producer id";
    web_warn(q, warning);
    LOG_LIMITED(LOG_WARN, "web", "topic %.*s: %s", topic.len, topic.s, warning);
}
