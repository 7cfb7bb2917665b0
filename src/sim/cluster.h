/* A simulated cluster: whole, unmodified nodes, each on a host with a disk of its own, each a broker, a
 * controller, or both; and the state that its clients share. A single node is a cluster, too. */
#ifndef OTTLA_SIM_CLUSTER_H
#define OTTLA_SIM_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/sim/sim_disk.h"
#include "base/uuid.h"
#include "sim/classic.h"
#include "sim/damage.h"
#include "sim/client_history.h"
#include "sim/linked.h"
#include "sim/secured.h"
#include "sim/sharing.h"
#include "sim/slowness.h"
#include "sim/tiered_cluster.h"
#include "sim/watch.h"

enum {
    CLUSTER_MEMBERS = 6,
    CLUSTER_NAME = 24,
    MEMBER_OVERRIDES = 80,
    CLUSTER_PORT = 9092,
    CONTROLLER_PORT = 9093,
    CLUSTER_SKEW_PPM = 20000, /* the skew of each host's clocks */
    TRANSACTIONS_PARTITIONS = 2
};
#define CLUSTER_TOPIC "records"
#define CLUSTER_TRANSACTIONS "transactions"
#define CLUSTER_TABLE "table" /* only with a link or a victim */
#define COMMITTERS_GROUP "group-0"
#define TRANSACTORS_GROUP "the-counters"
#define MEMBER_DATA "/data" /* the first log directory */

struct image;
struct node;
struct partition;
struct script;
struct sim;
struct sim_host;

struct member {
    struct cluster *cluster;
    struct sim_host *host;
    struct sim_disk *disk;
    /* the node of the newest process, which may have been killed; NULL: none, or it has stopped */
    struct node *node;
    int id;
    struct uuid directory; /* the directory id of the metadata log, if voters are dynamic */
    bool stop;             /* asks its first task to stop */
    bool scrubs;           /* asks it for a pass of the scrubber */
    int starts, clean_stops;
    int node_from;        /* the value of `starts` when `node` was created */
    enum sim_fault fault; /* the fault that its disk will meet */
    int64_t full_until;   /* when it has space again, by clock_mono_ms of the trouble task; 0: not full */
    /* When it starts again, by clock_mono_ms of the trouble task; 0: not decided. */
    int64_t start_at;
    bool forgot;               /* it has had a power cut or a fault of its disk */
    bool few_descriptors;      /* its host has a low limit on descriptors */
    bool spare;                /* the others have all its data, so it may lose some before it starts */
    bool killed;               /* its process was killed, but its machine did not lose power */
    bool may_refuse;           /* to start, because a harm needs its operator (F1 in episodes.h) */
    bool has_harmed_bootstrap; /* its bootstrap.checkpoint is damaged */
    bool has_harmed_promises;  /* some harm has come to its promises (node/cluster/log/promises.h) */
    int64_t harmed_segments;   /* how many were in its folders when those were harmed */
    bool may_refill;           /* its table has not been seen complete since a rewind */
    bool abstains;             /* from elections of the quorum, when it was last watched */
    int64_t ahead_ms;          /* the sum of the jumps of its wall clock */
    char name[CLUSTER_NAME];
    char overrides[MEMBER_OVERRIDES][128];
    int overrides_n;
};

struct cluster {
    struct sim *sim;
    const struct script *script;
    struct member members[CLUSTER_MEMBERS];
    int members_n, partitions;
    int brokers_n;       /* brokers are the first of the members */
    int controllers_n;   /* controllers are the last of them */
    int dirs_n;          /* log directories of a node */
    bool dynamic_voters; /* controllers are added and removed */
    bool flushes;        /* appends wait for the disk, so any number of nodes may lose power */
    bool is_restored;    /* disks go back, so the promises of watch.h do not hold */
    bool turns_slow;     /* as slowness.h describes */
    struct client_history history;
    struct watch watch;
    struct damage damage;
    struct sharing sharing;
    struct classic_group classic;
    struct secured secured;
    struct tiered_cluster tiered;
    struct stopwatch stopwatch;
    struct member *victim; /* see sim/episodes.h; may be NULL */
    struct linked *linked; /* with the other cluster, or NULL */
    int64_t most_ahead_ms; /* the highest ahead_ms that a member has had */
    bool ready;            /* its topic exists */
    bool finishing;        /* producers send nothing new */
    int clients;           /* clients that have not finished */
    char name[CLUSTER_NAME];
};

struct cluster_options {
    const char *name;
    int brokers, partitions;
    int controllers; /* in addition to the brokers; 0: each broker is a controller, too */
    int dirs;
    bool flushes, dynamic_voters;
    bool secured; /* everybody speaks TLS */
    bool tiered;
    bool has_victim, is_restored, turns_slow;
    struct linked *linked;
};

void cluster_init(struct cluster *c, struct sim *s, const struct cluster_options *o);
void cluster_free(struct cluster *c);
/* Starts a node that is not running; returns before the node serves. Call it in a task. */
void member_start(struct member *m);
/* Stops a node cleanly and waits for it. If it does not end, that is a broken promise. Call it in a task of
 * another host. */
void member_stop(struct member *m);
/* The newest metadata, until the task waits. NULL: no running node has it now. */
const struct image *cluster_image(struct cluster *c);
/* The partition in that metadata, for as long; NULL: it is not there. */
const struct partition *cluster_partition(struct cluster *c, const char *topic, int32_t index);
/* Does that metadata have the member in the partition's ISR, registered as its present process? */
bool cluster_has_in_isr(struct cluster *c, const char *topic, int32_t index, int member);
/* According to the newest metadata, does every partition with records have all its replicas in sync? */
bool cluster_in_sync(const struct cluster *c);
/* According to the newest metadata, are other replicas in sync with each of this member's partitions, and is
 * the member itself in no ISR? */
bool cluster_does_without(const struct member *m);
/* Does the member know the newest leaders of the topic? */
bool cluster_is_aware(const struct cluster *c, int member, const char *topic);
/* Has its disk met the fault that was set? */
bool member_disk_failed(const struct member *m);
/* Cuts the machine's power until the member is started. */
void member_cut(struct member *m);

#endif
