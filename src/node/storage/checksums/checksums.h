/* Private to storage/: a partition's checksums. They prove what Kafka's files cannot: which segments the log
 * has and how far each reaches, the batches' base offsets, the time and transaction indexes, the leader
 * epochs, the log start and the clean point. The file is .ottla-checksums-<topic id> (checksum_file.h).
 *
 * They are saved when the log's structure changes, and with each producer snapshot, never for each batch.
 * What lies beyond them is derived from the batches again. A flush makes them durable, with five exceptions:
 *
 *   1. Before bytes that they describe are cut or repaired, the file durably stops describing them.
 *   2. Before a cleaned segment replaces old ones, the file durably describes both outcomes.
 *   3. Before a batch leaves offsets out, the file durably says that such batches may follow.
 *   4. Before an epoch that has had a tag gets batches under another one, the file durably has the new tag.
 *   5. When a replicated log gets another first segment, the file durably describes that segment.
 *
 * Otherwise retention does not wait: until the file is durable, a .log.deleted explains the absence.
 *
 * The file counts only if it has the directory's lineage (manifest.h), and is as new as the manifest and the
 * write marks say. Otherwise the log's files are *adopted*: they are believed as Apache Kafka would believe
 * them, until the scrubber has compared them with the batches.
 *
 * Everything needs the log's lock and an open log, unless it is marked [free]. Errors are those of the disk.
 * A full disk is no error: it costs the file. */
#ifndef OTTLA_NODE_STORAGE_CHECKSUMS_H
#define OTTLA_NODE_STORAGE_CHECKSUMS_H

#include "node/storage/checksums/checksum_file.h"

#define CHECKSUMS_FILE ".ottla-checksums-"

enum { GIVEN_UP_BYTES = 1 }; /* the size of a file that a full disk has cost */

struct log;
struct segment;

/* The file, as an open log knows it. */
struct checksums {
    int64_t size;         /* bytes; 0: it has to be written whole */
    int64_t rewrite_at;   /* the size at which it is checked for dead entries */
    int64_t unsaved_from; /* no segment with a lower base has changed since it was saved */
    VEC(int64_t) dropped; /* bases that it describes, and that a recovery has not found */
    struct offsets_record saved;
    uint32_t epochs_written; /* the sequence with which it got the present epochs; 0: before this opening */
    int64_t swap_from, swap_to; /* it has a successor for the segments with such bases; 0, 0: none */
    bool gaps_ahead;            /* as in struct offsets_record */
    bool gap_was_written;       /* since the last checksums_close_gaps */
    bool touched_by_reader;     /* while the state was released, perhaps during a save */
};

/* ---- checksums.c: while the log is used ---- */

void checksums_init(struct checksums *checksums);
/* The segment's sums, its size or its state have changed. */
void checksums_touch(struct log *l, struct segment *s);
/* Writes what has changed. The active segment is left out while some of its time index is only in memory. */
int checksums_save(struct log *l);
/* The same, and waits for the disk. */
int checksums_save_durably(struct log *l);
/* Call before batches are queued, so that their saved epoch proves theirs. Saves the epochs if they have
 * changed, and waits for the disk only if exception 4 may apply. */
int checksums_save_new_epoch(struct log *l);
/* The file was read or written with these epochs. Their tags are remembered for exception 4, also while the
 * log is closed. Tags that an earlier process has dropped cannot return: a stop or start syncs the disk. */
void checksums_note_tags(struct log *l, const struct epochs *epochs);
/* Starts reading the file's last page, and does not wait. If that page has left the cache, the next save
 * would wait for the disk. */
void checksums_prefetch(const struct log *l);
/* Has somebody removed or replaced the file since it was last written? */
bool checksums_file_is_replaced(const struct log *l);
/* Would the file have all leader epochs after a power cut, provided that it had them when the log was
 * opened? */
bool checksums_have_durable_epochs(const struct log *l);
/* For a roll that leaves its writes to a job (roll.h). The first is asked before it begins. The second comes
 * when the new segment is there, and returns the bytes that the caller must append to the file, and free.
 * They count as saved, but the caller adds to the sequence only when they are. */
bool checksums_can_take_roll(const struct log *l);
uint8_t *checksums_take_roll(struct log *l, size_t *len);
/* Writes the sum of the segment's transaction index. */
int checksums_save_aborts(struct log *l, const struct segment *s);
/* Makes what was saved durable. The log need not be open. A failure takes the directory offline. [free] */
int checksums_sync(struct log *l);

/* The file stops describing the segments with bases in [from, to), which are about to be removed or changed.
 * For a change, the caller makes that durable. */
int checksums_forget(struct log *l, int64_t from, int64_t to);
/* The change is over: the next save describes those segments again. */
void checksums_end_change(struct log *l, int64_t from, int64_t to);

/* The cleaned segment, whose file has this CRC-32C, is about to replace those from its base up to `to`. The
 * caller makes that durable. */
int checksums_begin_swap(struct log *l, const struct segment *cleaned, uint32_t crc, int64_t to);
/* The swap is durable, or was given up: saves the segments that are there now. */
int checksums_end_swap(struct log *l, int64_t from, int64_t to);

/* Call before the log gets a batch or a segment that leaves offsets out. May wait for the disk. */
int checksums_allow_gap(struct log *l);
/* All batches are about to be saved. If no gap was written since the last call, none is expected any more. */
void checksums_close_gaps(struct log *l);

/* ---- checksums_load.c: steps of a recovery ---- */

/* Reads the file. If it does not count, *file is empty. The caller calls checksum_file_free in either
 * case. */
int checksums_read(struct log *l, struct checksum_file *file);
/* Takes the log start, the clean point and the recovery point from the file, where they are newer than the
 * manifest's. */
void checksums_take_offsets(struct log *l, const struct checksum_file *file);
/* The record of the segment that was being written; NULL: there is none, as during a truncation. */
const struct segment_record *checksums_active_record(const struct checksum_file *file);
/* The record with this base; NULL: there is none. */
const struct segment_record *checksums_find_record(const struct checksum_file *file, int64_t base);

struct segment_bases {
    VEC_OF(int64_t);
};
/* Compares the segments that were found with the file, and gives each its sums. An empty segment stands in
 * for one that is missing. If *file has a successor, it is left with the outcome that was found. deleted: the
 * .log.deleted files that were found. */
int checksums_match_segments(struct log *l, struct checksum_file *file, const struct segment_bases *deleted);

#endif
