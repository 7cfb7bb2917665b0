/* Private to the tools that produce and consume records: properties from their command lines, and librdkafka
 * configured with them. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_CONSOLE_H
#define OTTLA_CLI_KAFKA_TOOLS_CONSOLE_H

#include "cli/kafka_tools/tool.h"
#include "cli/records/librdkafka.h"

/* An option with key=value that may be repeated, and its old name. */
struct console_properties {
    const char *option, *old;
};

/* The value of a name: the last one given, or NULL. */
const char *console_property(const struct tool_run *r, const struct console_properties *p, const char *name);
/* Handles an option that has an old name. Both names together are an error; the old one alone prints a
 * warning to stdout. */
bool console_old(struct tool_run *r, const char *now, const char *old);
/* Sets the properties from --command-config and --command-property, or from the old names of these options
 * (NULL: none). Skips a property that librdkafka does not know, with a line on stderr. false: r->why. */
bool console_configure(struct tool_run *r, rd_kafka_conf_t *conf, const char *old_property,
                       const char *old_file);
/* Sets one property; false: r->why. */
bool console_set(struct tool_run *r, rd_kafka_conf_t *conf, const char *name, const char *value);
/* Always takes ownership of conf. is_configured: the result of setting its properties. NULL: that was false,
 * or the client cannot be made; r->why. */
rd_kafka_t *console_open(struct tool_run *r, rd_kafka_type_t type, rd_kafka_conf_t *conf, bool is_configured);
/* Sends one record, and waits while the queue is full. Takes ownership of the headers in v[]. false:
 * r->why. */
bool console_send(struct tool_run *r, rd_kafka_t *rk, const rd_kafka_vu_t *v, size_t n);
/* The topics of a consumer: one, or all whose whole name matches a Java pattern, including topics that are
 * created later. */
struct regex;
struct console_topics {
    rd_kafka_t *rk;
    struct regex *include; /* NULL: one topic */
    rd_kafka_topic_partition_list_t *found;
    bool listed; /* once already: the first time includes connecting, and says nothing about the cost */
    int64_t refresh_ms; /* when to look for new topics */
};
/* Subscribes. Call console_unsubscribe in either case. false: r->why. */
bool console_subscribe(struct tool_run *r, struct console_topics *t, rd_kafka_t *rk, const char *topic,
                       const char *include);
void console_unsubscribe(struct console_topics *t);
/* Like rd_kafka_consumer_poll, but sometimes looks for new topics and subscribes to them. */
rd_kafka_message_t *console_poll(struct console_topics *t, int timeout_ms);
/* Callbacks for a change of the consumer's partitions. They run in its poll and close. */
struct console_rebalance {
    void (*assigned)(void *ctx, const rd_kafka_topic_partition_list_t *partitions);
    void (*revoked)(void *ctx, const rd_kafka_topic_partition_list_t *partitions);
    void *ctx;
};
/* b must live as long as the consumer. Replaces the opaque of conf. */
void console_rebalances(rd_kafka_conf_t *conf, struct console_rebalance *b);
/* For a consumer that is alone in its group and commits nothing: after a rebalance, as when a new topic
 * matches, it continues where it was. positions: an empty list that lives as long as the consumer. Replaces
 * the opaque of conf. */
void console_keep_positions(rd_kafka_conf_t *conf, rd_kafka_topic_partition_list_t *positions);
/* Is it "true", ignoring case and surrounding spaces? */
bool console_is_true(const char *text);

#endif
