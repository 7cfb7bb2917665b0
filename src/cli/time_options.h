/* The options that take a time or a duration. What --help calls an option's value says which kind it is:
 *
 *   TIME                         a point in time (base/time/parse.h), read by cli_time
 *   DURATION                     a duration with units (base/time/duration.h), read by cli_duration_ms
 *   MS, SECONDS, MINUTES, DAYS   a number in that unit or a duration, read by cli_number
 *
 * tests/cli/times_cases.py finds the options by these names. Like cli_number, the functions below return
 * `standard` if the option was not given; for a wrong value they also print one line and set c->failed. */
#ifndef OTTLA_CLI_TIME_OPTIONS_H
#define OTTLA_CLI_TIME_OPTIONS_H

#include "cli/command.h"

/* In milliseconds since 1970; negative before. Warns of a text that may mean another time. */
int64_t cli_time(struct cli *c, const char *option, int64_t standard);
/* The same where a search begins or ends: a time before 1970 becomes 0. */
int64_t cli_time_from_1970(struct cli *c, const char *option, int64_t standard);

int64_t cli_duration_ms(struct cli *c, const char *option, int64_t min_ms, int64_t max_ms, int64_t standard);

#endif
