/* Checks the safety rules of src/node/replication.md, 1.1, from outside: with what hosts write, commit,
 * answer and elect. Keeps the first violation. */
#ifndef OTTLA_TESTS_SIM_RAFT_CHECK_H
#define OTTLA_TESTS_SIM_RAFT_CHECK_H

#include "host.h"

struct truth {                   /* the committed record at an offset */
    int32_t epoch, committed_in; /* the epoch of the record, and that of the leader that committed it */
    int16_t control;
    uint64_t value, digest; /* digest: of this record and all before it */
};

struct written {
    int64_t offset;
    int32_t epoch;
    uint64_t value; /* for control records, a hash */
};

struct vote {
    int32_t node, epoch;
    struct raft_key candidate;
};

struct check {
    struct truth *truth;
    int64_t truth_n;
    struct written *written; /* by (offset, epoch), hashed */
    size_t written_n, written_room;
    int32_t *leaders; /* by epoch, −1: none yet */
    int32_t leaders_n;
    struct vote *votes;
    int32_t votes_n;
    int32_t epochs[16];          /* the epoch that each node has persisted */
    int64_t high_watermarks[16]; /* that each node has reported since its start */
    int64_t damaged_ends[16];    /* where each node's log ended before it was damaged; or 0 */
    bool found;
    char why[256];
};

void check_init(struct check *c);
void check_free(struct check *c);
void check_fail(struct check *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

void check_written(struct check *c, const struct host *h, int64_t offset);               /* */
void check_leader(struct check *c, const struct host *h, const struct raft_election *e); /* */
void check_vote(struct check *c, const struct host *h, int32_t epoch, struct raft_key candidate); /* */
void check_persisted(struct check *c, const struct host *h);                                      /* */
void check_fetch(struct check *c, const struct host *h, struct raft_end at);                      /* */
void check_started(struct check *c, const struct host *h);
void check_replaced(struct check *c, int32_t id); /* a new disk: the node may have forgotten everything */
/* Call before the host's disk is damaged. Its votes still bind it. */
void check_damaged(struct check *c, const struct host *h);
/* all: every host, indexed by id from 1. */
void check_committed(struct check *c, const struct host *h, int64_t end, const struct host *const *all,
                     int32_t n);
void check_prefix(struct check *c, const struct host *h); /* everything below its high watermark */
uint64_t check_digest(void *check, int64_t end);

#endif
