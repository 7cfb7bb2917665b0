/* Private to recovery/: the state of one log's recovery, and the steps that recover.c takes. The caller has
 * the log's lock, and blocks. An int is 0 or an error, unless its comment says more. */
#ifndef OTTLA_NODE_STORAGE_RECOVERY_RECOVERY_H
#define OTTLA_NODE_STORAGE_RECOVERY_RECOVERY_H

#include "node/storage/repair/damage_internal.h"

struct recovery {
    struct log *log;
    int64_t now_ms;
    int64_t written;    /* the log had reached this offset */
    bool in_order;      /* see struct verify_limits */
    int64_t epochs_end; /* the epochs that were read are right below this offset */
    bool rebuild_epochs;
    bool epochs_disagree; /* several batches in a row contradict them */
    struct found_files found;
    struct saved_damage saved; /* row 17: the damage that was known then */
    bool sums_were_cut;        /* the checksums describe bytes that are gone */
};

/* ---- recover_segments.c ---- */

/* The log is about to be deleted, so that its content is not needed; or the node stops, and its next start
 * resumes the recovery. */
bool recovery_is_cancelled(const struct log *l);
/* Like verifier_next; OE_OFFLINE if the recovery is cancelled. */
int recovery_next_stretch(const struct log *l, struct verifier *v, struct stretch *found);
/* Notes a damaged range, and makes the log incomplete if it lacks records now. */
int recovery_note_damage(struct log *l, const struct segment *s, const struct stretch *found);
/* Reads the tail of the active segment, and sets the log's end. */
int recovery_read_active(struct recovery *c);
/* Reads all segments from the one with this offset on, and sets the log's end and its producers. */
int recovery_read_from(struct recovery *c, int64_t offset);
/* Notes damage in closed segments that are shorter than the checksums say. */
int recovery_find_short_segments(const struct recovery *c);

/* ---- recover_epochs.c ---- */

/* Before any batch is read: loads the list of epochs, and sets how far it is believed. */
int recovery_read_epochs(struct recovery *c);
/* Adds to the limits the epoch with which the segment after s begins, if that can be read. */
void recovery_find_next_epoch(struct log *l, struct segment *s, struct verify_limits *limits);
/* Must this whole batch count as torn, because nothing proves its epoch? */
bool recovery_doubts_epoch(const struct recovery *c, const struct segment *s, const struct stretch *batch);
/* Replaces the list by the epochs that the headers of all batches have. */
int recovery_rebuild_epochs(struct log *l);
/* After the last batch: notes a loss if nothing proves the epochs. */
void recovery_conclude_epochs(const struct recovery *c);

#endif
