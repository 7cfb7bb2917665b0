/* What a client can see of a cluster: all that the rules judge. Plain data, so that a test can make it up.
 * The probe is cheap and taken often; the survey grows with the cluster and is taken seldom. */
#ifndef OTTLA_SERVICES_ALERTS_SEEN_H
#define OTTLA_SERVICES_ALERTS_SEEN_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/wire/cause.h"

/* ---- the probe ---- */

enum node_reply { REPLY_UNKNOWN, REPLY_CAME, REPLY_MISSING };

struct seen_node {
    int32_t id;
    bool is_broker, is_voter;
    bool fenced;
    enum node_reply reply;       /* of a broker that is not fenced */
    const char *why;             /* of REPLY_MISSING */
    bool late;                   /* a voter that has stopped fetching from the active controller */
    bool strays;                 /* a broker that is answered by a controller which has been replaced, */
    int32_t old_controller;      /* namely this one */
    const char *certificate_end; /* of the one that expires first: "2027-01-25"; NULL: it has shown none */
    int certificate_days;
    const char *certificate_listener; /* NULL: not known */
};

enum quorum_reply { QUORUM_SILENT, QUORUM_ANSWERS, QUORUM_HIDDEN /* by the ACLs, or there is none */ };

struct probe_result {
    bool reached;    /* some broker answers; otherwise only `why` is set */
    const char *why; /* the last failure */
    enum quorum_reply quorum;
    int32_t controller; /* with QUORUM_ANSWERS */
    struct seen_node *nodes;
    int nodes_n;
};

/* ---- the survey ---- */

/* The counts are partitions. */
struct seen_broker {
    int32_t id;
    bool up;
    bool has_told_directories, has_told_damage;
    int32_t behind;    /* it is not in their ISR, and is not being added to them */
    int32_t dropped;   /* it has left their ISR since the last survey, although it is up */
    int32_t preferred; /* it is their first replica, */
    int32_t displaced; /* and is in sync, but another one leads */
};

struct seen_directory {
    int32_t node;
    const char *path;
    const char *failure; /* NULL: it works */
    int64_t total, free; /* bytes; total <= 0: unknown */
};

struct seen_topic {
    const char *name;
    bool internal;
    int32_t partitions, offline, first_offline;
    const char *offline_replicas; /* of first_offline: "1,2" */
    int32_t refusing;             /* partitions below min_isr; -1: unknown */
    int32_t min_isr;
    const char *refusing_lack; /* the brokers that the first of them lacks */
    int64_t lost;              /* committed records that elections have dropped since the last survey, */
    int32_t lost_partition, lost_leader; /* the last time here */
    int64_t written;                     /* the sum of its end offsets; -1: unknown */
};

struct seen_position {
    int32_t partition;
    int64_t committed, end;
};

/* A group's progress in one topic. */
struct seen_reader {
    const char *group;
    const char *topic; /* NULL: the group's progress is unknown */
    bool empty, internal;
    int64_t lag;       /* records */
    int64_t lag_ms;    /* the age of the oldest unread record; -1: unknown */
    const char *cause; /* a sentence; NULL: unknown */
    struct seen_position *positions;
    int32_t positions_n;
    bool is_suspect; /* it should be examined, and its turn has not come */

    /* If it was examined: */
    enum lag_cause verdict;
    struct group_facts facts;
    int64_t lost, lost_ahead;     /* records, as kafka/wire/cause.h counts them */
    struct seen_position stalled; /* where it is stuck or crashing, */
    int64_t stalled_ms;           /* and for how long */
};

/* A group that rebalances again and again. */
struct seen_churn {
    const char *group, *cause; /* cause NULL: it may, but could not be examined */
};

/* The oldest open transaction of a topic. */
struct seen_transaction {
    const char *topic;
    int64_t producer_id, open_ms, timeout_ms;
};

/* The last time that a broker has kept a client's invalid records out of a partition. */
struct seen_invalid {
    const char *topic, *client;
    int64_t ago_ms;
    bool dead_letters; /* else they were rejected */
};

/* Records of one replica that are damaged. */
struct seen_damage {
    int32_t node;
    const char *topic;
    int32_t partition;
    int64_t first, last; /* offsets */
    bool lost;           /* else they wait for a repair */
};

struct seen_mirror {
    const char *topic;
    const char *reason; /* why it has stopped */
};

struct seen_link {
    const char *name;
    bool runs, is_paused;
    int64_t lag_ms;      /* of its records, topics or commits, whichever is oldest; -1: unknown */
    const char *slowest; /* the mirror that is furthest behind, or whose lag is unknown; may be NULL */
    int64_t lacks;       /* records of `slowest`; -1: unknown */
    const char *failure; /* of its last attempt to read the source; NULL: none */
    struct seen_mirror *stopped;
    int stopped_n;
};

/* A tiered topic, by the leaders of its partitions. */
struct seen_tier {
    const char *topic;
    int64_t lag_ms, lag_bytes; /* of the closed segments that are not in the store; ms: of the oldest */
    int32_t unknown;           /* partitions whose leader has not read what the store has */
    int32_t failing;           /* partitions whose last copy or deletion has failed */
};

struct seen_backup {
    const char *url;
    int64_t time_ms; /* wall clock: of its last point */
};

/* Each `has_…` is false if the cluster has not told all of it. */
struct seen_copies {
    struct seen_link *links;
    struct seen_tier *tiers;
    struct seen_backup *backups;
    int links_n, tiers_n, backups_n;
    bool has_links, has_tiers, has_backups;
};

struct survey {
    struct seen_broker *brokers;
    struct seen_directory *directories;
    struct seen_topic *topics;
    struct seen_reader *readers;
    int brokers_n, directories_n, topics_n, readers_n;
    bool has_all_groups; /* false: a coordinator has not answered */
    struct seen_invalid *invalid;
    int invalid_n;
    struct seen_damage *damage;
    int damage_n;
    struct seen_copies copies;
    struct seen_churn *churns;
    struct seen_transaction *transactions;
    int churns_n, transactions_n;
    bool has_all_transactions;
};

/* ---- the connectors ---- */

struct seen_connector {
    const char *name;
    bool has_failed; /* itself, or a task */
    int tasks, failed_tasks;
    bool is_started;       /* it is neither paused nor stopped */
    const char *waits_for; /* why a task that should run moves nothing; NULL: none does */
    int64_t skipped_at_ms; /* wall clock: when a task last went on without a record; 0: not known */

    bool has_slot;        /* it reads a replication slot of PostgreSQL */
    int64_t slot_bytes;   /* that the database keeps for it; -1: unknown */
    int64_t behind_bytes; /* of those, what it has not read */
};

struct seen_connectors {
    struct seen_connector *at;
    int n;
};

#endif
