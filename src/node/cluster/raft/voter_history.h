/* The voters and kraft.version at each offset, from the VotersRecords and KRaftVersionRecords of log and
 * snapshot. One owner. Source: VoterSetHistory, KRaftControlRecordStateMachine. */
#ifndef OTTLA_NODE_CLUSTER_RAFT_VOTER_HISTORY_H
#define OTTLA_NODE_CLUSTER_RAFT_VOTER_HISTORY_H

#include "base/vec.h"
#include "node/cluster/raft/voters.h"

struct voters_entry {
    /* the record's offset; records of a snapshot have the offset of its last record; -1: of snapshot 0-0 */
    int64_t offset;
    struct voters *voters;
};

struct version_entry {
    int64_t offset;
    int16_t version;
};

struct voter_history {
    struct voters *configured; /* controller.quorum.voters; n 0: none */
    VEC(struct voters_entry) voters;
    VEC(struct version_entry) versions;
};

/* configured: copied; NULL: none. */
void voter_history_init(struct voter_history *h, const struct voters *configured);
void voter_history_free(struct voter_history *h);
/* Offsets must not decrease; a record with the same offset replaces the last one. */
void voter_history_add_voters(struct voter_history *h, int64_t offset, const struct voters *v);
void voter_history_add_version(struct voter_history *h, int64_t offset, int16_t version);
/* The log now ends at `end`: forgets the records after it. */
void voter_history_truncate(struct voter_history *h, int64_t end);
/* Forgets what was in force only before `offset`. */
void voter_history_forget(struct voter_history *h, int64_t offset);
/* A snapshot replaces everything. */
void voter_history_clear(struct voter_history *h);
/* Borrowed until the next change. */
const struct voters *voter_history_last(const struct voter_history *h);
/* The newest entry; NULL: there are only the configured voters. */
const struct voters_entry *voter_history_entry(const struct voter_history *h);
int16_t voter_history_version(const struct voter_history *h);
/* What is in force at the offset; NULL: no record of log or snapshot. */
const struct voters *voter_history_at(const struct voter_history *h, int64_t offset);
int16_t voter_history_version_at(const struct voter_history *h, int64_t offset);

#endif
