/* Private to storage/: the markers, which are small files in a log's folder. README.md says what each means,
 * and markers.c has their formats. Hold the log's lock, because a move renames the folder. An int is 0 or an
 * error of the disk, which is not reported to the directory yet. */
#ifndef OTTLA_NODE_STORAGE_MARKERS_H
#define OTTLA_NODE_STORAGE_MARKERS_H

#include <stddef.h>
#include <stdint.h>

struct fs;
struct log;

#define CUT_FILE ".ottla-cut" /* the journal's replay creates it before there is a log */

enum marker {
    MARKER_CUT,        /* first: the offset of the truncation */
    MARKER_GAPS,       /* empty */
    MARKER_INCOMPLETE, /* a list, which damage.c writes and reads as bytes */
    MARKER_LACKS,      /* first: the offset that the log had reached; second: see repair/loss.c */
    MARKER_REFILL,     /* empty */
    MARKER_REMOTE,     /* the offsets [first, second) */
    MARKER_REWIND,     /* first: the rewind's number */
    MARKER_UNCHECKED,  /* the offsets [first, second) */
    MARKER_USE_STORE,  /* the operator creates it; its content is ignored */
};
struct marker_value {
    int64_t first, second;
    size_t size; /* bytes that were read */
};

const char *marker_name(enum marker marker);
/* Returns 0 if the marker exists; otherwise OE_NOTFOUND or another error. */
int marker_stat(const struct log *l, enum marker marker);
/* Sets *value also after an error: to zeros if the file is missing, otherwise as for a damaged one. */
int marker_read(const struct log *l, enum marker marker, struct marker_value *value);
/* The caller frees *bytes, which end with an extra NUL. */
int marker_read_bytes(const struct log *l, enum marker marker, uint8_t **bytes, size_t *size);

/* These replace the file atomically, and wait for the disk unless the marker is MARKER_REWIND. */
int marker_write(const struct log *l, enum marker marker, int64_t first, int64_t second);
int marker_write_bytes(const struct log *l, enum marker marker, const void *bytes, size_t size);
/* The same under another name. Needs no lock. */
int marker_write_as(struct fs *fs, const char *path, enum marker marker, int64_t first, int64_t second);

/* These do not wait for the disk. The first creates an empty file; flags: FS_TRUNC or 0. */
int marker_create(const struct log *l, enum marker marker, unsigned flags);
int marker_remove(const struct log *l, enum marker marker);

#endif
