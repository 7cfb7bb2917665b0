/* What `ottla cluster health`, `why`, `doctor` and `alert list` share. */
#ifndef OTTLA_CLI_MANAGE_FINDINGS_H
#define OTTLA_CLI_MANAGE_FINDINGS_H

#include "cli/command.h"
#include "services/health/verdict.h"

/* An inspection of the whole cluster, with its connectors, that has not run yet. It borrows both. */
struct inspection inspection_of_command(struct cli *c, struct admin *a);
/* Prints each cause with its advice, and its effects under it. Of many alike, the first few. */
void findings_print(const struct finding *findings, int32_t n);

#define FINDINGS_STRICT_OPTION                                                                               \
    { 0, "strict", NULL, "also exit with status 1 on warnings, and if something could not be checked" }
/* The exit status of a command that has that option. */
int findings_status(const struct cli *c, const struct finding *findings, int32_t n);
/* Says on stderr what a single evaluation cannot judge, unless a web process does. That is no finding, or
 * --strict would fail for every cluster with default settings. */
void findings_note_trends(const struct inspection *in);

#endif
