/* The transformations that decide where a record goes: RegexRouter, TimestampRouter and Filter. */
#include "services/connect/transforms/date_format.h"
#include "services/connect/transforms/transform.h"

/* ---- RegexRouter ---- */

struct regex_router {
    struct transform base;
};

static const struct connect_key regex_router_keys[] = {
    {"regex", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL,
     "A pattern in Java's syntax, for the whole name of a topic."},
    {"replacement", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL,
     "The new name, in which $1 is the pattern's first group."},
    {0},
};

static int regex_router_configure(struct transform *transform, const struct connect_config *config) {
    return transform_read_route(transform, config, "regex", "replacement");
}

static int regex_router_apply(struct transform *transform, struct connect_record *record) {
    return transform_route_topic(transform, record);
}

TRANSFORM(regex_router, KAFKA_TRANSFORMS "RegexRouter", "Renames topics by a pattern");

/* ---- TimestampRouter ---- */

struct timestamp_router {
    struct transform base;
    const char *topic_format;
    struct date_format format;
};

static const struct connect_key timestamp_router_keys[] = {
    {"topic.format", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "${topic}-${timestamp}",
     "The new name, with ${topic} and ${timestamp}."},
    {"timestamp.format", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "yyyyMMdd",
     "How the record's time is written: a pattern of Java's SimpleDateFormat, in UTC."},
    {0},
};

static int timestamp_router_configure(struct transform *transform, const struct connect_config *config) {
    struct timestamp_router *router = (struct timestamp_router *)transform;

    router->topic_format = connect_config_text(config, "topic.format");
    const char *wrong = date_format_compile(connect_config_text(config, "timestamp.format"),
                                            &transform->settings, &router->format);
    return wrong ? transform_refuse(transform, "timestamp.format", "%s", wrong) : 0;
}

static bool skip_word(const char **at, const char *word) {
    size_t len = strlen(word);
    if (strncmp(*at, word, len) != 0) return false;

    *at += len;
    return true;
}

static int timestamp_router_apply(struct transform *transform, struct connect_record *record) {
    const struct timestamp_router *router = (struct timestamp_router *)transform;
    struct strbuf *topic = &transform->text;

    if (record->timestamp < 0)
        return connect_fail(transform->error, OE_MALFORMED,
                            "The record has no timestamp to choose its topic by.");

    strbuf_reset(topic);
    for (const char *at = router->topic_format; *at;) {
        if (skip_word(&at, "${topic}"))
            strbuf_adds(topic, record->topic);
        else if (skip_word(&at, "${timestamp}"))
            date_format_print(&router->format, record->timestamp, topic);
        else
            strbuf_add(topic, at++, 1);
    }

    if (!strbuf_ok(topic)) return connect_fail_size(transform->error);
    return transform_set_topic(transform, record, (struct kstr){topic->s, (int32_t)topic->len});
}

TRANSFORM(timestamp_router, KAFKA_TRANSFORMS "TimestampRouter", "Adds the record's time to its topic");

/* ---- Filter ---- */

struct filter {
    struct transform base;
};

static const struct connect_key filter_keys[] = {{0}};

static int filter_configure(struct transform *transform, const struct connect_config *config) { return 0; }

static int filter_apply(struct transform *transform, struct connect_record *record) {
    transform->is_dropped = true;
    return 0;
}

TRANSFORM(filter, KAFKA_TRANSFORMS "Filter", "Drops the records that its predicate chooses");
