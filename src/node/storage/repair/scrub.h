/* Reads everything in a log directory from the disk itself, past the page cache, so that damage is found
 * while other copies exist. A *pass* goes through the logs in the order of their names, a step at a time.
 *
 *   found in                          | done
 *   ----------------------------------+------------------------------------------------------------------
 *   a segment                         | the range is noted for a repair (damage.h)
 *   an offset or time index           | both are rebuilt
 *   a transaction index               | the log is incomplete, and so recovered again from that segment on
 *   a producer snapshot               | it is deleted: recovery can do without
 *   a snapshot of the metadata        | the caller is notified
 *
 * .ottla-scrub has when the last passes began and ended, and where the present one is; a restart continues
 * with that segment. The caller sets the pace. One owner; every function may wait for the disk. */
#ifndef OTTLA_NODE_STORAGE_SCRUB_H
#define OTTLA_NODE_STORAGE_SCRUB_H

#include <stdbool.h>
#include <stdint.h>

struct logdir;
struct scrub;

struct scrub_status {
    int64_t began_ms, ended_ms; /* when a pass last began, and last ended; wall clock, 0: never */
    bool running;
    int64_t bytes_done, bytes_total; /* progress of the pass; opening a log counts as some bytes */
    int64_t bytes_read;              /* since scrub_open */
    int64_t files_repaired;          /* indexes and snapshots, likewise */
    int64_t damaged_snapshots;       /* metadata snapshots, likewise */
};

/* When the last pass ended, perhaps in an earlier process; 0: none has. Reads one small file. */
int64_t scrub_last_ended_ms(struct logdir *d);
/* Continues a pass that an earlier process has not finished. */
struct scrub *scrub_open(struct logdir *d);
void scrub_close(struct scrub *s); /* NULL is allowed; before the directory is closed */
/* Begins a pass; one that is running starts over. */
void scrub_begin(struct scrub *s, int64_t now_ms);
/* Reads about so many bytes of a running pass, or fewer of small segments. Returns how many they were. */
int64_t scrub_step(struct scrub *s, int64_t bytes, int64_t now_ms);
struct scrub_status scrub_status(const struct scrub *s);

#endif
