/* Computes the target assignment of a large group on a worker, because all groups share the coordinator's
 * thread. The job works on copies, and members ask again meanwhile. Private to group/.
 *
 * The group may have reached a later epoch when the job ends. Its target is written all the same, as that of
 * the earlier epoch, so a group that keeps changing still gets one. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_ASSIGNORS_TARGET_JOB_H
#define OTTLA_NODE_COORDINATOR_GROUP_ASSIGNORS_TARGET_JOB_H

#include "node/coordinator/group/assignors/target.h"
#include "node/coordinator/group/modern.h"

/* The job of each kind of group begins with this. */
struct target_job {
    struct group_job j;
    /* On the worker. false: no memory. */
    bool (*assign)(struct target_job *j);
    /* In a step: writes the result for those of its members that are still in the group. */
    void (*write)(struct group_shard *s, struct modern *m, struct target_job *j);

    int32_t epoch;
    struct image *image; /* a reference */
    struct arena arena;  /* holds the copies and the result */
    bool failed;         /* a copy or the assignor had no memory */

    /* private */
    enum group_kind kind;
    uint64_t life;
    bool is_void; /* its epoch was never written */
};

/* Is it too much for the coordinator's thread? units: what the assignor may look at for each member, such as
 * topics or tasks. */
bool target_needs_job(const struct group_shard *s, const struct modern *m, size_t units);
/* The heartbeat interval of a member that waits for a job, given the usual one; ms. */
int32_t target_job_interval(int32_t usual_ms);

/* size: of the kind's struct, which is cleared. The caller sets `assign` and `write`, and adds its copies. */
void *target_job_create(const struct group_shard *s, const struct modern *m, int32_t epoch, size_t size);
/* Takes the job over. The group has no other. */
void target_job_start(struct group_shard *s, struct target_job *j);
/* Before each step: voids the job that the step before has started, if its epoch could not be written. The
 * group will use that number again, for other members. */
void target_job_confirm(struct group_shard *s);

/* These copy into the job's arena. Without memory they set j->failed, and the result must not be used. */
void *target_job_copy(struct target_job *j, const void *bytes, size_t len);
struct kstr target_job_copy_text(struct target_job *j, struct kstr text);
const struct assigned *target_job_copy_assigned(struct target_job *j, const struct assigned *partitions);
struct target_member *target_job_copy_members(struct target_job *j, const struct target_member *members,
                                              int32_t n);

#endif
