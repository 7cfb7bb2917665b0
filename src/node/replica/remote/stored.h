/* Private to the remote reader: which remote segment has an offset of a replica's log. It puts the log's
 * lineage to node/remote_segments/segments.h. With the log's lock held, and the log open. */
#ifndef OTTLA_NODE_REPLICA_REMOTE_STORED_H
#define OTTLA_NODE_REPLICA_REMOTE_STORED_H

#include "node/remote_segments/segments.h"
#include "node/replica/remote/chunk.h"

struct replica;

struct stored {
    struct uuid id;
    struct segment_bounds bounds;
    /* The offsets of it that were asked for and are the log's. After an unclean election, those from `until`
     * on may be records that the log has lost. */
    int64_t from, until;
    int64_t max_timestamp;
    bool may_have_aborts;
    char key[REMOTE_KEY_MAX];
};

/* Each finds the first suitable segment from an offset on. OE_RANGE: there is none below the local start.
 * OE_IO, which is logged: the metadata is not loaded, or has a gap before it. */
int stored_find(struct replica *p, int64_t offset, struct stored *segment);
int stored_find_time(struct replica *p, int64_t offset, int64_t timestamp, struct stored *segment);
int stored_find_aborts(struct replica *p, int64_t offset, struct stored *segment);

#endif
