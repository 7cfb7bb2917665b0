/* Converts the headers of a message of librdkafka. */
#include <string.h>

#include "cli/records/librdkafka.h"
#include "kafka/record/batch.h"

struct message_headers message_headers_of(const rd_kafka_message_t *m) {
    struct message_headers headers = {0};
    rd_kafka_headers_t *list = NULL;
    const char *name;
    const void *value;
    size_t len;

    rdk()->message_headers(m, &list);
    while (list && !rdk()->header_get_all(list, (size_t)headers.n, &name, &value, &len))
        vec_push(&headers, (struct record_header){name, value, (int32_t)strlen(name), (int32_t)len});
    return headers;
}
