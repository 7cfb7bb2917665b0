/* One share partition (KIP-932). Its leader uses the real share_partition; it fails, and another one takes
 * over. The real share coordinator has the partition's state, and crashes, too. Consumers fetch records,
 * accept, release, reject, renew or forget them, and fail. Like node/server/share_fetch/share_persist.c, the
 * leader has only one write in flight, and repeats it while the coordinator is not there. */
#ifndef OTTLA_TESTS_SIM_SHARE_WORLD_H
#define OTTLA_TESTS_SIM_SHARE_WORLD_H

#include "call.h"
#include "check_share.h"
#include "node/coordinator/share/partition.h"
#include "node/coordinator/share/state.h"

enum { SHARERS = 4, HELD = 64, BATCH_OFFSETS = 5 };

struct share_world;

/* A write of the leader's state, waiting or in flight. */
struct share_job {
    struct share_job *next;
    struct share_leader *leader;
    struct share_write write;
    struct sim_event again;
    int64_t tried_ms, first, last; /* the acknowledgement that waits for it; last < first: none */
    int sharer, sharer_life;
    int8_t type;
};

/* A node that leads the partition in one epoch. */
struct share_leader {
    struct share_world *w;
    struct share_leader *next;
    int32_t epoch;
    bool loaded, dead;
    struct share_partition *core;
    struct share_job *jobs, *last_job;
    struct sim_call *call; /* under way */
    struct sim_event expiry, load_again;
};

struct sharer {
    struct sim_event event;
    struct share_world *w;
    int number, life;
    bool dead;
    struct share_acquired held[HELD];
    int held_n;
};

struct share_world {
    struct sim sim;
    struct sim_host host;
    struct share_state_config config;
    struct share_state_env env;
    struct share_limits limits;
    struct check_share check;
    struct share_leader *leader, *leaders; /* leaders: all so far */
    int32_t leader_epoch;
    struct sharer sharers[SHARERS];
    struct sim_event failover, growth;
    int64_t end; /* the log's end offset */
    bool calm, initialized;
    bool overtakes;  /* planted: writes do not wait for earlier ones */
    bool amnesic;    /* planted: a new leader forgets all state */
    bool slow_clock; /* planted: the leader ends locks earlier than it promises */
    bool lax;        /* planted: an acknowledgement is answered before it is written */
};

struct share_world *share_world_create(uint64_t seed);
/* Like group_world_play. */
struct share_world *share_world_play(struct share_world *w, int32_t ms, bool faults);
void share_world_free(struct share_world *w);

#endif
