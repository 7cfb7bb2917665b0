/* Private to storage/: the parts of cleaning a log, in the order of clean.c. */
#ifndef OTTLA_NODE_STORAGE_CLEAN_INTERNAL_H
#define OTTLA_NODE_STORAGE_CLEAN_INTERNAL_H

#include "base/vec.h"
#include "node/storage/cleaner/clean_batch.h"
#include "node/storage/cleaner/cleaner.h"
#include "node/storage/log_internal.h"
#include "node/storage/cleaner/offset_map.h"

/* ---- clean_range.c: what of a log may and should be cleaned ---- */

struct clean_range {
    int64_t first_dirty, first_uncleanable;
    int64_t clean_bytes, cleanable_bytes;
    int64_t delay_ms; /* beyond max.compaction.lag.ms */
    int64_t again_ms; /* when the answer may change without any write; INT64_MAX: never */
    double ratio;
    bool due;
};
/* [locked], the log is open. 0 or an error. */
int clean_range(struct log *l, int64_t now_ms, struct clean_range *r);

/* ---- a cleaning ---- */

/* A segment as it was when the cleaning began. */
struct clean_source {
    int64_t base, end; /* end: the next one's base */
    uint32_t size;
    int64_t index_bytes, time_bytes, mtime_ms;
};

struct cleaning {
    struct log *log;
    const struct clean_options *options;
    struct clean_stats *stats;
    struct log_config config; /* a copy: the log's may be replaced */
    uint32_t cuts;            /* the log's count of cuts when it was picked */
    int64_t first_dirty, first_uncleanable;
    int64_t decided; /* every marker that the last stable offset results from lies below it */
    struct clean_source *sources;
    int count;
    VEC(struct abort_entry) aborts; /* ascending by first offset */
    struct offset_map map;
    struct codec *codec;
    int64_t old_horizon_ms; /* for messages that cannot have one */
    int64_t moved;          /* bytes since the last check */
    uint32_t written_crc;   /* CRC of the bytes written to the new segment so far */
};

/* Bytes were read or written: keeps the pace. OE_AGAIN: the cleaning must end. */
int cleaning_moved(struct cleaning *c, int64_t bytes);
/* Calls `visit` for each batch of the source, at the cleaning's pace. Stops at its first result that is not
 * 0, and returns that or an error. */
typedef int cleaning_visit(struct cleaning *c, void *arg, const uint8_t *batch, uint32_t size);
int cleaning_read(struct cleaning *c, int source, cleaning_visit *visit, void *arg);

/* clean_map.c: reads what is dirty into the map. */
int clean_map_build(struct cleaning *c);

/* ---- clean_segment.c: one new segment for a few old ones ---- */

/* Writes the cleaned content of the sources [first, first + count) to <base>.*.cleaned, durably. After an
 * error nothing of it is left, as far as the disk allows. */
int clean_segment_write(struct cleaning *c, struct clean_filter *f, int first, int count, struct segment *s);

/* Closes it and deletes its .cleaned files. */
void clean_segment_drop(struct cleaning *c, struct segment *s);

/* swap.c: the new segment takes the place of the sources. purged_end: as in struct clean_filter. */
int clean_swap(struct cleaning *c, int first, int count, struct segment *s, int64_t purged_end);

#endif
