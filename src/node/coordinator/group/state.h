/* The shard, and everything that it knows about one group id. Private to group/. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_STATE_H
#define OTTLA_NODE_COORDINATOR_GROUP_STATE_H

#include "base/arena.h"
#include "base/random.h"
#include "node/coordinator/group/classic/classic.h"
#include "node/coordinator/group/offsets/offsets.h"
#include "node/coordinator/group/shard.h"
#include "node/coordinator/group/story.h"

/* Kinds of groups: GroupType of the reference. */
enum group_kind {
    GROUP_KIND_NONE,
    GROUP_KIND_CLASSIC,
    GROUP_KIND_CONSUMER,
    GROUP_KIND_SHARE,
    GROUP_KIND_STREAMS
};
extern const char *const group_kind_names[]; /* "classic", …; GROUP_KIND_NONE: "" */

struct image;
struct modern;

/* GROUP_KIND_NONE: there is no group, only offsets of it. A transaction leaves that behind if it committed
 * offsets for a group that was then deleted. */
struct group {
    struct kstr id; /* owned */
    enum group_kind type;
    struct classic *classic; /* if it is one */
    struct modern *modern;   /* a group of the newer kinds */
    struct offsets offsets;
    struct changes changes; /* uncommitted changes to the group itself; offsets keep their own */
    struct story story;
    struct hashmap added_notes; /* by topic name; see offsets/added_partitions.h */
};

/* The progress of expiry, which looks at some offsets at a time, because other groups wait meanwhile.
 * group and topic are positions in hash tables. Deletions between slices may move entries behind them, so
 * a walk that paused is done a second time. */
struct expiry {
    size_t group, topic;
    int32_t looks;      /* how many offsets and groups may still be looked at in this slice */
    int32_t tombstones; /* how many tombstones this walk has produced */
    bool left;          /* some offset of the group stays */
    bool paused, second;
};

/* Work that would hold up other groups. It runs on a worker and on copies; a group has one job at a time. */
struct group_job {
    struct shard_job job;
    struct kstr group;                                        /* owned */
    void (*done)(struct group_shard *s, struct group_job *j); /* it has run; takes it over */
};

struct group_shard {
    const struct group_config *config;
    group_reply_fn *reply;
    void *reply_ctx;
    struct random random;
    uint64_t seed;
    struct hashmap groups; /* id → struct group */
    struct pending_offsets pending;
    int64_t offsets_n;
    int64_t committed; /* the log is committed up to here; INT64_MAX: all counts as committed */
    struct change *changes, *last_change; /* after that: uncommitted.h */
    struct heap timers;
    struct group_timer expire_timer, notes_timer;
    struct expiry expiry;
    struct hashmap member_timers;   /* the timers of the members of modern groups; modern.c */
    struct image *image;            /* the newest metadata, a reference; NULL: none yet */
    size_t large_group;             /* items of work beyond which a worker computes a target */
    uint64_t lives;                 /* groups that there were */
    struct hashmap jobs;            /* id of a group → its struct group_job that is under way */
    int64_t topics_added;           /* offset of the newest image that brought a new topic; -1: none yet */
    struct classic *prepared;       /* for the replay of this step's group record; consumer_convert.c */
    const char *prepared_rebalance; /* why it then has to rebalance; NULL: it has not */
    bool is_loaded;                 /* what is replayed from now on happens now */
    /* Left by the previous step. */
    struct target_job *unconfirmed_job; /* target_job_confirm */
    /* Used by the current step. */
    struct arena scratch;  /* records, and responses that go through reply */
    struct arena decoding; /* memory for decoding the record that is being replayed */
    uint64_t scratch_first[256], decoding_first[64];
    struct shard_now now;
    struct shard_result *result;
    bool out_of_memory; /* scratch or the request's arena is full: the step fails */
};

/* The group, also if it is of type GROUP_KIND_NONE; NULL. */
struct group *group_find(const struct group_shard *s, struct kstr id);
/* As above, but of a type. */
struct group *group_existing(const struct group_shard *s, struct kstr id);
struct group *group_find_or_add(struct group_shard *s, struct kstr id);
/* Makes a group of type GROUP_KIND_NONE an empty classic one. */
struct classic *group_make_classic(struct group_shard *s, struct group *g);
/* The record at offset `at` deletes the group; frees it if it has no offsets left. */
void group_dissolve(struct group_shard *s, struct group *g, int64_t at);
void group_free_if_nothing(struct group_shard *s, struct group *g);
bool group_is_empty(const struct group *g); /* no members */
/* Holds offsets that were committed without members; a group of any kind may replace it. */
bool group_is_simple(const struct group *g);

static inline void group_count(const struct group_shard *s, enum group_count which, int64_t n) {
    if (s->config->counters) counter_add(&s->config->counters->of[which], n);
}

/* What a step sends and writes. */
void step_reply(struct group_shard *s, void *handle, const void *response);
void step_answer(struct group_shard *s, void *response); /* after the commit */
void step_fail(struct group_shard *s, int16_t error);    /* the request as a whole */
/* A copy in the request's arena, for an answer that leaves when the shard may have changed the original. */
struct kstr step_copy(struct group_shard *s, const struct group_event *e, struct kstr a);
/* Zeroed arrays: in the request's arena for the answer, in scratch for records. NULL: no memory, the step
 * fails. */
void *step_array(struct group_shard *s, const struct group_event *e, int32_t n, size_t size);
void *step_scratch(struct group_shard *s, int32_t n, size_t size);
/* The answer contains only committed state: it does not wait for earlier writes. */
static inline void step_is_read(struct group_shard *s) { s->result->read = true; }
static inline bool group_job_runs(const struct group_shard *s, struct kstr group) {
    return hashmap_get(&s->jobs, group.s, (size_t)group.len) != NULL;
}
/* Lets the step's result ask for it; the group must have no other job. */
void group_job_start(struct group_shard *s, struct group_job *j);
/* The next record, zeroed. Never aborts: NULL if there is no memory. */
struct shard_record *step_record(struct group_shard *s);

/* join.c, session.c */
void join_step(struct group_shard *s, const struct group_event *e);
void sync_step(struct group_shard *s, const struct group_event *e);
void heartbeat_step(struct group_shard *s, const struct group_event *e);
void leave_step(struct group_shard *s, const struct group_event *e);
void session_set(struct group_shard *s, struct classic_member *m, int64_t timeout_ms);
void session_expired(struct group_shard *s, struct classic_member *m);
void pending_expired(struct group_shard *s, struct classic_pending *p);

/* rebalance.c */
void rebalance_prepare(struct group_shard *s, struct classic *c, const char *reason);
void rebalance_prepare_or_complete(struct group_shard *s, struct classic *c, const char *reason);
void rebalance_maybe_complete(struct group_shard *s, struct classic *c);
void rebalance_complete_join(struct group_shard *s, struct classic *c);
void rebalance_initial_due(struct group_shard *s, struct classic *c);
void rebalance_sync_due(struct group_shard *s, struct classic *c);
void rebalance_reply_join(struct group_shard *s, struct classic_member *m, int16_t error,
                          struct kstr member_id);
void rebalance_join_done(struct group_shard *s, struct classic_member *m, bool with_members,
                         bool skip_assignment);
void rebalance_reply_sync(struct group_shard *s, struct classic_member *m, int16_t error);
void rebalance_reset_assignments(struct group_shard *s, struct classic *c, int16_t error);
/* The answer to a member of the current generation; the list of members is in scratch. false: no memory. */
struct join_group_response;
bool rebalance_join_response(struct group_shard *s, struct classic_member *m, bool with_members,
                             struct join_group_response *r);

/* offset_steps.c */
void copy_commits_step(struct group_shard *s, const struct group_event *e);
void link_use_step(struct group_shard *s, const struct group_event *e);
void offset_commit_step(struct group_shard *s, const struct group_event *e);
void offset_fetch_step(struct group_shard *s, const struct group_event *e);
void offset_delete_step(struct group_shard *s, const struct group_event *e);
/* Tombstones for all offsets of the group. */
void offset_delete_all(struct group_shard *s, struct group *g);
/* Tombstones for offsets of the group that have expired. Looks at whole topics, until w->looks are used up;
 * true: it was the last one, and w->left says whether any offset stays. */
bool offset_expire(struct group_shard *s, struct group *g, struct expiry *w);

/* progress.c */
void progress_step(struct group_shard *s, const struct group_event *e);

/* admin.c */
void describe_step(struct group_shard *s, const struct group_event *e);
void list_step(struct group_shard *s, const struct group_event *e);
void activity_step(struct group_shard *s, const struct group_event *e);
void delete_step(struct group_shard *s, const struct group_event *e);
/* Tombstones of the group itself. */
void group_delete_records(struct group_shard *s, struct group *g);

/* What to do once the records of a step are committed, or could not be. Owns its copies. */
enum after_kind { AFTER_SYNC, AFTER_STATIC_JOIN, AFTER_NEW_GROUP, AFTER_MEMBER_TIMER };
struct after_assignment {
    struct kstr member_id;
    struct kbytes bytes;
};
struct group_after {
    enum after_kind kind;
    struct kstr group_id;
    uint64_t life; /* identifies the classic group, because another one may have its id by now */
    int32_t generation;
    struct after_assignment *assignments; /* AFTER_SYNC */
    int32_t assignments_n;
    struct kstr member_id, old_member_id, instance_id, old_leader_id; /* AFTER_STATIC_JOIN */
    struct protocols old_protocols;
    int32_t old_rebalance_timeout_ms, old_session_timeout_ms;
    int timer; /* AFTER_MEMBER_TIMER, with generation as its epoch: enum member_timer */
    int16_t version;
    /* AFTER_STATIC_JOIN, AFTER_NEW_GROUP: the waiting request, or NULL if it was answered */
    void *handle;
};
struct group_after *after_create(struct group_shard *s, enum after_kind kind, const struct classic *c);
void after_free(struct group_after *a);
/* The error that members of a classic group get for an error of an append. */
int16_t after_client_error(int16_t error);
void sync_written(struct group_shard *s, struct group_after *a, int16_t error);
void join_written(struct group_shard *s, struct group_after *a, int16_t error);

#endif
