/* An option that takes a regular expression, and may be repeated. The main thread only. */
#ifndef OTTLA_CLI_PATTERN_OPTION_H
#define OTTLA_CLI_PATTERN_OPTION_H

struct cli;

/* Joins the option's values into one expression that matches what any of them matches. The caller frees it.
 * NULL: the option is not given. */
char *cli_pattern(const struct cli *c, const char *option);

#endif
