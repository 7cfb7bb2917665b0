/* A coordinator of one kind, as its clients see it: the node that leads the only partition of the internal
 * topic. It runs the real runtime (src/node/coordinator/runtime) on its own loop, and crashes or resigns.
 * Then another node loads the log and continues. After a resignation, that may be a node that has led before
 * and still has its old state.
 *
 * Points: a crash can happen at each moment that makes a difference to others: before and after an append,
 * before and after a commit is noticed, before a response leaves. These points are counted, so that a test
 * can crash at each in turn (crash_at). What a node does after its crash has no effect, and the runtime's
 * normal end frees its memory. */
#ifndef OTTLA_TESTS_SIM_HOST_H
#define OTTLA_TESTS_SIM_HOST_H

#include "log.h"

struct image;

enum { SIM_NODES = 2 };

struct sim_node {
    struct sim_host *host;
    struct coord *coord; /* NULL: not running */
    struct loop *loop;
    struct workers *workers;
    bool dead; /* it has crashed, and will soon be freed */
    struct sim_event burial;
};

struct sim_host {
    struct sim *sim;
    const char *name;
    struct sim_log log;
    struct coord_config config;
    struct sim_node nodes[SIM_NODES], *leader; /* NULL: no leader */
    struct image *image;
    uint64_t seed;
    struct sim_event start, fault;
    int64_t points, crash_at; /* 0: never */
    int keep;                 /* for that crash, see sim_log_elect */
    int crashes;
    void (*on_start)(void *arg); /* a new node leads */
    void *arg;
    /* Planted: responses do not wait for the commit. */
    bool hasty;
};

void sim_host_begin(struct sim_host *h, struct sim *s, const struct coord_kind *kind, const void *shard,
                    void *env, bool compacted);
void sim_host_end(struct sim_host *h);

/* True if a node leads and has not crashed. */
bool sim_host_leads(const struct sim_host *h);
/* Delivers a request to the leader, or to a node that the client believes to lead, which refuses it. false:
 * there is no node. */
bool sim_host_submit(struct sim_host *h, struct coord_op *op);
/* May a response of this node leave? */
bool sim_host_answers(struct sim_host *h, const struct coord_op *op);
void sim_host_crash(struct sim_host *h, int keep, int32_t down_ms);
void sim_host_resign(struct sim_host *h, int32_t down_ms);
/* From now on, causes faults as sim->faults says. */
void sim_host_faults(struct sim_host *h);
/* true: it crashed here. */
bool sim_host_point(struct sim_host *h, const char *what);

/* Sets a topic's number of partitions, which never decreases, or (0) deletes the topic. */
void sim_host_topic(struct sim_host *h, const char *name, int32_t partitions);
struct uuid sim_topic_id(const char *name);

#endif
