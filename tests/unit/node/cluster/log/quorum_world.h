/* Nodes of a metadata quorum in one process. Each is a complete kraft node on a simulated disk of its own.
 * They exchange Kafka's requests as bytes over a network in memory. The clock moves when nothing is left to
 * do. It is checked all the time that images are equal at equal offsets, and that committed records stay. */
#ifndef OTTLA_TESTS_UNIT_KRAFT_QUORUM_WORLD_H
#define OTTLA_TESTS_UNIT_KRAFT_QUORUM_WORLD_H

#include "base/io/sim/sim_disk.h"
#include "base/random.h"
#include "node/cluster/log/node.h"

enum { MEMBERS = 6, APPENDS_MAX = 20000, OFFSETS_MAX = 200000 };

struct world;
struct letter;

struct member {
    struct world *world;
    int32_t id; /* 1 … */
    struct sim_disk *disk;
    struct kraft_options o;
    struct kraft *k; /* NULL: down */
    int32_t life;
    int64_t start_ms; /* when it restarts; INT64_MAX: never */
    bool failed, flush;
    bool reaches;               /* knew the leader's address when it was last told who leads */
    int64_t seen;               /* offset of the last image that was published */
    int32_t published, largest; /* deltas; topics changed by the largest */
};

struct world {
    struct random random;
    int64_t now_ms;
    struct member members[MEMBERS];
    int32_t n;
    bool dynamic;
    struct letter *letters; /* in order of time */
    uint64_t order;
    struct asked {
        int32_t node, from, life;
        int16_t version;
        enum raft_api api;
        bool answered;
        uint64_t ticket;
    } * asked;
    size_t asked_n;
    bool cut[MEMBERS + 1][MEMBERS + 1]; /* from, to */
    int32_t loss;                       /* per mille */
    int16_t answered;                   /* the error that the last client got; −2: no response yet */
    uint64_t digests[OFFSETS_MAX];      /* the hash of the image at each offset; 0: unknown */
    int8_t appends[APPENDS_MAX];        /* 1 in doubt, 2 committed, 3 outcome unknown */
    int32_t appends_n;
};

/* Makes n members, which are down. The first `voters` of them are voters; dynamic: kraft.version 1, with
 * formatted directories. */
struct world *kworld_create(uint64_t seed, int32_t n, int32_t voters, bool dynamic);
void kworld_free(struct world *w);
void kworld_start(struct world *w, int32_t id);
/* Cuts a member's power. It restarts after so many ms, or never (−1). */
void kworld_crash(struct world *w, int32_t id, int64_t again_ms);
/* Ends a member's process, while its machine runs on. It does not restart. */
void kworld_kill(struct world *w, int32_t id);
/* Stops a member cleanly, but without waiting for EndQuorumEpoch. */
void kworld_stop(struct world *w, int32_t id);
/* Blocks all messages between two groups of members; each member's bit says in which group it is. */
void kworld_part(struct world *w, uint32_t side);
void kworld_run(struct world *w, int64_t ms);
/* The member that is active and has followers, or 0. */
int32_t kworld_leader(const struct world *w);
/* Makes the n-th append: a topic, at this member. Returns its error, or 0. */
int kworld_append(struct world *w, int32_t id);
bool kworld_has(const struct world *w, int32_t id, int32_t append);
/* A client sends a request to this member; world.answered gets the error. */
void kworld_ask(struct world *w, int32_t id, const struct raft_request *q);
struct raft_key kworld_key(const struct world *w, int32_t id);
/* Checks that all running members have the same image, with everything that was committed. */
void kworld_check(struct world *w);

/* ---- what only tests ask of a node ---- */

int64_t kraft_log_start_offset(const struct kraft *k);
/* The node should not lead any longer in this epoch. */
void kraft_resign(struct kraft *k);

#endif
