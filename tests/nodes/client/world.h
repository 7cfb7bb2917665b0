/* src/client against whole nodes in the simulator. A story is the first task of a host of its own, and each
 * play of it has its own process. What it writes goes into a ledger, which is compared with what a replay
 * reads. */
#ifndef OTTLA_TEST_CLIENT_WORLD_H
#define OTTLA_TEST_CLIENT_WORLD_H

#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_net.h"
#include "base/vec.h"
#include "client/admin/admin.h"
#include "client/producer/producer.h"
#include "kafka/wire/kerr.h"
#include "sim/cluster.h"

enum {
    PARTITIONS = 3,
    CALL_MS = 2000,
    BATCH_LIMIT = 1500, /* max.message.bytes: so small that one write fills the pipeline */
    SETTLE_MS = 120000, /* without faults, for anything that must happen in the end */
};

struct world {
    struct sim *sim;
    struct sim_host *host; /* the host on which the story runs */
    struct cluster cluster;
    uint64_t seed;
};

struct story {
    const char *name;
    void (*play)(struct world *w);
    int nodes, seeds;    /* the latter unless SEEDS is set */
    const char *setting; /* for each node; may be NULL */
};

extern const struct story stories[]; /* ends with {0} */

void play_faults(struct world *w);

/* Ends the play as failed. */
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void expect_code(int16_t code, int16_t expected, const char *what);
int draw_below(int n);

struct client *world_client(const struct world *w);
struct client *world_client_with_timeout(const struct world *w, int timeout_ms);
/* Has a client of its own. */
struct admin world_admin(const struct world *w);
/* Returns when the nodes serve it. */
void world_create_topic(struct world *w, const char *topic);
void world_await_sync(const struct world *w);

/* ---- what was written ---- */

enum fate { FATE_UNKNOWN, FATE_STORED, FATE_ABSENT };

struct entry {
    enum fate fate;
    int64_t offset;  /* as acknowledged; -1: none */
    int transaction; /* the number of its first record; -1: none */
};

/* By number, which is in each record's value. */
struct ledger {
    const char *topic;
    VEC(struct entry) entries;
};

/* Writes n new records to random partitions, and returns the write's code. too_large: the index of one that
 * the topic must reject, or -1. */
int16_t ledger_write(struct ledger *ledger, struct producer *p, int n, int too_large, int retry_ms);
/* The records from this number on were one transaction. */
void ledger_end_transaction(struct ledger *ledger, int first, enum fate fate);

/* ---- what was read ---- */

struct seen {
    int number;
    int64_t offset;
};

struct reading_partition {
    VEC(struct seen) records;
    int64_t next;
};

struct reading {
    const char *topic;
    struct reading_partition partitions[PARTITIONS];
};

/* Replays what is new, as far as the leaders answer. */
void reading_advance(struct reading *reading, struct admin *a);
/* Without faults: reads to the end, and fails unless the ledger is right about every record. */
void reading_check(struct reading *reading, struct admin *a, const struct ledger *ledger);

#endif
