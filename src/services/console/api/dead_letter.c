#include "services/console/api/dead_letter.h"

#include "base/bytes.h"
#include "base/number.h"
#include "kafka/config/topic_name.h"

enum { PREFIXES_MAX = 5 };

/* Names of headers. */
static const struct dead_letter_format {
    const char *topic, *partition, *reason;
    const char *timestamp;              /* may be NULL */
    const char *prefixes[PREFIXES_MAX]; /* the prefixes of all headers that a failure adds */
    bool has_binary_numbers;            /* big-endian; otherwise they are decimal text */
    bool may_lack_content;              /* then key and value are null */
} formats[] = {
    {"ottla.dlq.topic", "ottla.dlq.partition", "ottla.dlq.reason", "ottla.dlq.timestamp", {"ottla.dlq."}},
    {"__connect.errors.topic",
     "__connect.errors.partition",
     "__connect.errors.exception.message",
     NULL,
     {"__connect.errors."}},
    {"__dlq.errors.topic",
     "__dlq.errors.partition",
     "__dlq.errors.message",
     NULL,
     {"__dlq.errors."},
     .may_lack_content = true},
    {"__streams.errors.topic",
     "__streams.errors.partition",
     "__streams.errors.message",
     NULL,
     {"__streams.errors."}},
    /* Spring's DeadLetterPublishingRecoverer */
    {"kafka_dlt-original-topic",
     "kafka_dlt-original-partition",
     "kafka_dlt-exception-message",
     "kafka_dlt-original-timestamp",
     {"kafka_dlt-"},
     true},
    /* Spring's @RetryableTopic. With its count of attempts, a replayed record would get no retries. */
    {"kafka_original-topic",
     "kafka_original-partition",
     "kafka_exception-message",
     "kafka_original-timestamp",
     {"kafka_original-", "kafka_exception-", "kafka_key-exception-", "kafka_dlt-", "retry_topic-"},
     true},
    /* Spring Cloud Stream. Applications have headers like x-original-url of their own. */
    {"x-original-topic",
     "x-original-partition",
     "x-exception-message",
     "x-original-timestamp",
     {"x-original-topic", "x-original-partition", "x-original-offset", "x-original-timestamp",
      "x-exception-"},
     true},
};

/* The value of the last header with this name; null: there is none. */
static struct kstr last_header(const struct record *r, const char *name) {
    struct kstr value = KSTR_NULL;
    const uint8_t *at = r->headers;
    struct record_header h;

    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (h.value && kstr_is((struct kstr){h.key, h.key_len}, name))
            value = (struct kstr){h.value, h.value_len};
    return value;
}

/* NULL: the record has none of them. */
static const struct dead_letter_format *last_format(const struct record *r) {
    const struct dead_letter_format *format = NULL;
    const uint8_t *at = r->headers;
    struct record_header h;

    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
            if (kstr_is((struct kstr){h.key, h.key_len}, formats[i].topic)) format = &formats[i];
    return format;
}

/* Negative: it is absent or malformed. */
static int64_t read_number(const struct dead_letter_format *format, struct kstr value) {
    int64_t number;
    if (value.len <= 0) return -1;

    /* Applications also use Spring's names with text. A binary partition or time never begins with a
     * digit. */
    if (!number_parse(value, 0, INT64_MAX, &number)) return number;
    if (!format->has_binary_numbers) return -1;

    if (value.len == sizeof(int32_t)) return get_i32(value.s);
    return value.len == sizeof(int64_t) ? get_i64(value.s) : -1;
}

bool dead_letter_read(const struct record *r, struct dead_letter *out) {
    const struct dead_letter_format *format = last_format(r);
    if (!format) return false;

    int64_t partition = read_number(format, last_header(r, format->partition));
    int64_t timestamp = read_number(format, last_header(r, format->timestamp));
    *out = (struct dead_letter){
        .format = format,
        .topic = last_header(r, format->topic),
        .reason = last_header(r, format->reason),
        .partition = partition >= 0 && partition <= INT32_MAX ? (int32_t)partition : -1,
        .timestamp = timestamp >= 0 ? timestamp : r->timestamp,
        .has_returned = last_header(r, DEAD_LETTER_REPLAY_HEADER).len >= 0,
        .lacks_content = last_header(r, "ottla.dlq.omitted").len >= 0 ||
                         (format->may_lack_content && !r->key && !r->value),
    };
    /* The console puts the name on buttons and into URLs, where other text could pass for what it is not. */
    return out->topic.len > 0 && topic_name_valid(out->topic.s, (size_t)out->topic.len);
}

bool dead_letter_owns_header(const struct dead_letter *letter, const struct record_header *header) {
    for (int i = 0; i < PREFIXES_MAX && letter->format->prefixes[i]; i++) {
        struct kstr prefix = kstr_of(letter->format->prefixes[i]);
        if (header->key_len >= prefix.len && !memcmp(header->key, prefix.s, (size_t)prefix.len)) return true;
    }
    return kstr_is((struct kstr){header->key, header->key_len}, DEAD_LETTER_REPLAY_HEADER);
}
