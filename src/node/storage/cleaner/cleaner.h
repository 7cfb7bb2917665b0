/* Log cleaning: a compacted log keeps only the newest record of each key (LogCleaner, LogCleanerManager,
 * Cleaner).
 *
 * cleaner_pick chooses a log and marks it; cleaner_clean cleans it and releases it. Any number of threads may
 * do so, each with a pick of its own. The work is done without the log's lock: only complete segments below
 * the last stable offset are read, and their replacements are swapped in with the lock held for a few
 * renames. If a log is truncated, deleted or closed meanwhile, it is left as it is.
 *
 * If the cleaning finds a damaged batch, the log is marked as uncleanable, once, with a line in the server's
 * log, and is not tried again until the next start. An error of the disk takes the directory offline. */
#ifndef OTTLA_NODE_STORAGE_CLEANER_H
#define OTTLA_NODE_STORAGE_CLEANER_H

#include <stdbool.h>
#include <stdint.h>

struct log;
struct logdir;

struct clean_pick {
    struct log *log;
    int64_t first_dirty, first_uncleanable;
    uint32_t cuts;        /* the log's count of cuts when these offsets were found */
    double ratio;         /* the share of the bytes that are not clean */
    int64_t max_delay_ms; /* the longest time by which a log has exceeded max.compaction.lag.ms */
    int cleanable;        /* logs that could be cleaned now */
};

struct clean_options {
    int64_t now_ms;
    /* bytes for the keys of one cleaner: log.cleaner.dedupe.buffer.size / log.cleaner.threads */
    int64_t map_bytes;
    double load_factor;
    int32_t io_bytes; /* size of its reading buffer, and of its writing buffer */
    uint64_t seed;    /* random */
    /* stop: called between reads; true ends the cleaning. moved: called with the bytes that were read or
     * written; may sleep. Both may be NULL. */
    bool (*stop)(void *owner);
    void (*moved)(void *owner, int64_t bytes);
    /* Both with the log's lock held; they may be NULL. keep_from: the offset from which tombstones and
     * markers stay, whatever their delete horizon. purged: some have just been removed, all below `end`. */
    int64_t (*keep_from)(void *owner);
    void (*purged)(void *owner, int64_t end);
    void *owner;
};

struct clean_stats {
    int64_t from, to; /* the part that was dirty; everything below `to` is clean now */
    int64_t bytes_read, bytes_written;
    int64_t messages_read, messages_written, invalid;
    int segments_before, segments_after;
    double map_use; /* share of the keys that the map can hold */
};

/* Picks the log that needs cleaning most. 1: it is marked as being cleaned, and held; 0: there is none.
 * max_ratio (may be NULL): that of the dirtiest log, cleanable or not. */
int cleaner_pick(struct logdir *const *dirs, int n, int64_t now_ms, struct clean_pick *p, double *max_ratio);
/* 0; OE_AGAIN: ended early; or an error. The pick is released in any case. */
int cleaner_clean(struct clean_pick *p, const struct clean_options *o, struct clean_stats *s);

/* For metrics: the uncleanable logs of a directory. */
int logdir_uncleanable(struct logdir *d);

#endif
