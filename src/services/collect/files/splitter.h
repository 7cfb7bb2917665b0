/* Turns a log's bytes into records: lines, lines joined by a pattern, and the lines of containers. It does no
 * I/O. One owner.
 *
 * It keeps no bytes between calls. A record that is not complete stays in the file, and the next call begins
 * with it again. So a few numbers say exactly what has been sent. A container's stdout and stderr are
 * interleaved, and each can be in the middle of a record, so each stream has its own numbers.
 *
 * The exception is a container's record that rotation has cut. Its beginning is carried over to the mark of
 * the next file, which is then split as if that text stood before its first line. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_SPLITTER_H
#define OTTLA_SERVICES_COLLECT_FILES_SPLITTER_H

#include "base/re2.h"
#include "services/collect/files/container.h"
#include "services/collect/files/encoding.h"
#include "services/collect/files/files.h"

enum { STREAMS = 2, MULTILINE_QUIET_MS = 2000 };

/* The beginning of a record, from the previous file. */
struct carry {
    int64_t timestamp; /* ms since 1970, or -1 */
    bool is_mid_line;
    size_t len;
    char text[];
};

/* The caller frees it. */
struct carry *carry_create(const struct strbuf *text, int64_t timestamp, bool is_mid_line);

/* How far one stream of a file has been sent. Plain files have only the first. */
struct stream_mark {
    int64_t lead;        /* bytes beyond the file's position in which its lines are sent already */
    int64_t parts;       /* parts sent so far, if a record is being sent in parts */
    struct carry *carry; /* owned; may be NULL */
    /* not saved: where the record that is held back ended, and since when (monotonic) */
    int64_t held_end, held_ms;
};

struct splitter {
    enum files_format format;
    struct re2_pattern *multiline; /* owned; NULL: each line is a record */
    struct strbuf joined[STREAMS];
    struct strbuf converted; /* one line of UTF-16 or UTF-32, as UTF-8 */
    struct container_clock clock;
};

/* One call. */
struct split {
    const char *bytes;
    size_t n;
    enum charset charset;
    int64_t position;      /* file offset of the first byte */
    bool follows_fragment; /* the character before it is no LF */
    bool is_at_end;        /* the file has no more bytes now */
    /* These five count only at the end of the file. */
    bool is_final;      /* nor will it have: everything is sent */
    bool is_superseded; /* its writer has moved on to another file: all whole lines are sent */
    bool awaits_next;   /* the next file is still empty, and will have the rest of a container's line */
    struct stream_mark *next_marks; /* those of the next file, if nothing of it is read yet; or NULL */
    int64_t written_ms;             /* monotonic: when it last grew */
    bool is_largest;   /* the caller cannot give more bytes at once, so the position must advance */
    int64_t now_ms;    /* monotonic */
    int32_t value_max; /* bytes of a part */

    struct stream_mark *marks;    /* STREAMS of them */
    struct collect_record record; /* its log and path are set */
    struct collect_batch *batch;  /* the split ends when it is full */

    /* the result; `position` has advanced, too */
    int64_t records;
    int64_t due_ms;  /* when a record that is held back will be complete; 0: there is none */
    bool is_stopped; /* by the batch */
};

/* multiline may be NULL. 0, or OE_INVALID with one line in *error. Call splitter_free in either case. */
int splitter_init(struct splitter *s, enum files_format format, const char *multiline, struct strbuf *error);
void splitter_free(struct splitter *s);

/* The most bytes that a split needs at once. */
static inline size_t split_bytes_max(int32_t value_max) { return 2 * (size_t)value_max + (1 << 20); }
void splitter_run(struct splitter *s, struct split *split);

#endif
