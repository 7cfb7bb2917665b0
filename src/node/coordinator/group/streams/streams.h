/* A streams group of KIP-1071: the application's topology, its members and which tasks they have. Private to
 * group/; changed by replay only, except for the fields marked "not of records". Source: StreamsGroup,
 * StreamsGroupMember.
 *
 * Invariants (streams_check):
 *  1. no active task is assigned to two members, or to one while another has yet to give it up;
 *  2. m.topics counts the topics of the topology: sources, repartition topics, changelogs. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_STREAMS_STREAMS_H
#define OTTLA_NODE_COORDINATOR_GROUP_STREAMS_STREAMS_H

#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/streams/tasks.h"
#include "node/coordinator/group/streams/topology.h"

struct streams_pair {
    struct kstr key, value;
};

/* In order of keys. */
struct streams_pairs {
    struct streams_pair *list;
    int32_t n;
};

struct streams_member {
    struct modern_member m; /* topics: unused */
    int32_t rebalance_timeout_ms, topology_epoch;
    struct kstr process;
    bool has_endpoint; /* for interactive queries; then with: */
    uint16_t port;
    struct kstr host;
    struct streams_pairs tags;
    struct tasks assigned, revoking;
};

struct streams_target {
    struct kstr member; /* owned */
    struct tasks tasks;
};

/* What a member has last reported of the state on its disk, also for tasks that it does not have. */
struct streams_progress {
    struct kstr member;
    struct task_offsets offsets, end_offsets;
};

struct streams {
    struct modern m; /* targets: member id → struct streams_target */
    /* The epoch of the topology whose topics were found to be valid; -1: they are not. */
    int32_t validated_epoch;
    struct topology *topology;   /* NULL: none yet */
    struct streams_pairs config; /* the settings that the last group epoch used */
    /* What a plug-in of Apache Kafka has done with the topology's description (KIP-1331). Kept for it. */
    int32_t stored_description_epoch, failed_description_epoch;
    /* Not of records. */
    struct configured *configured; /* NULL: not since the load */
    struct kstr shutdown_by;       /* the member that wants the application to end; null: none */
    int32_t endpoint_epoch;
    struct hashmap progress; /* member id → struct streams_progress, owned */
};

extern const struct modern_kind streams_kind;

static inline struct streams *streams_of(struct modern *m) { return (struct streams *)m; }
static inline struct streams_member *streams_member(const struct streams *g, struct kstr id) {
    return (struct streams_member *)modern_member(&g->m, id);
}
struct streams *streams_create(struct group_shard *s, struct kstr id);
void streams_free(struct streams *g);
/* What a member is before its first record. */
struct streams_member streams_member_new(struct kstr id);
bool streams_member_equal(const struct streams_member *a, const struct streams_member *b); /* all fields */
/* The member with this instance id, or NULL. likely: the member id to try first. */
const struct streams_member *streams_static_member(const struct streams *g, struct kstr instance,
                                                   struct kstr likely);
/* Borrowed from the group; empty if the member has reported nothing. */
struct streams_progress streams_progress(const struct streams *g, struct kstr member);
/* Keeps a copy until the member is removed. */
void streams_keep_progress(struct streams *g, const struct streams_progress *progress);
bool streams_same_endpoint(const struct streams_member *a, const struct streams_member *b);
const struct streams_target *streams_target(const struct streams *g, struct kstr member);
/* Whether the task cannot be given out in this role yet: the process still has it in any role, or, for an
 * active task, any member has it as active. */
bool streams_task_taken(const struct streams *g, const struct task *t, enum task_role role,
                        struct kstr process);
const char *streams_state(const struct modern *m);
/* Whether the group, which has members, reads the topic: then its offsets are kept. */
bool streams_reads(const struct modern *m, struct kstr topic);
void streams_check(const struct streams *g);
bool streams_pairs_equal(const struct streams_pairs *a, const struct streams_pairs *b);
/* The settings for computing assignments: the number of standbys, and the tags; in scratch. */
struct streams_pairs streams_config(struct group_shard *s, struct kstr group);
/* The client tags that members should have and `m` lacks, joined by `separator`. With m NULL: all of them. In
 * scratch; "" if there are none. */
const char *streams_wanted_tags(struct group_shard *s, struct kstr group, const struct streams_member *m,
                                const char *separator);
int32_t streams_standbys(const struct group_shard *s, struct kstr group);

/* ---- records (streams_record.c) ---- */

void record_streams_member(struct group_shard *s, struct kstr group, const struct streams_member *m);
struct streams_epoch {
    int32_t epoch, validated_epoch;
    int64_t metadata_hash;
    const struct streams_pairs *config;
};
void record_streams_epoch(struct group_shard *s, const struct streams *g, const struct streams_epoch *e);
void record_streams_topology(struct group_shard *s, struct kstr group,
                             const struct streams_group_topology_value *v);
void record_streams_target(struct group_shard *s, struct kstr group, struct kstr member,
                           const struct tasks *target);
void record_streams_current(struct group_shard *s, struct kstr group, const struct streams_member *m);
void record_streams_gone(struct group_shard *s, const struct streams *g); /* all of the group */

/* ---- offsets (streams_offsets.c) ---- */

/* 0 or a Kafka error code. */
int16_t streams_may_commit(const struct streams *g, const struct modern_committer *by,
                           const struct offset_commit_request *q);
int16_t streams_may_fetch(const struct streams *g, struct kstr member, int32_t epoch);

/* ---- steps ---- */

/* The answer to a heartbeat, and the internal topics that are to be created (in the request's arena). */

void streams_heartbeat_step(struct group_shard *s, const struct group_event *e);
void streams_due(struct group_shard *s, struct modern *m, struct kstr member, enum member_timer which,
                 int32_t epoch);
int32_t streams_session_ms(const struct group_shard *s, struct kstr group);

/* A target assignment that is being computed for the group's epoch (streams_target.c). */
struct streams_assigning {
    struct group_shard *s;
    struct streams *g;
    const struct streams_member *now;      /* a member that is new or changed; NULL: none */
    struct task_offsets offsets;           /* what `now` has reported */
    const struct streams_member *replaced; /* the static member whose place `now` takes, or NULL */
    const struct configured *configured;
    int32_t epoch, standbys;
};
/* Only with TARGET_WRITTEN is *mine set: what `now` is to have, in scratch. */
enum target_outcome streams_assign(const struct streams_assigning *a, struct tasks *mine);

struct streams_reconciling {
    struct group_shard *s;
    const struct streams *g;
    struct streams_member *m; /* changed; what it holds is borrowed */
    int32_t target_epoch;
    const struct tasks *target;
    const struct tasks *owned; /* what the member says it has; NULL: it does not say */
};
/* Brings the member as near to the target as it can get now (streams_reconcile.c). 0,
 * KERR_FENCED_MEMBER_EPOCH or KERR_UNKNOWN_SERVER_ERROR (no memory). */
int16_t streams_reconcile(struct streams_reconciling *r);

#endif
