/* The options --since and --until of commands that look back. */
#ifndef OTTLA_CLI_MANAGE_PERIOD_H
#define OTTLA_CLI_MANAGE_PERIOD_H

#include "cli/command.h"

/* clang-format off */
#define PERIOD_OPTIONS \
    {0, "since", "TIME", "only entries since this time: 2h (ago), 2026-01-31, 2026-01-31T12:00:00Z"}, \
    {0, "until", "TIME", "only entries until this time"}
/* clang-format on */

/* In ms since 1970; without the options, 0 and INT64_MAX. 0, or CLI_USAGE after one line. */
int period_read(struct cli *c, int64_t *from_ms, int64_t *to_ms);

#endif
