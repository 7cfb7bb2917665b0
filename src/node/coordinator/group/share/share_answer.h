/* The group coordinator's answers to heartbeats of share groups, and what it learns about share partitions.
 */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_SHARE_SHARE_ANSWER_H
#define OTTLA_NODE_COORDINATOR_GROUP_SHARE_SHARE_ANSWER_H

#include "api/share_group_heartbeat.h"
#include "base/uuid.h"

/* Share partitions of a group. */
struct group_share_topic {
    struct uuid id;
    int32_t *partitions;
    int32_t partitions_n;
    /* To initialize: they were added to a topic that the group reads. It gets all their records, also those
     * that came before it noticed them, whatever share.auto.offset.reset says. */
    bool are_added;
};
struct group_share_states {
    struct kstr group;
    int32_t epoch; /* the group's: the states' epoch */
    struct group_share_topic *topics;
    int32_t topics_n;
    bool initialized; /* GROUP_API_SHARE_STATES: they are initialized; otherwise that has failed */
};

/* The result for the offsets APIs. states.group and, after a change, states.epoch are set. */
struct group_share_offsets {
    int16_t error;
    bool known; /* GROUP_API_SHARE_DELETE: the group has states */
    struct group_share_states states;
};

/* GROUP_API_SHARE_HEARTBEAT. initialize: the states for which the share coordinator must be asked after the
 * answer; report the outcome with GROUP_API_SHARE_STATES. NULL: none. Everything is in the request's arena.
 */
struct group_share_heartbeat {
    struct share_group_heartbeat_response response;
    struct group_share_states *initialize;
};

#endif
