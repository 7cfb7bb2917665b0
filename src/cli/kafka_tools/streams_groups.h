/* kafka-streams-groups, and information about the groups and topics of Kafka Streams. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_STREAMS_GROUPS_H
#define OTTLA_CLI_KAFKA_TOOLS_STREAMS_GROUPS_H

#include "api/streams_group_describe.h"
#include "cli/kafka_tools/group_tool.h"

#define STREAMS_GROUP struct group_describe_response_described_group

/* Describes a group; it has a topology if this returns true. false: r->why. */
bool streams_groups_ask(struct tool_run *r, struct kstr name, STREAMS_GROUP *d);
/* Is this the name of an internal topic of the application (group)? */
bool streams_groups_is_internal(struct kstr topic, struct kstr group);
/* Runs --describe. */
bool streams_groups_describe(struct tool_run *r, const struct group_kind *k);

#endif
