/* Converts the messages between nodes of the quorum to and from Kafka's requests and responses: the one
 * partition __cluster_metadata-0, the cluster's id, and the listener whose endpoints are shown. Nothing is
 * decided here; whatever does not fit is refused as the reference does. Source: RaftUtil, and the first
 * checks of KafkaRaftClient.handle*Request.
 *
 * Results are in the arena; a response borrows the leader's host from p. Any thread. */
#ifndef OTTLA_NODE_CLUSTER_RAFT_CONVERT_H
#define OTTLA_NODE_CLUSTER_RAFT_CONVERT_H

#include "base/arena.h"
#include "kafka/wire/types.h"
#include "node/cluster/raft/message.h"

struct raft_names {
    const char *cluster_id;
    /* The listener that a request came in on or is sent to. Answers show the endpoints of this listener. */
    const char *listener;
};

/* Converts the kind of a quorum request to its enum api_key, and back (false: another API). */
int16_t raft_api_key(enum raft_api api);
bool raft_api_of(int16_t key, enum raft_api *api);

/* ---- what this node asks ---- */

/* The API's request struct, for any version; NULL: the arena is full. */
void *raft_request_out(const struct raft_request *q, const struct raft_names *names, struct arena *a);
/* The answer to it. at: memory for p->leader_at. It always succeeds: if the answer is about another
 * partition, or about none, top_error is UNKNOWN_SERVER_ERROR. */
void raft_response_in(enum raft_api api, int16_t version, const void *response,
                      const struct raft_names *names, struct voter_endpoints *at, struct raft_response *p);

/* ---- what this node is asked ---- */

/* 0, or the error of the whole request (raft_error_out). at: memory for q->at. */
int16_t raft_request_in(int16_t key, int16_t version, const void *request, const struct raft_names *names,
                        struct arena *a, struct voter_endpoints *at, struct raft_request *q);
/* The API's response struct. Of p it borrows only the message, which is a constant, and the records that p
 * asks to include (or NULL). NULL: the arena is full. */
void *raft_response_out(const struct raft_response *p, int16_t version, const struct raft_names *names,
                        const struct krecords *records, struct arena *a);
/* A response with only this error. */
void *raft_error_out(int16_t key, int16_t error, struct arena *a);

#endif
