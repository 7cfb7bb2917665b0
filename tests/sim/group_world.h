/* One group: members that join, follow the protocol, process partitions, commit, stall, fail and come back,
 * and a coordinator that crashes. When the faults have ended, all members must be in the group, and every
 * partition must have a member.
 *
 * A member is a small state machine for each protocol (consumer_actor.c, classic_actor.c, streams_actor.c,
 * share_actor.c); what they have in common is in actor.c. */
#ifndef OTTLA_TESTS_SIM_GROUP_WORLD_H
#define OTTLA_TESTS_SIM_GROUP_WORLD_H

#include "call.h"
#include "check_group.h"
#include "check_offsets.h"
#include "base/strbuf.h"
#include "node/coordinator/group/shard.h"

enum { ACTORS = 100, SESSION_MS = 6000, REBALANCE_MS = 5000, BEAT_MS = 1000, CALL_MS = 2500 };

enum group_play { PLAY_CONSUMER, PLAY_CLASSIC, PLAY_MIXED, PLAY_STREAMS, PLAY_SHARE, GROUP_PLAYS };

enum { FIRST_PARTITIONS = 3 }; /* of each topic; the others are added later */

struct group_world;
struct actor;

struct actor_kind {
    const char *name;
    void (*act)(struct actor *a);   /* its turn; no request is in flight */
    void (*leave)(struct actor *a); /* sends its last request */
};

struct actor {
    struct sim_event event;
    struct group_world *w;
    const struct actor_kind *kind;
    char id[CHECK_NAME], instance[16]; /* instance: "" for none */
    int serial, lives;
    int32_t epoch;        /* or generation; 0 or less: not in the group */
    uint8_t topics;       /* subscribed topics, as bits */
    struct part_set has;  /* the partitions that it processes */
    struct part_set goal; /* the partitions that it was last told to have */
    int64_t revoked_at;   /* when it will have released what is not in `goal`; 0: nothing to release */
    int64_t told_at;      /* when the response with `goal` was made */
    bool full;            /* the next heartbeat must contain everything */
    bool dead, leaving;
    int64_t wakes_at;
    struct sim_call *call, *commit, *fetch;
    int key;          /* for commit and fetch */
    int64_t value;    /* for commit */
    int64_t asked_at; /* for fetch */
    /* For the classic protocol: */
    bool joined, synced, leads, eager;
    bool skips;                   /* a static leader that is back: the assignment is unchanged */
    bool gave_up;                 /* a cooperative member that has released partitions */
    char ids[ACTORS][CHECK_NAME]; /* for the leader: the members of the generation, */
    struct part_set had[ACTORS];  /* and what they had */
    uint8_t wants[ACTORS];
    int ids_n, assigned_n; /* assigned_n: how many partitions it knew of */
};

struct group_world {
    struct sim sim;
    struct sim_host host;
    struct group_config config;
    struct check_group group;
    struct check_offsets offsets;
    enum group_play play;
    struct actor actors[ACTORS];
    int actors_n, partitions[CHECK_TOPICS];
    struct sim_event change; /* the event that changes a topic */
    bool calm, migrates;     /* migrates: members of both protocols */
    bool manual;             /* actors have turns only when the test says so, see test_traces.c */
    struct strbuf *events;   /* what actors do and receive, as lines; may be NULL */
    bool selfish;            /* planted: a member releases nothing, but says that it has */
};

/* faults: may be NULL. */
struct group_world *group_world_create(uint64_t seed, enum group_play play, int actors);
void group_world_faults(struct group_world *w);
void group_world_calm(struct group_world *w);
void group_world_free(struct group_world *w);
/* Plays a whole life: so many ms with faults (if there are any), then without, then the final checks. */
/* The end of a life: a time without faults, then the final checks. */
void group_world_settle(struct group_world *w);
struct group_world *group_world_play(struct group_world *w, int32_t ms, bool faults);

extern const struct actor_kind consumer_actor, classic_actor, streams_actor, share_actor;

/* actor.c */
void actor_begin(struct actor *a, struct group_world *w, const struct actor_kind *kind, int serial);
void actor_end(struct actor *a);
void actor_next(struct actor *a, int32_t ms); /* its next turn */
/* Gives it its turn now. */
void actor_turn(struct actor *a);
/* Adds a line to the trace: "m0: …". */
void actor_event(struct actor *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* It is no longer in the group, and has no partitions. */
void actor_forget(struct actor *a);
/* Replaces its process by a new one, with a new id. */
void actor_reborn(struct actor *a);
void actor_die(struct actor *a, int32_t ms);
/* It was told what to have: takes the new partitions, and soon releases the others. */
void actor_told(struct actor *a, struct part_set goal, int64_t served);
/* Reports the partitions that it processes, and its epoch, to the checks. */
void actor_claim(struct actor *a);
void actor_commit(struct actor *a);
struct part_set actor_wants(const struct actor *a, uint8_t topics); /* all of its topics */
/* The list of its topics, in the arena. */
struct kstr *actor_topic_names(struct actor *a, struct arena *arena, int32_t *n);
static inline struct sim *actor_sim(struct actor *a) { return &a->w->sim; }

#endif
