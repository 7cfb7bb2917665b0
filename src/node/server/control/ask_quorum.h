/* Requests that this node's part of the metadata quorum answers (node/cluster/log/node.h): Vote, Fetch,
 * AddRaftVoter and similar ones, and DescribeQuorum. Source: ControllerApis.handleRaftRequest,
 * KafkaRaftClient. */
#ifndef OTTLA_NODE_SERVER_CONTROL_ASK_QUORUM_H
#define OTTLA_NODE_SERVER_CONTROL_ASK_QUORUM_H

#include <stddef.h>
#include <stdint.h>

struct raft_response;
struct request;

/* Loop thread; `in` is the request's struct. Finishes the request, maybe much later: a Fetch waits for
 * records. */
void ask_quorum(struct request *r, const void *in);
/* Control thread: the function for kraft_options.answer. */
void ask_quorum_answer(uint64_t ticket, const struct raft_response *p, uint8_t *records, size_t len);

#endif
