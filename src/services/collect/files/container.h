/* The lines in which container runtimes wrap a program's output. Pure.
 *
 *   CRI      2026-01-31T12:00:00.123456789Z stdout F text
 *   Docker   {"log":"text\n","stream":"stdout","time":"2026-01-31T12:00:00.123456789Z"}
 *
 * Both cut long lines. A piece that is not the last has the tag P, or a "log" without its LF. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_CONTAINER_H
#define OTTLA_SERVICES_COLLECT_FILES_CONTAINER_H

#include "base/arena.h"
#include "base/kstr.h"

struct container_line {
    struct kstr text; /* without its end; borrows from the line or the arena */
    struct kstr time;
    bool is_stderr;
    bool is_partial; /* the stream's next line continues it */
};

/* line: without its LF. false: it does not have the format. */
bool container_parse_cri(struct kstr line, struct container_line *out);
bool container_parse_docker(struct kstr line, struct arena *arena, struct container_line *out);

/* Reading a date is slow, and most lines have the second of the line before. Zero at first. */
struct container_clock {
    char second[19]; /* 2026-01-31T12:00:00 */
    int64_t second_ms;
};

/* A line's time in ms since 1970; -1: it is none. */
int64_t container_time_ms(struct container_clock *clock, struct kstr time);

#endif
