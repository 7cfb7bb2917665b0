/* A session in this process, whose results go to stdout or a file, and its errors and progress to stderr. */
#ifndef OTTLA_CLI_SQL_RUNNER_H
#define OTTLA_CLI_SQL_RUNNER_H

#include <stdio.h>

#include "base/io/thread.h"
#include "cli/sql/results.h"

struct runner {
    struct sql_receiver receiver;

    /* Set before runner_open. */
    const char *output_path; /* NULL: stdout */
    FILE *input;             /* the source of statements, and of the data for COPY */
    const char *input_name;  /* for messages; NULL: it has no statements, or is a terminal */
    bool is_shell;

    struct sql_session *session;
    struct results results;
    FILE *screen; /* what stdout was before it became the output file; NULL: it still is */
    bool is_timed, has_output, has_rows, copies_binary;
    bool may_repeat; /* the text that runs has completed no statement, and follows no topic */
    int write_error; /* errno of the first write that has failed */
    int64_t lines_read;
    char *line;
    size_t line_size;

    /* A thread shows the progress. The lock is for these, and for writing to the terminal. */
    struct mutex lock;
    struct cond closing;
    struct thread thread;
    struct progress progress;
    int64_t began_ms; /* 0: no progress is shown now */
    int64_t rows;
    bool has_thread, is_closing, shares_terminal;
};

/* Exit statuses, as a shell gives them for SIGINT and SIGPIPE: after Ctrl-C, and when the reader of the
 * output, such as head, has had enough. */
enum { RUNNER_STOPPED = 130, RUNNER_UNREAD = 141 };

/* Where a statement comes from. */
enum { RUNNER_TYPED = 0, RUNNER_OWN = -1 /* the user has not seen its text */ };

/* 0, or an exit status after one line. Call runner_close in either case; it returns the final status. */
int runner_open(struct runner *runner, enum results_format format, struct sql_session_options options);
int runner_close(struct runner *runner, int status);
/* first_line: of the input, from 1, or one of the above. 0, or an exit status after the error. */
int runner_run(struct runner *runner, const char *text, int64_t first_line);
/* The input's next line with its end, until the next call. Null: there is none, or it cannot be read. */
struct kstr runner_read_line(struct runner *runner);

#endif
