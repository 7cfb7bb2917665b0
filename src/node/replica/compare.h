/* Finds where a log differs from another copy of its partition: by epochs, and by batches.
 *
 * Comparing epochs is enough if each epoch has had one writer that never took a record back. A mirror's
 * epochs are its source's, and a source that loses its tail may continue in the same epoch. Then two replicas
 * of the mirror can hold different records at the same offsets and in the same epoch, and only the batches
 * show it. The same is true of any partition whose leader has lost some of its epochs, so a follower
 * compares before it joins the ISR.
 *
 * Call everything with the log's lock held, and the log open. */
#ifndef OTTLA_NODE_REPLICA_COMPARE_H
#define OTTLA_NODE_REPLICA_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/replica/mirror.h"

struct log;
struct log_slice;
struct replica;

/* A follower that only compares says so in its fetch, in the place of its log start. The fetch does not count
 * as its progress. */
enum { FOLLOWER_COMPARES = -2 };

/* Where to cut when the other log's `epoch` ends at `end`: at the lower of the two ends of that epoch. If
 * this log does not know the epoch, cut at the end of the next lower one, and ask again. */
int64_t compare_epochs(const struct log *log, int32_t epoch, int64_t end);

/* The epoch of the last record; -1: the log is empty. */
int32_t compare_last_epoch(const struct log *log);
/* The offset at which to begin a comparison so that it covers some batches below `offset`. Each further round
 * covers twice as many. */
int64_t compare_begin(const struct log *log, int64_t offset, int round);
/* As log_read_verified, for the first batch that ends above the offset. OE_UNVERIFIED: the repairer is about
 * to verify it, so try again. */
int compare_read_verified(struct log *log, int64_t offset, struct log_slice *slice);
/* As mirror_compare. 0, OE_MALFORMED, or an error of the disk. OE_UNVERIFIED: what looks like a difference
 * may be damage to this log; it is verified soon, so try again. */
int compare_batches(struct log *log, const uint8_t *bytes, size_t len, struct mirror_match *match);
/* Where to cut so that nothing from `offset` on stays: right after the last batch that ends below it. A log
 * that ended in a gap, or within a batch that was removed, would never get the other log's records there. */
int64_t compare_cut_offset(struct log *log, int64_t offset);

/* What another replica's batches show next to a damaged range. */
enum history { HISTORY_UNKNOWN, HISTORY_SAME, HISTORY_OTHER };

/* Does that replica have the same records as this log, up to the first batch that both have? Only batches
 * that this log has verified count (log_verify_slice), and only if compaction has left enough of them to
 * tell. */
enum history compare_history(struct log *log, const uint8_t *bytes, size_t len);

/* ---- a follower's comparison with its leader ---- */

enum comparison_kind {
    COMPARES_TO_JOIN, /* the last batches */
    COMPARES_MIRROR,  /* from below the high watermark on */
    COMPARES_CUT,     /* does the leader really lack the committed records that its epochs exclude? */
    COMPARES_ALL      /* does the leader still have every record of this log? */
};

struct comparison {
    int32_t epoch; /* the leader's epoch; the comparison starts over when it changes */
    enum comparison_kind kind;
    bool running, done;
    bool leader_lacks;   /* COMPARES_ALL: the leader has removed a record that this log has */
    bool leader_differs; /* COMPARES_CUT: it has another history below this log's high watermark */
    bool epoch_differs;  /* the leader has the records of one of this log's batches, but in another epoch */
    int round;           /* how often it has cut the log */
    int64_t offset;      /* where the next fetch begins */
    int64_t agreed;      /* below this, the leader has confirmed what was compared */
    int64_t cut_to;      /* COMPARES_CUT: where the log must be cut according to the epochs */
};

/* Begins a round if the follower must compare its log in this epoch and has not done so yet. Returns
 * c->running. The log need not be open if the comparison is done. leader_proves_epochs: the leader has
 * checksums of its epochs. */
bool comparison_update(struct comparison *c, const struct replica *p, int32_t epoch,
                       bool leader_proves_epochs);
/* The last epoch to name in the comparison's next fetch; -1: the leader should not check any. */
int32_t comparison_last_epoch(const struct comparison *c, const struct log *log);
/* Begins a comparison of the kind COMPARES_ALL. The log is not empty. */
void comparison_begin_all(struct comparison *c, const struct log *log);
/* Begins a comparison of the kind COMPARES_CUT, for a cut at this offset. It confirms the records that the
 * leader has, also in another epoch. */
void comparison_begin_cut(struct comparison *c, const struct log *log, int64_t offset);
/* Takes the leader's batches; leader_start is the first offset that it can send. Sets *cut to where the log
 * must be cut, or to -1. Errors as compare_batches. */
int comparison_take(struct comparison *c, const struct replica *p, const uint8_t *bytes, size_t len,
                    int64_t leader_start, int64_t *cut);
/* Could the log end with records that it received as a mirror? `epoch` is the leader's. */
bool compare_has_mirrored_tail(const struct replica *p, int32_t epoch);
/* The log has been cut: what is left is compared again, further back. */
void comparison_restart(struct comparison *c);
void comparison_end(struct comparison *c);

#endif
