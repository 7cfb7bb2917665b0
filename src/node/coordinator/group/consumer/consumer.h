/* A consumer group of KIP-848: its members and the partitions that they own. Private to group/; changed by
 * replay only. Source: ConsumerGroup, ConsumerGroupMember.
 *
 * Invariants (consumer_check):
 *  1. by_instance holds exactly the members with an instance id.
 *  2. `owned` has an epoch for each partition that a member has or must still give up, and no partition
 *     twice.
 *  3. classic_n, assignors, regexes, protocols and topics match what the members have sent. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_CONSUMER_CONSUMER_H
#define OTTLA_NODE_COORDINATOR_GROUP_CONSUMER_CONSUMER_H

#include "node/coordinator/group/classic/classic.h"
#include "node/coordinator/group/modern.h"

struct consumer_member {
    struct modern_member m;
    int32_t rebalance_timeout_ms;
    struct kstr regex, assignor; /* regex: "" or null: none; assignor may be null */
    struct assigned *assigned, *revoking;
    bool classic; /* uses JoinGroup, SyncGroup and Heartbeat; then also: */
    int32_t classic_session_ms;
    struct protocols protocols;
};

/* The number of members that have named an assignor, a regular expression, or a protocol. */
struct said {
    struct kstr name; /* owned */
    int32_t n;
};

/* The topics that a regular expression matches. */
struct resolved {
    struct kstr regex; /* owned */
    struct names topics;
    int64_t version, ms; /* the version of the metadata that it was resolved with, and when (wall clock) */
};

struct consumer {
    struct modern m;
    struct hashmap by_instance;                   /* instance id → struct consumer_member */
    struct hashmap assignors, regexes, protocols; /* name → struct said */
    struct hashmap resolved;                      /* regular expression → struct resolved */
    struct hashmap owned;                         /* topic and partition → struct owned_partition */
    int32_t classic_n;                            /* members that speak the classic protocol */
    bool has_partition_metadata;                  /* a record of an older release is there */
};

extern const struct modern_kind consumer_kind;

static inline struct consumer *consumer_of(struct modern *m) { return (struct consumer *)m; }
/* NULL: there is no such group of that kind. */
static inline struct consumer *consumer_find(const struct group_shard *s, struct kstr id) {
    return (struct consumer *)modern_find(s, id, GROUP_KIND_CONSUMER);
}
struct consumer *consumer_create(struct group_shard *s, struct kstr id);
void consumer_free(struct consumer *c);
static inline struct consumer_member *consumer_member(const struct consumer *c, struct kstr id) {
    return (struct consumer_member *)modern_member(&c->m, id);
}
struct consumer_member *consumer_static_member(const struct consumer *c, struct kstr instance_id);
static inline bool consumer_has_regex(const struct consumer_member *m) { return m->regex.len > 0; }
/* A member as it is before its first record. */
struct consumer_member consumer_member_new(struct kstr id);
/* All fields. */
bool consumer_member_equal(const struct consumer_member *a, const struct consumer_member *b);
/* Adds a copy of a member, or replaces the one with its id. For groups that are not in the shard. */
void consumer_put(struct consumer *c, const struct consumer_member *m);

int32_t said_count(const struct hashmap *said, struct kstr name);
void said_add(struct hashmap *said, struct kstr name, int32_t by);
void said_free(struct hashmap *said);
struct resolved *consumer_resolved(const struct consumer *c, struct kstr regex);
/* The epoch at which a partition is owned, or -1. */
int32_t consumer_partition_epoch(const struct consumer *c, const struct uuid *topic, int32_t partition);
/* The target of a member; for a static member, the target of whichever member has its instance id. */
const struct assigned *consumer_target(const struct consumer *c, struct kstr member, struct kstr instance_id);
/* The assignor that most members prefer if `old` becomes `now` (either may be NULL). If no member names one:
 * "uniform", or the first one in the configuration. */
struct kstr consumer_assignor(const struct group_shard *s, const struct consumer *c,
                              const struct consumer_member *old, const struct consumer_member *now);
/* The same for a committed group (uncommitted.h), of which only the members are complete. */
struct kstr consumer_view_assignor(const struct group_shard *s, const struct consumer *c);
void consumer_check(const struct consumer *c);

/* ---- records (consumer_record.c) ---- */

void record_consumer_member(struct group_shard *s, struct kstr group, const struct consumer_member *m);
void record_consumer_epoch(struct group_shard *s, struct kstr group, int32_t epoch, int64_t metadata_hash);
void record_consumer_current(struct group_shard *s, struct kstr group, const struct consumer_member *m);
void record_consumer_regex(struct group_shard *s, struct kstr group, const struct resolved *r);
/* All records of the group. Records of the same step call the member `leaving` by the name `joining` (or both
 * are null). */
void record_consumer_gone(struct group_shard *s, const struct consumer *c, struct kstr leaving,
                          struct kstr joining);
/* Writes the group as it is, for one that was converted. */
void record_consumer_all(struct group_shard *s, const struct consumer *c);

/* ---- offsets (consumer_offsets.c) ---- */

/* 0 or a Kafka error code. */
int16_t consumer_may_commit(const struct consumer *c, const struct modern_committer *by,
                            const struct offset_commit_request *q);
int16_t consumer_may_fetch(const struct consumer *c, struct kstr member, int32_t epoch);

/* ---- steps ---- */

void consumer_heartbeat_step(struct group_shard *s, const struct group_event *e);
/* Requests of the classic protocol to a consumer group. */
struct leave_group_request;
struct leave_group_response;
void consumer_join_step(struct group_shard *s, const struct group_event *e, struct consumer *c);
void consumer_sync_step(struct group_shard *s, const struct group_event *e, struct consumer *c);
void consumer_classic_heartbeat_step(struct group_shard *s, const struct group_event *e, struct consumer *c);
/* Fills in r->members, which has enough room. false: no memory. */
bool consumer_classic_leave(struct group_shard *s, struct consumer *c, const struct leave_group_request *q,
                            struct leave_group_response *r);
/* Replays a classic group's record, if this step has prepared it. false: it has not. */
bool consumer_take_prepared(struct group_shard *s, struct group *g);
void consumer_drop_prepared(struct group_shard *s);
/* The job has run; takes it over. */
void consumer_regex_done(struct group_shard *s, struct group_job *job);
/* A member's timer. */
void consumer_due(struct group_shard *s, struct modern *m, struct kstr member, enum member_timer which,
                  int32_t epoch);
int32_t consumer_session_ms(const struct group_shard *s, struct kstr group);

#endif
