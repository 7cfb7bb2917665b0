/* Answers DescribeAudit from this node's audit log. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_AUDIT_SEARCH_H
#define OTTLA_NODE_SERVER_OBSERVE_AUDIT_SEARCH_H

#include "api/describe_audit.h"
#include "base/arena.h"
#include "node/server/observe/audit/audit_log.h"

/* A worker. The request is valid (handlers/describe_audit.c has its fields). Sets entries, moreMs and
 * keptSinceMs, from the arena. 0, OE_LIMIT if that is full, or an error of the disk. */
int audit_search(struct audit_log *log, const struct describe_audit_request *in, struct arena *arena,
                 struct describe_audit_response *out);

#endif
