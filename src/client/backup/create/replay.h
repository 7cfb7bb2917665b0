/* Brings a point's commits up to its cut, by the records that __consumer_offsets has got since before they
 * were read. So a commit in a transaction is in the point exactly if that transaction is. Pure; one owner. */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_REPLAY_H
#define OTTLA_CLIENT_BACKUP_CREATE_REPLAY_H

#include "client/backup/store/point.h"

struct replay {
    struct arena arena;
    struct codec *codec;
    VEC(struct replayed_commit) commits; /* those of one log are in its order */
};

void replay_init(struct replay *replay);
void replay_free(struct replay *replay);
/* The next batch of that log, whole and checked. Records that are no commits, or cannot be read, are left
 * out. */
void replay_add_batch(struct replay *replay, int32_t log, const uint8_t *batch);
/* After txn_cut_raise, with its parts and ends. */
void replay_apply(const struct replay *replay, const struct txn_parts *parts, const int64_t *ends,
                  struct point *point);

#endif
