/* Commits that a link brings from another cluster: the request of GROUP_API_COPY_COMMITS. Its response is an
 * int16_t, a Kafka error code:
 *
 *     NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND   it has members here, or is a share group; nothing was written
 *     INVALID_UPDATE_VERSION                the link has another commit fence; nothing was written
 *     POLICY_VIOLATION, UNKNOWN_TOPIC_ID    a topic is not, or no longer, such a mirror; the rest was written
 *     UNKNOWN_LEADER_EPOCH                  a mirror's epoch is below its commit's; the rest was written */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_OFFSETS_COPIED_COMMITS_H
#define OTTLA_NODE_COORDINATOR_GROUP_OFFSETS_COPIED_COMMITS_H

#include "api/mirror_commits.h"

/* A commit's age_ms says how long ago the driver saw it change at the source, or is one of these. */
#define COMMIT_AGE_UNKNOWN (-1)
#define COMMIT_AGE_OLD INT64_MAX /* it has been copied before */

struct group_copied_commits {
    struct kstr group_id, link;
    struct uuid link_id;
    struct uuid commit_fence; /* the link's, from before the commits were read at the source */
    int64_t link_created_ms;
    /* A commit's previous_offset is what the link wrote last, and the offset -1 means that the source has
     * deleted it. Those of a topic should be adjacent. */
    const struct mirror_commits_request_commit *commits;
    int32_t commits_n;
    /* The mirrors rewind, and have been cut back to these offsets. Only commits beyond them change,
     * also in a group with members. With is_new_topic, the mirror starts over with another topic. */
    bool are_limits;
    /* With limits, if the mirrors were the source until the link was created: the group's commits in the
     * other cluster. NULL if it has none. */
    const struct mirror_commits_request_group *at_source;
};

/* GROUP_API_LINK_USE: for which topics does a group have commits? That shows whether it is the link's. */
struct group_link_question {
    struct kstr group_id;
    struct uuid link_id;
};

struct group_link_use {
    int16_t error;
    bool reads_mirrors; /* it has commits for this link's mirrors, including those that have ended */
    bool reads_others;
};

#endif
