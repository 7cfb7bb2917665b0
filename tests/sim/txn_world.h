/* Transactions. Producers, some with the same transactional id, write to partitions, end their transactions,
 * stall and fail. The transaction coordinator crashes. Markers are late, or arrive twice, or come from an
 * earlier coordinator. The partitions check what a log checks: epochs, sequences, the verification of a
 * transaction's first record (KIP-890), and the coordinator's epoch in markers.
 *
 * With transaction version 2, the network may repeat and delay requests, because each transaction has its own
 * epoch. With version 1 it may not, because a late EndTxn would look like a new one. */
#ifndef OTTLA_TESTS_SIM_TXN_WORLD_H
#define OTTLA_TESTS_SIM_TXN_WORLD_H

#include "call.h"
#include "check_txn.h"
#include "node/coordinator/txn/shard.h"

enum { PRODUCERS = 6, PRODUCER_IDS = 4096, OPEN_TOKENS = 64 };

struct txn_world;

enum producer_state { WANTS_ID, WANTS_EPOCH, READY, WRITING, ENDING };

struct producer {
    struct sim_event event;
    struct txn_world *w;
    int number, name, version, life;
    enum producer_state state;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequences[TXN_PARTS];
    int token, writes, part; /* part: of the record in flight */
    bool touched;            /* the coordinator may know the transaction */
    bool commit, broken;     /* broken: it can only be aborted */
    bool must_bump;          /* version 1: records are lost, and leave a gap in the sequence numbers */
    bool waits, dead;
    int waits_for; /* number of the write in flight */
    struct sim_call *call;
    struct sim_event timeout;
};

/* What a partition knows of a producer id. */
struct txn_seen {
    int16_t epoch; /* −1: nothing */
    bool open;
    int32_t sequence; /* the next one */
    int guard;        /* identifies the verification in progress; 0: none */
    int tokens[OPEN_TOKENS], tokens_n;
};

struct txn_part {
    int32_t coordinator_epoch; /* the highest epoch of a coordinator that has sent a marker */
    struct txn_seen seen[PRODUCER_IDS];
};

struct txn_world {
    struct sim sim;
    struct sim_host host;
    struct txn_config config;
    struct txn_env env;
    struct check_txn check;
    struct txn_part parts[TXN_PARTS];
    struct producer producers[PRODUCERS];
    int16_t version; /* transaction.version */
    int64_t next_id;
    int guards, writes, markers; /* markers: jobs in progress */
    bool calm;
    bool unverified; /* planted: a partition accepts records without verification */
    bool half;       /* planted: a marker is not written to one of the partitions */
    bool turncoat;   /* planted: one partition gets the opposite outcome */
};

struct txn_world *txn_world_create(uint64_t seed);
/* Like group_world_play. */
struct txn_world *txn_world_play(struct txn_world *w, int32_t ms, bool faults);
void txn_world_free(struct txn_world *w);

extern const char *const txn_names[TXN_NAMES];

/* txn_parts.c */
/* A record arrives. The response goes to producer_written, if the same producer is still waiting. */
struct txn_record {
    int producer, life, number, version, part, token;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence;
};
void txn_part_produce(struct txn_world *w, const struct txn_record *r);
void txn_send_all_markers(struct txn_world *w, const struct txn_markers *m);
struct txn_partitions *txn_one_partition(struct arena *a, int part);

/* producer.c */
void producer_begin(struct producer *p, struct txn_world *w, int number);
void producer_end(struct producer *p);
void producer_written(struct txn_world *w, const struct txn_record *r, int16_t error);

#endif
