/* A record between its connector and its converter. It borrows all that it points to, usually from the arena
 * of its batch, and nobody changes a value in place. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_RECORD_H
#define OTTLA_SERVICES_CONNECT_DATA_RECORD_H

#include "services/connect/data/schema.h"

/* Zeroed, it is null. */
struct connect_value {
    enum connect_type type;
    /* Kafka's Time and Timestamp count ms. A finer time, such as Protobuf's, has the ns after its ms here: 0
     * to 999,999. Sinks write them, but converters have no place for them. */
    int32_t extra_nanos;
    union {
        bool boolean;
        int64_t integer;
        double real;
        struct kstr text; /* holds a string, bytes, a number or JSON. A string may be invalid UTF-8 */
        /* There are n items. A struct has one for each field of its schema, which it never lacks. A map has
         * two for each entry: its key, then its value. JSON's objects without a schema are maps, in their
         * order. */
        struct {
            const struct connect_value *items;
            int32_t n;
        };
    };
};

struct connect_data {
    const struct connect_schema *schema; /* from the task's pool; NULL: none */
    struct connect_value value;
};

struct connect_header {
    struct kstr name;
    struct connect_data data;
};

struct connect_record {
    const char *topic;
    int32_t partition; /* -1: the producer chooses */
    int64_t timestamp; /* ms since 1970; -1: none */
    struct connect_data key, value;
    const struct connect_header *headers;
    int headers_n;

    /* Where a sink's record was read, whatever the transformations have done. */
    struct connect_origin {
        const char *topic;
        int32_t partition;
        int64_t offset;
        int32_t leader_epoch; /* leader epoch of its batch; -1: not known */
        uint64_t tag;         /* tag of that epoch (kafka/record/log_history.h) */
    } origin;
};

/* A struct's field, or the value of a map's string key. false: there is none, or it is neither of these. */
bool connect_data_member(const struct connect_data *data, struct kstr name, struct connect_data *out);

/* The i-th of the items of an array, a map or a struct, with its schema. */
static inline struct connect_data connect_data_item(const struct connect_data *data, int32_t i) {
    const struct connect_schema *schema = data->schema;
    struct connect_data item = {.value = data->value.items[i]};

    if (!schema) return item;
    if (schema->type == CONNECT_STRUCT)
        item.schema = schema->fields[i].schema;
    else
        item.schema = schema->type == CONNECT_MAP && i % 2 == 0 ? schema->keys : schema->items;
    return item;
}

static inline struct connect_value connect_string(struct kstr text) {
    return (struct connect_value){CONNECT_STRING, .text = text};
}

#endif
