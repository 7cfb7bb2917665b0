/* The quorum of the controllers, as DescribeQuorum reports it. */
#ifndef OTTLA_CLIENT_ADMIN_QUORUM_H
#define OTTLA_CLIENT_ADMIN_QUORUM_H

#include "api/describe_quorum.h"
#include "client/admin/admin.h"

struct quorum_view {
    struct describe_quorum_response answer;
    const struct describe_quorum_response_partition_data *metadata;
    const struct describe_quorum_response_replica_state *leader; /* NULL: none among the voters */
};

/* For callers with a connection of their own: the request, which points into the struct. */
struct quorum_question {
    struct describe_quorum_request request;
    struct describe_quorum_request_topic_data topic;
    struct describe_quorum_request_partition_data partition;
};
/* Initializes the question and the view. */
void quorum_begin(struct quorum_question *question, struct quorum_view *q);
/* Fills the view from its `answer`. Returns whether an active controller has described the quorum. */
bool quorum_read(struct quorum_view *q);

/* 0 or ADMIN_FAILED. */
int quorum_ask(struct admin *a, struct quorum_view *q);
/* Is there a quorum that answers within a few seconds? Reports nothing if not. */
bool quorum_try(struct admin *a, struct quorum_view *q);
/* The voter or observer with this id, or NULL. If a node is listed twice because it has a new directory,
 * returns the old voter, or the new observer. */
const struct describe_quorum_response_replica_state *quorum_voter(const struct quorum_view *q, int32_t id);
const struct describe_quorum_response_replica_state *quorum_observer(const struct quorum_view *q, int32_t id);

/* The current time by the leader's clock, to which all timestamps of the view refer. */
int64_t quorum_now(const struct quorum_view *q);

#endif
