/* Private to the verifiable tools: their events, each a JSON object in one line. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_VERIFIABLE_H
#define OTTLA_CLI_KAFKA_TOOLS_VERIFIABLE_H

#include "cli/kafka_tools/tool.h"
#include "cli/output.h"

/* Begins an event: {"timestamp":…,"name":… */
void verifiable_begin(struct json *j, const char *name);
/* Closes, prints and frees it. */
void verifiable_end(struct json *j);
/* Prints an event without other members. */
void verifiable_event(const char *name);
/* Handles the old name of --command-config. Both together are an error; the old one alone prints a
 * warning. */
bool verifiable_old(struct tool_run *r, const char *old);

/* Begins an object: {"topic":…,"partition":… */
void verifiable_place(struct json *j, struct kstr topic, int32_t partition);

#endif
