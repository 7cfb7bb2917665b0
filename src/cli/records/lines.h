/* The lines of a file or pipe, however it was saved: with gzip, in an encoding of base/charset.h, with a byte
 * order mark, with LF, CRLF or CR. A line is given as soon as it has arrived. One owner, one thread. */
#ifndef OTTLA_CLI_RECORDS_LINES_H
#define OTTLA_CLI_RECORDS_LINES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/charset.h"
#include "base/strbuf.h"

enum { LINES_WHY = 400 };

/* The result of reading a line, or a record that consists of lines. */
enum read_result {
    READ_OK,
    READ_BAD_RECORD, /* `why` says what is wrong with it; the next one can be read */
    READ_END,
    READ_STOPPED, /* a signal came, or the lookahead has reached its limit */
    READ_FAILED,  /* `why` says why the rest is of no use */
};

struct lines_options {
    bool is_binary;   /* the bytes stay as they are, and only LF ends a line */
    bool has_charset; /* otherwise it is detected */
    enum charset charset;
    /* Lines must come out as UTF-8: a file that is not is read as windows-1252. Otherwise such bytes stay. */
    bool needs_text;
    bool ends_at_any_cr; /* as in Java. Otherwise a CR alone ends lines only in a file without LF */
    /* Called several times a second while a pipe has nothing to read; false stops reading. May be NULL. */
    bool (*on_idle)(void *ctx);
    void *ctx;
};

struct lines_stream;

struct lines {
    const char *name; /* for messages */

    /* The last line, without its end and with a NUL after it. The caller may change it. */
    char *text;
    size_t len;
    const char *ending; /* "\n", "\r\n", "\r"; "" at the end of the file */
    int64_t number;     /* from 1 */

    char why[LINES_WHY];
    bool is_looking_ahead;
    int max_wait_ms; /* while it looks ahead: how long it may still wait for a pipe; -1: forever */
    struct lines_stream *stream;
};

/* path: borrowed; "-" is standard input. An error shows at the first read. Call lines_close. */
void lines_open(struct lines *l, const char *path, const struct lines_options *o);
void lines_close(struct lines *l);
/* Never READ_BAD_RECORD. */
enum read_result lines_next(struct lines *l);

/* Call it before the first read. What is read from now on comes again after lines_rewind. Of a pipe that is
 * kept in memory, so the lookahead stops after 64 MiB, or when `max_wait_ms` is used up. */
void lines_look_ahead(struct lines *l);
void lines_rewind(struct lines *l); /* keeps `why`; another look ahead may follow */

/* These set `why`, and return READ_FAILED and READ_BAD_RECORD. */
enum read_result lines_fail(struct lines *l, const char *format, ...) __attribute__((format(printf, 2, 3)));
enum read_result lines_reject(struct lines *l, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Tells the user on stderr how the file is read. Silent during a lookahead, so that it is said once. */
void lines_notice(const struct lines *l, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
