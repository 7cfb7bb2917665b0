/* Replays a compacted partition into its reader's state, up to the end of what is committed. The reader
 * follows the leader, and keeps the offset between two calls. Blocks; the admin's thread. */
#ifndef OTTLA_CLIENT_FETCH_REPLAY_H
#define OTTLA_CLIENT_FETCH_REPLAY_H

#include "client/fetch/fetch.h"
#include "client/fetch/leaders.h"

struct replay {
    /* Says where to read and from which offset, and who gets the records. The replay sets `to` and `bytes`.
     * After success, `next` is where to continue. Both functions below get its `ctx`. */
    struct admin_fetch fetch;
    /* The offset is gone, because somebody has deleted records, or the log has forked from the fetch's
     * position. What has been read is void, and the replay continues from `offset`, the partition's first. */
    void (*restart)(void *ctx, int64_t offset);
    /* After each fetch, which may have passed a damaged batch. false: the replay ends here, without error. */
    bool (*fetched)(void *ctx, const struct admin_fetch *fetch);
};

/* Addresses a fetch to this leader. Any other broker, epoch or topic id refuses it. */
void replay_aim(struct admin_fetch *fetch, const struct leader *leader);
/* 0, or an error of replay_fetch; KERR_OFFSET_NOT_AVAILABLE: the leader has no records at its own first
 * offset yet. */
int16_t replay_to_end(struct admin *a, struct replay *replay);
/* Like admin_fetch, but an answer that lacks records which exist is an error: KERR_KAFKA_STORAGE_ERROR, with
 * `withheld`, or KERR_THROTTLING_QUOTA_EXCEEDED. */
int16_t replay_fetch(struct admin *a, struct admin_fetch *fetch);

#endif
