/* An agent's status, for people. */
#ifndef OTTLA_CLI_COLLECT_SHOW_H
#define OTTLA_CLI_COLLECT_SHOW_H

#include "base/io/thread.h"
#include "base/log.h"
#include "cli/output.h"

struct agent_status;

/* One line that the running agent keeps up to date, below its log, if stderr is a terminal. */
struct status_line {
    struct log_sink sink;
    struct mutex lock; /* inputs have threads that log */
    struct progress progress;
};

void status_line_begin(struct status_line *line);
/* For the agent's `on_status`. */
void status_line_update(void *line, const struct agent_status *status);
void status_line_end(struct status_line *line);

/* Prints what the agent with this folder has last written. Returns the exit status, which is CLI_DONE only if
 * it runs and has no problem. */
int show_status(const char *folder, bool as_json);

#endif
