/* Private to the tools that consume with a share group: get its name and make the consumer, as the options
 * say. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_SHARE_TOOL_H
#define OTTLA_CLI_KAFKA_TOOLS_SHARE_TOOL_H

#include "cli/kafka_tools/tool.h"
#include "cli/records/share_consumer.h"

/* The group id. --group, `property` and group.id in the file must not differ; standard: used if none is
 * given. NULL: wrong usage. */
const char *share_tool_group(struct tool_run *r, const char *property, const char *standard);
/* Makes a consumer for --topic at --bootstrap-server. false: r->why. */
bool share_tool_open(struct tool_run *r, struct share_consumer *c, const char *group);

#endif
