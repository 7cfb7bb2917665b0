/* Private to kafka-consumer-groups. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_CONSUMER_GROUPS_H
#define OTTLA_CLI_KAFKA_TOOLS_CONSUMER_GROUPS_H

#include "cli/kafka_tools/group_tool.h"

extern const struct group_kind consumer_groups_kind;
bool consumer_groups_describe(struct tool_run *r);

#endif
