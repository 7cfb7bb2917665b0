/* Requests about topics, for several tools. All memory is from the run's arena. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_TOPICS_H
#define OTTLA_CLI_KAFKA_TOOLS_TOPICS_H

#include "api/delete_topics.h"
#include "api/describe_topic_partitions.h"
#include "cli/kafka_tools/tool.h"

/* Topics from DescribeTopicPartitions, with all pages joined. */
struct topics_view {
    struct describe_topic_partitions_response_describe_topic_partitions_response_topic *topics;
    int32_t topics_n;
};

/* Metadata of all topics, sorted by name. false: r->why. */
bool topics_all(struct tool_run *r, struct metadata_response *m);
/* The names that match a pattern (NULL: all), sorted. */
bool topics_select(struct tool_run *r, const char *pattern, bool no_internal, struct kstr **names,
                   int32_t *n);
/* Describes the named topics. page: how many partitions to request at once; 0: 2,000. It is an error if a
 * topic does not exist. */
bool topics_ask(struct tool_run *r, const struct kstr *names, int32_t n, int32_t page, struct topics_view *v);
/* Deletes topics. The response has the result for each. */
bool topics_delete(struct tool_run *r, const struct kstr *names, int32_t n, struct delete_topics_response *a);
/* Runs kafka-topics --describe. */
bool topics_describe(struct tool_run *r);

#endif
