/* How `ottla consume` prints a record. */
#ifndef OTTLA_CLI_RECORDS_CONSUME_PRINT_H
#define OTTLA_CLI_RECORDS_CONSUME_PRINT_H

#include "cli/records/librdkafka.h"

#include "base/kstr.h"
#include "base/strbuf.h"
#include "cli/records/record_schemas.h"
#include "kafka/record/record.h"

enum consume_format { CONSUME_VALUE, CONSUME_KEY_VALUE, CONSUME_JSON };

/* Appends the record and a newline. delimiter: between key and value. A null value is printed as an empty
 * line, in JSON as null. In JSON, bytes that are not UTF-8 become keyBase64 and valueBase64. schemas: decodes
 * keys and values that have one; may be NULL. */
void consume_print(struct strbuf *out, const rd_kafka_message_t *m, enum consume_format format,
                   const char *delimiter, size_t delimiter_len, struct record_schemas *schemas);

/* A record, wherever it was read; all is borrowed. */
struct consumed {
    const char *topic;
    int32_t partition;
    struct record record; /* its encoded headers are not used */
    const struct record_header *headers;
    size_t headers_n;
    bool append_time;               /* the timestamp is the broker's */
    struct record_schemas *schemas; /* NULL: nothing is decoded */
};

/* Its key or value: as JSON if that is decoded, else as it is. Valid until the next key, or value. */
struct kbytes consume_readable(const struct consumed *c, bool is_key);
/* Appends it as CONSUME_JSON, without a newline. */
void consume_print_json(struct strbuf *out, const struct consumed *c);

#endif
