/* Follows log files, as an input (services/collect/input.h): for the agent, and for FileStreamSource.
 * src/services/collect/README.md has the rules. One owner, one thread; not for a simulation.
 *
 * Its state is JSON, in UTF-8 and without a NUL, so it can be a string in one of Kafka Connect's offsets,
 * which must be flat. The input's `read` fails only if the judge refuses a file. A file that is missing is
 * waited for, and one that cannot be read is reported as a problem and tried again. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_FILES_H
#define OTTLA_SERVICES_COLLECT_FILES_FILES_H

#include "services/collect/input.h"

enum files_format { FILES_LINES, FILES_CRI, FILES_DOCKER };

/* Everything but `judge_context` is copied. */
struct files_options {
    const char *const *patterns; /* with * ? [a-z], and ** for any number of folders */
    int patterns_n;
    bool is_literal; /* they are plain paths */
    enum files_format format;
    const char *multiline; /* RE2's syntax: occurs in the first line of each record; NULL: one line each */
    const char *ignored_folder; /* no file in it is followed; may be NULL */
    bool is_once;               /* the caller stops at the end of the files */
    int descriptors_max;        /* the most files that are kept open; 0: half of the process's limit */

    /* Without a state, the files that match at the first read begin at this byte. One that is shorter begins
     * at 0. */
    int64_t first_position;

    /* Sees each file after it is opened and before it is read, rotated ones too. 0, or an error that `read`
     * returns, with one line in *error. May be NULL. */
    int (*judge)(void *context, int fd, struct strbuf *error);
    void *judge_context;
};

/* state: what `save` has written; null or empty at the first start. Opens no file yet. 0; OE_INVALID for an
 * option or OE_MALFORMED for the state, with one line in *error. */
int files_open(const struct files_options *options, struct kstr state, struct collect_input **input,
               struct strbuf *error);

/* For an input with one path: the byte after the last record that was read from the file that has this path
 * now. 0 while older generations are being read. */
int64_t files_position(const struct collect_input *input);

/* Returns when there may be news, or after at most so many ms. For a caller that has no other input. */
void files_wait(const struct collect_input *input, int ms);

#endif
