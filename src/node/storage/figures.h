/* A log's size and offsets for the metrics, without opening it. What a closed log does not know comes from
 * a listing of its folder, which is read when somebody asks, and kept until the log is opened.
 * The caller has the log's lock, at least to read. */
#ifndef OTTLA_NODE_STORAGE_FIGURES_H
#define OTTLA_NODE_STORAGE_FIGURES_H

#include <stdbool.h>
#include <stdint.h>

struct log;

/* Each is -1 if it is not known. */
struct log_figures {
    int64_t bytes, segments;
    int64_t start, end;
    int64_t unstable;       /* offsets from the last stable one to the high watermark */
    int64_t txn_written_ms; /* the last timestamp of the oldest open transaction; 0: none is open */
};

/* Reads no file, except for the topic id at the first call (log_knows_end). */
struct log_figures log_figures(struct log *l);

/* Would log_figures know more after log_list_files? */
bool log_needs_listing(const struct log *l);
/* Waits for the disk. After an error the figures stay unknown; the directory does not go offline. */
void log_list_files(struct log *l);

#endif
