/* The work of a classic group's leader: which member reads which partitions. It knows the strategies that
 * other clients use by default, so that they can be in the same group. Pure. */
#ifndef OTTLA_CLIENT_CONSUMER_ASSIGNOR_H
#define OTTLA_CLIENT_CONSUMER_ASSIGNOR_H

#include "api/join_group.h"
#include "api/metadata.h"
#include "api/sync_group.h"
#include "records/consumer_protocol.h"

enum { ASSIGNORS = 4 };

/* A strategy that only ottla has: all partitions of a topic go to one member. */
#define ASSIGNOR_WHOLE_TOPICS "whole-topics"

/* In the order of preference. */
const char *assignor_name(int i);

/* Sorts the names, and drops repeated ones. Returns how many are left. */
int32_t topic_names_sort(struct kstr *names, int32_t n);

/* Encode and decode the consumer protocol within JoinGroup and SyncGroup, using the arena. A null or false
 * result means that the arena is full or the bytes are malformed. Zero bytes decode as an empty
 * assignment. */
struct kbytes subscription_encode(struct arena *a, struct kstr *topics, int32_t n);
bool assignment_decode(struct arena *a, struct kbytes bytes, struct consumer_protocol_assignment *out);

struct candidate;

struct assigning {
    struct arena *arena;
    const struct join_group_response *joined;
    struct candidate *members;
    struct kstr *topics; /* all that any member wants, sorted */
    int32_t topics_n;
};

/* Reads the members' subscriptions; one that is malformed counts as empty. false: the arena is full. */
bool assigning_begin(struct assigning *s, struct arena *a, const struct join_group_response *joined);
/* Fills in the request's assignments. topics: the metadata of s->topics, sorted by name. */
bool assigning_finish(struct assigning *s, const struct metadata_response *topics,
                      struct sync_group_request *to);

#endif
