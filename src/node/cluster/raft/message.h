/* The messages between nodes of the quorum, as the core sees them: one partition, no cluster id, no topic
 * names, no versions. node/cluster/raft/convert.h converts them to and from Kafka's requests. Pointers are
 * borrowed: in an event from the caller, for the step; in an action from the core, until its next step. */
#ifndef OTTLA_NODE_CLUSTER_RAFT_MESSAGE_H
#define OTTLA_NODE_CLUSTER_RAFT_MESSAGE_H

#include "base/kstr.h"
#include "node/cluster/raft/voters.h"

enum { RAFT_NO_NODE = -1, RAFT_NO_OFFSET = -1 };

/* An offset and the epoch of the record before it: the end of a log, of an epoch, or of a snapshot (its id).
 */
struct raft_end {
    int64_t offset;
    int32_t epoch;
};

/* <0, 0, >0: by epoch, then by offset. */
static inline int raft_end_compare(struct raft_end a, struct raft_end b) {
    if (a.epoch != b.epoch) return a.epoch < b.epoch ? -1 : 1;
    return (a.offset > b.offset) - (a.offset < b.offset);
}

enum raft_api {
    RAFT_VOTE,
    RAFT_BEGIN_EPOCH,
    RAFT_END_EPOCH,
    RAFT_FETCH,
    RAFT_FETCH_SNAPSHOT,
    RAFT_UPDATE_VOTER,
    RAFT_ADD_VOTER,
    RAFT_REMOVE_VOTER,
    RAFT_API_VERSIONS, /* only the leader is asked */
};

struct raft_request {
    enum raft_api api;
    int32_t epoch;        /* the sender's epoch; -1: the API has none */
    struct raft_key from; /* candidate, leader, replica; or the voter to be added, removed, updated */
    struct raft_key to;   /* Vote, BeginEpoch: the receiver that is meant; id -1: not given */
    /* Vote: the end of the log. Fetch: the offset, and the epoch of the record before it */
    struct raft_end last;
    uint64_t last_tag; /* Fetch: the tag of that epoch; 0: none. The core neither sets nor reads it */
    bool is_forked;    /* Fetch; not sent: the receiver's log has another tag for that epoch */
    bool pre_vote;
    int64_t high_watermark; /* Fetch: the sender's high watermark; -1: none; INT64_MAX: not given */
    int32_t max_wait_ms, max_bytes;
    struct raft_end snapshot;     /* FetchSnapshot */
    int64_t position;             /* FetchSnapshot: bytes */
    bool ack_when_committed;      /* AddVoter */
    const struct raft_key *ranks; /* EndEpoch: the preferred successors, the best first */
    int32_t ranks_n;
    const struct voter_endpoints *at; /* BeginEpoch, EndEpoch: the leader's; Update-, AddVoter: the voter's */
    int16_t min_version, max_version; /* range of kraft.version; UpdateVoter */
};

struct raft_response {
    enum raft_api api;
    int16_t error;                           /* kerr, of the partition */
    int16_t top_error;                       /* kerr, of the whole request, or of sending it */
    int32_t epoch, leader;                   /* as the answering node knows them; leader -1: unknown */
    const struct voter_endpoints *leader_at; /* NULL: not given */
    bool granted;
    int64_t high_watermark, log_start; /* Fetch; −1: none */
    struct raft_end diverging;         /* Fetch; epoch −1: none */
    /* Fetch: fetch this snapshot first; offset -1: none. FetchSnapshot: the snapshot to which the bytes
     * belong */
    struct raft_end snapshot;
    int64_t size, position; /* FetchSnapshot: of the whole snapshot; of the bytes in it */
    /* In an answer: which bytes to include. Fetch: whole batches from this offset to the log end at most, at
     * least one batch, otherwise no more than max_bytes; −1: none. FetchSnapshot: from `position`. */
    int64_t read_offset;
    int32_t max_bytes;
    /* In a response that was received: batches, or a piece of the snapshot. */
    const uint8_t *bytes;
    size_t len;
    struct kbytes history; /* Fetch: the leader's, or empty. The core neither sets nor reads it */
    int16_t min_version, max_version; /* range of kraft.version; ApiVersions; −1, −1: absent */
    const char *message;              /* AddVoter, RemoveVoter: why, or NULL */
};

/* An address to send to. Ids below −1 are bootstrap servers. */
struct raft_peer {
    int32_t id;
    char host[VOTER_NAME_MAX];
    uint16_t port;
};

#endif
