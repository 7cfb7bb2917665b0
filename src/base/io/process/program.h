/* Runs another program to its end. Blocks; any thread. */
#ifndef OTTLA_BASE_IO_PROCESS_PROGRAM_H
#define OTTLA_BASE_IO_PROCESS_PROGRAM_H

#include <stdatomic.h>

#include "base/strbuf.h"

/* Runs it without a shell and without arguments, with `input` as its standard input. Its output goes to this
 * process's stderr. Of the environment it gets only PATH, HOME and the like. After timeout_ms it is killed,
 * with the processes that it has started. 0 if its exit status is 0; otherwise OE_IO, OE_TIMEOUT, or in a
 * simulation OE_UNSUPPORTED, with one line in *why. */
int program_run(const char *path, const char *input, int timeout_ms, struct strbuf *why);
/* The same for a program whose output is wanted, up to output->limit. It is found through PATH, and gets the
 * whole environment and an empty input. Once *is_cancelled is set, it is killed as if its time were up. */
int program_read_output(char *const *arguments, int timeout_ms, const atomic_bool *is_cancelled,
                        struct strbuf *output, struct strbuf *why);

/* A descriptor from which a child can read the text; it is closed on exec. -1 with errno. */
int program_input(const char *text);

#endif
