/* The names that rotation gives to a log's files. Pure.
 *
 *   app.log.2.gz   app.log.1   app.log-20260131.gz   app.log-20260201   app.log
 *
 * These all have the base "app.log", and stand oldest first. A date may also have separators and a time, or
 * be the seconds since 1970. A file that is on its way to such a name ends with .tmp, before which logback
 * puts the nanoseconds of its clock. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_NAMES_H
#define OTTLA_SERVICES_COLLECT_FILES_NAMES_H

#include <stdbool.h>
#include <stddef.h>

enum name_suffix { NAME_NUMBERED, NAME_DATED, NAME_BARE };
enum name_compression {
    NAME_GZIP,
    NAME_ZLIB,
    NAME_ZIP,
    NAME_ZSTD,
    NAME_LZ4,
    NAME_BZIP2,
    NAME_XZ,
    NAME_OTHER_COMPRESSION,
    NAME_UNCOMPRESSED
};

enum { NAME_STAMP_MAX = 40, NAME_BYTES = 256 };

struct rotated_name {
    /* Length of the base name; with an inner stamp, the bytes before the stamp's separator. */
    size_t base_len;
    enum name_suffix suffix;
    enum name_compression compression;
    bool is_temporary, has_nanoseconds;
    char stamp[NAME_STAMP_MAX]; /* the number or the date */
};

/* name: without its folder. */
struct rotated_name name_parse(const char *name);
/* For a name whose stamp stands before its ending: app.1.log, app-1.log, app-2026-01-31.log.gz. `base` gets
 * "app.log". false: it is not such a name. */
bool name_parse_inner(const char *name, struct rotated_name *parsed, char base[NAME_BYTES]);
/* The length of a name without the endings of compressed and temporary files. */
size_t name_plain_length(const char *name);
/* Is it this base, with a stamp in either place or with none? */
bool name_has_base(const char *name, const char *base);
/* Does it end like the empty file with which a writer locks its log? java.util.logging has app.log.0.lck. */
bool name_is_lock(const char *name);
/* Compares two names with the same base. Negative: a is older, if they are counted as usual (order.h). */
int name_compare_age(const struct rotated_name *a, const struct rotated_name *b);
/* Are they two of one series: numbers, or numbers after the same day? */
bool name_differs_in_count(const struct rotated_name *a, const struct rotated_name *b);

/* Is it the name that the log's writer opens? */
static inline bool name_is_base(const struct rotated_name *name) {
    return name->suffix == NAME_BARE && name->compression == NAME_UNCOMPRESSED && !name->is_temporary;
}

#endif
