/* Which member reads each partition of a group's progress. Private to group/. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_PROGRESS_MEMBERS_H
#define OTTLA_NODE_COORDINATOR_GROUP_PROGRESS_MEMBERS_H

#include "api/describe_causes.h"

struct group;
struct group_shard;

/* Sorts the topics and partitions of `r`, and sets `member` in those that are assigned: a number from 1 to
 * that of the members, which means nothing outside this answer. Also sets `knows_assignment`. */
void progress_number_members(const struct group_shard *s, const struct group *g,
                             struct describe_causes_response_progress *r);

#endif
