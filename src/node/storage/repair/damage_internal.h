/* Private to storage/: what a log knows of its damage (damage.h), and of the bytes that it has verified.
 * Everything here needs the log's lock. */
#ifndef OTTLA_NODE_STORAGE_DAMAGE_INTERNAL_H
#define OTTLA_NODE_STORAGE_DAMAGE_INTERNAL_H

#include "base/vec.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/loss.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/verify.h"

struct log_damage {
    struct damaged_range *ranges; /* ascending */
    int count;
    int64_t suspect;    /* an offset; -1: none */
    int64_t incomplete; /* the offset from which the log must be recovered again; -1: it is complete */
    /* Offsets between which records have been repaired since then: the producers' state lacks them. */
    int64_t unseen_from, unseen_to;
    bool is_inherited; /* an earlier process has left it incomplete */
    bool is_accepted;  /* log_accept_loss */
};

/* ---- damage.c ---- */

/* Notes what a verifier has found in the segment, unless it is known. */
void damage_add(struct log *l, const struct segment *s, const struct stretch *found);
/* Range i has been repaired, or cut off. */
void damage_remove(struct log *l, int i);
/* The same for those in the segment with this base. */
void damage_remove_segment(struct log *l, int64_t base);
/* Forgets everything: the log has other files now. */
void damage_clear(struct log *l);
/* Frees l->damage if nothing is left in it. */
void damage_settle(struct log *l);
/* The first range of the segment that begins at or after the position; NULL: none. */
const struct damaged_range *damage_from(const struct log *l, const struct segment *s, uint32_t position);

/* What the log has derived from the batches of this segment and later ones may be wrong. Saves that, and the
 * ranges. 0 or the error of the disk. */
int damage_make_incomplete(struct log *l, int64_t base);
int damage_save(struct log *l);
struct saved_damage {
    VEC_OF(struct damaged_range);
};
/* Reads what was saved. The ranges have only their offsets; the caller frees them. */
int damage_load(struct log *l, struct saved_damage *saved);
/* Does a range remain in the part of an incomplete log that must be recovered again, or does that part still
 * lack its snapshot (log_awaits_snapshot)? */
bool damage_blocks_recovery(const struct log *l);
/* The log has been recovered again, and is intact, or has no records any more. Waits for the disk. */
int damage_make_complete(struct log *l);

/* If the log's last records are damaged, begins a new segment: its name says where the log ends, and the
 * repair may change the size of the one before. */
int log_seal_damaged_tail(struct log *l, int64_t now_ms);

/* The transaction index of the segment is wrong: makes the log incomplete. OE_AGAIN on a thread that hurries.
 * In segment_aborts.c. */
int segment_distrust_aborts(struct log *l, const struct segment *s);
/* The segment's file has been removed while the log was open. Makes it again: from the old one if that is
 * still open, otherwise of zeros, which count as damage. */
int segment_replace_removed(struct log *l, struct segment *s);
/* The verifier has found whole batches that are not the recorded ones. */
void segment_note_contradiction(struct log *l, struct segment *s);
/* Call before a repair writes into the segment; waits for the disk. The second, when all of that is durable,
 * is [free], and reads the segment to renew its sums. */
int segment_begin_repair(struct log *l, struct segment *s, const struct damaged_range *range);
int segment_end_repair(struct log *l, int64_t base);

/* ---- loss.c ---- */

/* May the directory stay online if somebody removes files of this log? Not if the directory itself is gone,
 * and not for the metadata log or the copy of a move, which nobody rebuilds. */
bool log_survives_removals(struct log *l);
/* Somebody has removed files of the log, or its folder, while the node runs. The log gets a folder again, and
 * lacks files. OE_NOTFOUND: it does not survive that. */
int loss_note_removal(struct log *l);
/* Somebody has changed the folder while the node runs. If it has segments that the log does not know, as an
 * older copy may, the log lacks files. */
void loss_check_folder(struct log *l);
/* Recovery has found the file that says so, and the log lacks files. But if loss_expect_end has written it,
 * this only returns that end, for loss_judge_end. Otherwise 0. */
int64_t loss_load(struct log *l);
/* Writes that file. */
int loss_save(struct log *l);
/* A closed copy is about to replace a log that had reached this end. Notes that in its folder, durably. */
int loss_expect_end(const struct log *copy, int64_t end);
/* Recovery has read such a copy. If it is shorter, it lacks files. */
int loss_judge_end(struct log *l, int64_t expected);
/* The log copies a gap from one that was compacted once. From now on, its gaps are no damage. */
void log_keep_gap(struct log *l);
/* The log has started over, and has no gaps. */
void log_forget_gaps(struct log *l);

/* ---- verified.c ---- */

/* Call before the log is written to: ends the trust in what was written more than a moment ago. */
void log_age_writes(struct log *l);

/* What a verifier needs to know of a segment of an open log. The epochs are the log's own. */
struct verify_limits segment_limits(const struct log *l, const struct segment *s);
/* May a segment of the log end before the next one begins, at this offset? */
bool log_may_have_gap(const struct log *l, int64_t next_base);
/* Does each of its batches begin where the one before ends? */
bool segment_is_contiguous(const struct log *l, const struct segment *s);
/* Has this process written or verified these bytes a moment ago? */
bool segment_is_verified(struct log *l, const struct segment *s, uint32_t from, uint32_t to);
/* Some of the segment has left the page cache. What comes back from the disk may be other bytes. */
void segment_distrust(struct log *l, struct segment *s);
/* The segment's bytes are others now, from this position on. */
void segment_forget_verified(struct log *l, struct segment *s, uint32_t position);

/* Verifies the batches from the index entry before the offset to the one that holds it, whoever wrote them.
 * It keeps the lock. */
int segment_verify_up_to(struct log *l, struct segment *s, int64_t offset);

/* Verifies a whole segment. [free] */
int log_verify_segment(struct log *l, int64_t base);

/* A segment for a reader that does not keep the lock. */
struct segment_view {
    struct file *file;
    struct verify_limits limits;
    struct epochs epochs; /* copies, to which the limits point */
    struct offset_sums sums;
    uint64_t inode;
    uint32_t edits;
};
/* flags: of fs_open. */
int segment_view_open(struct log *l, const struct segment *s, unsigned flags, struct segment_view *v);
/* Does what is read from the view still describe the log's segment? The log need not be open. */
bool segment_view_holds(struct log *l, const struct segment_view *v);
/* Extends the view's sums by a whole batch that its verifier has passed. Needs no lock. */
void segment_view_note(struct segment_view *v, const struct stretch *batch);
/* Gives the segment what the view's verifier has learned. The view holds, and the log is open. */
void segment_view_conclude(struct log *l, struct segment_view *v, bool contradicted);
/* Needs no lock. */
void segment_view_close(struct segment_view *v);

#endif
