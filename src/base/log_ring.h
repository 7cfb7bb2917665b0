/* The last lines of the log, in a form that can go into a bug report. A line keeps its format, its numbers,
 * and those texts that are constants of the program or error texts of the system. Any other text may be a
 * name, a secret or a part of a record, and becomes "…". Any thread; nobody ever waits. */
#ifndef OTTLA_BASE_LOG_RING_H
#define OTTLA_BASE_LOG_RING_H

#include <stdarg.h>

#include "base/log.h"
#include "base/strbuf.h"

enum { LOG_RING_LINES = 256, LOG_RING_LINE_BYTES = 304 };

struct log_ring_line {
    uint64_t number; /* from 1; 0: unused */
    char text[LOG_RING_LINE_BYTES];
};

/* Begins as {0}. Warnings and errors have a half of their own, so that routine lines cannot push them out. */
struct log_ring {
    _Atomic uint64_t added, added_to_half[2];
    atomic_bool is_busy[2 * LOG_RING_LINES];
    struct log_ring_line lines[2 * LOG_RING_LINES];
};

/* head: the time, level and area. Leaves args as it is. The line is dropped if its slot is being read. */
void log_ring_add(struct log_ring *ring, enum log_level level, const char *head, const char *format,
                  va_list args);
/* Appends the lines, the oldest first, each with its end. */
void log_ring_read(struct log_ring *ring, struct strbuf *out);

/* The ring of this process's log, which has the lines from INFO up (base/log.c). */
struct log_ring *log_recent(void);

#endif
