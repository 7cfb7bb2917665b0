/* Private to storage/: reads the batches of one segment in order, and distinguishes intact ones from damaged
 * bytes. Recovery, the first read of old records, and the scrubber all judge by it.
 *
 * A batch is intact if its CRC is right, and the three fields outside the CRC fit: its length ends within the
 * file, its offsets lie between those of its neighbours, and its leader epoch is the one that the log has for
 * them. After bytes that are no intact batch, the verifier searches for the next one and continues there. The
 * offset of that one may be damaged, too, so it must fit what is left of its neighbours.
 *
 * Where the segment's sums cover a batch (offset_sums.h), they decide about its offset. The neighbours are
 * asked only elsewhere: in files that another program wrote, and next to other damage.
 *
 * Bad bytes are *damage* if records had been written there, and a *torn tail* if not: a crash has interrupted
 * a write. The caller says how much had been written (struct verify_limits).
 *
 * It takes no lock, and uses nothing of the log but what it is given. One owner. */
#ifndef OTTLA_NODE_STORAGE_VERIFY_H
#define OTTLA_NODE_STORAGE_VERIFY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/fs/file.h"
#include "node/storage/checksums/offset_sums.h"
#include "node/storage/epochs.h"

enum { VERIFY_HEAD = 128 }; /* bytes of a batch that are kept: its header, or a whole transaction marker */

/* What is known of the segment from elsewhere than its file. */
struct verify_limits {
    int64_t base;
    uint32_t size;       /* bytes */
    int64_t end;         /* no batch reaches this offset; INT64_MAX: not known */
    int64_t written;     /* the log had reached this offset */
    bool written_in_gap; /* compaction may have removed the batch that ended there */
    bool written_is_end; /* nothing beyond it was acknowledged */
    /* No crash can have torn a write and kept a later one: whole batches count beyond `written`, too. */
    bool in_order;
    bool after_power_cut; /* `written` may lie far behind: damage beyond it is recognized by its pattern */
    bool gaps;            /* the segment may end before `end` and `written`, as after compaction */
    bool contiguous;      /* it is known that no offset is left out between two batches */
    bool is_closed;       /* its file has exactly this size */
    int64_t reach;        /* its batches reach this offset, in spite of `gaps` */
    const struct offset_sums *sums; /* borrowed; NULL: there are none */
    bool has_plain_tail;            /* no offset is left out from this position on: */
    uint32_t plain_tail;
    const struct epochs *epochs; /* borrowed; NULL: they are not checked */
    int64_t epochs_end;          /* they are right below this offset */
    bool has_next_epoch;
    int32_t next_epoch; /* the epoch of the next segment's first batch */
};

enum verify_step { VERIFY_END, VERIFY_BATCH, VERIFY_DAMAGE, VERIFY_TORN };

/* What a step has passed. Damage may have no bytes (the file is too short) or no offsets (the bytes were
 * added). */
struct stretch {
    uint32_t position, size;
    int64_t from, to;    /* offsets; `to` is the first one after it */
    const uint8_t *head; /* a batch's first head_size bytes; valid until the next step */
    uint32_t head_size;
};

/* What the sums say of the range that the verifier is in. */
struct range_verdict {
    uint32_t from, to;  /* positions */
    bool confirmed;     /* all its offsets are right, except perhaps one: */
    uint32_t misplaced; /* the position of that batch, */
    int64_t error;      /* whose offset is too high by this much; 0: there is none */
};

struct verifier {
    struct verify_limits limits;
    struct file *file; /* a reference of its own */
    uint32_t position; /* where the next step begins */
    int64_t next;      /* the offset after what it has passed */
    bool tolerant;     /* blocks that cannot be read count as damaged, instead of being an error */
    bool epoch_agreed; /* the batch before had the epoch that was expected */
    bool found_spike;  /* all that is wrong with this batch is that its epoch stands out */
    /* Whole batches differ from the sums in a way that no damaged offset explains: this is another file. */
    bool contradicted;
    struct range_verdict range;
    uint8_t *window;
    uint32_t window_at, window_size, window_cap;
    uint32_t stops_at; /* the caller may set it: it wants only the batches that begin before this position */
    bool in_blocks;    /* verifier_read_blocks */
    uint8_t head[VERIFY_HEAD];
};

/* A batch begins at `position`, and those before it end at the offset `next`. */
void verifier_start(struct verifier *v, struct file *file, const struct verify_limits *limits,
                    uint32_t position, int64_t next);
/* For a file that is opened with FS_DIRECT: reads large pieces, aligned so that they need no copy. Call it
 * before the first step. */
void verifier_read_blocks(struct verifier *v);
/* An enum verify_step, or the error of the file. After VERIFY_TORN, whose stretch is the rest of the file,
 * comes VERIFY_END. */
int verifier_next(struct verifier *v, struct stretch *s);
void verifier_end(struct verifier *v);

/* If the sums show that the batch at this position has a damaged base offset: the right one. Otherwise -1. */
int64_t verify_true_offset(struct file *file, const struct verify_limits *limits, uint32_t position);

#endif
