/* The file of `ottla doctor --bundle`: one JSON object with what a bug report needs. Main thread. */
#ifndef OTTLA_CLI_MANAGE_BUNDLE_H
#define OTTLA_CLI_MANAGE_BUNDLE_H

#include "client/diagnosis/explain.h"

/* Fails early if the file exists. 0, or CLI_FAILED after one line. */
int bundle_check_path(const char *path);
/* Asks every node, creates the file with mode 0600, and says on stderr what it lacks. examined: the doctor's
 * findings; NULL: the examination has failed. 0, or CLI_FAILED after one line if no file was written. */
int bundle_write(struct admin *a, const struct explanation *examined, const char *path);

#endif
