/* Where may the copies of several logs end, so that no transaction is committed in one of them and aborted in
 * another? A *cut* is one end offset for each log. README.md has the reasoning. Pure; one owner. */
#ifndef OTTLA_KAFKA_LINK_TXN_CUT_H
#define OTTLA_KAFKA_LINK_TXN_CUT_H

#include "kafka/link/txn_parts.h"

/* The markers of one transaction are taken to be at most this far apart, unless their epochs decide it. */
enum { TXN_SPREAD_MS = 1000 };

/* Sorts the parts by producer and age, and sets `txn` and `may_continue`. An open part becomes committed if
 * its epoch proves that it is. All other functions need this first. */
void txn_match(struct txn_parts *parts, int logs_n);

/* Keeps each transaction that has a commit marker below the cut or a part with is_kept, and the earlier ones
 * of its producer. Raises the ends until they include all records of those. */
void txn_cut_raise(struct txn_parts *parts, int64_t *ends);
/* After txn_cut_raise: gives up this transaction and the later ones of its producer. Lowers the ends to their
 * markers, and gives up whatever loses a record by that. */
void txn_cut_lower(struct txn_parts *parts, int32_t txn, int64_t *ends);
/* Must the copy of its log get the part's marker appended? */
bool txn_part_needs_marker(const struct txn_part *part, const int64_t *ends);

/* ---- clocks that differ ---- */

/* A producer whose markers have times that may not show which of them belong together. */
struct txn_skew {
    int64_t producer_id;
    int64_t ms; /* by about so much its leaders' clocks seem to differ */
};

struct txn_skews {
    VEC_OF(struct txn_skew);
};

/* After txn_cut_raise: appends those that have a kept part. */
void txn_find_skews(const struct txn_parts *parts, int logs_n, struct txn_skews *skews);

/* ---- logs whose continuation is not known ---- */

struct txn_log {
    /* The copy has all that its source had at this time; -1: that is not known. */
    int64_t complete_ms;
    /* Doubt the log also for a producer that has not been seen to write to it. */
    bool concerns_all;
};

enum txn_role {
    TXN_ROLE_COMMITTED, /* the copy has these records as committed */
    TXN_ROLE_ABORTED,   /* it has no marker for these, so they are aborted, though they may belong to them */
    TXN_ROLE_BEHIND,    /* the log may lack records that belong to them */
};

/* One log's share in the last transactions of a producer, which may be torn. */
struct txn_doubt {
    int64_t producer_id;
    int32_t log;
    enum txn_role role;
    int64_t first, last; /* offsets; -1 for a log that is behind */
    /* The earliest of them that is probably torn, and not only possibly; -1: none. */
    int32_t likely_txn;
    int64_t likely_ms; /* when it was committed */
};

struct txn_doubts {
    VEC_OF(struct txn_doubt);
};

/* Appends the doubts about the kept transactions; those of a producer are adjacent. slack_ms: by how much
 * complete_ms may be too late, as the brokers' clocks see it. */
void txn_find_doubts(const struct txn_parts *parts, const struct txn_log *logs, int logs_n, int slack_ms,
                     struct txn_doubts *doubts);

#endif
