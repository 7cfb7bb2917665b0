/* The core's actions as text, one in each line, to compare with golden traces. */
#ifndef OTTLA_TESTS_SIM_RAFT_TRACE_H
#define OTTLA_TESTS_SIM_RAFT_TRACE_H

#include "base/strbuf.h"
#include "node/cluster/raft/raft.h"

void trace_action(const struct raft_action *a, struct strbuf *out);
/* "follower 3 of 2": state, epoch, leader. */
void trace_state(const struct raft *r, struct strbuf *out);

#endif
